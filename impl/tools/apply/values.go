package apply

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"

	"apus/impl/tools"
)

// This file has the values that have a syntax of their own.

// Value is a text that is in the file itself, or else in {env: VARIABLE} or {file: PATH}.
type Value struct {
	text string
	// from is "env" or "file", and name is its argument.
	from, name string
}

func (v *Value) decode(d *decoder, n *yaml.Node, what string) {
	if n.Kind == yaml.ScalarNode {
		v.text = strings.TrimSpace(n.Value)
		return
	}
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 && n.Content[1].Kind == yaml.ScalarNode {
		v.from, v.name = n.Content[0].Value, n.Content[1].Value
	}
	var err error
	switch v.from {
	case "env":
		if v.text = strings.TrimSpace(d.env.Getenv(v.name)); v.text == "" {
			d.add(n.Line, "%s: the variable %s is empty or not set; export it", what, v.name)
		}
	case "file":
		if !filepath.IsAbs(v.name) {
			v.name = filepath.Join(d.dir, v.name)
		}
		if v.text, err = d.readText(v.name); err != nil {
			d.add(n.Line, "%s: %v", what, err)
		} else if v.text = strings.TrimSpace(v.text); v.text == "" {
			d.add(n.Line, "%s: the file %s is empty", what, v.name)
		}
	default:
		d.add(n.Line, "%s must be {env: VARIABLE} or {file: PATH}", what)
	}
	d.spend(len(v.text)/bytesPerValue, n.Line)
}

// isLiteral reports whether the text is in the file itself.
func (v Value) isLiteral() bool { return v.from == "" && v.text != "" }

// IsZero implements yaml.IsZeroer.
func (v Value) IsZero() bool { return v == Value{} }

// MarshalYAML implements yaml.Marshaler.
func (v Value) MarshalYAML() (any, error) {
	if v.from == "" {
		return v.text, nil
	}
	return &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle, Content: []*yaml.Node{textNode(v.from), textNode(v.name)}}, nil
}

func textNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// Size is a number of bytes, such as 500GiB.
type Size int64

func (s *Size) decode(d *decoder, n *yaml.Node, what string) {
	size, ok := tools.ParseBytes(n.Value)
	if *s = Size(size); !ok {
		d.add(n.Line, "%s must be a size such as 500GiB or 2TB; was %.64q", what, n.Value)
	}
}

// MarshalYAML implements yaml.Marshaler.
func (s Size) MarshalYAML() (any, error) {
	for i, unit := range []string{"TiB", "GiB", "MiB", "KiB"} {
		if shift := 40 - 10*i; s != 0 && s>>shift<<shift == s {
			return fmt.Sprint(int64(s>>shift), unit), nil
		}
	}
	return int64(s), nil
}

// Time is a time in RFC 3339 and UTC, or empty. A file can also have a date.
type Time string

func timeOf(t time.Time) Time { return Time(t.UTC().Format(time.RFC3339Nano)) }

func (t *Time) decode(d *decoder, n *yaml.Node, what string) {
	at, err := time.Parse(time.DateOnly, n.Value)
	if err != nil {
		at, err = time.Parse(time.RFC3339, n.Value)
	}
	if *t = timeOf(at); err != nil {
		d.add(n.Line, "%s must be a date such as 2030-01-31, or a time such as 2030-01-31T12:00:00Z; was %.64q", what, n.Value)
	}
}

// hasPassed reports whether t is set, and not after now.
func (t Time) hasPassed(now time.Time) bool {
	at, err := time.Parse(time.RFC3339, string(t))
	return err == nil && !at.After(now)
}

// Document is the JSON of a policy, or empty. A file has it as YAML, or as a Value.
type Document string

func (doc *Document) decode(d *decoder, n *yaml.Node, what string) {
	var text bytes.Buffer
	if n.Kind == yaml.MappingNode && (len(n.Content) != 2 || n.Content[0].Value != "file" && n.Content[0].Value != "env") {
		d.writeJSON(&text, n, what)
	} else {
		var v Value
		if v.decode(d, n, what); v.text != "" && json.Compact(&text, []byte(v.text)) != nil {
			d.add(n.Line, "%s is not valid JSON; write the policy itself, or {file: PATH}", what)
		}
	}
	*doc = Document(text.String())
}

// writeJSON keeps the order of a mapping. A scalar is a string unless JSON spells it the same, so that 2012-10-17 and 007 stay as they are.
func (d *decoder) writeJSON(out *bytes.Buffer, n *yaml.Node, what string) {
	if n = d.enter(n); n == nil {
		return
	}
	defer d.leave()
	quote := func(text string) {
		e := json.NewEncoder(out)
		e.SetEscapeHTML(false)
		_ = e.Encode(text) // a string cannot fail
		out.Truncate(out.Len() - 1)
	}
	separate := func(i int) {
		if i > 0 {
			out.WriteByte(',')
		}
	}
	switch {
	case n.Kind == yaml.MappingNode:
		out.WriteByte('{')
		for i, p := range d.pairs(n, what) {
			separate(i)
			quote(p.key)
			out.WriteByte(':')
			d.writeJSON(out, p.value, what)
		}
		out.WriteByte('}')
	case n.Kind == yaml.SequenceNode:
		out.WriteByte('[')
		for i, item := range n.Content {
			separate(i)
			d.writeJSON(out, item, what)
		}
		out.WriteByte(']')
	case isNull(n):
		out.WriteString("null")
	case n.ShortTag() != "!!str" && json.Valid([]byte(n.Value)):
		out.WriteString(n.Value)
	default:
		quote(n.Value)
	}
}

func (doc Document) decoder() *json.Decoder {
	in := json.NewDecoder(strings.NewReader(string(doc)))
	in.UseNumber()
	return in
}

// canonical returns a text that is the same for documents that differ only in layout, escapes and the order of keys.
func (doc Document) canonical() string {
	var value any
	if doc.decoder().Decode(&value) != nil {
		return string(doc)
	}
	text, _ := json.Marshal(value) // it has come from JSON
	return string(text)
}

func (doc Document) equals(other Document) bool { return doc.canonical() == other.canonical() }

// MarshalYAML implements yaml.Marshaler.
func (doc Document) MarshalYAML() (any, error) { return readNode(doc.decoder()) }

// readNode converts the next JSON value.
func readNode(in *json.Decoder) (*yaml.Node, error) {
	token, err := in.Token()
	switch t := token.(type) {
	case string:
		return textNode(t), nil
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: t.String()}, nil
	case bool:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: strconv.FormatBool(t)}, nil
	case json.Delim:
		n := &yaml.Node{Kind: map[json.Delim]yaml.Kind{'{': yaml.MappingNode, '[': yaml.SequenceNode}[t]}
		for in.More() {
			child, err := readNode(in)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = in.Token()
		return n, err
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, err
}

// oneLine returns a value as a file could have it in one line, or "" if it is nil or an empty mapping.
// A Value shows where it comes from.
func oneLine(value any) string {
	if value == nil || value == Document("") {
		return ""
	}
	var root yaml.Node
	if err := root.Encode(value); err != nil {
		return "(not valid JSON)" // only a stored policy can fail
	}
	if isNull(&root) || root.Kind == yaml.MappingNode && len(root.Content) == 0 {
		return ""
	}
	visit(&root, func(n *yaml.Node) {
		switch {
		case n.Kind != yaml.ScalarNode:
			n.Style = yaml.FlowStyle
		case strings.ContainsFunc(n.Value, isInvisible):
			n.Style = yaml.DoubleQuotedStyle
		}
	})
	text, _ := yaml.Dump(&root, yaml.WithV3Defaults(), yaml.WithLineWidth(-1)) // it has been encoded before
	return strings.TrimSpace(string(text))
}

func isInvisible(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }
