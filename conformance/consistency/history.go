// Package consistency runs concurrent clients against a Swift or S3 store, injects faults, records the history of the
// requests, and checks it against package spec.
//
// # How responses are interpreted
//
//   - 2xx, or 404 to a DELETE of the Swift API: The request has succeeded.
//   - 404 or 405 for a key, a version or an upload, 412, InvalidPart, or a refusal because of Object Lock: The request
//     was refused. The state of the bucket must justify that.
//   - No connection, 501, or another 4xx: The request has failed. A write must never take effect.
//   - Another status, a timeout or a broken connection: A write is indefinite. It may take effect at any later time, or
//     never. So is one that got 408, 499, an unexpected 404, or 409 in the Swift API. A read is ignored.
//
// No request is retried.
package consistency

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"apus/conformance/spec"
)

// History is everything that a run has recorded. Its times count from Start.
type History struct {
	Start      time.Time       `json:"start"`
	Versioning spec.Versioning `json:"versioning,omitempty"` // of the empty bucket at the start
	Features   []Feature       `json:"features,omitempty"`   // that the run was to test
	// Faults holds the faults that the run has injected. Those that it could not inject have an Error.
	Faults     []Outage `json:"faults,omitempty"`
	Operations []Op     `json:"operations"`
}

// Op is one request and its response.
type Op struct {
	spec.Op
	Endpoint string `json:"endpoint"`
	// Status is a status code with S3's error code, "timeout", "no connection", "not sent" or "broken connection".
	Status    string `json:"status"`
	RequestID string `json:"request_id,omitempty"` // by which the store's logs know the request
	Error     string `json:"error,omitempty"`
	Corrupt   bool   `json:"corrupt,omitzero"` // the body does not match the ETag
	Final     bool   `json:"final,omitzero"`   // a read after the end of the workload
}

// String describes the operation in one line.
func (op Op) String() string {
	return fmt.Sprintf("%11.6f s to %11.6f s  client %-2d  %s  %v (%s)",
		op.Call.Seconds(), op.Return.Seconds(), op.Client, op.Endpoint, op.Op, op.Status)
}

// HasResult reports whether the response tells something about the state of the bucket.
func (op Op) HasResult() bool {
	return op.Response.Outcome == spec.OK || op.Response.Outcome == spec.Refused
}

// Outage is the time for which a fault lasted.
type Outage struct {
	Fault string        `json:"fault"`
	Begin time.Duration `json:"begin_ns"`
	End   time.Duration `json:"end_ns"`
	Error string        `json:"error,omitempty"` // why the fault could not be begun or ended
}

// jsonOptions writes durations as nanoseconds, and refuses fields that a history does not have.
var jsonOptions = json.JoinOptions(
	json.RejectUnknownMembers(true),
	json.WithMarshalers(json.MarshalFunc(func(d time.Duration) ([]byte, error) { return json.Marshal(int64(d)) })),
	json.WithUnmarshalers(json.UnmarshalFunc(func(text []byte, d *time.Duration) error {
		return json.Unmarshal(text, (*int64)(d))
	})),
)

// Load reads a history that [History.SaveJSON] has written.
func Load(name string) (*History, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), text); err != nil {
		return nil, err
	}
	h := &History{}
	if err := json.Unmarshal(text, h, jsonOptions); err != nil {
		return nil, err
	}
	if len(h.Operations) == 0 {
		return nil, errors.New("the file has no operations")
	}
	return h, nil
}
