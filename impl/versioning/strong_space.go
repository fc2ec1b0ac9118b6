package versioning

import (
	"context"
	"errors"
	"slices"
	"sync"

	"apus/impl/assert"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// A committed effect that does not fit on the disks would block its key. Small effects therefore use the disks' reserve, and
// a copy gets its space before the commit: object servers allocate the size of a PUT before they ask for its body.

// reserveFor returns how much of the disks' reserved space an operation may use up to its commit, as a value of
// swift.BackendUseReserve. Deletions may use it, so that they work on full disks.
func reserveFor(kind decision.Kind) string {
	switch kind {
	case decision.Remove, decision.Repair, decision.Abandon:
		return swift.WholeReserve
	case decision.Delete: // a delete marker frees nothing
		return swift.HalfReserve
	}
	return ""
}

// heldCopy is the PUT of a copy whose body is withheld until its effect has been committed.
type heldCopy struct {
	web.Reader
	effect decision.Effect
	// await is called before each read. It reports whether the effect has been committed.
	await     func() bool
	committed chan bool
	put       panics.WaitGroup
	err       error
}

var errNotCommitted = swift.E("versioning.copy", "", swift.Unavailable, errors.New("the write has not been committed"))

func (c *heldCopy) Read(p []byte) (int, error) {
	if !c.await() {
		return 0, errNotCommitted
	}
	return c.Reader.Read(p)
}

// wait returns the result of the PUT.
func (c *heldCopy) wait() error {
	c.put.Wait()
	return c.err
}

// holdCopies allocates the disk space for the effects that copy data, by calling holdCopy for each. A write whose
// copies do not fit is thus refused before its commit. The caller must call dropCopies.
func (s *strongRequest) holdCopies(ctx context.Context, effects []decision.Effect) error {
	assert.That(len(s.held) == 0, "the copies of an earlier attempt have been aborted")
	for _, e := range effects {
		if !e.Copies() {
			continue
		}
		assert.That(s.txn.Reserve != swift.WholeReserve, "a write that may use the whole reserve copies no data", e.Action)
		// These two errors mean that the effect will store nothing.
		if err := s.holdCopy(ctx, e); err != nil && !errors.Is(err, record.ErrVoid) && !errors.Is(err, record.ErrFinished) {
			return err
		}
	}
	return nil
}

// holdCopy starts the PUT of a copy, but withholds its body until releaseCopy or dropCopies is called. It returns when
// the proxy app asks for the body, by which time the object servers have allocated the space, or when the copy has
// ended.
func (s *strongRequest) holdCopy(ctx context.Context, e decision.Effect) error {
	asked, ended := make(chan struct{}), make(chan struct{})
	c := &heldCopy{effect: e, committed: make(chan bool, 1)}
	c.await = sync.OnceValue(func() bool { close(asked); return <-c.committed })
	c.put.Go(func() {
		defer close(ended)
		c.err = s.copy(ctx, e, func(ctx context.Context, put *web.Request, at swift.Timestamp) error {
			if put.ContentLength == 0 { // nothing could hold it back
				return nil
			}
			c.Reader, put.Body = put.Body, c
			swift.UseReserve(put.Header, s.txn.Reserve)
			return s.send(ctx, put, at)
		})
	})
	select {
	case <-asked:
		s.held = append(s.held, c)
		return nil
	case <-ended:
		return c.wait()
	}
}

// releaseCopy lets the held copy of a committed effect proceed, and returns it. It returns nil if there is none.
func (s *strongRequest) releaseCopy(e decision.Effect) *heldCopy {
	i := slices.IndexFunc(s.held, func(c *heldCopy) bool { return c.effect.Equal(e) })
	if i < 0 {
		if !s.txn.Committed() { // another write has committed first, and may need the space
			s.dropCopies()
		}
		return nil
	}
	c := s.held[i]
	s.held = slices.Delete(s.held, i, i+1)
	c.committed <- true
	return c
}

// dropCopies aborts the held copies.
func (s *strongRequest) dropCopies() {
	for _, c := range s.held {
		c.committed <- false
	}
	for _, c := range s.held {
		c.put.Wait()
	}
	s.held = nil
}
