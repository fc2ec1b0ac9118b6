package container

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"apus/ci/bench/load"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host/real"
	"apus/impl/swift"
)

const (
	// stride is the step that scatters the rows far from their name order.
	stride = 7919
	// groupSize is the number of names that share a prefix.
	groupSize = 1000
	// pageSize is the number of names in a listing page.
	pageSize = 10_000
	// pageFetches is the number of times a page is fetched.
	pageFetches = 9
	stamp       = "1700000002.00000"
	etag        = "d41d8cd98f00b204e9800998ecf8427e"
)

// order returns the index of the i-th row to insert, out of total rows.
type order func(i, total int) int

// orders lists the insertion orders of the bulk measurements, with their labels.
var orders = []struct {
	name string
	by   order
}{{"in order", inOrder}, {"scattered", scattered}}

// inOrder inserts rows in name order, so a batch fills a few new database pages.
func inOrder(i, _ int) int { return i }

// scattered inserts rows out of name order. With a million rows, a batch of 10,000 changes
// about half of the index pages, each of which is written twice and synced, so this measures
// the disk.
func scattered(i, total int) int { return i * stride % total }

func name(k int) string { return fmt.Sprintf("group-%04d/object-%08d", k/groupSize, k) }

func object(k int) broker.Object {
	return broker.Object{Name: name(k), CreatedAt: stamp, Size: 1, ContentType: "text/plain", ETag: etag}
}

// target returns the request paths of a database: by hash for REPLICATE, and by name for other
// methods.
func target(path string) (replicate, plain string) {
	sum := md5.Sum([]byte(path + load.HashSuffix))
	part := binary.BigEndian.Uint32(sum[:4]) >> 28
	return fmt.Sprintf("/d1/%d/%x", part, sum), fmt.Sprintf("/d1/%d%s", part, path)
}

// client holds one keep-alive connection.
type client struct {
	http.Client
	base string
}

func (n *node) client(kind string) *client {
	return &client{http.Client{Transport: &http.Transport{}}, "http://" + n.servers[kind].Addr}
}

func (c *client) do(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{
		"X-Timestamp": {stamp}, "X-Put-Timestamp": {stamp}, "X-Size": {"1"}, "X-Content-Type": {"text/plain"}, "X-Etag": {etag},
		"X-Backend-Storage-Policy-Index": {"0"},
	}
	resp, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	respBody, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: status %d: %.200s", method, path, resp.StatusCode, respBody)
	}
	return respBody, err
}

const rowByRowPath = "/AUTH_bench/grown"

// insertRowByRow inserts rows one by one into a new container. It returns the time taken by
// all rows and by the last tenth.
func (n *node) insertRowByRow(ctx context.Context, o options) (all, last time.Duration, err error) {
	_, path := target(rowByRowPath)
	first := n.client("container")
	defer first.CloseIdleConnections()
	if _, err := first.do(ctx, http.MethodPut, path, nil); err != nil {
		return 0, 0, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var tenth atomic.Int64 // start of the last tenth, in nanoseconds
	var wait sync.WaitGroup
	begun := time.Now()
	for range o.clients {
		wait.Go(func() {
			c := n.client("container")
			defer c.CloseIdleConnections()
			for i := int(next.Add(1)) - 1; i < o.rows; i = int(next.Add(1)) - 1 {
				if i == o.rows-o.rows/10 {
					tenth.Store(int64(time.Since(begun)))
				}
				if _, err := c.do(ctx, http.MethodPut, path+"/"+name(scattered(i, o.rows)), nil); err != nil {
					cancel(err)
					return
				}
			}
		})
	}
	wait.Wait()
	all = time.Since(begun)
	return all, all - time.Duration(tenth.Load()), context.Cause(ctx)
}

// bulkMethod is a way to merge many rows at once, in a given order, into a new database named
// after the measurement.
type bulkMethod struct {
	name string
	run  func(ctx context.Context, n *node, o options, by order, database string) (time.Duration, error)
}

func bulkMethods() []bulkMethod {
	return []bulkMethod{
		{"merge_items of a container over HTTP", func(ctx context.Context, n *node, o options, by order, database string) (time.Duration, error) {
			hash, path := target("/AUTH_bench/merged-" + database)
			return n.send(ctx, o, by, "container", "REPLICATE", path, hash, containerItem, mergeItems)
		}},
		{"UPDATE of a container over HTTP", func(ctx context.Context, n *node, o options, by order, database string) (time.Duration, error) {
			_, path := target("/AUTH_bench/updated-" + database)
			return n.send(ctx, o, by, "container", "UPDATE", path, path, containerItem, func(items []broker.Item) any { return items })
		}},
		{"merge_items of an account over HTTP", func(ctx context.Context, n *node, o options, by order, database string) (time.Duration, error) {
			hash, path := target("/AUTH_bench-" + database)
			return n.send(ctx, o, by, "account", "REPLICATE", path, hash, accountItem, mergeItems)
		}},
		{"broker.MergeItems", mergeInProcess},
	}
}

func mergeItems(items []broker.Item) any { return []any{"merge_items", items, "remote"} }

func containerItem(i, k int) broker.Item { return broker.ObjectItem(int64(i), object(k)) }

func accountItem(i, k int) broker.Item {
	put, _ := swift.ParseTimestamp(stamp) // the constant is valid
	return broker.ContainerItem(int64(i), broker.ContainerRow{Name: name(k), PutTimestamp: put, ObjectCount: 1, BytesUsed: 1})
}

// send creates a database at path and sends it all rows. The time that the client spends
// building the bodies is not measured.
func (n *node) send(ctx context.Context, o options, by order, kind, method, path, to string, item func(i, k int) broker.Item, body func([]broker.Item) any) (took time.Duration, err error) {
	c := n.client(kind)
	defer c.CloseIdleConnections()
	if _, err := c.do(ctx, http.MethodPut, path, nil); err != nil {
		return 0, err
	}
	for from := 0; from < o.rows; from += o.batch {
		text, err := json.Marshal(body(items(from, o, by, item)))
		if err != nil {
			return 0, err
		}
		begun := time.Now()
		if _, err := c.do(ctx, method, to, text); err != nil {
			return 0, err
		}
		took += time.Since(begun)
	}
	return took, nil
}

func items(from int, o options, by order, item func(i, k int) broker.Item) []broker.Item {
	out := make([]broker.Item, o.batch)
	for i := range out {
		out[i] = item(from+i, by(from+i, o.rows))
	}
	return out
}

// mergeInProcess merges rows without a server.
func mergeInProcess(ctx context.Context, n *node, o options, by order, database string) (took time.Duration, err error) {
	hasher, err := swift.NewHasher("", load.HashSuffix)
	if err != nil {
		return 0, err
	}
	cfg := store.DefaultConfig()
	cfg.Devices = n.DeviceDir
	p := store.NewPool(real.New("bench", slog.New(slog.DiscardHandler)), hasher, cfg, nil)
	defer p.Close()
	c := p.Container("d1", "0", "AUTH_bench", "here-"+database)
	put, err := swift.ParseTimestamp(stamp)
	if err == nil {
		err = c.Create(ctx, broker.ContainerInit{PutTimestamp: put, Limits: swift.DefaultLimits()})
	}
	for from := 0; from < o.rows && err == nil; from += o.batch {
		rows := items(from, o, by, containerItem)
		begun := time.Now()
		err = c.MergeItems(ctx, rows, "remote")
		took += time.Since(begun)
	}
	return took, err
}

// listing is a page request and its expected number of entries.
type listing struct {
	name, query string
	entries     int
}

func listings(o options) []listing {
	groups := min((o.rows+groupSize-1)/groupSize, pageSize)
	middle := o.rows / groupSize / 2
	return []listing{
		{"listing of 10,000 names from the start", "?format=json", pageSize},
		{"listing of 10,000 names from the middle", fmt.Sprintf("?format=json&marker=group-%04d", middle), min(pageSize, o.rows-middle*groupSize)},
		{"first page with a delimiter", "?format=json&delimiter=/", groups},
	}
}

// list fetches a page several times and returns the median latency.
func (n *node) list(l listing) (time.Duration, error) {
	_, path := target(rowByRowPath)
	c := n.client("container")
	defer c.CloseIdleConnections()
	var took []time.Duration
	for range pageFetches {
		begun := time.Now()
		body, err := c.do(context.Background(), http.MethodGet, path+l.query, nil)
		if err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
		var entries []json.RawMessage
		if err := json.Unmarshal(body, &entries); err != nil || len(entries) != l.entries {
			return 0, fmt.Errorf("%d entries instead of %d: %w", len(entries), l.entries, err)
		}
	}
	return load.Median(took), nil
}
