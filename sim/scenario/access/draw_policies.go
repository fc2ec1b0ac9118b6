package access

import (
	"encoding/json"
	"slices"
	"strings"

	"apus/impl/s3/iamapi"
)

var (
	// mainActions are those that most requests need. A flaw shows when a client has all but the one that the proxy forgets.
	mainActions = []string{
		"GetObject", "GetObjectVersion", "PutObject", "DeleteObject", "DeleteObjectVersion", "GetObjectTagging", "GetObjectVersionTagging",
		"PutObjectTagging", "AbortMultipartUpload", "ListBucket", "ListBucketVersions",
	}
	objectActions = []string{
		"GetObject", "GetObject", "GetObjectVersion", "GetObject*", "PutObject", "PutObject", "DeleteObject", "DeleteObject",
		"DeleteObjectVersion", "DeleteObjectVersion", "Delete*", "GetObjectTagging", "GetObjectVersionTagging", "PutObjectTagging", "*Tagging",
		"AbortMultipartUpload", "PutObjectRetention", "PutObjectLegalHold", "BypassGovernanceRetention", "PutObjectAcl", "Get*", "Put*",
	}
	bucketActions = []string{
		"ListBucket", "ListBucket", "ListBucketVersions", "ListBucketMultipartUploads", "List*", "PutBucketVersioning", "PutBucketTagging",
		"PutBucketPolicy", "PutBucketCORS", "PutBucketAcl", "PutBucket*", "GetBucket*", "CreateBucket", "DeleteBucket",
	}
)

// drawIdentityPolicy returns a policy for a user, a role or a session.
func (c *testCase) drawIdentityPolicy() *policy {
	p := &policy{}
	switch c.rng.IntN(10) {
	case 0:
		return bucketUserPolicy(c.drawBucket() + pick(c.rng, "", "", "/"+c.drawDirectory()))
	case 1, 2:
		p.statements = append(p.statements, everywhere(allow, "*"))
		for range 1 + c.rng.IntN(3) {
			p.statements = append(p.statements, c.drawStatement(deny, c.drawScope()))
		}
	case 3, 4:
		conditional := everywhere(deny)
		c.drawCondition(&conditional, bucketPrefix+"*")
		p.statements = append(p.statements, everywhere(allow, "*"), conditional)
	case 5:
		p.statements = append(p.statements, everywhere(allow, "*"), everywhere(deny, pick(c.rng, mainActions...)))
	case 6, 7:
		most := slices.DeleteFunc(slices.Clone(mainActions), func(string) bool { return oneIn(c.rng, 3) })
		p.statements = append(p.statements, everywhere(allow, append(most, "GetBucketLocation")...))
	default:
		for range 2 + c.rng.IntN(4) {
			p.statements = append(p.statements, c.drawStatement(pick(c.rng, allow, allow, allow, allow, deny), c.drawScope()))
		}
	}
	p.render("")
	return p
}

// drawPolicyWithout returns a policy that allows everything but a need, sometimes by the value of a condition key.
func (c *testCase) drawPolicyWithout(n need) *policy {
	s := everywhere(deny, n.action)
	if keys := slices.DeleteFunc(names(n.facts), func(key string) bool { return n.facts[key] == "" }); len(keys) > 0 && oneIn(c.rng, 2) {
		key := pick(c.rng, keys...)
		s.condition = &condition{key: key, pattern: n.facts[key] + "*"}
	}
	p := &policy{statements: []statement{everywhere(allow, "*"), s}}
	p.render("")
	return p
}

func everywhere(effect string, actions ...string) statement {
	return statement{effect: effect, actions: actions, resources: []string{"*"}}
}

// drawScope returns a bucket, or the pattern for all of them.
func (c *testCase) drawScope() string { return pick(c.rng, c.drawBucket(), bucketPrefix+"*") }

// drawBucketPolicy returns the text of a policy, by whose marker the case later recognizes it.
func (c *testCase) drawBucketPolicy(bucket string) string {
	p, effects := &policy{}, pick(c.rng, []string{allow}, []string{deny}, []string{allow, deny})
	for range 1 + c.rng.IntN(4) {
		s := c.drawStatement(pick(c.rng, effects...), bucket)
		s.principal = c.drawPrincipal()
		p.statements = append(p.statements, s)
	}
	id := c.newMarker()
	c.bucketPolicies[id] = p
	return p.render(id)
}

func (c *testCase) drawPrincipal() *principal {
	if oneIn(c.rng, 3) {
		return &principal{account: oneIn(c.rng, 3)}
	}
	user := pick(c.rng, c.user, c.user, c.user, c.admin, c.admin, c.role, c.guest, c.guest, c.owner)
	return &principal{user: user, byName: user != c.role && oneIn(c.rng, 3)}
}

func (c *testCase) drawStatement(effect, bucket string) statement {
	objects := bucket + "/" + pick(c.rng, "", "", c.drawDirectory()) + "*"
	s := statement{effect: effect, resources: []string{objects}}
	switch c.rng.IntN(10) {
	case 0:
		s.actions, s.resources = []string{"*"}, append(s.resources, bucket)
		s.notResource = oneIn(c.rng, 4)
	case 1:
		s.actions, s.notAction, s.resources = c.drawActions(objectActions), true, append(s.resources, bucket)
	case 2, 3:
		s.actions, s.resources = c.drawActions(bucketActions), []string{bucket}
	case 4, 5, 6:
		c.drawCondition(&s, bucket)
	default:
		s.actions = c.drawActions(objectActions)
	}
	return s
}

func (c *testCase) drawActions(from []string) (actions []string) {
	for range 1 + c.rng.IntN(3) {
		actions = append(actions, pick(c.rng, from...))
	}
	return actions
}

// drawCondition gives a statement a condition, and actions that have its key.
func (c *testCase) drawCondition(s *statement, bucket string) {
	key, pattern := pick(c.rng, prefixKey, existingTagKey, requestTagKey, copySourceKey, versionIDKey), c.drawClass()
	switch key {
	case prefixKey:
		s.actions, s.resources, pattern = []string{pick(c.rng, "ListBucket", "ListBucket*")}, []string{bucket}, c.drawDirectory()+"*"
	case existingTagKey:
		s.actions = pick(c.rng, []string{"GetObject"}, []string{"GetObject", "GetObjectVersion"}, []string{"GetObjectTagging", "PutObjectTagging"})
	case requestTagKey:
		s.actions = []string{pick(c.rng, "PutObject", "PutObjectTagging")}
	case copySourceKey:
		s.actions, pattern = []string{"PutObject"}, pick(c.rng, c.drawScope()+"/", "*/"+c.drawDirectory())+"*"
	case versionIDKey:
		s.actions, pattern = []string{pick(c.rng, "GetObjectVersion", "DeleteObjectVersion")}, c.drawTarget().versionID(c.rng)
	}
	s.condition = &condition{key: key, pattern: pattern, negated: oneIn(c.rng, 3)}
}

// bucketUserPolicy returns the policy of "apus user add --bucket".
func bucketUserPolicy(scope string) *policy {
	p := &policy{text: string(iamapi.BucketsPolicy([]string{scope}, false))}
	var document struct {
		Statement []struct {
			Effect, Resource string
			Action           []string
			Condition        struct{ StringLike map[string]string }
		}
	}
	if err := json.Unmarshal([]byte(strings.NewReplacer(bucketARN, "", "s3:", "").Replace(p.text)), &document); err != nil {
		panic(err)
	}
	for _, from := range document.Statement {
		s := statement{effect: from.Effect, actions: from.Action, resources: []string{from.Resource}}
		if pattern, ok := from.Condition.StringLike["prefix"]; ok {
			s.condition = &condition{key: prefixKey, pattern: pattern}
		}
		p.statements = append(p.statements, s)
	}
	return p
}
