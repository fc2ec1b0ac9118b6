package replication

import (
	"encoding/xml"
	"time"
)

// The query parameters of the reports.
const (
	ProgressSubresource   = "apus-replication"
	ComparisonSubresource = "apus-comparison"
)

// Progress is the state of a bucket's rules.
type Progress struct {
	XMLName xml.Name       `xml:"ReplicationProgress" json:"-"`
	Now     time.Time      `json:"now"`
	Rules   []RuleProgress `xml:"Rule" json:"rules"`
}

// RuleProgress is the state of one rule. Rules with the same destination share their backlog.
type RuleProgress struct {
	ID       string `json:"id"`
	Target   string `json:"target"`
	Bucket   string `json:"bucket"`
	Disabled bool   `json:"disabled,omitempty"`
	// The destination has everything that the rule selects, that was acknowledged after the rule and before Before, and that the source still
	// has. Since is when the rule was sent, or zero with existing objects, or when the target has moved since.
	// Before is zero if nothing is known, as in an eventual policy.
	Since  time.Time `json:"since,omitzero"`
	Before time.Time `json:"before,omitzero"`
	// Scanning reports that the existing objects are being copied.
	Scanning bool `json:"scanning,omitempty"`
	// Pending counts the oldest writes that wait, and Failed those among them that the destination refuses. More reports that there are others.
	Pending int    `json:"pending"`
	Failed  int    `json:"failed"`
	More    bool   `json:"more,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Comparison is the result for some keys. It counts a version or delete marker once for each destination.
type Comparison struct {
	XMLName xml.Name `xml:"ReplicationComparison" json:"-"`
	Keys    int64    `json:"keys"`
	Equal   int64    `json:"equal"`
	// Pending counts those that differ and wait to be copied, and Unselected those that no rule selects.
	Pending     int64        `json:"pending"`
	Unselected  int64        `json:"unselected"`
	Different   int64        `json:"different"`
	Differences []Difference `xml:"Difference" json:"differences,omitempty"`
	// NextMarker is URL-encoded. It is empty after the last key.
	NextMarker string `json:"-"`
}

// MaxDifferences limits Comparison.Differences.
const MaxDifferences = 100

// Add adds the counts and differences of another comparison.
func (c *Comparison) Add(o Comparison) {
	c.Keys, c.Equal, c.Pending = c.Keys+o.Keys, c.Equal+o.Equal, c.Pending+o.Pending
	c.Unselected, c.Different = c.Unselected+o.Unselected, c.Different+o.Different
	c.Differences = append(c.Differences, o.Differences[:min(len(o.Differences), MaxDifferences-len(c.Differences))]...)
}

// Difference is a version that a destination does not have as the source does.
type Difference struct {
	// Key is URL-encoded in XML.
	Key         string `json:"key"`
	Version     string `json:"version"`
	Destination string `json:"destination"`
	Reason      string `json:"reason"`
}
