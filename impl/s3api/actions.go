package s3api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/s3/chunks"
	"apus/impl/swift/effect"
)

// actions maps a resource name and a method to the policy action names for a bucket and for an
// object.
var actions = map[string]map[string][2]string{
	"BUCKET":               {"GET": {"ListBucket"}, "HEAD": {"ListBucket"}, "PUT": {"CreateBucket"}, "DELETE": {"DeleteBucket"}},
	"OBJECT":               {"GET": {"", "GetObject"}, "HEAD": {"", "GetObject"}, "PUT": {"", "PutObject"}, "DELETE": {"", "DeleteObject"}},
	"ACL":                  {"GET": {"GetBucketAcl", "GetObjectAcl"}, "PUT": {"PutBucketAcl", "PutObjectAcl"}},
	"LOCATION":             {"GET": {"GetBucketLocation"}},
	"LOGGING_STATUS":       {"GET": {"GetBucketLogging", "GetBucketLogging"}, "PUT": {"PutBucketLogging", "PutBucketLogging"}},
	"UPLOAD":               {"GET": {"", "ListMultipartUploadParts"}, "PUT": {"", "PutObject"}, "POST": {"", "PutObject"}, "DELETE": {"", "AbortMultipartUpload"}},
	"UPLOADS":              {"GET": {"ListBucketMultipartUploads", "ListBucketMultipartUploads"}, "POST": {"", "PutObject"}},
	"VERSIONING":           {"GET": {"GetBucketVersioning"}, "PUT": {"PutBucketVersioning"}},
	"TAGGING":              {"GET": {"GetBucketTagging", "GetObjectTagging"}, "PUT": {"PutBucketTagging", "PutObjectTagging"}, "DELETE": {"PutBucketTagging", "DeleteObjectTagging"}},
	"OWNERSHIP_CONTROLS":   settingActions("BucketOwnershipControls"),
	"PUBLIC_ACCESS_BLOCK":  settingActions("BucketPublicAccessBlock"),
	"NOTIFICATION":         settingActions("BucketNotification"),
	"REPLICATION":          settingActions("ReplicationConfiguration"),
	"REPLICATION_PROGRESS": {"GET": {"GetReplicationConfiguration"}},
	"REPLICA_COMPARISON":   {"GET": {"PutReplicationConfiguration"}},
	"EVENTS":               {"GET": {listenAction}},
	"IMPORT":               {"GET": {importAction, importAction}, "DELETE": {importAction}},
	"CORS":                 settingActions("BucketCORS"),
	"ENCRYPTION":           settingActions("EncryptionConfiguration"),
	"LIFECYCLE":            settingActions("LifecycleConfiguration"),
	"OBJECT_LOCK":          settingActions("BucketObjectLockConfiguration"),
	"OBJECT_ATTRIBUTES":    {"GET": {"", "GetObjectAttributes"}},
	"RETENTION":            {"GET": {"", "GetObjectRetention"}, "PUT": {"", "PutObjectRetention"}},
	"LEGAL_HOLD":           {"GET": {"", "GetObjectLegalHold"}, "PUT": {"", "PutObjectLegalHold"}},
	"POLICY":               {"GET": {"GetBucketPolicy"}, "PUT": {"PutBucketPolicy"}, "DELETE": {"DeleteBucketPolicy"}},
	"POLICY_STATUS":        {"GET": {"GetBucketPolicyStatus"}},
	"MULTI_OBJECT_DELETE":  {"POST": {eachKey}},
}

const (
	listenAction = "ListenBucketNotification"
	importAction = "ReplicateObject"
)

// eachKey marks an operation that needs one action per key in the request.
const eachKey = "*"

// settingActions returns the actions for a bucket setting, whose DELETE requires the Put
// permission.
func settingActions(name string) map[string][2]string {
	return map[string][2]string{"GET": {"Get" + name}, "PUT": {"Put" + name}, "DELETE": {"Put" + name}}
}

// action returns the policy action of the request on resource r.
func (c *call) action(r resource) string {
	names := actions[r.name][c.client.Method]
	switch {
	case r.name == "BUCKET" && c.client.Method == http.MethodGet && c.query.Has("versions"):
		return "ListBucketVersions"
	case c.key == "":
		return names[0]
	}
	return access.ActionName(names[1], c.query.Has("versionId"))
}

// policyTarget returns the resource on which a policy decides the request's action. Only operations on
// versions use versionId, so it must not affect the conditions of any other.
func (c *call) policyTarget(action string) resourceRef {
	target := c.object()
	if !strings.Contains(action, "ObjectVersion") && !strings.HasSuffix(action, "ObjectRetention") && !strings.HasSuffix(action, "ObjectLegalHold") {
		target.version = ""
	}
	return target
}

// effectsOf returns everything for which a request must be authorized: the action itself, and what its headers and
// conditions add. For example, a PutObject with x-amz-tagging also needs PutObjectTagging.
func (a *authorizer) effectsOf(action string, target resourceRef, conditions http.Header) []effect.Effect {
	c, on := a.call, a.call.on(target)
	effects := []effect.Effect{effect.ForAction(action, on, effect.Required)}
	add := func(applies bool, action string, need effect.Need) {
		if applies {
			effects = append(effects, effect.ForAction(action, on, need))
		}
	}
	add((c.imports() || c.replicates()) && action != importAction, importAction, effect.Required)
	switch action {
	case "GetObjectAttributes", "GetObjectVersionAttributes":
		add(true, "GetObject", effect.Required)
	case "PutObject":
		add(comparesETag(conditions), "GetObject", effect.Implied)
		add(a.formTags != nil || c.header.Get(tagHeader) != "", "PutObjectTagging", effect.Required)
		add(c.header.Get(lockModeHeader) != "", "PutObjectRetention", effect.Required)
		add(c.header.Get(lockHoldHeader) != "", "PutObjectLegalHold", effect.Required)
		add(c.requestsExpiry(), "DeleteObject", effect.Incidental)
		add(c.header["X-Amz-Acl"] != nil || c.hasGrantHeaders(), "PutObjectAcl", c.needOfObjectACL())
	case "PutReplicationConfiguration": // the destination's readers get the objects, and a comparison shows their keys
		if c.client.Method != http.MethodDelete {
			keys := c.on(resourceRef{bucket: target.bucket})
			keys.Prefix = true
			versions := keys
			versions.Version = effect.AnyVersion
			effects = append(effects, effect.ForAction("GetObject", keys, effect.Required), effect.ForAction("GetObjectVersion", versions, effect.Required))
		}
	case "DeleteObject":
		add(c.replicates(), "ReplicateDelete", effect.Implied)
		add(comparesETag(conditions), "GetObject", effect.Implied)
	case "DeleteObjectVersion":
		add(comparesETag(conditions), "GetObject", effect.Implied)
		add(a.requestsBypass(), "BypassGovernanceRetention", effect.Required)
	case "PutObjectRetention":
		add(a.requestsBypass(), "BypassGovernanceRetention", effect.Required)
	}
	return effects
}

// comparesETag reports whether If-Match or If-None-Match names an ETag, and not just "*". Such a write can confirm a
// guess of the object's content, so a policy that denies GetObject must deny it too.
func comparesETag(conditions http.Header) bool {
	etags := slices.Concat(conditions.Values("If-Match"), conditions.Values("If-None-Match"))
	return strings.Trim(strings.Join(etags, ""), "* \t") != ""
}

func (c *call) hasGrantHeaders() bool { return chunks.HasKeyPrefix(c.header, "X-Amz-Grant-") }

// needOfObjectACL returns who needs a policy to allow PutObjectAcl for an upload that has an ACL. No one does if the ACL
// gives others no access (Implied), and otherwise IAM users do (Incidental).
func (c *call) needOfObjectACL() effect.Need {
	private := slices.Contains([]string{"", "private", "bucket-owner-full-control"}, c.header.Get("X-Amz-Acl"))
	if !c.s3ACL || private && !c.hasGrantHeaders() {
		return effect.Implied
	}
	return effect.Incidental
}

// creationEffects returns the effects of a CreateBucket with the settings in its headers.
func (c *call) creationEffects() (effects []effect.Effect) {
	add := func(applies bool, action string) {
		if applies {
			effects = append(effects, effect.ForAction(action, c.on(resourceRef{bucket: c.bucket}), effect.Required))
		}
	}
	locks := strings.EqualFold(c.header.Get("X-Amz-Bucket-Object-Lock-Enabled"), "true")
	add(true, "CreateBucket")
	add(c.imports(), importAction)
	add(cmp.Or(c.header.Get("X-Amz-Acl"), "private") != "private" || c.hasGrantHeaders(), "PutBucketAcl")
	add(locks, "PutBucketObjectLockConfiguration")
	add(locks, "PutBucketVersioning")
	add(c.header.Get("X-Amz-Object-Ownership") != "", "PutBucketOwnershipControls")
	return effects
}
