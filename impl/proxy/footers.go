package proxy

import (
	"fmt"
	"net/http"
	"strings"

	"apus/impl/web"
	"apus/impl/web/http1"
)

// footerPrefixes are the prefixes of the names that an object server accepts in footers, besides Etag.
var footerPrefixes = [...]string{
	"X-Object-Meta-", "X-Object-Sysmeta-", "X-Object-Transient-Sysmeta-", "X-Backend-Container-Update-Override-",
}

// footers calls the Footers callback of a PUT at most once and keeps the result.
type footers struct {
	callback func(http.Header) error
	header   http.Header
	err      error
}

// source returns the function from which an engine gets the footers, or nil if the PUT has none.
func (f *footers) source() func() (http.Header, error) {
	if f.callback == nil {
		return nil
	}
	return f.get
}

// get returns the footers. The client's body must have been read to its end.
func (f *footers) get() (http.Header, error) {
	if f.callback != nil && f.header == nil && f.err == nil {
		h := http.Header{}
		if f.err = f.callback(h); f.err == nil {
			f.header, f.err = normalizeFooters(h)
		}
	}
	return f.header, f.err
}

// normalizeFooters returns the footers in a form that has the same effect in a MIME document as among
// the request headers, where they are sent with a small body.
func normalizeFooters(h http.Header) (http.Header, error) {
	out := make(http.Header, len(h))
	for name, values := range h {
		name, value := http1.CanonicalName(name), strings.Join(values, ",")
		if name == "Etag" && value != "" {
			out[name] = []string{strings.ToLower(web.BareETag(value))}
		}
		for _, prefix := range footerPrefixes {
			if strings.HasPrefix(name, prefix) {
				out[name] = []string{value}
			}
		}
		if !http1.ValidValue(value) {
			return nil, fmt.Errorf("footer %s has a control character in its value", name)
		}
	}
	return out, nil
}
