package driver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/sim/reference"
)

func (c *call) createBucket() reference.Result {
	r := c.request(http.MethodPut, "").set("X-Storage-Policy", c.policy)
	if c.op.To.Lock {
		r.set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	return c.send(r).Result
}

func (c *call) deleteBucket() reference.Result {
	return c.send(c.request(http.MethodDelete, "")).Result
}

func (c *call) headBucket() reference.Result {
	resp := c.send(c.request(http.MethodHead, ""))
	if resp.OK() {
		resp.Fields[reference.Metadata] = resp.header.Get("X-Container-Meta-Step") + resp.header.Get("X-Container-Meta-0") // of a refused request
		resp.Fields[reference.Count] = resp.header.Get("X-Container-Object-Count")
		resp.Fields[reference.Bytes] = resp.header.Get("X-Container-Bytes-Used")
	}
	return resp.Result
}

func (c *call) listBuckets() reference.Result {
	var doc struct {
		Names []string `xml:"Buckets>Bucket>Name"`
	}
	resp := c.send(newRequest(http.MethodGet, "/"))
	if resp.decode(&doc) {
		resp.Fields[reference.Value] = strconv.FormatBool(slices.Contains(doc.Names, c.Name))
	}
	return resp.Result
}

// Swift's defaults for max_meta_count and max_meta_overall_size. A new store of apus raises only the first.
const maxMetaCount, maxMetaSize = 90, 4096

// fillMetadata gives a request as many items and bytes as a container can have. With the stored item, they are too many.
func fillMetadata(r *request) {
	for i, left := 0, maxMetaSize; i < maxMetaCount; i++ {
		name, size := fmt.Sprint(i), left/(maxMetaCount-i)
		r.set("X-Container-Meta-"+name, strings.Repeat("x", size-len(name)))
		left -= size
	}
}

func (c *call) putSetting() reference.Result {
	to, setting := c.op.To, c.op.Setting
	switch {
	case setting == reference.MetadataSetting:
		r := c.request(http.MethodPost, "")
		if c.op.Corrupt {
			fillMetadata(r)
		} else {
			r.header.Set("X-Container-Meta-Step", to.Value(setting))
		}
		for i := 0; c.op.Alternate && i < 50; i++ { // more than half of max_meta_count
			r.set(fmt.Sprintf("X-Remove-Container-Meta-%d-%d", c.op.Step, i), "x")
		}
		return c.send(r).Result
	case setting == reference.ACLSetting && !c.op.Swift:
		return c.send(c.bucketGrantsRequest(to.ACL)).Result
	case setting == reference.ACLSetting:
		return c.send(c.aclRequest(to.ACL)).Result
	case setting == reference.ArchiveSetting:
		header := map[string]string{reference.Stack: "X-Versions-Location", reference.History: "X-History-Location"}[to.Archive]
		return c.attach(archiveSuffix, c.request(http.MethodPost, "").set(header, c.Name+archiveSuffix))
	case setting == reference.MirrorSetting:
		target := "http://" + c.Proxies[0] + account + "/" + c.Mirror().Name
		if c.SyncRealm != "" {
			target = c.SyncRealm + strings.TrimPrefix(account, "/v1") + "/" + c.Mirror().Name
		}
		return c.attach(mirrorSuffix, c.request(http.MethodPost, "").set("X-Container-Sync-To", target).set("X-Container-Sync-Key", syncKey))
	case to.Value(setting) == "":
		return c.send(c.request(http.MethodDelete, "").subresource(string(setting))).Result
	}
	return c.upload(c.request(http.MethodPut, "").subresource(string(setting)), c.document(setting, to)).Result
}

// The containers that belong to a bucket have its name and a suffix.
const (
	archiveSuffix = "-archive"
	mirrorSuffix  = "-mirror"
	syncKey       = "key of the mirror"
)

// Mirror returns the container to which container sync copies the bucket.
func (b *Bucket) Mirror() *Bucket { return b.Bucket(b.Name+mirrorSuffix, b.policy) }

// attach creates a container that belongs to the bucket, and then sends the request that names it.
func (c *call) attach(suffix string, r *request) reference.Result {
	create := newRequest(http.MethodPut, account+"/"+c.Name+suffix).set("X-Container-Sync-Key", syncKey)
	create.set("X-Container-Read", ".r:*") // the key does not authorize the HEAD that precedes each upload
	if resp := c.send(create); !resp.OK() {
		return resp.Result
	}
	return c.send(r).Result
}

func (c *call) aclRequest(acl reference.ACL) *request {
	var read, write []string
	if acl.Public {
		read = []string{map[bool]string{false: ".r:*", true: ".referrer:*"}[c.op.Alternate]}
	}
	if acl.Public && !acl.Unlisted {
		read = append(read, ".rlistings")
	}
	if acl.GuestReads {
		read = append(read, users[reference.Guest].Name)
	}
	if acl.GuestWrites {
		write = append(write, users[reference.Guest].Name)
	}
	r := c.request(http.MethodPost, "")
	r.header.Set("X-Container-Read", strings.Join(read, ","))
	r.header.Set("X-Container-Write", strings.Join(write, ","))
	return r
}

// document returns the body that sets a setting. Those with an ID carry their value in it.
func (c *call) document(setting reference.Setting, to reference.Settings) string {
	const oneDay = "1"
	var inner string
	switch setting {
	case reference.VersioningSetting:
		return nest(to.Versioning, "VersioningConfiguration", "Status")
	case reference.LockSetting:
		if to.DefaultMode != "" {
			inner = nest(element("Mode", to.DefaultMode)+element("Days", oneDay), "Rule", "DefaultRetention")
		}
		return nest(element("ObjectLockEnabled", reference.Enabled)+inner, "ObjectLockConfiguration")
	case reference.TagsSetting:
		return tagging(to.Tags)
	case reference.BlockSetting:
		for _, name := range []string{"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"} {
			inner += element(name, "true")
		}
		return nest(inner, "PublicAccessBlockConfiguration")
	case reference.LifecycleSetting:
		rule := to.Lifecycle
		inner = element("ID", to.Value(setting)) + lifecycleFilter(rule) + element("Status", reference.Enabled)
		if rule.Current {
			inner += nest(oneDay, "Expiration", "Days")
		}
		if rule.Noncurrent {
			inner += nest(element("NoncurrentDays", oneDay)+number("NewerNoncurrentVersions", rule.Keep), "NoncurrentVersionExpiration")
		}
		if rule.Aborts {
			inner += nest(oneDay, "AbortIncompleteMultipartUpload", "DaysAfterInitiation")
		}
		rules := nest(inner, "Rule")
		return nest(vary(c, "rules", rules, nonMatchingRules()+rules, rules+nonMatchingRules()), "LifecycleConfiguration")
	}
	return c.policyDocument(to)
}

func lifecycleFilter(rule reference.Lifecycle) string {
	filter := number("ObjectSizeGreaterThan", rule.Above)
	if rule.Tag != 0 {
		filter += nest(element("Key", "step")+number("Value", rule.Tag), "Tag")
	}
	if filter == "" {
		return nest(element("Prefix", rule.Prefix), "Filter")
	}
	return nest(nest(rule.Prefix, "Prefix")+filter, "Filter", "And")
}

// number returns an XML element with a number, or nothing if that is 0.
func number(name string, n int) string {
	if n == 0 {
		return ""
	}
	return element(name, strconv.Itoa(n))
}

func (c *call) policyDocument(to reference.Settings) string {
	p := to.Policy
	var actions []string
	if p.Plain {
		actions = append(actions, fmt.Sprint("s3:", p.Action))
	}
	if p.Versioned {
		actions = append(actions, fmt.Sprint("s3:", p.Action, "Version"))
	}
	statement := map[string]any{
		"Effect": "Allow", "Principal": map[string]string{"AWS": users[reference.Guest].Name},
		"Action": actions, "Resource": "arn:aws:s3:::" + c.locate(p.Key),
	}
	if p.Deny {
		statement["Effect"] = "Deny"
	}
	if p.Everyone {
		statement["Principal"] = "*"
	}
	statements := []any{statement}
	if c.Varied {
		statements = append(c.nonMatchingStatements(), statement)
	}
	var conditions []condition
	if c.Varied && (p.Deny || !p.Everyone) { // some conditions would keep the policy from being public
		conditions = append(conditions, vary(c, "condition", policyConditions()...)[0])
	}
	if p.NullID != "" {
		conditions = append(conditions, condition{"StringEquals", "s3:VersionId", p.NullID})
	}
	if conditions != nil {
		statement["Condition"] = conditionBlock(conditions...)
	}
	return policyText(to.Value(reference.PolicySetting), statements)
}

func policyText(id string, statements []any) string {
	text, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Id": id, "Statement": statements}) // strings always encode
	return string(text)
}

func (c *call) getSetting() reference.Result {
	resp := c.send(c.request(http.MethodGet, "").subresource(string(c.op.Setting)))
	var doc struct {
		Status, ObjectLockEnabled, BlockPublicAcls string
		Mode                                       string   `xml:"Rule>DefaultRetention>Mode"`
		RuleIDs                                    []string `xml:"Rule>ID"`
		ID                                         string   `json:"Id"`
	}
	switch {
	case c.op.Setting == reference.TagsSetting:
		return resp.withTags()
	case c.op.Setting == reference.ACLSetting:
		return resp.withBucketGrants()
	case c.op.Setting != reference.PolicySetting:
		resp.decode(&doc)
	case resp.OK() && json.Unmarshal([]byte(resp.text), &doc) != nil:
		resp.malformed()
	}
	for _, id := range doc.RuleIDs {
		if !strings.HasPrefix(id, nonMatchingID) {
			doc.ID += id
		}
	}
	if resp.OK() {
		resp.Fields[reference.Value] = doc.Status + doc.ObjectLockEnabled + doc.Mode + doc.BlockPublicAcls + doc.ID
	}
	return resp.Result
}
