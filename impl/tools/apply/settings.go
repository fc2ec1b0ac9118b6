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

	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/cors"
	"apus/impl/s3/lifecycle"
	"apus/impl/s3/lock"
	"apus/impl/s3/notification"
	"apus/impl/s3/replication"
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
	block := b.PublicAccessBlock
	if block == nil {
		return nil
	}
	return bucketconfig.PublicAccessBlock{
		BlockPublicAcls: block.BlockPublicAcls, IgnorePublicAcls: block.IgnorePublicAcls,
		BlockPublicPolicy: block.BlockPublicPolicy, RestrictPublicBuckets: block.RestrictPublicBuckets,
	}
}

func (b *Bucket) parseBlock(text []byte) error {
	var doc bucketconfig.PublicAccessBlock
	err := xml.Unmarshal(text, &doc)
	b.PublicAccessBlock = &PublicAccessBlock{
		BlockPublicAcls: doc.BlockPublicAcls, IgnorePublicAcls: doc.IgnorePublicAcls,
		BlockPublicPolicy: doc.BlockPublicPolicy, RestrictPublicBuckets: doc.RestrictPublicBuckets,
	}
	return err
}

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

func (b *Bucket) lifecycleDocument(string) any {
	var doc lifecycle.Rules
	for _, r := range b.Lifecycle {
		filter := lifecycle.NewFilter(r.Prefix, tagList(r.Tags), (*int64)(r.LargerThan), (*int64)(r.SmallerThan))
		out := lifecycle.Rule{ID: r.ID, Status: "Enabled", Filter: filter}
		if r.Disabled {
			out.Status = "Disabled"
		}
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
		f := lifecycle.Conditions(r.Filter, r.Prefix)
		x, old := cmp.Or(r.Expiration, &lifecycle.Expiration{}), cmp.Or(r.Noncurrent, &lifecycle.Noncurrent{})
		rule := LifecycleRule{
			ID: r.ID, Disabled: r.Status != "Enabled", Prefix: f.KeyPrefix(), Tags: tagMap(f.Tags), LargerThan: (*Size)(f.Larger), SmallerThan: (*Size)(f.Smaller),
			ExpireDays: x.Days, ExpireDeleteMarkers: x.Marker, NoncurrentDays: old.Days, KeepNoncurrent: old.Keep, AbortUploadDays: cmp.Or(r.Abort, &lifecycle.Abort{}).Days,
		}
		if date, err := time.Parse(time.RFC3339, x.Date); err == nil {
			rule.ExpireDate = timeOf(date)
		}
		b.Lifecycle = append(b.Lifecycle, rule)
	}
	return err
}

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
	var doc notification.Document
	for _, r := range b.Notifications {
		arn := r.arn(account)
		doc.Rules = append(doc.Rules, notification.Rule{
			ID: r.ID, Kind: notification.KindOf(arn), ARN: arn, Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix,
		})
	}
	slices.SortStableFunc(doc.Rules, func(a, b notification.Rule) int { return strings.Compare(a.ID, b.ID) })
	return unless(doc.Rules == nil, doc)
}

func (b *Bucket) parseNotifications(text []byte) error {
	var doc notification.Document
	err := xml.Unmarshal(text, &doc)
	for _, r := range doc.Rules {
		b.Notifications = append(b.Notifications, NotificationRule{
			ID: r.ID, Target: shortTarget(r.ARN), Events: r.Events, Prefix: r.Prefix, Suffix: r.Suffix,
		})
	}
	slices.SortFunc(b.Notifications, func(a, b NotificationRule) int { return strings.Compare(a.ID, b.ID) })
	return err
}

// replicationDocument has Amazon's ARNs for the target of the first rule, and MinIO's for others.
func (b *Bucket) replicationDocument(account string) any {
	if len(b.Replication) == 0 {
		return nil
	}
	first := b.Replication[0].Target
	config := replication.Config{Role: "arn:aws:iam::" + account + ":role/" + first}
	for _, r := range b.Replication {
		arn := "arn:aws:s3:::" + r.Bucket
		if r.Target != first {
			arn = "arn:minio:replication::" + r.Target + ":" + r.Bucket
		}
		selection := replication.Selection{
			Disabled: r.Disabled, Prefix: r.Prefix, Tags: tagList(r.Tags).Encode(),
			Markers: r.DeleteMarkers, Existing: r.ExistingObjects, Modifications: r.ReplicaModifications,
		}
		config.Rules = append(config.Rules, replication.Rule{ID: r.ID, Priority: r.Priority, ARN: arn, Selection: selection})
	}
	return config.Document()
}

func (b *Bucket) parseReplication(text []byte) error {
	var doc replication.Document
	err := xml.Unmarshal(text, &doc)
	for _, e := range doc.Rules {
		b.Replication = append(b.Replication, replicationRuleOf(e, doc.Role))
	}
	return err
}

// replicationRuleOf converts a stored rule. Its target is in the ARN of the role, unless the rule has an ARN of MinIO.
func replicationRuleOf(e replication.RuleElement, role string) ReplicationRule {
	arn := append(strings.Split(e.Bucket, ":"), make([]string, 6)...) // padded, in case it lacks fields
	target := role[strings.LastIndexByte(role, '/')+1:]
	if arn[1] == "minio" {
		target = arn[4]
	}
	conditions := lifecycle.Conditions(e.Filter, e.Prefix)
	isLegacy := e.Filter == nil
	r := ReplicationRule{
		ID: e.ID, Disabled: e.Status != "Enabled", Target: strings.ToLower(target), Bucket: arn[5],
		Prefix: conditions.KeyPrefix(), Tags: tagMap(conditions.Tags),
		DeleteMarkers:   isLegacy || e.DeleteMarkerReplication.IsOn(),
		ExistingObjects: e.ExistingObjectReplication.IsOn(),
	}
	if e.Priority != nil {
		r.Priority = *e.Priority
	}
	if e.SourceSelectionCriteria != nil {
		r.ReplicaModifications = e.SourceSelectionCriteria.ReplicaModifications.IsOn()
	}
	return r
}
