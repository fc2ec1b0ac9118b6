package main

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/bench/load"
)

func TestGroupCommitWaitsForALaterSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish, results := make(chan error), make(chan error, 4)
		g := groupCommit{sync: func() error { return <-finish }}
		for range cap(results) { // the first starts a sync, and the others arrive during it
			go func() { results <- g.wait() }()
			synctest.Wait()
		}
		finish <- nil
		synctest.Wait()
		require.Len(t, results, 1)
		require.NoError(t, <-results)
		failed := errors.New("I/O error")
		finish <- failed
		for range cap(results) - 1 {
			require.Equal(t, failed, <-results)
		}
	})
}

func TestTargets(t *testing.T) {
	b := &bench{options: options{cases: []string{"get-4k", "put-1m"}}}
	for name, rates := range map[string][2]float64{"one-s3": {500, 59}, "nginx": {1000, 0}, "disk": {0, 100}, "peer": {200, 20}} {
		c := &contender{name: name, rows: b.rows()}
		for i, rate := range rates {
			if rate > 0 {
				c.rows[i].Rounds = []load.Sample{{Ops: 1, PerSec: rate, P50: time.Second, P99: 3 * time.Second}}
			}
		}
		b.all = append(b.all, c)
	}
	require.Equal(t, []string{
		"GET 4 KiB | one-s3 ÷ nginx | 50 % | at least 50 % | met",
		"GET 4 KiB | one-s3 ÷ peer | 250 % | at least 300 % | **missed**",
		"PUT 1 MiB | one-s3 ÷ disk | 59 % | at least 60 % | **missed**",
		"PUT 1 MiB | one-s3 ÷ peer | 295 % | at least 200 % | met",
		"PUT 1 MiB | one-s3: p99 ÷ median | 3.00 | under 3 | **missed**",
	}, append(b.targets(0), b.targets(1)...))
}

func TestInvalidFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--cases get-2k":                   "choose from get-4k",
		"--contenders apache":              "choose from one-swift",
		"--contenders disk --cases get-4k": "none applies",
		"--large-mib 17592186044416":       "up to 5120",
		"--rounds 0":                       "must be positive",
		"--large-mib 12":                   "multiple of 8",
		"--peer ftp://127.0.0.1 --peer-access-key a --peer-secret-key b": "plain HTTP URL",
	} {
		cmd := command()
		cmd.SetOut(io.Discard)
		cmd.SetArgs(strings.Fields(args))
		require.ErrorContains(t, cmd.Execute(), want, args)
	}
}
