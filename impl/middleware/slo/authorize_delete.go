package slo

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// removal is the manifest that a client deletes together with its segments.
type removal struct {
	req      *web.Request
	path     swift.Path
	uploadID string // if it is that of an S3 multipart upload
	// effects are those of deleting the manifest. Its own parts belong to its key, so they have the same.
	effects []effect.Effect
	// survives reports that versioning keeps the manifest, as a version that still needs its parts.
	survives bool
}

func (f *filter) newRemoval(ctx context.Context, req *web.Request, manifest http.Header) (*removal, *deleteFailure) {
	_, path, _ := req.Swift()
	r := &removal{req: req, path: path, uploadID: manifest.Get(multipart.IDSysmeta)}
	key, id, bucket := req.Target(), req.Query().Get("version-id"), &info.ContainerInfo{}
	if id != "" || r.uploadID != "" {
		if bucket = info.Container(ctx, f.next, req, path.Account, path.Container); bucket.Status >= http.StatusInternalServerError {
			return nil, &deleteFailure{http.StatusServiceUnavailable, unreadableManifest}
		}
	}
	versioned := bucket.VersionsContainer() != ""
	if id != "" {
		r.effects = append(r.effects, effect.Effect{Kind: effect.Destroy, On: key.AtVersion(id)})
	}
	if id == "" || id == "null" || !versioned {
		r.effects = append(r.effects, effect.Effect{Kind: effect.Hide, On: key})
	}
	r.survives = id == "" && versioned || bucket.HasArchive()
	return r, nil
}

// pathOf returns the path of a segment.
func (r *removal) pathOf(name string) swift.Path {
	container, object, _ := strings.Cut(strings.TrimPrefix(name, "/"), "/")
	return swift.Path{Account: r.path.Account, Container: container, Object: object}
}

// owns reports whether a segment is a part of the manifest's multipart upload.
func (r *removal) owns(name string) bool {
	p := r.pathOf(name)
	on := effect.TargetOf(p)
	_, id := objectlock.SplitPartName(p.Object)
	return on.Part && on.SameKey(effect.TargetOf(r.path)) && id == r.uploadID
}

// toDelete returns the segments that go with the manifest. The collector deletes the parts of one that survives, after the last version that has them.
func (r *removal) toDelete(list []segment) []segment {
	return slices.DeleteFunc(list, func(s segment) bool { return s.data != nil || r.survives && r.owns(s.name) })
}

// authorizeRemoval returns a denial unless the client may delete the manifest and every segment, also of nested manifests.
// With async, the expirer deletes the segments. No one authorizes it, and it keeps no versions.
func (f *filter) authorizeRemoval(ctx context.Context, r *removal, list []segment, async bool) *web.Response {
	if r.req.Authorize == nil {
		return nil
	}
	if denial := f.authorizeDelete(ctx, r.req, r.path, r.effects); denial != nil {
		return denial
	}
	seen := map[string]bool{}
	for list = slices.Clone(list); len(list) > 0; list = list[1:] {
		s := list[0]
		if s.data != nil || seen[s.name] {
			continue
		}
		seen[s.name] = true
		// Only a deletion without async has nested manifests. It authorizes the rest of a larger tree as it goes.
		if s.nested && len(seen)+len(list) <= queueFactor*int(f.maxSegments) {
			nested, _, failure := f.loadForDelete(ctx, r.req, s.name, false)
			if failure != nil && (failure.status == http.StatusUnauthorized || failure.status == http.StatusForbidden) {
				return web.NewResponse(http.StatusForbidden)
			}
			list = append(list, nested...)
		}
		var declared []effect.Effect
		p := r.pathOf(s.name)
		if on := effect.TargetOf(p); r.owns(s.name) {
			declared = r.effects
		} else if async && !on.Part {
			declared = []effect.Effect{{Kind: effect.Destroy, On: on}}
		}
		if denial := f.authorizeDelete(ctx, r.req, p, declared); denial != nil {
			return denial
		}
	}
	return nil
}

// authorizeDelete returns a denial unless the client may delete an object. declared is nil for a plain deletion.
func (f *filter) authorizeDelete(ctx context.Context, client *web.Request, p swift.Path, declared []effect.Effect) *web.Response {
	container := info.Container(ctx, f.next, client, p.Account, p.Container)
	if container.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	inArchive, ok := archive.DeleteEffects(client, container, p)
	if !ok {
		return web.NewResponse(http.StatusForbidden)
	}
	version, _, _ := client.Swift()
	del := subrequest(client, http.MethodDelete, "", "MultipartDELETE")
	del.SetSwift(version, p)
	del.ACL, del.Declared = container.WriteACL, declared
	del.Declared = append(del.Effects(), inArchive...)
	if denial := del.Denial(ctx); denial != nil || !info.Strong(client, container) {
		return denial
	}
	return info.RefuseForImport(ctx, f.next, client, p)
}
