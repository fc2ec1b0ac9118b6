package apply

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// This file turns a text into a tree, and refuses the parts of YAML that the tree's values would not reflect.

// parse returns the root of the only document in a text, or nil.
func (d *decoder) parse(text string) *yaml.Node {
	if n := countEntries(text); n > maxEntries {
		d.add(0, "the file has about %d entries and items, and the limit is %d; split it into several files", n, maxEntries)
		return nil
	}
	documents, err := readDocuments(text)
	switch {
	case !d.checkLines(text, err != nil):
	case err != nil:
		d.addSyntaxError(err)
	case len(documents) == 0:
		d.add(0, "the file is empty; give it a section such as buckets or users")
	case len(documents) > 1:
		d.add(documents[1].Line, "a second document begins here; join its sections with those of the first, "+
			"and remove the line with ---")
	default:
		root := documents[0].Content[0]
		visit(root, func(n *yaml.Node) { d.aliased[n.Alias] = true })
		visit(root, d.checkNode)
		if len(d.problems) == 0 {
			return root
		}
	}
	return nil
}

// countEntries counts the characters that can begin an entry of a mapping or an item of a list, without parsing.
func countEntries(text string) (n int) {
	for i := range len(text) {
		switch text[i] {
		case ',', '[', '{':
			n++
		case ':', '-', '?':
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf { // Unicode has more line breaks
				n++
			}
		}
	}
	return n
}

// readDocuments returns the first two documents of a stream in which anything is written.
func readDocuments(text string) (documents []*yaml.Node, _ error) {
	in := yaml.NewDecoder(strings.NewReader(text))
	for len(documents) < 2 {
		var doc yaml.Node
		err := in.Decode(&doc)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(doc.Content) > 0 && !isBlank(doc.Content[0]) {
			documents = append(documents, &doc)
		}
	}
	return documents, nil
}

// isBlank reports whether nothing at all is written in the place of a node.
func isBlank(n *yaml.Node) bool { return isNull(n) && n.Style == 0 && n.Value+n.Anchor == "" }

var oddIndentation = regexp.MustCompile(`^ *([\t\x{a0}\x{2000}-\x{200b}\x{3000}])`)

// checkLines reports whether all lines are free of the faults for which the parser has no clear message.
func (d *decoder) checkLines(text string, isInvalid bool) bool {
	number := 0
	for line := range strings.Lines(text) {
		number++
		switch odd := oddIndentation.FindStringSubmatch(line); {
		case !utf8.ValidString(line):
			d.add(number, "the line is not valid UTF-8; save the file in that encoding")
		case odd != nil && odd[1] != "\t":
			d.add(number, "the line is indented with the character %U; YAML needs spaces", []rune(odd[1])[0])
		case odd != nil && isInvalid: // JSON can have tabs
			d.add(number, "the line is indented with a tab; YAML needs spaces")
		case isInvalid && strings.Contains(line, ":\u00a0"):
			d.add(number, "a colon is followed by a no-break space, U+00A0; YAML needs a plain one")
		case isInvalid && strings.HasPrefix(line, "```"):
			d.add(number, "the line is the fence of a code block in Markdown; remove it")
		default:
			continue
		}
		return false
	}
	return true
}

func (d *decoder) addSyntaxError(err error) {
	switch syntax, ok := errors.AsType[*yaml.LoadError](err); {
	case !ok:
		d.add(0, "this is not valid YAML: %v", err)
	case strings.HasPrefix(syntax.Message, "unknown anchor"): // the message has the value, which may be a secret
		d.add(syntax.Mark.Line, "a value that begins with * is an alias, but no anchor has its name; "+
			"define one, or quote the value")
	case syntax.ContextMark.Line > 0 && syntax.ContextMark.Line != syntax.Mark.Line:
		d.add(syntax.Mark.Line, "this is not valid YAML: %s, %s from line %d",
			syntax.Message, syntax.ContextMsg, syntax.ContextMark.Line)
	default:
		d.add(syntax.Mark.Line, "this is not valid YAML: %s", syntax.Message)
	}
}

// visit calls f for each node of a tree. It does not follow aliases.
func visit(n *yaml.Node, f func(*yaml.Node)) {
	f(n)
	for _, child := range n.Content {
		visit(child, f)
	}
}

// checkNode refuses what the parser has taken away from the start of a value, and what S3's XML cannot carry.
// Its messages do not quote the value, which may be a secret.
func (d *decoder) checkNode(n *yaml.Node) {
	switch {
	case hasForeignTag(n):
		d.add(n.Line, "a value that begins with ! is a YAML tag, which has no meaning here; quote the value, or remove the tag")
	case n.Kind == yaml.ScalarNode && n.Anchor != "" && !d.aliased[n]:
		d.add(n.Line, "a value that begins with & is an anchor, but no alias has its name; quote the value, or remove the anchor")
	case strings.ContainsFunc(n.Value, isUnwritable):
		d.add(n.Line, `a value has a control character; in double quotes, write a backslash as \\`)
	}
}

// isUnwritable reports whether XML lacks a character.
func isUnwritable(r rune) bool {
	if r < ' ' {
		return !strings.ContainsRune("\t\n\r", r)
	}
	return r == 0xfffe || r == 0xffff
}

// hasForeignTag reports whether a node has a tag that does more than to quote a text, or to repeat the type that it has anyway.
func hasForeignTag(n *yaml.Node) bool {
	if n.Style&yaml.TaggedStyle == 0 {
		return n.Tag == "!"
	}
	if n.Kind != yaml.ScalarNode {
		return n.Tag != (&yaml.Node{Kind: n.Kind}).ShortTag()
	}
	if n.Value == "" {
		return true
	}
	return n.Tag != "!!str" && n.Tag != implicitTag(n.Value)
}

// implicitTag returns the tag of a text without quotes, or "" if that is not one word.
func implicitTag(text string) string {
	var doc yaml.Node
	if strings.ContainsAny(text, " \n[{") || yaml.Unmarshal([]byte(text), &doc) != nil || len(doc.Content) == 0 {
		return ""
	}
	return doc.Content[0].ShortTag()
}

// requireUse refuses the parts of a section of anchors for which no alias stands.
func (d *decoder) requireUse(n *yaml.Node) {
	if d.aliased[n] {
		return
	}
	isCollection := n.Anchor == "" && len(n.Content) > 0
	if !isCollection {
		d.add(n.Line, "no alias stands for this part of an %s section, so it has no effect; "+
			"use it, or make it a comment", anchorsPrefix)
		return
	}
	for i, child := range n.Content {
		if n.Kind == yaml.SequenceNode || i%2 == 1 {
			d.requireUse(child)
		}
	}
}
