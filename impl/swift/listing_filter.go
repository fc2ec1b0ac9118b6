package swift

import (
	"net/http"
	"net/url"
	"strconv"
)

// ListingFilter selects the rows of a container listing that its reader needs, so that the others are not sent and merged.
// The zero value selects all rows.
//
// It is only an optimization, and the reader must skip other rows itself. Python Swift ignores it, and so do the
// responses that a proxy merges, because a row that does not match can supersede one that does. If all replicas return the
// same matching rows, their merge has no others.
type ListingFilter struct {
	// From and To, unless To is zero, select the names in which a number of that range follows the prefix.
	From, To int64
	// Unnumbered selects the names that have more than digits after their last slash.
	Unnumbered bool
	// Parameter selects the rows that have it in their content type, and empty objects with any parameter
	// in their hash, which may be encrypted.
	Parameter string
}

const listingFilterHeader = "X-Backend-Listing-Filter"

// SetHeader adds the filter to a listing request.
func (f ListingFilter) SetHeader(h http.Header) {
	if f != (ListingFilter{}) {
		h.Set(listingFilterHeader, url.Values{
			"from": {strconv.FormatInt(f.From, 10)}, "to": {strconv.FormatInt(f.To, 10)},
			"unnumbered": {strconv.FormatBool(f.Unnumbered)}, "parameter": {f.Parameter},
		}.Encode())
	}
}

// ParseListingFilter is the inverse of SetHeader. A field that it cannot parse selects all rows.
func ParseListingFilter(h http.Header) (f ListingFilter) {
	if h[listingFilterHeader] == nil {
		return f
	}
	v, _ := url.ParseQuery(h.Get(listingFilterHeader))
	f.From, _ = strconv.ParseInt(v.Get("from"), 10, 64)
	f.To, _ = strconv.ParseInt(v.Get("to"), 10, 64)
	f.Unnumbered, f.Parameter = v.Get("unnumbered") == "true", v.Get("parameter")
	return f
}
