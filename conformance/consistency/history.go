// Package consistency runs concurrent clients against a Swift or S3 endpoint, records the
// history of their requests, and checks it for linearizability.
//
// Each key is checked as two separate registers: its writes with GET and HEAD, and its writes
// with its entries in listings. They are not compared with each other, because an
// unacknowledged write may become visible in either first.
//
// # How responses are interpreted
//
//   - 2xx to a write, or 404 to a DELETE: The write took effect. The status says nothing about the
//     previous state.
//   - 412 to a conditional PUT, or 404 with If-Match: The condition did not hold. This is checked
//     until the key's first indefinite write.
//   - 409 or 501 to a conditional PUT: Nothing was written.
//   - any other status, a timeout or a connection error: A write is indefinite: it may take effect
//     at any later time, or never. A read is ignored. Writes are not retried.
//
// # Anomalies
//
//   - stale read: A read returned a state that an acknowledged write had replaced before the read
//     began.
//   - read that goes back in time: A read returned an older state than an earlier read, and the
//     newer write had not been acknowledged.
//   - lost write: A stale read at the end, on which all responding endpoints agree. Replication may
//     still restore the write later.
//   - stale listing: A listing showed a state that was older than an acknowledged write or an
//     earlier listing.
//   - corrupt body: The MD5 of a body differs from its ETag.
//   - other: Any other history that is not linearizable, such as two successful PUTs with the same
//     If-Match.
//   - other, in listings: The same for listings, such as two listings that disagree on the order of
//     concurrent writes.
package consistency

import (
	"maps"
	"path"
	"slices"
	"time"
)

// Outcome is what a response tells the client about its request.
type Outcome string

// The outcomes.
const (
	OK         Outcome = "ok"
	Rejected   Outcome = "rejected"   // a PUT's condition did not hold
	Failed     Outcome = "failed"     // a read without a result, or a write that had no effect
	Indefinite Outcome = "indefinite" // a write that may take effect at any later time, or never
)

// methodList is the Method of a listing.
const methodList = "LIST"

// Op is one request and its response.
type Op struct {
	Client   int    `json:"client"`
	Endpoint string `json:"endpoint"`
	Method   string `json:"method"` // PUT, DELETE, GET, HEAD or LIST
	// Key has the form "prefix/name". A listing has the prefix with its slash.
	Key string `json:"key"`
	// Value is the ETag that was written or read. Empty means that the object is absent.
	Value string `json:"value,omitempty"`
	// If is a PUT's condition: "*" for If-None-Match, or for If-Match an ETag that an earlier
	// successful operation wrote or read.
	If      string            `json:"if,omitempty"`
	Entries map[string]string `json:"entries,omitempty"` // a listing's ETags, by key
	Call    time.Duration     `json:"call_ns"`           // since the start of the workload
	Return  time.Duration     `json:"return_ns"`
	Outcome Outcome           `json:"outcome"`
	Status  string            `json:"status"` // a status code, "timeout" or "connection error"
	Error   string            `json:"error,omitempty"`
	Corrupt bool              `json:"corrupt,omitempty"` // the body does not match the ETag
	Final   bool              `json:"final,omitempty"`   // a read after the end of the workload
}

func (op Op) isWrite() bool { return op.Method == "PUT" || op.Method == "DELETE" }

// mayWrite reports whether the operation may have changed its key.
func (op Op) mayWrite() bool { return op.isWrite() && (op.Outcome == OK || op.Outcome == Indefinite) }

// register holds the writes of one key, and either its reads or its listing entries.
type register []Op

// registers splits a history into registers. It omits failed operations and corrupt reads.
func registers(history []Op) (all []register) {
	objects, listings := map[string]register{}, map[string][]Op{}
	for _, op := range history {
		switch {
		case op.Outcome == Failed || op.Corrupt:
		case op.Method != methodList:
			objects[op.Key] = append(objects[op.Key], op)
		default:
			listings[op.Key] = append(listings[op.Key], op)
			for key := range op.Entries {
				if objects[key] == nil { // also check a key that only listings mention
					objects[key] = register{}
				}
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		var listed register
		for _, op := range objects[key] {
			if op.mayWrite() {
				op.If = "" // the condition applied to the object, not to the listing
				listed = append(listed, op)
			}
		}
		for _, op := range listings[path.Dir(key)+"/"] {
			op.Key, op.Value, op.Entries = key, op.Entries[key], nil
			listed = append(listed, op)
		}
		all = append(all, objects[key], listed)
	}
	return all
}
