package versioning

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/swift/effect"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// Only this filter gives the parameters version-id and versions a meaning, so it declares what they do.

// authorize declares the effects of a request for a versioned key or a version. It authorizes a write, which must happen before
// the first sub-request and before any error that reveals the container's settings. The proxy authorizes reads.
func (o *objectRequest) authorize(ctx context.Context, id string) *web.Response {
	if id != "" {
		o.req.Declared = o.effectsOn(ctx, effect.TargetOf(o.path).AtVersion(id))
	}
	if !effect.Writes(o.req.Method) {
		return nil
	}
	return info.AuthorizeWrite(ctx, o.next, o.req)
}

// effectsOn returns what a request with a version-id does in terms of access control, such as reading or destroying the
// version. These effects are unrelated to those of package decision.
func (o *objectRequest) effectsOn(ctx context.Context, version effect.Target) []effect.Effect {
	if key := effect.TargetOf(o.path); key.Part { // its container has no versions, so only null names it
		return nil
	}
	read, destroy := effect.Effect{Kind: effect.Read, On: version}, effect.Effect{Kind: effect.Destroy, On: version}
	switch o.req.Method {
	case http.MethodGet, http.MethodHead:
		return []effect.Effect{read}
	case http.MethodPut: // the version becomes current
		return []effect.Effect{{Kind: effect.Add, On: version.Current()}, read}
	case http.MethodDelete:
		if version.Version == versioned.NullID && !o.s3() && o.mayBeLinked(ctx) { // Swift deletes whatever is current
			return []effect.Effect{destroy, {Kind: effect.Hide, On: version.Current()}}
		}
		return []effect.Effect{destroy}
	}
	return nil
}

// mayBeLinked reports whether the key's current object may be another version than the null version.
func (o *objectRequest) mayBeLinked(ctx context.Context) bool {
	if o.hidden == "" {
		return false
	}
	cur, errResp := o.loadCurrent(ctx)
	if errResp != nil {
		errResp.Discard()
	}
	return errResp != nil || cur.Linked
}
