package memcache

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"apus/impl/host"
)

const (
	// maxBatchesInFlight bounds the concurrent get batches per server. More would make them
	// smaller, not faster.
	maxBatchesInFlight = 2
	// maxBatch bounds the keys of one command.
	maxBatch = 100
)

// lookup is the state of one requested key.
type lookup struct {
	hash  string
	nodes []*node // servers still to try, in order
	value []byte  // nil is a miss
}

// batch holds the keys of concurrent requests, to be fetched with one command. The caller that
// opens a batch sends it; others may join until then.
type batch struct {
	lookups []*lookup
	done    chan struct{} // closed when the values or err are set
	err     error
}

// Get returns the value of key. It reports a miss if no server responds.
func (c *Client) Get(ctx context.Context, key string) ([]byte, bool) {
	v := c.GetEach(ctx, key)[0]
	return v, v != nil
}

// GetEach fetches keys, batching those on the same server with each other and with those of
// other callers. A key is a miss if no server responds.
func (c *Client) GetEach(ctx context.Context, keys ...string) [][]byte {
	defer c.emitTiming("get", rateGet, host.StartStopwatch())
	lookups, pending := make([]lookup, len(keys)), make([]*lookup, len(keys))
	for i, key := range keys {
		lookups[i].hash = c.wireKey(key)
		lookups[i].nodes = c.order(lookups[i].hash)
		pending[i] = &lookups[i]
	}
	for {
		var now []*lookup
		var n *node
		if n, now, pending = c.nextGroup(pending); n == nil {
			break
		}
		if c.read(ctx, n, now) == nil {
			continue
		}
		if ctx.Err() != nil {
			return make([][]byte, len(keys)) // the batch may still write to the lookups
		}
		for _, a := range now {
			a.nodes, a.value = a.nodes[1:], nil
		}
		pending = append(pending, now...)
	}
	values := make([][]byte, len(keys))
	for i := range lookups {
		values[i] = lookups[i].value
	}
	return values
}

// nextGroup splits off the lookups that have the same next server, and returns that server
// too. Lookups with no server left are dropped.
func (c *Client) nextGroup(lookups []*lookup) (n *node, now, later []*lookup) {
	for _, a := range lookups {
		for len(a.nodes) > 0 && c.limited(a.nodes[0]) {
			a.nodes = a.nodes[1:]
		}
		switch {
		case len(a.nodes) == 0:
		case n == nil || n == a.nodes[0]:
			n, now = a.nodes[0], append(now, a)
		default:
			later = append(later, a)
		}
	}
	return n, now, later
}

// read fetches keys from a server, joining its open batch or starting a new one.
func (c *Client) read(ctx context.Context, n *node, lookups []*lookup) error {
	b, first := n.join(lookups)
	if !first {
		select {
		case <-b.done:
			return b.err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	// Other callers depend on this exchange, so it is not canceled with the caller's context.
	// Its own timeouts are short.
	ctx = context.WithoutCancel(ctx)
	b.err = c.trackErrors(ctx, n, "get", func() error {
		if _, err := acquire(ctx, n.reading, c.cfg.PoolTimeout); err != nil {
			return err
		}
		defer func() { n.reading <- struct{}{} }()
		runtime.Gosched() // give other callers a chance to join
		return c.exchange(ctx, n, true, func(cn *conn) error { return get(cn, n.seal(b)) })
	})
	n.seal(b)
	close(b.done)
	return b.err
}

// join adds lookups to the open batch, or opens one.
func (n *node) join(lookups []*lookup) (b *batch, first bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	b = n.mu.open
	if b == nil || len(b.lookups)+len(lookups) > maxBatch {
		b, first = &batch{done: make(chan struct{})}, true
		n.mu.open = b
	}
	b.lookups = append(b.lookups, lookups...)
	return b, first
}

// seal closes b to further lookups and returns them.
func (n *node) seal(b *batch) []*lookup {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.open == b {
		n.mu.open = nil
	}
	return b.lookups
}

// get requests all keys. It reads "VALUE key flags size" and the value for each hit, and then
// "END".
func get(cn *conn, lookups []*lookup) error {
	command := append(make([]byte, 0, 512), "get"...)
	var hashes []string
	for _, a := range lookups {
		if !slices.Contains(hashes, a.hash) {
			hashes = append(hashes, a.hash)
			command = append(append(command, ' '), a.hash...)
		}
	}
	line, err := cn.roundTrip(append(command, "\r\n"...))
	for ; err == nil && line != "END"; line, err = cn.line() {
		words := strings.Fields(line)
		if len(words) < 4 || words[0] != "VALUE" {
			return fmt.Errorf("unexpected response to get: %q", line)
		}
		flags, err1 := strconv.Atoi(words[2])
		size, err2 := strconv.Atoi(words[3])
		if err1 != nil || err2 != nil || size < 0 || size > maxValue {
			return fmt.Errorf("unexpected response to get: %q", line)
		}
		buf := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(cn.rd, buf); err != nil {
			return err
		}
		if flags&pickleFlag != 0 {
			continue
		}
		for _, a := range lookups {
			if a.hash == words[1] {
				a.value = buf[:size:size]
			}
		}
	}
	return err
}
