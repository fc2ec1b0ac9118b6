package reconciler

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"apus/impl/client/backend"
	"apus/impl/db/misplaced"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/swift"
)

// cachedPolicy is the policy of a recent container. Entries of one container are adjacent in the
// queue.
type cachedPolicy struct {
	index int
	since host.Stopwatch
}

const (
	policyAge = 30 * time.Second
	maxCached = 1000
)

// containerPolicy returns a container's correct policy. ok is false without a majority of its
// servers.
func (p *pass) containerPolicy(ctx context.Context, container swift.Path) (index int, ok bool) {
	have, ok := p.policies.Get(container)
	if ok && have.since.Elapsed() < policyAge {
		return have.index, true
	}
	r, err := p.rings.Ring("container")
	if err != nil {
		return 0, false
	}
	have.since = host.StartStopwatch()
	responses, replicas := p.headPrimaries(ctx, r, container, http.Header{})
	if have.index, ok = misplaced.Policy(responses, replicas); !ok {
		return 0, false
	}
	p.policies.Put(container, have, 1, maxCached)
	return have.index, true
}

// headPrimaries sends a HEAD to the primaries of a container or an object, and returns the
// headers of the successful and the 404 responses.
func (p *pass) headPrimaries(ctx context.Context, r *ring.Ring, path swift.Path, header http.Header) (responses []http.Header, replicas int) {
	header.Set("User-Agent", Agent)
	part := r.Partition(p.swift.Hasher.Hash(path))
	nodes := r.Primaries(part)
	all := make([]http.Header, len(nodes))
	var wg panics.WaitGroup
	for i, dev := range nodes {
		wg.Go(func() {
			resp, err := p.nodes.Do(ctx, &backend.Request{
				Method: http.MethodHead, Addr: dev.ReplicationAddr(),
				Path:   "/" + dev.Device + "/" + strconv.FormatUint(uint64(part), 10) + path.String(),
				Header: header.Clone(),
			})
			if err != nil {
				return
			}
			resp.Discard()
			if resp.OK() || resp.Status == http.StatusNotFound {
				all[i] = resp.Header
			}
		})
	}
	wg.Wait()
	for _, h := range all {
		if h != nil {
			responses = append(responses, h)
		}
	}
	return responses, len(nodes)
}

// canMove reports whether objects may be moved from and to a policy. It must exist and not be
// in a partition power increase, during which an object may be in either of two places.
func (p *pass) canMove(index int) bool {
	pol := p.swift.Policies.ByIndex(index)
	if pol == nil {
		return false
	}
	r, err := p.rings.Ring(pol.RingName())
	return err == nil && r.Info().NextPartPower == 0
}
