// Package document parses the XML documents that clients of the S3 API send.
//
// A document is parsed entirely, within limits, into plain elements. Entities that it declares
// always expand to nothing, so no document can refer to a file or grow. Namespaces are
// ignored: clients send Amazon's or none. An element that apus would not apply is an error.
//
// Parsing takes linear time, and stops as soon as a document exceeds a limit on its depth, the
// number of its elements or the length of a token.
package document

import (
	"bytes"
	"encoding/xml"
	"io"
	"slices"
	"strings"

	"apus/impl/s3/s3err"
)

// Each limit is more than any document of the S3 API needs.
const (
	maxDepth      = 16
	maxText       = 32 << 10 // bytes in a tag, a comment or the text of an element
	maxAttributes = 8        // of one element
	maxSingles    = 32       // children of one element that are not list items

	defaultItems     = 1000
	elementsPerItem  = 6 // Object with its five fields
	spareElements    = 1024
	tokensPerElement = 5 // two tags, text, indentation and an attribute
)

// Element is an XML element.
type Element struct {
	Name     string
	Text     string            // character data, excluding that of children
	Attr     map[string]string // by local name; nil for none
	Children []*Element
}

// Parse parses a document whose root has the given name, and refuses content that schemas does not declare.
func Parse(text []byte, root string) (*Element, error) { return ParseList(text, root, defaultItems) }

// ParseList is like Parse for a document with up to maxItems list items, such as parts. The
// number bounds the work; the caller still checks the exact count.
func ParseList(text []byte, root string, maxItems int) (*Element, error) {
	in := &tokenReader{text: text}
	dec := xml.NewDecoder(in)
	b := &builder{root: root, elementsLeft: maxItems*elementsPerItem + spareElements}
	for tokensLeft := b.elementsLeft * tokensPerElement; tokensLeft > 0; tokensLeft-- {
		in.limit = in.offset + maxText
		token, err := dec.Token()
		if err == io.EOF && b.top != nil && b.depth == 0 {
			return b.top, schemas[root].check(b.top)
		}
		ok := err == nil
		switch t := token.(type) {
		case xml.Directive:
			// A document may have one directive, such as <!DOCTYPE …>, and only before its root element.
			ok = b.top == nil && dec.Entity == nil
			// Python Swift expands declared entities to empty text. apus does so only in these two kinds of document.
			// In the others, the use of an entity is an error, because empty text could widen a deletion or a rule.
			if dec.Entity = (map[string]string{}); root == "AccessControlPolicy" || root == "CompleteMultipartUpload" {
				dec.Entity = declaredEntities(t)
			}
		case xml.StartElement:
			tokensLeft -= len(t.Attr)
			ok = b.start(t)
		case xml.EndElement:
			b.end()
		case xml.CharData:
			ok = b.addText(t)
		}
		if !ok {
			break
		}
	}
	return nil, s3err.MalformedXML.New()
}

// tokenReader feeds the XML decoder, and fails when the decoder reads past limit. ParseList moves limit before each
// token, which bounds the token's size. A check afterwards would be too late, because the decoder buffers a complete
// token, with all attributes of a tag, before it returns any of it.
type tokenReader struct {
	text          []byte
	offset, limit int
}

func (r *tokenReader) ReadByte() (byte, error) {
	switch r.offset {
	case len(r.text):
		return 0, io.EOF
	case r.limit:
		return 0, io.ErrShortBuffer
	}
	r.offset++
	return r.text[r.offset-1], nil
}

func (r *tokenReader) Read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	if p[0], err = r.ReadByte(); err != nil {
		return 0, err
	}
	return 1, nil
}

// builder assembles the tree. Its methods return false for a document that must be rejected.
type builder struct {
	root         string
	top          *Element
	open         [maxDepth]openElement
	depth        int
	elementsLeft int
}

// openElement is an element whose end tag has not been read. The next element at the same depth reuses its slices.
type openElement struct {
	*Element
	text    []byte
	singles []string // names of the children that may occur only once
}

// start handles a start tag: it adds the element to its parent, or makes it the root, and opens it. It returns false if
// a limit is exceeded, if the parent refuses the element, or if the element is a second root or a root with the wrong
// name.
func (b *builder) start(t xml.StartElement) bool {
	if b.depth == maxDepth || len(t.Attr) > maxAttributes {
		return false
	}
	e := newElement(t)
	// Attributes are charged by the memory they take; one xmlns is free.
	if b.elementsLeft -= max(1, len(t.Attr)) + 2*len(e.Attr); b.elementsLeft < 0 {
		return false
	}
	switch {
	case b.depth > 0:
		if !b.open[b.depth-1].addChild(e) {
			return false
		}
	case b.top != nil || e.Name != b.root:
		return false
	default:
		b.top = e
	}
	slot := &b.open[b.depth]
	*slot = openElement{e, slot.text[:0], slot.singles[:0]}
	b.depth++
	return true
}

func (b *builder) end() {
	b.depth--
	last := &b.open[b.depth]
	last.Text = string(last.text)
}

// addText appends character data to the innermost open element, and returns false if its text gets too long. Text
// outside the root element is ignored.
func (b *builder) addText(text []byte) bool {
	if b.depth == 0 {
		return true
	}
	last := &b.open[b.depth-1]
	if len(last.Children) > 0 && len(bytes.TrimSpace(text)) == 0 { // indentation
		return true
	}
	last.text = append(last.text, text...)
	return len(last.text) <= maxText
}

// repeatable holds the elements that may occur several times in their parent.
var repeatable = map[string]bool{
	"QueueConfiguration": true, "TopicConfiguration": true, "CloudFunctionConfiguration": true, "Event": true, "FilterRule": true,
	"AllowedHeader": true, "AllowedMethod": true, "AllowedOrigin": true, "CORSRule": true, "ExposeHeader": true, "Grant": true,
	"NoncurrentVersionTransition": true, "Object": true, "Part": true, "Rule": true, "Tag": true, "Transition": true,
}

// addChild appends e to the element's children. It returns false if there already is a child with that name, unless the
// name is repeatable. It would be unclear which of the two is meant, and ignoring both could make a filter match
// everything. It also returns false beyond maxSingles.
func (o *openElement) addChild(e *Element) bool {
	if !repeatable[e.Name] {
		if len(o.singles) == maxSingles || slices.Contains(o.singles, e.Name) {
			return false
		}
		o.singles = append(o.singles, e.Name)
	}
	o.Children = append(o.Children, e)
	return true
}

// declaredEntities returns the entities that a document type declares, each with an empty
// value.
func declaredEntities(t xml.Directive) map[string]string {
	names := map[string]string{}
	for _, d := range strings.Split(string(t), "<!ENTITY")[1:] {
		if words := strings.Fields(d); len(words) > 0 {
			names[words[0]] = ""
		}
	}
	return names
}

func newElement(t xml.StartElement) *Element {
	e := &Element{Name: t.Name.Local}
	for _, a := range t.Attr {
		if a.Name.Space == "xmlns" || a.Name.Local == "xmlns" {
			continue
		}
		if e.Attr == nil {
			e.Attr = map[string]string{}
		}
		e.Attr[a.Name.Local] = a.Value
	}
	return e
}

// Child returns the only child with this name, or nil if there is none or there are several.
func (e *Element) Child(name string) *Element {
	all := e.All(name)
	if len(all) != 1 {
		return nil
	}
	return all[0]
}

// All returns the children with this name.
func (e *Element) All(name string) (all []*Element) {
	for _, c := range e.Children {
		if c.Name == name {
			all = append(all, c)
		}
	}
	return all
}

// Value returns the untrimmed text of the only child with this name; ok is false if there is
// no such child.
func (e *Element) Value(name string) (text string, ok bool) {
	c := e.Child(name)
	if c == nil {
		return "", false
	}
	return c.Text, true
}

// TrimmedValue is like Value without surrounding white space. It returns "" if there is no
// such child.
func (e *Element) TrimmedValue(name string) string {
	text, _ := e.Value(name)
	return strings.TrimSpace(text)
}
