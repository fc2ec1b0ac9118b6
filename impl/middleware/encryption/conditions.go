package encryption

import (
	"strings"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/web"
)

// addEtagMACs lets storage nodes evaluate the named lists of entity tags against an encrypted
// object. They know only the MAC of its ETag, so each list gains the MACs of its tags under every
// root secret. The tags stay, for objects that are not encrypted.
func (c *call) addEtagMACs(names ...string) {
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
		}
		if macs.Len() > 0 {
			c.req.Header[name] = []string{list + macs.String()}
		}
	}
	if keys != nil {
		web.AddEtagIsAt(c.req, atrest.EtagMACHeader)
	}
}
