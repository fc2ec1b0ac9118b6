package apply

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/s3"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/notification"
)

// bucketTask is a task for a bucket. have is empty if the bucket is new.
type bucketTask struct {
	*task
	client     *s3.Bucket
	want, have *Bucket
}

func (p *planner) planBucket(name string, want, have *Bucket) {
	t := bucketTask{p.newTask(bucketsPhase, "bucket", name, &want.source), p.s3.Bucket(name), want, cmp.Or(have, &Bucket{})}
	t.checkStoragePolicy(have == nil)
	if have == nil {
		h := http.Header{}
		if want.StoragePolicy != "" {
			h.Set("X-Storage-Policy", want.StoragePolicy)
		}
		t.step(Create, "", func(ctx context.Context) error { return t.client.Create(ctx, h) }).
			show(nil, Bucket{StoragePolicy: want.StoragePolicy})
	}
	if want.Versioning == enabled {
		t.planVersioning()
	}
	t.planLock()
	t.planQuota()
	t.checkOptions()
	for _, s := range []setting{tagsSetting, corsSetting, lifecycleSetting} {
		t.planSetting(s)
	}

	t.task = p.newTask(rulesPhase, "bucket", name, &want.source)
	t.checkTargets()
	t.checkACL()
	t.planSetting(notificationsSetting)
	t.planSetting(replicationSetting)
	if want.has("versioning") && want.Versioning != enabled { // pruning never suspends it, since old versions would then be replaced
		t.planVersioning()
	}
	t.planAccess() // last, because the policy may deny the caller
}

func (t bucketTask) checkStoragePolicy(isNew bool) {
	name := t.want.StoragePolicy
	if name == "" || strings.EqualFold(name, t.have.StoragePolicy) {
		return
	}
	var names []string
	for _, p := range t.info().Swift.Policies {
		if names = append(names, p.Name); p.isCalled(name) && (isNew || p.isCalled(t.have.StoragePolicy)) {
			return
		}
	}
	if !isNew {
		t.requireSame("storagePolicy", name, t.have.StoragePolicy)
	} else if names != nil {
		t.add(t.want.at("storagePolicy"), "the cluster has no storage policy %.64q; use one of %s", name, strings.Join(names, ", "))
	}
}

// checkOptions refuses new rules that the proxies' options do not permit.
func (t bucketTask) checkOptions() {
	if len(t.want.Lifecycle)+len(t.want.CORS) == 0 || t.info().S3API == nil {
		return
	}
	if t.info().IAM.MaxGroups == 0 { // it may be Python Swift, whose section s3api lacks the options
		return
	}
	if len(t.want.Lifecycle) > 0 && !t.info().S3API.Lifecycle && lifecycleSetting.differs(t.want, t.have) {
		t.add(t.want.at("lifecycle"), "the cluster applies no lifecycle rules; set lifecycle = true in [filter:s3api], and s3_lifecycle_interval in [object-expirer]")
	}
	for i, r := range t.want.CORS {
		for _, origin := range r.Origins {
			if !t.info().S3API.Origins.Includes(origin) && corsSetting.differs(t.want, t.have) {
				t.add(t.want.at("cors", i), `the cluster does not admit the origin %.64q; add it to cors_preflight_allow_origin in [filter:s3api], as with "apus cluster set"`, origin)
			}
		}
	}
}

// checkACL refuses "anonymous: none" for a bucket that an ACL opens to everyone, because a file does not manage ACLs.
func (t bucketTask) checkACL() {
	block := t.have.PublicAccessBlock
	if t.manages(blockSetting.name) {
		block = t.want.PublicAccessBlock
	}
	if t.want.Anonymous != "none" || block != nil && block.IgnorePublicAcls {
		return
	}
	acl, _ := t.client.Setting(t.ctx, "acl") // a new bucket has none, and the caller need not have the right
	if bytes.Contains(acl, []byte("/groups/global/AllUsers")) {
		t.add(t.want.at("anonymous"), "the ACL of the bucket %s is public; set it to private, as with PutBucketAcl", t.name)
	}
}

func (t bucketTask) planVersioning() {
	status := t.want.Versioning
	if status == "" && t.have.Versioning != "" { // it cannot be turned off again
		status = suspended
	}
	switch {
	case status == t.have.Versioning:
	case status == suspended && t.have.ObjectLock:
		t.add(t.want.at("versioning"), "the bucket %s has Object Lock, so its versioning cannot be suspended", t.name)
	case status == suspended && len(t.have.Replication) > 0 && !t.manages("replication"):
		t.add(t.want.at("versioning"), "the bucket %s has replication rules, which need versioning; remove them with replication: []", t.name)
	default:
		t.step(actionFor(t.have.Versioning != "", true), "versioning "+status, func(ctx context.Context) error {
			return t.client.SetVersioning(ctx, strings.ToUpper(status[:1])+status[1:])
		})
	}
}

func (t bucketTask) put(subresource string, text []byte) step {
	return func(ctx context.Context) error { return t.client.SetSetting(ctx, subresource, text) }
}

func (t bucketTask) planLock() {
	want := &Bucket{ObjectLock: t.want.ObjectLock || t.have.ObjectLock, Retention: t.want.Retention}
	switch put := t.put(retentionSetting.subresource, retentionSetting.encode(want, "")); {
	case t.want.has("objectLock") && !t.want.ObjectLock && t.have.ObjectLock:
		t.add(t.want.at("objectLock"), "the bucket %s has Object Lock, which cannot be turned off", t.name)
	case want.ObjectLock && !t.have.ObjectLock:
		t.step(Create, "objectLock"+when(want.Retention != nil, " with retention"), put).show(nil, want.Retention)
	case t.manages("retention") && retentionSetting.differs(want, t.have):
		t.step(actionFor(t.have.Retention != nil, want.Retention != nil), "retention", put).show(t.have.Retention, want.Retention)
	}
}

func (t bucketTask) planQuota() {
	text := func(quota *Size) string {
		if quota == nil {
			return ""
		}
		return strconv.FormatInt(int64(*quota), 10)
	}
	switch want, have := text(t.want.Quota), text(t.have.Quota); {
	case !t.manages("quota") || want == have:
	case t.lacksSwift() || !t.who.Owner:
		t.add(t.want.at("quota"), "a quota needs an owner of the account whose key works in the Swift API, such as a user with the policy admin")
	default:
		t.step(actionFor(have != "", want != ""), "quota", func(ctx context.Context) error {
			_, err := t.container(ctx, http.MethodPost, t.name, http.Header{quotaHeader: {want}})
			return err
		}).show(t.have.Quota, t.want.Quota)
	}
}

func (t bucketTask) planSetting(s setting) {
	if t.manages(s.name) && s.differs(t.want, t.have) {
		t.set(s)
	}
}

func (t bucketTask) set(s setting) {
	text := s.encode(t.want, t.who.Account)
	action := actionFor(s.encode(t.have, "") != nil, text != nil)
	if text == nil && s.name == notificationsSetting.name { // S3 has no operation to delete them
		text, _ = xml.Marshal(notification.Document{}) // plain data
	}
	label := s.name
	if doc, err := accesspolicy.Parse(text, t.name); s.name == policySetting.name && err == nil && doc.Public() {
		label += " (public)"
	}
	if s.name == lifecycleSetting.name && slices.ContainsFunc(t.want.Lifecycle, LifecycleRule.expiresAll) {
		label += " (expires objects in the whole bucket)"
	}
	t.step(action, label, t.put(s.subresource, text)).show(s.value(t.have), s.value(t.want))
}

// checkTargets refuses rules that name a target which the account will not have once the plan has run.
func (t bucketTask) checkTargets() {
	if !t.managesTargets() { // only an administrator of the cluster can list the targets
		return
	}
	const missing = "the account %s has no target %.64q for %s; add it to the section targets"
	for i, r := range t.want.Notifications {
		names := notification.TargetNames(r.arn("")) // an ARN of MinIO can stand for two
		if !slices.ContainsFunc(names, t.hasEventTarget) {
			t.add(t.want.at("notifications", i), missing, t.who.Account, names[len(names)-1], "events")
		}
	}
	for i, r := range t.want.Replication {
		if !t.hasReplicationTarget(r.Target) {
			t.add(t.want.at("replication", i), missing, t.who.Account, r.Target, "replication")
		}
	}
}

func (p *planner) hasEventTarget(name string) bool {
	target := p.usableTarget(name)
	return target != nil && !target.isStore
}

func (p *planner) hasReplicationTarget(name string) bool {
	target := p.usableTarget(name)
	return target != nil && target.isStore
}

// usableTarget returns a target as it is once the plan has run, or nil if it does not exist or the account may not use it.
func (p *planner) usableTarget(name string) *Target {
	target := p.targets[fold(name)].value
	if target == nil {
		return nil
	}
	for _, account := range target.Accounts {
		if account == "*" || p.accountName(account) == p.who.Account {
			return target
		}
	}
	return nil
}

// planAccess plans the policy and the public access block, which can refuse it.
func (t bucketTask) planAccess() {
	block, changesBlock := t.have.PublicAccessBlock, t.manages(blockSetting.name) && blockSetting.differs(t.want, t.have)
	changesPolicy, isPublic := t.manages(policySetting.name) && policySetting.differs(t.want, t.have), false
	if doc, err := accesspolicy.Parse([]byte(t.want.Policy), t.name); err == nil { // otherwise there is none
		if isPublic = doc.Public(); changesPolicy {
			t.checkAccounts(t.want.at("policy"), doc)
		} else if t.namesCreated(doc) {
			changesPolicy = true
			t.markUnbound("policy", t.want.Policy, func(doc Document) step { return t.put(policySetting.subresource, []byte(doc)) })
		}
	}
	if changesBlock {
		block = t.want.PublicAccessBlock
	}
	refuses := changesPolicy && isPublic && block != nil && block.BlockPublicPolicy
	switch {
	case refuses && cmp.Or(t.have.PublicAccessBlock, &PublicAccessBlock{}).BlockPublicPolicy:
		t.add(t.want.at("policy"), "the policy is public, and the bucket %s has blockPublicPolicy; change one of the two", t.name)
	case refuses: // a store can have both, if the policy came first. The other settings of the block must precede the policy.
		relaxed := *block
		relaxed.BlockPublicPolicy = false
		t.step(Update, "policy and publicAccessBlock", sequence(
			t.put(blockSetting.subresource, blockSetting.encode(&Bucket{PublicAccessBlock: &relaxed}, "")),
			t.put(policySetting.subresource, []byte(t.want.Policy)),
			t.put(blockSetting.subresource, blockSetting.encode(t.want, ""))),
		).show(t.have.access(), t.want.access())
	case changesPolicy && !isPublic: // the old policy may be public, and held back only by the old block
		t.set(policySetting)
		t.planSetting(blockSetting)
	default:
		if t.planSetting(blockSetting); changesPolicy {
			t.set(policySetting)
		}
	}
}

// access returns the policy and the public access block alone.
func (b *Bucket) access() Bucket {
	return Bucket{Policy: b.Policy, PublicAccessBlock: b.PublicAccessBlock}
}

// expiresAll reports whether the rule expires current objects, whatever their names, tags and sizes.
func (r LifecycleRule) expiresAll() bool {
	expires := r.ExpireDays > 0 || r.ExpireDate != ""
	limitsSize := r.LargerThan != nil || r.SmallerThan != nil
	selects := r.Prefix != "" || len(r.Tags) > 0 || limitsSize
	return expires && !selects && !r.Disabled
}

// uses reports whether a rule of the bucket may name a target.
func (b *Bucket) uses(target string) bool {
	return slices.ContainsFunc(b.Replication, func(r ReplicationRule) bool { return r.Target == target }) ||
		slices.ContainsFunc(b.Notifications, func(r NotificationRule) bool {
			return slices.ContainsFunc(notification.TargetNames(r.arn("")), func(name string) bool { return strings.EqualFold(name, target) })
		})
}
