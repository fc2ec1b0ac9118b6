package daemons

import (
	"context"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// fixture prepares one case with requests to storage nodes.
type fixture struct {
	c      *cluster.Cluster
	base   swift.Timestamp // when the case is prepared, a whole second
	ctx    context.Context
	rng    *rand.Rand // used by this case only
	object swift.Path // the object of this case
	err    error      // the first failure; later steps are skipped
}

// newFixture returns the fixture for one case.
func newFixture(ctx context.Context, w *engine.World, c *cluster.Cluster, name string) *fixture {
	return &fixture{
		c: c, ctx: ctx, rng: w.Stream("obeyed " + name),
		base:   swift.NewTimestamp(c.Host(0).Clock.Now().Unix()*swift.TicksPerSecond, 0),
		object: swift.Path{Account: cluster.Account, Container: "c"},
	}
}

// ago returns the timestamp that is a number of seconds before the case was prepared.
func (s *fixture) ago(seconds int) swift.Timestamp {
	return swift.NewTimestamp(s.base.Ticks()-int64(seconds)*swift.TicksPerSecond, 0)
}

// send calls harness.SendToPrimaries unless an earlier step has failed.
func (s *fixture) send(method, ring string, of swift.Path, h harness.Header, on ...int) {
	if s.err == nil {
		s.err = harness.SendToPrimaries(s.ctx, s.c, method, ring, of, h, on...)
	}
}

// parent returns the container of the object, even if the object has no name yet.
func (s *fixture) parent() swift.Path {
	return swift.Path{Account: s.object.Account, Container: s.object.Container}
}

// putContainer creates the container of the object.
func (s *fixture) putContainer(policy int, at swift.Timestamp, on ...int) {
	p := s.parent()
	s.send(http.MethodPut, "container", p, harness.PolicyHeader(policy, at), on...)
	s.addToAccount(p, at)
}

// addToAccount adds a container to its account's listing, as the updater would.
func (s *fixture) addToAccount(p swift.Path, at swift.Timestamp) {
	h := harness.Header{"X-Put-Timestamp": at.Internal(), "X-Delete-Timestamp": "0", "X-Object-Count": "0", "X-Bytes-Used": "0", "X-Timestamp": at.Internal()}
	if !strings.HasPrefix(p.Account, ".") {
		s.send(http.MethodPut, "account", swift.Path{Account: p.Account}, harness.Header{"X-Timestamp": at.Internal()})
	}
	s.send(http.MethodPut, "account", p, h)
}

// body returns the content of the object as written at a timestamp.
func (s *fixture) body(at swift.Timestamp) string {
	return s.object.String() + " as of " + at.Internal()
}

// putObject stores the object and adds it to its container's listing.
func (s *fixture) putObject(policy int, at swift.Timestamp, h harness.Header, on ...int) {
	h = harness.MergeHeaders(harness.MergeHeaders(h, harness.PolicyHeader(policy, at)), harness.Header{"body": s.body(at), "Content-Type": "text/plain", "X-Backend-Replication": "true"})
	s.send(http.MethodPut, harness.ObjectRing(policy), s.object, h, on...)
	s.putRow(s.object, policy, at, len(s.body(at)), harness.ETagOf(s.body(at)), "text/plain")
}

func (s *fixture) putRow(name swift.Path, policy int, at swift.Timestamp, size int, etag, contentType string) {
	s.send(http.MethodPut, "container", name, harness.MergeHeaders(harness.PolicyHeader(policy, at), harness.Header{"X-Size": strconv.Itoa(size), "X-Etag": etag, "X-Content-Type": contentType}))
}

// expires returns the header for an object that expires at a time.
func expires(at swift.Timestamp) harness.Header {
	return harness.Header{"X-Delete-At": expiry.FormatTime(at.CeilSeconds())}
}

// enqueue adds a row to a queue container.
func (s *fixture) enqueue(account, container, name string, at swift.Timestamp, etag, contentType string) swift.Path {
	p := swift.Path{Account: account, Container: container, Object: name}
	s.putRow(p, 0, at, 0, etag, contentType)
	s.addToAccount(p.Parent(), at)
	return p
}

// enqueueExpiry adds the object to the expirer's queue as a write at the timestamp written
// would.
func (s *fixture) enqueueExpiry(at, written swift.Timestamp) swift.Path {
	q := expiry.Queue{Account: expiry.DefaultAccount, Divisor: 86400}
	second := at.CeilSeconds()
	return s.enqueue(q.Account, q.Container(second, s.c.Hasher().Hash(s.object)), expiry.Row(second, s.object), written, swift.EmptyMD5, "text/plain")
}
