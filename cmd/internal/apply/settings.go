package apply

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/s3/cors"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/lock"
	"apus/impl/s3/tags"
)

// This file converts the settings of a bucket from and to the documents of the S3 API.

// setting is a subresource of a bucket.
type setting struct {
	name, subresource string
	// document returns the value to marshal, or nil if the bucket lacks the setting. ARNs name the account.
	document func(b *Bucket, account string) any
	parse    func(b *Bucket, text []byte) error
}

var (
	retentionSetting     = setting{"retention", "object-lock", (*Bucket).lockDocument, (*Bucket).parseLock}
	tagsSetting          = setting{"tags", "tagging", (*Bucket).tagsDocument, (*Bucket).parseTags}
	corsSetting          = setting{"cors", "cors", (*Bucket).corsDocument, (*Bucket).parseCORS}
	lifecycleSetting     = setting{"lifecycle", "lifecycle", (*Bucket).lifecycleDocument, (*Bucket).parseLifecycle}
	notificationsSetting = setting{"notifications", "notification", (*Bucket).notificationDocument, (*Bucket).parseNotifications}
	replicationSetting   = setting{"replication", "replication", (*Bucket).replicationDocument, (*Bucket).parseReplication}
	blockSetting         = setting{"publicAccessBlock", "publicAccessBlock", (*Bucket).blockDocument, (*Bucket).parseBlock}
	policySetting        = setting{"policy", "policy", (*Bucket).policyDocument, (*Bucket).parsePolicy}

	settings = []setting{retentionSetting, tagsSetting, corsSetting, lifecycleSetting, notificationsSetting, replicationSetting, blockSetting, policySetting}
)

// encode returns the setting's document, or nil.
func (s setting) encode(b *Bucket, account string) []byte {
	switch doc := s.document(b, account).(type) {
	case nil:
		return nil
	case Document:
		return []byte(doc)
	default:
		text, _ := xml.Marshal(doc) // plain data
		return text
	}
}

// value returns the setting as a file has it, or nil.
func (s setting) value(b *Bucket) any {
	fields, _ := settingsOf(reflect.TypeFor[Bucket]())
	return unless(s.encode(b, "") == nil, reflect.ValueOf(b).Elem().FieldByIndex(fields[s.name].Index).Interface())
}

func (s setting) differs(a, b *Bucket) bool {
	if s.name == policySetting.name {
		return !a.Policy.equals(b.Policy)
	}
	return !bytes.Equal(s.encode(a, ""), s.encode(b, ""))
}

// unless returns doc, or nil if the condition holds.
func unless(isAbsent bool, doc any) any {
	if isAbsent {
		return nil
	}
	return doc
}

func (b *Bucket) policyDocument(string) any { return unless(b.Policy == "", b.Policy) }

func (b *Bucket) parsePolicy(text []byte) error {
	b.Policy = Document(text)
	return nil
}

func (b *Bucket) blockDocument(string) any {
	return unless(b.PublicAccessBlock == nil, struct {
		XMLName xml.Name `xml:"PublicAccessBlockConfiguration"`
		*PublicAccessBlock
	}{PublicAccessBlock: b.PublicAccessBlock})
}

func (b *Bucket) parseBlock(text []byte) error { return xml.Unmarshal(text, &b.PublicAccessBlock) }

func (b *Bucket) lockDocument(string) any {
	r := cmp.Or(b.Retention, &Retention{})
	return unless(!b.ObjectLock, lock.Rule{Mode: strings.ToUpper(r.Mode), Days: r.Days, Years: r.Years}.Configuration())
}

func (b *Bucket) parseLock(text []byte) error {
	r, err := lock.ParseRule(text)
	if b.ObjectLock = true; r.Mode != "" {
		b.Retention = &Retention{strings.ToLower(r.Mode), r.Days, r.Years}
	}
	return err
}

func tagList(m map[string]string) (list tags.List) {
	for _, key := range sortedKeys(m) {
		list = append(list, tags.Tag{Key: key, Value: m[key]})
	}
	return list
}

func tagMap(list []tags.Tag) map[string]string {
	m := map[string]string{}
	for _, t := range list {
		m[t.Key] = t.Value
	}
	return m
}

func sortedKeys[M ~map[string]V, V any](m M) []string { return slices.Sorted(maps.Keys(m)) }

func (b *Bucket) tagsDocument(string) any {
	return unless(len(b.Tags) == 0, tagList(b.Tags).Document())
}

func (b *Bucket) parseTags(text []byte) error {
	list, err := tags.Parse(text, tags.MaxPerBucket)
	b.Tags = tagMap(list)
	return err
}

func (b *Bucket) corsDocument(string) any {
	var doc cors.Rules
	for _, r := range b.CORS {
		doc.List = append(doc.List, cors.Rule(r))
	}
	return unless(doc.List == nil, doc)
}

func (b *Bucket) parseCORS(text []byte) error {
	var doc cors.Rules
	err := xml.Unmarshal(text, &doc)
	for _, r := range doc.List {
		b.CORS = append(b.CORS, CORSRule(r))
	}
	return err
}

type status struct{ Status string }

func statusOf(on bool) *status {
	return &status{map[bool]string{true: "Enabled", false: "Disabled"}[on]}
}

func (s *status) isOn() bool { return s != nil && s.Status == "Enabled" }

// newFilter returns the filter of a lifecycle or replication rule.
func newFilter(prefix string, with map[string]string, larger, smaller *Size) *lifecycle.Filter {
	f := &lifecycle.Filter{Tags: tagList(with), Larger: (*int64)(larger), Smaller: (*int64)(smaller)}
	conditions := len(with)
	if prefix != "" {
		f.Prefix = &prefix
	}
	for _, has := range []bool{prefix != "", larger != nil, smaller != nil} {
		if has {
			conditions++
		}
	}
	if conditions > 1 {
		return &lifecycle.Filter{And: f}
	}
	return f
}

// conditionsOf is the inverse of newFilter. A rule in the legacy form has a prefix instead of a filter.
func conditionsOf(f *lifecycle.Filter, legacyPrefix *string) (prefix string, _ *lifecycle.Filter) {
	f = cmp.Or(f, &lifecycle.Filter{Prefix: legacyPrefix})
	f = cmp.Or(f.And, f)
	return *cmp.Or(f.Prefix, new("")), f
}

func (b *Bucket) lifecycleDocument(string) any {
	var doc lifecycle.Rules
	for _, r := range b.Lifecycle {
		out := lifecycle.Rule{ID: r.ID, Status: statusOf(!r.Disabled).Status, Filter: newFilter(r.Prefix, r.Tags, r.LargerThan, r.SmallerThan)}
		if x := (lifecycle.Expiration{Days: r.ExpireDays, Date: string(r.ExpireDate), Marker: r.ExpireDeleteMarkers}); x != (lifecycle.Expiration{}) {
			out.Expiration = &x
		}
		if r.NoncurrentDays+r.KeepNoncurrent > 0 {
			out.Noncurrent = &lifecycle.Noncurrent{Days: r.NoncurrentDays, Keep: r.KeepNoncurrent}
		}
		if r.AbortUploadDays > 0 {
			out.Abort = &lifecycle.Abort{Days: r.AbortUploadDays}
		}
		doc.List = append(doc.List, out)
	}
	return unless(doc.List == nil, doc)
}

func (b *Bucket) parseLifecycle(text []byte) error {
	var doc lifecycle.Rules
	err := xml.Unmarshal(text, &doc)
	for _, r := range doc.List {
		prefix, f := conditionsOf(r.Filter, r.Prefix)
		x, old := cmp.Or(r.Expiration, &lifecycle.Expiration{}), cmp.Or(r.Noncurrent, &lifecycle.Noncurrent{})
		rule := LifecycleRule{
			ID: r.ID, Disabled: r.Status != "Enabled", Prefix: prefix, Tags: tagMap(f.Tags), LargerThan: (*Size)(f.Larger), SmallerThan: (*Size)(f.Smaller),
			ExpireDays: x.Days, ExpireDeleteMarkers: x.Marker, NoncurrentDays: old.Days, KeepNoncurrent: old.Keep, AbortUploadDays: cmp.Or(r.Abort, &lifecycle.Abort{}).Days,
		}
		if date, err := time.Parse(time.RFC3339, x.Date); err == nil {
			rule.ExpireDate = timeOf(date)
		}
		b.Lifecycle = append(b.Lifecycle, rule)
	}
	return err
}

type notificationDocument struct {
	XMLName xml.Name              `xml:"NotificationConfiguration"`
	Rules   []notificationElement `xml:",any"`
}

type notificationElement struct {
	XMLName                     xml.Name
	ID                          string       `xml:"Id"`
	Queue, Topic, CloudFunction string       `xml:",omitempty"`
	Events                      []string     `xml:"Event"`
	Filters                     []filterRule `xml:"Filter>S3Key>FilterRule"`
}

type filterRule struct{ Name, Value string }

// queueARN matches the ARNs for which the name of a target stands.
var queueARN = regexp.MustCompile(`^arn:aws:sqs:[^:]*:[^:]*:([^:]+)$`)

func shortTarget(arnOrName string) string {
	if name := queueARN.ReplaceAllString(arnOrName, "$1"); !strings.Contains(name, ":") {
		return strings.ToLower(name)
	}
	return arnOrName
}

func (r NotificationRule) arn(account string) string {
	if strings.Contains(r.Target, ":") {
		return r.Target
	}
	return "arn:aws:sqs:us-east-1:" + account + ":" + r.Target
}

// notificationDocument orders the rules by ID, because a store returns them by their kind.
func (b *Bucket) notificationDocument(account string) any {
	var doc notificationDocument
	for _, r := range b.Notifications {
		e := notificationElement{ID: r.ID, Events: r.Events}
		kind, arn := "Queue", &e.Queue
		if strings.HasPrefix(r.Target, "arn:aws:sns:") {
			kind, arn = "Topic", &e.Topic
		} else if strings.HasPrefix(r.Target, "arn:aws:lambda:") {
			kind, arn = "CloudFunction", &e.CloudFunction
		}
		e.XMLName.Local, *arn = kind+"Configuration", r.arn(account)
		e.Filters = slices.DeleteFunc([]filterRule{{"prefix", r.Prefix}, {"suffix", r.Suffix}}, func(f filterRule) bool { return f.Value == "" })
		doc.Rules = append(doc.Rules, e)
	}
	slices.SortStableFunc(doc.Rules, func(a, b notificationElement) int { return strings.Compare(a.ID, b.ID) })
	return unless(doc.Rules == nil, doc)
}

func (b *Bucket) parseNotifications(text []byte) error {
	var doc notificationDocument
	err := xml.Unmarshal(text, &doc)
	for _, e := range doc.Rules {
		filters := map[string]string{}
		for _, f := range e.Filters {
			filters[strings.ToLower(f.Name)] = f.Value
		}
		b.Notifications = append(b.Notifications, NotificationRule{e.ID, shortTarget(e.Queue + e.Topic + e.CloudFunction), e.Events, filters["prefix"], filters["suffix"]})
	}
	slices.SortFunc(b.Notifications, func(a, b NotificationRule) int { return strings.Compare(a.ID, b.ID) })
	return err
}

type replicationDocument struct {
	XMLName xml.Name `xml:"ReplicationConfiguration"`
	Role    string
	Rules   []replicationElement `xml:"Rule"`
}

type replicationElement struct {
	ID, Status                                         string
	Priority                                           int
	Prefix                                             *string
	Filter                                             *lifecycle.Filter
	Bucket                                             string `xml:"Destination>Bucket"`
	DeleteMarkerReplication, ExistingObjectReplication *status
	Modifications                                      *status `xml:"SourceSelectionCriteria>ReplicaModifications"`
}

// replicationDocument has Amazon's ARNs for the target of the first rule, and MinIO's for others.
func (b *Bucket) replicationDocument(account string) any {
	if len(b.Replication) == 0 {
		return nil
	}
	first := b.Replication[0].Target
	doc := replicationDocument{Role: "arn:aws:iam::" + account + ":role/" + first}
	for _, r := range b.Replication {
		arn := "arn:aws:s3:::" + r.Bucket
		if r.Target != first {
			arn = "arn:minio:replication::" + r.Target + ":" + r.Bucket
		}
		doc.Rules = append(doc.Rules, replicationElement{
			ID: r.ID, Status: statusOf(!r.Disabled).Status, Priority: r.Priority, Filter: newFilter(r.Prefix, r.Tags, nil, nil), Bucket: arn,
			DeleteMarkerReplication: statusOf(r.DeleteMarkers), ExistingObjectReplication: statusOf(r.ExistingObjects), Modifications: statusOf(r.ReplicaModifications),
		})
	}
	return doc
}

func (b *Bucket) parseReplication(text []byte) error {
	var doc replicationDocument
	err := xml.Unmarshal(text, &doc)
	for _, e := range doc.Rules {
		prefix, f := conditionsOf(e.Filter, e.Prefix)
		arn := append(strings.Split(e.Bucket, ":"), make([]string, 6)...)
		target := doc.Role[strings.LastIndexByte(doc.Role, '/')+1:]
		if arn[1] == "minio" {
			target = arn[4]
		}
		b.Replication = append(b.Replication, ReplicationRule{
			ID: e.ID, Disabled: e.Status != "Enabled", Target: strings.ToLower(target), Bucket: arn[5], Priority: e.Priority, Prefix: prefix, Tags: tagMap(f.Tags),
			DeleteMarkers: e.Filter == nil || e.DeleteMarkerReplication.isOn(), ExistingObjects: e.ExistingObjectReplication.isOn(), ReplicaModifications: e.Modifications.isOn(),
		})
	}
	return err
}
