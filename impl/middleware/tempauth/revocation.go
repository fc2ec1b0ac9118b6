package tempauth

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"apus/impl/web"
)

// A token is valid only while its user has the key and the groups with which it logged in. The last group of a token is
// therefore a stamp, the user's fingerprint. Python Swift takes it for a group that no ACL names, and stamps no token itself.

// stampGroup begins the stamp (format version 15).
const stampGroup = ".key="

// groupsToStore returns the groups for a new token. They omit the names of a limited user's buckets,
// which might not fit in a header.
func groupsToStore(u *user) string {
	groups := u.allGroups
	if u.limited() {
		groups = u.account + "," + u.id() + "," + bucketGroup
	}
	return groups + "," + stampGroup + u.fingerprint
}

// tokenGroups returns the groups of a token, or "" if it is invalid.
func (s *settings) tokenGroups(ctx context.Context, cache web.Cache, token string) string {
	content, ok := s.openToken(ctx, cache, token)
	if !ok {
		return ""
	}
	groups := s.presentGroups(ctx, cache, content)
	if groups == "" && content.cached { // Python Swift would accept it, and give it to the user again
		cache.Delete(ctx, s.tokenKey(token))
	}
	return groups
}

// presentGroups returns the groups that a token has now, or "" if its user has been changed or removed.
func (s *settings) presentGroups(ctx context.Context, cache web.Cache, t tokenContent) string {
	_, fingerprint, stamped := strings.CutLast(t.groups, ","+stampGroup)
	if !stamped {
		return s.unstampedGroups(ctx, cache, t)
	}
	if u := s.byFingerprint[fingerprint]; u != nil {
		return u.allGroups
	}
	return ""
}

// unstampedGroups is presentGroups for a token that does not say with which key it was issued.
func (s *settings) unstampedGroups(ctx context.Context, cache web.Cache, t tokenContent) string {
	groups := strings.Split(t.groups, ",")
	if len(groups) < 2 {
		return ""
	}
	u := s.users[groups[1]]
	if u == nil || t.issued < s.lastChange(ctx, cache, u) {
		return ""
	}
	if u.limited() {
		return u.allGroups
	}
	held := strings.Split(u.allGroups, ",")
	if slices.ContainsFunc(groups, func(g string) bool { return !contains(held, g) }) {
		return ""
	}
	return t.groups
}

// lastChange returns when a proxy that shares the cache has last noticed another key or other groups of a user, or zero.
// The user's entry in the cache is [fingerprint, time].
func (s *settings) lastChange(ctx context.Context, cache web.Cache, u *user) (at float64) {
	if cache == nil {
		return 0
	}
	key := s.prefixes[0] + "/fingerprint/" + u.id()
	var known string
	if entry, ok := cache.Get(ctx, key); ok && json.Unmarshal(entry, &[]any{&known, &at}) == nil {
		if known == u.fingerprint {
			return at
		}
		at = unix(s.clock.Now())
	}
	entry, _ := json.Marshal([]any{u.fingerprint, at}) // a string and a finite number cannot fail
	_ = cache.Set(ctx, key, entry, 0)                  // the next request tries again
	return at
}
