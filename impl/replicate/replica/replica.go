// Package replica copies the versions of one key from an apus bucket to a destination, and compares them. It never deletes a
// version there, and shortens a retention only to put it into compliance mode. Each call reads what the destination has, so it can be
// repeated after any failure. If both sides have changed the tags or the legal hold of a version, their histories decide; see attributes.go.
//
// Another apus takes each version under its own ID, in any order. Any other store orders versions by their arrival; see order.go.
package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path"
	"strings"
	"time"

	"apus/impl/client/s3"
	"apus/impl/replicate/copier"
	"apus/impl/s3/imports"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

// Destination is a bucket that is ready for replicas.
type Destination struct {
	*s3.Bucket
	// KeepsIDs reports that it is one of apus, in a strong policy.
	KeepsIDs bool
	// exactKeys reports that it is known not to take keys for paths.
	exactKeys bool
	isApus    bool
}

// openTimeout limits Open, whose failure lets another proxy try.
const openTimeout = 15 * time.Second

// Open checks that a bucket has versioning, and finds out what kind of store it is in. source is the replication.BucketID of the source.
func Open(ctx context.Context, store *s3.Store, name, source string) (*Destination, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	b := store.Bucket(name)
	status, h, err := b.Versioning(ctx, http.Header{replication.ReplicaHeader: {source}})
	if err != nil {
		return nil, err
	} else if status != "Enabled" {
		return nil, fmt.Errorf("the destination %s does not have versioning enabled; enable it there", b)
	}
	kind := h.Get(replication.ReplicaHeader)
	if kind != "" {
		b.Header.Set(replication.ReplicaHeader, "true")
	}
	return &Destination{Bucket: b, KeepsIDs: kind == replication.KeepsIDs, exactKeys: kind != "" || h.Get("Server") == "AmazonS3", isApus: kind != ""}, nil
}

// Version is a version or a delete marker of the source.
type Version struct {
	// At is its ID among the versions of its key. The null version has one too.
	At swift.Timestamp
	// ID is the one by which it is read.
	ID     string
	Marker bool
	// Replica reports that it is a copy itself. The destination may have its original, whose tags and legal hold it must not replace.
	Replica bool
	// Current, if set, asks that no delete marker hides it at a store that orders versions by their arrival.
	Current bool
}

// Attribute is what can change about a version.
type Attribute string

// The attributes. Their names are part of the storage format of package replicate.
const (
	Tags      Attribute = "tags"
	Retention Attribute = "retention"
	Hold      Attribute = "legal hold"

	content  Attribute = "content"
	metadata Attribute = "metadata"
)

// Latest is later than any version.
var Latest = swift.NewTimestamp(swift.MaxTicks-1, 0)

// Key is a key in both buckets. Calls for one key must not overlap.
type Key struct {
	Name string
	From *s3.Bucket
	To   *Destination
	// Selected returns, oldest first, what the rules select among the versions that follow one ID, up to and including another.
	Selected func(ctx context.Context, after, until swift.Timestamp) ([]Version, error)
	// Progress is called with the number of bytes after each read.
	Progress func(int)
	Log      *slog.Logger
}

// checkName returns an error for a key such as "a//b" or "a/../b", if the destination may treat keys as file paths. The
// copy could then overwrite another key.
func (k Key) checkName() error {
	if name := "/" + strings.TrimSuffix(k.Name, "/"); !k.To.exactKeys && (path.Clean(name) != name || name == "/") {
		return fmt.Errorf("the destination may take the key %q for another, because it has an empty part, . or ..; rename it", k.Name)
	}
	return nil
}

// isFolder reports whether the key ends in a slash and the destination may treat it as a directory. MinIO keeps only the
// current version of such a key.
func (k Key) isFolder() bool { return !k.To.exactKeys && strings.HasSuffix(k.Name, "/") }

// Add copies the wanted versions, which are sorted oldest first, unless the destination has them. Existing copies get the
// current tags and lock. At a destination that keeps IDs, a refused version does not stop the others, but its error is
// returned.
func (k Key) Add(ctx context.Context, wanted []Version) error {
	if err := k.checkName(); err != nil || len(wanted) == 0 {
		return err
	} else if !k.To.KeepsIDs {
		return k.addInOrder(ctx, wanted)
	}
	var refusal error
	for _, v := range wanted {
		if err := k.addWithID(ctx, v); s3.IsTransient(err) || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		} else if err != nil {
			refusal = err
		}
	}
	return refusal
}

// addWithID copies a version to a destination that keeps version IDs. If the copy exists already, it updates its tags and
// lock instead. A conflict over the timestamp can mean that the destination has the version as its null version, which
// findID misses. That then counts as the copy.
func (k Key) addWithID(ctx context.Context, v Version) error {
	have, err := k.findID(ctx, v)
	if err == nil && have == nil {
		refusal := k.copy(ctx, v, http.Header{imports.TimestampHeader: {v.At.Normal()}})
		if !s3.HasCode(refusal, imports.ConflictCode) {
			return refusal
		} else if have, err = k.findNull(ctx, v); have == nil {
			return cmp.Or(err, refusal)
		}
	}
	if err != nil {
		return err
	}
	return k.catchUp(ctx, v, have)
}

// findNull returns the destination's null version if it has the time and the ETag of v, and otherwise nil. findID does
// not find a null version while that is current, because it can then be read only by the ID "null".
func (k Key) findNull(ctx context.Context, v Version) (*s3.Object, error) {
	have, err := k.To.Head(ctx, s3.Version{Key: k.Name, ID: nullID})
	if copier.IsGone(err) || err == nil && !isDated(have, v) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	want, err := k.head(ctx, v)
	if err != nil || want.ETag != have.ETag {
		return nil, err
	}
	return have, nil
}

// isDated reports whether o was last modified at the time of v. It allows for one second, because stores round
// differently.
func isDated(o *s3.Object, v Version) bool {
	seconds := v.At.Time().Unix()
	return max(o.Modified-seconds, seconds-o.Modified) <= 1
}

// Update copies one attribute of a version (its tags, retention or legal hold) to the destination. It does nothing if the
// destination has no copy of the version. hasChanged is false if the client's write of the attribute may have had no
// effect.
func (k Key) Update(ctx context.Context, v Version, a Attribute, hasChanged bool) error {
	if k.checkName() != nil { // it has no copy
		return nil
	}
	have, err := k.find(ctx, v)
	if err != nil || have == nil {
		return err
	}
	return k.update(ctx, v, have, hasChanged, a)
}

// findOriginal serves buckets that replicate to each other, where v may be a replica that came from the destination. If v
// got a new ID here, its replication.SourceMeta holds the original ID. findOriginal returns the destination's version
// with that ID and the same ETag, or nil.
func (k Key) findOriginal(ctx context.Context, v Version) (*s3.Object, error) {
	own, err := k.head(ctx, v)
	if err != nil {
		return nil, err
	}
	source, _, _ := strings.Cut(own.Metadata.Get(replication.SourceMeta), " ")
	id, err := swift.ParseTimestamp(source)
	if err != nil { // it has kept its ID
		return nil, nil
	}
	have, err := k.findID(ctx, Version{At: id})
	if have == nil || have.ETag != own.ETag { // a third site may have the original
		return nil, err
	}
	return have, nil
}

// find returns the destination's counterpart of a version, or nil. That is its copy, or its original if v is a replica
// that came from the destination. A delete marker can be found only at a destination that keeps IDs.
func (k Key) find(ctx context.Context, v Version) (*s3.Object, error) {
	if v.Replica && !v.Marker && k.To.isApus {
		if original, err := k.findOriginal(ctx, v); original != nil || err != nil {
			return original, err
		}
	}
	if !k.To.KeepsIDs {
		like, err := k.head(ctx, v)
		if err != nil {
			return nil, err
		}
		h, err := k.history(ctx, v.At, like)
		if err != nil {
			return nil, err
		}
		return k.copyIn(ctx, h, v)
	}
	have, err := k.findID(ctx, v)
	if err == nil && have == nil && !v.Marker {
		return k.findNull(ctx, v)
	}
	return have, err
}

// findID returns the destination's version or delete marker whose ID is v.At, or nil. S3 responds to the HEAD of a delete
// marker with 405.
func (k Key) findID(ctx context.Context, v Version) (*s3.Object, error) {
	at := s3.Version{Key: k.Name, ID: v.At.Internal()}
	have, err := k.To.Head(ctx, at)
	switch s3.Status(err) {
	case http.StatusNotFound:
		return nil, nil
	case http.StatusMethodNotAllowed:
		at.Marker = true
		return &s3.Object{Version: at}, nil
	}
	return have, err
}

// head reads the metadata of a version at the source. It returns copier.ErrChanged if the version is gone.
func (k Key) head(ctx context.Context, v Version) (*s3.Object, error) {
	o, err := k.From.Head(ctx, s3.Version{Key: k.Name, ID: v.ID})
	if copier.IsGone(err) {
		return nil, copier.ErrChanged
	}
	return o, err
}

// copy creates a version or a delete marker at the destination. h identifies the source's version: it has the timestamp
// for a destination that keeps IDs, and replication.SourceMeta for any other. In the second case, copy reads the key back
// to check that the version was really stored.
func (k Key) copy(ctx context.Context, v Version, h http.Header) error {
	if v.Marker {
		return k.To.Delete(ctx, s3.Version{Key: k.Name}, h)
	}
	o, err := k.head(ctx, v)
	if err != nil {
		return err
	}
	job := copier.Job{From: k.From, To: k.To.Bucket, Version: o.Version, Progress: k.Progress, Foreign: !k.To.KeepsIDs}
	job.Header, job.Metadata = h, http.Header{}
	if job.Foreign {
		job.Header, job.Metadata = http.Header{}, h
	}
	if k.To.isApus {
		maps.Copy(job.Header, historiesOf(o))
	}
	if k.To.isApus && o.Private { // in other stores, an object without an ACL is private
		job.Metadata.Set("X-Amz-Acl", "bucket-owner-full-control") // every setting of object ownership accepts it
	}
	if _, err = job.Copy(ctx); err != nil || k.To.KeepsIDs {
		return err
	}
	// Other stores also report success for what they have not stored as a version of this key.
	switch have, err := k.To.Head(ctx, s3.Version{Key: k.Name}); {
	case err != nil && !copier.IsGone(err):
		return err
	case err != nil, have.Metadata.Get(replication.SourceMeta) != h.Get(replication.SourceMeta):
		return fmt.Errorf("the destination has acknowledged %q, but does not return it", k.Name)
	case !have.HasID && !k.mayBeNull(have):
		return fmt.Errorf("the destination has stored %q without a version ID, so the next write would replace it; check its versioning", k.Name)
	}
	return nil
}

// mayBeNull reports whether an object counts as a copy although it has no version ID. That is so only for an empty object
// that the destination may treat as a directory; see isFolder.
func (k Key) mayBeNull(o *s3.Object) bool { return k.isFolder() && o.Size == 0 }

const nullID = "null"
