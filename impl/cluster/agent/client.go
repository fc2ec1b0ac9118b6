package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	connTimeout    = 2 * time.Second
	requestTimeout = 5 * time.Second
	// maxConflicts bounds the attempts at a change that others keep preceding.
	maxConflicts = 20
)

// Client sends requests to the agents of a cluster, with the certificate of one node.
type Client struct {
	host *host.Host
	http *backend.Client
	self identity
	// Installed is the document that the node had on its disk when the client was opened.
	Installed *cluster.Document
}

// NewClient returns the client of the node in a directory. The caller must close it.
func NewClient(h *host.Host, dir Dir) (*Client, error) {
	self, doc, err := dir.read(h.FS)
	if err != nil {
		return nil, err
	}
	id, err := nodetls.Load(h, dir.tls())
	if err != nil {
		return nil, err
	}
	return newClient(h, id, self, doc), nil
}

func newClient(h *host.Host, id *nodetls.Identity, self identity, doc *cluster.Document) *Client {
	cfg := backend.Config{ConnTimeout: connTimeout, NodeTimeout: requestTimeout, IdleTimeout: 30 * time.Second, MaxIdlePerHost: 2, Log: h.Log}
	return &Client{host: h, http: backend.New(id.Net(), cfg), self: self, Installed: doc}
}

// Close closes the client's connections.
func (c *Client) Close() { c.http.Close() }

// Self returns the client's own node in a document, or nil if it has been removed.
func (c *Client) Self(doc *cluster.Document) *cluster.Node { return doc.Member(c.self.ID) }

// unreachable is the error of a request that has got no response.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// exchange returns the body of a successful response, which is nil for 304.
func exchange(ctx context.Context, client *backend.Client, r *backend.Request, body []byte) ([]byte, error) {
	r.Header = http.Header{"User-Agent": {"apus cluster"}}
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
	r := &backend.Request{Method: method, Addr: address(n.IP, Port)}
	if r.Path, r.RawQuery, _ = strings.Cut(path, "?"); method == http.MethodPut {
		r.NodeTimeout = swapTimeout + requestTimeout
	}
	return exchange(ctx, c.http, r, body)
}

func (c *Client) sendRaft(ctx context.Context, n *cluster.Node, message []byte) error {
	_, err := c.request(ctx, n, http.MethodPost, "/raft", message)
	return err
}

// fetch returns the document of a node, or nil unless that is newer than a version.
func (c *Client) fetch(ctx context.Context, n *cluster.Node, after uint64) (*cluster.Document, error) {
	text, err := c.request(ctx, n, http.MethodGet, fmt.Sprint("/document?after=", after), nil)
	if text == nil {
		return nil, err
	}
	return cluster.Decode(text)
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

// IsLockedOut reports whether other nodes refuse the client's certificate and none accepts it. A node that is removed may not learn of it otherwise.
func (c *Client) IsLockedOut(ctx context.Context) bool {
	statuses, failures := c.Statuses(ctx, c.Installed)
	if self := c.Self(c.Installed); self != nil {
		delete(statuses, self.Name)
	}
	return len(statuses) == 0 && slices.ContainsFunc(slices.Collect(maps.Values(failures)), nodetls.IsRefusal)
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

// Document returns the newest document of the first agent that responds, beginning with the client's own, and that agent's node.
func (c *Client) Document(ctx context.Context) (*cluster.Document, *cluster.Node, error) {
	nodes := slices.DeleteFunc(slices.Clone(c.Installed.Nodes), func(n cluster.Node) bool { return n.ID == 0 })
	i := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == c.self.ID })
	if i < 0 {
		return nil, nil, errRemoved
	}
	var first error
	for _, n := range slices.Concat(nodes[i:], nodes[:i]) {
		doc, err := c.fetch(ctx, &n, 0)
		if !errors.As(err, new(unreachable)) {
			return doc, &n, err
		} else if first == nil {
			first = err
		}
	}
	return nil, nil, fmt.Errorf("%w (%w)", ErrNoAgent, first)
}

// Update commits a change of the spec. It calls edit with a copy of the newest document, and again if another change comes first.
func (c *Client) Update(ctx context.Context, what string, edit func(next *cluster.Document) error) (*cluster.Document, error) {
	for range maxConflicts {
		doc, via, err := c.Document(ctx)
		switch {
		case err != nil:
			return nil, err
		case c.Self(doc) == nil:
			return nil, errRemoved
		case doc.Released:
			return nil, errReleased
		}
		next := doc.Successor()
		if err := edit(next); err != nil {
			return nil, err
		}
		record(c.host, next, c.Self(doc).Name, what)
		if err := next.Validate(); err != nil {
			return nil, err
		}
		switch _, err = c.request(ctx, via, http.MethodPut, "/document", next.Encode()); {
		case errors.As(err, new(unreachable)):
			return nil, ErrInDoubt
		case !errors.Is(err, ErrConflict):
			return next, err
		}
	}
	return nil, ErrConflict
}

var errReleased = errors.New(`the cluster has been released; to manage it again, run "apus cluster reset" on every machine and then "apus cluster adopt"`)
