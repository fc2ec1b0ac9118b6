package accesspolicy

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"unicode/utf8"

	"apus/impl/s3/s3err"
)

type kind int

const (
	kindNull   kind = iota
	kindScalar      // a string, a number, true or false
	kindList
	kindObject
)

// node is a JSON value. It keeps all members of an object, so that a duplicate cannot hide
// another member.
type node struct {
	kind    kind
	text    string
	list    []*node
	members []member
}

type member struct {
	name string
	node
}

// maxDepth is the deepest nesting that a policy needs.
const maxDepth = 8

func malformed(format string, args ...any) error {
	return s3err.MalformedPolicy.WithMessage(format, args...)
}

// readJSON parses a policy into nodes. It checks the syntax of the whole text first, so that it can report where an
// error is.
func readJSON(text []byte) (*node, error) {
	if !utf8.Valid(text) {
		return nil, malformed("Policies must be valid JSON in UTF-8")
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		return nil, syntaxError(text, syntax)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return readNode(d, maxDepth)
}

// syntaxError reports the line and column of the character at which parsing stopped.
func syntaxError(text []byte, err *json.SyntaxError) error {
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		return malformed("Policies must be valid JSON and the first byte must be '{'")
	}
	before := text[:max(err.Offset-1, 0)]
	line := bytes.Count(before, []byte("\n")) + 1
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
	return malformed("Policies must be valid JSON: line %d, column %d: %v", line, column, err)
}

// readNode reads the next JSON value, which may have at most depth levels. Numbers and booleans become text.
func readNode(d *json.Decoder, depth int) (*node, error) {
	token, err := d.Token()
	if err != nil || depth == 0 {
		return nil, malformed("Policy is nested too deeply")
	}
	switch t := token.(type) {
	case string:
		return &node{kind: kindScalar, text: t}, nil
	case json.Number:
		return &node{kind: kindScalar, text: t.String()}, nil
	case bool:
		if t {
			return &node{kind: kindScalar, text: "true"}, nil
		}
		return &node{kind: kindScalar, text: "false"}, nil
	case json.Delim:
		if t == '[' {
			return readList(d, depth)
		}
		return readObject(d, depth)
	}
	return &node{}, nil
}

func readList(d *json.Decoder, depth int) (*node, error) {
	n := &node{kind: kindList}
	for d.More() {
		one, err := readNode(d, depth-1)
		if err != nil {
			return nil, err
		}
		n.list = append(n.list, one)
	}
	return n, n.end(d)
}

func readObject(d *json.Decoder, depth int) (*node, error) {
	n := &node{kind: kindObject}
	for d.More() {
		name, err := readNode(d, 1)
		if err != nil {
			return nil, err
		}
		if n.member(name.text) != nil {
			return nil, malformed("Duplicate field %s in the policy", name.text)
		}
		value, err := readNode(d, depth-1)
		if err != nil {
			return nil, err
		}
		n.members = append(n.members, member{name.text, *value})
	}
	return n, n.end(d)
}

// end consumes the closing bracket of a list or an object.
func (n *node) end(d *json.Decoder) error {
	if _, err := d.Token(); err != nil {
		return malformed("Policies must be valid JSON")
	}
	return nil
}

func (n *node) member(name string) *node {
	i := slices.IndexFunc(n.members, func(m member) bool { return m.name == name })
	if i < 0 {
		return nil
	}
	return &n.members[i].node
}

// scalars returns the elements of a list, or the single scalar.
func (n *node) scalars() ([]string, error) {
	if n.kind == kindScalar {
		return []string{n.text}, nil
	}
	if n.kind != kindList || len(n.list) == 0 {
		return nil, malformed("Policy has an element that is neither a string nor a list of strings")
	}
	var out []string
	for _, one := range n.list {
		if one.kind != kindScalar {
			return nil, malformed("Policy has a list with an element that is not a string")
		}
		out = append(out, one.text)
	}
	return out, nil
}
