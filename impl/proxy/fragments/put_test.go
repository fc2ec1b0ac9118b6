package fragments

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// failingReader returns err instead of EOF.
type failingReader struct {
	io.Reader
	err error
}

func (b *failingReader) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err == io.EOF {
		err = b.err
	}
	return n, err
}

// No node receives the commit if anything is wrong with the client's body.
func TestPutOfABadBody(t *testing.T) {
	body := content(3*segment, 5)
	for name, c := range map[string]struct {
		body   io.Reader
		length int64
		header []string
		status int        // 0 if an error is expected
		kind   swift.Kind // kind of that error
	}{
		"short":      {bytes.NewReader(body), 3*segment + 1, nil, 0, swift.ClientGone},
		"long":       {bytes.NewReader(body), 3*segment - 1, nil, 0, swift.ClientGone},
		"empty":      {bytes.NewReader(nil), 1, nil, 0, swift.ClientGone},
		"breaks":     {&failingReader{bytes.NewReader(body), errors.New("reset")}, -1, nil, 0, swift.ClientGone},
		"times out":  {&failingReader{bytes.NewReader(body), swift.E("", "", swift.Timeout, nil)}, 4 * segment, nil, 0, swift.Timeout},
		"too large":  {io.LimitReader(&failingReader{Reader: neverEnding{}}, 1<<30), -1, nil, 0, swift.TooLarge},
		"wrong Etag": {bytes.NewReader(body), 3 * segment, []string{"Etag", "d41d8cd98f00b204e9800998ecf8427e"}, 422, 0},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, 2, 1, func(w *cluster) {
				old := content(5, 1)
				require.Equal(t, 201, w.put(old))
				r := w.request(c.body, c.length, c.header...)
				r.MaxSize = 20 * segment
				a, err := w.engine.Put(w.Context(), r)
				if c.status == 0 {
					require.Equal(t, c.kind, swift.KindOf(err), "%v", err)
				} else {
					require.NoError(t, err)
				}
				require.Equal(t, c.status, a.Status)
				w.requireObject(old)
			})
		})
	}
}

type neverEnding struct{}

func (neverEnding) Read(p []byte) (int, error) { return len(p), nil }

func TestPutWithTheRightEtag(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		body := content(3*segment, 5)
		require.Equal(t, 201, w.put(body, "Etag", `"`+etagOf(body)+`"`))
		require.Equal(t, 6, w.countRequests("Etag", ""), "the object's ETag is not sent with the archives")
		w.requireObject(body)
	})
}

func TestPutOfUnknownLength(t *testing.T) {
	for _, size := range []int{0, 7, segment, 3*segment + 1} {
		run(t, 4, 2, 1, func(w *cluster) {
			body := content(size, 5)
			a, err := w.engine.Put(w.Context(), w.request(bytes.NewReader(body), -1))
			require.NoError(t, err)
			require.Equal(t, 201, a.Status)
			w.requireObject(body)
		})
	}
}

func TestPutRefused(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		body := content(10, 1)
		require.Equal(t, 201, w.put(body))
		r := w.request(strings.NewReader("x"), 1, "If-None-Match", "*")
		r.IfNoneMatch = true
		a, err := w.engine.Put(w.Context(), r)
		require.NoError(t, err)
		require.Equal(t, 412, a.Status)
		w.clock -= 1e6
		require.Equal(t, 202, w.put([]byte("too late")))
		w.clock += 1e7
		w.requireObject(body)
		w.fail([]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, putStarted, refuse)
		require.Equal(t, 503, w.put([]byte("x")))
	})
}

// A body that was not read completely must not be reported as an ETag mismatch.
func TestPutWithoutEnoughNodes(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		w.fail([]int{0, 1}, receiving, dies)
		body := content(100*segment, 1)
		require.Equal(t, 503, w.put(body, "Etag", etagOf(body)))
		require.Equal(t, 404, w.get().Status)
	})
}

// Handoffs receive the fragments of the primaries that they replace.
func TestHandoffsReplacePrimaries(t *testing.T) {
	run(t, 4, 2, 2, func(w *cluster) {
		w.fail([]int{1, 7, 9}, putStarted, refuse)
		body := content(3*segment, 5)
		require.Equal(t, 201, w.put(body))
		var onHandoffs []int
		for i, n := range w.nodes {
			switch got := n.indexes(); {
			case i == 1 || i == 7 || i == 9:
				require.Empty(t, got)
			case i < 12:
				require.Equal(t, []int{i % 6}, got)
			default:
				onHandoffs = append(onHandoffs, got...)
			}
		}
		require.ElementsMatch(t, []int{1, 1, 3}, onHandoffs)
		w.requireObject(body)
	})
}

// A node that stops reading delays the others by at most the node timeout.
func TestPutWithASlowNode(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		w.fail([]int{2}, receiving, hangs)
		body := content(200*segment, 5)
		begun := time.Now()
		require.Equal(t, 201, w.put(body))
		require.LessOrEqual(t, time.Since(begun), 11*time.Second)
		w.requireObject(body)
	})
}

// The client disconnects before the body is sent, or while the nodes store it.
func TestPutClientDisconnects(t *testing.T) {
	for name, at := range map[string]step{"before the body": putStarted, "before the nodes are ready": received} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, 2, 1, func(w *cluster) {
				old := content(100, 1)
				require.Equal(t, 201, w.put(old))
				w.fail([]int{0, 1, 2, 3, 4, 5}, at, hangs)
				ctx, cancel := context.WithCancel(w.Context())
				time.AfterFunc(time.Second, cancel)
				_, err := w.engine.Put(ctx, w.request(strings.NewReader("new"), 3))
				require.Equal(t, swift.ClientGone, swift.KindOf(err), "%v", err)
				w.heal()
				w.requireObject(old)
			})
		})
	}
}

// Nodes that become ready late also receive the commit.
func TestPutWithALateNode(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		w.nodes[3].mu.Lock()
		w.nodes[3].fails = func(s step) failure {
			if s == received {
				time.Sleep(5 * time.Second)
			}
			return none
		}
		w.nodes[3].mu.Unlock()
		begun := time.Now()
		require.Equal(t, 201, w.put([]byte("hello")))
		require.Less(t, time.Since(begun), 2*time.Second)
		time.Sleep(10 * time.Second)
		require.Equal(t, []bool{true}, w.nodes[3].durable())
	})
}

func TestRepeatedPutNeedsQuorumOnRequest(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		body := content(3*segment, 1)
		clock := w.clock
		put := func() int {
			w.clock = clock
			r := w.request(strings.NewReader(string(body)), int64(len(body)))
			r.RequireQuorum = true
			a, err := w.engine.Put(w.Context(), r)
			require.NoError(t, err)
			return a.Status
		}
		require.Equal(t, 201, put())
		require.Equal(t, 202, put())
		for _, n := range w.nodes[1:] { // only the first node has received the write
			n.mu.Lock()
			clear(n.archives)
			n.mu.Unlock()
		}
		others := []int{4, 5, 6, 7, 8, 9, 10, 11}
		w.fail(others, putStarted, refuse)
		require.Equal(t, 503, put())
		w.fail(others[2:], putStarted, none) // handoffs replace two primaries
		require.Equal(t, 202, put())
		indexes := map[int]bool{}
		for _, n := range w.nodes {
			n.mu.Lock()
			for _, set := range n.archives {
				for index, a := range set {
					indexes[index] = a.durable
				}
			}
			n.mu.Unlock()
		}
		require.Equal(t, map[int]bool{0: true, 1: true, 2: true, 3: true, 4: true, 5: true}, indexes)
		w.requireObject(body)
	})
}

func TestRepeatedPutCountsEachFragmentOnce(t *testing.T) {
	run(t, 4, 2, 1, func(w *cluster) {
		body, clock := content(300, 1), w.clock
		put := func() int {
			w.clock = clock
			r := w.request(strings.NewReader(string(body)), int64(len(body)))
			r.RequireQuorum = true
			a, err := w.engine.Put(w.Context(), r)
			require.NoError(t, err)
			return a.Status
		}
		w.fail([]int{0, 1}, putStarted, refuse) // two handoffs get fragments 0 and 1
		require.Equal(t, 201, put())
		w.heal()
		w.fail([]int{3, 4, 5, 8, 9, 10, 11}, putStarted, refuse) // five nodes remain, with three distinct fragments
		require.Equal(t, 503, put())
		w.heal()
		require.Equal(t, 202, put())
		w.requireObject(body)
	})
}

// Nodes that have a fragment of another write with the same timestamp do not count toward a quorum.
func TestPutAgainstAnotherWrite(t *testing.T) {
	for _, at := range []step{received, ready} {
		for nodes, want := range []int{201, 201, 503, 503, 503, 503, 503} {
			run(t, 4, 2, 1, func(w *cluster) {
				w.fail([]int{0, 1, 2, 3, 4, 5}[:nodes], at, locked)
				require.Equal(t, want, w.put([]byte("body")), "%d nodes at step %d", nodes, at)
			})
		}
	}
}
