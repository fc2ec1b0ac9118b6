package fanout

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"maps"
	mrand "math/rand/v2"
	"net/http"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// ConditionalRequest is a PUT or DELETE that takes effect only if a condition holds. Package
// caspaxos describes the protocol.
type ConditionalRequest struct {
	Method    string
	Entity    string        // "/a/c/o"
	Headers   []http.Header // one for every primary
	Ring      *ring.Ring
	Partition uint32
	// Replication selects the nodes' replication network addresses.
	Replication bool
	Holds       func(caspaxos.State) bool
	Now         func() swift.Timestamp      // returns the timestamp for a write that starts now
	Body        io.Reader                   // of a PUT
	Length      int64                       // -1 unknown
	Footers     func() (http.Header, error) // as in PutRequest
	MaxSize     int64
	// Encoder, if not nil, sends the body of a PUT in place of Body and Footers.
	Encoder Encoder
	TxnID   string
	// VersionID, unless zero, is the write's position among the versions of the object. It
	// replaces Now, and the write is refused with 409 if the object is newer.
	VersionID swift.Timestamp
	// Margin is the least number of ticks by which a write follows the object's timestamps, unless its VersionID already does.
	Margin int64
	// Strong is set in a strongly consistent policy.
	Strong bool
	// ReadNewest, if not nil, is the quorum.NewestHeader of a read on which the condition has just held. That
	// read can take the place of the first query.
	ReadNewest *swift.Timestamp
	// Failures is as in NodeOptions.
	Failures *web.Failures
	// Refusals, if not nil, receives the outcomes of writes.
	Refusals *Refusals
}

// ConditionConflict is the value of swift.BackendCondition in a 409: nothing was written, and a retry may succeed.
const ConditionConflict = "conflict"

// The number of times a condition is evaluated when concurrent writes interfere, and the pause
// before each retry, which is multiplied by the attempt number.
const (
	conditionalAttempts = 6
	conditionalPause    = 40 * time.Millisecond
)

// conditional is the state of one ConditionalRequest; one goroutine uses it.
type conditional struct {
	f              *Fanout
	r              *ConditionalRequest
	ctx            context.Context
	nodes          []*Node // the primaries, in order of their IDs
	iter           *Nodes
	server         string // ServerObject if empty
	unsupported    bool   // a node does not support the protocol
	includeLimited bool   // also query error-limited nodes
	retried        bool   // an attempt has failed
	upload         *stagedUpload
	members        int // of the voter configuration; fewer than the nodes while a sole voter serves
	// unsettled lists the nodes that were last sent a ballot, unless all have accepted it.
	unsettled []int
	log       *slog.Logger // may be nil
}

// Conditional performs a write if its condition holds, and returns the write's timestamp. A
// non-nil error concerns the client's body or footers. The status of the result is:
//
//   - 2xx: written.
//   - 412, or 404 if there is no object to match: definitely not written.
//   - 409: not written; the condition is undecided, or the object is newer than VersionID.
//   - 501: the nodes do not support conditional writes.
//   - 503: the outcome is unknown.
func (f *Fanout) Conditional(ctx context.Context, r ConditionalRequest) (a Result, at swift.Timestamp, err error) {
	c := &conditional{f: f, r: &r, ctx: ctx}
	c.loadPrimaries()
	defer func() {
		if c.upload != nil {
			c.upload.close()
		}
		if r.Strong {
			c.settle(c.unsettled)
		}
	}()
	if r.ReadNewest != nil && r.Method == http.MethodPut && r.Encoder == nil && f.Steady(r.Ring, r.Partition) {
		if a, at, retry, err := c.attemptUnqueried(); err != nil || !retry {
			return a, at, err
		}
	}
	for attempt := range conditionalAttempts {
		if attempt > 0 {
			pause := time.Duration(attempt) * conditionalPause
			if err := host.Sleep(ctx, pause/4+mrand.N(pause)); err != nil {
				return a, at, clientGoneError(ctx)
			}
		}
		var retry bool
		if a, at, retry, err = c.attempt(); err != nil || !retry {
			return a, at, err
		}
		c.retried = true
		rare.ConditionRetried.Hit()
	}
	return a, at, nil
}

// attempt runs one round: read the state, stage the body, obtain promises for a ballot, and
// write. retry reports whether another round may improve on the result.
func (c *conditional) attempt() (a Result, at swift.Timestamp, retry bool, err error) {
	current, voters := c.establishConfig()
	if voters != nil && len(current.Responses) < c.needed() && !c.includeLimited {
		c.includeLimited = true
		current, voters = c.establishConfig()
	}
	switch {
	case c.ctx.Err() != nil:
		return a, at, false, clientGoneError(c.ctx)
	case c.unsupported:
		return Result{Status: http.StatusNotImplemented}, at, false, nil
	case voters == nil:
		return unavailable(), at, false, nil
	}
	if verdict, state := current.Evaluate(*voters, c.r.Holds); verdict != caspaxos.Holds {
		return verdictResult(verdict, state), at, verdict == caspaxos.Indeterminate, nil
	} else if c.superseded(state) {
		return conflictResult(), at, false, nil
	}
	acceptors := c.chooseAcceptors(current, voters)
	if c.r.Method == http.MethodPut && c.upload == nil {
		if a, done, err := c.stage(acceptors); done || err != nil {
			return a, at, false, err
		}
	}
	if c.upload != nil { // a node that has refused the body cannot accept the ballot
		if acceptors = c.upload.holders(acceptors); len(acceptors) < c.needed() { // an earlier attempt has chosen other nodes
			return conflictResult(), at, false, nil
		}
	}
	return c.propose(acceptors, current.Seen(), func(promises *caspaxos.Votes) *caspaxos.Config {
		promises.DropResigned(current)
		return voters
	})
}

// attemptUnqueried is attempt for a PUT whose caller has just read the object. It presumes that the primaries are the
// voters, and leaves the write to the next round unless their promises confirm that.
func (c *conditional) attemptUnqueried() (a Result, at swift.Timestamp, retry bool, err error) {
	var ids []int
	for _, n := range c.nodes {
		ids = append(ids, n.ID)
	}
	c.members = len(ids)
	if a, done, err := c.stage(ids); done || err != nil {
		return a, at, false, err
	}
	return c.propose(c.upload.receivers(), *c.r.ReadNewest, (*caspaxos.Votes).Unanimous)
}

// propose obtains the promises of the acceptors for a ballot above seen, and writes if the condition holds on the state that
// they report. votersOf returns the configuration in which the promises count, or nil if there is none.
func (c *conditional) propose(
	acceptors []int, seen swift.Timestamp, votersOf func(promises *caspaxos.Votes) *caspaxos.Config,
) (a Result, at swift.Timestamp, retry bool, err error) {
	// A promise made between another writer's promise and its write would leave that write on
	// a minority, and its client with an indeterminate result.
	defer c.f.writeLocks.Acquire(c.ctx, c.r.Entity)()
	if at = c.ballotAfter(seen); at.Ticks() > swift.MaxTicks { // the object already has the maximum timestamp
		return conflictResult(), at, false, nil
	}
	proposer := rand.Text()
	c.unsettled = acceptors
	votes := c.collectVotes(caspaxos.OpPromise, acceptors, func(a *caspaxos.Request) { a.Ballot, a.By, a.Acceptors = at, proposer, acceptors })
	if votes == nil {
		c.withdraw(acceptors, at, proposer)
		return a, at, false, clientGoneError(c.ctx)
	}
	refused := dropRejections(votes)
	promised, writes := slices.Sorted(maps.Keys(votes.Responses)), false
	defer func() {
		if !writes {
			c.withdraw(promised, at, proposer)
		}
	}()
	voters := votersOf(votes)
	if voters == nil {
		return conflictResult(), at, true, nil
	}
	verdict, state := votes.Evaluate(*voters, c.r.Holds)
	if verdict == caspaxos.NoQuorum && refused {
		return conflictResult(), at, true, nil
	}
	if verdict != caspaxos.Holds { // the voter configuration may have changed
		return verdictResult(verdict, state), at, verdict == caspaxos.Indeterminate || verdict == caspaxos.NoQuorum, nil
	}
	if c.superseded(state) {
		return conflictResult(), at, false, nil
	}
	if c.upload != nil && c.upload.promised(votes) < c.needed() {
		return conflictResult(), at, false, nil
	}
	if c.checkProposal(seen, votes, voters, at) != nil {
		return unavailable(), at, false, nil
	}
	writes = true
	a, err = c.write(votes, *voters, at, proposer)
	return a, at, false, err
}

// ballotAfter returns the timestamp for the write, given the highest one that the nodes have reported.
func (c *conditional) ballotAfter(seen swift.Timestamp) swift.Timestamp {
	at := c.r.VersionID
	if at.IsZero() {
		at = c.r.Now()
		if earliest := seen.Ticks() + c.r.Margin; at.Ticks() < earliest {
			at = swift.NewTimestamp(earliest, 0)
		}
	}
	if !at.After(seen) {
		at = swift.NewTimestamp(seen.Ticks()+max(1, c.r.Margin), 0)
	}
	return at
}

// needed returns the number of primaries that must take part in the write.
func (c *conditional) needed() int {
	if c.r.Encoder == nil {
		return swift.Majority(c.members)
	}
	return max(swift.Majority(c.members), c.r.Encoder.Quorum())
}

// chooseAcceptors returns the nodes that get the ballot. Reads may have to wait for each of them after a race, so
// it omits those that have not responded and, in a strong policy, those that are no voters if it can. It always omits
// primaries of an outdated ring that are no longer members, since no other proxy would see what they accept.
func (c *conditional) chooseAcceptors(current *caspaxos.Votes, voters *caspaxos.Config) []int {
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(current.Responses)), func(id int) bool { return !voters.Has(id) })
	if ids := slices.DeleteFunc(slices.Clone(all), func(id int) bool { return !isVoter(current, voters, id) }); c.r.Strong && len(ids) >= c.needed() {
		return ids
	}
	return all
}

// superseded reports whether the write would replace a state that is newer than its version.
func (c *conditional) superseded(s caspaxos.State) bool {
	return !c.r.VersionID.IsZero() && s.Time.Ticks() > c.r.VersionID.Ticks()
}

// dropRejections removes the votes of nodes that rejected the request, and reports whether
// there were any.
func dropRejections(v *caspaxos.Votes) (refused bool) {
	for id, a := range v.Responses {
		if !a.Done {
			refused = true
			delete(v.Responses, id)
		}
	}
	return refused
}

func unavailable() Result { return Result{Status: http.StatusServiceUnavailable} }

func conflictResult() Result {
	return Result{Status: http.StatusConflict, Header: http.Header{swift.BackendCondition: {ConditionConflict}}}
}

func verdictResult(v caspaxos.Verdict, s caspaxos.State) Result {
	switch {
	case v == caspaxos.Indeterminate:
		rare.ConditionUnsure.Hit()
		return conflictResult()
	case v == caspaxos.NoQuorum:
		return unavailable()
	case !s.Exists:
		return Result{Status: http.StatusNotFound}
	}
	return Result{Status: http.StatusPreconditionFailed}
}

// tally counts the outcomes of a write on the nodes that promised its ballot.
type tally struct {
	voters    int // nodes in the voter configuration that stored the write
	stored    int // nodes that stored the write
	unknown   int // nodes whose outcome is unknown
	rejection Result
}

func (o *tally) add(a *Result, isVoter bool) {
	switch {
	case a == nil || a.Status >= 500:
		o.unknown++
	case a.Status/100 == 2:
		o.stored++
		if isVoter {
			o.voters++
		}
	case o.rejection.Status == 0 || o.rejection.Status == http.StatusConflict:
		o.rejection = *a
	}
}

// result returns the result for the client. final is false if rereading the state may yield a
// more specific status than 409.
func (o *tally) result(quorum int, success Result) (a Result, final bool) {
	switch {
	case o.voters >= quorum:
		return success, true
	case o.stored+o.unknown > 0:
		rare.ConditionUnknown.Hit()
		return unavailable(), true
	case o.rejection.Status != 0 && o.rejection.Status != http.StatusConflict:
		return o.rejection, true // the nodes rejected the content of the write
	}
	return conflictResult(), false
}
