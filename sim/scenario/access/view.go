package access

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"apus/sim/scenario/harness"
)

const (
	segmentsSuffix = "+segments"
	nullID         = "null"
	// classTag is the tag that conditions test.
	classTag = "class"
	// importHeader names the source of an import, which is always importSource.
	importHeader, importSource = "X-Amz-Apus-Import", "source"
)

// view is everything that the observer can read.
type view struct {
	account settings
	buckets map[string]*bucket // every bucket of the case, whether or not it exists
}

// settings are the headers of an account or a container by their names, and S3's documents as "?subresource".
type settings map[string]string

type bucket struct {
	name     string
	exists   bool
	closed   bool // by an import
	settings settings
	policy   *policy
	keys     map[string]history
	uploads  map[string]string // the keys of the open uploads, by ID
	// parts and partSettings are the objects and the settings of the container for parts.
	parts        map[string]*version
	partSettings settings
}

// history is the versions of a key, the newest first.
type history []*version

// version is a version of a key, a delete marker, or a part.
type version struct {
	// replaced marks a null version that S3 no longer shows, because a Swift request has written a newer one without deleting it.
	replaced     bool
	bucket, key  string
	id, swiftID  string // they differ for an archived null version
	current      bool
	deleteMarker bool
	content
	expiry          string // when it is destroyed
	hiddenAt        string // when the link to it expires, if it is current
	tags            map[string]string
	retention, hold string // as "MODE DATE" and "ON"
	acl             string
	private         bool
}

// content is what only a new version may change. Links are not followed.
type content struct {
	bytes, contentType, metadata string
	symlink, dlo                 string // the values of their headers
	slo                          bool   // bytes is a manifest
}

func (v *version) String() string { return fmt.Sprintf("version %s of %s/%s", v.id, v.bucket, v.key) }

func (v *version) describe() string {
	return fmt.Sprintf("%v: current=%t marker=%t %+v expiry=%q hiddenAt=%q tags=%v lock=%q acl=%q private=%t",
		v, v.current, v.deleteMarker, v.content, v.expiry, v.hiddenAt, v.tags, v.retention+v.hold, v.acl, v.private)
}

func (c content) etag() string { return harness.ETagOf(c.bytes) }

func (c content) isLink() bool { return c.symlink != "" || c.dlo != "" || c.slo }

// segment is an entry of a manifest.
type segment struct{ Name, Hash string }

func (s segment) path() string { return strings.TrimPrefix(s.Name, "/") }

func (c content) manifest() (entries []segment) {
	if c.slo {
		_ = json.Unmarshal([]byte(c.bytes), &entries) // a damaged manifest has no segments
	}
	return entries
}

// segments returns the paths in a manifest, as "container/object".
func (c content) segments() (paths []string) {
	for _, s := range c.manifest() {
		paths = append(paths, s.path())
	}
	return paths
}

// hasAllSegments reports whether the segments of a manifest are as it lists them.
func (w *view) hasAllSegments(v *version) bool {
	return !slices.ContainsFunc(v.manifest(), func(s segment) bool {
		found := w.objects(s.path(), false)
		return len(found) == 0 || found[0].isLink() || found[0].etag() != s.Hash
	})
}

// isMultipart reports whether the version consists of parts of its own key.
func (v *version) isMultipart() bool {
	foreign := func(path string) bool { return !strings.HasPrefix(path, v.bucket+segmentsSuffix+"/"+v.key+"/") }
	return v.slo && !slices.ContainsFunc(v.segments(), foreign)
}

func (h history) find(match func(*version) bool) *version {
	if i := slices.IndexFunc(h, match); i >= 0 {
		return h[i]
	}
	return nil
}

// current returns the version that a read of the key returns, or nil.
func (h history) current() *version { return h.find(func(v *version) bool { return v.current }) }

func (h history) bySwiftID(id string) *version {
	return h.find(func(v *version) bool { return v.swiftID == id })
}

// bucketOf returns the bucket of a container. It is empty if the case has no such bucket.
func (w *view) bucketOf(container string) *bucket {
	if b := w.buckets[strings.TrimSuffix(container, segmentsSuffix)]; b != nil {
		return b
	}
	return &bucket{name: container}
}

// objects returns what a read of "container/object" returns or, if prefix is set, of every name that begins so.
func (w *view) objects(path string, prefix bool) (found []*version) {
	container, name, _ := strings.Cut(path, "/")
	b, selected := w.bucketOf(container), func(key string) bool { return key == name || prefix && strings.HasPrefix(key, name) }
	candidates := slices.DeleteFunc(b.versions(), func(v *version) bool { return !v.current })
	if container != b.name {
		candidates = inOrder(b.parts)
	}
	return slices.DeleteFunc(candidates, func(v *version) bool { return !selected(v.key) })
}

// targets returns the objects that a link refers to.
func (w *view) targets(c content) (found []*version) {
	if c.symlink != "" {
		return w.objects(c.symlink, false)
	} else if c.dlo != "" {
		found = w.objects(c.dlo, true)
	}
	for _, path := range c.segments() {
		found = append(found, w.objects(path, false)...)
	}
	return found
}

func (b *bucket) versions() []*version { return slices.Concat(inOrder(b.keys)...) }

// versioning returns "Enabled", "Suspended" or "".
func (b *bucket) versioning() string { return element(b.settings["?versioning"], "Status") }

func (b *bucket) hasLock() bool { return b.settings["?object-lock"] != "" }

// archive returns the container into which legacy versioning moves objects, or "".
func (b *bucket) archive() string { return b.settings.archive() }

func (s settings) archive() string { return s["X-Versions-Location"] + s["X-History-Location"] }

var partName = regexp.MustCompile(`^(.+?)/[\w=-]{30,}(/.*)?$`)

// keyOfPart returns the key to which an object in the container for parts belongs. Other objects there have no key.
func keyOfPart(name string) (key string, ok bool) {
	if m := partName.FindStringSubmatch(name); m != nil {
		return m[1], true
	}
	return name, false
}

func (v *version) isPart() bool { return strings.HasSuffix(v.bucket, segmentsSuffix) }

// usersOf returns the versions of a part's key that consist of it.
func (b *bucket) usersOf(part *version) history {
	key, _ := keyOfPart(part.key)
	return slices.DeleteFunc(slices.Clone(b.keys[key]), func(v *version) bool { return !slices.Contains(v.segments(), part.bucket+"/"+part.key) })
}

// element returns the text of the first XML element with a name.
func element(document, name string) string {
	_, rest, _ := strings.Cut(document, "<"+name+">")
	text, _, _ := strings.Cut(rest, "</"+name+">")
	return text
}

// names returns the sorted keys of some maps.
func names[M ~map[string]V, V any](of ...M) (all []string) {
	for _, m := range of {
		all = slices.AppendSeq(all, maps.Keys(m))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// inOrder returns the values of a map in the order of their keys.
func inOrder[V any](m map[string]V) (values []V) {
	for _, name := range names(m) {
		values = append(values, m[name])
	}
	return values
}
