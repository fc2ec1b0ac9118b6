package expirer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/client/internalclient"
	"apus/impl/host"
	"apus/impl/lib/lru"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/queue/expiry"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// replicaState is the state of an object on one node.
type replicaState struct {
	clock    time.Time // the node's time; zero if not reported
	found    bool
	expires  int64           // Unix time; -1 means never
	modified swift.Timestamp // timestamp of the newest write or deletion; zero if there is none
}

// verdict is the action to take for a row.
type verdict int

const (
	remove verdict = iota // delete the object, then the row
	drop                  // delete only the row: a newer write supersedes it
	early                 // the expiration time has not been reached
	unseen                // no node has the write that created the row
)

// decide returns the verdict for a row, given the states on the nodes that responded, and the
// timestamp of the newest state.
func decide(t task, states []replicaState) (v verdict, modified swift.Timestamp) {
	var newest replicaState
	due := 0
	for _, s := range states {
		if s.clock.IsZero() || s.clock.Unix() >= t.at.CeilSeconds() {
			due++
		}
		if s.modified.After(newest.modified) {
			newest = s
		}
	}
	switch {
	case newest.found && newest.expires*swift.TicksPerSecond == t.at.Ticks():
		if due < swift.Majority(len(states)) {
			return early, newest.modified
		}
		return remove, newest.modified
	case newest.modified.After(t.written):
		return drop, newest.modified
	}
	return unseen, newest.modified
}

// prober queries object servers during one pass.
type prober struct {
	*Expirer
	client   *backend.Client
	policies lru.Cache[swift.Path, *policy.Policy] // by container
	mu       struct {
		sync.Mutex
		down map[string]host.Stopwatch // time since each unresponsive node or node/device failed
	}
}

const (
	maxPolicies = 10_000
	// downBackoff is how long an unresponsive node is skipped.
	downBackoff = time.Minute
)

func newProber(x *Expirer) *prober {
	e := &prober{Expirer: x, client: backend.New(x.host.NodeNet(), x.nodes)}
	e.mu.down = map[string]host.Stopwatch{}
	return e
}

func (e *prober) close() { e.client.Close() }

var errNoMajority = errors.New("too few of the object's nodes responded")

// probe queries an object's primaries, and one handoff for each primary that does not respond.
// It fails unless a majority of the primaries respond, because only a majority is sure to
// include a node with every acknowledged write.
func (e *prober) probe(ctx context.Context, object swift.Path) ([]replicaState, error) {
	pol, err := e.policy(ctx, object.Parent())
	if err != nil {
		return nil, err
	}
	r, err := e.rings.Ring(pol.RingName())
	if err != nil {
		return nil, err
	}
	part := r.Partition(e.swift.Hasher.Hash(object))
	primaries := r.Primaries(part)
	results := make([]*replicaState, len(primaries))
	var wg panics.WaitGroup
	for i, dev := range primaries {
		wg.Go(func() { results[i] = e.head(ctx, pol, r, dev, object) })
	}
	wg.Wait()
	var states []replicaState
	for _, s := range results {
		if s != nil {
			states = append(states, *s)
		}
	}
	missing := len(primaries) - len(states)
	if len(states) < swift.Majority(len(primaries)) {
		rare.ExpiredAway.Hit()
		return nil, errNoMajority
	}
	tries := len(primaries)
	for dev := range r.Handoffs(part) {
		if missing == 0 || tries == 0 {
			break
		}
		tries--
		if s := e.head(ctx, pol, r, dev, object); s != nil {
			states = append(states, *s)
			missing--
		}
	}
	assert.That(len(states) <= len(primaries), "a handoff only stands in for a primary that has not responded")
	return states, ctx.Err()
}

// head returns the object's state on one node, or nil if the node does not report it.
func (e *prober) head(ctx context.Context, pol *policy.Policy, r *ring.Ring, dev *ring.Device, object swift.Path) *replicaState {
	addr, part := dev.ReplicationAddr(), r.Partition(e.swift.Hasher.Hash(object))
	if e.isDown(addr) || e.isDown(addr+"/"+dev.Device) {
		return nil
	}
	resp, err := e.client.Do(ctx, &backend.Request{
		Method: http.MethodHead, Addr: addr, Path: "/" + dev.Device + "/" + strconv.FormatUint(uint64(part), 10) + object.String(),
		Header: swift.WithNextPartPower(http.Header{
			"User-Agent": {Agent}, swift.BackendStoragePolicyIndex: {strconv.Itoa(pol.Index)},
			// New servers use the first header, old servers the second.
			swift.BackendOpenExpired: {"true"}, swift.BackendReplication: {"true"},
		}, r.Info().NextPartPower),
	})
	if err != nil {
		e.markDown(addr, dev.Device)
		return nil
	}
	defer resp.Discard()
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return nil
	}
	s := &replicaState{found: resp.OK(), expires: -1}
	s.clock, _ = web.ParseDate(resp.Header.Get("Date"))
	s.modified, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // zero if there is none
	if at, ok := expiry.ParseSeconds(resp.Header.Get("X-Delete-At")); ok {
		s.expires = at
	}
	return s
}

// markDown skips a device that has not responded, and its whole node if a second device has not either.
func (e *prober) markDown(addr, device string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for other, since := range e.mu.down {
		if strings.HasPrefix(other, addr+"/") && other != addr+"/"+device && since.Elapsed() < downBackoff {
			e.mu.down[addr] = host.StartStopwatch()
			break
		}
	}
	e.mu.down[addr+"/"+device] = host.StartStopwatch()
}

func (e *prober) isDown(addr string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	since, ok := e.mu.down[addr]
	return ok && since.Elapsed() < downBackoff
}

// policy returns the storage policy of a container.
func (e *prober) policy(ctx context.Context, container swift.Path) (*policy.Policy, error) {
	pol, ok := e.policies.Get(container)
	if ok {
		return pol, nil
	}
	header, err := e.Expirer.client.Send(ctx, internalclient.Request("HEAD", container), nil)
	if err != nil {
		return nil, err
	}
	text := header.Get(swift.BackendStoragePolicyIndex)
	index, err := strconv.Atoi(text)
	if pol = e.swift.Policies.ByIndex(index); err != nil || pol == nil {
		return nil, fmt.Errorf("%s has the unknown storage policy %q", container, text)
	}
	e.policies.Put(container, pol, 1, maxPolicies)
	return pol, nil
}
