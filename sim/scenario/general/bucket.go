package general

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/sim/check"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/trace"
)

// bucket is a bucket with its script and its checker.
type bucket struct {
	*driver.Bucket
	run       *run
	generator *generator
	checker   *reference.Checker
	registers *reference.Registers // may be nil
	created   bool                 // a request to create it has succeeded
	unchecked bool                 // the model can say no more, but the requests go on
	disturbed bool                 // the replicas may differ, and the checker does not know yet
	excused   bool                 // an object may lack its row
	// sharesParts reports that a manifest has been copied. The collector then keeps all parts of its upload.
	sharesParts bool
	// staleListing reports that the last lifecycle pass may have met an outdated row.
	staleListing bool
	// failedOnMajority holds the keys of writes that have failed on most nodes. One that has stored
	// such a write may have lost power before it updated the container, or was assigned no update.
	failedOnMajority []string
	// unqueued holds the keys of failed uploads whose expiry time may be missing from the expirer's queue.
	// With erasure coding, the nodes that have stored one may not be those that were to update the queue.
	unqueued []string
	// lastWrite is the tag of the last write.
	lastWrite string
	traps     map[int]*message.Trap
	history   []string
	numbers   map[*reference.Record]int // in the timeline
}

// addBucket adds a bucket whose features and script come from the named random stream.
func (r *run) addBucket(stream string) *bucket { return r.addBucketWith(stream, r.features) }

// addBucketWith is like addBucket, but draws the features only if they are nil.
func (r *run) addBucketWith(stream string, features []*feature) *bucket {
	rng, cfg := r.world.Stream(stream), r.model
	policy := pick(rng, pick(rng, r.policies...), r.policies[len(r.policies)-1], pick(rng, r.policies...))
	if r.onlyCoded {
		policy = r.policies[1]
	}
	cfg.Coded, cfg.Strong = policy.EC != nil, policy.Strong
	lossy := (r.mode == budget || r.mode == beyond) && rng.IntN(2) == 0
	drawn := features == nil
	if favoured := r.task.favours(); features == nil && lossy {
		features = drawFeatures(rng, append(favoured, swiftAPI, expiry, expiry, expiry, mirror, objectLock, versioning, bucketOperations)...)
	} else if features == nil && (r.mode == calm || r.mode == exhaustive) && rng.IntN(2) == 0 { // their operations have many steps
		features = drawFeatures(rng, append(favoured, multipart, multipart, multipart, versioning, objectLock)...)
	} else if features == nil {
		features = drawFeatures(rng, favoured...)
	}
	if drawn && cfg.S3ACL {
		features = withGrants(rng, features)
	}
	b := &bucket{
		Bucket: r.endpoint.Bucket(fmt.Sprint("bucket", len(r.buckets)+1), policy.Name), run: r,
		generator: newGenerator(rng, cfg, features), checker: reference.NewChecker(cfg),
		traps: map[int]*message.Trap{}, numbers: map[*reference.Record]int{},
	}
	b.generator.queue, b.generator.racing = b.generator.setUp(), r.mode == calm
	switch b.generator.episodes = 2; {
	case lossy:
		b.generator.episodes = 1
	case r.mode == calm:
		b.generator.episodes = 3
	}
	if b.generator.lossy = lossy; lossy && !b.generator.has(largeObjects) && !b.generator.has(symlinks) && rng.IntN(2) == 0 {
		b.generator.keys = allKeys()
	}
	if (r.mode == budget || r.mode == beyond) && !b.generator.has(bucketOperations) { // that feature needs an empty bucket
		b.generator.maxSingleUse = phases * (turnsPerPhase + lateTurns)
	}
	b.generator.limited, b.generator.checksums = []reference.User{reference.Excluded}, true
	if r.mode != exhaustive && !cfg.S3ACL && slices.Contains(limitedBuckets(), b.Name) { // that mode repeats a script on further buckets
		b.generator.limited = append(b.generator.limited, reference.Limited)
	}
	r.task.adapt(b.generator)
	b.registers = newRegisters(b.generator)
	b.note("storage policy %s, strong consistency = %t, immutable_parts = %t, s3_acl = %t", policy.Name, cfg.Strong, cfg.ImmutableParts, cfg.S3ACL)
	r.buckets = append(r.buckets, b)
	return b
}

func (b *bucket) note(format string, args ...any) {
	b.run.mu.Lock()
	defer b.run.mu.Unlock()
	b.history = append(b.history, fmt.Sprintf("%10.3fs  ", b.run.world.Now().Seconds())+fmt.Sprintf(format, args...))
}

// enabled returns the steps of a round that shrinking has left, with the faults that it has left.
func (b *bucket) enabled(rd round) (steps round) {
	for i, s := range rd {
		name := fmt.Sprintf("proxy%d, request %d: %v", s.proxy+1, s.Step, s.Op)
		if i > 0 {
			name += fmt.Sprintf(", overlapping request %d", rd[0].Step)
		}
		on := b.run.world.Part(name + " in " + b.Name)
		if fault := s.describeFault(); fault != "" && !b.run.world.Part(fmt.Sprintf("fault, request %d: %s in %s", s.Step, fault, b.Name)) {
			s.fault, s.client, s.retried = nil, "", false
		}
		if on {
			steps = append(steps, s)
		}
	}
	return steps
}

func (s step) describeFault() string {
	if s.fault == nil {
		return string(s.client)
	}
	text := strings.TrimSuffix(s.fault.String()+", and "+string(s.client), ", and ")
	switch {
	case s.retried && s.attempt == 0:
		return text + ", and so does the next one in each retry"
	case s.holdTimeout > 0:
		return fmt.Sprint(text, ", until ", s.holdTimeout, " after the others begin")
	}
	return text
}

// resolve replaces references to earlier steps by IDs. It reports false if no response has named one
// that suits the request.
func (b *bucket) resolve(op *reference.Op) bool {
	op.Batch = slices.Clone(op.Batch)
	for i := range op.Batch {
		if !b.resolve(&op.Batch[i]) {
			return false
		}
	}
	if op.Version != 0 {
		key := op.Key
		if op.Source != "" {
			key = op.Source
		}
		if op.VersionID, _ = b.checker.IDOf(key, op.Version); op.VersionID == "" {
			return false
		}
		if op.Swift && op.Kind == reference.Delete && op.VersionID == reference.Null { // Swift would delete the current link
			return false
		}
	}
	return op.Upload == 0 || b.UploadID(op.Upload) != ""
}

// Pauses after a round, in which its last sub-requests end.
const (
	settleTime = time.Second
	// abandonedTime is for requests that the proxy may continue after their client has gone.
	abandonedTime = 2 * time.Minute
)

// play sends the steps of a round and checks their responses. It returns those that it has sent.
func (b *bucket) play(ctx context.Context, rd round) (exchanges []*exchange) {
	if b.run.failed() {
		return nil
	}
	for _, s := range rd {
		if !b.resolve(&s.Op) {
			continue
		}
		if s.mayFail() && b.skipReason(s, exchanges) != "" {
			b.run.world.Mark("not sent: a fault that the model could not follow")
			s.fault, s.client, s.retried = nil, "", false
		}
		if reason := b.skipReason(s, exchanges); reason != "" {
			b.run.world.Mark("not sent: " + reason.Error())
		} else {
			exchanges = append(exchanges, b.newExchange(s))
		}
	}
	if len(exchanges) == 0 {
		return nil
	}
	time.Sleep(rd[0].wait)
	begun := b.run.world.Now()
	overlap(ctx, exchanges[0], exchanges[1:])
	pause := settleTime
	if b.generator.racing && b.run.outages.health(begun) == reference.Healthy {
		pause /= 10 // so that writes fall within one second
	}
	var records []*reference.Record
	for _, e := range exchanges {
		if records = append(records, e.records...); e.trap.Target() != "" || e.client != "" {
			pause = max(pause, 2*message.MaxHold)
		}
		if e.records[0].Result.Indefinite() { // the model orders it before later rounds
			pause = max(pause, 2*b.generator.cfg.Skew)
		}
		if e.records[0].Result.Status == 0 || e.records[0].End.Sub(e.records[0].Start) > 10*time.Second {
			pause = abandonedTime
		}
	}
	time.Sleep(pause)
	health := b.run.outages.health(begun)
	for _, e := range exchanges {
		b.run.injector.Clear(e.tag())
		e.classify(health, begun)
		e.checkReplicas(len(exchanges) == 1)
	}
	b.check(records...)
	return exchanges
}

// send plays an operation without faults, and advances the predicted state.
func (b *bucket) send(ctx context.Context, op reference.Op) {
	s := b.generator.number(op)
	b.generator.predict(s.Op)
	b.play(ctx, b.enabled(round{s}))
}

// check passes a round to the checker, and reports its verdict.
func (b *bucket) check(records ...*reference.Record) {
	if b.registers != nil {
		for _, rec := range records {
			b.registers.Add(rec)
		}
	}
	if b.unchecked {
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
		return
	case errors.As(err, &undefined):
		b.run.world.Mark("not checked further: " + err.Error())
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
		Start: begun, End: begun + rec.End.Sub(rec.Start), Text: b.Name + " " + rec.String() + remark,
	})
}

// read sends one request of the checker's own, on a cluster without faults.
func (b *bucket) read(ctx context.Context, op reference.Op) reference.Result {
	return b.readFrom(ctx, b.Bucket, op)
}

func (b *bucket) readFrom(ctx context.Context, from *driver.Bucket, op reference.Op) reference.Result {
	if b.unchecked || b.run.failed() {
		return reference.Result{}
	}
	begun, remark := b.run.world.Now(), ""
	if from != b.Bucket {
		remark = "  [in " + from.Name + "]"
	}
	rec := from.Do(ctx, op, driver.Delivery{Proxy: len(b.history)})[0]
	rec.Synced = from != b.Bucket
	b.record(rec, begun, 0, remark)
	b.check(rec)
	return rec.Result
}

// readBack reads everything that the script may have changed. The responses decide among the
// states that requests without a definite outcome have left.
func (b *bucket) readBack(ctx context.Context) {
	if b.unchecked || len(b.traps) == 0 {
		return
	}
	b.checker.Converged()
	b.disturbed = false
	b.note("the replicas agree")
	g := b.generator
	b.read(ctx, reference.Op{Kind: reference.HeadBucket, Swift: true})
	b.read(ctx, reference.Op{Kind: reference.ListBuckets})
	for _, s := range slices.Sorted(maps.Keys(g.changed)) {
		b.read(ctx, reference.Op{Kind: reference.GetSetting, Setting: s})
	}
	for _, key := range g.usedKeys() {
		b.readKey(ctx, key)
	}
	if p := g.state.Policy; p.Action == reference.ReadObject {
		for _, v := range g.state.Keys[p.Key].Versions {
			b.play(ctx, b.enabled(round{g.number(selecting(reference.Op{Kind: reference.Head, Key: p.Key, User: reference.Guest}, v))}))
		}
	}
	b.read(ctx, reference.Op{Kind: reference.List, Swift: true})
	b.compareViews(ctx)
	if g.has(archive) {
		b.read(ctx, reference.Op{Kind: reference.ListArchive, Swift: true})
	}
	list := b.read(ctx, reference.Op{Kind: reference.ListVersions}).Listing
	rng := b.run.world.Stream(fmt.Sprint("listings of ", b.Name, " ", b.run.phasesEnded))
	for range 2 {
		b.read(ctx, g.listing(rng))
	}
	if g.state.Versioning != "" {
		b.read(ctx, reference.Op{Kind: reference.ListVersions, Swift: true, Query: reference.Query{Page: 2 + rng.IntN(3)}})
	}
	if list != nil {
		for _, e := range list.Entries {
			if !e.Marker && !e.Latest {
				b.read(ctx, reference.Op{Kind: reference.Get, Key: e.Key, VersionID: e.ID})
			}
			if !e.Marker && !e.Latest && g.has(grants) {
				b.read(ctx, reference.Op{Kind: reference.GetACL, Key: e.Key, VersionID: e.ID})
			}
			if !e.Marker && g.has("tags") {
				b.read(ctx, reference.Op{Kind: reference.GetTags, Key: e.Key, VersionID: e.ID})
			}
		}
	}
	if g.has(multipart) && g.has(users) {
		b.readStoredParts(ctx)
	}
	if !g.has(multipart) && !g.has(lifecycle) || b.read(ctx, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Page: 2}}).Listing == nil || b.unchecked {
		return
	}
	b.read(ctx, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Delimiter: "/", Page: 1}})
	uploads := b.checker.States()[0].Uploads
	for _, step := range slices.Sorted(maps.Keys(uploads)) {
		if u := uploads[step]; u.Known && u.State == reference.Open {
			b.read(ctx, reference.Op{Kind: reference.ListParts, Key: u.Key, Upload: step})
		}
	}
}

// readKey reads the current object of a key, as each user whose rights may differ.
func (b *bucket) readKey(ctx context.Context, key string) {
	g := b.generator
	b.read(ctx, reference.Op{Kind: reference.Get, Key: key})
	if b.isMirrored() {
		b.readFrom(ctx, b.Mirror(), reference.Op{Kind: reference.Get, Swift: true, Key: key})
	}
	if g.cfg.S3ACL { // the grants may not let the bucket's owner read it
		b.read(ctx, reference.Op{Kind: reference.Get, Swift: true, Key: key})
		b.read(ctx, reference.Op{Kind: reference.GetACL, Key: key})
	}
	if g.has(users) || g.has(grants) {
		b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Guest})
		b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Anonymous, Swift: true})
	}
}

// compareViews reads an object and the listing in ways for which the model has no rules.
func (b *bucket) compareViews(ctx context.Context) {
	if b.unchecked || b.run.failed() {
		return
	}
	rng, state := b.run.world.Stream(fmt.Sprint("views of ", b.Name, " ", b.run.phasesEnded)), b.checker.States()[0]
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(state.Keys)), func(key string) bool {
		_, exists := state.Keys[key].Object()
		return !exists
	})
	if len(keys) == 0 {
		return
	}
	b.run.report.Checks++
	if err := cmp.Or(b.CompareViews(ctx, pick(rng, keys...), rng.IntN(2) == 0), b.CompareListings(ctx)); err != nil {
		b.run.addProblems([]check.Violation{{Property: "model", Kind: "inconsistent", Path: b.Name, Text: err.Error()}})
	}
}

// copyElsewhere copies some objects to another bucket and deletes the copies. Later reads show whether the daemons spare the originals.
// With shareParts it may copy the manifest of a multipart upload, after which the bucket is not checked for garbage.
func (b *bucket) copyElsewhere(ctx context.Context, shareParts bool) {
	const maxCopies = 3
	if b.unchecked || len(b.traps) == 0 || b.run.failed() {
		return
	}
	rng, copies := b.run.world.Stream("copies of "+b.Name), 0
	for _, key := range b.generator.usedKeys() {
		state, form := b.checker.States()[0], pick(rng, driver.S3Copy, driver.SwiftCopy, driver.SwiftCopy, driver.FreshCopy, driver.ManifestCopy)
		v, exists := state.Keys[key].Object()
		if v.Layout == reference.Symlink && state.Versioning == "" && rng.IntN(2) == 0 {
			form = driver.SymlinkCopy
		} else if form == driver.ManifestCopy && b.generator.has(multipart) && !shareParts {
			form = driver.SwiftCopy
		}
		if !exists || v.Expires != 0 || copies == maxCopies || !b.run.world.Part(fmt.Sprintf("%s of %q to another bucket in %s", form, key, b.Name)) {
			continue
		}
		b.sharesParts = b.sharesParts || form == driver.ManifestCopy && (v.Layout == reference.Multipart || v.Layout == reference.Symlink)
		b.note("%s of %q to another bucket, and the deletion of the copy", form, key)
		copies++
		b.run.report.Checks++
		if err := b.CompareCopy(ctx, key, form); err != nil {
			b.run.addProblems([]check.Violation{{Property: "model", Kind: "inconsistent", Path: b.Name, Text: err.Error()}})
			return
		}
	}
}

// writeOnceMore checks that a bucket works as a healthy one does after the operator's task and the repair.
func (b *bucket) writeOnceMore(ctx context.Context) {
	if b.unchecked || len(b.traps) == 0 {
		return
	}
	g := b.generator
	key := g.keys[len(g.keys)-1]
	for _, op := range []reference.Op{{Kind: reference.Put, Key: key, Size: 20, Swift: g.has(archive)}, {Kind: reference.List}, {Kind: reference.Get, Key: key}} {
		for _, e := range b.play(ctx, b.enabled(round{g.number(op)})) {
			if t, sharded := b.run.task.(*sharding); sharded {
				t.checkRouting(e)
			}
		}
	}
}

// sendWrongDigest sends an empty, a small or a streamed upload with a wrong digest. No fault can then excuse a 5xx.
func (b *bucket) sendWrongDigest(ctx context.Context) {
	if g := b.generator; !b.unchecked && len(b.traps) > 0 {
		b.send(ctx, reference.Op{Kind: reference.Put, Key: g.keys[len(g.keys)-1], Size: pick(g.rng, 0, 0, 1, 5*netBuffer), Swift: g.permitsSwift(), Corrupt: true})
	}
}

// isMirrored reports whether container sync is certainly set up.
func (b *bucket) isMirrored() bool {
	return !slices.ContainsFunc(b.checker.States(), func(s *reference.Bucket) bool { return !s.Mirrored })
}
