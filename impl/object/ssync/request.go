package ssync

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web/http1"
)

// AppendRequest appends the header of a sub-request: the request line, a line for each metadata
// item except the name, and an empty line. length is the size of the body that follows, or
// negative if there is none.
func AppendRequest(dst []byte, method string, name swift.Path, md diskfile.Metadata, length int64) []byte {
	dst = append(append(dst, method...), ' ')
	dst = append(append(dst, swift.QuotePath(name.String())...), lineEnd...)
	fields := maps.Clone(md)
	delete(fields, diskfile.KeyName)
	delete(fields, diskfile.KeyContentLength)
	if length >= 0 {
		fields[diskfile.KeyContentLength] = strconv.FormatInt(length, 10)
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		dst = append(append(dst, oneLine.Replace(key)...), ": "...)
		dst = append(append(dst, oneLine.Replace(fields[key])...), lineEnd...)
	}
	return append(dst, lineEnd...)
}

// oneLine unfolds a multi-line value, which Python's servers store as received.
var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// Request is the header of a sub-request.
type Request struct {
	Method string
	Path   string // decoded: "/account/container/object"
	Header http.Header
	// Length is the size of the body. Only a PUT has one.
	Length int64
	// Fields lists the names in Header, in lower case and in order of arrival.
	Fields []string
}

// Limits of a sub-request header. They exceed the most metadata that an object can have.
const (
	maxHead   = 8 << 20
	maxFields = 4096
)

// ReadRequest reads a sub-request header whose request line is first. next returns the
// following lines without terminators; each is valid until the next call.
func ReadRequest(first []byte, next func() ([]byte, error)) (*Request, error) {
	requestLine := string(first)
	method, target, ok := strings.Cut(requestLine, " ")
	if !ok {
		return nil, badLine(first)
	}
	target, _, _ = strings.Cut(target, "?")
	r := &Request{Method: method, Path: swift.Unquote(target), Header: http.Header{}, Length: -1}
	for size := 0; ; {
		line, err := next()
		if err != nil {
			return nil, err
		}
		if len(line) == 0 {
			return r, r.check(requestLine)
		}
		if size += len(line); size > maxHead || len(r.Fields) >= maxFields {
			return nil, fmt.Errorf("%w: the header of %.60s is too large", errLine, requestLine)
		}
		if err := r.parseField(line); err != nil {
			return nil, err
		}
	}
}

// parseField parses "name: value". If a name is repeated, the last value wins.
func (r *Request) parseField(line []byte) error {
	name, value, ok := bytes.Cut(line, []byte(":"))
	name = trimSpace(name)
	if !ok || len(name) == 0 {
		return badLine(line)
	}
	key, text := http1.CanonicalName(string(name)), string(trimSpace(value))
	if r.Header[key] == nil {
		r.Fields = append(r.Fields, strings.ToLower(key))
	}
	r.Header[key] = []string{text}
	if key != diskfile.KeyContentLength {
		return nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return badLine(line)
	}
	r.Length = n
	return nil
}

// check rejects the sub-requests that upstream's receivers reject.
func (r *Request) check(first string) error {
	switch r.Method {
	case http.MethodDelete, http.MethodPost:
		if r.Length > 0 {
			return fmt.Errorf("%s subrequest with content-length %s", r.Method, r.Path)
		}
		r.Length = 0
	case http.MethodPut:
		if r.Length < 0 {
			return errors.New("No content-length sent for " + first)
		}
	default:
		return errors.New("Invalid subrequest method " + r.Method)
	}
	return nil
}
