package s3api

import (
	"net/http"
	"slices"
	"strings"
)

// actions maps a resource name and a method to the policy action names for a bucket and for an
// object.
var actions = map[string]map[string][2]string{
	"BUCKET":              {"GET": {"ListBucket"}, "HEAD": {"ListBucket"}, "PUT": {"CreateBucket"}, "DELETE": {"DeleteBucket"}},
	"OBJECT":              {"GET": {"", "GetObject"}, "HEAD": {"", "GetObject"}, "PUT": {"", "PutObject"}, "DELETE": {"", "DeleteObject"}},
	"ACL":                 {"GET": {"GetBucketAcl", "GetObjectAcl"}, "PUT": {"PutBucketAcl", "PutObjectAcl"}},
	"LOCATION":            {"GET": {"GetBucketLocation"}},
	"LOGGING_STATUS":      {"GET": {"GetBucketLogging", "GetBucketLogging"}, "PUT": {"PutBucketLogging", "PutBucketLogging"}},
	"UPLOAD":              {"GET": {"", "ListMultipartUploadParts"}, "PUT": {"", "PutObject"}, "POST": {"", "PutObject"}, "DELETE": {"", "AbortMultipartUpload"}},
	"UPLOADS":             {"GET": {"ListBucketMultipartUploads", "ListBucketMultipartUploads"}, "POST": {"", "PutObject"}},
	"VERSIONING":          {"GET": {"GetBucketVersioning"}, "PUT": {"PutBucketVersioning"}},
	"TAGGING":             {"GET": {"GetBucketTagging", "GetObjectTagging"}, "PUT": {"PutBucketTagging", "PutObjectTagging"}, "DELETE": {"PutBucketTagging", "DeleteObjectTagging"}},
	"OWNERSHIP_CONTROLS":  settingActions("BucketOwnershipControls"),
	"PUBLIC_ACCESS_BLOCK": settingActions("BucketPublicAccessBlock"),
	"NOTIFICATION":        settingActions("BucketNotification"),
	"CORS":                settingActions("BucketCORS"),
	"ENCRYPTION":          settingActions("EncryptionConfiguration"),
	"LIFECYCLE":           settingActions("LifecycleConfiguration"),
	"OBJECT_LOCK":         settingActions("BucketObjectLockConfiguration"),
	"OBJECT_ATTRIBUTES":   {"GET": {"", "GetObjectAttributes"}},
	"RETENTION":           {"GET": {"", "GetObjectRetention"}, "PUT": {"", "PutObjectRetention"}},
	"LEGAL_HOLD":          {"GET": {"", "GetObjectLegalHold"}, "PUT": {"", "PutObjectLegalHold"}},
	"POLICY":              {"GET": {"GetBucketPolicy"}, "PUT": {"PutBucketPolicy"}, "DELETE": {"DeleteBucketPolicy"}},
	"POLICY_STATUS":       {"GET": {"GetBucketPolicyStatus"}},
	"MULTI_OBJECT_DELETE": {"POST": {eachKey}},
}

// eachKey marks an operation that needs one action per key in the request.
const eachKey = "*"

// settingActions returns the actions for a bucket setting, whose DELETE requires the Put
// permission.
func settingActions(name string) map[string][2]string {
	return map[string][2]string{"GET": {"Get" + name}, "PUT": {"Put" + name}, "DELETE": {"Put" + name}}
}

// versionedActions are the actions that have a different name when the request specifies a
// version.
var versionedActions = map[string]bool{
	"GetObject": true, "GetObjectAcl": true, "GetObjectAttributes": true, "GetObjectTagging": true,
	"PutObjectAcl": true, "PutObjectTagging": true, "DeleteObject": true, "DeleteObjectTagging": true,
}

func actionName(name string, versioned bool) string {
	if versioned && versionedActions[name] {
		return strings.Replace(name, "Object", "ObjectVersion", 1)
	}
	return name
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
	return actionName(names[1], c.query.Has("versionId"))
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

// requiredAction is a policy action that a request needs.
type requiredAction struct {
	action string
	// implied marks an action that needs no Allow of its own, but that the policy must not deny.
	implied bool
}

// requiredActions returns the named action and any others that the request's headers and conditions require.
func (a *authorizer) requiredActions(name string, conditions http.Header) []requiredAction {
	list := []requiredAction{{action: name}}
	etags := slices.Concat(conditions.Values("If-Match"), conditions.Values("If-None-Match"))
	comparesETag := strings.Trim(strings.Join(etags, ""), "* \t") != "" // which confirms a guess of the content
	if comparesETag && (name == "PutObject" || name == "DeleteObject" || name == "DeleteObjectVersion") {
		list = append(list, requiredAction{actionName("GetObject", name == "DeleteObjectVersion"), true})
	}
	add := func(header, name string) {
		if a.call.header.Get(header) != "" {
			list = append(list, requiredAction{action: name})
		}
	}
	switch name {
	case "GetObjectAttributes", "GetObjectVersionAttributes":
		list = append(list, requiredAction{action: strings.TrimSuffix(name, "Attributes")})
	case "PutObject":
		if a.formTags != nil {
			list = append(list, requiredAction{action: "PutObjectTagging"})
		}
		add(tagHeader, "PutObjectTagging")
		add(lockModeHeader, "PutObjectRetention")
		add(lockHoldHeader, "PutObjectLegalHold")
		if a.call.requestsExpiry() {
			list = append(list, requiredAction{"DeleteObject", true})
		}
		for header := range a.call.header {
			if header == "X-Amz-Acl" || strings.HasPrefix(header, "X-Amz-Grant-") {
				grants := a.call.s3ACL && (header != "X-Amz-Acl" || !slices.Contains([]string{"", "private", "bucket-owner-full-control"}, a.call.header.Get(header)))
				list = append(list, requiredAction{"PutObjectAcl", !grants || a.call.caller() == nil})
			}
		}
	case "DeleteObjectVersion", "PutObjectRetention":
		if a.requestsBypass() {
			list = append(list, requiredAction{action: "BypassGovernanceRetention"})
		}
	}
	return list
}
