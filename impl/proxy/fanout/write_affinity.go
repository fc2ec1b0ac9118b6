package fanout

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
)

// With write affinity, handoffs receive writes although the primaries are available. Only the primaries know
// whether an object has a new lock, and deletions and the expirer read only them. This file therefore makes sure
// that each write is sent to a primary, and there first.

func isPrimary(l *Upload) bool { return !l.Node.Handoff }

func fromPrimary(a Result) bool { return !a.Node.Handoff }

// reservePrimary makes a remote primary the next node, if one copy remains to be placed and no primary has got one.
func (u *Uploads) reservePrimary() {
	if !u.nodes.displaced || slices.ContainsFunc(u.results, fromPrimary) {
		return
	}
	live := slices.DeleteFunc(slices.Clone(u.live), (*Upload).late)
	if len(live)+len(u.results) != u.copies-1 || slices.ContainsFunc(live, isPrimary) {
		return
	}
	u.nodes.mu.Lock()
	defer u.nodes.mu.Unlock()
	slices.SortStableFunc(u.nodes.mu.first, func(a, b *Node) int { return cmp.Compare(min(b.Index, 0), min(a.Index, 0)) })
}

// refusal returns the 403 of a primary, which the handoffs that write affinity has chosen must not outvote.
func (u *Uploads) refusal() (a Result, refused bool) {
	i := slices.IndexFunc(u.results, func(a Result) bool { return fromPrimary(a) && a.Status == http.StatusForbidden })
	if i < 0 || !u.nodes.displaced {
		return Result{}, false
	}
	return u.results[i], true
}

// Commit calls send, which sends the live uploads what the nodes need to store the object. If write affinity has chosen
// handoffs, it calls send for the primaries first, and for the handoffs only if the first to respond does not refuse the write.
func (u *Uploads) Commit(send func()) (a Result, refused bool, err error) {
	if !u.nodes.displaced {
		send()
		return Result{}, false, nil
	}
	if a, refused = u.refusal(); refused {
		abortAll(u.live)
		u.live = nil
		return a, true, nil
	}
	handoffs := slices.DeleteFunc(slices.Clone(u.live), isPrimary)
	u.live = slices.DeleteFunc(u.live, func(l *Upload) bool { return l.Node.Handoff })
	send()
	err = u.Await(nil, func() bool { return len(u.live) == 0 || slices.ContainsFunc(u.results, fromPrimary) }, nil)
	if a, refused = u.refusal(); refused || err != nil {
		abortAll(handoffs)
		return a, refused, err
	}
	primaries := u.live
	u.live = handoffs
	send()
	u.live = append(primaries, u.live...)
	return Result{}, false, nil
}

// firstResponse holds back the extra requests of Each until one of the others has ended.
type firstResponse struct {
	once    sync.Once
	known   chan struct{}
	refused bool
}

func (f *firstResponse) set(a *Result) {
	f.once.Do(func() {
		f.refused = a != nil && a.Status == http.StatusForbidden
		close(f.known)
	})
}

// send makes the i-th request of r. It returns nil if no node responds, or if the request must not be sent.
func (f *firstResponse) send(r *EachRequest, i int, request func() *Result) *Result {
	switch {
	case f == nil:
		return request()
	case i < len(r.Headers)-r.Extra:
		defer f.set(nil) // if the request panics
		a := request()
		f.set(a)
		return a
	}
	if <-f.known; f.refused {
		return nil
	}
	return request()
}
