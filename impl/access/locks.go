package access

import (
	"encoding/json"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
)

// The proxy app protects locked versions and their parts from every caller. Only S3 operations also
// apply a bucket's default retention and keep its versioning enabled, so the Swift API cannot change such a bucket.

// Locked implements [Facts]. It reports false for the sub-requests of an S3 operation, since those respect Object Lock.
// For other requests it first looks for [LocksKey] on the account. That spares accounts without Object Lock the lookups
// that need a majority of the replicas.
func (l *lookUp) Locked(on effect.Target) (bool, error) {
	if l.signature != nil {
		return false, nil
	}
	account := info.Account
	if on.Bucket == "" {
		account = info.ConfirmedAccount
	}
	if have := account(l.ctx, l.Next, l.req, on.Account); have.Sysmeta[LocksKey] == "" && have.Status < http.StatusInternalServerError {
		return l.showsLock(on)
	} else if on.Bucket == "" {
		return l.anyLocked(on.Account)
	}
	return l.hasLock(on.Account, on.Bucket)
}

// showsLock serves accounts whose info lacks [LocksKey]. That info is cached and can be a minute old, so the account's
// first bucket with Object Lock may exist already. showsLock reports whether the bucket's own info shows Object Lock,
// which costs nothing, because the request needs that info anyway.
func (l *lookUp) showsLock(on effect.Target) (bool, error) {
	if on.Bucket == "" {
		return false, nil
	}
	have := info.Container(l.ctx, l.Next, l.req, on.Account, on.Bucket)
	if have.Status >= http.StatusInternalServerError {
		return false, errUnavailable
	}
	return have.Sysmeta[objectlock.BucketKey] != "", nil
}

// hasLock reports whether a container is a bucket with Object Lock, or holds its versions or parts.
func (l *lookUp) hasLock(account, container string) (bool, error) {
	bucket, _ := objectlock.BucketOf(container)
	have := info.ConfirmedContainer(l.ctx, l.Next, l.req, account, bucket)
	if have.Status >= http.StatusInternalServerError {
		return false, errUnavailable
	}
	return have.Sysmeta[objectlock.BucketKey] != "", nil
}

// anyLocked reports whether an account has a bucket with Object Lock.
func (l *lookUp) anyLocked(account string) (bool, error) {
	const maxListingBytes = 64 << 20
	for marker := ""; ; {
		r := l.req.PreAuthorized(http.MethodGet, "", source)
		r.SetSwift("v1", swift.Path{Account: account})
		r.SetQuery(url.Values{"format": {"json"}, "marker": {marker}})
		info.RequireMajority(r)
		resp := l.Next.Serve(l.ctx, r)
		text, err := resp.ReadAll(maxListingBytes)
		var rows []struct{ Name string }
		switch {
		case resp.Status == http.StatusNotFound:
			return false, nil
		case err != nil, !resp.OK(), len(text) > 0 && json.Unmarshal(text, &rows) != nil:
			return false, errUnavailable
		case len(rows) == 0:
			return false, nil
		}
		for _, row := range rows {
			if locked, err := l.hasLock(account, row.Name); locked || err != nil {
				return locked, err
			}
		}
		marker = rows[len(rows)-1].Name
	}
}
