package load

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// Operation is the request that the clients of a row repeat.
type Operation string

// Operations.
const (
	Put  Operation = "PUT"  // new objects
	Get  Operation = "GET"  // objects that Prepare stored
	List Operation = "LIST" // the container named by Listing
)

// Row is one line of a table.
type Row struct {
	Op      Operation
	Size    int // object size in bytes, or number of names in a listing
	Clients int
	Rounds  []Sample
}

// Sample is one round of a row.
type Sample struct {
	Ops      int
	PerSec   float64
	P50, P99 time.Duration
	CPU      time.Duration // of the cluster, per operation; 0 without Endpoint.CPU
}

// Name returns a description of the row.
func (r Row) Name() string { return fmt.Sprintf("%s of %s with %d", r.Op, r.SizeName(), r.Clients) }

// SizeName returns the size with its unit.
func (r Row) SizeName() string {
	switch {
	case r.Op == List:
		return fmt.Sprintf("%d names", r.Size)
	case r.Size >= 1<<20:
		return fmt.Sprintf("%d MiB", r.Size>>20)
	}
	return fmt.Sprintf("%d KiB", r.Size>>10)
}

// Median returns the median of the rounds, field by field; Ops is the sum.
func (r Row) Median() Sample {
	if len(r.Rounds) == 0 {
		return Sample{}
	}
	middle := func(value func(Sample) float64) float64 {
		var v []float64
		for _, s := range r.Rounds {
			v = append(v, value(s))
		}
		slices.Sort(v)
		return (v[len(v)/2] + v[(len(v)-1)/2]) / 2
	}
	m := Sample{
		PerSec: middle(func(s Sample) float64 { return s.PerSec }),
		P50:    time.Duration(middle(func(s Sample) float64 { return float64(s.P50) })),
		P99:    time.Duration(middle(func(s Sample) float64 { return float64(s.P99) })),
		CPU:    time.Duration(middle(func(s Sample) float64 { return float64(s.CPU) })),
	}
	for _, s := range r.Rounds {
		m.Ops += s.Ops
	}
	return m
}

// Endpoint is a cluster under measurement.
type Endpoint struct {
	Host, Base, Token string // Base is the path of the account
	// Flush returns once all writes that a server has deferred are on disk. Its duration is
	// included in rounds of PUTs. It may be nil.
	Flush func() error
	// CPU returns the CPU time that the cluster has used so far. It may be nil.
	CPU func() time.Duration
	// Policy, if set, is the storage policy of the containers. It is also the prefix of their
	// names, so that endpoints with different policies can share an account.
	Policy string

	contents map[int]*content // by size
}

// content is the body shared by all objects of one size, except for their first bytes.
type content struct {
	body    []byte
	puts    atomic.Int64 // Put has created objects 1 to puts
	deleted int64        // objects 1 to deleted have been deleted
}

const (
	container = "bench"
	// Listing is the container that List reads. The caller must fill it.
	Listing = "bench-list"
	// maxRetainedBytes is how many bytes of each object size Put may leave behind. A round
	// that exceeds it deletes the objects. Overwriting them instead would be a different
	// workload, and would penalize the faster cluster, which reaches the limit sooner.
	maxRetainedBytes = 512 << 20
)

// Login authenticates at a plain HTTP auth URL.
func Login(auth, user, key string) (*Endpoint, error) {
	u, err := url.Parse(auth)
	if err != nil || u.Scheme != "http" || u.Host == "" {
		return nil, fmt.Errorf("auth URL %q is not a plain HTTP URL such as http://127.0.0.1:8080/auth/v1.0", auth)
	}
	c := &client{host: u.Host}
	defer c.close()
	r, err := c.do("GET", u.RequestURI(), fmt.Sprintf("X-Auth-User: %s\r\nX-Auth-Key: %s\r\n", user, key), nil, nil)
	if err != nil {
		return nil, fmt.Errorf("authenticating: %w", err)
	}
	storage, err := url.Parse(r.storage)
	if err != nil || r.status/100 != 2 || r.token == "" {
		return nil, fmt.Errorf("authenticating at %s as %s: status %d, X-Storage-Url %q", auth, user, r.status, r.storage)
	}
	return &Endpoint{Host: storage.Host, Base: storage.EscapedPath(), Token: r.token, contents: map[int]*content{}}, nil
}

func (e *Endpoint) client() *client { return &client{host: e.Host, token: e.Token} }

// path returns the request path of a container or an object.
func (e *Endpoint) path(name string) string { return e.Base + "/" + e.Policy + name }

func (e *Endpoint) cpu() time.Duration {
	if e.CPU == nil {
		return 0
	}
	return e.CPU()
}

// readObjects returns the number of objects of a size that Get chooses from.
func readObjects(size int) int { return max(1, min(64, (128<<20)/max(size, 1))) }

func readName(size, i int) string { return fmt.Sprintf("get-%d-%d", size, i) }

func putName(size int, i int64) string { return fmt.Sprintf("put-%d-%d", size, i) }

// Prepare creates the containers and stores the objects that the GET rows read.
func (e *Endpoint) Prepare(ctx context.Context, rows []Row) error {
	for _, name := range []string{container, Listing} {
		if err := e.Create(ctx, name, nil); err != nil {
			return err
		}
	}
	rng := rand.NewChaCha8([32]byte{})
	for _, r := range rows {
		if r.Op == List || e.contents[r.Size] != nil {
			continue
		}
		body := make([]byte, r.Size)
		_, _ = rng.Read(body) // never fails
		e.contents[r.Size] = &content{body: body}
		for i := range readObjects(r.Size) {
			if err := e.Create(ctx, container+"/"+readName(r.Size, i), body); err != nil {
				return err
			}
		}
	}
	return nil
}

// Create creates a container or an object.
func (e *Endpoint) Create(ctx context.Context, path string, body []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c := e.client()
	defer c.close()
	header := ""
	if e.Policy != "" && !strings.Contains(path, "/") {
		header = "X-Storage-Policy: " + e.Policy + "\r\n"
	}
	r, err := c.do("PUT", e.path(path), header, [][]byte{body}, nil)
	if err == nil && r.status/100 != 2 {
		err = fmt.Errorf("PUT %s: status %d", path, r.status)
	}
	return err
}

// Measure runs one round of a row. Any unsuccessful response ends it. It excludes each
// client's first operation, which opens the connection and warms up the servers, and the
// cleanup after the round.
func (e *Endpoint) Measure(ctx context.Context, r Row, length time.Duration) (Sample, error) {
	clients := make([]*client, r.Clients)
	for i := range clients {
		clients[i] = e.client()
		defer clients[i].close()
	}
	took := make([][]time.Duration, r.Clients)
	err := inParallel(clients, func(_ int, c *client) error { return e.runOnce(c, r) })
	begun, cpuBefore := time.Now(), e.cpu()
	if err == nil {
		err = inParallel(clients, func(i int, c *client) error {
			for time.Since(begun) < length && ctx.Err() == nil {
				at := time.Now()
				if err := e.runOnce(c, r); err != nil {
					return err
				}
				took[i] = append(took[i], time.Since(at))
			}
			return ctx.Err()
		})
	}
	if err == nil && r.Op == Put {
		err = e.flush()
	}
	elapsed, cpu := time.Since(begun), e.cpu()-cpuBefore
	if err != nil {
		return Sample{}, fmt.Errorf("%s: %w", r.Name(), err)
	}
	if r.Op == Put {
		if err := e.cleanUp(ctx, clients, r.Size); err != nil {
			return Sample{}, fmt.Errorf("cleaning up after %s: %w", r.Name(), err)
		}
	}
	all := slices.Concat(took...)
	slices.Sort(all)
	return Sample{
		Ops: len(all), PerSec: float64(len(all)) / elapsed.Seconds(),
		P50: all[len(all)/2], P99: all[len(all)*99/100], CPU: cpu / time.Duration(len(all)),
	}, nil
}

// inParallel calls do for all clients concurrently.
func inParallel(clients []*client, do func(i int, c *client) error) error {
	var group errgroup.Group
	for i, c := range clients {
		group.Go(func() error { return do(i, c) })
	}
	return group.Wait()
}

func (e *Endpoint) flush() error {
	if e.Flush == nil {
		return nil
	}
	return e.Flush()
}

// cleanUp deletes the objects of the given size that PUTs have created, if they exceed
// maxRetainedBytes.
func (e *Endpoint) cleanUp(ctx context.Context, clients []*client, size int) error {
	made := e.contents[size]
	last := made.puts.Load()
	if (last-made.deleted)*int64(size) <= maxRetainedBytes {
		return nil
	}
	var next atomic.Int64
	next.Store(made.deleted)
	err := inParallel(clients, func(_ int, c *client) error {
		for i := next.Add(1); i <= last && ctx.Err() == nil; i = next.Add(1) {
			if err := e.expect(c, "DELETE", container+"/"+putName(size, i), nil, 204, nil); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	made.deleted = last
	return e.flush()
}

// runOnce performs one operation and verifies the data that it reads.
func (e *Endpoint) runOnce(c *client, r Row) error {
	switch r.Op {
	case Put:
		content := e.contents[r.Size]
		name := putName(r.Size, content.puts.Add(1))
		// Every object has a different body. The metadata of identical objects differs in so
		// few digits that ext4, which finds identical extended attribute blocks by a weak
		// hash, would compare most of them with each other.
		body := [][]byte{[]byte(name), content.body[len(name):]}
		return e.expect(c, "PUT", container+"/"+name, body, 201, nil)
	case Get:
		return e.expect(c, "GET", container+"/"+readName(r.Size, rand.IntN(readObjects(r.Size))), nil, 200, e.contents[r.Size].body)
	default:
		names := 0
		got, err := c.do("GET", fmt.Sprintf("%s?limit=%d", e.path(Listing), r.Size), "", nil, func(piece []byte) {
			names += bytes.Count(piece, []byte("\n"))
		})
		if err == nil && (got.status != 200 || names != r.Size) {
			err = fmt.Errorf("status %d with %d names instead of 200 with %d", got.status, names, r.Size)
		}
		return err
	}
}

func (e *Endpoint) expect(c *client, method, path string, send [][]byte, status int, body []byte) error {
	have, same := 0, true
	got, err := c.do(method, e.path(path), "", send, func(piece []byte) {
		if body != nil {
			same = same && bytes.HasPrefix(body[min(have, len(body)):], piece)
		}
		have += len(piece)
	})
	switch {
	case err != nil:
		return err
	case got.status != status:
		return fmt.Errorf("status %d instead of %d", got.status, status)
	case body != nil && (!same || have != len(body)):
		return fmt.Errorf("received %d bytes that differ from the %d bytes stored", have, len(body))
	}
	return nil
}
