package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// sharedDBClient writes its own rows and reads the databases through the servers.
type sharedDBClient struct {
	*sharedDBRun
	name string
	rng  *rand.Rand
	http *http.Client
	rows []map[string]int // by database and name: the acknowledged size, 0 if deleted, or indeterminate
	post []int            // by database: the metadata value that it wrote, or indeterminate
}

// indeterminate marks a write that may or may not have taken effect.
const indeterminate = -1

func newSharedDBClient(b *sharedDBRun, i int) *sharedDBClient {
	name := fmt.Sprint("client", i)
	c := &sharedDBClient{sharedDBRun: b, name: name, rng: b.world.Stream(name), http: harness.BackendClient(b.c), post: make([]int, len(b.databases))}
	for range b.databases {
		c.rows = append(c.rows, map[string]int{})
	}
	return c
}

// work sends requests until the context working is done.
func (c *sharedDBClient) work(ctx, working context.Context) {
	flooded := false
	for n := 1; working.Err() == nil; n++ {
		think, what, database, row := time.Duration(c.rng.Int64N(int64(500*time.Millisecond))), c.rng.IntN(20), c.rng.IntN(len(c.databases)), c.rng.IntN(5)
		time.Sleep(think)
		if !c.world.Part(fmt.Sprintf("%s request %d: %d in %d", c.name, n, what, database)) {
			continue
		}
		switch {
		case what < 10:
			c.list(ctx, database)
		case what < 13:
			c.put(ctx, database, fmt.Sprint(c.name, "-", row), n)
		case what < 15:
			c.put(ctx, database, fmt.Sprint(c.name, "-", row), 0)
		case what < 17:
			c.update(ctx, database, n)
		case what == 17 && !flooded:
			flooded = true
			c.flood(ctx, n)
		default:
			c.head(ctx, database)
		}
	}
}

// flood writes so many rows that some are merged while others still arrive. The rows of all
// clients together are few enough to be merged for a single read, even if the write-ahead log
// replays each of them. Beyond that limit, listings may lack pending rows.
func (c *sharedDBClient) flood(ctx context.Context, n int) {
	for i := range 110 {
		c.put(ctx, 0, fmt.Sprintf("%s-%03d%s", c.name, i, strings.Repeat("-", 900)), n)
	}
}

// timedResponse is a response with the start and end times of its request.
type timedResponse struct {
	status   int // 0 if there was no response
	header   http.Header
	body     []byte
	from, to time.Duration
}

// send sends a request to the server of a database.
func (c *sharedDBClient) send(ctx context.Context, method string, d *sharedDB, row string, h harness.Header) (a timedResponse) {
	a.from = c.world.Now()
	defer func() { a.to = c.world.Now() }()
	node := c.c.Nodes()[0]
	url := fmt.Sprintf("http://%s%s/%s/%s%s%s", node.IP, d.port, node.Devices[0], c.partition(d), d.path, row)
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		panic("beside: " + err.Error())
	}
	req.Header.Set("X-Timestamp", c.now())
	for key, value := range h {
		req.Header.Set(key, value)
	}
	c.mu.Lock()
	c.report.Requests++
	c.mu.Unlock()
	resp, err := c.http.Do(req)
	if err != nil {
		return a
	}
	a.header = resp.Header
	if a.body, err = io.ReadAll(resp.Body); errors.Join(err, resp.Body.Close()) == nil {
		a.status = resp.StatusCode
	}
	return a
}

func (c *sharedDBClient) now() string { return swift.TimestampOf(c.c.Host(0).Clock.Now()).Internal() }

// checkStatus reports whether a request succeeded. A failure is a violation unless the node
// was down, or the status is 503 and the request overlaps one of the intervals in reason.
func (c *sharedDBClient) checkStatus(what string, d *sharedDB, a timedResponse, reason *intervals) (good bool) {
	switch {
	case a.status/100 == 2:
		return true
	case (a.status == 0 || a.status/100 == 5) && c.down.overlapsRequest(a):
	case a.status == http.StatusServiceUnavailable && reason.overlapsRequest(a):
	default:
		c.violate("status", "%s request to the %s returned %d after %v: %.200s", what, d.ring, a.status, a.to-a.from, a.body)
	}
	return false
}

// put writes a row, or deletes it if size is 0.
func (c *sharedDBClient) put(ctx context.Context, database int, name string, size int) {
	d, method, at := &c.databases[database], http.MethodPut, c.now()
	h := harness.Header{"X-Timestamp": at, "X-Size": fmt.Sprint(size), "X-Etag": "d41d8cd98f00b204e9800998ecf8427e", "X-Content-Type": "text/plain"}
	switch {
	case d.ring == "account":
		h = harness.Header{"X-Put-Timestamp": at, "X-Delete-Timestamp": "0", "X-Object-Count": "0", "X-Bytes-Used": fmt.Sprint(size)}
		if size == 0 {
			h["X-Put-Timestamp"], h["X-Delete-Timestamp"] = "0", at
		}
	case size == 0:
		method = http.MethodDelete
	}
	if c.checkStatus("row update", d, c.send(ctx, method, d, "/"+name, h), &c.busy) {
		c.rows[database][name] = size
	} else {
		c.rows[database][name] = indeterminate
	}
}

// update writes metadata.
func (c *sharedDBClient) update(ctx context.Context, database, n int) {
	d := &c.databases[database]
	if c.checkStatus("POST", d, c.send(ctx, http.MethodPost, d, "", harness.Header{c.metaHeader(d): fmt.Sprint(n)}), &c.busy) {
		c.post[database] = n
	} else {
		c.post[database] = indeterminate
	}
}

// metaHeader returns the metadata header that this client writes.
func (c *sharedDBClient) metaHeader(d *sharedDB) string { return "X-" + d.kind + "-Meta-" + c.name }

// head reads the headers only.
func (c *sharedDBClient) head(ctx context.Context, database int) {
	c.read(ctx, http.MethodHead, database)
}

// list reads a listing.
func (c *sharedDBClient) list(ctx context.Context, database int) {
	d := &c.databases[database]
	a, n := c.read(ctx, http.MethodGet, database)
	if a.status != http.StatusOK {
		return
	}
	var rows []struct {
		Name  string
		Bytes int
	}
	if err := json.Unmarshal(a.body, &rows); err != nil {
		c.violate("listing", "invalid listing of the %s: %v", d.ring, err)
		return
	}
	mine, others, sum := map[string]int{}, 0, 0
	for _, r := range rows {
		sum += r.Bytes
		if strings.HasPrefix(r.Name, c.name+"-") {
			mine[r.Name] = r.Bytes
		}
		if strings.HasPrefix(r.Name, "other-") {
			others++
			if r.Bytes != n {
				c.violate("mixture", "the listing of the %s has a row from transaction %d, but its headers are from transaction %d", d.ring, r.Bytes, n)
			}
		}
	}
	if others != liveRows(n) {
		c.violate("mixture", "the listing of the %s has %d external rows, but transaction %d left %d", d.ring, others, n, liveRows(n))
	}
	number := map[string]string{"container": "Object", "account": "Container"}[d.ring]
	counted := []string{a.header.Get("X-" + d.kind + "-" + number + "-Count"), a.header.Get("X-" + d.kind + "-Bytes-Used")}
	if is := []string{fmt.Sprint(len(rows)), fmt.Sprint(sum)}; is[0] != counted[0] || is[1] != counted[1] {
		c.violate("count", "the listing of the %s has %v rows and bytes, but its headers report %v", d.ring, is, counted)
	}
	for name, size := range c.rows[database] {
		if is := mine[name]; size != indeterminate && is != size {
			c.violate("row", "row %.20s of the %s was acknowledged with size %d but is listed with %d", name, d.ring, size, is)
		}
	}
}

// read checks a response and its headers, and returns the number of the external transaction
// that it reflects.
func (c *sharedDBClient) read(ctx context.Context, method string, database int) (timedResponse, int) {
	d, at := &c.databases[database], c.model.startRead(database)
	a := c.send(ctx, method, d, "?format=json", nil)
	if !c.checkStatus(method, d, a, &c.joint) {
		return a, 0
	}
	if active, _ := c.active.overlap(a.from, a.to); a.to-a.from-active > c.deadline {
		c.violate("slow", "%s of the %s took %v, of which the external process was active for only %v", method, d.ring, a.to-a.from, active)
	}
	n := parseNumber(a.header.Get(d.txnHeader()))
	if problem := c.model.checkRead(at, n); problem != "" {
		c.violate("transaction", "the %s %s", d.ring, problem)
	}
	if want, is := c.post[database], parseNumber(a.header.Get(c.metaHeader(d))); want != indeterminate && is != want {
		c.violate("metadata", "the metadata of the %s was acknowledged as %d but is %d", d.ring, want, is)
	}
	return a, n
}

// parseNumber returns the number in text, or 0 if there is none.
func parseNumber(text string) (n int) {
	_, _ = fmt.Sscan(text, &n) // no writer sends anything but numbers, so the resulting 0 fails the check
	return n
}
