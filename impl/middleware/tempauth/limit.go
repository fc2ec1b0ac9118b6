package tempauth

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// bucketGroup begins the groups that limit a user to some buckets. In the configuration it is
// followed by "BUCKET", and in a request's groups by "ACCOUNT/BUCKET". In a token it stands alone.
const bucketGroup = ".bucket="

// bucketsOf returns what follows bucketGroup in each group that begins with it.
func bucketsOf(groups []string) (buckets []string) {
	for _, g := range groups {
		if bucket, ok := strings.CutPrefix(g, bucketGroup); ok {
			buckets = append(buckets, bucket)
		}
	}
	return buckets
}

// checkLimit validates a user's configured groups. A limited user has no other group, so that a
// proxy that does not implement limits grants the user nothing by group.
func checkLimit(u *user) error {
	if !u.limited() {
		return nil
	}
	if strings.Contains(u.id(), ",") { // it would separate groups, so that a token names another user
		return fmt.Errorf("%s has a %sNAME group, so its name cannot contain a comma; rename the user", u.id(), bucketGroup)
	}
	for _, g := range u.groups {
		switch bucket, ok := strings.CutPrefix(g, bucketGroup); {
		case !ok:
			return fmt.Errorf("a user with a %sNAME group cannot have the group %s; remove one of them", bucketGroup, g)
		case bucket == "" || strings.ContainsAny(bucket, ",/"):
			return fmt.Errorf("the group %s must name one bucket; repeat %sNAME for each bucket", g, bucketGroup)
		}
	}
	return nil
}

func (u *user) limited() bool { return bucketsOf(u.groups) != nil }

// limit holds the buckets of an authenticated user as "ACCOUNT/BUCKET". It is nil if the user is
// not limited.
type limit []string

// covers reports whether a container is one of the buckets, or holds the parts or versions of one.
func (l limit) covers(account, container string) bool {
	bucket, _ := objectlock.BucketOf(container)
	return slices.Contains(l, account+"/"+bucket)
}

// buckets returns the sorted names of the buckets in an account.
func (l limit) buckets(account string) (names []string) {
	for _, path := range l {
		if name, ok := strings.CutPrefix(path, account+"/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allows is the whole decision on a request or sub-request of a limited user: no ACL extends it.
func (l limit) allows(req *web.Request) bool {
	_, path, _ := req.Swift()
	switch {
	case req.Method == http.MethodOptions:
		return true
	case !l.covers(path.Account, path.Container):
		return false
	case isRead(req):
		return true
	case path.IsContainer() && changesAccess(req):
		return false
	}
	// What a write refers to is followed with other rights: those of the versioning filter, of a TempURL or of an S3 grant.
	return !slices.ContainsFunc(req.Effects(), func(e effect.Effect) bool { return !l.covers(e.On.Account, e.On.Bucket) })
}

// changesAccess reports whether a container write changes who else has access. CreateBucket may
// send the ACL ".", which grants nothing and which the proxy drops for all but the owner.
func changesAccess(req *web.Request) bool {
	settings := []string{"Read", "Write", "Sync-To", "Sync-Key", "Meta-Temp-Url-Key", "Meta-Temp-Url-Key-2"}
	return slices.ContainsFunc(settings, func(name string) bool {
		values := req.Header["X-Container-"+name]
		private := req.Method == http.MethodPut && (name == "Read" || name == "Write") && slices.Equal(values, []string{"."})
		return values != nil && !private || req.Header["X-Remove-Container-"+name] != nil
	})
}
