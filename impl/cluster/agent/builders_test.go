package agent

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/host"
)

func TestAdmitMessage(t *testing.T) {
	const (
		member, stranger = 1, 2
		never            = time.Hour
		stillFetching    = "the agent is still fetching the builders"
	)
	stored, missing := strings.Repeat("a", 64), strings.Repeat("b", 64)
	for name, c := range map[string]struct {
		from   uint64
		hashes []string // one for each document
		// The downloader is busy at first, and then takes some time for this download.
		busy, takes time.Duration
		result      error

		wantErr      string
		wantDownload []string
		wantWait     time.Duration
	}{
		"not a member":   {from: stranger, hashes: []string{missing}, wantErr: "node 2 is not a member, as far as this agent knows"},
		"no documents":   {from: member},
		"stored builder": {from: member, hashes: []string{stored}},
		"missing builder": {
			from: member, hashes: []string{stored, missing}, takes: admitWait / 2,
			wantDownload: []string{missing}, wantWait: admitWait / 2,
		},
		"failed download": {
			from: member, hashes: []string{missing}, result: errors.New("refused"),
			wantErr: "refused", wantDownload: []string{missing},
		},
		"busy downloader": {from: member, hashes: []string{missing}, busy: never, wantErr: stillFetching, wantWait: admitWait},
		"both waits share the limit": {
			from: member, hashes: []string{missing}, busy: admitWait * 3 / 4, takes: admitWait * 3 / 4,
			wantErr: stillFetching, wantDownload: []string{missing}, wantWait: admitWait,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &Agent{peers: &Client{}, builders: &builderStore{}, downloads: make(chan download)}
				a.peers.known.Store(&cluster.Document{Spec: cluster.Spec{Nodes: []cluster.Node{{ID: member}}}})
				a.builders.mu.used = map[string]host.Stopwatch{stored: host.StartStopwatch()}
				downloaded := make(chan []string)
				go func() {
					time.Sleep(c.busy)
					select {
					case d := <-a.downloads:
						time.Sleep(c.takes)
						d.done <- c.result
						downloaded <- d.hashes
					case <-time.After(never):
						downloaded <- nil
					}
				}()
				var documents [][]byte
				for _, hash := range c.hashes {
					documents = append(documents, []byte(`{"builders": {"object": {"hash": "`+hash+`"}}}`))
				}

				began := time.Now()
				err := a.admitMessage(t.Context(), c.from, documents)
				waited := time.Since(began)

				require.Equal(t, c.wantDownload, <-downloaded)
				require.Equal(t, c.wantWait, waited)
				if c.wantErr == "" {
					require.NoError(t, err)
				} else {
					require.EqualError(t, err, c.wantErr)
				}
			})
		})
	}
}
