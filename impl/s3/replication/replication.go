// Package replication defines the replication rules of a bucket, and the extensions of the S3 API that replication uses.
//
// Between two apus clusters, a write with [ReplicaHeader] creates a replica, which is not replicated again. It needs the action
// s3:ReplicateObject, and can have the headers imports.TimestampHeader and imports.ETagHeader. A GetBucketVersioning with the source's [BucketID] in the header
// gets it back, with [KeepsIDs] or [NewIDs]. Any other store gets no such header, and each copy there has the metadata [SourceMeta].
//
//	GET /bucket?apus-replication            returns a [Progress]
//	GET /bucket?apus-comparison[&marker=K]  returns a [Comparison] of the next keys after K
//
// # Storage format
//
// This is format version 14. A bucket has its [Config] in the sysmeta Replication, as percent-encoded JSON in chunks, and its
// [Config.Scan] also in Scan. A version has its [Mark] in the sysmeta Replication, as has a delete marker that is a replica.
//
// Format version 15 adds the [TagsHistory] and the [HoldHistory] of a version, which decide between the changes of two sites.
package replication

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"slices"
	"strings"

	"apus/impl/swift"
)

// The headers.
const (
	StatusHeader  = "X-Amz-Replication-Status"
	ReplicaHeader = "X-Amz-Apus-Replica"
	// ACLHeader is "private" for a private object, in the responses to GetObjectAcl and to reads with ReplicaHeader.
	ACLHeader = "X-Amz-Apus-Acl"
	// SourceMeta is user metadata on a copy in a store that assigns its own version IDs. It holds the version's ID at
	// the source. If the copy was written out of order, newer versions must be copied again after it. The ID of the
	// newest of those then follows, after a space.
	SourceMeta = "X-Amz-Meta-Apus-Version"
)

// The values of ReplicaHeader in a response. Only a strong policy keeps IDs.
const (
	KeepsIDs = "keeps-ids"
	NewIDs   = "new-ids"
)

// The values of StatusHeader.
const (
	Pending   = "PENDING"
	Completed = "COMPLETED"
	Failed    = "FAILED"
	Replica   = "REPLICA"
)

// The sysmeta, as headers and as keys.
const (
	ConfigSysmeta = "X-Container-Sysmeta-Replication"
	ConfigKey     = "replication"
	ScanSysmeta   = "X-Container-Sysmeta-Scan"
	ScanKey       = "scan"
	MarkSysmeta   = "X-Object-Sysmeta-Replication"
)

// BucketID returns an ID that distinguishes a bucket from all others. It hashes the creation time with the name, so
// that buckets with the same name in two clusters get different IDs.
func BucketID(name string, created swift.Timestamp) string {
	sum := sha256.Sum256([]byte(name + " " + created.Normal()))
	return hex.EncodeToString(sum[:16])
}

// Config is the replication configuration of a bucket.
type Config struct {
	Role         string        `json:"role,omitempty"`
	Rules        []Rule        `json:"rules"`
	Destinations []Destination `json:"destinations"`
	// Scan is the time at which the client asked for the existing objects to be replicated, or zero.
	Scan swift.Timestamp `json:"scan,omitzero"`
}

// Destination is a bucket of a target.
type Destination struct {
	// ID is random. It stays the same for as long as some rule has the destination.
	ID     string `json:"id"`
	Target string `json:"target"`
	Bucket string `json:"bucket"`
}

// Rule selects versions for a destination.
type Rule struct {
	ID       string `json:"id"`
	Priority int    `json:"priority,omitempty"`
	// Legacy reports that the rule has the first schema, with a Prefix in place of a Filter.
	Legacy bool   `json:"legacy,omitempty"`
	ARN    string `json:"arn"`
	Selection
	// Since is a time just before the rule was stored with its current Selection.
	Since swift.Timestamp `json:"since"`
}

// Selection is what a rule replicates, and where to.
type Selection struct {
	Destination string `json:"destination"` // its ID
	Disabled    bool   `json:"disabled,omitempty"`
	Prefix      string `json:"prefix,omitempty"`
	// Tags is a query string.
	Tags string `json:"tags,omitempty"`
	// Markers selects delete markers, Existing the versions from before the rule, and Modifications the changes of a replica's tags and lock.
	Markers       bool `json:"markers,omitempty"`
	Existing      bool `json:"existing,omitempty"`
	Modifications bool `json:"modifications,omitempty"`
}

// Covers reports whether the selection is enabled and key has its prefix. It does not look at tags, so not every
// version of a covered key need be selected.
func (s Selection) Covers(key string) bool { return !s.Disabled && strings.HasPrefix(key, s.Prefix) }

// matches reports whether the selection covers key, and a version with these tags has all the tags that it requires.
func (s Selection) matches(key string, tags url.Values) bool {
	wanted, _ := url.ParseQuery(s.Tags) // apus has encoded it
	for name, values := range wanted {
		if !slices.Equal(tags[name], values) {
			return false
		}
	}
	return s.Covers(key)
}

// Rule returns the rule of the highest priority that selects a version for a destination, or nil. tags is a query string.
func (c *Config) Rule(destination, key, tags string) (best *Rule) {
	have, _ := url.ParseQuery(tags) // apus has encoded it
	for i := range c.Rules {
		r := &c.Rules[i]
		if r.Destination == destination && r.matches(key, have) && (best == nil || r.Priority > best.Priority) {
			best = r
		}
	}
	return best
}

// Any reports whether some rule of a destination satisfies f.
func (c *Config) Any(destination string, f func(Rule) bool) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.Destination == destination && f(r) })
}

// ReturnsChanges reports whether changes to the tags or the lock of a replica with this key are replicated in turn,
// usually back to its source. That needs a rule with ReplicaModifications.
func (c *Config) ReturnsChanges(key string) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.Modifications && r.Covers(key) })
}

// Scans reports whether an enabled rule replicates existing objects to the destination, which takes a scan of the
// bucket.
func (c *Config) Scans(destination string) bool {
	return c.Any(destination, func(r Rule) bool { return r.Existing && !r.Disabled })
}

// Destination returns the destination with an ID, or nil.
func (c *Config) Destination(id string) *Destination {
	if i := slices.IndexFunc(c.Destinations, func(d Destination) bool { return d.ID == id }); i >= 0 {
		return &c.Destinations[i]
	}
	return nil
}

// Mark is what a version records about its replication when it is written.
type Mark struct {
	Replica bool
	// Begun is when the write began. It is part of the names of the write's rows in the replication queue.
	Begun swift.Timestamp
	// Destinations holds the IDs of the destinations for which the rules have selected the version.
	Destinations []string
}

// String returns the value of MarkSysmeta: "REPLICA" for a replica, and otherwise the timestamp and the destinations,
// as in "1700000000.00000 ID1 ID2".
func (m Mark) String() string {
	if m.Replica {
		return Replica
	}
	return m.Begun.Normal() + " " + strings.Join(m.Destinations, " ")
}

// ParseMark is the inverse of String. Anything else gives the zero value.
func ParseMark(text string) Mark {
	first, rest, _ := strings.Cut(text, " ")
	begun, err := swift.ParseTimestamp(first)
	if err != nil {
		return Mark{Replica: text == Replica}
	}
	return Mark{Begun: begun, Destinations: strings.Fields(rest)}
}

// Has reports whether the version was selected for a destination.
func (m Mark) Has(destination string) bool { return slices.Contains(m.Destinations, destination) }
