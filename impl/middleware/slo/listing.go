package slo

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// maxListing is the size of the largest listing that is rewritten.
const maxListing = 2 * 10000 * 1024

const listingParam = "slo_etag="

// listing adds the ETag of each large object to a JSON listing as "slo_etag". "hash" keeps the
// manifest's ETag.
func (f *filter) listing(ctx context.Context, req *web.Request) *web.Response {
	resp := f.next.Serve(ctx, req)
	if !resp.OK() || !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") ||
		resp.ContentLength < 0 || resp.ContentLength > maxListing {
		return resp
	}
	text, err := resp.ReadAll(maxListing)
	if err != nil {
		return web.FromError(err)
	}
	if swift.HasMarker(text, listingParam, len(listingParam)-1) {
		text = splitEtags(text)
	}
	resp.Body = web.Slice(text)
	resp.SetLength(int64(len(text)))
	return resp
}

// splitEtags moves the slo_etag parameter of each hash to its own key. If text is not a
// listing, it is returned unchanged.
func splitEtags(text []byte) []byte {
	var items []map[string]any
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&items) != nil {
		return text
	}
	for _, item := range items {
		hash, _ := item["hash"].(string)
		etag, params, _ := strings.Cut(hash, ";")
		for param := range strings.SplitSeq(params, ";") {
			param = strings.TrimSpace(param)
			if v, ok := strings.CutPrefix(param, listingParam); ok {
				item["slo_etag"] = `"` + strings.Trim(v, `"`) + `"`
			} else if param != "" {
				etag += "; " + param
			}
		}
		if item["slo_etag"] != nil {
			item["hash"] = etag
		}
	}
	return heartbeat.EncodeJSON(items)
}
