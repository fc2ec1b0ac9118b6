package general

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/reference"
	"apus/sim/trace"
)

// bucket is a bucket with its script and its checker.
type bucket struct {
	*driver.Bucket
	run          *run
	generator    *generator
	checker      *reference.Checker
	subscription *subscription // nil unless it gets rules for event notifications
	replicated   *replicated   // nil unless it gets a replication rule
	created      bool          // a request to create it has succeeded
	unchecked    bool          // the model can say no more, but the requests go on
	disturbed    bool          // the replicas may differ, and the checker does not know yet
	deleted      time.Time     // the end of the last DeleteBucket that may have succeeded
	excused      bool          // an object may lack its row
	// sharesParts reports that a manifest has been copied. The collector then keeps all parts of its upload.
	sharesParts bool
	// staleListing reports that the last lifecycle pass may have met an outdated row.
	staleListing bool
	// failedOnMajority holds the keys of writes that have failed on most nodes. One that has stored
	// such a write may have lost power before it updated the container, or was assigned no update.
	failedOnMajority []string
	queuedRows       []string // by key; see noteQueuedRows
	// unqueued holds the keys of failed writes whose expiry time may be missing from the expirer's queue.
	// A lost disk may have had the only row.
	// With erasure coding, the nodes that have stored one may not be those that were to update the queue.
	unqueued    []string
	failedWrite bool          // a write has had no definite outcome
	lastFailure time.Duration // of the last such write
	used        bool          // a request has been sent
	// disrupted reports that a request has met more than the loss of one node, after which later ones may fail; see checkAvailability.
	disrupted bool
	// repeatsWrites reports that the rings change, so that a write may fail once while a node is down.
	repeatsWrites bool
	victims       []string // the nodes or disks that have failed during its requests
	history       []string
	numbers       map[*reference.Record]int // in the timeline
}

// addBucket adds a bucket whose features and script come from the named random stream.
func (r *run) addBucket(stream string) *bucket { return r.addBucketWith(stream, r.features) }

// addBucketWith is like addBucket, but draws the features only if they are nil.
func (r *run) addBucketWith(stream string, features []*feature) *bucket {
	return r.addNamedBucket(fmt.Sprint("bucket", r.cases.count()+len(r.buckets)+1), stream, features)
}

func (r *run) addNamedBucket(name, stream string, features []*feature) *bucket {
	rng, cfg := r.world.Stream(stream), r.model
	policy := pick(rng, pick(rng, r.policies...), r.policies[len(r.policies)-1], pick(rng, r.policies...))
	if r.onlyCoded {
		policy = r.policies[1]
	}
	cfg.Coded, cfg.Strong = policy.EC != nil, policy.Strong
	hasFaults := r.mode == budget || r.mode == beyond
	lossy := hasFaults && rng.IntN(2) == 0
	if features == nil {
		features = r.drawFeatures(rng, lossy)
	}
	if !cfg.Strong && hasFeature(features, suspension) { // the model has no rules for the races between the two APIs over a null version
		features = slices.DeleteFunc(slices.Clone(features), func(f *feature) bool { return f.name == swiftAPI })
	}
	if r.operator != nil {
		features = managedFeatures(features)
	}
	g := newGenerator(rng, cfg, features)
	g.queue, g.racing, g.lossy = g.setUp(), r.mode == calm, lossy
	if lossy && !r.small && !g.has(largeObjects) && !g.has(symlinks) && rng.IntN(2) == 0 {
		g.keys = allKeys()
	}
	if hasFaults && !r.small && !g.has(bucketOperations) { // that feature needs an empty bucket
		g.maxSingleUse = phases * (turnsPerPhase + lateTurns)
	}
	g.limited, g.checksums = []reference.User{reference.Excluded}, true
	if !cfg.S3ACL && slices.Contains(limitedBuckets(), name) {
		g.limited = append(g.limited, reference.Limited)
	}
	r.task.adapt(g)
	b := &bucket{
		Bucket: r.endpoint.Bucket(name, policy.Name), run: r, generator: g,
		checker: reference.NewChecker(cfg), numbers: map[*reference.Record]int{}, repeatsWrites: r.operator != nil,
	}
	if b.unchecked = r.clocksTooWrong; b.unchecked {
		r.world.Mark("not checked: the clock of a proxy is too wrong")
	}
	b.note("storage policy %s, strong consistency = %t, immutable_parts = %t, s3_acl = %t, features %s", policy.Name, cfg.Strong, cfg.ImmutableParts, cfg.S3ACL, featureNames(features))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buckets = append(r.buckets, b)
	return b
}

// drawFeatures draws the features of a bucket, which suit its mode and the operator's task.
func (r *run) drawFeatures(rng *rand.Rand, lossy bool) []*feature {
	favoured := r.task.favours()
	if lossy {
		favoured = append(favoured, swiftAPI, expiry, expiry, mirror, objectLock, versioning, bucketOperations)
	} else if r.mode == calm || r.mode == exhaustive { // their operations have many steps
		favoured = append(favoured, multipart, multipart, versioning, suspension, objectLock, conditions, conditions, bucketOperations)
	}
	features := drawFeatures(rng, favoured...)
	if r.s3ACL {
		return withGrants(rng, features)
	}
	return features
}

func (b *bucket) note(format string, args ...any) {
	b.run.mu.Lock()
	defer b.run.mu.Unlock()
	b.history = append(b.history, fmt.Sprintf("%10.3fs  ", b.run.world.Now().Seconds())+fmt.Sprintf(format, args...))
}

// check passes a round to the checker, and reports its verdict.
func (b *bucket) check(records ...*reference.Record) {
	n := int64(len(records))
	if b.run.count(engine.Workload{Responses: n}); b.unchecked {
		b.run.count(engine.Workload{Unchecked: n})
		return
	}
	if b.disturbed {
		b.checker.Disturbed()
	}
	if slices.Contains(b.run.task.daemons(), daemon.ContainerSharder) {
		b.checker.Sharded()
	}
	err := b.checker.Check(records...)
	b.run.mu.Lock()
	b.run.report.Checks += int64(len(records))
	b.run.mu.Unlock()
	var undefined reference.Undefined
	var v *reference.Violation
	switch {
	case errors.Is(err, reference.ErrSkipped):
		b.run.world.Mark("not checked: " + err.Error())
		b.run.count(engine.Workload{Unchecked: n})
		return
	case errors.As(err, &undefined):
		b.run.world.Mark("not checked further: " + err.Error())
		b.run.count(engine.Workload{Unchecked: n})
	case errors.As(err, &v):
		detail := []string{b.story(), "", "before the last round, the bucket could be:"}
		for _, state := range v.States {
			detail = append(detail, "  "+state.String())
		}
		b.run.addViolation(engine.Violation{
			Check: "model/" + v.Kind, Path: b.Name, At: b.run.world.Now(), Message: b.Name + ": " + v.Error(),
			Detail: strings.Join(detail, "\n"), Ops: []int{b.numbers[v.Record]},
		})
	default:
		return
	}
	b.unchecked = true
}

// story returns the history of the bucket as text.
func (b *bucket) story() string {
	b.run.mu.Lock()
	defer b.run.mu.Unlock()
	return strings.Join(b.history, "\n")
}

// owns reports whether a path is in the bucket, or in a container that belongs to it.
func (b *bucket) owns(path string) bool {
	_, rest, found := strings.Cut(path, b.Name)
	return found && (rest == "" || rest[0] < '0' || rest[0] > '9')
}

// record adds a request to the bucket's history and the run's timeline.
func (b *bucket) record(rec *reference.Record, begun time.Duration, client int, remark string) {
	r := b.run
	r.mu.Lock()
	defer r.mu.Unlock()
	b.history = append(b.history, fmt.Sprintf("%10.3fs  %v%s", begun.Seconds(), rec, remark))
	r.report.Requests++
	b.numbers[rec] = len(r.requests)
	r.requests = append(r.requests, trace.Request{
		Client: client, Path: b.Name, Kind: string(rec.Kind), Status: rec.Result.Status, Indefinite: rec.Result.Indefinite(),
		Start: begun, End: begun + rec.End.Sub(rec.Start), Text: b.Name + " " + rec.String() + remark, Txn: rec.Txn,
		Key: rec.Key, Write: !rec.Kind.Reads(), Tag: fmt.Sprintf("%s_%d_", b.Name, rec.Step),
	})
}

// violate reports a violation in the bucket, with its history, unless the run has failed already. The timeline points to
// the requests that the message quotes.
func (b *bucket) violate(check, format string, args ...any) {
	if b.run.failed() {
		return
	}
	v := engine.Violation{Check: check, Path: b.Name, At: b.run.world.Now(), Message: b.Name + ": " + fmt.Sprintf(format, args...), Detail: b.story()}
	b.run.mu.Lock()
	for rec, number := range b.numbers {
		if slices.Contains(args, any(rec)) || strings.Contains(v.Message, rec.String()) {
			v.Ops = append(v.Ops, number)
		}
	}
	b.run.mu.Unlock()
	slices.Sort(v.Ops)
	b.run.addViolation(v)
}
