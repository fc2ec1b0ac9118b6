package reference

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bucket is a state of the model. Once it is shared, it does not change.
type Bucket struct {
	Settings
	Keys    map[string]Key
	Uploads map[int]Upload // by the step that created them

	// unapplied holds what keys become if a write that has failed after committing in their record is finished.
	unapplied    map[string]Key
	fingerprints map[scope]uint64 // a cache
}

// Settings are the settings of a bucket.
type Settings struct {
	Exists     bool
	Versioning string // "", Enabled or Suspended
	Lock       bool
	// DefaultMode, if set, retains new versions for a day.
	DefaultMode    string
	Tags, Metadata int
	ACL            ACL
	Policy         Policy
	// Block turns on all four settings of the public access block.
	Block     bool
	Lifecycle Lifecycle
	Archive   string // the mode of legacy versioning: "", Stack or History
	Mirrored  bool   // by container sync
}

// Values of Settings.Versioning and Settings.Archive, and modes of retention.
const (
	Enabled    = "Enabled"
	Suspended  = "Suspended"
	Stack      = "stack"
	History    = "history"
	Governance = "GOVERNANCE"
	Compliance = "COMPLIANCE"
)

// ACL is the Swift ACL of a bucket, or its S3 grants if [Config.S3ACL] is set.
type ACL struct {
	Public, GuestReads, GuestWrites bool
	// Unlisted limits Public to objects, which only a Swift ACL can.
	Unlisted bool
}

// Policy is a bucket policy with one statement. The zero value is no policy.
type Policy struct {
	Deny     bool
	Everyone bool // otherwise the principal is Guest
	Action   Action
	// Plain and Versioned say whether it covers requests without and with a version ID, which are
	// different actions.
	Plain, Versioned bool
	Key              string
	// NullID, if set, limits it to requests for the null version with a condition on s3:VersionId. It is
	// [Null], or the timestamp that is the other ID of that version.
	NullID string
}

// Lifecycle is a lifecycle rule, all of whose periods are one day. The zero value is no rule.
type Lifecycle struct {
	Prefix                      string
	Current, Noncurrent, Aborts bool
	// Keep is the number of noncurrent versions that stay. Tag and Above, unless zero, limit the rule to the
	// versions with the tags of that step, and with more than that many bytes.
	Keep, Tag, Above int
}

// Setting names a part of Settings that one request changes.
type Setting string

// The settings.
const (
	VersioningSetting Setting = "versioning"
	LockSetting       Setting = "object-lock"
	TagsSetting       Setting = "tagging"
	MetadataSetting   Setting = "metadata"
	ACLSetting        Setting = "acl"
	PolicySetting     Setting = "policy"
	BlockSetting      Setting = "publicAccessBlock"
	LifecycleSetting  Setting = "lifecycle"
	ArchiveSetting    Setting = "archive"
	MirrorSetting     Setting = "mirror"
)

// Value returns a setting as text, which is empty if it is not set.
func (s Settings) Value(of Setting) string {
	text := func(set bool, value any) string {
		if !set {
			return ""
		}
		return fmt.Sprintf("%+v", value)
	}
	return map[Setting]string{
		VersioningSetting: s.Versioning,
		LockSetting:       text(s.Lock, Enabled+s.DefaultMode),
		TagsSetting:       stepText(s.Tags),
		MetadataSetting:   stepText(s.Metadata),
		ACLSetting:        text(s.ACL != ACL{}, s.ACL),
		PolicySetting:     text(s.Policy != Policy{}, s.Policy),
		BlockSetting:      text(s.Block, true),
		LifecycleSetting:  text(s.Lifecycle != Lifecycle{}, s.Lifecycle),
		ArchiveSetting:    s.Archive,
		MirrorSetting:     text(s.Mirrored, true),
	}[of]
}

func (s *Settings) set(of Setting, from Settings) {
	switch of {
	case VersioningSetting:
		s.Versioning = from.Versioning
	case LockSetting:
		s.Lock, s.DefaultMode = from.Lock, from.DefaultMode
	case TagsSetting:
		s.Tags = from.Tags
	case MetadataSetting:
		s.Metadata = from.Metadata
	case ACLSetting:
		s.ACL = from.ACL
	case PolicySetting:
		s.Policy = from.Policy
	case BlockSetting:
		s.Block = from.Block
	case LifecycleSetting:
		s.Lifecycle = from.Lifecycle
	case ArchiveSetting:
		s.Archive = from.Archive
	case MirrorSetting:
		s.Mirrored = from.Mirrored
	}
}

func stepText(step int) string {
	if step == 0 {
		return ""
	}
	return strconv.Itoa(step)
}

// Key holds the versions of a key.
type Key struct {
	Versions []Version // newest first
	// Current is the step of the current version. That is the newest one, unless a request
	// stopped between writing a version and making it current.
	Current int
	// Archive holds the versions that legacy versioning has put aside, oldest first.
	Archive []Version
}

// Version is a version of an object or a delete marker.
type Version struct {
	Step   int
	ID     string // empty until a response has named it
	Marker bool
	// Tentative reports that its condition was never evaluated, so that it need not become current.
	Tentative bool
	// Amended is the step of the last change of grants or tags with legacy versioning, which archives the version again after it.
	Amended  int
	Data     Content
	ETag     string // in the S3 API; empty if unspecified
	Checksum string // the algorithm; empty if unspecified
	Layout   Layout

	Upload   int
	Parts    []int // the sizes of the parts
	Segments []Segment
	Source   string // of a symlink or a DLO
	// SourceETag is the ETag that a static symlink requires of its target.
	SourceETag string

	Grants         Grants
	Privacy        Grants // its uploader and Private, if it was uploaded so without [Config.S3ACL]
	Metadata, Tags int
	Type           int // the step that set the content type; 0 if that is unspecified
	Mode           string
	Until          Instant
	Hold           bool
	// Approximate reports that Until comes from a default retention, and is not exact to the second.
	// The retention then ends at NotBefore or later.
	Approximate bool
	NotBefore   Instant
	// Unlockable reports that Object Lock may refuse the version.
	Unlockable bool
	Written    Instant
	// The version expires between Expires and ExpiresBy, or never if Expires is 0.
	Expires, ExpiresBy Instant
}

// queued is the ExpiresBy of a segment that is in the expirer's queue for an asynchronous deletion.
const queued = Instant(math.MaxInt64)

// Layout is how the data of a version is stored.
type Layout int

// The layouts.
const (
	Plain Layout = iota
	Multipart
	Static
	Dynamic
	Symlink
	// Opaque is an object made of other large objects or symlinks, whose content is not modelled.
	Opaque
)

// Instant is a Unix time in seconds. Zero means none.
type Instant int64

func instant(t time.Time) Instant { return Instant(t.Unix()) }

// Upload is a multipart upload.
type Upload struct {
	Key             string
	Known           bool // a response has named its ID
	State           UploadState
	Attempts        []Attempt // oldest first
	Grants          Grants
	Metadata, Tags  int
	Mode            string
	Until           Instant
	Hold            bool
	Created, Closed Instant
	BeforeLock      bool
	ETag            string // of the object that it was completed to

	// Unfinished reports that a completion or an abort had no definite outcome.
	Unfinished bool
	// Written reports that a completion has stored a version, which may have been deleted since.
	Written bool
	// Null reports that it was the null version.
	Null bool
	// Superseded reports that the key was written while the upload was unfinished. A repeated
	// completion keeps its first timestamp, and so loses to that write.
	Superseded bool
}

// UploadState is the state of an upload.
type UploadState int

// The states.
const (
	Open UploadState = iota
	Completed
	Aborted
)

// Attempt is one upload of a part.
type Attempt struct {
	Number int
	Data   Content
}

// Parts returns the newest attempt at each part, by number.
func (u Upload) Parts() (parts []Attempt) {
	newest := map[int]Attempt{}
	for _, a := range u.Attempts {
		newest[a.Number] = a
	}
	for _, n := range slices.Sorted(maps.Keys(newest)) {
		parts = append(parts, newest[n])
	}
	return parts
}

// Latest returns the current version, which may be a delete marker.
func (k Key) Latest() (Version, bool) {
	for i := range k.Versions { // find would copy each version
		if k.Versions[i].Step == k.Current {
			return k.Versions[i], true
		}
	}
	return Version{}, false
}

// Object returns the current version unless that is a delete marker.
func (k Key) Object() (Version, bool) {
	v, ok := k.Latest()
	return v, ok && !v.Marker
}

// Select returns the version with an ID, or the current one if the ID is empty.
func (k Key) Select(id string) (Version, bool) {
	if id == "" {
		return k.Latest()
	}
	for i := range k.Versions {
		if k.Versions[i].ID == id {
			return k.Versions[i], true
		}
	}
	return Version{}, false
}

func (k Key) find(match func(Version) bool) (Version, bool) {
	if i := slices.IndexFunc(k.Versions, match); i >= 0 {
		return k.Versions[i], true
	}
	return Version{}, false
}

// unfinished reports whether the newest version is not the current one.
func (k Key) unfinished() bool { return len(k.Versions) > 0 && k.Versions[0].Step != k.Current }

// without returns the key without the versions that match. It does not choose a new current one.
func (k Key) without(match func(Version) bool) Key {
	k.Versions = slices.DeleteFunc(slices.Clone(k.Versions), match)
	if _, ok := k.Latest(); !ok {
		k.Current = 0
	}
	return k
}

// relinked returns the key with its newest version as the current one.
func (k Key) relinked() Key {
	if len(k.Versions) > 0 {
		k.Current = k.Versions[0].Step
	}
	return k
}

// finished returns what an unfinished key can become. A request that finishes a write passes over tentative versions.
func (k Key) finished() []Key {
	keys := []Key{k.relinked()}
	if v, ok := k.find(func(v Version) bool { return !v.Tentative || v.Step == k.Current }); ok && v.Step != k.Current && v.Step != keys[0].Current {
		k.Current = v.Step
		keys = append(keys, k)
	}
	return keys
}

// appendTo appends what distinguishes two states of a key. The rest follows from the steps.
func (k Key) appendTo(text []byte) []byte {
	text = binary.AppendVarint(text, int64(k.Current))
	text = binary.AppendVarint(text, int64(len(k.Archive)))
	for _, versions := range [...][]Version{k.Archive, k.Versions} {
		for i := range versions {
			text = versions[i].appendTo(text)
		}
	}
	return text
}

func (v *Version) appendTo(text []byte) []byte {
	for _, n := range [...]int{v.Step, int(v.Layout), v.Metadata, v.Amended, v.Tags, v.Type, slices.Index(Algorithms(), v.Checksum), int(v.Until), int(v.NotBefore), int(v.Expires)} {
		text = binary.AppendVarint(text, int64(n))
	}
	text = append(append(append(text, v.ID...), v.Data.MD5...), v.Mode...)
	text = append(append(text, v.Grants.Owner...), v.Grants.ACL...)
	text = append(append(text, v.Privacy.Owner...), v.Privacy.ACL...)
	return strconv.AppendBool(strconv.AppendBool(text, v.Hold), v.Tentative)
}

func (u Upload) appendTo(text []byte) []byte {
	for _, a := range u.Attempts {
		text = append(binary.AppendVarint(text, int64(a.Number)), a.Data.MD5...)
	}
	for _, n := range [...]int{int(u.State), u.Metadata, u.Tags, int(u.Until), int(u.Created), int(u.Closed)} {
		text = binary.AppendVarint(text, int64(n))
	}
	for _, flag := range [...]bool{u.Known, u.Hold, u.BeforeLock, u.Unfinished, u.Written, u.Null, u.Superseded} {
		text = strconv.AppendBool(text, flag)
	}
	return append(append(append(text, u.Key...), u.Mode...), u.ETag...)
}

func isNull(v Version) bool { return v.ID == Null }

func (b *Bucket) clone() *Bucket {
	c := &Bucket{Settings: b.Settings, Keys: map[string]Key{}, Uploads: map[int]Upload{}, unapplied: maps.Clone(b.unapplied)}
	c.fingerprints = maps.Clone(b.fingerprints) // the setters delete those that change
	maps.Copy(c.Keys, b.Keys)
	maps.Copy(c.Uploads, b.Uploads)
	return c
}

func (b *Bucket) setKey(name string, k Key) {
	delete(b.fingerprints, scope{key: name})
	if b.Keys[name] = k; len(k.Versions)+len(k.Archive) == 0 {
		delete(b.Keys, name)
	}
}

// updateVersion changes the version that a step wrote, if it still exists.
func (b *Bucket) updateVersion(name string, step int, change func(*Version)) {
	k := b.Keys[name]
	k.Versions = slices.Clone(k.Versions)
	for i := range k.Versions {
		if k.Versions[i].Step == step {
			change(&k.Versions[i])
		}
	}
	b.setKey(name, k)
}

func (b *Bucket) updateUpload(step int, change func(*Upload)) {
	if u, ok := b.Uploads[step]; ok {
		change(&u)
		b.setUpload(step, u)
	}
}

func (b *Bucket) setUpload(step int, u Upload) {
	delete(b.fingerprints, scope{upload: step})
	b.Uploads[step] = u
}

// prime is the multiplier with which hashes are combined.
const prime = 1099511628211

// fingerprint returns a hash that is equal for equal states.
func (b *Bucket) fingerprint() uint64 {
	id := scope{}.fingerprint(b)
	for _, name := range slices.Sorted(maps.Keys(b.Keys)) {
		id = id*prime + scope{key: name}.fingerprint(b)
	}
	for _, name := range slices.Sorted(maps.Keys(b.unapplied)) {
		id = id*prime + maphash.Bytes(hashSeed, b.unapplied[name].appendTo([]byte(name))) + 1
	}
	for _, step := range slices.Sorted(maps.Keys(b.Uploads)) {
		id = id*prime + scope{upload: step}.fingerprint(b)
	}
	return id
}

// String describes the state for a report.
func (b *Bucket) String() string {
	if !b.Exists {
		return "no bucket"
	}
	words := []string{"bucket"}
	for _, s := range []Setting{VersioningSetting, LockSetting, ACLSetting, PolicySetting, BlockSetting, LifecycleSetting, ArchiveSetting} {
		if value := b.Value(s); value != "" {
			words = append(words, fmt.Sprintf("%s=%s", s, value))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(b.Keys)) {
		words = append(words, fmt.Sprintf("%q:", name))
		for _, v := range b.Keys[name].Versions {
			words = append(words, v.describe(v.Step == b.Keys[name].Current))
		}
		for _, v := range b.Keys[name].Archive {
			words = append(words, "archived"+v.describe(false))
		}
	}
	for _, step := range slices.Sorted(maps.Keys(b.Uploads)) {
		words = append(words, fmt.Sprintf("upload#%d(%s)", step, [...]string{"open", "completed", "aborted"}[b.Uploads[step].State]))
	}
	return strings.Join(words, " ")
}

func (v Version) describe(current bool) string {
	var notes []string
	for _, n := range []struct {
		set  bool
		text string
	}{{current, "current"}, {v.Marker, "marker"}, {isNull(v), Null}, {v.Hold, "hold"}, {v.Mode != "", v.Mode}, {v.Grants.ACL != "", v.Grants.String()}} {
		if n.set {
			notes = append(notes, n.text)
		}
	}
	return fmt.Sprintf("#%d%v", v.Step, notes)
}

// Equal reports whether two states are the same.
func (b *Bucket) Equal(other *Bucket) bool { return b.fingerprint() == other.fingerprint() }
