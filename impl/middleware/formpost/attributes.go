package formpost

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

const (
	// maxValue is the length at which attribute values are truncated.
	maxValue = 4096
	// maxName exceeds the name of every attribute that has a meaning. Attributes with longer names are ignored.
	maxName = 256
	// maxAttributes limits the number of attributes, which are buffered before the signature
	// can be verified.
	maxAttributes = 1000
)

// attributes are the fields of a form that are not files, by lower-case name.
type attributes map[string]string

// read stores a part as an attribute.
func (a attributes) read(p *part) error {
	data, err := io.ReadAll(io.LimitReader(p, maxValue))
	if err == nil {
		_, err = io.Copy(io.Discard, p)
	}
	if err != nil {
		return err
	}
	name, ok := p.params["name"]
	if !ok || len(name) > maxName {
		return nil
	}
	if len(a) >= maxAttributes {
		return formError("too many attributes")
	}
	a[strings.ToLower(strings.Clone(name))] = strings.TrimRight(string(data), "\r\n-")
	return nil
}

// number returns an integer attribute, or 0 if it is missing or empty.
func (a attributes) number(name, errMsg string) (int64, error) {
	if a[name] == "" {
		return 0, nil
	}
	return parseNumber(a[name], errMsg)
}

func parseNumber(text, errMsg string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0, formError(errMsg)
	}
	return n, nil
}

// orZero returns an attribute as it is signed: "0" if it is missing or empty.
func (a attributes) orZero(name string) string {
	if a[name] == "" {
		return "0"
	}
	return a[name]
}

// setHeaders sets the object's headers from the form, falling back to the file's own headers.
func (a attributes) setHeaders(p *part, h http.Header) error {
	for _, x := range [...]struct{ name, header, errMsg string }{
		{"x_delete_at", "X-Delete-At", "x_delete_at not an integer: Unix timestamp required."},
		{"x_delete_after", "X-Delete-After", "x_delete_after not an integer: Number of seconds required."},
	} {
		text, ok := a[x.name]
		if !ok {
			continue
		}
		n, err := parseNumber(text, x.errMsg)
		if err != nil {
			return err
		}
		h.Set(x.header, strconv.FormatInt(n, 10))
	}
	for _, name := range [...]string{"content-type", "content-encoding"} {
		value, ok := a[name]
		if !ok {
			value, ok = p.header[name]
		}
		if strings.ContainsAny(value, "\r\n\x00") {
			return formError(name + " is not a valid header value")
		}
		if value == "" && name == "content-type" {
			value = "application/octet-stream"
		}
		if ok {
			h.Set(name, value)
		}
	}
	return nil
}

var param = regexp.MustCompile(`^(\w+)=(".*?"|[^";]+)(; ?|$)`)

// parseParams reads a header such as `form-data; name="x"; filename="y"`.
func parseParams(value string) (kind string, params map[string]string) {
	params = map[string]string{}
	kind, rest, _ := strings.Cut(value, ";")
	rest = strings.TrimSpace(rest)
	for {
		m := param.FindStringSubmatch(rest)
		if m == nil {
			return strings.TrimSpace(kind), params
		}
		params[m[1]] = strings.Trim(m[2], `"`)
		rest = rest[len(m[0]):]
	}
}
