// Package model is the history of one storage node as its clients saw it: the time, name, content and response of each
// request. It contains no checks. Package check reads it, and so does the timeline, from the JSON that [NodeHistory.Save] writes.
//
// Everything that a client writes is a value: content computed from an ID, so that any byte of any body can be traced to its
// write (see [Value] and [Content]). The ID is stored in the object's Content-Type ("application/vnd.apus.v0123456789abcdef").
//
// Package reference is the model for requests to a proxy.
package model

import (
	"net/url"
	"time"
)

// Name is a path component of arbitrary bytes. In JSON it is percent-encoded.
type Name string

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(url.PathEscape(string(n))), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(b []byte) error {
	s, err := url.PathUnescape(string(b))
	*n = Name(s)
	return err
}

// Forever is later than every run.
const Forever = time.Duration(1<<63 - 1)

// Device is one disk of one node.
type Device struct {
	Node string `json:"node"`
	Disk string `json:"disk"`
}

func (d Device) String() string { return d.Node + "/" + d.Disk }

// Outcome is the conclusion that a client may draw from a response or its absence.
type Outcome string

// Outcomes.
const (
	OK      Outcome = "ok"      // the response states what happened
	Failed  Outcome = "failed"  // certainly nothing changed
	Unknown Outcome = "unknown" // it may have happened, happen later, or never
)
