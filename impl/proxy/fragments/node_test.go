package fragments

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"mime/multipart"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/client/backend/backendtest"
	"apus/impl/swift"
	"apus/impl/web"
)

// archive is one fragment archive on a node.
type archive struct {
	data     []byte
	metadata http.Header
	durable  bool
}

// node is an in-memory object server. Like a real one, it keeps an object's fragments of all
// writes since the latest durable one.
type node struct {
	net       *backendtest.Net
	addr      string
	mu        sync.Mutex
	archives  map[swift.Timestamp]map[int]*archive
	tombstone swift.Timestamp // timestamp of the tombstone
	seen      []*web.Request
	// fails returns the failure to inject at each step of a request.
	fails       func(step step) failure
	ignorePrefs bool // always sends its highest fragment, regardless of preferences
	conns       []net.Conn
	stop        func()
}

// step is a stage in the handling of a request.
type step int

const (
	putStarted step = iota // PUT headers received, before the body
	receiving              // part of the body received
	received               // entire body received
	ready                  // second 100 Continue sent
	confirmed              // commit stored
	reading                // GET received
	sending                // part of the body sent
	probed                 // OPTIONS received
)

type failure int

const (
	none   failure = iota
	dies           // all connections are closed
	refuse         // 503
	hangs
	dawdles // continues after a second
	locked  // 423
)

func (n *node) Listen() net.Listener {
	l, err := n.net.Listen(n.addr)
	if err != nil {
		panic(err)
	}
	return &listener{l, n}
}

// listener records the connections so that tests can close them.
type listener struct {
	net.Listener
	n *node
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.n.mu.Lock()
		l.n.conns = append(l.n.conns, c)
		l.n.mu.Unlock()
	}
	return c, err
}

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

func (n *node) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	l := n.Listen()
	go func() {
		defer close(done)
		_ = web.NewServer(web.HandlerFunc(n.serve), web.ServerConfig{Clock: clock{}, DrainTimeout: time.Second}).Serve(ctx, l)
	}()
	n.stop = func() {
		cancel()
		n.breakAll()
		<-done
	}
}

func (n *node) breakAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		_ = c.Close()
	}
	n.conns = nil
}

// inject injects the failure scripted for a step. It returns nil if there is none.
func (n *node) inject(s step) (resp *web.Response) {
	n.mu.Lock()
	f := none
	if n.fails != nil {
		f = n.fails(s)
	}
	n.mu.Unlock()
	switch f {
	case dies:
		n.breakAll()
	case hangs:
		time.Sleep(time.Minute)
	case dawdles:
		time.Sleep(time.Second)
		return nil
	case locked:
		return web.NewResponse(423)
	case none:
		return nil
	}
	return web.NewResponse(503)
}

func (n *node) serve(_ context.Context, req *web.Request) *web.Response {
	if req.Method == "OPTIONS" {
		return cmp.Or(n.inject(probed), web.NewResponse(200))
	}
	n.mu.Lock()
	n.seen = append(n.seen, req)
	n.mu.Unlock()
	switch req.Method {
	case "PUT":
		return n.put(req)
	case "GET", "HEAD":
		return n.get(req)
	}
	at, _ := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	n.mu.Lock()
	defer n.mu.Unlock()
	n.tombstone = at
	maps.DeleteFunc(n.archives, func(t swift.Timestamp, _ map[int]*archive) bool { return t.Before(at) })
	return web.NewResponse(204)
}

// newest returns the timestamp of the latest durable write or tombstone.
func (n *node) newest() swift.Timestamp {
	at := n.tombstone
	for t, set := range n.archives {
		for _, a := range set {
			if a.durable && t.After(at) {
				at = t
			}
		}
	}
	return at
}

var continueHeader = http.Header{"X-Obj-Multiphase-Commit": {"yes"}, "X-Obj-Metadata-Footer": {"yes"}}

func (n *node) put(req *web.Request) *web.Response {
	at, _ := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	if resp := n.inject(putStarted); resp != nil {
		return resp
	}
	n.mu.Lock()
	newest := n.newest()
	n.mu.Unlock()
	switch {
	case !newest.Before(at):
		return web.NewResponse(409)
	case req.Header.Get("If-None-Match") != "" && newest != n.tombstone:
		return web.NewResponse(412)
	}
	boundary := req.Header.Get("X-Backend-Obj-Multipart-Mime-Boundary")
	req.Phases.Continue(continueHeader)
	docs := multipart.NewReader(req.Body, boundary)
	a, resp := n.receive(docs, req.Header)
	if resp != nil {
		return resp
	}
	if _, err := io.Copy(io.Discard, req.Body); err != nil {
		return web.NewResponse(499)
	}
	index, _ := strconv.Atoi(a.metadata.Get(metaIndex))
	n.mu.Lock()
	if n.archives[at] == nil {
		n.archives[at] = map[int]*archive{}
	}
	n.archives[at][index] = a
	n.mu.Unlock()
	return n.commit(req, boundary, at, a)
}

// receive reads the archive and its footer.
func (n *node) receive(docs *multipart.Reader, h http.Header) (*archive, *web.Response) {
	a := &archive{metadata: http.Header{}}
	for name, v := range h {
		if strings.HasPrefix(name, "X-Object-") || name == "Content-Type" {
			a.metadata[name] = v
		}
	}
	p, err := docs.NextRawPart()
	if err != nil {
		return nil, web.NewResponse(400)
	}
	first := make([]byte, 10)
	k, _ := io.ReadFull(p, first)
	if resp := n.inject(receiving); resp != nil {
		return nil, resp
	}
	rest, err := io.ReadAll(p)
	if err != nil {
		return nil, web.NewResponse(499)
	}
	a.data = append(first[:k], rest...)
	if v := h.Get("X-Backend-Obj-Content-Length"); v != "" && v != strconv.Itoa(len(a.data)) {
		return nil, web.NewResponse(499)
	}
	if p, err = docs.NextRawPart(); err != nil {
		return nil, web.NewResponse(400)
	}
	text, err := io.ReadAll(p)
	sum := md5.Sum(text)
	var footer map[string]string
	if err != nil || p.Header.Get("Content-MD5") != hex.EncodeToString(sum[:]) || json.Unmarshal(text, &footer) != nil {
		return nil, web.NewResponse(422)
	}
	for name, v := range footer {
		a.metadata.Set(name, v)
	}
	if sum = md5.Sum(a.data); a.metadata.Get("Etag") != hex.EncodeToString(sum[:]) {
		return nil, web.NewResponse(422)
	}
	return a, n.inject(received)
}

// commit makes the archive durable when the proxy sends the commit.
func (n *node) commit(req *web.Request, boundary string, at swift.Timestamp, a *archive) *web.Response {
	second, err := req.Phases.Next(continueHeader)
	if err != nil {
		return web.NewResponse(499)
	}
	if resp := n.inject(ready); resp != nil {
		return resp
	}
	docs := multipart.NewReader(io.MultiReader(strings.NewReader("--"+boundary+"\r\n"), second), boundary)
	p, err := docs.NextRawPart()
	if err != nil || p.Header.Get("X-Document") != "put commit" {
		return web.NewResponse(500)
	}
	if _, err := io.Copy(io.Discard, p); err != nil {
		return web.NewResponse(499)
	}
	n.mu.Lock()
	a.durable = true
	maps.DeleteFunc(n.archives, func(t swift.Timestamp, _ map[int]*archive) bool { return t.Before(at) })
	n.mu.Unlock()
	if resp := n.inject(confirmed); resp != nil {
		return resp
	}
	return web.NewResponse(201)
}

// choose returns the archive selected by the fragment preferences.
func (n *node) choose(text string) (swift.Timestamp, int) {
	var prefs []struct {
		Timestamp string
		Exclude   []int
	}
	if text == "" {
		for t, set := range n.archives {
			for i, a := range set {
				if a.durable {
					return t, i
				}
			}
		}
		return swift.Timestamp{}, -1
	}
	if err := json.Unmarshal([]byte(text), &prefs); err != nil {
		panic(err)
	}
	if n.ignorePrefs {
		prefs = prefs[:0]
	}
	left := maps.Clone(n.archives)
	for _, p := range prefs {
		t, err := swift.ParseTimestamp(p.Timestamp)
		if err != nil {
			panic(err)
		}
		for _, i := range slices.Backward(slices.Sorted(maps.Keys(left[t]))) {
			if !slices.Contains(p.Exclude, i) {
				return t, i
			}
		}
		delete(left, t)
	}
	var newest swift.Timestamp
	for t := range left {
		if t.After(newest) {
			newest = t
		}
	}
	if len(left[newest]) == 0 {
		return newest, -1
	}
	return newest, slices.Max(slices.Collect(maps.Keys(left[newest])))
}

func (n *node) get(req *web.Request) *web.Response {
	if resp := n.inject(reading); resp != nil {
		return resp
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	at, index := n.choose(req.Header.Get("X-Backend-Fragment-Preferences"))
	if index < 0 {
		resp := web.NewResponse(404)
		if !n.tombstone.IsZero() {
			resp.Header.Set("X-Backend-Timestamp", n.tombstone.Internal())
		}
		return resp
	}
	a, all := n.archives[at][index], map[string][]int{}
	resp := &web.Response{Status: 200, Header: a.metadata.Clone(), ContentLength: int64(len(a.data)), Body: &file{bytes.NewReader(a.data), a.data, n}}
	for t, set := range n.archives {
		all[t.Internal()] = slices.Sorted(maps.Keys(set))
		for _, other := range set {
			if other.durable {
				resp.Header.Set("X-Backend-Durable-Timestamp", t.Internal())
			}
		}
	}
	text, _ := json.Marshal(all)
	resp.Header.Set("X-Backend-Fragments", string(text))
	resp.Header.Set("X-Backend-Data-Timestamp", at.Internal())
	resp.Header.Set("X-Backend-Timestamp", at.Internal())
	resp.Header.Set("Last-Modified", web.FormatDate(at.Time()))
	return web.Conditional(req, resp, web.ConditionalOptions{})
}

// file is the body of an archive.
type file struct {
	*bytes.Reader
	all []byte
	n   *node
}

func (f *file) Read(p []byte) (int, error) {
	if f.Size() > int64(f.Len()) && f.n.inject(sending) != nil {
		return 0, io.ErrUnexpectedEOF
	}
	return f.Reader.Read(p[:min(len(p), 1000)])
}

// WriteTo overrides bytes.Reader's, which would write everything at once.
func (f *file) WriteTo(w io.Writer) (int64, error) { return io.Copy(w, struct{ io.Reader }{f}) }

func (f *file) Close() error { return nil }

func (f *file) OpenRange(start, end int64) (io.ReadCloser, error) {
	return &file{bytes.NewReader(f.all[start:end]), f.all[start:end], f.n}, nil
}

// indexes returns the node's fragment indexes over all writes.
func (n *node) indexes() []int {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []int
	for _, set := range n.archives {
		out = append(out, slices.Collect(maps.Keys(set))...)
	}
	slices.Sort(out)
	return out
}

// durable reports for each archive whether it is durable.
func (n *node) durable() (out []bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, set := range n.archives {
		for _, a := range set {
			out = append(out, a.durable)
		}
	}
	return out
}
