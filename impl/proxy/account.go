package proxy

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

func accountVerbs(managed bool) map[string]verb {
	v := map[string]verb{
		"GET": {serve: readAccount}, "HEAD": {serve: readAccount}, "POST": {serve: postAccount},
		"OPTIONS": {serve: serveOptions},
	}
	if managed {
		v["PUT"], v["DELETE"] = verb{serve: putAccount}, verb{serve: deleteAccount}
	}
	return v
}

// readDatabase serves a GET or HEAD of an account or container. It always requests JSON; a
// filter converts the listing to the client's format.
func (c *call) readDatabase(server string, h http.Header) *web.Response {
	r, errResp := c.ring(server)
	if errResp != nil {
		return errResp
	}
	q := c.req.Query()
	q.Set("format", "json")
	get := fanout.GetRequest{
		Method: c.req.Method, Entity: c.path.String(), RawQuery: q.Encode(), Header: h,
		Nodes: c.nodes(r, c.path), Server: server, TxnID: c.req.Meta.TxnID,
		Newest: isTrue(c.req.Header.Get("X-Newest")), Majority: info.RequiresMajority(c.req),
	}
	return c.finishDatabaseRead(c.list(get))
}

func (c *call) finishDatabaseRead(resp *web.Response) *web.Response {
	cleanHeader(resp.Header)
	if resp.OK() {
		resp.Header.Set("Accept-Ranges", "bytes")
	}
	c.setPolicyName(resp)
	return resp
}

// maxListing is the size in bytes of the largest listing that is buffered entirely before
// responding.
const maxListing = 20 << 20

// list reads one account or container database. A HEAD and a majority read are merged from
// several replicas. Any other listing comes from the first node that sends it completely.
// Buffering is free, because the formatting filter needs the entire listing anyway.
func (c *call) list(r fanout.GetRequest) *web.Response {
	if r.Method == http.MethodHead || r.Majority {
		return c.readMerged(r)
	}
	for {
		resp := c.fan.Get(c.ctx, r)
		if !resp.OK() {
			return resp
		}
		body, complete, err := resp.ReadUpTo(maxListing)
		switch {
		case err == nil && complete:
			resp.Replace(web.Slice(body), int64(len(body)))
			return resp
		case err == nil:
			resp.Body = web.WrapBody(io.MultiReader(bytes.NewReader(body), resp.Body), resp.Body)
			return resp
		}
		resp.Abandon()
		c.log().Warn("listing was interrupted; trying another node", "path", r.Entity, "txn", r.TxnID, "err", err)
	}
}

func readAccount(c *call) *web.Response {
	if errResp := c.checkNames(); errResp != nil {
		return errResp
	}
	if c.req.Method == http.MethodGet {
		if errResp := c.checkAccountListing(); errResp != nil {
			return errResp
		}
	}
	resp := c.readDatabase(fanout.ServerAccount, c.forwardedHeader())
	if found := resp.Header; resp.Status == http.StatusNotFound {
		switch {
		case strings.EqualFold(resp.Header.Get("X-Account-Status"), "deleted"):
			resp.Discard()
			resp = web.HTML(http.StatusGone, "")
			resp.Header.Set("X-Account-Status", found.Get("X-Account-Status"))
		case c.opts.accountAutocreate:
			resp.Discard()
			resp = c.emptyAccount()
		}
		if v := found[info.Unconfirmed]; v != nil {
			resp.Header[info.Unconfirmed] = v
		}
	}
	resp.Header.Set(info.RecheckAccount, strconv.Itoa(c.opts.recheckAccount))
	if c.req.Method == http.MethodHead { // a listing is the view of one replica
		info.SetAccount(c.ctx, c.req, c.path.Account, resp.Status, resp.Header, c.swift.Policies)
	}
	c.exposeAccountACL(resp.Header)
	c.dropOwnerHeaders(resp.Header)
	return resp
}

// emptyAccount returns the response for a missing account that a write would auto-create.
func (c *call) emptyAccount() *web.Response {
	resp := web.Text(http.StatusOK, "[]", "application/json; charset=utf-8")
	if c.req.Method == http.MethodHead {
		// Respond as for an existing account. Swift returns 200 here, as a side effect of how
		// it builds the listing.
		resp = web.Empty(http.StatusNoContent)
		resp.Header.Set("Content-Type", "application/json; charset=utf-8")
	}
	h := resp.Header
	h.Set("X-Account-Container-Count", "0")
	h.Set("X-Account-Object-Count", "0")
	h.Set("X-Account-Bytes-Used", "0")
	h.Set("X-Timestamp", c.stamp.Normal())
	h.Set("X-Put-Timestamp", c.stamp.Normal())
	h.Set(info.FakeListing, "yes")
	return resp
}

const (
	accountACL     = "X-Account-Access-Control"
	accountACLCore = "X-Account-Sysmeta-Core-Access-Control"
)

// exposeAccountACL moves the account ACL from sysmeta to its public header if the client is
// the owner.
func (c *call) exposeAccountACL(h http.Header) {
	if !c.req.Owner {
		return
	}
	v := formatAccountACL(h.Get(accountACLCore))
	delete(h, accountACLCore)
	if v != "" {
		h.Set(accountACL, v)
	}
}

// writeAccount sends a write to all replicas of the account.
func (c *call) writeAccount(h http.Header) *web.Response {
	r, errResp := c.ring(fanout.ServerAccount)
	if errResp != nil {
		return errResp
	}
	p := swift.Path{Account: c.path.Account}
	nodes := c.nodes(r, p)
	resp := c.sendToAll(nodes, p, c.req.Method, repeat(h, nodes.Replicas()), nil)
	info.Changed(c.ctx, c.req, p)
	return resp
}

// sendToAll sends one request per header and returns the best response.
func (c *call) sendToAll(nodes *fanout.Nodes, p swift.Path, method string, headers []http.Header, overrides map[int]int) *web.Response {
	return c.bestResponse(fanout.EachRequest{
		Method: method, Entity: p.String(), Headers: headers, Nodes: nodes, Count: len(headers),
	}, overrides)
}

// bestResponse sends a request without a streamed body to all replicas and returns the best
// response.
func (c *call) bestResponse(r fanout.EachRequest, overrides map[int]int) *web.Response {
	r.TxnID, r.Overrides = c.req.Meta.TxnID, overrides
	responses := c.fan.Each(c.ctx, r)
	a := fanout.Best(responses, swift.WriteQuorum(len(responses)), overrides)
	if a.Status == http.StatusServiceUnavailable {
		c.log().Error("no quorum", "method", r.Method, "path", r.Entity, "txn", r.TxnID, "statuses", statuses(responses))
	}
	return clientResponse(a)
}

func statuses(responses []fanout.Result) []int {
	out := make([]int, len(responses))
	for i, a := range responses {
		out[i] = a.Status
	}
	return out
}

func repeat(h http.Header, n int) []http.Header {
	out := make([]http.Header, n)
	for i := range out {
		out[i] = h
	}
	return out
}

func (c *call) accountWriteHeader() http.Header {
	h := c.backendHeader()
	transferHeaders(c.req.Header, h, "Account")
	return h
}

func putAccount(c *call) *web.Response {
	if errResp := c.checkMetadata("account"); errResp != nil {
		return errResp
	}
	if errResp := c.checkNames(); errResp != nil {
		return errResp
	}
	info.Clear(c.ctx, c.req, c.path)
	resp := c.writeAccount(c.accountWriteHeader())
	c.exposeAccountACL(resp.Header)
	return resp
}

func postAccount(c *call) *web.Response {
	if errResp := c.checkNames(); errResp != nil {
		return errResp
	}
	if errResp := c.checkMetadata("account"); errResp != nil {
		return errResp
	}
	info.Clear(c.ctx, c.req, c.path)
	resp := c.writeAccount(c.accountWriteHeader())
	if c.opts.accountAutocreate && c.failedForLackOfAccount(resp.Status) {
		resp.Discard()
		// A recently deleted account cannot be recreated; the response to the second POST
		// reports that.
		c.createAccount()
		resp = c.writeAccount(c.accountWriteHeader())
	}
	c.exposeAccountACL(resp.Header)
	return resp
}

// failedForLackOfAccount reports whether creating the account may let a POST succeed. After a ring change, one primary
// lacks it until the next replication pass, and the failure of another then leaves no quorum.
func (c *call) failedForLackOfAccount(status int) bool {
	return status == http.StatusNotFound || status == http.StatusServiceUnavailable && c.accountIsIncomplete()
}

func deleteAccount(c *call) *web.Response {
	if c.req.RawQuery != "" {
		// A mistyped bulk delete must not delete the account.
		return web.NewResponse(http.StatusBadRequest)
	}
	return c.writeAccount(c.backendHeader())
}

// accountIsIncomplete reports whether a primary lacks the request's account, as it does while another request is creating
// that. The container server that reports to it would respond with 404. It returns false if the account may have been
// deleted, because a PUT would revive it on a replica that has missed that.
func (c *call) accountIsIncomplete() bool {
	r, errResp := c.ring(fanout.ServerAccount)
	if errResp != nil {
		return false
	}
	p, h := swift.Path{Account: c.path.Account}, http.Header{}
	c.identify(h)
	poll := c.fan.Poll(fanout.GetRequest{
		Method: http.MethodHead, Entity: p.String(), Header: h, Nodes: c.nodes(r, p), Server: fanout.ServerAccount, TxnID: c.req.Meta.TxnID,
	})
	lacks := func(a fanout.Result) bool { return a.Status == http.StatusNotFound }
	responses := poll.Primaries(c.ctx, func(first []fanout.Result) bool { return !slices.ContainsFunc(first, lacks) })
	return poll.HasMajority(responses) && slices.ContainsFunc(responses, lacks) && !slices.ContainsFunc(heads(responses), merge.Head.Deleted)
}

// createAccount auto-creates the request's account and reports whether it succeeded.
func (c *call) createAccount() bool {
	r, errResp := c.ring(fanout.ServerAccount)
	if errResp != nil {
		return false
	}
	p := swift.Path{Account: c.path.Account}
	h := http.Header{}
	for name, values := range c.req.Header {
		if strings.HasPrefix(name, "X-Account-Sysmeta-") {
			h[name] = values
		}
	}
	c.identify(h)
	// The request's own timestamp may be far in the past.
	h["X-Timestamp"] = []string{c.nextStamp().Internal()}
	own := &call{Server: c.Server, ctx: c.ctx, req: c.req, path: p} // a new account is no effect of the request's write
	nodes := own.nodes(r, p)
	resp := own.sendToAll(nodes, p, http.MethodPut, repeat(h, nodes.Replicas()), nil)
	defer resp.Discard()
	info.Clear(c.ctx, c.req, p)
	if !resp.OK() {
		c.refusals.Inherit(&own.refusals)
		c.log().Warn("cannot auto-create account", "account", p.Account, "status", resp.Status)
	}
	return resp.OK()
}
