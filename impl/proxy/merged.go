package proxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
	"apus/impl/web"
)

var errNoMajority = errors.New("no majority of the primaries responded")

// mergedRead reads an account or container from several replicas; see package db/merge.
type mergedRead struct {
	*call
	get       fanout.GetRequest
	poll      *fanout.Poll
	responses []fanout.Result // responses to the initial request
	// unconfirmed is the reason why the result is not backed by a majority, or nil.
	unconfirmed error
	// failedSource is the node whose state stabilize could not write back, or nil.
	failedSource *fanout.Node
}

// readMerged responds to a HEAD, or to a GET with get.Majority, from a majority of the
// primaries. Without a majority it responds with 503 if get.Majority is set, and otherwise
// with the merged state of the replicas it can reach, marked as unconfirmed.
func (c *call) readMerged(get fanout.GetRequest) *web.Response { return c.newMergedRead(get).read() }

func (m *mergedRead) read() *web.Response {
	c, get := m.call, m.get
	all := get.Newest && !get.Majority // the client's X-Newest
	// While one node is down, the row of an acknowledged write may reach only one container replica.
	if all || get.Method == http.MethodGet && get.Server == fanout.ServerContainer {
		m.responses = m.poll.Primaries(c.ctx, nil)
	} else {
		m.responses = m.poll.Primaries(c.ctx, m.agree)
	}
	if !m.poll.HasMajority(m.responses) {
		m.unconfirmed = errNoMajority
	}
	if all || m.unconfirmed != nil && !get.Majority || merge.Exists(heads(m.responses), m.poll.Majority()) == merge.Absent {
		m.responses = append(m.responses, m.poll.Handoffs(c.ctx)...)
	}
	lacking := m.poll.HalfMayLack(m.responses)
	if m.poll.Strong != nil && c.isStrong(m.responses) {
		m.preferQuorum()
	}
	resp := m.respond()
	unstable := m.strong() && (m.unconfirmed != nil || !m.stabilize())
	if unstable && m.unconfirmed == nil {
		unstable = !m.retryWithoutOne(func() bool {
			resp.Discard()
			m.unconfirmed = nil // from the attempt with another quorum
			resp = m.respond()
			return m.unconfirmed == nil && m.stabilize()
		})
	}
	if lacking {
		resp.Header.Set(info.HalfMayLack, "true")
	}
	switch delete(resp.Header, quorum.Header); {
	case unstable:
		resp.Discard()
		return c.noQuorum("container")
	case m.strong() && resp.OK():
		m.countsOfQuorum(resp.Header)
		put, deleted := merge.Timestamps(heads(m.responses)) // they tell one container of a name from the next
		resp.Header.Set(swift.BackendPutTimestamp, put.Internal())
		resp.Header.Set(swift.BackendDeleteTimestamp, deleted.Internal())
		if changed := quorum.Newest(fanout.Votes(m.responses)); !changed.IsZero() { // a POST leaves the put timestamp alone
			resp.Header.Set("Last-Modified", web.LastModified(changed))
		}
	case m.unconfirmed == nil || resp.Status/100 == 4 && resp.Status != http.StatusNotFound:
	case get.Majority:
		resp.Discard()
		c.log().Warn("majority read failed", "path", get.Entity, "txn", get.TxnID, "err", m.unconfirmed)
		return web.NewResponse(http.StatusServiceUnavailable)
	default:
		resp.Header.Set(info.Unconfirmed, "true")
		if m.poll.HasExactlyHalf(m.responses) {
			resp.Header.Set(info.HalfResponded, "true")
		}
	}
	confirmed := resp.OK() && resp.Header[info.Unconfirmed] == nil
	assert.That(!confirmed || m.poll.HasMajority(m.responses), "a majority of the primaries supports a confirmed read")
	return resp
}

func headOf(a fanout.Result) merge.Head {
	return merge.Head{Status: a.Status, Header: a.Header, Primary: !a.Node.Handoff}
}

func heads(responses []fanout.Result) []merge.Head {
	out := make([]merge.Head, len(responses))
	for i, a := range responses {
		out[i] = headOf(a)
	}
	return out
}

// agree reports whether all replicas that responded are live and have the same metadata and
// listing.
func (m *mergedRead) agree(responses []fanout.Result) bool {
	responses = slices.DeleteFunc(slices.Clone(responses), func(a fanout.Result) bool { return a.Status >= 500 })
	if m.poll.Strong != nil && m.isStrong(responses) {
		counts := m.req.Source == info.ContainerSource || !slices.ContainsFunc(responses, func(a fanout.Result) bool { return !sameCounts(a, responses[0]) })
		return counts && sameState(responses)
	}
	return !slices.ContainsFunc(responses, func(a fanout.Result) bool { return !headOf(a).Live() }) &&
		merge.SameMetadata(heads(responses)) && sameListing(responses)
}

// sameListing reports whether all replicas that have the database returned the same listing.
func sameListing(responses []fanout.Result) bool {
	responses = withDatabase(responses)
	return !slices.ContainsFunc(responses, func(a fanout.Result) bool {
		first := responses[0]
		return !bytes.Equal(a.Body, first.Body) || a.Header.Get(merge.SubdirDigestHeader) != first.Header.Get(merge.SubdirDigestHeader)
	})
}

// firstListed returns the lowest first name of the listings, or "" unless all list the objects of one storage policy.
func firstListed(listings []fanout.Result) (first string) {
	policy := func(a fanout.Result) string { return a.Header.Get(swift.BackendStoragePolicyIndex) }
	for _, a := range listings {
		var entries []struct{ Name, Subdir string }
		if a.Status != http.StatusOK || listsShards(a) || policy(a) != policy(listings[0]) || json.Unmarshal(a.Body, &entries) != nil {
			return ""
		} else if len(entries) > 0 {
			name := entries[0].Name + entries[0].Subdir
			first = min(cmp.Or(first, name), name)
		}
	}
	return first
}

// withDatabase returns the responses of nodes that have the database, deleted or not.
func withDatabase(responses []fanout.Result) []fanout.Result {
	return slices.DeleteFunc(slices.Clone(responses), func(a fanout.Result) bool { return !headOf(a).Live() && !headOf(a).Deleted() })
}

func (m *mergedRead) respond() *web.Response {
	base := m.base()
	if base == nil {
		return m.poll.ErrorResponse(m.responses)
	}
	resp := &web.Response{Status: base.Status, Header: base.Header.Clone(), Body: http.NoBody}
	delete(resp.Header, merge.SubdirDigestHeader)
	delete(resp.Header, quorum.DigestHeader)
	if m.inShards() {
		resp.Header.Set(merge.KnowsShardsHeader, "true")
	}
	if !m.exists(base) {
		if !m.acceptsObjects(base) {
			return m.notFound()
		}
		m.unconfirmed = errors.New("only a stale replica has the database")
		return resp
	}
	m.mergeHeader(resp.Header)
	if m.get.Method == http.MethodHead || m.unconfirmed != nil {
		return resp
	}
	body := base.Body
	switch {
	case listsShards(*base) || sameListing(m.responses):
	case inShards(resp.Header) && m.get.Header.Get(merge.AcceptPagesHeader) != "":
	case m.get.Server == fanout.ServerAccount:
		m.unconfirmed = merge.ErrUndecided // account servers do not report rows
	default:
		q := listQuery(m.get.RawQuery, m.swift.Limits.ContainerListingLimit)
		q.First = firstListed(withDatabase(m.responses))
		entries, err := m.entries(q, base)
		if err == nil {
			body, err = json.Marshal(entries)
		}
		m.unconfirmed = err
	}
	resp.Replace(web.Slice(body), int64(len(body)))
	return resp
}

// inShards reports whether any replica knows of shards.
func (m *mergedRead) inShards() bool {
	return slices.ContainsFunc(m.responses, func(a fanout.Result) bool { return inShards(a.Header) })
}

func listsShards(a fanout.Result) bool {
	return strings.EqualFold(a.Header.Get(swift.BackendRecordType), "shard")
}

// shardingProgress orders replicas by how far they are sharded. Once one has handed rows over to shards,
// the others no longer receive all updates.
func shardingProgress(h http.Header) int {
	return slices.Index([]string{"sharding", "sharded"}, strings.ToLower(h.Get(swift.BackendShardingState)))
}

// base returns the live replica that supplies the fields that are not merged, such as the
// counts and the storage policy, or nil if no replica is live.
func (m *mergedRead) base() *fanout.Result {
	var best *fanout.Result
	for i := range m.responses {
		a := &m.responses[i]
		if headOf(*a).Live() && (best == nil || cmp.Or(
			m.comparePolicies(a.Header, best.Header),
			cmp.Compare(shardingProgress(a.Header), shardingProgress(best.Header)),
			headOf(*a).PutTimestamp().Compare(headOf(*best).PutTimestamp())) > 0) {
			best = a
		}
	}
	return best
}

func (m *mergedRead) exists(base *fanout.Result) bool {
	switch merge.Exists(heads(m.responses), m.poll.Majority()) {
	case merge.Absent:
		return false
	case merge.DependsOnRows:
		if m.inShards() && !m.isStrict() {
			return true
		}
		// In a strong policy, unionListing writes back the rows that decide.
		if m.inShards() || m.namesStrongPolicy(base.Header.Get(swift.BackendStoragePolicyIndex)) {
			listing, err := m.unionListing(merge.Query{Limit: 1}, base.Header, true)
			m.unconfirmed = cmp.Or(m.unconfirmed, err)
			return err != nil || listing.Entries > 0
		}
		entries, err := m.entries(merge.Query{Limit: 1}, base)
		m.unconfirmed = cmp.Or(m.unconfirmed, err)
		return err != nil || len(entries) > 0
	}
	return true
}

// acceptsObjects reports whether a deleted container is presented to an object write as
// existing. Swift accepts objects while any replica has the container, and those objects
// resurrect it. This behavior is preserved unless the container would return without its
// former settings.
func (m *mergedRead) acceptsObjects(stale *fanout.Result) bool {
	return !m.get.Majority && !m.strong() && !m.wasStrong(m.responses) && !m.req.Meta.StrictContainers &&
		m.req.Source == info.ContainerSource && len(headOf(*stale).Metadata()) == 0
}

// notFound responds for a database that only stale replicas show.
func (m *mergedRead) notFound() *web.Response {
	for _, a := range m.responses {
		if headOf(a).Deleted() {
			return a.ErrorResponse()
		}
	}
	return web.NewResponse(http.StatusNotFound)
}

// mergeHeader replaces the metadata in h with that of the merged replicas.
func (m *mergedRead) mergeHeader(h http.Header) {
	if merge.SameMetadata(heads(m.responses)) {
		return
	}
	q := url.Values{"limit": {"0"}}
	if put, deleted := merge.Timestamps(heads(m.responses)); deleted.After(put) { // or else it would have no owner, policy or lock
		q.Set(merge.RevivedParam, deleted.Internal())
	}
	reports, err := m.reports(q, "")
	var merged map[string]string
	if err == nil {
		merged, err = merge.Metadata(reports, m.poll.Majority())
	}
	if err != nil {
		m.unconfirmed = cmp.Or(m.unconfirmed, err)
		return
	}
	maps.DeleteFunc(h, func(name string, _ []string) bool { return merge.IsMetadata(name) })
	for name, value := range merged {
		h[name] = []string{value}
	}
}

// entries returns the merged listing in the storage policy that base lists.
func (m *mergedRead) entries(q merge.Query, base *fanout.Result) ([]merge.Entry, error) {
	policy := cmp.Or(base.Header.Get(swift.BackendRecordStoragePolicyIndex), base.Header.Get(swift.BackendStoragePolicyIndex))
	q.Probe = m.prober(policy)
	return merge.List(q, m.poll.Majority(), m.swift.Limits.ContainerListingLimit, func(page merge.Query) ([]merge.Report, error) {
		return m.reports(pageParams(page), policy)
	})
}

// maxProbes bounds the object HEADs of one listing. Further disputed names are decided by
// majority vote.
const maxProbes = 100

// prober returns merge.Query.Probe for the objects of a storage policy.
func (m *mergedRead) prober(index string) func(string) (exists, ok bool) {
	n, _ := strconv.Atoi(index) // servers that omit the index have only policy 0
	policy, probes := m.swift.Policies.ByIndex(n), 0
	return func(name string) (exists, ok bool) {
		if probes++; policy == nil || probes > maxProbes {
			return false, false
		}
		r, err := m.rings.Ring(policy.RingName())
		if err != nil {
			return false, false
		}
		object := swift.Path{Account: m.path.Account, Container: m.path.Container, Object: name}
		h := http.Header{swift.BackendStoragePolicyIndex: {strconv.Itoa(n)}, swift.BackendOpenExpired: {"true"}, swift.BackendAllowReservedNames: {"true"}}
		m.identify(h)
		resp := m.fan.Get(m.ctx, fanout.GetRequest{
			Method: http.MethodHead, Entity: object.String(), Header: swift.WithNextPartPower(h, r.Info().NextPartPower), Server: fanout.ServerObject, TxnID: m.get.TxnID,
			Nodes: m.nodesFor(r, object, m.opts.preferences.forPolicy(n), fanout.Reading), Newest: true, Majority: true,
		})
		resp.Discard()
		return resp.OK(), resp.OK() || resp.Status == http.StatusNotFound
	}
}

// reports requests the state of every replica that has the database.
func (m *mergedRead) reports(q url.Values, policy string) ([]merge.Report, error) {
	q.Set("format", "json")
	h := m.get.Header.Clone()
	delete(h, quorum.DigestHeader)
	h.Set(merge.StateHeader, "true")
	h.Set(swift.BackendRecordType, "object")
	if policy != "" {
		h.Set(swift.BackendStoragePolicyIndex, policy)
	}
	holders := withDatabase(m.responses)
	responses := m.poll.Requery(m.ctx, holders, http.MethodGet, q.Encode(), h)
	// A deletion since the first response would remove all settings from a container that seems to exist.
	_, deleted := merge.Timestamps(heads(m.responses))
	responses = slices.DeleteFunc(responses, func(a fanout.Result) bool { return headOf(a).DeleteTimestamp().After(deleted) })
	lacking := slices.DeleteFunc(slices.Clone(m.responses), func(a fanout.Result) bool { return headOf(a).Live() || headOf(a).Deleted() })
	if m.poll.HasMajority(m.responses) && !m.poll.HasMajority(append(lacking, responses...)) {
		return nil, errNoMajority
	}
	var reports []merge.Report
	for _, a := range responses {
		r := merge.Report{Primary: !a.Node.Handoff, Timestamped: a.Header.Get(merge.StateHeader) != ""}
		var err error
		switch {
		case r.Timestamped:
			err = json.Unmarshal(a.Body, &r.State)
		case headOf(a).Live():
			r.Metadata = headOf(a).Metadata()
			if len(a.Body) > 0 {
				err = json.Unmarshal(a.Body, &r.Rows)
			}
		case !headOf(a).Deleted():
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("state of %s: %w", a.Node.Addr(), err)
		}
		reports = append(reports, r)
	}
	if len(reports) == 0 {
		return nil, errors.New("no replica reported its state")
	}
	return reports, nil
}

func pageParams(page merge.Query) url.Values {
	return url.Values{
		"format": {"json"}, "limit": {strconv.Itoa(page.Limit)}, "marker": {page.Marker}, "end_marker": {page.EndMarker},
		"prefix": {page.Prefix}, "reverse": {strconv.FormatBool(page.Reverse)},
	}
}

// listQuery parses the parameters of a listing that a container server has accepted.
func listQuery(rawQuery string, maxLimit int) merge.Query {
	v := (&web.Request{RawQuery: rawQuery}).Query()
	q := merge.Query{
		Limit: maxLimit, Marker: v.Get("marker"), EndMarker: v.Get("end_marker"),
		Prefix: v.Get("prefix"), Delimiter: v.Get("delimiter"), Reverse: isTrue(v.Get("reverse")),
	}
	if n, err := strconv.ParseUint(v.Get("limit"), 10, 31); err == nil {
		q.Limit = int(n)
	}
	if path := v.Get("path"); v.Has("path") {
		q.Path = &path
	}
	return q
}
