package cors

import (
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"apus/impl/swift"
)

// Default lists the origins that may send any request to a bucket without rules, and read every
// response header. An origin may contain one "*".
type Default []string

// Includes reports whether d allows origin.
func (d Default) Includes(origin string) bool {
	return slices.ContainsFunc(d, func(pattern string) bool {
		return matchWildcard(pattern, origin) || pattern == Loopback && isLoopback(origin)
	})
}

// Loopback is the item of a Default that stands for the origins on the browser's own machine, with any port.
const Loopback = "loopback"

func isLoopback(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return ip.IsLoopback() || ip.IsUnspecified() || strings.HasSuffix("."+u.Hostname(), ".localhost")
}

// Rules returns the rules for a response with header h to origin, or nil if d does not include
// origin. They name the origin and the headers, because browsers do not accept "*" for a request
// with credentials.
func (d Default) Rules(origin string, h http.Header) *Rules {
	if !d.Includes(origin) {
		return nil
	}
	exposed := slices.DeleteFunc(slices.Sorted(maps.Keys(h)), func(name string) bool { return strings.HasPrefix(name, swift.BackendPrefix) })
	return &Rules{List: []Rule{{Origins: []string{origin}, Methods: methods, Headers: []string{"*"}, Expose: append(exposed, "Date")}}}
}
