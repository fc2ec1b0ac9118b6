package replicate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/s3"
	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/replicate/replica"
	"apus/impl/s3/chunks"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// maxListing limits a page of versions, in bytes.
const maxListing = 64 << 20

// listed is a row of a listing of versions.
type listed struct {
	Name   string
	ID     string `json:"stored_id"` // empty for a plain object
	Latest bool   `json:"is_latest"`
}

func (l listed) versionID() string { return cmp.Or(l.ID, journal.NullVersion) }

// mayFollow reports whether the listed version can be newer than the version id. That is always so for an object that was
// stored without versioning, because its row has no ID to compare.
func (l listed) mayFollow(id swift.Timestamp) bool {
	if l.ID == "" {
		return true
	}
	at, _ := swift.ParseTimestamp(l.ID) // zero if it is no timestamp
	return at.After(id)
}

// listVersions reads a page of a bucket's versions from a majority. It is empty if the bucket is gone.
func (s *Service) listVersions(ctx context.Context, base *web.Request, bucket swift.Path, query url.Values) (page []listed, err error) {
	req := base.PreAuthorized(http.MethodGet, "/v1"+bucket.String(), journal.LogSource)
	query["versions"], query["format"] = []string{"true"}, []string{"json"}
	req.SetQuery(query)
	info.RequireMajority(req)
	resp := s.next.Serve(ctx, req)
	text, err := resp.ReadAll(maxListing)
	switch {
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusNoContent:
		return nil, nil
	case !resp.OK():
		return nil, rows.Unexpected(req, resp)
	case err != nil:
		return nil, err
	}
	return page, json.Unmarshal(text, &page)
}

// keysAfter returns the next keys after the key after.Object, from a listing of at most limit versions. The result is
// empty only at the end of the bucket.
func (s *Service) keysAfter(ctx context.Context, after swift.Path, limit int) (keys []string, err error) {
	bucket := swift.Path{Account: after.Account, Container: after.Container}
	page, err := s.listVersions(ctx, s.journal.BaseRequest(), bucket, url.Values{"marker": {after.Object}, "limit": {fmt.Sprint(min(limit, s.listingLimit))}})
	for _, row := range page {
		keys = append(keys, row.Name)
	}
	return slices.Compact(keys), err
}

// sourceKey is a key of a replicated bucket, as one destination sees it.
type sourceKey struct {
	*Service
	*journal.KeyReader
	config *replication.Config
	to     string // the ID of the destination
}

func (s *Service) sourceKey(key swift.Path, bucket *info.ContainerInfo, c *replication.Config, destination string) sourceKey {
	return sourceKey{s, s.journal.NewKeyReader(key, bucket.PolicyIndex), c, destination}
}

// pairedWith returns the replica.Key that copies this key to a destination. It reads the source through the S3 API of
// this process, so its endpoint is only a placeholder.
func (k sourceKey) pairedWith(to *replica.Destination, progress func(int)) replica.Key {
	store := s3.Store{Endpoint: "http://source", Transport: k.localS3(k.Base, k.Key.Account), Clock: k.host.Clock, ReadOnly: true}
	return replica.Key{
		Name: k.Key.Object, From: store.Bucket(k.Key.Container), To: to, Progress: progress, Log: k.host.Log,
		Selected: func(ctx context.Context, after, until swift.Timestamp) ([]replica.Version, error) {
			all, err := k.versions(ctx, after, until)
			return pick(all, func(v version) bool { return !v.Replica && k.selects(v) }), err
		},
	}
}

// version is a version or a delete marker.
type version struct {
	replica.Version
	mark replication.Mark
	tags string
	// isLink reports that it is a symlink or a dynamic large object, whose content can change.
	isLink bool
	// restored reports that it stands for an older version that the Swift API has made current, and has the time of that as its ID.
	restored bool
}

// versionOf builds a version from its ID, its position among the versions of its key, and the header of its HEAD
// response.
func versionOf(id string, at swift.Timestamp, h http.Header) version {
	return version{
		At: at, ID: id, Marker: journal.IsMarker(h), Replica: h.Get(replication.MarkSysmeta) == replication.Replica,
		mark: replication.ParseMark(h.Get(replication.MarkSysmeta)), tags: chunks.Join(h, objectlock.TagsPrefix),
		isLink: h["X-Symlink-Target"] != nil || h["X-Object-Manifest"] != nil,
	}
}

// pick returns the versions that f accepts, except symlinks and dynamic large objects, which are never replicated.
func pick(all []version, f func(version) bool) (picked []replica.Version) {
	for _, v := range all {
		if !v.isLink && f(v) {
			picked = append(picked, v.Version)
		}
	}
	return picked
}

// selects reports whether a version is to be copied to the destination. It is if its mark names the destination, or if a
// matching rule includes existing objects. No mark records the destinations of a delete marker or of a restore, so these
// are also selected if they are newer than the matching rule. A delete marker needs a rule that replicates delete
// markers.
func (k sourceKey) selects(v version) bool {
	switch r := k.config.Rule(k.to, k.Key.Object, v.tags); {
	case v.mark.Has(k.to):
		return true
	case r == nil, v.Marker && !r.Markers:
		return false
	default:
		return r.Existing || (v.Marker || v.restored) && v.At.After(r.Since)
	}
}

// version reads the version or delete marker with an ID. If there is none, v is nil, and isDeleted reports whether a
// tombstone shows that it was deleted.
func (k sourceKey) version(ctx context.Context, id string) (v *version, isDeleted bool, err error) {
	o, err := k.Head(ctx, id)
	if err != nil || !o.Exists && !journal.IsMarker(o.Header) {
		return nil, !o.At.IsZero(), err
	}
	at, err := swift.ParseTimestamp(cmp.Or(o.Header.Get(versioned.StoredIDHeader), id))
	if err != nil { // a plain object
		at = o.At.VersionID()
	}
	return new(versionOf(id, at, o.Header)), false, nil
}

// versions returns the key's versions and delete markers with IDs in the range (after, until], oldest first. If until is
// replica.Latest, a version that the Swift API has restored is included once more; see restored.
func (k sourceKey) versions(ctx context.Context, after, until swift.Timestamp) ([]version, error) {
	all, mayBeRestored, err := k.listedVersions(ctx, after, until)
	if err != nil {
		return nil, err
	}
	if mayBeRestored {
		v, err := k.restored(ctx)
		if err != nil {
			return nil, err
		}
		if v != nil && v.At.After(after) {
			all = append(all, *v)
		}
	}
	slices.SortFunc(all, func(a, b version) int { return a.At.Compare(b.At) })
	return slices.CompactFunc(all, func(a, b version) bool { return a.At == b.At }), nil
}

// listedVersions is the part of versions that the bucket's listing shows. mayBeRestored reports that the newest version
// is not the current one, as after the Swift API has restored an older version.
func (k sourceKey) listedVersions(ctx context.Context, after, until swift.Timestamp) (all []version, mayBeRestored bool, err error) {
	isNewest := until == replica.Latest
	for row, err := range k.listing(ctx, until) {
		if err != nil {
			return nil, false, err
		}
		if isNewest {
			mayBeRestored = !row.Latest
			isNewest = false
		}
		if row.Name != k.Key.Object || !row.mayFollow(after) {
			break
		}
		v, _, err := k.version(ctx, row.versionID())
		if err != nil {
			return nil, false, err
		}
		if v != nil && v.At.After(after) {
			v.Current = row.Latest && !v.Marker
			all = append(all, *v)
		}
	}
	return all, mayBeRestored, nil
}

// listing yields the key's versions up to an ID, newest first, and then those of the keys that it is a prefix of.
// Most callers stop early, so the pages begin small and grow.
func (k sourceKey) listing(ctx context.Context, until swift.Timestamp) iter.Seq2[listed, error] {
	return func(yield func(listed, error) bool) {
		query := url.Values{"prefix": {k.Key.Object}}
		if until != replica.Latest { // with a marker, the listing would skip a plain object
			query.Set("marker", k.Key.Object)
			query.Set("version_marker", swift.NewTimestamp(until.Ticks()+1, 0).Internal())
		}
		for limit := 10; ; limit = min(10*limit, pageSize) {
			query.Set("limit", strconv.Itoa(min(limit, k.listingLimit)))
			page, err := k.listVersions(ctx, k.Base, k.Key.Parent(), query)
			if err != nil {
				yield(listed{}, err)
				return
			}
			if len(page) == 0 {
				return
			}
			for _, row := range page {
				if !yield(row, nil) {
					return
				}
			}
			last := page[len(page)-1]
			query.Set("marker", last.Name)
			query.Set("version_marker", last.versionID())
		}
	}
}

// restored detects that a PUT with version-id in the Swift API has made an older version current. S3 has no such
// operation, so the destination gets the content as a new version. restored returns that version, with At set to the time
// of the PUT, or nil if the current version was not restored.
func (k sourceKey) restored(ctx context.Context) (*version, error) {
	link, err := k.Head(ctx, "")
	id := cmp.Or(link.Header.Get(versioned.StoredIDHeader), link.Header.Get(journal.VersionIDHeader))
	if err != nil || !link.Exists || id == journal.NullVersion || link.At.IsMovedLink() {
		return nil, err
	}
	v, _, err := k.version(ctx, id)
	if v == nil || !link.At.VersionID().After(v.At) {
		return nil, err
	}
	v.At, v.restored = link.At.VersionID(), true
	return v, nil
}

// clockStep is how far a clock may be set back between the beginning of an upload and the choice of its ID.
const clockStep = time.Minute

// versionsOf returns the versions that a task must copy or update. isFinal is false if the task's write may still take
// effect, so that a later call could return other versions.
func (k sourceKey) versionsOf(ctx context.Context, t task) (wanted []replica.Version, isFinal bool, err error) {
	switch {
	case t.Kind == copyRestored:
		v, err := k.restored(ctx)
		if v != nil && !v.isLink {
			wanted = []replica.Version{v.Version}
		}
		return wanted, !t.Open, err
	case t.Kind == copyAttributes, t.hasVersionID():
		return k.namedVersion(ctx, t)
	}
	return k.searchVersions(ctx, t)
}

// namedVersion is versionsOf for a task that names its version.
func (k sourceKey) namedVersion(ctx context.Context, t task) (wanted []replica.Version, isFinal bool, err error) {
	v, isDeleted, err := k.version(ctx, cmp.Or(t.Version, journal.NullVersion))
	if v == nil { // without a tombstone, it may be on nodes that have not responded
		return nil, isDeleted || !t.hasVersionID(), err
	}
	isWanted := true
	if v.Replica {
		isWanted, err = k.copiesReplicaChanges(ctx)
	}
	if isWanted && !v.isLink {
		wanted = []replica.Version{v.Version}
	}
	return wanted, !t.Open, err
}

// searchVersions is versionsOf for a task without a version ID. It lists the key's versions since the task's write began,
// and picks those that fit the kind of task. An upload is recognized by the start time in its mark. If the task has no
// start time, as after a scan, it picks all versions that the rules select.
func (k sourceKey) searchVersions(ctx context.Context, t task) (wanted []replica.Version, isFinal bool, err error) {
	if _, err := k.Head(ctx, ""); err != nil { // it finishes the key's last write
		return nil, false, err
	}
	after, isWanted := t.begun(), k.selects
	earlier := swift.NewTimestamp(max(0, after.Ticks()-int64(clockStep/time.Second)*swift.TicksPerSecond), 0)
	switch {
	case after.IsZero(): // all that the rules select
	case t.Kind == copyKey:
		after = earlier
		isWanted = func(v version) bool { return !v.Replica && k.selects(v) }
	case t.Kind == copyMarker:
		after = swift.NewTimestamp(after.Ticks()-1, 0)
		isWanted = func(v version) bool { return v.Marker && !v.Replica }
	default:
		after = earlier
		isWanted = func(v version) bool { return v.mark.Begun == t.begun() && !v.restored }
	}
	all, err := k.versions(ctx, after, replica.Latest)
	wanted = pick(all, isWanted)
	foundOwnVersion := t.Kind == copyVersion && len(wanted) > 0
	return wanted, !t.Open || foundOwnVersion, err
}

// copiesReplicaChanges reports whether a rule for the key has ReplicaModifications, so that changes to the tags or the
// lock of a replica are replicated too. It reads the rules again, because k.config may be older than the change.
func (k sourceKey) copiesReplicaChanges(ctx context.Context) (bool, error) {
	_, c, err := k.readRules(ctx, k.Key)
	return err == nil && c.Any(k.to, func(r replication.Rule) bool { return r.Modifications && r.Covers(k.Key.Object) }), err
}
