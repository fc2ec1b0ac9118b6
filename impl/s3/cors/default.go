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

// isLoopback reports whether an origin is on the browser's own machine: localhost, a name that ends in ".localhost", a
// loopback address, or an unspecified address such as 0.0.0.0.
func isLoopback(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return ip.IsLoopback() || ip.IsUnspecified() || strings.HasSuffix("."+u.Hostname(), ".localhost")
}

// Rules makes up CORS rules for one response from a bucket that has none. They allow origin every request, and expose
// the headers in h, the header of that response, except for internal ones. The rules list the origin and the exposed
// headers by name, because browsers do not accept "*" for a request with credentials. Rules returns nil if d does not
// include origin.
func (d Default) Rules(origin string, h http.Header) *Rules {
	if !d.Includes(origin) {
		return nil
	}
	exposed := slices.DeleteFunc(slices.Sorted(maps.Keys(h)), func(name string) bool { return strings.HasPrefix(name, swift.BackendPrefix) })
	return &Rules{List: []Rule{{Origins: []string{origin}, Methods: methods, Headers: []string{"*"}, Expose: append(exposed, "Date")}}}
}
