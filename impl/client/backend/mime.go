package backend

import (
	"crypto/md5"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/lib/pickle"
	"apus/impl/swift"
)

// MIMEBody formats the body of an object PUT that carries a metadata footer. The body consists of Preamble,
// the object's data, Footer and, in a two-phase PUT, Commit.
type MIMEBody struct {
	Boundary string
	TwoPhase bool // the object server waits for Commit after the footer
}

// SetHeaders sets the request headers that announce the format and the length of the data, which is
// -1 if unknown. The request itself is chunked.
func (m MIMEBody) SetHeaders(h http.Header, length int64) {
	if length >= 0 {
		h.Set(swift.BackendObjContentLength, strconv.FormatInt(length, 10))
	}
	h.Set(swift.BackendObjMetadataFooter, "yes")
	h.Set(swift.BackendObjMultipartMimeBoundary, m.Boundary)
	if m.TwoPhase {
		h.Set(swift.BackendObjMultiphaseCommit, "yes")
	}
}

// Preamble returns the bytes that precede the object's data.
func (m MIMEBody) Preamble() []byte {
	return fmt.Appendf(nil, "--%s\r\nX-Document: object body\r\n\r\n", m.Boundary)
}

// Footer returns the bytes that follow the object's data. They end the body, or the first phase of a
// two-phase PUT.
func (m MIMEBody) Footer(metadata http.Header) ([]byte, error) {
	values := make(map[string]string, len(metadata))
	for name, v := range metadata { // one code point per byte, as Python stores headers
		values[pickle.FromRaw(name)] = pickle.FromRaw(strings.Join(v, ","))
	}
	text, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	end := "--"
	if m.TwoPhase {
		end = ""
	}
	return fmt.Appendf(nil, "\r\n--%s\r\nX-Document: object metadata\r\nContent-MD5: %x\r\n\r\n%s\r\n--%s%s\r\n",
		m.Boundary, md5.Sum(text), text, m.Boundary, end), nil
}

// Commit returns the second phase of a two-phase PUT, which is sent as a separate chunked body.
func (m MIMEBody) Commit() []byte {
	return fmt.Appendf(nil, "X-Document: put commit\r\n\r\nput_commit_confirmation\r\n--%s--", m.Boundary)
}
