package fanout

import (
	"net/http"
	"slices"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
)

// Giving up an upload costs a copy until replication restores it. A PUT therefore gives up a slow node only
// if another one takes its place, if its server is hung, or if a strong policy can do without a device that is known to be slow.

// AwaitContinue waits until every node has either requested the body or responded, or the others
// have been enough for PostQuorumTimeout. replace, if not nil, is called with the header of each
// node that fails or is slow. A slow node that none has replaced stays live, and may catch up.
func (u *Uploads) AwaitContinue(replace func(http.Header)) error {
	wait := u.f.newPatience()
	defer wait.stop()
	for {
		u.reap(replace)
		u.recordContinues((*Upload).Continued)
		settled := u.all((*Upload).Continued)
		leaders := u.leaders()
		ready := continued(leaders)
		state := insufficient
		if u.suffice(ready) {
			state = doubtful
			settled = len(ready) == len(leaders) || u.all(func(l *Upload) bool { return l.Continued() || l.late() })
		}
		if settled {
			u.keepOnly(u.leaders())
			return nil
		}
		var expired <-chan time.Time
		if len(ready)+len(u.results) > 0 { // otherwise no node is slower than the others
			expired = wait.expired(state)
		}
		select {
		case <-u.events:
		case <-expired:
			wait.stop()
			u.recordContinues(func(*Upload) bool { return true }) // the others take at least as long
			u.hedge(replace, state)
		case <-wait.graceExpired(state == doubtful && u.onlySlowToContinue()):
			wait.graceExpired(false)
			u.hedge(nil, state) // they stay in the upload
		case <-u.ctx.Done():
			return clientGoneError(u.ctx)
		}
	}
}

// recordContinues records, once for each of the selected uploads, how long its node has taken to request the body.
func (u *Uploads) recordContinues(selected func(*Upload) bool) {
	for _, l := range u.live {
		if !l.timed && selected(l) {
			l.timed = true
			u.f.paces.record(l.Node, continueRequest, http.StatusContinue, l.sw)
		}
	}
}

// hedge starts another upload for each one whose node has not requested the body. It hedges a hedge
// only while the other nodes are insufficient.
func (u *Uploads) hedge(begin func(http.Header), state progress) {
	leaders := u.leaders()
	for _, l := range u.live {
		if l.Continued() || l.hedged {
			continue
		}
		l.hedged = true
		if begin != nil && (state == insufficient || slices.Contains(leaders, l)) {
			u.replace(l, begin)
		}
	}
}

// leaders returns the uploads that are to receive the body. These are the best one of each copy and, while those
// do not suffice, primaries that share a copy with another primary.
func (u *Uploads) leaders() []*Upload {
	leaders := u.withoutExtraHandoffs(u.bestOfEachCopy())
	for _, l := range u.live {
		spare := isPrimary(l) && l.Continued() && !slices.Contains(leaders, l)
		if spare && !u.suffice(continued(leaders)) {
			leaders = u.withoutExtraHandoffs(append(leaders, l))
		}
	}
	return leaders
}

// bestOfEachCopy returns one upload for each copy that has no result: a primary that has requested the body, else a
// handoff that has, else the earliest. No node replaces a voter, without which the other primaries may be no quorum.
func (u *Uploads) bestOfEachCopy() []*Upload {
	best := make([]*Upload, 0, len(u.live))
	for _, l := range u.live {
		i := slices.IndexFunc(best, func(o *Upload) bool { return o.copy == l.copy })
		switch {
		case slices.Contains(u.answered, l.copy):
		case i < 0:
			best = append(best, l)
		case slices.Contains(u.nodes.opts.Voters, best[i].Node.ID):
		case l.Continued() && (!best[i].Continued() || best[i].Node.Handoff && isPrimary(l)):
			best[i] = l
		}
	}
	return best
}

// withoutExtraHandoffs removes handoffs, slow ones first, while there are more uploads and results than copies. With
// erasure coding, such a handoff would get a duplicate fragment, which must not count toward the quorum.
func (u *Uploads) withoutExtraHandoffs(uploads []*Upload) []*Upload {
	for _, readyToo := range []bool{false, true} {
		for i := len(uploads) - 1; i >= 0 && len(uploads)+len(u.results) > u.copies; i-- {
			if l := uploads[i]; l.Node.Handoff && (readyToo || !l.Continued()) {
				uploads = slices.Delete(uploads, i, i+1)
			}
		}
	}
	return uploads
}

// continued returns the uploads whose nodes have requested the body.
func continued(uploads []*Upload) []*Upload {
	return slices.DeleteFunc(slices.Clone(uploads), func(l *Upload) bool { return !l.Continued() })
}

// suffice reports whether some uploads and the results are all that the PUT needs.
func (u *Uploads) suffice(uploads []*Upload) bool {
	primaries := 0
	for _, l := range uploads {
		if isPrimary(l) {
			primaries++
		}
	}
	for _, a := range u.results {
		if fromPrimary(a) {
			primaries++
		}
	}
	return len(uploads)+len(u.results) >= u.quorum && primaries >= u.primaries
}

// keepOnly gives up the other uploads. Those go on until their node responds or times out, which tells the limiter
// whether it is hung, but they get no body.
func (u *Uploads) keepOnly(uploads []*Upload) {
	for _, l := range u.live {
		if slices.Contains(uploads, l) {
			continue
		}
		u.hasLosers = true
		u.losers.Go(func() {
			if l.AwaitContinue() {
				l.Abort()
			} else {
				u.recordOutcome(l)
			}
		})
	}
	u.live = uploads
}

// send waits for room in a node's queue until the node timeout has passed on sw. If the PUT can do without
// the node, it probes the server meanwhile, so that a hung one costs only PostQuorumTimeout.
func (u *Uploads) send(l *Upload, c *backend.Chunk, sw host.Stopwatch) error {
	pause := u.f.hedgeDelay() / 4
	for {
		wait := min(pause, u.f.cfg.NodeTimeout-sw.Elapsed())
		if slices.Contains(u.hung, l.Node.addr) && u.canSpare(l) {
			wait = 0
		}
		deadline := make(chan struct{})
		timer := time.AfterFunc(wait, func() { close(deadline) })
		err := l.Send(c, deadline)
		if timer.Stop(); err == nil || l.Done() || wait <= 0 {
			return err
		}
		if u.canSpare(l) && u.f.client.IsHung(u.ctx, l.Node.addr, u.f.hedgeDelay()-pause) {
			u.hung = append(u.hung, l.Node.addr)
		}
	}
}

// sparesSlow reports whether an upload is to a slow device without which the PUT has a quorum. One that
// has voted in the first phase may be needed for that.
func (u *Uploads) sparesSlow(l *Upload) bool {
	if !u.nodes.outvotesSlow() || slices.Contains(u.nodes.opts.Voters, l.Node.ID) {
		return false
	}
	return u.canSpare(l) && u.nodes.lags(l.Node.Device)
}

// maxSlowSend is how long an upload waits for room in the queue of a slow device that has requested the body.
const maxSlowSend = 50 * time.Millisecond

// sendOrLeave gives up the upload to a slow device unless its queue soon has room. That is no error of the node.
func (u *Uploads) sendOrLeave(l *Upload, c *backend.Chunk) {
	wait := minGrace
	if l.Continued() {
		wait = maxSlowSend
	}
	deadline := make(chan struct{})
	timer := time.AfterFunc(wait, func() { close(deadline) })
	defer timer.Stop()
	err := l.Send(c, deadline)
	if err == nil {
		return
	}
	u.live = slices.DeleteFunc(u.live, func(o *Upload) bool { return o == l })
	if l.Done() {
		u.drop(l, err)
		return
	}
	l.Abort()
}

func (u *Uploads) canSpare(l *Upload) bool {
	return u.suffice(slices.DeleteFunc(slices.Clone(u.live), func(o *Upload) bool { return o == l || o.Done() }))
}
