package message

import (
	"context"
	"math/rand/v2"

	"apus/impl/client/info"
	"apus/impl/web"
)

// FailLookups lets half of the lookups of a container fail between two filters, where a proxy makes them for work of its own, such
// as events and replication. A later filter's lookup may then succeed. A nil rng ends that.
func (s *Scheduler) FailLookups(container string, rng *rand.Rand) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lookups == nil {
		s.lookups = map[string]*rand.Rand{}
	}
	s.lookups[container] = rng
}

// exemptKey marks a context whose lookups FailLookups spares: that of a client's request, which may wait for a request without its
// transaction ID, and that of a lookup which has passed an outer filter.
type exemptKey struct{}

// screenLookup reports whether a request is a lookup that fails, and otherwise returns its context for the next filter.
func (s *Scheduler) screenLookup(ctx context.Context, req *web.Request) (_ context.Context, fails bool) {
	isOwn := req.Meta.TxnID == ""
	if isOwn && !info.IsLookup(req) || ctx.Value(exemptKey{}) != nil {
		return ctx, false
	}
	return context.WithValue(ctx, exemptKey{}, true), isOwn && s.failsLookup(req)
}

func (s *Scheduler) failsLookup(req *web.Request) bool {
	_, path, _ := req.Swift()
	s.mu.Lock()
	defer s.mu.Unlock()
	rng := s.lookups[path.Container]
	return rng != nil && rng.IntN(2) == 0
}
