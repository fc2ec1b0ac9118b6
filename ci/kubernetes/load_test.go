package kubernetes

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	loadClients = 3
	loadPause   = 100 * time.Millisecond // between two operations of a client
)

// load is a group of clients that write, overwrite and read objects in the container c.
type load struct {
	*client
	isStrong bool
	writers  []*writer
	// stop returns when all clients have finished their operations.
	stop func()

	requests, repeated atomic.Int64
}

// writer is the only client that uses the names with its prefix, so it knows what each read must return.
type writer struct {
	*load
	prefix       string
	names        []string
	acknowledged map[string]string // the last body of each object
}

// startLoad starts the clients. A strong policy must give them current objects and listings. In an
// eventual one, they read with X-Newest and do not list.
func (c *client) startLoad(isStrong bool) *load {
	l := &load{client: c, isStrong: isStrong}
	done := make(chan struct{})
	var running sync.WaitGroup
	for i := range loadClients {
		w := &writer{load: l, prefix: fmt.Sprint("load", i, "-"), acknowledged: map[string]string{}}
		l.writers = append(l.writers, w)
		running.Go(func() { w.run(done) })
	}
	l.stop = sync.OnceFunc(func() {
		close(done)
		running.Wait()
	})
	return l
}

// during runs a step of the test, in which the clients must make progress and find no error.
func (l *load) during(name string, step func()) {
	l.t.Helper()
	start, requests, repeated := time.Now(), l.requests.Load(), l.repeated.Load()
	step()
	requests, repeated = l.requests.Load()-requests, l.repeated.Load()-repeated
	l.t.Logf("%s: %v, %d requests, %d of them repeated", name, time.Since(start).Round(time.Second), requests, repeated)
	require.False(l.t, l.t.Failed(), "a client failed during %s", name)
	require.Positive(l.t, requests, name)
}

// finish stops the clients and adds their objects to those that checkDownloads reads.
func (l *load) finish() {
	l.stop()
	for _, w := range l.writers {
		maps.Copy(l.uploaded, w.acknowledged)
	}
}

func (w *writer) run(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(loadPause):
		}
		if err := w.operate(); err != nil {
			w.t.Errorf("%s: %v", time.Now().UTC().Format(time.StampMilli), err)
			return
		}
	}
}

func (w *writer) operate() error {
	draw := mathrand.IntN(20)
	if draw == 0 || len(w.names) == 0 {
		w.names = append(w.names, fmt.Sprintf("%s%05d", w.prefix, len(w.names)))
		return w.write(w.names[len(w.names)-1])
	}
	name := w.names[mathrand.IntN(len(w.names))]
	switch {
	case draw == 1 && w.isStrong:
		return w.list()
	case draw < 8:
		return w.write(name)
	}
	return w.read(name)
}

// write uploads a new body, and reads it back at once, when a replica is most likely to lack it.
func (w *writer) write(name string) error {
	body := strings.Repeat(rand.Text(), 1<<mathrand.IntN(13))
	if _, err := w.request("PUT", "/c/"+name, body); err != nil {
		return err
	}
	w.acknowledged[name] = body
	return w.read(name)
}

func (w *writer) read(name string) error {
	var header []string
	if !w.isStrong {
		header = []string{"X-Newest", "true"}
	}
	got, err := w.request("GET", "/c/"+name, "", header...)
	if want := w.acknowledged[name]; err == nil && got != want {
		return fmt.Errorf("%s has %d bytes (%.26q), but the last acknowledged write had %d (%.26q)",
			name, len(got), got, len(want), want)
	}
	return err
}

func (w *writer) list() error {
	got, err := w.request("GET", "/c?prefix="+w.prefix, "")
	if err == nil && !slices.Equal(strings.Fields(got), w.names) {
		return fmt.Errorf("the listing has %q instead of %q", strings.Fields(got), w.names)
	}
	return err
}

// request sends a request that must succeed. It is repeated once, if it gets no response or a server error.
func (w *writer) request(method, path, body string, header ...string) (string, error) {
	w.requests.Add(1)
	var failures error
	for range 2 {
		resp, text, err := w.send(method, "/v1/"+w.account+path, body, header...)
		if err != nil {
			failures = errors.Join(failures, err)
			w.repeated.Add(1)
			continue
		}
		if resp.StatusCode/100 == 2 {
			return text, nil
		}
		transID := resp.Header.Get("X-Trans-Id")
		failures = errors.Join(failures, fmt.Errorf("%s %s: %s in %s: %s", method, path, resp.Status, transID, text))
		if resp.StatusCode < http.StatusInternalServerError {
			break
		}
		w.repeated.Add(1)
	}
	return "", failures
}
