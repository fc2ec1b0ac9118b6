package slo

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"

	"apus/impl/multipart"
	"apus/impl/web"
)

// markSharedParts marks the S3 multipart uploads whose parts the manifest references, so that
// the part collector keeps them. The collector itself finds only manifests under the upload's
// own key.
func (u *upload) markSharedParts(ctx context.Context, objects []string) error {
	_, manifest, _ := u.req.Swift()
	marked := map[multipart.Upload]bool{}
	for _, name := range objects {
		owner, _, isPart := multipart.Parse(multipart.SegmentPath(manifest.Account, name))
		if !isPart || owner.Object() == manifest || marked[owner] {
			continue
		}
		marked[owner] = true
		store := multipart.NewStore(u.next, u.req, source, u.env.Host.Clock, u.env.Swift.Policies)
		if err := store.MarkShared(ctx, owner); err != nil {
			return err
		}
	}
	return nil
}

// maxSyncedManifest limits how much of a manifest from container sync is buffered.
const maxSyncedManifest = 32 << 20

// putSynced stores a manifest from container sync unchanged. If its source is in the same account,
// both refer to the same parts.
func (f *filter) putSynced(ctx context.Context, req *web.Request) *web.Response {
	text, err := io.ReadAll(io.LimitReader(req.Body, maxSyncedManifest))
	if err != nil {
		return web.FromError(err)
	}
	var rows []multipart.Row
	_ = json.Unmarshal(text, &rows) // synced manifests are not validated
	names := make([]string, len(rows))
	for i, row := range rows {
		names[i] = row.Name
	}
	if (&upload{filter: f, req: req}).markSharedParts(ctx, names) != nil {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	put := *req
	put.Body = io.MultiReader(bytes.NewReader(text), req.Body)
	return f.next.Serve(ctx, &put)
}

// replaceablePart reports whether a segment is a multipart part named in Swift's scheme. A
// stale replica may hold an earlier upload of that part, which replication is about to
// replace.
func replaceablePart(name string) bool {
	p := multipart.SegmentPath("", name)
	owner, number, isPart := multipart.Parse(p)
	return isPart && p.Object == owner.PartName(number)
}
