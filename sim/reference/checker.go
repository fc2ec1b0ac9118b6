package reference

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"
)

// Config holds the options of a cluster that change what its clients may expect.
type Config struct {
	MinPartSize    int
	ImmutableParts bool
	// DefaultChecksum is the algorithm for S3 uploads that name none, if there is one.
	DefaultChecksum string
	// S3ACL reports that the option s3_acl is on, so that grants decide about S3 requests.
	S3ACL bool
	// PoliciesInSwift reports that the option policies_in_swift_api is on, so that an Allow counts in the Swift API.
	PoliciesInSwift bool
	// Keystone reports that Keystone gets the signatures that tempauth does not accept.
	Keystone bool
	// VaultGrants are the grants of [Vault].
	VaultGrants Grants
	// Coded reports that the bucket is erasure-coded.
	Coded bool
	// Strong reports that the bucket's policy is strongly consistent. Replicas that differ then show only
	// in the writes that have no definite outcome.
	Strong bool
	// Skew is the largest difference between the clocks of a proxy and a client.
	Skew time.Duration
}

// Checker checks the history of one bucket, which does not exist at first.
type Checker struct {
	Config
	states []*Bucket
	// past holds all states since the cluster last converged. Those from the index agreed on may be on a replica.
	past   []*Bucket
	agreed int
	// doubts holds, for each scope with a write that a majority may lack, where it began in past.
	doubts map[scope]int
	// weak holds the scopes in doubt of which a majority may lack an acknowledged write or row.
	weak    map[scope]bool
	posts   map[string][]int        // by key, the steps that have sent metadata since the replicas last agreed
	updated map[string]bool         // the keys of which a request has changed the metadata or the lock since then
	cache   map[pastFrom]*pastCache // of past
	keys    []string                // of all states so far, sorted
	// diverged reports that a replica may have missed a write, and stale that requests may then see that.
	diverged, stale bool
	// interrupted reports that a write has failed, and may have left work for later requests or daemons.
	interrupted bool
	// partial reports that a replica may have missed the creation of the bucket, and so refuses rows.
	partial bool
	// recreated reports that the bucket has been deleted since the replicas last agreed.
	recreated bool
	// unlisted holds the uploads with a failed part whose row may arrive after the collector has forgotten them.
	unlisted []int
	// promised holds the keys of conditional writes that have met a fault. A replica may be in doubt until the next write.
	promised map[string]bool
	// pendingUpload reports that a failed CreateMultipartUpload may still add its row to the listing.
	pendingUpload bool
	// survivingUploads reports that multipart uploads may have survived a DeleteBucket.
	survivingUploads bool
	// unlistedVersion reports that a failed write may have stored an object or a version that no listing has yet.
	unlistedVersion bool
	// queuedRows holds the steps since the replicas last agreed whose rows may be only in async_pending.
	queuedRows []int
	// minorityRows holds the steps since then whose versions a majority may not list.
	minorityRows []int
	// failedOnMost holds the steps since then that have failed on most nodes, or on all primaries. Only a handoff node may have one.
	failedOnMost []int
	// refusedWrites holds the keys of writes that have not succeeded, and may have archived the null version.
	refusedWrites map[string]bool
	// lastVersionDeletion holds, by key, the last request that has deleted a version.
	lastVersionDeletion map[string]versionDeletion
	// halfDeleted reports that some replicas may have taken a DeleteBucket that has failed. It wins whenever the bucket is empty.
	halfDeleted bool
	// versionsDeleted reports that a failed DeleteBucket may have deleted only the versions container.
	versionsDeleted bool
	// sharded reports that the bucket may have shards. It counts their objects only as the sharders report them.
	sharded bool
	// everDiverged reports that diverged was set before the replicas last agreed.
	everDiverged bool
	// wrote reports that there has been a write since the replicas last agreed.
	wrote bool
	// leases is the time until which a request that has failed may still exclude others.
	leases time.Time
}

type versionDeletion struct {
	step int
	end  time.Time
}

// NewChecker returns a checker for an empty history.
func NewChecker(cfg Config) *Checker {
	c := &Checker{Config: cfg, states: []*Bucket{{}}, promised: map[string]bool{}, refusedWrites: map[string]bool{}, lastVersionDeletion: map[string]versionDeletion{}}
	c.Converged()
	return c
}

// Undefined is the error for a history about whose future nothing is promised. It names the reason.
type Undefined string

func (u Undefined) Error() string { return string(u) }

// maxLease exceeds the five minutes for which a deletion that has failed excludes new locks.
const maxLease = 6 * time.Minute

// Limits of the search.
const (
	maxStates     = 300
	maxViews      = 1_000  // of one read
	maxExecutions = 20_000 // in one round
)

const (
	tooComplex          = Undefined("too many ways to explain a round")
	enabledDuringWrites = Undefined("versioning is enabled during two writes of one key")
)

// ErrSkipped is the error for a round of reads that has too many explanations to be checked.
var ErrSkipped = errors.New("reads with too many explanations")

// Converged records that all replicas agree, and that no request or cached setting is outstanding.
func (c *Checker) Converged() {
	c.everDiverged, c.states = c.everDiverged || c.diverged, settled(c.states)
	c.past, c.agreed, c.doubts, c.weak, c.stale = slices.Clone(c.states), 0, map[scope]int{}, map[scope]bool{}, false
	c.pendingUpload, c.unlistedVersion, c.queuedRows, c.failedOnMost, c.cache = false, false, nil, nil, map[pastFrom]*pastCache{}
	c.diverged, c.interrupted, c.partial, c.recreated, c.wrote, c.posts = false, false, false, false, false, map[string][]int{}
	c.updated, c.minorityRows = map[string]bool{}, nil
}

// Disturbed records that the replicas may differ, although no request has met a fault.
func (c *Checker) Disturbed() { c.diverged, c.stale = true, c.stale || !c.Strong }

// Emptied records that a replica may have lost all its objects and listings.
func (c *Checker) Emptied() {
	if c.Disturbed(); !c.Strong {
		c.past = append(c.past, &Bucket{Settings: c.states[0].Settings})
	}
}

// Sharded records that the bucket may have shards from now on.
func (c *Checker) Sharded() { c.sharded = true }

// States returns the states that the bucket can be in.
func (c *Checker) States() []*Bucket { return c.states }

// IDOf returns the ID of the version that a step wrote, if a response has named it.
func (c *Checker) IDOf(key string, step int) (string, bool) {
	for _, b := range slices.Concat(c.states, c.past) {
		if v, ok := b.Keys[key].find(func(v Version) bool { return v.Step == step && v.ID != "" }); ok {
			return v.ID, true
		}
	}
	return "", false
}

// Check takes a round of requests, all of which began after those of earlier rounds had ended.
// It returns a [*Violation], an [Undefined], [ErrSkipped] or nil. After the first two the checker must not be used.
func (c *Checker) Check(round ...*Record) error {
	if c.enablesDuringWrites(round) {
		return enabledDuringWrites
	}
	locks := slices.DeleteFunc(slices.Clone(round), func(r *Record) bool { return r.Kind != PutSetting || r.Setting != LockSetting })
	unlocked := slices.ContainsFunc(c.states, func(b *Bucket) bool { return !b.Lock })
	if unlocked && len(locks) > 1 && slices.ContainsFunc(round, func(r *Record) bool { return r.Kind == CreateUpload }) {
		return Undefined("an upload is created while two requests enable Object Lock")
	}
	for _, r := range round {
		if r.Result.Status == Malformed {
			return &Violation{Kind: "malformed", Record: r, States: c.states}
		}
		if c.unavailable(r, round) {
			return &Violation{Kind: "unavailable", Record: r, States: c.states}
		}
	}
	for _, r := range round {
		if r.Kind == DeleteBucket && r.Result.OK() && (c.unlistedVersion || c.leavesUpload(round)) {
			return Undefined("a bucket is deleted while the row of a failed write may be pending")
		}
		if r.Kind == DeleteBucket && r.Result.OK() && (slices.ContainsFunc(c.states, c.hasOnlyQueuedRows) || c.queuesRow(round)) {
			return Undefined("a bucket is deleted while the rows of all its objects may be in async_pending")
		}
		if c.usesSurvivingUpload(r) {
			return Undefined("a multipart upload has survived the deletion of its bucket")
		}
		if r.Kind == Delete && r.VersionID != "" && (r.Result.OK() || r.Result.Indefinite()) && c.followsQueuedRow(r) {
			return Undefined("a version is deleted while the row of its predecessor may be in async_pending")
		}
		c.note(r, round)
	}
	s := &search{checker: c, round: round, seen: map[uint64]bool{}}
	for _, b := range c.states {
		s.extend([]*Bucket{b}, round)
	}
	switch {
	case s.undefined == tooComplex && !slices.ContainsFunc(round, func(r *Record) bool { return !r.Kind.Reads() }) && !slices.ContainsFunc(c.states, isUnfinished):
		return ErrSkipped
	case s.undefined != "":
		return s.undefined
	case len(s.states) == 0 && c.dirtyRead(round) != "":
		return c.dirtyRead(round)
	case len(s.states) == 0:
		return s.violation()
	case len(s.states) > maxStates:
		return Undefined("too many possible states")
	}
	if !c.Strong && !c.diverged && len(round) == 1 && round[0].Kind == HeadBucket && round[0].Result.OK() && round[0].Result.Fields[Count] == "0" && !slices.ContainsFunc(s.states, hasKeys) {
		c.halfDeleted = false // it would have won by now
	}
	if c.halfDeleted && slices.ContainsFunc(s.states, isEmpty) {
		s.extend([]*Bucket{{}}, nil)
	}
	c.states, c.past = s.states, append(c.past, distinct(s.visited, c.past)...)
	if !c.diverged && slices.ContainsFunc(round, func(r *Record) bool { return !r.Kind.Reads() }) {
		c.agreed, c.past = len(c.past), append(c.past, c.states...)
	}
	c.forgetOverwritten(round)
	return nil
}

// forgetOverwritten forbids reads of the states that a write in a strong policy has replaced, including those of earlier
// writes that have failed.
func (c *Checker) forgetOverwritten(round []*Record) {
	r, key := round[0], scope{key: round[0].Key}
	replaces := len(round) == 1 && (r.Kind == Put || r.Kind == Delete) && r.VersionID == "" && !r.conditional() && r.Result.OK()
	keepsVersions := func(b *Bucket) bool { return b.Versioning != "" || b.Archive != "" }
	if _, doubtful := c.doubts[key]; doubtful && c.Strong && replaces && !slices.ContainsFunc(c.states, keepsVersions) {
		c.doubts[key], c.past = len(c.past), append(c.past, c.states...)
	}
}

// note records what a request may have left behind, whatever its effect on the state.
func (c *Checker) note(r *Record, round []*Record) {
	if i, known := slices.BinarySearch(c.keys, r.Key); !known && r.Key != "" {
		c.keys = slices.Insert(c.keys, i, r.Key)
	}
	if r.RowQueued && r.Result.OK() && !c.Strong {
		c.queuedRows = append(c.queuedRows, r.Step)
	}
	if r.RowOnMinority && !c.Strong {
		c.minorityRows = append(c.minorityRows, r.Step)
	}
	if (r.Result.Indefinite() && r.Health == Degraded || r.Handoffs) && !r.Kind.Reads() {
		c.failedOnMost = append(c.failedOnMost, r.Step)
	}
	if r.Kind.Updates() {
		c.updated[r.Key] = true
	}
	if r.Kind == Post {
		c.posts[r.Key] = append(c.posts[r.Key], r.Step)
	}
	c.partial = c.partial || (r.Kind == CreateBucket || r.Setting == VersioningSetting || r.Setting == ArchiveSetting || r.Kind == CreateUpload) && r.Health != Healthy
	split := r.Health == Degraded || c.diverged && (len(round) > 1 || r.Health == Impaired) && r.Effect != Discarded // a stale replica can refuse it
	c.halfDeleted = c.halfDeleted && !cancelsDeletion(r, round) || r.Kind == DeleteBucket && r.Result.Indefinite() && split && (c.diverged || slices.ContainsFunc(c.states, isEmpty))
	c.noteStrongDeletion(r, round)
	restored := r.Result.OK() && (r.Kind == DeleteBucket || r.Kind == PutSetting && r.Setting == VersioningSetting)
	c.versionsDeleted = c.versionsDeleted && !restored || r.Kind == DeleteBucket && r.Result.Indefinite() && r.Effect != Discarded && c.states[0].Versioning != "" && !c.Strong
	c.recreated = c.recreated || r.Kind == DeleteBucket && r.Result.OK()
	if r.Kind == UploadPart && r.Result.Indefinite() && r.Health == Degraded {
		c.unlisted = append(c.unlisted, r.Upload)
	}
	stores := r.stores() || r.Key != "" && !r.Kind.Reads() && c.states[0].Versioning != ""
	c.unlistedVersion = c.unlistedVersion || stores && r.Result.Indefinite() && r.Health == Degraded && r.Effect != Discarded
	c.pendingUpload = c.pendingUpload || r.Kind == CreateUpload && r.Result.Indefinite() && r.Health != Healthy
	c.survivingUploads = c.survivingUploads || r.Kind == DeleteBucket && c.mayLeaveUploads(r, round)
	if r.Key != "" && !r.Kind.Reads() && (r.conditional() || r.Kind == Put && r.Result.OK()) {
		c.promised[r.Key] = r.conditional() && (!r.Result.OK() || r.Kind == Delete) && (c.promised[r.Key] || r.Health != Healthy)
	}
	if r.Kind == Delete && r.VersionID != "" {
		c.lastVersionDeletion[r.Key] = versionDeletion{r.Step, r.End}
	}
	if !r.Kind.Reads() && !r.Result.OK() {
		c.refusedWrites[r.Key] = true
	}
	c.wrote = c.wrote || !r.Kind.Reads()
	c.noteDoubts(r)
	c.noteRollback(r, round)
	c.diverged = c.diverged || r.splitsReplicas() || c.competes(r, round)
	c.stale = c.diverged && (!c.Strong || len(c.doubts) > 0)
	c.interrupted = c.interrupted || !r.Kind.Reads() && r.Result.Indefinite()
	if !r.Kind.Reads() && (r.Result.Indefinite() || r.Health != Healthy || r.Interrupted) {
		c.leases = r.End.Add(maxLease)
	}
}

// cancelsDeletion reports whether a request keeps a DeleteBucket that has failed from taking effect. A change of
// versioning does so if all replicas respond, because the deletion would hide the versions.
func cancelsDeletion(r *Record, round []*Record) bool {
	changesVersioning := r.Kind == PutSetting && r.Setting == VersioningSetting && !r.Swift
	return r.Result.OK() && (r.Kind == CreateBucket || changesVersioning && r.Health == Healthy && len(round) == 1)
}

// noteStrongDeletion records whether a DeleteBucket that has failed in a strong policy can still take effect. It cannot once
// a later write has been acknowledged.
func (c *Checker) noteStrongDeletion(r *Record, round []*Record) {
	fails := func(o *Record) bool { return o.Kind == DeleteBucket && o.Result.Indefinite() }
	switch settles := r.stores() || slices.Contains([]Kind{PutSetting, CreateUpload, UploadPart, DeleteBucket}, r.Kind); {
	case !c.Strong:
	case slices.ContainsFunc(round, fails):
		c.halfDeleted = true
	case settles && r.Result.OK():
		c.halfDeleted = false
	}
}

// mayLeaveUploads reports whether a DeleteBucket may have deleted the bucket, but not its uploads.
func (c *Checker) mayLeaveUploads(r *Record, round []*Record) bool {
	if !r.Result.OK() {
		return r.Result.Indefinite() && slices.ContainsFunc(c.states, hasOnlyUploads)
	}
	recreated := slices.ContainsFunc(round, func(o *Record) bool { return o.Kind == CreateBucket && o.Result.Status/100 != 4 })
	hasOpenUpload := func(b *Bucket) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(b.Uploads)), func(u Upload) bool { return u.State == Open || u.Unfinished })
	}
	return c.pendingUpload || (recreated || r.Interrupted || r.Health == Degraded) && slices.ContainsFunc(c.states, hasOpenUpload)
}

// usesSurvivingUpload reports whether a request has succeeded with an upload of an earlier bucket.
func (c *Checker) usesSurvivingUpload(r *Record) bool {
	knows := func(b *Bucket) bool { _, ok := b.Uploads[r.Upload]; return ok }
	return !c.Strong && c.survivingUploads && r.Upload != 0 && r.Result.OK() && !slices.ContainsFunc(c.states, knows)
}

func isEmpty(b *Bucket) bool        { return len(b.Keys) == 0 }
func hasOnlyUploads(b *Bucket) bool { return isEmpty(b) && len(b.Uploads) > 0 }
func hasKeys(b *Bucket) bool        { return !isEmpty(b) }

// isUnfinished reports whether a read may change the state, by finishing a write.
func isUnfinished(b *Bucket) bool {
	return len(b.unapplied) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(b.Keys)), Key.unfinished)
}

// stores reports whether a request stores an object under its key.
func (r *Record) stores() bool {
	return slices.Contains([]Kind{Put, Copy, Complete, PutSLO, PutDLO, PutSymlink}, r.Kind)
}

// leavesUpload reports whether a round that deletes the bucket may leave the object of a failed upload. The proxy undoes that
// only if a majority shows the bucket deleted, which it may not if the bucket lacks replicas or is created again.
func (c *Checker) leavesUpload(round []*Record) bool {
	recreated := slices.ContainsFunc(round, func(r *Record) bool { return r.Kind == CreateBucket && r.Result.OK() })
	return (recreated || c.partial && !c.Strong) && slices.ContainsFunc(round, func(r *Record) bool { return r.Kind == Put && r.Result.Indefinite() })
}

// queuesRow reports whether a round adds an object to an empty bucket without a container server's knowledge.
func (c *Checker) queuesRow(round []*Record) bool {
	return !c.Strong && slices.ContainsFunc(c.states, isEmpty) && slices.ContainsFunc(round, func(r *Record) bool { return r.RowQueued && r.Result.OK() })
}

// followsQueuedRow reports whether the deletion of a version can make one current that no listing has.
func (c *Checker) followsQueuedRow(r *Record) bool {
	return slices.ContainsFunc(c.states, func(b *Bucket) bool {
		v := b.Keys[r.Key].Versions
		return len(v) > 1 && v[0].ID == r.VersionID && slices.Contains(c.queuedRows, v[1].Step)
	})
}

// hasOnlyQueuedRows reports whether a bucket has objects, none of which a container server must know. As in
// Swift, the servers then accept its deletion.
func (c *Checker) hasOnlyQueuedRows(b *Bucket) bool {
	for _, k := range b.Keys {
		if _, listed := k.find(func(v Version) bool { return !slices.Contains(c.queuedRows, v.Step) }); listed {
			return false
		}
	}
	return hasKeys(b)
}

// enablesDuringWrites reports whether a write that has begun without versioning may be overwritten by one that
// has begun with it. Amazon asks clients to wait after enabling versioning for the first time.
func (c *Checker) enablesDuringWrites(round []*Record) bool {
	if c.Strong {
		return false
	}
	if !slices.ContainsFunc(c.states, func(b *Bucket) bool { return b.Versioning != Enabled }) &&
		!slices.ContainsFunc(round, func(r *Record) bool { return r.Setting == VersioningSetting && r.To.Versioning == Suspended }) {
		return false
	}
	writers := map[string]int{}
	for _, r := range round {
		if r.stores() || r.Kind == Delete && r.VersionID == "" {
			writers[r.Key]++
		}
	}
	return slices.ContainsFunc(round, func(r *Record) bool { return r.Setting == VersioningSetting && r.To.Versioning == Enabled }) &&
		slices.ContainsFunc(round, func(r *Record) bool { return writers[r.Key] > 1 })
}

// undoneUpload is the error for a round that has seen an upload which the deletion of its bucket has then undone.
const undoneUpload = Undefined("an upload is read before the deletion of its bucket undoes it")

// dirtyRead returns how the requests of a round can have seen a write that is then refused, or "". See docs/known-issues.md.
func (c *Checker) dirtyRead(round []*Record) Undefined {
	has := func(match func(*Record) bool) bool { return slices.ContainsFunc(round, match) }
	deletesBucket := has(func(o *Record) bool { return o.Kind == DeleteBucket && o.Result.OK() })
	for _, r := range round {
		stores := slices.Contains([]Kind{Put, Copy, Complete}, r.Kind)
		reads := func(o *Record) bool {
			sees := o.Key == r.Key && (o.Kind.Reads() || o.Result.Status == http.StatusPreconditionFailed)
			return o.Result.Status != http.StatusNotFound && (sees || o.Source == r.Key)
		}
		deletesVersion := func(o *Record) bool { return o.Kind == Delete && o.Key == r.Key && o.VersionID != "" }
		switch {
		case r.Kind.Reads() || r.Result.OK():
		case stores && r.Result.Status == http.StatusNotFound && deletesBucket && has(reads):
			return undoneUpload
		case r.conditional() && r.Delayed && !c.Strong && has(deletesVersion): // it has waited in vain for the condition
			return "the deletion of a version makes that of a slow conditional write current until it is refused"
		}
	}
	return ""
}

// noteDoubts records the scopes in which a request may leave a write on a minority of replicas.
func (c *Checker) noteDoubts(r *Record) {
	applied := r.Result.OK() || r.Swift && r.Result.Status == http.StatusNotFound
	weak := !c.Strong && r.Health == Degraded && applied && (r.Key != "" || r.Swift || r.Kind == CreateBucket) && (r.Swift || !r.conditional()) && r.Kind != PutRetention && r.Kind != PutHold
	hidesFailures := r.Kind == DeleteSLO && !r.Swift && r.Health == Degraded
	if r.Kind.Reads() || r.Effect == Discarded || !r.splitsReplicas() || !weak && !hidesFailures && !r.Result.Indefinite() {
		return
	}
	scopes := []scope{{key: r.Key}}
	switch r.Kind {
	case CreateUpload:
		scopes = []scope{{upload: r.Step}}
	case UploadPart, Abort:
		scopes = []scope{{upload: r.Upload}}
	case Complete:
		scopes = append(scopes, scope{upload: r.Upload})
	case ApplyLifecycle, DeleteBucket, DeleteSLO:
		for _, b := range c.states {
			for name := range b.Keys {
				scopes = append(scopes, scope{key: name})
			}
			for step := range b.Uploads {
				scopes = append(scopes, scope{upload: step})
			}
		}
	}
	for _, s := range scopes {
		c.weak[s] = c.weak[s] || r.Health == Degraded
		if _, ok := c.doubts[s]; !ok {
			c.doubts[s], c.past = len(c.past), append(c.past, c.states...)
		}
	}
}

// noteRollback records an upload that may have been stored, and removed again because its bucket was
// being deleted. A replica that has missed the removal still has the object.
func (c *Checker) noteRollback(r *Record, round []*Record) {
	if r.Kind == Put && r.Health != Healthy && !r.Result.OK() && slices.ContainsFunc(round, func(o *Record) bool { return o.Kind == DeleteBucket }) {
		c.past = append(c.past, predict(c.Config, c.states[0], *r, success())) // no response has named its version
	}
}

// unavailable reports whether a request failed although nothing excuses it.
func (c *Checker) unavailable(r *Record, round []*Record) bool {
	if r.Result.Indefinite() && !c.diverged && !c.interrupted && decidesUpload(round) {
		return true
	}
	if !r.Result.Indefinite() || r.Interrupted || r.Delayed || r.Health == Degraded || len(c.doubts) > 0 {
		return false
	}
	if c.races(r, round) {
		return false
	}
	if c.versionsDeleted && r.Key != "" && !r.Kind.Reads() {
		return false // see docs/known-issues.md
	}
	if c.Strong && r.Key != "" && !r.Kind.Reads() && slices.ContainsFunc(round, c.refusesWritesInFlight) {
		return false
	}
	hasNull := func(b *Bucket) bool { _, ok := b.Keys[r.Key].Select(Null); return ok && b.Versioning != "" }
	if (c.Strong || c.recreated || slices.ContainsFunc(c.states, hasNull)) && c.partial && r.Health == Impaired && !r.Kind.Reads() {
		return false // only one replica can take the row
	}
	rival := func(o *Record) bool { return o != r && o.Key == r.Key && !o.Kind.Reads() }
	if c.Strong && (c.promised[r.Key] && r.Health == Impaired || slices.ContainsFunc(round, func(o *Record) bool { return rival(o) && o.conditional() })) {
		return false // a promise to the conditional write leaves the replicas in doubt
	}
	if posts := func(o *Record) bool { return rival(o) && o.Kind == Post }; c.Strong && r.stores() && slices.ContainsFunc(round, posts) {
		return false // the object would get the metadata of the POST
	}
	if c.S3ACL && !r.Swift && (r.Kind.Reads() || r.Source != "") && (c.stale || slices.ContainsFunc(round, rival)) && c.GrantsDiffer(cmp.Or(r.Source, r.Key), round...) {
		return false // one version has authorized the request, and another is read
	}
	if r.Kind == DeleteSLO || c.states[0].Archive != "" && c.stale {
		return false // one error stands for all segments, and for the copy to the archive
	}
	disturbs := func(o *Record) bool {
		return o != r && (o.Kind == DeleteBucket || o.Kind == CreateBucket || o.Interrupted || o.Health != Healthy)
	}
	if slices.ContainsFunc(round, disturbs) {
		return false
	}
	basic := slices.Contains([]Kind{Put, Get, Head, Delete, List}, r.Kind) && !r.conditional() && r.VersionID == "" &&
		!r.Newest // the newest version may be on the failing replica alone
	follows := slices.Contains([]Kind{Get, Head, GetACL, PutACL}, r.Kind) || r.Source != ""
	for _, b := range c.past {
		for _, k := range []Key{b.Keys[r.Key], b.Keys[r.Source]} {
			if _, indirect := k.find(func(v Version) bool { return v.Layout > Multipart }); indirect && follows {
				return false // a segment may be missing, or the target of a symlink changed
			}
			if v, _ := k.Object(); v.Layout == Multipart && c.stale && (r.Part > 0 || r.Range != nil) {
				return false // as in Swift, the manifest is read twice, and the second replica may have an older object
			}
		}
	}
	return basic && (len(round) == 1 || c.newestUploadWins(round)) || !c.diverged && r.Health == Healthy && (basic || len(round) == 1)
}

// refusesWritesInFlight reports whether a request changes a setting for which the writes in progress have been prepared.
func (c *Checker) refusesWritesInFlight(r *Record) bool {
	unversioned := slices.ContainsFunc(c.states, func(b *Bucket) bool { return b.Versioning == "" })
	return r.Kind == PutSetting && (r.Setting == LockSetting || r.Setting == VersioningSetting && unversioned)
}

// distinct returns the states that are neither repeated nor among the known ones.
func distinct(states, known []*Bucket) []*Bucket {
	seen := map[*Bucket]bool{}
	for _, b := range known {
		seen[b] = true
	}
	ids := map[uint64]bool{}
	return slices.DeleteFunc(states, func(b *Bucket) bool {
		repeated := seen[b] || ids[b.fingerprint()]
		if seen[b] = true; !repeated {
			ids[b.fingerprint()] = true
		}
		return repeated
	})
}

// run executes the rule of the operation.
func (x *execution) run() Result {
	got := x.Result
	x.indefinite = got.Indefinite()
	if x.indefinite && (x.Kind.Reads() || x.Effect == Discarded || x.Effect == Unknown && x.maybe()) {
		return unspecified() // it never arrived
	}
	if x.refused() && x.races(x.Record, x.round) && x.maybe() {
		return status(got.Status)
	}
	if x.User == TempURL && got.Status == http.StatusUnauthorized && (x.Interrupted || x.Health == Degraded) {
		return forbidden() // the account's keys could not be read
	}
	if x.User == Forger && x.Keystone && x.Kind == Put && got.Status == http.StatusNotImplemented {
		return status(got.Status) // a form cannot be verified if Keystone withholds the secrets
	}
	busy := got.Code == "OperationAborted" || got.Code == "ConditionalRequestConflict" ||
		x.Strong && x.Swift && x.conditional() && !x.Kind.Reads() && got.Status == http.StatusConflict
	if busy && (x.contended() || x.diverged || x.Start.Before(x.leases)) {
		if s := x.state().Settings; x.conditional() && s.Archive != "" && (x.Kind != Delete || s.Archive == History) && x.maybe() {
			x.archiveCurrent(s) // that precedes the vote
		}
		return conflict()
	}
	if x.Swift && !x.Kind.Reads() && !x.serialized() {
		// Some replicas had a newer write, or one refused a link after its version had been stored.
		keepsVersion := got.Status == http.StatusPreconditionFailed && x.state().Versioning != "" && x.inFlux()
		x.indefinite = x.indefinite || got.Status == http.StatusConflict && x.contended() || keepsVersion
	}
	x.learnRequestedID()
	before := x.state().Keys[x.Key]
	want := rules[x.Kind](x)
	x.leaveUnapplied()
	if x.begun && x.mayLoseUpdate() && x.maybe() {
		x.update(func(b *Bucket) { b.setKey(x.Key, before) })
	}
	if (x.Bulk || x.Kind == DeleteSLO && !x.Async) && x.Swift && want.Status == http.StatusNotFound {
		return success()
	}
	return want
}

var rules = map[Kind]func(*execution) Result{
	CreateBucket: (*execution).createBucket, DeleteBucket: (*execution).deleteBucket, HeadBucket: (*execution).headBucket,
	ListBuckets: (*execution).listBuckets, PutSetting: (*execution).putSetting, GetSetting: (*execution).getSetting,

	Put: (*execution).put, Copy: (*execution).copy, PutSLO: (*execution).put, PutDLO: (*execution).put, PutSymlink: (*execution).put,
	Get: (*execution).get, Head: (*execution).get, Delete: (*execution).delete, Post: (*execution).post,
	Restore: (*execution).restore, DeleteSLO: (*execution).deleteSLO, ListArchive: (*execution).listArchive,
	List: (*execution).list, ListVersions: (*execution).listVersions,

	PutTags: (*execution).putTags, GetTags: (*execution).getTags, PutACL: (*execution).putACL, GetACL: (*execution).getACL,
	PutRetention: (*execution).putLock, PutHold: (*execution).putLock,

	CreateUpload: (*execution).createUpload, UploadPart: (*execution).uploadPart, Complete: (*execution).complete,
	Abort: (*execution).abort, ListParts: (*execution).listParts, ListUploads: (*execution).listUploads,
	GetPart: (*execution).getPart, ListStoredParts: (*execution).listStoredParts,

	ApplyLifecycle: (*execution).applyLifecycle,
}
