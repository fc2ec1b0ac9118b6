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
	// SourceMeta is the ID that a copy has at its source. A copy that is out of order also has, after a space, the ID of the
	// newest version that must be copied again after it.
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

// BucketID tells a bucket from others, also from one of its name in another cluster.
func BucketID(name string, created swift.Timestamp) string {
	sum := sha256.Sum256([]byte(name + " " + created.Normal()))
	return hex.EncodeToString(sum[:16])
}

// Config is the replication configuration of a bucket.
type Config struct {
	Role         string        `json:"role,omitempty"`
	Rules        []Rule        `json:"rules"`
	Destinations []Destination `json:"destinations"`
	// Scan is when the configuration has asked for the existing objects, or zero.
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
	// Since is just before the rule has got its selection.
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

// Covers reports whether a key is one of whose versions the selection may have some.
func (s Selection) Covers(key string) bool { return !s.Disabled && strings.HasPrefix(key, s.Prefix) }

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

// ReturnsChanges reports whether some rule replicates the changes of the replicas that a key has.
func (c *Config) ReturnsChanges(key string) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool { return r.Modifications && r.Covers(key) })
}

// Scans reports whether a destination gets existing objects.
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
	// Begun is when the write began, which is part of the names of its rows.
	Begun swift.Timestamp
	// Destinations holds the IDs of those that the rules have selected it for.
	Destinations []string
}

// String returns the value of MarkSysmeta.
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
