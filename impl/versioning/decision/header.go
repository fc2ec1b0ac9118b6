package decision

import (
	"net/http"
	"net/url"
)

// Header is a header that is percent-encoded in JSON, because the metadata of an object need not be valid UTF-8.
type Header http.Header

// MarshalText encodes the header like a query string.
func (h Header) MarshalText() ([]byte, error) { return []byte(url.Values(h).Encode()), nil }

// UnmarshalText is the inverse of MarshalText.
func (h *Header) UnmarshalText(text []byte) error {
	values, err := url.ParseQuery(string(text))
	*h = Header(values)
	return err
}
