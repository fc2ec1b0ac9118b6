package multipart

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// References describes the manifests that refer to the parts of an upload.
type References struct {
	// Parts has the names of the parts that a manifest refers to.
	Parts map[string]bool
	// Opaque is set if a manifest of the upload is encrypted and the pipeline has no keys. It may
	// refer to any part.
	Opaque bool
	// Result describes one of these manifests, a tentative one only if there is no other.
	Result Result
	// Written is set if there is such a manifest that is not tentative. A noncurrent version of a
	// conditional write is tentative: its condition may have failed or never been evaluated, and
	// the request that wrote it may still delete it.
	Written bool
	// Committed is set if such a manifest is the current object, or is not tentative and has been
	// superseded by a newer object.
	Committed bool
	// Deleted is set if the manifest that the record describes has a tombstone or was overwritten.
	Deleted bool
	// Gone is like Deleted, but is not set if the overwrite may have left a copy that could not be read.
	// Without it, a manifest that the primaries lack may still be on handoff nodes.
	Gone bool
	// Incomplete is set if a primary node that may have a manifest has not responded, or if the nodes
	// know nothing of a listed version.
	Incomplete bool
	// Archived is set if a manifest is in the container named by X-Versions-Location or
	// X-History-Location, which the bucket's owner can change at any time.
	Archived bool
	// BucketDeleted is set if the bucket does not exist.
	BucketDeleted bool
	// Outlived is set if the bucket in which the upload began has been deleted. Another may have its name.
	Outlived bool

	// copyUnknown is set if the nodes know nothing of the version that the manifest is or would have become.
	copyUnknown bool
}

// Any reports whether a manifest refers to a part.
func (r *References) Any() bool { return len(r.Parts) > 0 || r.Opaque }

// Has reports whether a manifest may refer to the named part.
func (r *References) Has(part string) bool { return r.Parts[part] || r.Opaque }

// Finder searches a key's current object and versions for references to the parts of uploads.
// It is not safe for concurrent use.
type Finder struct {
	*Store

	// owners caches the upload id of each version of one key, or noUpload, which never changes. That
	// makes searches for many uploads to one key linear. Manifests that container sync has written have no id.
	key    swift.Path
	owners map[string]string
}

// noUpload is the owner of a version that is not a manifest. No upload id has a slash.
const noUpload = "/"

// maxClockSkew is how much older a version may appear than the upload that created it.
const maxClockSkew = time.Hour

// Object returns the path of the object that the upload creates.
func (u Upload) Object() swift.Path {
	return swift.Path{Account: u.Account, Container: u.Bucket, Object: u.Key}
}

// version returns the path of a version of the object, as the versioning filter names it.
func (u Upload) version(suffix string) swift.Path {
	return swift.Path{Account: u.Account, Container: versioned.ContainerOf(u.Bucket), Object: versioned.Prefix(u.Key) + suffix}
}

// UploadOf returns the upload with an id whose manifest is an object or a version. Container is unset.
func UploadOf(manifest swift.Path, id string) Upload {
	u := Upload{Account: manifest.Account, Bucket: manifest.Container, Key: manifest.Object, ID: id}
	if bucket, role := objectlock.BucketOf(manifest.Container); role == objectlock.Versions {
		u.Bucket = bucket
		u.Key, _, _ = strings.Cut(strings.TrimPrefix(manifest.Object, swift.Reserved), swift.Reserved)
	}
	return u
}

// search is one call of Find.
type search struct {
	*Finder
	record *Record
	refs   References
	// overwritten is set if the key has a newer write than the manifest, which was not a version then.
	overwritten bool
	// mayBeArchived is set if a version or an archived copy that may be the manifest could not be read.
	mayBeArchived bool
}

// Find returns the references to an upload's parts from the manifests under its key. It reads the current object, then
// the older versions, and then the current object again, because a write in between may have moved a manifest from one
// place to the other.
func (f *Finder) Find(ctx context.Context, r *Record) (*References, error) {
	if f.key != r.Object() {
		f.key, f.owners = r.Object(), map[string]string{}
	}
	if f.FinishWrites != nil {
		if err := f.FinishWrites(ctx, r.Object()); err != nil {
			return nil, err
		}
	}
	s := &search{Finder: f, record: r, refs: References{Parts: map[string]bool{}}}
	if err := s.current(ctx); err != nil {
		return nil, err
	}
	err := s.noncurrent(ctx)
	if err == nil {
		err = s.current(ctx)
	}
	s.refs.Gone = s.refs.Deleted || s.overwritten && !s.mayBeArchived
	s.refs.Deleted = s.refs.Deleted || s.overwritten
	s.refs.Incomplete = s.refs.Incomplete || s.mayBeArchived
	return &s.refs, err
}

// noncurrent searches wherever the bucket keeps earlier objects: its versions container, and the archive of legacy versioning.
func (s *search) noncurrent(ctx context.Context) error {
	bucket, exists, err := s.Head(ctx, s.record.Object().Parent())
	if err != nil {
		return err
	}
	s.refs.BucketDeleted = !exists
	s.refs.Outlived = s.record.Generation.EndedIn(bucket)
	_, versionErr := swift.ParseTimestamp(s.record.Version)
	storedAsVersion, hasVersions := versionErr == nil, bucket.Get("X-Container-Sysmeta-Versions-Container") != ""
	if storedAsVersion || hasVersions || !exists { // versions can outlast a failed DeleteBucket
		if err := s.versions(ctx); err != nil {
			return err
		}
	}
	if archive := cmp.Or(bucket.Get("X-Container-Sysmeta-Versions-Location"), bucket.Get("X-Versions-Location")); archive != "" {
		return s.archive(ctx, archive)
	}
	return nil
}

// Live reports whether the upload's object exists at the location in its record. It is a cheap
// test that may miss the object.
func (s *Store) Live(ctx context.Context, r *Record) (bool, error) {
	for _, p := range r.locations() {
		if h, exists, err := s.Head(ctx, p); err != nil || exists && isManifest(h) && h.Get(IDSysmeta) == r.ID {
			return err == nil, err
		}
	}
	return false, nil
}

// MayBeMisplaced reports whether the upload may have a manifest that Find could not see, so that its parts must be kept.
// Such a manifest may be on devices that an earlier ring assigned it to, in which case it is still listed. Or it may be
// in another storage policy, where it awaits the container-reconciler. If a read fails, MayBeMisplaced returns true and
// the error.
func (s *Store) MayBeMisplaced(ctx context.Context, r *Record, refs *References) (bool, error) {
	// Nothing is missing if the manifest was found, is known to be gone, or was never written.
	if refs.Any() || refs.Gone && !refs.copyUnknown || r.State == Aborted && !r.InDoubt {
		return false, nil
	} else if refs.BucketDeleted {
		return s.IsOnlyListed(ctx, r.Object().Parent())
	}
	paths := r.locations()
	if !r.Closed() {
		paths = append(paths, r.Marker())
	}
	for _, p := range paths {
		if listed, err := s.IsOnlyListed(ctx, p); listed {
			return true, err
		}
	}
	if len(s.Policies.All()) == 1 {
		return false, nil
	}
	var stores []*Store
	for _, pol := range s.Policies.All() {
		in := *s
		in.NewRequest = func(method string, p swift.Path) *web.Request {
			req := s.NewRequest(method, p)
			req.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(pol.Index))
			return req
		}
		stores = append(stores, &in)
	}
	// The container's own policy is read again last: the reconciler may move the manifest meanwhile.
	for _, in := range append(stores, s) {
		other := &search{Finder: &Finder{Store: in}, record: r, refs: References{Parts: map[string]bool{}}}
		for _, p := range r.locations() {
			if _, refers, err := other.read(ctx, p); err != nil || refers || other.refs.Incomplete {
				return true, err
			}
		}
	}
	return false, nil
}

// IsOnlyListed reports whether an object or container appears in its parent's listing, although its nodes have neither it
// nor a tombstone. It may then exist on other nodes. If a read fails, IsOnlyListed returns true and the error.
func (s *Store) IsOnlyListed(ctx context.Context, p swift.Path) (bool, error) {
	h, exists, err := s.head(ctx, p, "symlink")
	if deleted, _ := swift.ParseTimestamp(h.Get(swift.BackendDeleteTimestamp)); err != nil || exists || !deleted.IsZero() || !Timestamp(h).IsZero() {
		return err != nil, err
	}
	name := cmp.Or(p.Object, p.Container)
	for row, err := range s.List(ctx, p.Parent(), name) {
		return err != nil || row.Name == name, err
	}
	return false, nil
}

// isAfter reports whether the upload began after the time at, by more than maxClockSkew. An object with that timestamp
// cannot be the upload's manifest.
func (r *Record) isAfter(at swift.Timestamp) bool {
	return at.Time().Before(r.Created.Add(-maxClockSkew))
}

// locations returns the paths at which the record expects its manifest.
func (r *Record) locations() []swift.Path {
	if own, _, ok := r.ownVersion(); ok {
		return []swift.Path{r.Object(), own}
	}
	return []swift.Path{r.Object()}
}

// ownVersion returns the path and the ID that the record's manifest has in the versions container, or would get if a
// later write moved it there. ok is false if the record describes no manifest write.
func (r *Record) ownVersion() (p swift.Path, id swift.Timestamp, ok bool) {
	id, err := swift.ParseTimestamp(r.Version)
	if err != nil { // a plain object is archived under the ID of its timestamp, which lacks the nonce of a strong policy
		written, err := swift.ParseTimestamp(r.Timestamp)
		if err != nil {
			return p, id, false
		}
		id = written.VersionID()
	}
	return r.version(id.Inverted().Internal()), id, true
}

const (
	// linkTarget holds a symlink's encoded "container/object" target.
	linkTarget = "X-Object-Sysmeta-Symlink-Target"
	// conditionalMark is set by the versioning filter on the version of a conditional write.
	conditionalMark = "X-Object-Sysmeta-Versions-Conditional"
)

// current reads the key's current object, and adds its references to s.refs. It also compares the object's timestamp with
// that of the record's manifest write, to find out whether a newer write has replaced the manifest.
func (s *search) current(ctx context.Context) error {
	h, refers, err := s.read(ctx, s.record.Object())
	if err != nil {
		return err
	}
	if refers {
		s.note(h, h.Get("X-Object-Version-Id"), true)
	}
	// A pipeline without the symlink filter returns the link. Its version may not be listed yet.
	all := s.record.version("")
	suffix, linked := strings.CutPrefix(swift.Unquote(h.Get(linkTarget)), all.Container+"/"+all.Object)
	if inverted, err := swift.ParseTimestamp(suffix); linked && err == nil {
		if _, err := s.readVersion(ctx, all.Object+suffix, inverted.Inverted(), true); err != nil {
			return err
		}
	}
	// The timestamp of a client's symlink, not of its target, tells whether it has replaced the manifest.
	if target := swift.Unquote(h.Get("Content-Location")); target != "" && !refers && !strings.Contains(target, "/"+all.Container+"/"+all.Object) {
		if h, _, err = s.head(ctx, s.record.Object(), "symlink"); err != nil {
			return err
		}
		s.refs.Incomplete = s.refs.Incomplete || h.Get(info.Incomplete) != ""
		if isManifest(h) && h.Get(IDSysmeta) == s.record.ID { // the manifest has just replaced the symlink
			s.refs.Incomplete = true
			return nil
		}
	}
	written, parseErr := swift.ParseTimestamp(s.record.Timestamp)
	reached := parseErr == nil && !Timestamp(h).Before(written)
	s.refs.Committed = s.refs.Committed || reached && s.refs.Written
	if _, unversioned := swift.ParseTimestamp(s.record.Version); reached && !refers && unversioned != nil {
		s.overwritten = true
	}
	return nil
}

// versions searches the key's versions for manifests of the upload. It first reads the version that the record names,
// which the listing may not show yet. Then it reads the listed versions that may be manifests, back to the start of the
// upload.
func (s *search) versions(ctx context.Context) error {
	own, id, ok := s.record.ownVersion()
	if ok {
		h, err := s.readVersion(ctx, own.Object, id, false)
		if err != nil {
			return err
		}
		s.refs.copyUnknown = isUnknown(h)
		s.refs.Deleted = !isManifest(h) && !s.refs.copyUnknown
		s.mayBeArchived = s.refs.copyUnknown && h.Get(info.Incomplete) != ""
	}
	synced, err := s.mayHaveSyncedManifest(ctx)
	if err != nil {
		return err
	}
	all := s.record.version("")
	for row, err := range s.List(ctx, all.Parent(), all.Object) {
		if err != nil {
			return err
		}
		inverted, err := swift.ParseTimestamp(strings.TrimPrefix(row.Name, all.Object))
		if err != nil {
			continue
		}
		at := inverted.Inverted()
		if s.record.isAfter(at) {
			break // newest first
		}
		candidate := row.MayBeManifest() || synced && row.Bytes > 0
		if owner := s.owners[row.Name]; row.Name == own.Object || !candidate || owner != "" && owner != s.record.ID {
			continue
		}
		h, err := s.readVersion(ctx, row.Name, at, false)
		if err != nil {
			return err
		}
		s.mayBeArchived = s.mayBeArchived || isUnknown(h)
	}
	return nil
}

// isUnknown reports whether the response to a HEAD shows neither an object nor a tombstone.
func isUnknown(h http.Header) bool { return !isManifest(h) && Timestamp(h).IsZero() }

// mayHaveSyncedManifest reports whether container sync may have written a manifest of the upload. The listing does not
// mark such a manifest with slo_etag, so the caller must then read every object that is not empty. This can happen to an
// upload of another cluster, whose time of creation is unknown here. It can also happen to a local upload that may have
// been completed, because two-way sync can write its manifest back.
func (s *search) mayHaveSyncedManifest(ctx context.Context) (bool, error) {
	r := s.record
	if may := r.Created.IsZero() || r.MayHaveManifest(); may || r.Closed() {
		return may, nil
	}
	// A Python proxy that completes an upload deletes the marker, but leaves the record open.
	_, open, err := s.Head(ctx, r.Marker())
	return !open, err
}

// readVersion reads the object name of the versions container, whose version ID is at, and adds its references to s.refs.
// It caches which upload the version belongs to, so that the searches for other uploads can skip it.
func (s *search) readVersion(ctx context.Context, name string, at swift.Timestamp, current bool) (http.Header, error) {
	p := s.record.version("")
	p.Object = name
	h, refers, err := s.read(ctx, p)
	if refers {
		s.note(h, at.Internal(), current)
	}
	s.owners[name] = h.Get(IDSysmeta)
	if exists := h.Get("Etag") != ""; exists && !isManifest(h) {
		s.owners[name] = noUpload
	}
	return h, err
}

// archive searches the copies that legacy versioning has made of the object, in the container location. They are named
// "<length of the key in 3 hex digits><key>/<timestamp>".
func (s *search) archive(ctx context.Context, location string) error {
	name, _, _ := strings.Cut(swift.Unquote(location), "/")
	p := swift.Path{Account: s.record.Account, Container: name}
	synced, err := s.mayHaveSyncedManifest(ctx)
	if err != nil {
		return err
	}
	prefix := fmt.Sprintf("%03x%s/", len(s.record.Key), s.record.Key)
	for row, err := range s.List(ctx, p, prefix) {
		if err != nil {
			return err
		}
		h, refers, err := s.read(ctx, swift.Path{Account: p.Account, Container: name, Object: row.Name})
		if err != nil {
			return err
		}
		if at, err := swift.ParseTimestamp(strings.TrimPrefix(row.Name, prefix)); err == nil && !s.record.isAfter(at) && isUnknown(h) {
			s.mayBeArchived = s.mayBeArchived || row.MayBeManifest() || synced && row.Bytes > 0
		}
		if refers {
			s.refs.Archived = true
			s.note(h, "", false)
		}
	}
	return nil
}

// read reads the object at p. If it is a manifest that refers to parts of the upload, read adds them to s.refs and sets
// refers. An encrypted manifest of the upload that cannot be decrypted counts as referring to all parts.
func (s *search) read(ctx context.Context, p swift.Path) (h http.Header, refers bool, err error) {
	h, exists, err := s.Head(ctx, p)
	s.refs.Incomplete = s.refs.Incomplete || h.Get(info.Incomplete) != ""
	if id := h.Get(IDSysmeta); !exists || !isManifest(h) || id != "" && id != s.record.ID {
		return h, false, err
	}
	if h.Get(atrest.BodyMetaHeader) != "" && h.Get(IDSysmeta) != "" {
		s.refs.Opaque = true
		return h, true, nil
	}
	segments, err := s.Segments(ctx, p)
	for _, segment := range segments {
		if owner, _, _ := Parse(segment); owner == s.record.Upload {
			s.refs.Parts[segment.Object], refers = true, true
		}
	}
	return h, refers, err
}

// note updates Result, Written and Committed in s.refs for a manifest of the upload, which has the header h. A tentative
// manifest (see References.Written) never replaces the result of one that is not tentative.
func (s *search) note(h http.Header, version string, current bool) {
	tentative := !current && h.Get(conditionalMark) != ""
	if tentative && s.refs.Written {
		return
	}
	if !s.refs.Written {
		s.refs.Result = Result{}
	}
	s.refs.Result.ETag, s.refs.Result.Timestamp = h.Get(ETagSysmeta), Timestamp(h).Internal()
	s.refs.Result.Version = cmp.Or(version, s.refs.Result.Version)
	s.refs.Written, s.refs.Committed = !tentative, s.refs.Committed || current
}

func isManifest(h http.Header) bool { return config.Truth(h.Get("X-Static-Large-Object")) }

// Segments returns the segments of the static large object at p; none if there is no such object.
func (s *Store) Segments(ctx context.Context, p swift.Path) ([]swift.Path, error) {
	r := s.request(http.MethodGet, p)
	r.SetQuery(url.Values{"multipart-manifest": {"get"}})
	resp := s.Proxy.Serve(ctx, r)
	if resp.OK() && !isManifest(resp.Header) {
		resp.Abandon()
		return nil, nil
	}
	var rows []Row
	if _, err := decode(resp, p, &rows); err != nil {
		return nil, err
	}
	segments := make([]swift.Path, 0, len(rows))
	for _, row := range rows {
		if row.Name != "" { // not inline data
			segments = append(segments, SegmentPath(p.Account, row.Name))
		}
	}
	return segments, nil
}

// SegmentPath returns the path of the segment that a manifest in an account names.
func SegmentPath(account, name string) swift.Path {
	container, object, _ := strings.Cut(strings.TrimLeft(name, "/"), "/")
	return swift.Path{Account: account, Container: container, Object: object}
}

// HasVersion reports whether a listed version of the upload's key is a manifest with this ETag.
func (s *Store) HasVersion(ctx context.Context, u Upload, manifestETag string) (bool, error) {
	all := u.version("")
	for row, err := range s.List(ctx, all.Parent(), all.Object) {
		if err != nil {
			return false, err
		}
		if !row.mayHaveETag(manifestETag) {
			continue
		}
		if _, exists, err := s.Head(ctx, swift.Path{Account: all.Account, Container: all.Container, Object: row.Name}); exists || err != nil {
			return exists, err
		}
	}
	return false, nil
}
