package access

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// The actions that each permission of an ACL stands for.
var (
	readActions  = []string{"GetObject", "GetObjectVersion", "GetObject*Tagging", "GetObject*Attributes", "GetObjectRetention", "GetObjectLegalHold"}
	listActions  = []string{"ListBucket*", "ListMultipartUploadParts"}
	writeActions = []string{"PutObject", "PutObject*Tagging", "DeleteObject*", "AbortMultipartUpload"}
	// lockActions are covered too while they lock the object that a writer uploads.
	lockActions = []string{"PutObjectRetention", "PutObjectLegalHold"}
	// basicActions are those for which the manual promises that an ACL suffices.
	basicActions = []string{"GetObject", "PutObject", "DeleteObject", "ListBucket"}
)

// aclAllows decides a need about which the policies are silent.
func (e evaluator) aclAllows(n need, b bound) bool {
	usesGrants := e.s3ACL && e.q.api == s3API
	if slices.Contains(lockActions, n.action) && e.q.method == http.MethodPut && !slices.ContainsFunc(objectSubresources, e.q.query.Has) {
		return b == possibly && e.aclAllows(n.as("PutObject"), b)
	}
	switch {
	case e.q.who.kind == tempauthOwner:
		return b == possibly || !usesGrants
	case b == certainly && (usesGrants || e.q.who.isIAM() || !slices.Contains(basicActions, n.action)):
		return false
	case usesGrants && e.grantsAllow(n):
		return true
	case usesGrants && !e.followsLink(n): // Swift's ACLs decide about what the grants do not reach
		return false
	}
	if n.private && matchesAny(readActions, n.action) && (b == certainly || !e.q.who.mayOwn(n.key)) {
		return false
	}
	bucket := e.view.bucketOf(n.bucket)
	aimsAtParts := n.bucket != bucket.name || n.version != nil && n.version.isPart()
	return e.containerACLsAllow(bucket.settings, n) || aimsAtParts && e.containerACLsAllow(bucket.partSettings, n)
}

// followsLink reports whether a need is on an object that the request names neither as its key, nor as its source, nor in its body.
func (e evaluator) followsLink(n need) bool {
	named := n.bucket == e.q.container && (n.key == e.q.object || strings.Contains(e.q.body, "<Key>"+n.key+"<"))
	return n.key != "" && !named && n.resource() != e.q.copySource()
}

func (e evaluator) containerACLsAllow(s settings, n need) bool {
	named := func(acl string) bool {
		return e.q.who.kind == tempauthUser && strings.Contains(acl, e.q.who.keys.AccessKeyID)
	}
	read := s["X-Container-Read"]
	public := strings.Contains(read, ".r:*")
	switch {
	case matchesAny(readActions, n.action):
		return named(read) || public
	case matchesAny(listActions, n.action), matchesPattern("Get*", n.action) && n.action != "GetBucketPolicy":
		return named(read) || public && strings.Contains(read, ".rlistings")
	}
	return matchesAny(writeActions, n.action) && named(s["X-Container-Write"])
}

// grantsAllow decides by the ACLs of s3_acl.
func (e evaluator) grantsAllow(n need) bool {
	onBucket := grantsIn(e.view.bucketOf(n.bucket).settings["?acl"])
	switch {
	case matchesAny(readActions, n.action):
		return n.version != nil && e.reachesByGrant(n.version, maxLinks)
	case matchesPattern("GetObject*Acl", n.action):
		return n.version != nil && e.granted(n.version.acl, "READ_ACP")
	case matchesPattern("PutObject*Acl", n.action):
		return n.version != nil && e.granted(n.version.acl, "WRITE_ACP")
	case matchesAny(writeActions, n.action), n.action == "PutBucketVersioning":
		return e.granted(onBucket, "WRITE") || n.version != nil && strings.HasSuffix(n.action, "Tagging") && e.granted(n.version.acl, "WRITE")
	case matchesAny(listActions, n.action), matchesPattern("Get*", n.action) && n.action != "GetBucketPolicy":
		return e.granted(onBucket, "READ")
	}
	return false
}

// maxLinks is the length of the longest chain of links that a case is likely to have.
const maxLinks = 4

// reachesByGrant reports whether the client may read a version, or a link that leads to it.
func (e evaluator) reachesByGrant(v *version, links int) bool {
	if e.granted(v.acl, "READ") {
		return true
	}
	for _, b := range inOrder(e.view.buckets) {
		for _, link := range b.versions() {
			foreignPart := v.isPart() && !slices.Contains(b.usersOf(v), link)
			if links > 0 && link.isLink() && !foreignPart && slices.Contains(e.view.targets(link.content), v) && e.reachesByGrant(link, links-1) {
				return true
			}
		}
	}
	return false
}

func (e evaluator) granted(grants, permission string) bool {
	grantees := []string{"AllUsers"}
	if who := e.q.who; !who.isAnonymous() {
		grantees = append(grantees, "AuthenticatedUsers", who.keys.AccessKeyID)
	}
	return slices.ContainsFunc(strings.Fields(grants), func(grant string) bool {
		grantee, given, _ := strings.Cut(grant, "=")
		return slices.Contains(grantees, grantee) && (given == permission || given == "FULL_CONTROL")
	})
}

// grantsIn returns the grants of an ACL as "GRANTEE=PERMISSION ...". Its owner has full control.
func grantsIn(document string) string {
	grants := []string{element(element(document, "Owner"), "ID") + "=FULL_CONTROL"}
	for _, grant := range strings.Split(document, "<Grant>")[1:] {
		group := element(grant, "URI")
		grants = append(grants, cmp.Or(element(grant, "ID"), group[strings.LastIndex(group, "/")+1:])+"="+element(grant, "Permission"))
	}
	return strings.Join(slices.Compact(grants), " ")
}
