package s3

import (
	"crypto/md5"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// answer is one under judgement. Its methods end the case if it is not as
// expected.
type answer struct {
	e     *Env
	about string
	code  int
	head  http.Header
	text  string
}

func (a *answer) failf(format string, args ...any) {
	shown := a.text
	if len(shown) > 2000 {
		shown = shown[:2000] + "…"
	}
	a.e.Failf("%s: %s\nthe answer is %d %v\n%s", a.about, fmt.Sprintf(format, args...), a.code, a.head, shown)
}

// status expects one of several codes.
func (a *answer) status(codes ...int) *answer {
	if !slices.Contains(codes, a.code) {
		a.failf("status %d, want %v", a.code, codes)
	}
	return a
}

// fault expects an error by its status and one of several codes.
func (a *answer) fault(status int, codes ...string) *answer {
	a.status(status)
	if doc := a.document("Error"); !slices.Contains(codes, doc.value("Code")) {
		a.failf("the error is %q, want %q", doc.value("Code"), codes)
	}
	return a
}

// lacks skips the case if the endpoint says that it has not what was asked for.
func (a *answer) lacks(what string) *answer {
	if a.code == http.StatusNotImplemented {
		a.e.Skip("the endpoint has no %s", what)
	}
	return a
}

// has expects headers, in the form "Name: value"; without a value there must be
// none.
func (a *answer) has(headers ...string) *answer {
	for _, h := range headers {
		name, want, _ := strings.Cut(h, ":")
		if got := strings.Join(a.head.Values(name), ","); got != strings.TrimSpace(want) {
			a.failf("%s is %q, want %q", name, got, strings.TrimSpace(want))
		}
	}
	return a
}

// is expects the whole body.
func (a *answer) is(content string) *answer {
	if a.text != content {
		a.failf("a body of %d bytes that is not the expected one of %d", len(a.text), len(content))
	}
	return a
}

// node is an element of a document.
type node struct {
	XMLName xml.Name
	Attr    []xml.Attr `xml:",any,attr"`
	Text    string     `xml:",chardata"`
	Nodes   []node     `xml:",any"`
}

// document reads the body, whose outermost element has that name.
func (a *answer) document(name string) *node {
	n := &node{}
	if err := xml.Unmarshal([]byte(a.text), n); err != nil || n.XMLName.Local != name {
		a.failf("%q is no document %s: %v", n.XMLName.Local, name, err)
	}
	return n
}

// nodes are the elements at a path below the outermost one: "Contents/Key". What
// is no document has none.
func (a *answer) nodes(path string) []node {
	n := &node{}
	if xml.Unmarshal([]byte(a.text), n) != nil {
		return nil
	}
	return n.at(path)
}

func (n *node) at(path string) (found []node) {
	name, rest, deeper := strings.Cut(path, "/")
	for i := range n.Nodes {
		switch c := &n.Nodes[i]; {
		case c.XMLName.Local != name:
		case deeper:
			found = append(found, c.at(rest)...)
		default:
			found = append(found, *c)
		}
	}
	return found
}

// value is the text of the first element at a path, "" without one.
func (n *node) value(path string) string {
	if found := n.at(path); len(found) > 0 {
		return found[0].Text
	}
	return ""
}

// texts are those of all elements at a path.
func (a *answer) texts(path string) []string {
	var out []string
	for _, n := range a.nodes(path) {
		out = append(out, n.Text)
	}
	return out
}

// value is the text of the first element at a path.
func (a *answer) value(path string) string {
	return strings.Join(a.texts(path)[:min(1, len(a.texts(path)))], "")
}

// shows expects the texts of all elements at a path.
func (a *answer) shows(path string, want ...string) *answer {
	if got := a.texts(path); !slices.Equal(got, want) {
		a.failf("%s is %q, want %q", path, got, want)
	}
	return a
}

// etag is the ETag of an object of one piece.
func etag(content string) string { return `"` + md5Hex(content) + `"` }

func md5Hex(content string) string {
	sum := md5.Sum([]byte(content))
	return hex.EncodeToString(sum[:])
}
