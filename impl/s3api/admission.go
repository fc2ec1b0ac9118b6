package s3api

import (
	"context"
	"sync"
	"time"
)

// A DeleteObjects request needs several times the size of its document in memory, and a policy may let
// anonymous clients send one. A proxy therefore admits few large documents at a time. Every slot is leased
// and every wait is bounded, so slow clients can delay other large documents but cannot block them.
const (
	largeDocument = 256 << 10 // bytes; smaller documents need no slot
	documentSlots = 3

	receiveLease = 250 * time.Millisecond // to receive a document
	processLease = time.Second            // to parse it and to respond
	maxSlotWait  = 5 * time.Second        // after which a request proceeds without a slot
)

// admission is a semaphore whose slots are leased: a slot becomes free when its lease ends, even if its holder is still
// at work.
type admission chan struct{}

// ticket is one request's claim on an admission slot. A nil ticket never waits.
type ticket struct {
	slots   admission
	expiry  *time.Timer // nil without a slot
	release func()
}

// ticketFor returns the ticket for a document of the given length, which is negative if unknown.
func (a admission) ticketFor(length int64) *ticket {
	if 0 <= length && length <= largeDocument {
		return nil
	}
	return &ticket{slots: a}
}

// hold renews the lease of the ticket's slot, or waits for a slot if it has none. After maxSlotWait it returns without
// one.
func (t *ticket) hold(ctx context.Context, lease time.Duration) {
	if t == nil {
		return
	}
	if t.expiry != nil && t.expiry.Stop() {
		t.expiry.Reset(lease)
		return
	}
	wait := time.NewTimer(maxSlotWait)
	defer wait.Stop()
	select {
	case t.slots <- struct{}{}:
		t.release = sync.OnceFunc(func() { <-t.slots })
		t.expiry = time.AfterFunc(lease, t.release)
	case <-wait.C:
	case <-ctx.Done():
	}
}

// close releases the ticket's slot, if it has one.
func (t *ticket) close() {
	if t != nil && t.expiry != nil {
		t.expiry.Stop()
		t.release()
	}
}
