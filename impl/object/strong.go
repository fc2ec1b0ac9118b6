package object

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"apus/impl/assert"
	"apus/impl/client/metaupdate"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/object/ssync"
	"apus/impl/perturb"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file serves the requests of strongly consistent policies; see package quorum.

// votePower returns the partition power in a request for a vote, or false if it asks for none.
func (c *call) votePower() (int, bool) {
	v, ok := c.Header[quorum.Header]
	if !ok || c.obj == nil {
		return 0, false
	}
	power, err := strconv.Atoi(v[0])
	return power, err == nil && power >= 0 && power <= maxPartPower
}

// stateOf describes the result of opening the object. It returns an error unless the state is known.
func stateOf(f *diskfile.File, err error) (quorum.State, error) {
	var m *diskfile.Missing
	switch {
	case errors.As(err, &m):
		return quorum.State{Data: m.Timestamp, Meta: m.Newest(), Type: m.Timestamp, Deleted: true}, nil
	case err != nil:
		return quorum.State{}, err
	}
	return quorum.State{
		Data: f.DataTimestamp, Meta: f.Timestamp(), Type: f.ContentTypeTimestamp(), Digest: objectETag(f.Metadata),
		Commit:    metaupdate.IsCommit(f.Metadata[metaupdate.PhaseHeader], f.Timestamp()),
		Tentative: metaupdate.IsTentative(f.Metadata[metaupdate.PhaseHeader], f.Timestamp()),
	}, nil
}

func (c *call) hasExpired(f *diskfile.File) bool {
	at := f.Metadata.DeleteAt()
	return at != 0 && at <= c.time.Ticks()/swift.TicksPerSecond
}

// voteOn returns the vote on a state. f is its file, or nil if that is a tombstone or has just been written.
func (c *call) voteOn(f *diskfile.File, s quorum.State, m caspaxos.Membership, p caspaxos.Promise) quorum.Vote {
	v := quorum.Vote{State: s, Promised: p.Ballot, Doubt: p.InDoubt(s.Data)}
	v.Reclaimable = s.Deleted && !s.Data.IsZero() && c.dev.Reclaimable(s.Data)
	v.Expired = f != nil && c.boolHeader(quorum.OverwriteHeader) && c.hasExpired(f)
	if v.Doubt {
		v.Acceptors = quorum.JoinIDs(p.Acceptors)
	}
	if m.Floor.After(p.Ballot) { // the floor stands for the promises that the device has forgotten
		writes := c.Method == http.MethodPut || c.Method == http.MethodDelete
		v.Promised, v.Doubt = m.Floor, v.Doubt || writes && m.Floor.After(s.Data)
	}
	if hasRecovered(f, s, p) {
		v.Config = quorum.ConfigOf(m)
	} else if c.Method == http.MethodHead && c.boolHeader(quorum.OverwriteHeader) { // it abstains, but tells a write what to exceed
		v.LostIn = quorum.ConfigOf(m)
		v.Promised = slices.MaxFunc([]swift.Timestamp{v.Promised, p.Lost, p.LostMetadata}, swift.Timestamp.Compare)
	}
	assert.That(!v.Promised.Before(p.Ballot) && !v.Promised.Before(m.Floor), "a vote reports the highest promise")
	return v
}

// hasRecovered reports whether a device has again whatever data and metadata of an object it has lost. Only then does its vote count.
func hasRecovered(f *diskfile.File, s quorum.State, p caspaxos.Promise) bool {
	hasData, hasMetadata := !s.Data.Before(p.Lost), s.Deleted || !s.Meta.Before(p.LostMetadata)
	return hasData && hasMetadata && restores(f, p.LostMetadata)
}

// openVoting opens the object even if it has expired. The file is nil if the vote says that there is none.
//
// The device must have been a voter before it read the object, which a new voter has only by then. The
// membership is read afterwards too, because the object may have been quarantined, or a ballot promised,
// in between. That also serves as the earlier read of later requests.
func (c *call) openVoting(power int, opt diskfile.OpenOptions) (*diskfile.File, quorum.Vote, error) {
	key := voterKey{c.dev.Name, c.policy.Index, power, c.part}
	opt.Expired = true
	before, _ := c.s.joined.Load(key)
	before = perturb.Choose(perturb.VoterForgotten, before, nil)
	for repeated := false; ; repeated = true {
		if err := c.obj.MergeOtherPowers(power); err != nil {
			return nil, quorum.Vote{}, err
		}
		f, err := c.openVerified(opt)
		s, err := stateOf(f, err)
		if err != nil {
			return nil, quorum.Vote{}, err
		}
		m, promise, err := c.obj.Voter(power)
		changed := err == nil && m.Joined && before != joinedAs{m.Incarnation, m.Config.Epoch, m.Power}
		if changed {
			before, m.Joined = joinedAs{m.Incarnation, m.Config.Epoch, m.Power}, false
			if m.Power == power { // otherwise the key stands for two halves, which join separately
				c.s.joined.Store(key, before)
			}
		}
		if err == nil && (repeated || !c.adoptAfterLoss(f, promise.LostMetadata) && !changed) {
			c.membership = m
			return f, c.voteOn(f, s, m, promise), nil
		}
		if f != nil {
			f.Close()
		}
		if err != nil {
			return nil, quorum.Vote{}, err
		}
	}
}

// refuseLostTimestamp refuses a write of an atomic update that quarantined metadata would have refused. That
// may have been the claim or abort of another proxy, and both would win.
func (c *call) refuseLostTimestamp(f *diskfile.File) *web.Response {
	power, votes := c.votePower()
	write := c.Header.Get(metaupdate.PhaseHeader)
	if !votes || write == "" || !c.boolHeader(metaupdate.ExclusiveHeader) {
		return nil
	}
	switch _, promise, err := c.obj.Voter(power); {
	case err != nil:
		return c.errorResponse(err)
	case promise.LostMetadata == c.time, !metaupdate.Restores(write, c.time, promise.LostMetadata):
		return conflict(f.Timestamp())
	}
	return nil
}

// voterKey and joinedAs are the key and value of Server.joined.
type (
	voterKey struct {
		device        string
		policy, power int
		partition     uint32
	}
	joinedAs struct {
		incarnation string
		epoch       int64
		power       int
	}
)

// getVoting is get for a request that asks for a vote.
func (c *call) getVoting(power int, opt diskfile.OpenOptions) *web.Response {
	f, v, err := c.openVoting(power, opt)
	if err != nil {
		return c.errorResponse(err)
	}
	var resp *web.Response
	switch {
	case f == nil && c.boolHeader(quorum.OnlyHeader):
		resp = web.Empty(http.StatusNoContent)
	case f == nil:
		resp = c.openErrorResponse(&diskfile.Missing{Timestamp: v.Data})
	case c.boolHeader(quorum.OnlyHeader):
		f.Close()
		resp = web.Empty(http.StatusNoContent)
	case !opt.Expired && c.hasExpired(f):
		f.Close()
		resp = c.openErrorResponse(&diskfile.Missing{Timestamp: f.Timestamp()})
	default:
		if resp, err = c.serveFile(f); err != nil { // without a vote: the object may have been quarantined
			return c.openErrorResponse(err)
		}
	}
	resp.Header.Set(quorum.Header, v.String())
	quorum.NameVoters(resp.Header, c.membership)
	return resp
}

// addVote adds the device's vote to the response to a write. The membership is read after the write, so a
// device that then moves to another configuration passes the write on to its new voters.
func (c *call) addVote(power int, resp *web.Response) {
	if votes := c.rowVotes.String(); votes != "" {
		resp.Header.Set(quorum.RowsHeader, votes)
	}
	switch s := resp.Status; {
	case s == http.StatusCreated && c.policy.EC == nil, // the commit of a fragment also succeeds if it is superseded
		s == http.StatusNoContent && c.Method == http.MethodDelete:
		written := quorum.State{Data: c.time, Meta: c.time, Type: c.time, Deleted: c.Method == http.MethodDelete}
		if m, promise, err := c.obj.Voter(power); err == nil {
			resp.Header.Set(quorum.Header, c.voteOn(nil, written, m, promise).String())
		}
	case resp.OK(), s == http.StatusNotFound, s == http.StatusConflict:
		if f, v, err := c.openVoting(power, diskfile.OpenOptions{Now: c.time}); err == nil {
			if c.Method == http.MethodDelete && v.Data.IsZero() && c.dev.Reclaimable(c.time) { // its tombstone was reclaimed at once
				v.State, v.Reclaimable = quorum.State{Data: c.time, Meta: c.time, Type: c.time, Deleted: true}, true
			}
			if resp.Header.Set(quorum.Header, v.String()); f != nil {
				f.Close()
			}
		}
	}
}

// rowVotes collects the votes of the container servers that have stored a request's row.
type rowVotes struct {
	mu    sync.Mutex
	votes []string
}

func (r *rowVotes) add(replica string, h http.Header) {
	if v, ok := quorum.Parse(h); ok && v.Config != "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.votes = append(r.votes, quorum.RowVote(replica, v))
	}
}

func (r *rowVotes) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.votes, " ")
}

// sendRow sends the row of the object's current state, unless that is older than the request.
func (c *call) sendRow(context.Context) *web.Response {
	f, err := c.obj.Open(diskfile.OpenOptions{Expired: true})
	s, err := stateOf(f, err)
	if err != nil {
		return c.errorResponse(err)
	}
	op, row := http.MethodDelete, map[string]string{"X-Timestamp": s.Data.Internal()}
	if !s.Deleted {
		f.Close()
		listed := listedType(f, timestampedType{f.Metadata[diskfile.KeyContentType], s.Type})
		op, row = http.MethodPut, c.postRow(f, diskfile.Metadata{diskfile.KeyTimestamp: s.Meta.Internal()}, s.Type, listed)
	}
	if s.Meta.Before(c.time) || s.Deleted && s.Data.Before(c.time) {
		return conflict(s.Meta)
	}
	updates := c.containerUpdates(op, row)
	for i := range updates {
		updates[i].mustWait = true
	}
	if err := c.s.sendUntil(updates, func() bool { return quorum.RowIsStable([]string{c.rowVotes.String()}) }); err != nil {
		return c.errorResponse(err)
	}
	return web.Empty(http.StatusOK)
}

func (c *call) export(context.Context) *web.Response {
	has, _ := swift.ParseTimestamp(c.Header.Get(quorum.HasDataHeader)) // zero if the header is missing
	x, err := ssync.Export(c.obj, has, c.Header.Get(quorum.FragmentHeader))
	if err != nil {
		return c.errorResponse(err)
	}
	h := http.Header{}
	if x.Omitted != nil {
		h.Set(quorum.OffsetHeader, strconv.Itoa(x.Offset))
		h.Set(swift.BackendDataTimestamp, x.Omitted[diskfile.KeyTimestamp])
		h.Set(diskfile.KeyObjectETag, x.Omitted[diskfile.KeyObjectETag])
	}
	return &web.Response{Status: http.StatusOK, Header: h, Body: web.Track("export "+c.Path, x.Body), ContentLength: x.Length}
}

func (c *call) importState(ctx context.Context) *web.Response {
	apply := func(ctx context.Context, req *web.Request) *web.Response {
		swift.UseReserve(req.Header, swift.HalfReserve)                           // a read is waiting
		if req.ContentLength == 0 || c.obj.Path.Account == swift.RecordsAccount { // deleting a version reads links and records
			swift.UseReserve(req.Header, swift.CommittedReserve)
		}
		return c.s.Serve(ctx, req)
	}
	r := &ssync.Receiver{Device: c.dev, Policy: c.policy, Partition: c.part, NextPartPower: c.nextPower, Apply: apply}
	if err := r.Import(ctx, c.Request); err != nil {
		return web.Plain(http.StatusUnprocessableEntity, "%v", err)
	}
	return web.Empty(http.StatusOK)
}

// confirm makes the fragment of a write durable that is durable on another node.
func (c *call) confirm(context.Context) *web.Response {
	at, err := swift.ParseTimestamp(c.Header.Get(swift.BackendDataTimestamp))
	if err != nil || c.policy.EC == nil {
		return web.Plain(http.StatusBadRequest, "%s needs an erasure-coded policy and %s", c.Method, swift.BackendDataTimestamp)
	}
	index, err := fragmentNumber(quorum.FragmentHeader, c.Header.Get(quorum.FragmentHeader), c.policy.EC.Unique())
	if err != nil {
		return web.Plain(http.StatusBadRequest, "%v", err)
	}
	f, err := c.obj.Open(diskfile.OpenOptions{Expired: true, Prefs: diskfile.FragmentPrefs{Unconfirmed: true, Prefer: []diskfile.Preference{{Timestamp: at}}}})
	if err != nil {
		return c.openErrorResponse(err)
	}
	f.Close()
	if f.DataTimestamp != at || objectETag(f.Metadata) != c.Header.Get(diskfile.KeyObjectETag) {
		return web.NewResponse(http.StatusNotFound)
	}
	if f.Durable() != at {
		if err := c.obj.Confirm(at, index); err != nil {
			return c.openErrorResponse(err)
		}
	}
	return web.Empty(http.StatusOK)
}
