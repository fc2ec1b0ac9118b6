package label

import (
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/web"
)

// historyHeader in an OPTIONS request asks for the server's testimony. Servers that do not know it
// respond without a body.
const historyHeader = "X-Backend-Device-History"

const (
	// maxPeers is the size of the random sample that stands for a larger cluster.
	maxPeers    = 32
	peerTimeout = 2 * time.Second
	diskTimeout = time.Second
)

// Peer is a server in the rings.
type Peer struct {
	Addr    string // on the replication network
	Devices int
	Local   bool // it has the devices of this process
}

// SamplePeers returns the servers to ask: all of them, or a random sample that stands for a large cluster.
func SamplePeers(all []Peer) []Peer {
	if len(all) <= maxPeers {
		return all
	}
	peers := slices.Clone(all)
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:maxPeers]
}

// survey holds the responses of the peers.
type survey struct {
	testimonies []testimony
	silent      []string // addresses
	majority    bool     // of the devices has responded
	noRing      bool     // the peers are unknown
	age         host.Stopwatch
}

// conclusive reports whether a witness would have responded if there were one.
func (s *survey) conclusive() bool { return s.majority && !s.noRing }

// missed returns what a device with history h has missed, or nil. s may be nil.
func (s *survey) missed(h History, now time.Time) *Missed {
	if s == nil {
		return nil
	}
	for _, w := range s.testimonies {
		if m := w.missed(h, now); m != nil {
			return m
		}
	}
	return nil
}

// survey asks the peers. The devices of a node share the result.
func (g *Guard) survey() *survey {
	s, _, _ := g.surveying.Do("", func() (any, error) {
		s := g.surveyed.Load()
		if s == nil || s.age.Elapsed() >= waitingLifetime {
			s = g.askPeers()
			g.surveyed.Store(s)
		}
		return s, nil
	})
	return s.(*survey)
}

func (g *Guard) askPeers() *survey {
	var peers []Peer
	if g.cfg.Peers != nil {
		peers = SamplePeers(g.cfg.Peers())
	}
	client := backend.New(g.host.NodeNet(), backend.Config{ConnTimeout: peerTimeout})
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
	defer cancel()
	responses := make([]*testimony, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		if responses[i] = new(testimony); !p.Local {
			wg.Go(func() { responses[i] = ask(ctx, client, p.Addr) })
		}
	}
	s := &survey{testimonies: []testimony{g.testify()}, noRing: g.cfg.Peers != nil && len(peers) == 0}
	wg.Wait()
	lead := 0 // of the devices that have responded over the others
	for i, p := range peers {
		if responses[i] == nil {
			lead, s.silent = lead-p.Devices, append(s.silent, p.Addr)
		} else {
			lead, s.testimonies = lead+p.Devices, append(s.testimonies, *responses[i])
		}
	}
	s.majority, s.age = lead > 0 || len(s.silent) == 0, host.StartStopwatch()
	return s
}

// ask returns the testimony of a server, which is empty if it keeps no labels, or nil if it does not respond.
func ask(ctx context.Context, client *backend.Client, addr string) *testimony {
	resp, err := client.Do(ctx, &backend.Request{
		Method: http.MethodOptions, Addr: addr, Path: "/", Header: http.Header{historyHeader: {"1"}, "User-Agent": {"apus-label"}},
	})
	if err != nil {
		return nil
	}
	defer resp.Discard()
	w := &testimony{node: addr}
	if resp.Header.Get(historyHeader) == "" {
		if resp.Status >= http.StatusInternalServerError {
			return nil
		}
		return w
	}
	if valid, _ := decode(resp.Body, w); !valid {
		return nil
	}
	return w
}

// decode parses JSON. The error is that of reading.
func decode(r io.Reader, v any) (valid bool, err error) {
	text, err := io.ReadAll(io.LimitReader(r, maxSize))
	return err == nil && json.Unmarshal(text, v) == nil, err
}

// testify returns the histories of this node's devices, without those of hung disks and other clusters.
func (g *Guard) testify() testimony {
	var results []<-chan singleflight.Result
	for _, name := range g.names() {
		results = append(results, g.reading.DoChan(name, func() (any, error) {
			d := g.device(path.Join(g.cfg.Devices.Root, name))
			if l, _, _ := d.read(); l.Fingerprint == d.fingerprint(l.Salt) {
				return l.History, nil
			}
			return nil, nil
		}))
	}
	ctx, cancel := context.WithTimeout(context.Background(), diskTimeout)
	defer cancel()
	w := testimony{Now: g.host.Clock.Now().UTC(), ReclaimAge: g.cfg.ReclaimAge.Seconds(), node: "this node"}
	for _, result := range results {
		var r singleflight.Result
		select {
		case r = <-result:
		case <-ctx.Done():
			if len(result) > 0 {
				r = <-result
			}
		}
		if h, ok := r.Val.(History); ok {
			w.Devices = append(w.Devices, h)
		}
	}
	return w
}

// Wrap makes a server's handler respond to the questions of peers, and notes the deletions that it accepts.
func (g *Guard) Wrap(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Method == http.MethodOptions && req.Header.Get(historyHeader) != "" {
			text, _ := json.Marshal(g.testify()) // without a body the peer takes this node for silent
			resp := web.Text(http.StatusOK, string(text), "application/json")
			resp.Header.Set(historyHeader, "1")
			return resp
		}
		deletes := g.mayDelete(req)
		resp := next.Serve(ctx, req)
		if deletes && resp.Status < http.StatusInternalServerError {
			now := g.host.Clock.Now()
			g.deletedAt.Store(&now)
		}
		return resp
	})
}

// mayDelete reports whether a request can leave a tombstone: of an object, a row, a database or its metadata.
func (g *Guard) mayDelete(req *web.Request) bool {
	switch req.Method {
	case http.MethodDelete, caspaxos.MethodAccept:
		return true
	case http.MethodPost:
		return g.cfg.Data.Server != "object"
	case http.MethodPut: // a container's report to its account
		return g.cfg.Data.Server == "account" && req.Header.Get("X-Delete-Timestamp") > req.Header.Get("X-Put-Timestamp")
	}
	return false
}
