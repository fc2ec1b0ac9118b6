package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/consensus"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	connTimeout    = 2 * time.Second
	requestTimeout = 5 * time.Second
	// maxConflicts bounds the attempts at a change that others keep preceding.
	maxConflicts  = 20
	lineageHeader = "X-Apus-Lineage"
)

// Client sends requests to the agents of a cluster, with the key of one node.
type Client struct {
	host *host.Host
	dir  Dir
	self identity
	keys atomic.Pointer[Keys]
	tls  *nodetls.Identity
	http *backend.Client
	// known is the newest committed document that the client has seen. It says which agents to accept, and may lack the builder files.
	known atomic.Pointer[cluster.Document]
	// Installed is the document that the node had on its disk when the client was opened.
	Installed *cluster.Document
}

// NewClient returns the client of the node in a directory. The caller must close it.
func NewClient(h *host.Host, dir Dir) (*Client, error) {
	self, doc, err := dir.read(h.FS)
	if err == nil {
		err = fill(doc, nil, func(hash string) ([]byte, error) { return dir.readBuilder(h.FS, hash) })
	}
	if err != nil {
		return nil, err
	}
	keys, err := dir.readKeys(h.FS, doc)
	if err != nil {
		return nil, err
	}
	return newClient(h, dir, self, keys, doc)
}

func newClient(h *host.Host, dir Dir, self identity, keys Keys, doc *cluster.Document) (*Client, error) {
	ca, err := doc.Authority()
	if err != nil {
		return nil, err
	}
	c, issuer := &Client{host: h, dir: dir, self: self, Installed: doc}, &certifier{clock: h.Clock, ca: ca}
	c.known.Store(doc)
	c.keys.Store(&keys)
	c.tls = nodetls.Pinned(h, func() *tls.Certificate { return issuer.certificate(c.keys.Load().presented(c.newest())) },
		func(key string) bool { return c.newest().AgentWithKey(key) != nil })
	c.http = backend.New(c.tls.Net(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: requestTimeout, IdleTimeout: 30 * time.Second, MaxIdlePerHost: 2, Log: h.Log})
	return c, nil
}

// Close closes the client's connections.
func (c *Client) Close() { c.http.Close() }

func (c *Client) newest() *cluster.Document { return c.known.Load() }

// learn takes note of the members in a committed document.
func (c *Client) learn(doc *cluster.Document) {
	for old := c.newest(); doc.Version > old.Version && !c.known.CompareAndSwap(old, doc); {
		old = c.newest()
	}
}

func (c *Client) presentedKey() string {
	return cluster.Fingerprint(c.keys.Load().presented(c.newest()))
}

// Self returns the client's own node in a document, or nil if it has been removed. Its key identifies it if it has got another ID.
func (c *Client) Self(doc *cluster.Document) *cluster.Node {
	if n := doc.Member(c.self.ID); n != nil {
		return n
	}
	return doc.AgentWithKey(c.presentedKey())
}

// errNoRoute is the response of an agent to a request that it does not know.
var errNoRoute = errors.New("the agent does not know the request; upgrade apus there")

// unreachable is the error of a request that has got no response.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// exchange returns the body of a successful response, which is nil for 304.
func exchange(ctx context.Context, client *backend.Client, r *backend.Request, body []byte) ([]byte, error) {
	if r.Header == nil {
		r.Header = http.Header{}
	}
	r.Header.Set("User-Agent", "apus cluster")
	if r.Method != http.MethodGet {
		r.Body, r.ContentLength = bytes.NewReader(body), int64(len(body))
	}
	resp, err := client.Do(ctx, r)
	if err != nil {
		return nil, unreachable{err}
	}
	text, err := resp.ReadAll(maxDocument)
	switch i := slices.IndexFunc(outcomes(), func(o outcome) bool { return o.status == resp.Status }); {
	case err != nil:
		return nil, unreachable{err}
	case resp.Status == http.StatusNotModified:
		return nil, nil
	case resp.OK():
		return text, nil
	case i >= 0:
		return nil, outcomes()[i].err
	}
	return nil, errors.New(strings.TrimSpace(string(text)))
}

func (c *Client) request(ctx context.Context, n *cluster.Node, method, path string, body []byte) ([]byte, error) {
	r := &backend.Request{Method: method, Addr: address(c.ipOf(n), Port), Header: http.Header{lineageHeader: {c.newest().Stamp()}}}
	if r.Path, r.RawQuery, _ = strings.Cut(path, "?"); method == http.MethodPut || r.RawQuery == fmt.Sprint("want=", Final) {
		r.NodeTimeout = swapTimeout + requestTimeout
	}
	return exchange(ctx, c.http, r, body)
}

func (c *Client) sendRaft(ctx context.Context, n *cluster.Node, m consensus.Message) error {
	_, err := c.request(ctx, n, http.MethodPost, fmt.Sprint("/raft?floor=", m.Floor, "&from=", c.self.ID, "&at=", url.QueryEscape(c.self.IP)), m.Raft)
	return err
}

// fetch returns the document of a node, or nil unless that is newer than a version.
func (c *Client) fetch(ctx context.Context, n *cluster.Node, after uint64) (*cluster.Document, error) {
	text, err := c.request(ctx, n, http.MethodGet, fmt.Sprint("/document?after=", after), nil)
	if text == nil {
		return nil, err
	}
	return c.decode(text)
}

// decode returns a committed document that an agent has sent, which may lack the builder files.
func (c *Client) decode(text []byte) (*cluster.Document, error) {
	doc, err := cluster.Decode(text)
	if err != nil {
		return nil, err
	} else if doc.Lineage != c.newest().Lineage {
		return nil, errOtherLineage
	}
	if doc.Contradicts(c.newest()) { // its members must not displace those of this history
		return doc, nil
	}
	members := *doc
	members.Builders = nil // the caller fills them in
	c.learn(&members)
	return doc, nil
}

func (c *Client) fetchBuilder(ctx context.Context, n *cluster.Node, hash string) ([]byte, error) {
	file, err := c.request(ctx, n, http.MethodGet, "/builder?hash="+hash, nil)
	if err == nil && (cluster.Builder{File: file}).Sum() != hash {
		return nil, fmt.Errorf("%s has sent a damaged builder", n.Name)
	}
	return file, err
}

// Statuses asks every member for its status. It returns the statuses and the errors by the nodes' names.
func (c *Client) Statuses(ctx context.Context, doc *cluster.Document) (map[string]Status, map[string]error) {
	results, errs := make([]Status, len(doc.Nodes)), make([]error, len(doc.Nodes))
	var wg panics.WaitGroup
	for i := range doc.Nodes {
		if doc.Nodes[i].ID != 0 {
			wg.Go(func() { results[i], errs[i] = c.status(ctx, &doc.Nodes[i]) })
		}
	}
	wg.Wait()
	statuses, failures := map[string]Status{}, map[string]error{}
	for i, n := range doc.Nodes {
		if errs[i] != nil {
			failures[n.Name] = errs[i]
		} else if n.ID != 0 {
			statuses[n.Name] = results[i]
		}
	}
	return statuses, failures
}

func (c *Client) status(ctx context.Context, n *cluster.Node) (s Status, err error) {
	before := c.host.Clock.Now()
	text, err := c.request(ctx, n, http.MethodGet, "/status", nil)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err == nil && s.ID != n.ID {
		err = errors.New("another agent has its address")
	}
	s.Skew = min(s.Clock.Sub(before), 0) + max(s.Clock.Sub(c.host.Clock.Now()), 0)
	return s, err
}

// Inspect has a node check the disks at some paths.
func (c *Client) Inspect(ctx context.Context, n *cluster.Node, paths []string) (volumes []cluster.Volume, err error) {
	body, _ := json.Marshal(paths) // it cannot fail
	text, err := c.request(ctx, n, http.MethodPost, "/disks", body)
	if errors.As(err, new(unreachable)) {
		return nil, fmt.Errorf("the agent of %s does not respond: %w", n.Name, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", n.Name, err)
	}
	return volumes, json.Unmarshal(text, &volumes)
}

// ErrNoAgent is returned if no agent responds.
var ErrNoAgent = errors.New("no agent of the cluster responds; start apus-agent")

// Reading is a document that an agent has returned.
type Reading struct {
	*cluster.Document
	Freshness Freshness
	// Via is the node of that agent.
	Via   *cluster.Node
	fence uint64
}

// Read returns the document of the first agent that responds and takes part in the consensus, beginning with the client's own.
// It has less than the wanted freshness if that agent cannot reach a majority.
func (c *Client) Read(ctx context.Context, want Freshness) (*Reading, error) {
	c.followUpgrade()
	known := c.newest()
	self := c.Self(known)
	if self == nil {
		return nil, errRemoved
	}
	nodes := slices.DeleteFunc(slices.Clone(known.Nodes), func(n cluster.Node) bool { return n.ID == 0 })
	i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == self.ID })
	var first error
	var fallback *Reading
	for _, n := range slices.Concat(nodes[i:], nodes[:i]) {
		r, abstains, err := c.readFrom(ctx, &n, want)
		switch {
		case err != nil:
			first = cmp.Or(first, err)
		case !abstains:
			return r, nil
		case fallback == nil:
			fallback = r
		}
	}
	if fallback != nil {
		return fallback, nil
	} else if errors.As(first, new(unreachable)) {
		return nil, fmt.Errorf("%w (%w)", ErrNoAgent, first)
	}
	return nil, first
}

// followUpgrade reads the node's files again while the agents change their keys. They would refuse a command that has slept through that.
func (c *Client) followUpgrade() {
	if !c.newest().Upgrading() {
		return
	}
	if _, doc, err := c.dir.read(c.host.FS); err == nil && doc.Lineage == c.newest().Lineage {
		if keys, err := c.dir.readKeys(c.host.FS, doc); err == nil && c.keys.Load().Agent == nil {
			c.keys.Store(&Keys{Servers: c.keys.Load().Servers, Agent: keys.Agent})
		}
		c.learn(doc)
	}
}

func (c *Client) readFrom(ctx context.Context, n *cluster.Node, want Freshness) (r *Reading, abstains bool, err error) {
	var result readResult
	text, err := c.request(ctx, n, http.MethodGet, fmt.Sprint("/read?want=", want), nil)
	if err == nil {
		err = json.Unmarshal(text, &result)
	}
	if err != nil {
		return nil, false, err
	}
	r = &Reading{Freshness: result.Freshness, Via: n, fence: result.Fence}
	if r.Document, err = c.decode(result.Document); err != nil {
		return nil, false, err
	}
	return r, result.Abstains, fill(r.Document, c.Installed, func(hash string) ([]byte, error) {
		if file, err := c.dir.readBuilder(c.host.FS, hash); err == nil {
			return file, nil
		}
		return c.fetchBuilder(ctx, n, hash)
	})
}

// Document is like Read, for a caller that can use a stale document. It also returns the node that has responded.
func (c *Client) Document(ctx context.Context) (*cluster.Document, *cluster.Node, error) {
	r, err := c.Read(ctx, Current)
	if err != nil {
		return nil, nil, err
	}
	return r.Document, r.Via, nil
}

// Update commits a change of the spec. It calls edit with a copy of the newest document, and again if another change comes first.
// Every error but ErrInDoubt means that the change will never take effect.
func (c *Client) Update(ctx context.Context, what string, edit func(next *cluster.Document) error) (*cluster.Document, error) {
	doc, err := c.update(ctx, func(next *cluster.Document) (string, string, error) { return c.Self(next).Name, what, edit(next) })
	if errors.Is(err, ErrNoQuorum) || errors.Is(err, ErrNoAgent) {
		err = cmp.Or(c.Standing(ctx), err)
	}
	return doc, err
}

func (c *Client) update(ctx context.Context, edit func(next *cluster.Document) (by, what string, err error)) (*cluster.Document, error) {
	for range maxConflicts {
		r, err := c.Read(ctx, Current) // the swap fails if it is stale
		switch {
		case err != nil:
			return nil, err
		case c.Self(r.Document) == nil:
			return nil, errRemoved
		case r.Released:
			return nil, errReleased
		}
		next := r.Successor()
		by, what, err := edit(next)
		if err != nil {
			return nil, err
		}
		record(c.host, next, by, what)
		if err := next.Validate(); err != nil {
			return nil, err
		}
		encode := next.Encode
		if next.RingsVersion == next.Version { // the agent lacks the new builder files
			encode = next.EncodeWhole
		}
		switch _, err = c.request(ctx, r.Via, http.MethodPut, fmt.Sprint("/document?fence=", r.fence), encode()); {
		case errors.As(err, new(unreachable)):
			return nil, ErrInDoubt
		case !errors.Is(err, ErrConflict):
			return next, err
		}
	}
	return nil, ErrConflict
}

var errReleased = errors.New(`the cluster has been released; to manage it again, run "apus cluster reset" on every machine and then "apus cluster adopt"`)
