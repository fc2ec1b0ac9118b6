package record

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"apus/impl/lib/groupcommit"
	"apus/impl/middleware/filtertest"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
	"apus/impl/web"
)

// cluster has one record, its intents, and a counter as the state that the record protects.
type cluster struct {
	clock   *filtertest.Clock
	at      swift.Timestamp
	header  http.Header // nil unless the record exists
	body    []byte
	intents map[string]bool
	// items holds who has appended what. An effect stores its Method at the index in its At.
	items  map[int64]string
	listed map[int64]bool // the items whose rows have been sent

	steps int
	// before runs before each step, and says how that fails.
	before func(step int) fault
}

type fault int

const (
	none fault = iota
	refused
	responseLost
)

var subject = Subject{Path: swift.Path{Account: "a", Container: "c", Object: "dir/o"}}

func newCluster() (*cluster, *Store) {
	c := &cluster{clock: filtertest.NewClock(1_800_000_000), intents: map[string]bool{}, items: map[int64]string{}, listed: map[int64]bool{}}
	newRequest := func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }
	return c, &Store{Proxy: c, Clock: c.clock, NewRequest: newRequest, Intents: &groupcommit.Batcher[Intent]{}}
}

// step runs do unless the step is refused, and reports whether the caller learns of it.
func (c *cluster) step(do func()) bool {
	c.clock.Advance(time.Millisecond)
	f, before := none, c.before
	if c.steps++; before != nil {
		steps := c.steps
		c.before = nil // a rival's steps do not count
		f = before(steps)
		c.steps, c.before = steps, before
	}
	if f != refused {
		do()
	}
	return f == none
}

func (c *cluster) Serve(_ context.Context, req *web.Request) (resp *web.Response) {
	if !c.step(func() { resp = c.serve(req) }) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return resp
}

func (c *cluster) serve(req *web.Request) *web.Response {
	body, _ := io.ReadAll(req.Body) // it is in memory
	if _, p, _ := req.Swift(); !p.IsObject() {
		return c.serveQueue(req, body)
	}
	status := http.StatusOK
	written, _ := swift.ParseTimestamp(req.Header.Get(swift.BackendIfWritten) + req.Header.Get("X-Timestamp"))
	switch {
	case req.Method == http.MethodPut && (c.at.After(written) || (c.header != nil) != (req.Header[swift.BackendIfMatch] != nil)):
		return web.NewResponse(http.StatusPreconditionFailed)
	case req.Method == http.MethodPut:
		c.at, c.header, c.body, status = swift.TimestampOf(c.clock.Now()), req.Header, body, http.StatusCreated
	case req.Method == http.MethodDelete && written.After(c.at):
		c.at, c.header = written, nil
	case c.header == nil:
		status = http.StatusNotFound
	}
	resp := web.Text(status, string(c.body), "application/json")
	maps.Copy(resp.Header, c.header)
	resp.Header.Set(swift.BackendTimestamp, c.at.Internal())
	return resp
}

func (c *cluster) serveQueue(req *web.Request, body []byte) *web.Response {
	type row struct {
		Name     string
		Deleted  int
		Modified string `json:"last_modified"`
	}
	var list []row
	_ = json.Unmarshal(body, &list) // a listing has no body
	for _, r := range list {
		c.intents[r.Name] = r.Deleted == 0
	}
	list = nil
	for _, name := range slices.Sorted(maps.Keys(c.intents)) {
		if c.intents[name] && name > req.Query().Get("marker") && name < req.Query().Get("end_marker") {
			i, _ := parseIntent(name)
			list = append(list, row{Name: name, Modified: i.queued.ISO()})
		}
	}
	text, _ := json.Marshal(list) // cannot fail
	return web.Text(http.StatusOK, string(text), "application/json")
}

var errStep = errors.New("the step has failed")

func (c *cluster) Apply(_ context.Context, e decision.Effect) error {
	if e.Method == "void" {
		return ErrVoid
	}
	if e.Method == "shared" { // another transaction has written the other nodes
		c.items[e.At.Ticks()] = "s"
		return &rows.StatusError{Method: http.MethodPut, Path: "item", Status: http.StatusServiceUnavailable}
	}
	stored := e.Action == decision.List || c.step(func() { c.items[e.At.Ticks()] = e.Method })
	if !stored || !c.step(func() { c.listed[e.At.Ticks()] = true }) {
		return errStep
	}
	return nil
}

func (c *cluster) Applied(_ context.Context, e decision.Effect) (applied bool, err error) {
	if !c.step(func() { applied = c.items[e.At.Ticks()] != "" }) {
		return false, errStep
	}
	return applied, nil
}

// add appends a name twice, by two effects.
func (c *cluster) add(ctx context.Context, s *Store, name string) error {
	_, err := Commit(ctx, s.Transaction(subject, c), func() (any, []decision.Effect, error) {
		item := func(i int) decision.Effect {
			return decision.Effect{Action: decision.Post, Method: name, At: swift.NewTimestamp(int64(len(c.items)+i), 0)}
		}
		return nil, []decision.Effect{item(1), item(2)}, nil
	})
	return err
}

// collect does what the object-expirer does, and returns the items.
func (c *cluster) collect(t *testing.T, s *Store) (items string) {
	c.before = nil
	c.clock.Advance(time.Minute)
	err := s.Drain(t.Context(), "intents-0", c.clock.Now(), func(i Intent) bool {
		txn := s.Transaction(i.Subject, c)
		if txn.Resume(i); txn.Begin(t.Context()) != nil {
			return false
		}
		_, last := txn.InHistory()
		return !last || txn.Retire(t.Context()) == nil
	})
	if err != nil || c.header != nil || slices.Contains(slices.Collect(maps.Values(c.intents)), true) {
		t.Errorf("the record %v and the intents %v remain: %v", c.header, c.intents, err)
	}
	for i := range len(c.items) {
		if items += c.items[int64(i+1)]; !c.listed[int64(i+1)] {
			t.Errorf("item %d has no row", i+1)
		}
	}
	return items
}

// Whichever step fails, and wherever a rival commits, a write takes effect entirely and once, or not at all.
func TestWriteIsAtomic(t *testing.T) {
	const steps = 14 // more than a write takes
	for _, f := range []fault{refused, responseLost} {
		for _, crash := range []bool{false, true} {
			for i := range steps * steps {
				failing, overtaken := i/steps, i%steps
				c, s := newCluster()
				rivals := 0
				c.before = func(step int) fault {
					if step == overtaken && c.add(t.Context(), s, "r") == nil {
						rivals++
					}
					if step == failing {
						return f
					} else if crash && step > failing {
						return refused
					}
					return none
				}
				err := c.add(t.Context(), s, "w")
				allowed := [][]string{{"ww"}, {"wwrr", "rrww"}}[rivals]
				if err != nil {
					allowed = append(allowed, []string{"", "rr"}[rivals])
				}
				if got := c.collect(t, s); !slices.Contains(allowed, got) || failing == 0 && !crash && err != nil {
					t.Fatalf("fault %d at step %d, crash %t, rival at step %d: the write returned %v, and the items are %q", f, failing, crash, overtaken, err, got)
				}
			}
		}
	}
}

// A write that has read no record must not commit after another has come and gone.
func TestRetiredRecordStillConflicts(t *testing.T) {
	c, s := newCluster()
	c.before = func(step int) fault {
		if step == 2 && c.add(t.Context(), s, "r") == nil {
			c.collect(t, s)
		}
		return none
	}
	if err := c.add(t.Context(), s, "w"); err != nil || c.collect(t, s) != "rrww" {
		t.Errorf("%v; the items are %v", err, c.items)
	}
}

func TestVoidWriteDoesNotBlockTheKey(t *testing.T) {
	c, s := newCluster()
	if err := c.add(t.Context(), s, "void"); !errors.Is(err, ErrVoid) {
		t.Errorf("the void write returned %v", err)
	}
	if err := c.add(t.Context(), s, "w"); err != nil || c.collect(t, s) != "ww" {
		t.Errorf("%v; the items are %v", err, c.items)
	}
}

func TestEffectThatARivalCompletes(t *testing.T) {
	c, s := newCluster()
	if err := c.add(t.Context(), s, "shared"); err != nil || !c.listed[1] || !c.listed[2] {
		t.Errorf("%v; the rows are %v", err, c.listed)
	}
}

func TestStagedVersionGetsItsOwnIntent(t *testing.T) {
	c, s := newCluster()
	txn := s.Transaction(subject, c)
	for _, staged := range []swift.Timestamp{{}, swift.NewTimestamp(2, 0), {}} {
		if err := txn.Announce(t.Context(), staged); err != nil {
			t.Fatal(err)
		}
	}
	if len(c.intents) != 2 {
		t.Errorf("the intents are %v", c.intents)
	}
}

// The seeds are in format version 13.
func FuzzIntent(f *testing.F) {
	for name, want := range map[string]swift.Path{
		"1800000000.00000/TOKEN/2/1799999999.00002/a/c/dir//o": {Account: "a", Container: "c", Object: "dir//o"},
		"1800000000.00000/TOKEN/0/0000000000.00000/a/c":        {Account: "a", Container: "c"},
	} {
		if i, ok := parseIntent(name); !ok || i.Path != want || i.token != "TOKEN" {
			f.Errorf("%s is %+v, %t", name, i, ok)
		}
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if i, ok := parseIntent(name); ok && i.name() != name {
			t.Errorf("%q becomes %q", name, i.name())
		}
	})
}
