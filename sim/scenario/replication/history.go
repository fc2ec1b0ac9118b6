package replication

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/sim/driver"
	ref "apus/sim/reference"
)

// Rule is a replication rule.
type Rule struct {
	Prefix            string
	Markers, Existing bool
	// Modifications also replicates the changes of replicas.
	Modifications bool
}

// Document returns the configuration that replicates to a bucket of a target.
func (r Rule) Document(target, bucket string) string {
	status := map[bool]string{true: "<Status>Enabled</Status>", false: "<Status>Disabled</Status>"}
	return fmt.Sprintf("<ReplicationConfiguration><Role>arn:aws:iam::test:role/%s</Role><Rule>%s<Filter><Prefix>%s</Prefix></Filter>"+
		"<Destination><Bucket>arn:aws:s3:::%s</Bucket></Destination><DeleteMarkerReplication>%s</DeleteMarkerReplication>"+
		"<SourceSelectionCriteria><ReplicaModifications>%s</ReplicaModifications></SourceSelectionCriteria>"+
		"<ExistingObjectReplication>%s</ExistingObjectReplication></Rule></ReplicationConfiguration>",
		target, status[true], r.Prefix, bucket, status[r.Markers], status[r.Modifications], status[r.Existing])
}

// Pair is a bucket and its destination, with the writes of the clients. Its checks must not overlap each other.
type Pair struct {
	Rule
	From, To *driver.Bucket
	// Strong reports that the source has a strong policy, KeepsIDs that the destination has, and Expires that the source may have lifecycle rules.
	Strong, KeepsIDs, Expires bool
	// Skew is how far the clock of a proxy may differ from that of the clients.
	Skew time.Duration

	seen  []copied           // at the destination, oldest first within a key
	done  map[versionID]bool // the acknowledged versions that the destination has had, or the source has deleted
	turns int

	mu      sync.Mutex // guards the rest
	writes  []write
	applies time.Time
}

type versionID struct{ key, id string }

// write is a request that may have changed the source.
type write struct {
	ref.Record
	// reached is when it has reached an object server, or else when it has begun. Its acknowledgement follows that.
	reached time.Time
}

// Add adds a write that has ended. stored is when it has reached an object server, or zero.
func (p *Pair) Add(rec *ref.Record, stored time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if stored.IsZero() {
		stored = rec.Start
	}
	p.writes = append(p.writes, write{*rec, stored})
}

// Apply records the time from which the rule selects every write.
func (p *Pair) Apply(from time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applies = from
}

// Applies returns that time, or zero.
func (p *Pair) Applies() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.applies
}

func (p *Pair) history() []write {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.writes)
}

// any reports whether some write of a key satisfies f.
func (p *Pair) any(key string, f func(write) bool) bool {
	return slices.ContainsFunc(p.history(), func(w write) bool { return w.Key == key && f(w) })
}

func (w write) version() versionID { return versionID{w.Key, w.Result.Fields[ref.VersionID]} }

// marks reports whether a write asks for a delete marker.
func (w write) marks() bool { return w.Kind == ref.Delete && w.VersionID == "" }

// creates reports whether a write is acknowledged with the ID of a new version or delete marker.
func (w write) creates() bool {
	adds := w.marks() || slices.Contains([]ref.Kind{ref.Put, ref.Copy, ref.Complete}, w.Kind)
	return adds && w.Result.OK() && !slices.Contains([]string{"", ref.Null}, w.version().id)
}

// mayHaveMarked reports whether a write may have created a delete marker with an ID, or with any if that is empty.
func (w write) mayHaveMarked(id string) bool {
	if !w.marks() || w.Result.Status == http.StatusForbidden {
		return false
	}
	return id == "" || !w.creates() || w.version().id == id
}

func (r Rule) covers(key string, marker bool) bool {
	return strings.HasPrefix(key, r.Prefix) && (r.Markers || !marker)
}
