package encryption

import (
	"net/http"
	"strings"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/web"
)

// addEtagMACs lets storage nodes evaluate the named lists of entity tags against an encrypted
// object. They know only the MAC of its ETag, so each list gains the MACs of its tags under every
// root secret. The tags stay, for objects that are not encrypted. It reports whether the lists
// still fit into headers; if not, the request must not be sent with them.
func (c *call) addEtagMACs(names ...string) (fit bool) {
	var keys []atrest.Keys
	for _, name := range names {
		list := strings.Join(c.req.Header[name], ",")
		var macs strings.Builder
		for tag := range strings.SplitSeq(list, ",") {
			if tag = web.BareETag(strings.TrimSpace(tag)); len(tag) != len(swift.EmptyMD5) {
				continue
			}
			if keys == nil {
				keys = c.secrets.AllKeys(c.path)
			}
			for _, k := range keys {
				macs.WriteString(`, "` + k.Object.EtagMAC(tag) + `"`)
			}
			if lineSize(name, list)+macs.Len() > c.limits.MaxHeaderSize {
				return false
			}
		}
		if macs.Len() > 0 {
			c.req.Header[name] = []string{list + macs.String()}
		}
	}
	if keys != nil {
		web.AddEtagIsAt(c.req, atrest.EtagMACHeader)
	}
	return true
}

// takeConditions removes the conditions of a read from h, and returns them for applyConditions.
func takeConditions(h http.Header) http.Header {
	conditions := http.Header{swift.BackendEtagIsAt: h[swift.BackendEtagIsAt]}
	for _, name := range web.ConditionHeaders {
		conditions[name] = h[name]
		delete(h, name)
	}
	return conditions
}

// applyConditions evaluates conditions against a decrypted response. As on a storage node, they
// take precedence over a range.
func applyConditions(conditions http.Header, resp *web.Response) *web.Response {
	status := resp.Status
	ranged := status == http.StatusPartialContent || status == http.StatusRequestedRangeNotSatisfiable
	if ranged {
		resp.Status = http.StatusOK
	}
	resp = web.Conditional(&web.Request{Method: http.MethodHead, Header: conditions}, resp, web.ConditionalOptions{})
	if !resp.OK() {
		delete(resp.Header, "Content-Range")
	} else if ranged {
		resp.Status = status
	}
	return resp
}
