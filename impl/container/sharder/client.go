package sharder

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/ring"
	"apus/impl/swift"
)

// maxResponseSize limits a list of shard ranges.
const maxResponseSize = 64 << 20

func (p *pass) nodesOf(container swift.Path) (partition uint32, primaries []*ring.Device) {
	r := p.session.Ring()
	partition = r.Partition(p.swift.Hasher.Hash(container))
	return partition, r.Primaries(partition)
}

// request is a request for each primary of a container.
type request struct {
	method string
	to     swift.Path
	query  url.Values
	header http.Header
	body   []byte
	// oneReplica sends it only to a random primary.
	oneReplica bool
	// handoffs also sends it to as many handoffs as there are primaries.
	handoffs bool
	// only, if not empty, takes the place of the primaries.
	only []*ring.Device
	// vote asks for the nodes' votes; see package quorum.
	vote bool
}

// responses holds the bodies of the successful responses to a request, and the errors of the others.
type responses struct {
	bodies    [][]byte
	votes     []quorum.Vote // in the successful ones
	primaries int
	err       error
	absent    bool // every node responded with 404
}

// statusError is the status of a response that is not 2xx.
type statusError int

func (e statusError) Error() string { return "status " + strconv.Itoa(int(e)) }

// quorum returns nil if a quorum of the primaries succeeded.
func (r responses) quorum() error {
	if len(r.bodies) >= swift.WriteQuorum(r.primaries) {
		return nil
	}
	return cmp.Or(r.err, assert.Check(r.err != nil, "a request without a quorum has an error"))
}

// quorumOfVoters returns nil if a quorum of voters succeeded. Strong listings read such a quorum, which
// after a ring change need not overlap a quorum of the primaries.
func (r responses) quorumOfVoters() error {
	if quorum.Exists(r.votes) {
		return nil
	}
	return errors.Join(errors.New("no quorum of voters has the rows"), r.err)
}

// send sends a request to all primaries concurrently.
func (p *pass) send(ctx context.Context, r request) responses {
	partition, nodes := p.nodesOf(r.to)
	if len(r.only) > 0 {
		nodes = r.only
	}
	if r.oneReplica {
		nodes = []*ring.Device{nodes[rand.IntN(len(nodes))]}
	}
	primaries := len(nodes)
	if r.handoffs {
		for node := range p.session.Ring().Handoffs(partition) {
			if nodes = append(slices.Clip(nodes), node); len(nodes) == 2*primaries {
				break
			}
		}
	}
	h := http.Header{
		"User-Agent": {"container-sharder"}, "Content-Type": {"application/json"}, "X-Timestamp": {p.now().Internal()},
		swift.BackendRecordType: {"shard"}, swift.BackendAutoCreate: {"false"}, swift.BackendAllowReservedNames: {"true"},
	}
	maps.Copy(h, r.header)
	if r.vote {
		h.Set(quorum.Header, "0")
	}
	votes := make([]quorum.Vote, len(nodes))
	bodies, errs := make([][]byte, len(nodes)), make([]error, len(nodes))
	var wg panics.WaitGroup
	for i, node := range nodes {
		req := &backend.Request{
			Method: r.method, Addr: node.ReplicationAddr(), RawQuery: r.query.Encode(), Header: h,
			Path: "/" + node.Device + "/" + strconv.FormatUint(uint64(partition), 10) + r.to.String(),
		}
		if r.body != nil {
			req.Body, req.ContentLength = bytes.NewReader(r.body), int64(len(r.body))
		}
		wg.Go(func() {
			if bodies[i], votes[i], errs[i] = p.do(ctx, req); errs[i] != nil {
				errs[i] = fmt.Errorf("%s %s on %s/%s: %w", r.method, swift.QuotePath(r.to.String()), req.Addr, node.Device, errs[i])
			}
		})
	}
	wg.Wait()
	result := responses{primaries: primaries, err: errors.Join(errs...)}
	result.absent = !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, statusError(http.StatusNotFound)) })
	for i, body := range bodies {
		if errs[i] == nil {
			result.bodies, result.votes = append(result.bodies, body), append(result.votes, votes[i])
		}
	}
	return result
}

func (p *pass) do(ctx context.Context, req *backend.Request) ([]byte, quorum.Vote, error) {
	resp, err := p.session.Client().Do(ctx, req)
	if err != nil {
		return nil, quorum.Vote{}, err
	}
	vote, _ := quorum.Parse(resp.Header) // zero if there is none
	body, err := resp.ReadAll(maxResponseSize)
	if err == nil && !resp.OK() {
		err = statusError(resp.Status)
	}
	return body, vote, err
}

// putRanges merges shard ranges into a quorum of the replicas of a container.
func (p *pass) putRanges(ctx context.Context, to swift.Path, h http.Header, ranges ...broker.ShardRange) error {
	ranges = slices.Clone(ranges)
	for i := range ranges {
		ranges[i].Reported = 0
	}
	body, err := json.Marshal(ranges)
	if err != nil {
		return err
	}
	return p.send(ctx, request{method: http.MethodPut, to: to, header: h, body: body}).quorum()
}

// notify is putRanges for ranges that the container would also learn by its own audit.
func (v *visit) notify(ctx context.Context, to swift.Path, ranges ...broker.ShardRange) {
	if err := v.putRanges(ctx, to, nil, ranges...); err != nil && ctx.Err() == nil {
		v.log.Warn("Failed to put shard ranges", "error", err.Error())
	}
}

// rangesOfRoot returns what the root's primaries together know about the ranges that overlap a
// namespace, including the root's own range and deleted ones.
func (v *visit) rangesOfRoot(ctx context.Context, lower, upper string, oneReplica bool) ([]broker.ShardRange, error) {
	r := v.send(ctx, request{
		method: http.MethodGet, to: v.root, oneReplica: oneReplica,
		query: url.Values{"format": {"json"}, "states": {"auditing"}, "marker": {lower}, "end_marker": {upper}},
		header: http.Header{
			swift.BackendRecordShardFormat: {"full"}, swift.BackendOverrideDeleted: {"true"}, swift.BackendIncludeDeleted: {"true"},
		},
	})
	if len(r.bodies) == 0 {
		return nil, r.err
	}
	var all []broker.ShardRange
	for _, body := range r.bodies {
		ranges, err := replicatorrpc.ParseShardRanges(body)
		if err != nil {
			return nil, err
		}
		all = append(all, ranges...)
	}
	return broker.CombineShardRanges(all), nil
}

// rootName returns the name of the root's own shard range.
func (v *visit) rootName() string { return v.root.Account + "/" + v.root.Container }
