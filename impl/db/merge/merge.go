// Package merge computes what an account or container would show once some of its replicas had been
// replicated to each other. It is the pure part of a majority read; the proxy sends the requests.
//
// # Protocol
//
// The proxy first sends an ordinary HEAD to a majority of the primaries, or an ordinary listing request to
// all of them: an object write is acknowledged before a majority has its row. If the responses agree,
// they are the result.
//
// Otherwise it sends a GET with [StateHeader]. An apus server echoes the header and responds with a
// [State], in which removed metadata and deleted rows appear with their timestamps, also for a deleted
// container. States are merged as the broker merges them.
//
// A Python server ignores the header and sends an ordinary listing, in which a deleted row looks like a
// missed one. Such replicas vote on each key and each name instead: a value stands if all voters show it,
// or a majority of the primaries. Otherwise the result is [ErrUndecided]. For a disputed name, the object
// servers are queried first.
//
// # Sharded containers
//
// The rows of a sharded container are in several databases. The proxy requests a [Page] from each replica of each,
// and [Union] merges them into a listing.
package merge

import "errors"

const (
	// StateHeader requests a State, and marks a response that holds one.
	StateHeader = "X-Backend-Replica-State"
	// RevivedParam, in a request for a State, is the timestamp of a deletion that rows on other replicas have undone. A
	// replica that has this deletion reports the metadata that it has saved.
	RevivedParam = "revived"
	// SubdirDigestHeader is a digest of the first object of each subdirectory in a listing.
	// Two replicas may list one subdirectory for different objects, each of which the other
	// has deleted.
	SubdirDigestHeader = "X-Backend-Subdir-Witnesses"
)

// ErrUndecided means that replicas differ and lack the timestamps to determine which is right.
var ErrUndecided = errors.New("replicas disagree and do not report tombstones")

// State is the metadata of one replica and a page of its rows.
type State struct {
	Metadata map[string]Value `json:"metadata"` // by canonical header name
	Rows     []Row            `json:"rows"`
}

// Value is a metadata value; empty if the key was removed. Timestamps in this package are in Swift's
// internal format, which sorts as text.
type Value struct {
	Text      string `json:"value"`
	Timestamp string `json:"timestamp"`
}

// Object is an entry of a JSON listing.
type Object struct {
	Bytes        int64  `json:"bytes"`
	Hash         string `json:"hash"`
	Name         string `json:"name"`
	ContentType  string `json:"content_type"`
	LastModified string `json:"last_modified"` // the metadata timestamp; sorts as text
}

// Row is an object or a tombstone, with the timestamps that a listing omits.
type Row struct {
	Object
	Deleted              bool   `json:"deleted,omitempty"`
	DataTimestamp        string `json:"data_timestamp"`
	ContentTypeTimestamp string `json:"content_type_timestamp"`
}

// Report is the response of one replica to a request for its State. A node without the database makes no
// report: it has nothing to merge and abstains from votes.
type Report struct {
	State
	Primary bool
	// Timestamped is false for a Python server: State then has neither tombstones nor timestamps.
	Timestamped bool
}

// mergeable returns the reports to merge by timestamp, or false if the replicas must vote.
func mergeable(reports []Report, majority int) ([]Report, bool) {
	var timestamped []Report
	primaries := 0
	for _, r := range reports {
		if r.Timestamped {
			timestamped = append(timestamped, r)
			if r.Primary {
				primaries++
			}
		}
	}
	return timestamped, len(timestamped) == len(reports) || primaries >= majority
}

// vote returns the value that all reports, or a majority of the primaries, have. Values holds one for
// each report.
func vote[T comparable](reports []Report, values []T, majority int) (winner T, ok bool) {
	for _, candidate := range values {
		all, primaries := 0, 0
		for i, v := range values {
			if v == candidate {
				all++
				if reports[i].Primary {
					primaries++
				}
			}
		}
		if all == len(values) || primaries >= majority {
			return candidate, true
		}
	}
	return winner, false
}
