package replication

import (
	"encoding/xml"

	"apus/impl/s3/lifecycle"
	"apus/impl/s3/tags"
)

// Document is the XML form of a Config.
type Document struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ReplicationConfiguration"`
	Role    string
	Rules   []RuleElement `xml:"Rule"`
}

// RuleElement is the XML form of a Rule. It has either a Filter or, in the legacy form, a Prefix.
type RuleElement struct {
	ID                        string
	Priority                  *int
	Prefix                    *string
	Filter                    *lifecycle.Filter // without conditions on the size
	Status                    string
	SourceSelectionCriteria   *SourceSelectionCriteria
	ExistingObjectReplication *Switch
	Bucket                    string `xml:"Destination>Bucket"`
	DeleteMarkerReplication   *Switch
}

// SourceSelectionCriteria selects further changes for replication.
type SourceSelectionCriteria struct{ ReplicaModifications *Switch }

// Switch is an element whose Status is "Enabled" or "Disabled".
type Switch struct{ Status string }

func newSwitch(on bool) *Switch {
	if on {
		return &Switch{"Enabled"}
	}
	return &Switch{"Disabled"}
}

// IsOn reports whether the element is present and enabled.
func (s *Switch) IsOn() bool { return s != nil && s.Status == "Enabled" }

// Document returns the XML form of the configuration.
func (c *Config) Document() Document {
	doc := Document{Role: c.Role}
	for _, r := range c.Rules {
		doc.Rules = append(doc.Rules, r.element())
	}
	return doc
}

func (r Rule) element() RuleElement {
	e := RuleElement{ID: r.ID, Status: newSwitch(!r.Disabled).Status, Bucket: r.ARN}
	if r.Legacy {
		e.Prefix = &r.Prefix
	} else {
		e.Priority = &r.Priority
		e.Filter = lifecycle.NewFilter(r.Prefix, tags.Decode(r.Tags), nil, nil)
		e.DeleteMarkerReplication = newSwitch(r.Markers)
	}
	if r.Existing {
		e.ExistingObjectReplication = newSwitch(true)
	}
	if r.Modifications {
		e.SourceSelectionCriteria = &SourceSelectionCriteria{ReplicaModifications: newSwitch(true)}
	}
	return e
}
