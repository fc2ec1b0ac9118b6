package proxy

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/db/merge"
	"apus/impl/proxy/fanout"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

func containerVerbs() map[string]verb {
	return map[string]verb{
		"GET": {readContainer, true}, "HEAD": {readContainer, true},
		"PUT": {serve: putContainer}, "POST": {serve: postContainer}, "DELETE": {serve: deleteContainer},
		"OPTIONS": {serve: serveOptions},
	}
}

func isTrue(v string) bool { return config.Truth(v) }

func (c *call) account() *info.AccountInfo {
	a := info.Account(c.ctx, c.Server, c.req, c.path.Account)
	// Another request may have just created the account, and a container. A slow lookup can cache its 404 even after that.
	if a.Status < 500 && !a.Exists && (c.opts.accountAutocreate || c.swift.Policies.HasStrong()) {
		a = info.RefreshAccount(c.ctx, c.Server, c.req, c.path.Account)
	}
	return a
}

// missingAccount returns an error response if the account does not exist or is unreachable,
// and nil otherwise.
func (c *call) missingAccount(a *info.AccountInfo) *web.Response {
	switch {
	case a.Status >= 500:
	case a.Exists:
		return nil
	case a.Status == http.StatusGone || !c.mayExistInStrongPolicy():
		return web.NewResponse(http.StatusNotFound)
	case info.RefreshAccount(c.ctx, c.Server, c.req, c.path.Account).Exists: // both have been created since a was read
		return nil
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

func readContainer(c *call) *web.Response {
	if c.req.Method == http.MethodGet {
		if errResp := c.checkListing(c.swift.Limits.ContainerListingLimit); errResp != nil {
			return errResp
		}
	}
	if !strings.HasPrefix(c.path.Account, info.AutoCreatePrefix) {
		a := c.account()
		if !a.Exists && a.Unconfirmed && info.RequiresMajority(c.req) {
			a = info.ConfirmedAccount(c.ctx, c.Server, c.req, c.path.Account)
		}
		if errResp := c.missingAccount(a); errResp != nil {
			if a.Unconfirmed && errResp.Status == http.StatusNotFound {
				errResp.Header.Set(info.Unconfirmed, "true")
			}
			if denial := c.authorizeRead("", errResp.Status); denial != nil {
				errResp.Discard()
				return denial
			}
			return errResp
		}
	}
	kind := strings.ToLower(c.req.Header.Get(swift.BackendRecordType))
	allRows := c.req.Method == http.MethodGet && kind != "object" && kind != "shard"
	h := c.forwardedHeader()
	if allRows {
		h.Set(swift.BackendRecordType, "object")
		h.Set(merge.AcceptPagesHeader, "true")
	}
	var resp *web.Response
	var head *mergedRead
	if allRows && c.swift.Policies.HasStrong() {
		resp, head = c.beginStrongListing()
	}
	strong := resp != nil
	if !strong {
		resp = c.readDatabase(fanout.ServerContainer, h)
	}
	if inShards(resp.Header) && strings.EqualFold(resp.Header.Get(swift.BackendShardingState), "unsharded") {
		resp.Header.Set(swift.BackendShardingState, "sharding") // another replica has begun, or is about to
	}
	objectlock.ForceVersioning(resp.Header)
	resp.Header.Set(info.RecheckContainer, strconv.Itoa(c.opts.recheckContainer))
	readACL, dbState, status := c.refreshInfo(resp, strong)
	if denial := c.authorizeRead(readACL, status); denial != nil {
		resp.Discard()
		return denial
	}
	if allRows && resp.OK() && (strong || inShards(resp.Header) || isSharded(dbState) || dbState == "collapsed" || info.RequiresStableRows(c.req)) {
		if head == nil || !head.listAgreed(resp) {
			resp = c.listShards(resp)
		}
	}
	if allRows {
		delete(resp.Header, swift.BackendRecordType)
	}
	c.dropOwnerHeaders(resp.Header)
	if c.req.Reseller {
		sharding := isTrue(resp.Header.Get("X-Container-Sysmeta-Sharding"))
		resp.Header.Set("X-Container-Sharding", pythonBool(sharding))
	}
	return resp
}

// authorizeRead is like authorize, but returns 503 instead of a denial if the lookup of the ACL, whose
// status is given, has failed.
func (c *call) authorizeRead(readACL string, status int) *web.Response {
	denial := c.authorize(readACL)
	if denial == nil || status < http.StatusInternalServerError {
		return denial
	}
	denial.Discard()
	return web.NewResponse(http.StatusServiceUnavailable)
}

// refreshInfo updates the cached info after a HEAD or GET. It returns the read ACL, the sharding state
// and the status of the response that they come from. A listing may come from a stale replica, so it never
// enters the cache: if it differs from the info, a merged HEAD decides.
func (c *call) refreshInfo(resp *web.Response, strong bool) (readACL, dbState string, status int) {
	p := c.path
	if c.req.Method == http.MethodHead {
		return info.SetContainer(c.ctx, c.req, p.Account, p.Container, resp.Status, resp.Header).ReadACL, "", resp.Status
	}
	if !resp.OK() || strong || c.allowed && (c.req.Meta.Cache == nil || info.RequiresMajority(c.req)) {
		return resp.Header.Get("X-Container-Read"), "", resp.Status
	}
	cached := info.Container(c.ctx, c.Server, c.req, p.Account, p.Container)
	if !cached.SameSettings(resp.Header) {
		cached = info.RefreshContainer(c.ctx, c.Server, c.req, p.Account, p.Container)
	}
	return cached.ReadACL, cached.ShardingState, cached.Status
}

func pythonBool(b bool) string {
	if b {
		return "True"
	}
	return "False"
}

// containerSettings are the non-metadata headers of a container write.
var containerSettings = []string{
	"X-Container-Read", "X-Container-Write", "X-Container-Sync-Key", "X-Container-Sync-To", "X-Versions-Location",
}

// prepareWrite validates the headers of a PUT or POST and removes those that the client may
// not set.
func (c *call) prepareWrite() *web.Response {
	h := c.req.Header
	for _, name := range []string{"X-Container-Read", "X-Container-Write"} {
		v, ok := h[name]
		if !ok || c.req.CleanACL == nil || len(v) == 0 {
			continue
		}
		clean, err := c.req.CleanACL(name, v[0])
		if err != nil {
			return web.Escaped(http.StatusBadRequest, err.Error())
		}
		h.Set(name, clean)
	}
	if errResp := c.checkMetadata("container"); errResp != nil {
		return errResp
	}
	requested := changesReadACL(h)
	c.dropOwnerHeaders(h)
	if requested && !changesReadACL(h) {
		delete(h, acl.IgnoredReadHeader) // it is part of the ACL, which this client may not change
	}
	if !c.req.Owner && !changesWriters(h) {
		delete(h, acl.HadWritersHeader) // likewise
	}
	if v := h.Get("X-Container-Sharding"); c.req.Reseller && v != "" {
		h.Set("X-Container-Sysmeta-Sharding", pythonBool(isTrue(v)))
	}
	return nil
}

// changesWriters reports whether a request changes the write ACL or the archive of legacy versioning.
func changesWriters(h http.Header) bool {
	return slices.ContainsFunc([]string{"Container-Write", "Versions-Location", "Container-Sysmeta-Versions-Location"}, func(name string) bool {
		return h["X-"+name] != nil || h["X-Remove-"+name] != nil
	})
}

func changesReadACL(h http.Header) bool {
	return h["X-Container-Read"] != nil || h["X-Remove-Container-Read"] != nil
}

// policyHeader returns the backend header that selects the storage policy of a new container:
// the requested policy, or the default.
func (c *call) policyHeader() (name, value string, errResp *web.Response) {
	requested := c.req.Header.Get("X-Storage-Policy")
	if requested == "" {
		return swift.BackendStoragePolicyDefault, strconv.Itoa(c.swift.Policies.Default().Index), nil
	}
	p := c.swift.Policies.ByName(requested)
	switch {
	case p == nil:
		return "", "", web.Plain(http.StatusBadRequest, "Invalid X-Storage-Policy '%s'", requested)
	case p.Deprecated:
		return "", "", web.HTML(http.StatusBadRequest, fmt.Sprintf("Storage Policy '%s' is deprecated", p.Name))
	}
	return swift.BackendStoragePolicyIndex, strconv.Itoa(p.Index), nil
}

func putContainer(c *call) *web.Response {
	if errResp := c.prepareWrite(); errResp != nil {
		return errResp
	}
	policyName, policyValue, errResp := c.policyHeader()
	if errResp != nil {
		return errResp
	}
	if errResp := c.checkNames(); errResp != nil {
		return errResp
	}
	a := c.account()
	if a.Status < 500 && !a.Exists && c.opts.accountAutocreate {
		if !c.createAccount() {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		a = c.account()
	} else if a.Exists && a.ContainerCount == 0 && c.opts.accountAutocreate && c.accountIsIncomplete() {
		c.createAccount() // if it fails, so may the container's PUT
	}
	if errResp := c.missingAccount(a); errResp != nil {
		return errResp
	}
	if errResp := c.checkContainerCount(a); errResp != nil {
		return errResp
	}
	fill := func(h http.Header) {
		h.Set(policyName, policyValue)
		transferHeaders(c.req.Header, h, "Container", containerSettings...)
	}
	if c.req.Header.Get(merge.CreateOnly) != "" {
		return c.createContainer(fill)
	}
	return c.writeContainer(fill, true)
}

// checkContainerCount applies max_containers_per_account to new containers.
func (c *call) checkContainerCount(a *info.AccountInfo) *web.Response {
	limit := c.opts.maxContainers
	if limit == 0 || a.ContainerCount < limit || slices.Contains(c.opts.maxContainersExempt, c.path.Account) {
		return nil
	}
	if info.Container(c.ctx, c.Server, c.req, c.path.Account, c.path.Container).OK() {
		return nil
	}
	return web.HTML(http.StatusForbidden, fmt.Sprintf("Reached container limit of %d", limit))
}

func postContainer(c *call) *web.Response {
	if errResp := c.prepareWrite(); errResp != nil {
		return errResp
	}
	if errResp := c.missingAccount(c.account()); errResp != nil {
		return errResp
	}
	if c.req.Header.Get(merge.CancelDeletion) != "" {
		return c.cancelPendingDeletion()
	}
	if errResp := c.refuseIfDeleted(); errResp != nil {
		return errResp
	}
	resp := c.writeContainer(func(h http.Header) {
		if c.req.Meta.StrictContainers { // otherwise the POST could supersede a concurrent DELETE
			h.Set(swift.BackendNoTimestampUpdate, "true")
		}
		transferHeaders(c.req.Header, h, "Container", containerSettings...)
	}, false)
	if resp.Status == http.StatusNotFound && c.req.Meta.StrictContainers && c.existsOnAnyReplica() {
		resp.Discard() // that replica may have accepted the POST, and replication then spreads it
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return resp
}

func deleteContainer(c *call) *web.Response {
	if errResp := c.missingAccount(c.account()); errResp != nil {
		return errResp
	}
	if c.req.Header[merge.CommittedDeletion] != nil {
		return c.writeContainer(func(http.Header) {}, true)
	} else if c.dryRun() && c.req.Header[merge.Release] != nil {
		return c.endReservation()
	}
	r, errResp := c.reserve(merge.ReserveToDelete)
	if errResp != nil {
		return errResp
	}
	strict := c.req.Meta.StrictContainers || r.isStrong(r.responses)
	if strict {
		r.restamp()
	}
	if status := r.deleteErrorStatus(); status != 0 {
		r.release()
		return web.NewResponse(status)
	}
	if errResp := r.checkShardsEmpty(); errResp != nil {
		r.release()
		return errResp
	}
	existed := merge.Exists(heads(r.responses), r.poll.Majority()) == merge.Present
	if status := r.statusWithoutRecord(existed); status != 0 {
		r.release()
		return web.NewResponse(status)
	}
	// writeContainer spreads the settings of a strong policy. The Swift API stays available if they cannot be spread.
	if existed && !r.isStrong(r.responses) && !r.spreadSettings() && c.req.Meta.StrictContainers {
		r.release()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	resp := c.writeContainer(func(h http.Header) {
		h.Set(merge.Release, r.token)
		if c.req.Meta.StrictContainers { // servers then save the metadata
			h.Set(info.MajorityHeader, "true")
		}
		h.Set(swift.BackendStoragePolicyDefault, strconv.Itoa(c.swift.Policies.Default().Index))
		transferHeaders(c.req.Header, h, "Container", containerSettings...)
	}, true)
	if c.dryRun() {
		resp.Header.Set(merge.Release, r.token)
		return resp
	}
	if resp = r.deleteResponse(resp, strict); strict && !resp.OK() && resp.Status != http.StatusNotFound {
		return r.cancelFailedDeletion(resp)
	}
	return resp
}

// deleteResponse returns the client's response to a DELETE, given the one that a quorum of the replicas agrees on.
func (r *reservation) deleteResponse(resp *web.Response, strict bool) *web.Response {
	before := merge.Exists(heads(r.responses), r.poll.Majority())
	if resp.Status == http.StatusNotFound && before == merge.Present && strict {
		resp.Discard()
		return r.confirmDeletion()
	}
	if resp.Status == http.StatusConflict && strict && !r.survivesDelete() { // a stale replica has refused
		if resp.Discard(); before == merge.Absent {
			return web.NewResponse(http.StatusNotFound)
		}
		return r.confirmDeletion()
	}
	if resp.Status == http.StatusPreconditionFailed { // the reservation has expired
		resp.Discard()
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	if resp.Status == http.StatusAccepted { // no server had the container
		resp.Discard()
		return web.NewResponse(http.StatusNotFound)
	}
	return resp
}

// writeContainer sends a write to all replicas of the container. If updateAccount is set, each
// request also names the account servers to update.
func (c *call) writeContainer(fill func(http.Header), updateAccount bool) *web.Response {
	containers, errResp := c.ring(fanout.ServerContainer)
	if errResp != nil {
		return errResp
	}
	accounts, errResp := c.ring(fanout.ServerAccount)
	if errResp != nil {
		return errResp
	}
	var order containerOrder
	write := http.Header{}
	fill(write)
	if c.swift.Policies.HasStrong() {
		if order, errResp = c.orderContainer(write); errResp != nil {
			if token := write[merge.Release]; token != nil {
				_, _ = c.headPrimaries(c.path, http.Header{merge.Release: token}) // otherwise the lease ends the reservation
			}
			return errResp
		}
	}
	if c.dryRun() {
		resp := web.NewResponse(http.StatusNoContent)
		resp.Header.Set(swift.BackendTimestamp, c.stamp.Internal())
		return resp
	}
	nodes := c.nodes(containers, c.path)
	headers := make([]http.Header, nodes.Replicas())
	for i := range headers {
		headers[i] = c.backendHeader()
		maps.Copy(headers[i], write)
	}
	if updateAccount {
		part := accounts.Partition(c.swift.Hasher.Hash(swift.Path{Account: c.path.Account}))
		assignAccountUpdates(headers, accounts.Primaries(part), part)
	}
	info.Clear(c.ctx, c.req, c.path)
	defer info.Changed(c.ctx, c.req, c.path)
	// Reads of these settings ask only primaries. A handoff may have a deleted container, and
	// would pass a refused change on to the next one of that name.
	if c.req.Method == http.MethodPost && (order.strong || c.req.Meta.StrictContainers) {
		nodes = nodes.Primaries()
	}
	var resp *web.Response
	if order.strong {
		resp = c.writeStrongContainer(nodes, headers, containers, order.lease)
	} else {
		resp = c.sendToAll(nodes, c.path, c.req.Method, headers, nil)
	}
	if order.leaseIfExists > 0 && resp.OK() && resp.Status != http.StatusCreated {
		time.Sleep(order.leaseIfExists)
	}
	return resp
}

// assignAccountUpdates distributes the account servers over the requests.
func assignAccountUpdates(headers []http.Header, accounts []*ring.Device, part uint32) {
	for i, d := range accounts {
		h := headers[i%len(headers)]
		h.Set("X-Account-Partition", strconv.FormatUint(uint64(part), 10))
		appendCSV(h, "X-Account-Host", d.Addr())
		appendCSV(h, "X-Account-Device", d.Device)
	}
}

func appendCSV(h http.Header, name, value string) {
	if old := h.Get(name); old != "" {
		value = old + "," + value
	}
	h.Set(name, value)
}
