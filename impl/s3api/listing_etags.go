package s3api

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// maxRewritten limits the size of listings that are searched for ETags; larger ones pass
// through unchanged.
const maxRewritten = 64 << 20

// listingRewriter adds the field s3_etag to container listings, including those of the Swift
// API. Containers store the ETag of a multipart object as a parameter of the hash.
type listingRewriter struct{ next web.Handler }

const etagParameter = "s3_etag="

func (l *listingRewriter) Serve(ctx context.Context, req *web.Request) *web.Response {
	resp := l.next.Serve(ctx, req)
	path, ok := req.API()
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	if req.Method != http.MethodGet || !ok || !path.IsContainer() || kind != "application/json" || resp.ContentLength < 0 || resp.ContentLength > maxRewritten {
		return resp
	}
	text, err := resp.ReadAll(maxRewritten)
	if err != nil {
		return web.FromError(swift.E("s3api.listing", req.Path, swift.Unavailable, err))
	}
	text = withEtags(text)
	resp.Body = web.Slice(text)
	resp.SetLength(int64(len(text)))
	return resp
}

// withEtags returns the listing with s3_etag fields. Text that is not a listing is returned
// unchanged.
func withEtags(text []byte) []byte {
	if !bytes.Contains(text, []byte(etagParameter)) {
		return text
	}
	var rows []map[string]json.RawMessage
	if json.Unmarshal(text, &rows) != nil {
		return text
	}
	for _, row := range rows {
		var hash string
		if json.Unmarshal(row["hash"], &hash) != nil {
			continue
		}
		if rest, etag, ok := cutEtag(hash); ok {
			row["hash"], _ = json.Marshal(rest)
			row["s3_etag"], _ = json.Marshal(`"` + etag + `"`)
		}
	}
	out, err := json.Marshal(rows)
	if err != nil {
		return text
	}
	return out
}

// cutEtag removes the s3_etag parameter from the hash of a listing row. For "abc; s3_etag=def-2" it returns "abc" and
// "def-2".
func cutEtag(hash string) (rest, etag string, ok bool) {
	parts := strings.Split(hash, ";")
	rest = parts[0]
	for _, p := range parts[1:] {
		if v, is := strings.CutPrefix(strings.TrimSpace(p), etagParameter); is {
			etag, ok = strings.Trim(v, `"`), true
			continue
		}
		rest += ";" + p
	}
	return rest, etag, ok
}
