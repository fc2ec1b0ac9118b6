package heartbeat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/web"
)

// Formats of a report, as media types.
const (
	Text = "text/plain"
	JSON = "application/json"
)

// Formats returns all formats in order of preference.
func Formats() []string { return []string{Text, JSON, "application/xml", "text/xml"} }

// Choose returns the format that best matches an Accept header, or "" if none is acceptable.
// An invalid header selects Text.
func Choose(accept string, formats ...string) string {
	best, err := web.Acceptable(accept, formats...)
	if err != nil {
		return Text
	}
	return best
}

// ChooseStrict is like Choose over all formats, but returns "" for an invalid header. The
// caller then rejects the request with a text report.
func ChooseStrict(accept string) string {
	best, err := web.Acceptable(accept, Formats()...)
	if err != nil {
		return ""
	}
	return best
}

// Failure is a percent-encoded object name and its error status.
type Failure struct{ Name, Status string }

// Report is the outcome of an operation on objects. Values are strings or ints.
type Report struct {
	Values   map[string]any
	Failures []Failure
}

// Encode encodes the report; root is the XML root element. An unknown format is encoded as
// Text.
func (r Report) Encode(format, root string) []byte {
	keys := slices.Sorted(maps.Keys(r.Values))
	var b strings.Builder
	switch {
	case format == JSON:
		all := map[string]any{}
		maps.Copy(all, r.Values)
		errors := make([][2]string, len(r.Failures))
		for i, f := range r.Failures {
			errors[i] = [2]string{f.Name, f.Status}
		}
		all["Errors"] = errors
		return EncodeJSON(all)
	case strings.HasSuffix(format, "/xml"):
		fmt.Fprintf(&b, "<%s>\n", root)
		for _, k := range keys {
			tag := strings.ToLower(strings.ReplaceAll(k, " ", "_"))
			fmt.Fprintf(&b, "<%s>%s</%s>\n", tag, escapeXML(fmt.Sprint(r.Values[k])), tag)
		}
		b.WriteString("<errors>\n")
		for _, f := range r.Failures {
			fmt.Fprintf(&b, "<object><name>%s</name><status>%s</status></object>\n", escapeXML(f.Name), escapeXML(f.Status))
		}
		fmt.Fprintf(&b, "</errors>\n</%s>\n", root)
	default:
		for _, k := range keys {
			fmt.Fprintf(&b, "%s: %v\n", k, r.Values[k])
		}
		b.WriteString("Errors:\n")
		for _, f := range r.Failures {
			fmt.Fprintf(&b, "%s, %s\n", f.Name, f.Status)
		}
	}
	return []byte(b.String())
}

func escapeXML(s string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(s)
}

// StatusLine formats a status like "404 Not Found".
func StatusLine(status int) string { return fmt.Sprintf("%d %s", status, web.StatusText(status)) }

// EncodeJSON encodes v without escaping <, > and &. It panics if v cannot be encoded.
func EncodeJSON(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
