package symlink

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/web"
)

// maxListing limits the size of a listing in memory, as in the versioning filter. A larger one fails,
// because it would show each versioned object as an empty link.
const maxListing = 64 << 20

// listing adds the symlink fields to a container's JSON listing.
func (f *filter) listing(ctx context.Context, req *web.Request) *web.Response {
	resp := f.next.Serve(ctx, req)
	if !resp.OK() || !strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json") {
		return resp
	}
	text, err := resp.ReadAll(maxListing)
	if err != nil {
		return web.FromError(swift.E("symlink.listing", req.Path, swift.Unavailable, err))
	}
	if swift.HasMarker(text, linkmeta.TargetParam+"=", len(linkmeta.TargetParam)) {
		version, path, _ := req.Swift()
		text = showLinks(text, version, path.Account)
	}
	resp.Body = web.Slice(text)
	resp.SetLength(int64(len(text)))
	return resp
}

// showLinks applies showLink to every entry. If text is not a listing, it is returned
// unchanged.
func showLinks(text []byte, version, account string) []byte {
	var items []map[string]any
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&items) != nil {
		return text
	}
	for _, item := range items {
		showLink(item, version, account)
	}
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if enc.Encode(items) != nil {
		return text
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n"))
}

// showLink moves the symlink parameters of an entry's hash to their own keys.
func showLink(item map[string]any, version, account string) {
	hash, ok := item["hash"].(string)
	if !ok || !strings.Contains(hash, ";") {
		return
	}
	hash, params, _ := strings.Cut(hash, ";")
	hash, target := strings.TrimSpace(hash), ""
	account = swift.QuotePath(account)
	for param := range strings.SplitSeq(params, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(param), "=")
		switch name {
		case "":
		case linkmeta.TargetParam:
			target = value
		case linkmeta.AccountParam:
			account = value
		case linkmeta.EtagParam:
			item["symlink_etag"] = value
		case linkmeta.BytesParam:
			if n, err := strconv.ParseInt(value, 10, 64); err == nil {
				item["symlink_bytes"] = n
			}
		default:
			hash += ";" + param // as the filter that reads it has written it
		}
	}
	item["hash"] = hash
	if target != "" {
		item["symlink_path"] = "/" + version + "/" + account + "/" + strings.TrimLeft(target, "/")
	}
}
