// Package apply makes the buckets and identities of an account, and the targets of a cluster, match a YAML file. It is a client of the
// public APIs, and keeps no state of its own.
//
// [Load] reads and checks a file. [Store.Plan] reads the same resources from a store, into the same types, and returns the changes.
// [Plan.Run] makes them. [Store.Export] returns the file of a store.
//
// A setting that a file has replaces the stored one. Other keys, and what it omits, stay unless the plan prunes. No plan deletes a bucket.
package apply

import (
	"crypto/sha256"
	"encoding/hex"
)

// File describes a store. A section that is nil is left alone, even by pruning.
type File struct {
	Targets   section[Target]   `yaml:"targets,omitempty"`
	Policies  section[Policy]   `yaml:"policies,omitempty"`
	Providers section[Provider] `yaml:"providers,omitempty"`
	Groups    section[Group]    `yaml:"groups,omitempty"`
	Users     section[User]     `yaml:"users,omitempty"`
	Roles     section[Role]     `yaml:"roles,omitempty"`
	Buckets   section[Bucket]   `yaml:"buckets,omitempty"`

	name   string // for messages
	digest [sha256.Size]byte
	// blankSections have a name and no value. That is the same as {} unless a plan prunes.
	blankSections []pair
}

// Digest identifies the text of the file, without the secrets and policies to which it refers.
func (f *File) Digest() string { return hex.EncodeToString(f.digest[:]) }

// section holds the resources of one kind by name.
type section[T any] map[string]*T

// IsZero implements yaml.IsZeroer, so that an empty section is exported.
func (s section[T]) IsZero() bool { return s == nil }

// Target is a destination of events or of replication.
type Target struct {
	source   `yaml:"-"`
	URL      Value    `yaml:"url,omitempty"`
	Token    Value    `yaml:"token,omitempty"`
	CA       Value    `yaml:"ca,omitempty"`
	Accounts []string `yaml:"accounts,omitempty,flow"`
	Limit    int64    `yaml:"limit,omitempty" zero:"unset"`
	Rate     Size     `yaml:"rate,omitempty"`

	isStore bool
	backlog int64
}

// Policy is a managed policy.
type Policy struct {
	source      `yaml:"-"`
	Path        string            `yaml:"path,omitempty"`
	Description string            `yaml:"description,omitempty"`
	Tags        map[string]string `yaml:"tags,omitempty"`
	Document    Document          `yaml:"document,omitempty"`
}

// Provider is an OpenID Connect provider. Its name is its URL.
type Provider struct {
	source    `yaml:"-"`
	ClientIDs []string          `yaml:"clientIDs,omitempty,flow"`
	Tags      map[string]string `yaml:"tags,omitempty"`
}

// Holder has what users, groups and roles have in common.
type Holder struct {
	source   `yaml:"-"`
	Path     string   `yaml:"path,omitempty"`
	Policies []string `yaml:"policies,omitempty,flow"`
	// Buckets gives read-only or read-write access to each BUCKET[/PREFIX]. It stands for the inline policy "buckets".
	Buckets map[string]string   `yaml:"buckets,omitempty"`
	Inline  map[string]Document `yaml:"inline,omitempty"`
}

// Group is a group of users.
type Group struct {
	Holder `yaml:",inline"`
}

// User is a user of IAM.
type User struct {
	Holder   `yaml:",inline"`
	Groups   []string          `yaml:"groups,omitempty,flow"`
	Tags     map[string]string `yaml:"tags,omitempty"`
	Disabled bool              `yaml:"disabled,omitempty"`
	Keys     section[Key]      `yaml:"keys,omitempty"`
}

// Key is an access key. Without a secret, an existing key keeps its own, and a new one gets one that nobody knows.
type Key struct {
	source   `yaml:"-"`
	Secret   Value `yaml:"secret,omitempty"`
	Expires  Time  `yaml:"expires,omitempty"`
	Disabled bool  `yaml:"disabled,omitempty"`

	hasOtherSecret bool // a stored key, than the file
}

// Role is a role of IAM.
type Role struct {
	Holder             `yaml:",inline"`
	Description        string            `yaml:"description,omitempty"`
	Tags               map[string]string `yaml:"tags,omitempty"`
	MaxSessionDuration int64             `yaml:"maxSessionDuration,omitempty"`
	Trust              Document          `yaml:"trust,omitempty"`
}

// Bucket is a bucket with its settings.
type Bucket struct {
	source        `yaml:"-"`
	StoragePolicy string            `yaml:"storagePolicy,omitempty" zero:"unset"`
	Versioning    string            `yaml:"versioning,omitempty"`
	ObjectLock    bool              `yaml:"objectLock,omitempty"`
	Retention     *Retention        `yaml:"retention,omitempty"`
	Quota         *Size             `yaml:"quota,omitempty"`
	Tags          map[string]string `yaml:"tags,omitempty"`
	// Anonymous stands for a Policy, as in "mc anonymous set".
	Anonymous         string             `yaml:"anonymous,omitempty"`
	Policy            Document           `yaml:"policy,omitempty"`
	PublicAccessBlock *PublicAccessBlock `yaml:"publicAccessBlock,omitempty"`
	CORS              []CORSRule         `yaml:"cors,omitempty"`
	Lifecycle         []LifecycleRule    `yaml:"lifecycle,omitempty"`
	Notifications     []NotificationRule `yaml:"notifications,omitempty"`
	Replication       []ReplicationRule  `yaml:"replication,omitempty"`
}

// The values of Bucket.Versioning, other than "", which is that of a new bucket.
const (
	enabled   = "enabled"
	suspended = "suspended"
)

// Retention is the default retention of a bucket with Object Lock.
type Retention struct {
	Mode  string `yaml:"mode"`
	Days  int    `yaml:"days,omitempty" zero:"unset"`
	Years int    `yaml:"years,omitempty" zero:"unset"`
}

// PublicAccessBlock has Amazon's four settings.
type PublicAccessBlock struct {
	BlockPublicAcls       bool `yaml:"blockPublicAcls,omitempty"`
	IgnorePublicAcls      bool `yaml:"ignorePublicAcls,omitempty"`
	BlockPublicPolicy     bool `yaml:"blockPublicPolicy,omitempty"`
	RestrictPublicBuckets bool `yaml:"restrictPublicBuckets,omitempty"`
}

// CORSRule is a rule of a bucket's CORS configuration.
type CORSRule struct {
	ID      string   `yaml:"id,omitempty"`
	Headers []string `yaml:"headers,omitempty,flow"`
	Methods []string `yaml:"methods,flow"`
	Origins []string `yaml:"origins,flow"`
	Expose  []string `yaml:"exposeHeaders,omitempty,flow"`
	MaxAge  *int     `yaml:"maxAgeSeconds,omitempty"`
}

// LifecycleRule is a lifecycle rule.
type LifecycleRule struct {
	ID                  string            `yaml:"id,omitempty"`
	Disabled            bool              `yaml:"disabled,omitempty"`
	Prefix              string            `yaml:"prefix,omitempty"`
	Tags                map[string]string `yaml:"tags,omitempty"`
	LargerThan          *Size             `yaml:"largerThan,omitempty"`
	SmallerThan         *Size             `yaml:"smallerThan,omitempty"`
	ExpireDays          int               `yaml:"expireDays,omitempty" zero:"unset"`
	ExpireDate          Time              `yaml:"expireDate,omitempty"`
	ExpireDeleteMarkers bool              `yaml:"expireDeleteMarkers,omitempty"`
	NoncurrentDays      int               `yaml:"noncurrentDays,omitempty" zero:"unset"`
	KeepNoncurrent      int               `yaml:"keepNoncurrent,omitempty"`
	AbortUploadDays     int               `yaml:"abortUploadDays,omitempty" zero:"unset"`
}

// NotificationRule sends events to a target, which it gives by its name or by an ARN.
type NotificationRule struct {
	ID     string   `yaml:"id,omitempty"`
	Target string   `yaml:"target"`
	Events []string `yaml:"events,flow"`
	Prefix string   `yaml:"prefix,omitempty"`
	Suffix string   `yaml:"suffix,omitempty"`
}

// ReplicationRule copies objects to a bucket of a target.
type ReplicationRule struct {
	ID                   string            `yaml:"id,omitempty"`
	Disabled             bool              `yaml:"disabled,omitempty"`
	Target               string            `yaml:"target"`
	Bucket               string            `yaml:"bucket"`
	Priority             int               `yaml:"priority,omitempty"`
	Prefix               string            `yaml:"prefix,omitempty"`
	Tags                 map[string]string `yaml:"tags,omitempty"`
	DeleteMarkers        bool              `yaml:"deleteMarkers,omitempty"`
	ExistingObjects      bool              `yaml:"existingObjects,omitempty"`
	ReplicaModifications bool              `yaml:"replicaModifications,omitempty"`
}
