package notification

import (
	"encoding/xml"
	"strings"
)

// The values of Rule.Kind.
const (
	Topic         = "Topic"
	Queue         = "Queue"
	CloudFunction = "CloudFunction"
)

// KindOf returns the Rule.Kind for a destination's ARN: Topic for SNS, CloudFunction for Lambda, and otherwise Queue.
func KindOf(arn string) string {
	fields := strings.Split(arn, ":")
	if len(fields) < 3 {
		return Queue
	}
	switch service := fields[2]; service {
	case "sns":
		return Topic
	case "lambda":
		return CloudFunction
	}
	return Queue
}

// Document is the XML form of a bucket's rules. It omits their Target and Region, which the server determines.
type Document struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ NotificationConfiguration"`
	Rules   []Rule   `xml:",any"`
}

// ruleElement is a TopicConfiguration, a QueueConfiguration or a CloudFunctionConfiguration.
type ruleElement struct {
	ID string `xml:"Id,omitempty"`
	// The field with the name of the rule's kind holds the ARN.
	Topic, Queue, CloudFunction string   `xml:",omitempty"`
	Events                      []string `xml:"Event"`
	Filter                      *filterElement
}

type filterElement struct {
	Rules []filterRule `xml:"S3Key>FilterRule"`
}

type filterRule struct{ Name, Value string }

// MarshalXML implements xml.Marshaler. The rule's kind determines the name of the element.
func (r *Rule) MarshalXML(enc *xml.Encoder, _ xml.StartElement) error {
	e := ruleElement{ID: r.ID, Events: r.Events, Filter: r.filterElement()}
	switch r.Kind {
	case Topic:
		e.Topic = r.ARN
	case CloudFunction:
		e.CloudFunction = r.ARN
	default:
		e.Queue = r.ARN
	}
	return enc.EncodeElement(e, xml.StartElement{Name: xml.Name{Local: r.Kind + "Configuration"}})
}

// filterElement returns the XML form of the rule's prefix and suffix, or nil if the rule applies to all keys.
func (r *Rule) filterElement() *filterElement {
	if r.Prefix == "" && r.Suffix == "" {
		return nil
	}
	prefixName, suffixName := "Prefix", "Suffix"
	if r.IsMinIO() {
		prefixName, suffixName = "prefix", "suffix"
	}
	f := &filterElement{}
	if r.Prefix != "" {
		f.Rules = append(f.Rules, filterRule{prefixName, r.Prefix})
	}
	if r.Suffix != "" {
		f.Rules = append(f.Rules, filterRule{suffixName, r.Suffix})
	}
	return f
}

// UnmarshalXML implements xml.Unmarshaler. It is for clients, and does not validate the rule.
func (r *Rule) UnmarshalXML(dec *xml.Decoder, start xml.StartElement) error {
	e := ruleElement{Filter: &filterElement{}}
	if err := dec.DecodeElement(&e, &start); err != nil {
		return err
	}
	kind := strings.TrimSuffix(start.Name.Local, "Configuration")
	*r = Rule{ID: e.ID, Kind: kind, ARN: e.Topic + e.Queue + e.CloudFunction, Events: e.Events}
	for _, f := range e.Filter.Rules {
		switch strings.ToLower(f.Name) {
		case "prefix":
			r.Prefix = f.Value
		case "suffix":
			r.Suffix = f.Value
		}
	}
	return nil
}
