package apply

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"apus/impl/lib/textfile"
)

// The first three limits keep the memory for any file within a few hundred MiB.
const (
	maxFile = 8 << 20
	// maxEntries bounds the tree of the parser, which takes 200 bytes for a value that can take one in the text.
	maxEntries = 400_000
	// maxValues and maxDepth bound what aliases and other files can expand to. A text counts as a value for each bytesPerValue.
	maxValues, bytesPerValue = 2_000_000, 16
	maxDepth                 = 64
	// Of the first maxProblems that are found, an error shows the shownProblems with the lowest lines.
	maxProblems, shownProblems = 10_000, 20
)

// FileError lists the errors in a file, each with its line. Nothing has been changed.
type FileError struct {
	name     string
	problems []problem
}

type problem struct {
	line int
	text string
}

func (e *FileError) add(line int, format string, args ...any) {
	if len(e.problems) < maxProblems {
		e.problems = append(e.problems, problem{line, fmt.Sprintf(format, args...)})
	}
}

func (e *FileError) orNil() error {
	if len(e.problems) == 0 {
		return nil
	}
	slices.SortFunc(e.problems, func(a, b problem) int { return cmp.Or(a.line-b.line, strings.Compare(a.text, b.text)) })
	e.problems = slices.Compact(e.problems) // an alias repeats them
	return e
}

func (e *FileError) Error() string {
	var lines []string
	for _, p := range e.problems[:min(len(e.problems), shownProblems)] {
		lines = append(lines, position(e.name, p.line)+": "+p.text)
	}
	if more := len(e.problems) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and at least %d more errors", more))
	}
	return strings.Join(lines, "\n")
}

// position returns NAME:LINE, or the name for the line 0.
func position(name string, line int) string {
	return strings.TrimSuffix(fmt.Sprint(name, ":", line), ":0")
}

// source says where a resource is in the file, and which of its settings the file has.
type source struct {
	line int
	// lines holds the line of each SETTING, and of each SETTING/KEY or SETTING/INDEX in it.
	lines map[string]int
}

func (s *source) origin() *source { return s }

func (s *source) has(setting string) bool { return s.lines[setting] != 0 }

// at returns the line of a setting or of one of its items, or else of what contains it.
func (s *source) at(setting string, item ...any) int {
	return cmp.Or(s.lines[setting+"/"+fmt.Sprint(item...)], s.lines[setting], s.line)
}

// Environment has the variables and the files of the program that loads a file.
type Environment struct {
	Getenv func(name string) string
	Open   func(name string) (io.ReadCloser, error)
}

// Load reads a file, with the variables and files that it names, and checks all that does not depend on the store.
func Load(name string, env Environment) (*File, error) {
	d := &decoder{name: name, env: env, dir: filepath.Dir(name), aliased: map[*yaml.Node]bool{}}
	f := &File{name: name}
	if text, err := d.readText(name); err != nil {
		d.add(0, "%v", err)
	} else if root := d.parse(text); root != nil {
		f.digest = sha256.Sum256([]byte(text))
		d.decode(root, reflect.ValueOf(f).Elem(), "the file", 1)
	}
	if len(d.problems) == 0 {
		f.check(&d.FileError)
	}
	return f, d.orNil()
}

func (d *decoder) readText(name string) (string, error) {
	f, err := d.env.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close() // only read from
	raw, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return "", err
	} else if len(raw) > maxFile {
		return "", fmt.Errorf("%s is larger than %d MiB; split it into several files", name, maxFile>>20)
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return "", fmt.Errorf("%s %w", name, err)
	}
	return text, nil
}

// decoder fills the types of a File from YAML. Unlike that of package yaml, it keeps lines, and its errors name no Go types.
type decoder struct {
	FileError
	env           Environment
	dir           string
	values, depth int
	// aliased holds the nodes for which an alias stands.
	aliased map[*yaml.Node]bool
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// spend counts values that a line stands for, and reports whether the file is still within its limit.
func (d *decoder) spend(values, line int) bool {
	if d.values > maxValues {
		return false
	}
	if d.values += values; d.values > maxValues {
		d.add(line, "the file has more than %d values or %d MiB of text, counting what aliases and {file: PATH} stand for; "+
			"split it into several files", maxValues, maxValues*bytesPerValue>>20)
		return false
	}
	return true
}

// enter returns the node that n stands for, or nil if the file exceeds a limit. Unless it is nil, the caller calls leave.
func (d *decoder) enter(n *yaml.Node) *yaml.Node {
	target := cmp.Or(n.Alias, n)
	if !d.spend(1+len(target.Value)/bytesPerValue, n.Line) {
		return nil
	}
	if d.depth == maxDepth {
		d.add(n.Line, "the values are nested more than %d deep; look for an alias within its own anchor", maxDepth)
		d.values = maxValues + 1
		return nil
	}
	d.depth++
	return target
}

func (d *decoder) leave() { d.depth-- }

// scalar is a type that decodes itself.
type scalar interface {
	decode(d *decoder, n *yaml.Node, what string)
}

// decode fills v, which messages call what, and which begins at a line. A null leaves a map or a list empty, but not nil.
func (d *decoder) decode(n *yaml.Node, v reflect.Value, what string, line int) {
	if n = d.enter(n); n == nil {
		return
	}
	defer d.leave()
	if v.Kind() == reflect.Pointer {
		if _, isEntry := v.Interface().(interface{ origin() *source }); !isEntry && isNull(n) {
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	if s, ok := v.Addr().Interface().(scalar); ok {
		if !isNull(n) {
			s.decode(d, n, what)
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		d.decodeStruct(n, v, what, line)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for _, p := range d.pairs(n, what) {
			item := reflect.New(v.Type().Elem()).Elem()
			d.decode(p.value, item, fmt.Sprintf("%.64q", p.key), p.line)
			v.SetMapIndex(reflect.ValueOf(p.key), item)
		}
	case reflect.Slice:
		items := itemsOf(n)
		if !d.spend(len(items), n.Line) {
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), len(items), len(items)))
		for i, item := range items {
			d.decode(item, v.Index(i), "an item of "+what, item.Line)
		}
	default:
		d.decodeScalar(n, v, what)
	}
}

// itemsOf returns the items of a list. Any other value is a list of one.
func itemsOf(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode || isNull(n) {
		return n.Content
	}
	return []*yaml.Node{n}
}

func (d *decoder) decodeScalar(n *yaml.Node, v reflect.Value, what string) {
	switch text := strings.ToLower(n.Value); {
	case n.Kind != yaml.ScalarNode:
		d.add(n.Line, "%s must be one value, not a list or a mapping", what)
	case isNull(n):
		d.add(n.Line, "%s has no value; give it one, or remove it", what)
	case v.Kind() == reflect.String:
		v.SetString(n.Value)
	case v.Kind() == reflect.Bool:
		if v.SetBool(text == "true" || text == "yes"); !v.Bool() && text != "false" && text != "no" {
			d.add(n.Line, "%s must be true or false; was %.64q", what, n.Value)
		}
	default:
		number, err := strconv.ParseUint(text, 10, 53)
		if v.SetInt(int64(number)); err != nil {
			d.add(n.Line, "%s must be a whole number; was %.64q", what, n.Value)
		}
	}
}

// anchorsPrefix begins the names of the sections that only hold anchors, as in compose files.
const anchorsPrefix = "x-"

// settingsOf returns the fields of a struct by their names in a file, and those names in order.
func settingsOf(t reflect.Type) (fields map[string]reflect.StructField, names []string) {
	fields = map[string]reflect.StructField{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); name != "" && name != "-" {
			names, fields[name] = append(names, name), f
		}
	}
	return fields, names
}

func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value, what string, line int) {
	from := source{line, map[string]int{}}
	file, isFile := v.Addr().Interface().(*File)
	entry, isEntry := v.Addr().Interface().(interface{ origin() *source })
	if isEntry {
		*entry.origin() = from
	}
	pairs := d.pairs(n, what)
	if len(pairs) == 0 {
		return
	}
	fields, names := settingsOf(v.Type())
	for _, p := range pairs {
		field, isKnown := fields[p.key]
		isEmpty := isNull(cmp.Or(p.value.Alias, p.value))
		switch {
		case isFile && strings.HasPrefix(p.key, anchorsPrefix):
			d.requireUse(p.value)
		case !isKnown:
			d.add(p.line, "%s has no setting %+.64q; use one of %s", what, p.key, strings.Join(names, ", "))
		case isEmpty && isFile:
			file.blankSections = append(file.blankSections, pair{key: p.key, line: p.line})
		case isEmpty && (!isEntry || field.Type == reflect.TypeFor[Time]()): // a rule would select more, or a key never expire
			d.add(p.line, "%s has no value; give it one, or remove it", p.key)
		default:
			d.decodeSetting(p, v.FieldByIndex(field.Index), field.Tag)
			from.record(p)
		}
	}
}

// decodeSetting refuses 0 or "" for a field with the tag zero:"unset", because the store would get that as no setting at all.
func (d *decoder) decodeSetting(p pair, v reflect.Value, tag reflect.StructTag) {
	before := len(d.problems)
	d.decode(p.value, v, p.key, p.line)
	if tag.Get("zero") == "unset" && v.IsZero() && len(d.problems) == before {
		d.add(p.line, "%s cannot be %#v; give it another value, or remove it", p.key, v.Interface())
	}
}

// record notes the lines of a setting and its items.
func (s *source) record(p pair) {
	s.lines[p.key] = p.line
	for i, child := range p.value.Content {
		switch {
		case child.Line == p.line:
		case p.value.Kind == yaml.SequenceNode:
			s.lines[fmt.Sprint(p.key, "/", i)] = child.Line
		case i%2 == 0:
			s.lines[p.key+"/"+child.Value] = child.Line
		}
	}
}

type pair struct {
	key   string
	line  int
	value *yaml.Node
}

// pairs returns the entries of a mapping, with those that "<<" merges into it.
func (d *decoder) pairs(n *yaml.Node, what string) (all []pair) {
	if isNull(n) || !d.spend(len(n.Content), n.Line) {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		d.add(n.Line, "%s must have entries of the form NAME: VALUE, with a space after the colon and no hyphen in front", what)
		return nil
	}
	var merged []pair
	seen := map[string]int{}
	for entry := range slices.Chunk(n.Content, 2) {
		key, line := cmp.Or(entry[0].Alias, entry[0]), entry[0].Line
		switch {
		case !d.spend(len(key.Value)/bytesPerValue, line):
			return nil
		case key.Kind != yaml.ScalarNode:
			d.add(line, "a name in %s is a list or a mapping; put it in quotes", what)
		case seen[key.Value] != 0:
			d.add(line, "%.64q is in line %d already; keep one of the two", key.Value, seen[key.Value])
		case key.ShortTag() == "!!merge":
			seen[key.Value], merged = line, d.merge(entry[1])
		default:
			seen[key.Value], all = line, append(all, pair{key.Value, line, entry[1]})
		}
	}
	for _, p := range merged {
		if seen[p.key] == 0 {
			seen[p.key], all = p.line, append(all, p)
		}
	}
	return all
}

// merge returns the entries of the mappings that are the value of a "<<".
func (d *decoder) merge(value *yaml.Node) (all []pair) {
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	for _, item := range items {
		other := d.enter(item)
		if other == nil {
			return nil
		}
		if other.Kind == yaml.MappingNode {
			all = append(all, d.pairs(other, "<<")...)
		} else {
			d.add(item.Line, "<< needs an alias of a mapping, such as *base, or a list of them")
		}
		d.leave()
	}
	return all
}
