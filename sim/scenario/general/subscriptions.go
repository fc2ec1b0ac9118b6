package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/message"
	ref "apus/sim/reference"
	"apus/sim/scenario/events"
)

// This file gives buckets rules for event notifications, and records their writes. targets.go checks the events.

// subscription is a bucket's rules, and when it gets them.
type subscription struct {
	events.History
	bucket *bucket
	rng    *rand.Rand
	// wanted is the number of rules that the bucket should have by now. It gets the others during the round of writes that follows wait more.
	wanted, wait int
	// begun is when the bucket's case has begun, and isCutOff reports that a proxy has not been able to reach a target since.
	begun    time.Duration
	isCutOff bool
}

// subscribe decides whether a new bucket gets rules, and how the unreliable target fails from now on.
func (b *bucket) subscribe(stream string, isStrong bool) {
	r := b.run
	rng := r.world.Stream("rules of " + stream)
	if r.targets == nil || r.targets.oneIn == 0 {
		return
	} else if r.forgotten.Load() || rng.IntN(r.targets.oneIn) > 0 || !r.world.Part("notification rules in "+b.Name) {
		return
	}
	s := &subscription{bucket: b, rng: rng, wait: rng.IntN(4), begun: r.world.Now()}
	s.Strong, s.CacheTime, s.Rules = isStrong, cacheTime, drawRules(rng)
	s.wanted = pick(rng, len(s.Rules), len(s.Rules), rng.IntN(len(s.Rules)))
	b.subscription, r.targets.atRest = s, false
	r.mu.Lock()
	r.targets.subscriptions = append(r.targets.subscriptions, s)
	r.mu.Unlock()
	r.world.Mark("events: a bucket is subscribed")
	if f := pick(rng, append(events.Faults(), "")...); r.world.Part(fmt.Sprintf("the target %s %s in %s", unreliable, f, b.Name)) {
		r.setTargetFault(f)
	}
	s.disturbReliable()
	b.failLookups(rng)
}

// disturbReliable draws a fault that the reliable target's other events must not suffer from. It lasts until checkDelay has ended.
func (s *subscription) disturbReliable() {
	b, r, hook := s.bucket, s.bucket.run, s.bucket.run.targets.hooks[0]
	switch s.rng.IntN(4) {
	case 0:
		if r.world.Part(fmt.Sprintf("the target %s hangs on one event in %s", reliable, b.Name)) {
			hook.HangOnce(b.Name)
			r.world.Mark("events: a target hangs on one event")
		}
	default:
		what := fmt.Sprintf("the target %s in %s", reliable, b.Name)
		if s.isCutOff = r.mayCutOffProxy(what); s.isCutOff {
			kind := drawCutOff(s.rng)
			hook.CutOffOnce(b.Name, func(sender string) { r.cutOffProxy(kind, sender, hook.Addr, what) })
		}
	}
}

// failLookups may let the lookups of the bucket fail that the proxies make for its events and its replication, until restoreLookups.
func (b *bucket) failLookups(rng *rand.Rand) {
	r := b.run
	if rng.IntN(8) > 0 && r.world.Part("the proxies' own lookups fail in "+b.Name) {
		r.scheduler.FailLookups(b.Name, r.world.Stream("lookups of "+b.Name))
		r.world.Mark("the proxies' own lookups of a bucket fail")
	}
}

func (b *bucket) restoreLookups() { b.run.scheduler.FailLookups(b.Name, nil) }

// drawRules draws one or two rules. Only those with MinIO's shape may overlap.
func drawRules(rng *rand.Rand) []*events.Rule {
	all := []string{"ObjectCreated:*", "ObjectRemoved:*", "ObjectTagging:*", "LifecycleExpiration:*"}
	some := pick(rng, all[:1], all[1:], []string{"ObjectCreated:Put", "ObjectRemoved:DeleteMarkerCreated"}, []string{"ObjectCreated:Copy", "ObjectRemoved:Delete"})
	a := &events.Rule{ID: "first", Target: reliable, MinIO: rng.IntN(2) == 0, Events: all}
	b := &events.Rule{ID: "second", Target: unreliable, MinIO: rng.IntN(2) == 0, Events: all}
	if rng.IntN(2) == 0 {
		a.Target, b.Target = b.Target, a.Target
	}
	switch rng.IntN(8) {
	case 0, 1:
		return []*events.Rule{a}
	case 2, 3:
		a.Prefix, b.Prefix = "d", "a"
	case 4:
		a.Events, b.Events = all[:1], all[1:]
	case 5:
		a.MinIO, b.MinIO, b.Events, b.Suffix = true, true, some, pick(rng, "", "1", "b", "&")
	default:
		a.MinIO, b.MinIO = true, true
	}
	return []*events.Rule{a, b}
}

// beforeWrites stores the rules that are due before a round which changes objects but not the bucket. It returns nil, or
// a client that adds the other rules during the round. s may be nil.
func (s *subscription) beforeWrites(ctx context.Context) (rival func(*message.Client)) {
	if s == nil || s.bucket.run.forgotten.Load() {
		return nil
	}
	if s.Lacks(s.wanted) && s.put(ctx, nil) && !s.Strong {
		time.Sleep(cacheTime)
	}
	if s.wait--; s.wait >= 0 || s.wanted == len(s.Rules) || !s.Lacks(len(s.Rules)) {
		return nil
	}
	s.wanted = len(s.Rules)
	s.bucket.run.world.Mark("events: a rule is added while clients write")
	return func(c *message.Client) { s.put(ctx, c) }
}

// put stores the wanted rules, and reports whether they apply. racer may be nil.
func (s *subscription) put(ctx context.Context, racer *message.Client) (applies bool) {
	b, r := s.bucket, s.bucket.run
	begun := r.world.Now()
	b.putRules(b.Name+"_rules", s.Strong, racer, func(tag string, reachesAll func() bool) {
		s.Subscribe(s.wanted, r.endpoint.Now, func(xml string) bool {
			result := b.PutNotification(ctx, xml, s.rng.IntN(proxies), tag)
			b.note("PutBucketNotificationConfiguration %v, sent at %.3fs → %v", s.Rules[:s.wanted], begun.Seconds(), result)
			isCalm := !b.failedWrite && !b.disrupted && r.outages.health(begun) == ref.Healthy
			isRightlyMissing := result.Status == http.StatusNotFound && b.mayBeDeleted()
			if !result.OK() && !result.Indefinite() && isCalm && !isRightlyMissing {
				b.violate("model/refused", "PutBucketNotificationConfiguration gets %v", result)
			}
			applies = result.OK() && (s.Strong || reachesAll())
			return applies
		})
	})
	return applies
}

// mayBeDeleted reports whether the model allows that the bucket does not exist, as after a race of its creation and deletion.
func (b *bucket) mayBeDeleted() bool {
	return b.checker != nil && slices.ContainsFunc(b.checker.States(), func(s *ref.Bucket) bool { return !s.Exists })
}

// putRules calls send with the tag of a request that stores rules. In an eventual policy, a replica that has missed them could hide them
// until the repair, so it does that only in a healthy cluster. racer may be nil.
func (b *bucket) putRules(tag string, isStrong bool, racer *message.Client, send func(tag string, reachesAll func() bool)) {
	r := b.run
	begun, request := r.world.Now(), r.scheduler.Add(tag)
	defer r.scheduler.Remove(tag)
	reachesAll := func() bool {
		return r.outages.health(begun) == ref.Healthy && !b.disrupted && request.Delays().Replica < r.postQuorumTimeout()
	}
	if racer != nil {
		racer.Begin(request)
	}
	if isStrong || reachesAll() {
		send(tag, reachesAll)
	}
}

// beforeWrites prepares the rules of both kinds for a round which changes objects but not the bucket. It returns nil, or a client that
// stores some during the round.
func (b *bucket) beforeWrites(ctx context.Context, versioned bool) func(*message.Client) {
	rival := b.subscription.beforeWrites(ctx)
	if other := b.replicated.beforeWrites(ctx, versioned, rival == nil); other != nil {
		return other
	}
	return rival
}

// changesObjects reports whether a round writes to some key, and not to the bucket itself.
func changesObjects(rd round) bool {
	writes := writesIn([]round{rd})
	return len(writes) > 0 && !slices.ContainsFunc(writes, func(s *step) bool { return s.Key == "" && s.Kind != ref.DeleteMany })
}

// aimAtQueues moves the faults of some writes to their rows in the queues, whose number for a key selecting returns. If mayAdd is set,
// it also gives the last write a fault, because no later one hides what that has left.
func aimAtQueues(rng *rand.Rand, rounds []round, mayAdd bool, selecting func(key string) int) {
	writes := writesIn(rounds)
	for i, w := range writes {
		queues := selecting(w.Key) // a write stores its open row in each, and then its event
		if queues == 0 || w.Key == "" || w.retried {
			continue
		}
		if isLast := i == len(writes)-1; mayAdd && isLast || w.hasFault() && rng.IntN(2) == 0 {
			w.removeFaults()
			w.faults = []message.Fault{{
				Server: daemon.ContainerServer, Account: swift.EventsAccount, Index: pick(rng, 0, queues, queues, queues), Extent: pick(rng, message.Repeats, message.Rest),
				Effect: pick(rng, message.Fail, message.Fail, message.Fail, message.FailAfter, message.Lose), Replicas: pick(rng, 2, message.All, message.All),
			}}
		}
	}
}

// sending is a write to a subscribed bucket that is in progress.
type sending struct {
	tag, proxy string
}

// beginWrite lets the faults of a request reach its rows in the queues, which have no transaction ID because requests share them.
func (b *bucket) beginWrite(op ref.Op, proxy int, tag string) (end func()) {
	r := b.run
	if b.subscription == nil && b.replicated == nil || op.Kind.Reads() {
		return func() {}
	}
	ip, _, _ := strings.Cut(r.endpoint.Proxies[proxy%len(r.endpoint.Proxies)], ":")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.targets.sending = append(r.targets.sending, sending{tag, ip})
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.targets.sending = slices.DeleteFunc(r.targets.sending, func(s sending) bool { return s.tag == tag })
	}
}

// writerOf returns the tag of the write that may wait for a request to a storage server, or "". A write stores rows in a
// queue, and reads the status of its target.
func (r *run) writerOf(kind daemon.Kind, req *web.Request) string {
	awaited := req.Method == "UPDATE" || req.Method == "GET" && kind == daemon.ObjectServer
	if !awaited || !strings.Contains(req.Path, "/"+swift.EventsAccount+"/") {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.targets.sending {
		if r.deployment != manual || strings.HasPrefix(req.RemoteAddr, s.proxy+":") {
			return s.tag
		}
	}
	return ""
}

// noteWrite adds a request that has ended to the history of a subscribed bucket.
func (b *bucket) noteWrite(rec *ref.Record, tag string, found events.Presence) {
	if s := b.subscription; s != nil && (!rec.Kind.Reads() || rec.Kind == ref.GetPart) {
		rec.Stored = b.storedAt(rec.Key, tag)
		s.Add(rec, tag, found)
	}
}

// storedAt returns when the first write of a key by a request has reached an object server, or the zero time.
func (b *bucket) storedAt(key, tag string) time.Time {
	l := b.run.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.changes[tag] {
		if c.server == daemon.ObjectServer && c.object.Container == b.Name && c.object.Object == key {
			return b.run.endpoint.Now().Add(c.arrived - b.run.world.Now())
		}
	}
	return time.Time{}
}

// presence returns whether the object or version that a request deletes has existed, if the model is certain of that.
func (e *exchange) presence(rec *ref.Record) events.Presence {
	b := e.bucket
	agree := b.generator.cfg.Strong || !b.disrupted && b.victims == nil && b.run.mode == calm && rec.Health == ref.Healthy
	if b.subscription == nil || rec.Kind != ref.Delete || !e.alone || len(e.records) > 1 || b.unchecked || b.failedWrite || !agree {
		return events.Unknown
	}
	var all []events.Presence
	for _, state := range b.checker.States() {
		switch v, ok := state.Keys[rec.Key].Select(rec.VersionID); {
		case ok && (v.Expires != 0 || v.Marker && rec.VersionID == ""):
			return events.Unknown
		case ok:
			all = append(all, events.Present)
		case slices.ContainsFunc(state.Keys[rec.Key].Versions, func(v ref.Version) bool { return v.ID == "" || v.ID == ref.Null }): // it may have that ID
			return events.Unknown
		default:
			all = append(all, events.Absent)
		}
	}
	if all = slices.Compact(all); len(all) != 1 {
		return events.Unknown
	}
	return all[0]
}
