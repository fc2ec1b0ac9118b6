package load

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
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
	Put    Operation = "PUT"     // new objects
	Get    Operation = "GET"     // objects that Prepare stored
	GetAny Operation = "GET any" // objects that Put created and retained
	List   Operation = "LIST"    // the container named by Listing
)

// Row is one line of a table.
type Row struct {
	Op      Operation
	Size    int // object size in bytes, or number of names in a listing
	Clients int
	MaxOps  int // if positive, a round ends after this many measured operations
}

func (r Row) String() string { return fmt.Sprintf("%s of %s with %d", r.Op, r.SizeName(), r.Clients) }

// SizeName returns the size with its unit.
func (r Row) SizeName() string {
	switch {
	case r.Op == List:
		return fmt.Sprintf("%d names", r.Size)
	case r.Size < 1<<10:
		return fmt.Sprintf("%d bytes", r.Size)
	case r.Size >= 1<<20:
		return fmt.Sprintf("%d MiB", r.Size>>20)
	}
	return fmt.Sprintf("%d KiB", r.Size>>10)
}

// Endpoint is a cluster under measurement. Copies made after Prepare share its objects, so a
// copy may reach the same cluster through another proxy or API.
type Endpoint struct {
	Name              string // in tables and messages
	Host, Base, Token string // Base is the path of the account
	// Hosts, if set, replaces Host: the clients of a round spread evenly over these addresses.
	Hosts []string
	// TLS, if set, makes the clients use HTTPS.
	TLS *tls.Config
	// Flush returns once all writes that a server has deferred are on disk. Its duration is
	// included in rounds of PUTs. It may be nil.
	Flush func() error
	// CPU returns the CPU time that the cluster has used so far. It may be nil.
	CPU func() time.Duration
	// Policy, if set, is the storage policy of the containers. It is also the prefix of their
	// names, so that endpoints with different policies can share an account.
	Policy string
	// S3, if set, signs the requests with Signature Version 4. Base and Token are then empty.
	S3 *Credentials
	// Container is the container or bucket that holds the objects; the default is "bench".
	Container string
	// LengthOnly compares the bytes of a GET only in a client's first, unmeasured operation.
	// The others check the status and the length.
	LengthOnly bool
	// Retain is how many bytes of each object size Put may leave behind; the default is 512 MiB.
	// A round that exceeds it deletes the objects. Overwriting them instead would be a different
	// workload, and would penalize the faster cluster, which reaches the limit sooner.
	Retain int64
	// Objects is the number of objects of each size that Get chooses from, up to 128 MiB; the default is 64.
	Objects int

	contents map[int]*content // by size
}

func (e *Endpoint) String() string { return e.Name }

// content is the body shared by all objects of one size, except for their first bytes.
type content struct {
	body    []byte
	stored  int          // number of objects that Prepare has stored for Get
	puts    atomic.Int64 // Put has created objects 1 to puts
	deleted int64        // objects 1 to deleted have been deleted
}

const (
	// Listing is the container that List reads. The caller must fill it.
	Listing       = "bench-list"
	defaultRetain = 512 << 20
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
	return &Endpoint{Host: storage.Host, Base: storage.EscapedPath(), Token: r.token}, nil
}

func (e *Endpoint) client() *client {
	c := &client{host: e.Host, token: e.Token, tls: e.TLS}
	if len(e.Hosts) > 0 {
		c.host = e.Hosts[0]
	}
	if e.S3 != nil {
		c.signer = &signer{Credentials: *e.S3}
	}
	return c
}

func (e *Endpoint) clients(n int) (clients []*client, closeAll func()) {
	for i := range n {
		if clients = append(clients, e.client()); len(e.Hosts) > 0 {
			clients[i].host = e.Hosts[i%len(e.Hosts)]
		}
	}
	return clients, func() {
		for _, c := range clients {
			c.close()
		}
	}
}

func (e *Endpoint) container() string { return cmp.Or(e.Container, "bench") }

// path returns the request path of a container or an object.
func (e *Endpoint) path(name string) string { return e.Base + "/" + e.Policy + name }

func (e *Endpoint) cpu() time.Duration {
	if e.CPU == nil {
		return 0
	}
	return e.CPU()
}

// readObjects returns the number of objects of a size that Get chooses from.
func (e *Endpoint) readObjects(size int) int {
	return max(1, min(cmp.Or(e.Objects, 64), (128<<20)/max(size, 1)))
}

func readName(size, i int) string { return fmt.Sprintf("get-%d-%d", size, i) }

func putName(size int, i int64) string { return fmt.Sprintf("put-%d-%d", size, i) }

// Prepare creates the containers and stores the objects that the GET rows read.
func (e *Endpoint) Prepare(ctx context.Context, rows []Row) error {
	if err := e.Create(ctx, e.container(), nil); err != nil {
		return err
	}
	if slices.ContainsFunc(rows, func(r Row) bool { return r.Op == List }) {
		if err := e.Create(ctx, Listing, nil); err != nil {
			return err
		}
	}
	return e.PrepareWith(rows, func(path string, body []byte) error { return e.Create(ctx, path, body) })
}

// PrepareWith is like Prepare for a server that accepts no uploads: it passes each object to store, concurrently.
func (e *Endpoint) PrepareWith(rows []Row, store func(path string, body []byte) error) error {
	e.contents = map[int]*content{}
	for _, r := range rows {
		if r.Op == List {
			continue
		}
		if e.contents[r.Size] == nil {
			e.contents[r.Size] = &content{body: RandomBytes(r.Size)}
		}
		var writers errgroup.Group
		writers.SetLimit(16)
		for made := e.contents[r.Size]; r.Op == Get && made.stored < e.readObjects(r.Size); made.stored++ {
			path := e.container() + "/" + readName(r.Size, made.stored)
			writers.Go(func() error { return store(path, made.body) })
		}
		if err := writers.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// RandomBytes returns incompressible data, the same in every run.
func RandomBytes(size int) []byte {
	body := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body) // never fails
	return body
}

// Remove deletes the objects that Prepare and Measure have stored, and their container.
func (e *Endpoint) Remove(ctx context.Context) error {
	clients, closeAll := e.clients(8)
	defer closeAll()
	for size, made := range e.contents {
		if err := e.cleanUp(ctx, clients, size, 0); err != nil {
			return err
		}
		for i := range made.stored {
			if err := e.delete(clients[0], readName(size, i)); err != nil {
				return err
			}
		}
	}
	_, err := e.expect(clients[0], "DELETE", "", "", nil, 204, nil)
	return err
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

// Measure runs one round of a row. Any unsuccessful response ends it. The cleanup after the
// round is not measured.
func (e *Endpoint) Measure(ctx context.Context, r Row, length time.Duration) (Sample, error) {
	clients, closeAll := e.clients(r.Clients)
	defer closeAll()
	s, err := e.Repeat(ctx, r, length, func(i int, first bool) error { return e.runOnce(clients[i], r, first) })
	if err != nil {
		return Sample{}, err
	}
	if r.Op == Put {
		if err := e.cleanUp(ctx, clients, r.Size, cmp.Or(e.Retain, defaultRetain)); err != nil {
			return Sample{}, fmt.Errorf("cleaning up: %w", err)
		}
	}
	return s, nil
}

// Request is a request and the response that it must get.
type Request struct {
	Method, Path, Header string // each line of Header ends in CRLF
	Status               int
	// Body is sent in a PUT. Otherwise it is the expected body of the response.
	Body []byte
}

// MeasureRequests runs one round in which the clients send the requests that next returns.
func (e *Endpoint) MeasureRequests(ctx context.Context, r Row, length time.Duration, next func(client int) Request) (Sample, error) {
	clients, closeAll := e.clients(r.Clients)
	defer closeAll()
	return e.Repeat(ctx, r, length, func(i int, _ bool) error {
		q, same := next(i), true
		body, want := [][]byte{q.Body}, []byte(nil)
		if q.Method != "PUT" {
			body, want = nil, q.Body
		}
		got, err := clients[i].do(q.Method, q.Path, q.Header, body, func(piece []byte) {
			if same {
				want, same = bytes.CutPrefix(want, piece)
			}
		})
		if err == nil && (got.status != q.Status || body == nil && (!same || len(want) > 0)) {
			err = fmt.Errorf("%s %s: status %d instead of %d, or a wrong body of %d bytes", q.Method, q.Path, got.status, q.Status, got.length)
		}
		return err
	})
}

// Repeat runs one round in which each client of r calls op repeatedly. It does not measure a
// client's first operation, which opens the connection and warms up the servers. It uses only
// e.CPU and e.Flush.
func (e *Endpoint) Repeat(ctx context.Context, r Row, length time.Duration, op func(client int, first bool) error) (Sample, error) {
	took := make([][]time.Duration, r.Clients)
	err := inParallel(took, func(i int, _ []time.Duration) error { return op(i, true) })
	if err == nil && r.Op == Put {
		err = e.flush()
	}
	if err != nil {
		return Sample{}, err
	}
	var started atomic.Int64
	cpuBefore, ownBefore, begun := e.cpu(), CPUTime(os.Getpid()), time.Now()
	err = inParallel(took, func(i int, _ []time.Duration) error {
		for ctx.Err() == nil && (r.MaxOps == 0 || started.Add(1) <= int64(r.MaxOps)) {
			at := time.Now()
			if err := op(i, false); err != nil {
				return err
			}
			if took[i] = append(took[i], time.Since(at)); time.Since(begun) >= length {
				break
			}
		}
		return ctx.Err()
	})
	if err == nil && r.Op == Put {
		err = e.flush()
	}
	elapsed, own, cpu := time.Since(begun), CPUTime(os.Getpid())-ownBefore, e.cpu()-cpuBefore
	if err != nil {
		return Sample{}, err
	}
	all := slices.Concat(took...)
	slices.Sort(all)
	return Sample{
		Ops: len(all), PerSec: float64(len(all)) / elapsed.Seconds(),
		P50: all[len(all)/2], P99: all[len(all)*99/100], CPU: cpu / time.Duration(len(all)), ClientCPU: own / time.Duration(len(all)),
	}, nil
}

// inParallel calls do for all clients concurrently.
func inParallel[T any](clients []T, do func(i int, c T) error) error {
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
// retain bytes.
func (e *Endpoint) cleanUp(ctx context.Context, clients []*client, size int, retain int64) error {
	made := e.contents[size]
	last := made.puts.Load()
	if (last-made.deleted)*int64(size) <= retain {
		return nil
	}
	err := forEach(ctx, clients, int(last-made.deleted), func(c *client, i int) error {
		return e.delete(c, putName(size, made.deleted+1+int64(i)))
	})
	if err != nil {
		return err
	}
	made.deleted = last
	return e.flush()
}

// runOnce performs one operation and verifies the data that it reads.
func (e *Endpoint) runOnce(c *client, r Row, first bool) error {
	switch r.Op {
	case Put:
		content := e.contents[r.Size]
		name := putName(r.Size, content.puts.Add(1))
		// Every object has a different body. The metadata of identical objects differs in so
		// few digits that ext4, which finds identical extended attribute blocks by a weak
		// hash, would compare most of them with each other.
		body := [][]byte{[]byte(name), content.body[len(name):]}
		_, err := e.put(c, name, body)
		return err
	case Get:
		return e.get(c, readName(r.Size, rand.IntN(e.readObjects(r.Size))), e.contents[r.Size].body, first || !e.LengthOnly)
	case GetAny:
		made := e.contents[r.Size]
		return e.get(c, putName(r.Size, made.deleted+1+rand.Int64N(made.puts.Load()-made.deleted)), made.body, false)
	default:
		return e.list(c, r.Size)
	}
}

// list reads a page of the container Listing, which must have the given number of names.
func (e *Endpoint) list(c *client, want int) error {
	query, separator := "?limit=", "\n"
	if e.S3 != nil {
		query, separator = "?list-type=2&max-keys=", "<Key>"
	}
	c.page = c.page[:0]
	got, err := c.do("GET", fmt.Sprint(e.path(Listing), query, want), "", nil, func(piece []byte) { c.page = append(c.page, piece...) })
	if names := bytes.Count(c.page, []byte(separator)); err == nil && (got.status != 200 || names != want) {
		err = fmt.Errorf("status %d with %d names instead of 200 with %d", got.status, names, want)
	}
	return err
}

// FillListing stores n empty objects in the container Listing.
func (e *Endpoint) FillListing(ctx context.Context, n int) error {
	listed := *e
	listed.Container = Listing
	clients, closeAll := listed.clients(16)
	defer closeAll()
	return forEach(ctx, clients, n, func(c *client, i int) error {
		_, err := listed.put(c, fmt.Sprintf("name-%04d", i), nil)
		return err
	})
}

// get reads an object of the container and checks the status and the length. If compare is
// set, it also compares the bytes with want.
func (e *Endpoint) get(c *client, name string, want []byte, compare bool) error {
	have, same := 0, true
	got, err := e.expect(c, "GET", "/"+name, "", nil, 200, func(piece []byte) {
		same = same && (!compare || bytes.HasPrefix(want[min(have, len(want)):], piece))
		have += len(piece)
	})
	if err == nil && (!same || have != len(want)) {
		err = fmt.Errorf("received %d bytes that differ from the %d bytes stored", got.length, len(want))
	}
	return err
}

// put stores an object in the container. name may end in a query.
func (e *Endpoint) put(c *client, name string, body [][]byte) (reply, error) {
	status := 201
	if e.S3 != nil {
		status = 200
	}
	return e.expect(c, "PUT", "/"+name, "", body, status, nil)
}

func (e *Endpoint) delete(c *client, name string) error {
	_, err := e.expect(c, "DELETE", "/"+name, "", nil, 204, nil)
	return err
}

// expect sends a request for a path relative to the container, and checks the response's status.
func (e *Endpoint) expect(c *client, method, path, header string, body [][]byte, status int, onChunk func([]byte)) (reply, error) {
	got, err := c.do(method, e.path(e.container()+path), header, body, onChunk)
	if err == nil && got.status != status {
		err = fmt.Errorf("%s %s%s: status %d instead of %d", method, e.container(), path, got.status, status)
	}
	return got, err
}
