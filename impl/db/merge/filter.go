package merge

import (
	"net/http"
	"net/url"
	"strconv"
)

// Filter selects the rows of a container listing that its reader needs, so that the others are not sent and merged.
// The zero value selects all rows.
//
// It is only an optimization, and the reader must skip other rows itself. Python Swift ignores it, and so do a
// [State] and a [Page], because a row that does not match can supersede one that does. If all replicas return the
// same matching rows, their merge has no others.
type Filter struct {
	// From and To, unless To is zero, select the names in which a number of that range follows the prefix.
	From, To int64
	// Unnumbered selects the names that have more than digits after their last slash.
	Unnumbered bool
	// Parameter selects the rows that have it in their content type, and empty objects with any parameter
	// in their hash, which may be encrypted.
	Parameter string
}

const filterHeader = "X-Backend-Listing-Filter"

// SetHeader adds the filter to a listing request.
func (f Filter) SetHeader(h http.Header) {
	if f != (Filter{}) {
		h.Set(filterHeader, url.Values{
			"from": {strconv.FormatInt(f.From, 10)}, "to": {strconv.FormatInt(f.To, 10)},
			"unnumbered": {strconv.FormatBool(f.Unnumbered)}, "parameter": {f.Parameter},
		}.Encode())
	}
}

// ParseFilter is the inverse of SetHeader. A field that it cannot parse selects all rows.
func ParseFilter(h http.Header) (f Filter) {
	if h[filterHeader] == nil {
		return f
	}
	v, _ := url.ParseQuery(h.Get(filterHeader))
	f.From, _ = strconv.ParseInt(v.Get("from"), 10, 64)
	f.To, _ = strconv.ParseInt(v.Get("to"), 10, 64)
	f.Unnumbered, f.Parameter = v.Get("unnumbered") == "true", v.Get("parameter")
	return f
}
