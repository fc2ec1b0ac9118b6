// Package lock parses and renders the S3 documents of object lock: a version's retention and legal hold, and a
// bucket's default retention. Package objectlock has the rules.
package lock

import (
	"encoding/xml"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/swift/objectlock"
)

// Retention modes.
const (
	Governance = objectlock.Governance
	Compliance = objectlock.Compliance
)

// Retention is the XML form of a version's retention.
type Retention struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Retention"`
	Mode    string   `xml:"Mode"`
	Until   string   `xml:"RetainUntilDate"`
}

// Document returns the XML form of a retention. Its fields are empty if the version has no retention.
func Document(r objectlock.Retention) Retention {
	if r.Mode == "" {
		return Retention{}
	}
	return Retention{Mode: r.Mode, Until: r.Date()}
}

// New returns the retention for a mode and an RFC 3339 date that a client has sent. The date must be in the future.
func New(mode, until string, now time.Time) (objectlock.Retention, error) {
	at, err := time.Parse(time.RFC3339Nano, until)
	switch {
	case mode != Governance && mode != Compliance:
		return objectlock.Retention{}, s3err.MalformedXML.New()
	case err != nil:
		return objectlock.Retention{}, s3err.MalformedXML.New()
	case !at.After(now):
		return objectlock.Retention{}, s3err.InvalidArgument.WithMessage("The retain until date must be in the future!")
	}
	r := objectlock.NewRetention(mode, at)
	return r, assert.Check(objectlock.Lock{Retention: r}.Protects(false, now), "a retention that is accepted protects its version", r.Until)
}

// Parse parses the document of PutObjectRetention. An empty one removes the retention.
func Parse(text []byte, now time.Time) (objectlock.Retention, error) {
	doc, err := document.Parse(text, "Retention")
	if err != nil {
		return objectlock.Retention{}, err
	}
	if len(doc.Children) == 0 {
		return objectlock.Retention{}, nil
	}
	return New(doc.TrimmedValue("Mode"), doc.TrimmedValue("RetainUntilDate"), now)
}

// LegalHold is the XML form of a version's legal hold.
type LegalHold struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LegalHold"`
	Status  string   `xml:"Status"` // "ON" or "OFF"
}

// Rule is the default retention for new versions in a bucket with object lock. An empty Mode
// means no default.
type Rule struct {
	Mode  string `json:",omitempty"`
	Days  int    `json:",omitempty"`
	Years int    `json:",omitempty"`
}

// maxDays is Amazon's limit of a hundred years.
const maxDays = 36500

// ParseRule parses the document of PutObjectLockConfiguration. A document without a Rule element gives the zero Rule,
// which means no default retention.
func ParseRule(text []byte) (Rule, error) {
	doc, err := document.Parse(text, "ObjectLockConfiguration")
	if err != nil {
		return Rule{}, err
	}
	if doc.TrimmedValue("ObjectLockEnabled") != "Enabled" {
		return Rule{}, s3err.MalformedXML.New()
	}
	if len(doc.All("Rule")) == 0 {
		return Rule{}, nil
	}
	rule := doc.Child("Rule")
	if rule == nil || rule.Child("DefaultRetention") == nil {
		return Rule{}, s3err.MalformedXML.New()
	}
	e := rule.Child("DefaultRetention")
	r := Rule{Mode: e.TrimmedValue("Mode")}
	days, hasDays := e.Value("Days")
	years, hasYears := e.Value("Years")
	// The rule needs a valid mode, and exactly one of Days and Years.
	if r.Mode != Governance && r.Mode != Compliance || hasDays == hasYears {
		return r, s3err.MalformedXML.New()
	}
	n, err := strconv.Atoi(strings.TrimSpace(days + years))
	if err != nil {
		return r, s3err.MalformedXML.New()
	}
	if hasDays {
		r.Days = n
	} else {
		r.Years = n
	}
	if n <= 0 || r.Days > maxDays || r.Years > maxDays/365 {
		return r, s3err.InvalidRetentionPeriod.New()
	}
	return r, nil
}

// Retention returns the retention of a version created now.
func (r Rule) Retention(now time.Time) objectlock.Retention {
	if r.Mode == "" {
		return objectlock.Retention{}
	}
	return objectlock.NewRetention(r.Mode, now.UTC().AddDate(r.Years, 0, r.Days))
}

// Configuration is the XML form of a Rule.
type Configuration struct {
	XMLName xml.Name          `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ObjectLockConfiguration"`
	Enabled string            `xml:"ObjectLockEnabled"`
	Default *defaultRetention `xml:"Rule>DefaultRetention"`
}

type defaultRetention struct {
	Mode  string `xml:"Mode"`
	Days  int    `xml:"Days,omitempty"`
	Years int    `xml:"Years,omitempty"`
}

// Configuration returns the XML form of the rule.
func (r Rule) Configuration() Configuration {
	c := Configuration{Enabled: "Enabled"}
	if r.Mode != "" {
		c.Default = &defaultRetention{r.Mode, r.Days, r.Years}
	}
	return c
}
