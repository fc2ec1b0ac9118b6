// Package document reads the XML documents that clients of the S3 API send.
//
// A document is read whole, within a limit, into plain elements. Entities that it
// declares itself stand for nothing, whatever it says of them, so that no document
// can name a file or grow. Namespaces are ignored: clients write Amazon's or none.
package document

import (
	"bytes"
	"encoding/xml"
	"io"
	"strings"

	"apus/impl/middleware/s3api/fault"
)

// maxDepth is more than any document of the S3 API needs.
const maxDepth = 16

// Element is one of a document.
type Element struct {
	Name     string
	Text     string            // between its tags, without that of its children
	Attr     map[string]string // by local name; nil for none
	Children []*Element
}

// opened is an element whose end has not come. Comments can cut its text into very
// many pieces.
type opened struct {
	*Element
	text []byte
}

// Parse reads a document whose root has the given name.
func Parse(text []byte, root string) (*Element, error) {
	dec := xml.NewDecoder(bytes.NewReader(text))
	var top *Element
	var open []opened
	for {
		token, err := dec.Token()
		if err == io.EOF && top != nil && len(open) == 0 {
			break
		}
		if err != nil {
			return nil, fault.MalformedXML.New()
		}
		switch t := token.(type) {
		case xml.Directive:
			dec.Entity = declared(t)
		case xml.StartElement:
			e := element(t)
			switch {
			case len(open) == maxDepth, len(open) == 0 && top != nil:
				return nil, fault.MalformedXML.New()
			case len(open) == 0:
				top = e
			default:
				parent := open[len(open)-1]
				parent.Children = append(parent.Children, e)
			}
			open = append(open, opened{Element: e})
		case xml.EndElement:
			last := open[len(open)-1]
			if last.repeats() {
				return nil, fault.MalformedXML.New()
			}
			last.Text = string(last.text)
			open = open[:len(open)-1]
		case xml.CharData:
			if len(open) > 0 {
				last := &open[len(open)-1]
				last.text = append(last.text, t...)
			}
		}
	}
	if top.Name != root {
		return nil, fault.MalformedXML.New()
	}
	return top, nil
}

// listed are the elements of which another can have several.
var listed = map[string]bool{
	"AllowedHeader": true, "AllowedMethod": true, "AllowedOrigin": true, "CORSRule": true, "ExposeHeader": true, "Grant": true,
	"NoncurrentVersionTransition": true, "Object": true, "Part": true, "Rule": true, "Tag": true, "Transition": true,
}

// repeats tells whether a child is there twice that is none of a list. Nobody knows which is
// meant, and to take neither could make a filter fit everything.
func (e *Element) repeats() bool {
	if len(e.Children) < 2 {
		return false
	}
	seen := map[string]bool{}
	for _, c := range e.Children {
		if seen[c.Name] && !listed[c.Name] {
			return true
		}
		seen[c.Name] = true
	}
	return false
}

// declared are the entities that a document type declares, each with no text.
func declared(t xml.Directive) map[string]string {
	names := map[string]string{}
	for _, d := range strings.Split(string(t), "<!ENTITY")[1:] {
		if words := strings.Fields(d); len(words) > 0 {
			names[words[0]] = ""
		}
	}
	return names
}

func element(t xml.StartElement) *Element {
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

// Only reports whether all children have one of these names.
func (e *Element) Only(names ...string) bool {
next:
	for _, c := range e.Children {
		for _, n := range names {
			if c.Name == n {
				continue next
			}
		}
		return false
	}
	return true
}

// Child is the only child with this name; nil if there is none or there are
// several.
func (e *Element) Child(name string) *Element {
	all := e.All(name)
	if len(all) != 1 {
		return nil
	}
	return all[0]
}

// All are the children with this name.
func (e *Element) All(name string) (all []*Element) {
	for _, c := range e.Children {
		if c.Name == name {
			all = append(all, c)
		}
	}
	return all
}

// Value is the text of the only child with this name, as it is written; ok is
// false if there is no such child.
func (e *Element) Value(name string) (text string, ok bool) {
	c := e.Child(name)
	if c == nil {
		return "", false
	}
	return c.Text, true
}

// Word is Value without the white space around it, "" if there is none.
func (e *Element) Word(name string) string {
	text, _ := e.Value(name)
	return strings.TrimSpace(text)
}
