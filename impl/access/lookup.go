package access

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"apus/impl/client/info"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/chunks"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// source identifies sub-requests in logs.
const source = "ACCESS"

var (
	errRefused     = errors.New("the auth filter has refused the request")
	errUnavailable = errors.New("too few replicas have responded")
)

// lookUp loads the facts for one decision of a Gate.
type lookUp struct {
	*Gate
	ctx       context.Context
	req       *web.Request
	who       *Identity
	signature func(key string) []string // see Attempt
	refused   bool                      // by the auth filter
}

var _ Facts = (*lookUp)(nil)

// decide identifies the sender of an attempt, stores the result in l.who, and returns the verdict. An attempt without a
// sender is that of an Unidentified one.
func (l *lookUp) decide(a Attempt) Verdict {
	l.who = &Identity{}
	if a.Sender != nil {
		var err error
		if l.who, err = a.Sender.IdentityIn(l.ctx, l.req, a.Effects[0].On.Account); err != nil {
			return Verdict{Outcome: Undecided, Err: err}
		}
	}
	if e := a.Effects[0]; e.Kind == effect.Read && e.On.Part && l.req.Method == http.MethodGet && l.req.Source == ManifestSource {
		return l.decidePartOfManifest(e)
	}
	return Decide(l.who, a.Effects, l)
}

// decidePartOfManifest decides about a sub-request with which the slo filter reads a part of a multipart upload. If the
// request has already been permitted to read the part's key, it may read the part too. Otherwise, as when the manifest
// is that of another key, the part needs a decision of its own.
func (l *lookUp) decidePartOfManifest(e effect.Effect) Verdict {
	// The auth filter's refusal is final for a sender to whom policies can give no right.
	mayPass := l.countsAllows() || !l.refused
	if mayPass && l.req.Meta.Permit.Covers(e.On, false) {
		return Verdict{Outcome: ByPolicy} // the parts of an object are its data
	}
	if bucket, err := l.Bucket(e.On); err == nil && !bucket.Versioned && !bucket.Archived {
		e.On = e.On.Current() // the manifest of another key names it, but there are no other versions
	}
	return Decide(l.who, []effect.Effect{e}, l)
}

// ManifestSource is the Source of the sub-requests with which the slo filter reads the segments of a manifest.
const ManifestSource = "SLO"

// ACL implements [Facts]. It reports what the auth filter has already decided.
func (l *lookUp) ACL(string) (owner bool, refusal error) {
	if l.refused {
		return false, errRefused
	}
	return l.req.Owner, nil
}

// ObeysAllows implements [Facts].
func (l *lookUp) ObeysAllows() bool { return l.Gate.ObeysAllows }

func (l *lookUp) countsAllows() bool { return decision{l.who, l}.countsAllows() }

// Steps implements [Facts]. It returns nil, so that each evaluation of a policy has its own limit on work. A download
// can have so many segments that their decisions would exceed a shared one.
func (l *lookUp) Steps() *atomic.Int64 { return nil }

// Bucket implements [Facts]. If a policy could give the sender a right, a majority of the replicas must confirm the
// settings, because a stale replica may have an outdated policy. Otherwise the usual container info suffices, so that
// Swift's users do not need a majority where they would not in Swift.
func (l *lookUp) Bucket(on effect.Target) (Bucket, error) {
	if on.Bucket == "" {
		return Bucket{}, nil
	}
	name, _ := objectlock.BucketOf(on.Bucket)
	have := info.Container(l.ctx, l.Next, l.req, on.Account, name)
	if l.who.Class == IAM || l.countsAllows() && have.Sysmeta[PolicyKey] != "" {
		have = info.ConfirmedContainer(l.ctx, l.Next, l.req, on.Account, name)
	}
	if have.Status >= http.StatusInternalServerError {
		return Bucket{}, errUnavailable
	}
	bucket := l.Settings.Of(name, have, l.req.Meta.Log)
	if IsImporter(have, l.req.Meta.Import, l.who, l.req.Owner) {
		bucket.Policy = nil
	}
	return bucket, nil
}

// Conditions implements [Facts]. It takes the values from the request, and looks up the object only if a policy asks
// for its tags or version ID. A key that does not apply to the request has no values.
func (l *lookUp) Conditions(e effect.Effect, action string) func(key string) ([]string, error) {
	existing := sync.OnceValues(func() (tags.List, error) { return l.existingTags(e) })
	requested := func() (tags.List, error) { return tags.Decode(chunks.Join(l.req.Header, objectlock.TagsPrefix)), nil }
	return func(key string) ([]string, error) {
		if values, ok, err := accesspolicy.ClientValue(key, l.who.Principal, l.req, l.Clock.Now()); ok {
			return values, err
		} else if values, ok, err := TagValues(key, existing, requested); ok {
			return values, err
		}
		switch key {
		case "s3:prefix", "s3:delimiter", "s3:max-keys":
			return e.Listing[strings.TrimPrefix(key, "s3:")], nil
		case "s3:versionid":
			return l.versionIDs(e.On, action)
		case "s3:x-amz-copy-source":
			if e.CopyOf != nil {
				return []string{e.CopyOf.Bucket + "/" + e.CopyOf.Key}, nil
			}
		case "s3:if-none-match":
			if e.Kind == effect.Add && l.req.Method == http.MethodPut && l.req.Header.Get("If-None-Match") == "*" {
				return []string{"*"}, nil
			}
		}
		if l.signature != nil {
			return l.signature(key), nil
		}
		return nil, nil
	}
}

// isOneObject reports whether a target is specific enough to have tags and a version ID: it stands neither for all keys
// with a prefix, nor for any version of a key.
func isOneObject(on effect.Target) bool { return !on.Prefix && on.Version != effect.AnyVersion }

// existingTags returns the tags of the object that an effect is about, for the condition key s3:ExistingObjectTag. The
// error is accesspolicy.ErrUnknown if the effect can concern several objects.
func (l *lookUp) existingTags(e effect.Effect) (tags.List, error) {
	if !isOneObject(e.On) {
		return nil, accesspolicy.ErrUnknown
	} else if e.On.Key == "" {
		return nil, nil
	}
	h, err := l.head(e.On, url.Values{}, false)
	if err != nil {
		return nil, err
	}
	stored := chunks.Join(h, objectlock.TagsPrefix)
	// The read itself may find another object than this HEAD did, after an overwrite or on a stale replica. It is
	// permitted only if that object has the same tags, or is a symlink.
	if e.Kind == effect.Read {
		l.req.Meta.Permit.Expect(e.On, func(found http.Header) bool {
			return found.Get("X-Object-Sysmeta-Symlink-Target") != "" || chunks.Join(found, objectlock.TagsPrefix) == stored
		})
	}
	return tags.Decode(stored), nil
}

// versionIDs returns the values of the condition key s3:VersionId, which only actions on versions have; see
// [VersionIDs].
func (l *lookUp) versionIDs(on effect.Target, action string) ([]string, error) {
	switch {
	case !strings.Contains(action, "ObjectVersion"):
		return nil, nil
	case on.Version == "", !isOneObject(on): // the request has not named the version that it changes
		return nil, accesspolicy.ErrUnknown
	}
	return VersionIDs(on.Version, func(id string) (http.Header, error) {
		return l.head(on.AtVersion(id), url.Values{"symlink": {"get"}}, true)
	})
}

// head returns the header of the newest replica of an object or version, as S3 shows it. The object need not exist.
func (l *lookUp) head(on effect.Target, query url.Values, majority bool) (http.Header, error) {
	r := l.req.PreAuthorized(http.MethodHead, "", source)
	r.SetSwift("v1", swift.Path{Account: on.Account, Container: on.Bucket, Object: on.Key})
	if query.Set("multipart-manifest", "get"); on.Version != "" {
		query.Set("version-id", on.Version)
	}
	r.SetQuery(query)
	r.Header.Set("X-Newest", "true")
	r.Header.Set(swift.BackendOpenExpired, "true") // the request may open it too
	if majority {
		info.RequireMajority(r)
	}
	// The HEAD gets its own Meta, so that it has S3's view of versions without changing that of the client's request.
	m := r.Meta
	m.Mu.Lock()
	r.Meta = &web.Meta{
		TxnID: m.TxnID, Log: m.Log, Start: m.Start, Info: m.Info, Cache: m.Cache, Events: m.Events, APIVersions: m.APIVersions, S3Versioning: true,
	}
	m.Mu.Unlock()
	resp := l.Next.Serve(l.ctx, r)
	resp.Discard()
	// The status is 400 for a version in a bucket without versioning, 409 for a broken symlink and 412 for an invalid name.
	absent := []int{http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed}
	if !resp.OK() && !slices.Contains(absent, resp.Status) {
		return nil, errUnavailable
	}
	return resp.Header, nil
}
