// Package config reads Swift's configuration files as Swift does, which uses three dialects.
//
// Sections contain "key = value" or "key: value". Lines that start with # or ; are comments,
// an indented line continues the previous value, and every section inherits [DEFAULT]. In a
// value that contains "%(", %(name)s expands to another option of the same section and %% to a
// percent sign.
//
// In paste.deploy sections ([app:…], [filter:…], [pipeline:…]), "use" or
// "paste.filter_factory" names what to build, possibly through another section or file. An
// option that is also in [DEFAULT] takes effect only if it is written "set key = value", and
// "get key = name" takes the value of name in [DEFAULT].
//
// swift.conf, memcache.conf and container-sync-realms.conf are plain ConfigParser files; see
// [File.Plain]. Their option names are case-insensitive, and every percent sign must be
// doubled or begin %(name)s. Object placement depends on this, because the secrets in
// swift.conf are part of every object's hash.
//
// Values are parsed once, at startup. Getters record errors, and [File.Err] reports them
// together. [File.Advice] returns warnings about settings that are valid but probably
// unintended.
package config

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/swift"
)

// File is one configuration: a single file, or a merged conf.d directory.
type File struct {
	Path     string
	fs       host.FS // where "use = config:…" finds other files
	plain    bool
	texts    []source
	sections map[string]*Section
	order    []string
	*readState
}

// readState records the getters' errors and the options they read. It is shared with the files
// that this one includes.
type readState struct {
	errs     []error
	lookedUp map[string]string // by option: the section in which it was first looked up
}

// source is the text of one file.
type source struct{ text, name string }

// Section holds the options of one section, falling back to DEFAULT. Getters record errors in
// the File.
type Section struct {
	Name    string
	file    *File
	present bool             // the section exists in the file
	values  map[string]value // own options
	order   []string         // their names, in file order
	used    map[string]bool
	doubts  map[string]string // see Doubt
	base    *Section          // the section named by paste.deploy's "use"
}

// value is the text of an option and its location.
type value struct {
	text string
	file string
	line int
}

// isLiteral reports whether the value is a path or an argument, and not the text of a file. It is never interpolated.
func (v value) isLiteral() bool { return v.line == 0 }

const defaultSection = "DEFAULT"

// Load reads name, a file or a directory whose *.conf files are merged in
// order of name.
func Load(fs host.FS, name string) (*File, error) {
	const op = "config.Load"
	info, err := fs.Stat(name)
	if err != nil {
		return nil, swift.E(op, name, swift.Other, err)
	}
	names := []string{name}
	if info.IsDir() {
		entries, err := fs.ReadDir(name)
		if err != nil {
			return nil, swift.E(op, name, swift.Other, err)
		}
		names = names[:0]
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".conf") && !strings.HasPrefix(e.Name(), ".") {
				names = append(names, path.Join(name, e.Name()))
			}
		}
	}
	f := newFile(name)
	f.fs = fs
	if info.IsDir() {
		f.sections[defaultSection].values["here"] = value{text: name}
	}
	for _, n := range names {
		text, err := host.ReadFile(fs, n, maxFile)
		if err != nil {
			return nil, swift.E(op, n, swift.Other, err)
		}
		if err := f.merge(string(text), n); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// maxFile is far more than any configuration needs.
const maxFile = 64 << 20

// Parse parses text. name is used in errors and for %(here)s.
func Parse(text, name string) (*File, error) {
	f := newFile(name)
	if err := f.merge(text, name); err != nil {
		return nil, err
	}
	return f, nil
}

func newFile(name string) *File {
	f := &File{Path: name, sections: map[string]*Section{}, readState: &readState{lookedUp: map[string]string{}}}
	def := f.add(defaultSection)
	def.values["here"], def.values["__file__"] = value{text: path.Dir(name)}, value{text: name}
	return f
}

// Plain returns the same text parsed as a plain ConfigParser file.
func (f *File) Plain() *File { return f.reparsePlain(func(text string) string { return text }) }

// reparsePlain transforms the text with change and parses it as a plain file.
func (f *File) reparsePlain(change func(string) string) *File {
	p := newFile(f.Path)
	p.plain = true
	clear(p.sections[defaultSection].values) // only paste.deploy defines here and __file__
	for _, t := range f.texts {
		if err := p.merge(change(t.text), t.name); err != nil {
			p.errs = append(p.errs, err)
		}
	}
	return p
}

func newSection(f *File, name string) *Section {
	return &Section{Name: name, file: f, values: map[string]value{}, used: map[string]bool{}, doubts: map[string]string{}}
}

func (f *File) add(name string) *Section {
	if s := f.sections[name]; s != nil {
		return s
	}
	s := newSection(f, name)
	s.present = true
	f.sections[name] = s
	if name != defaultSection {
		f.order = append(f.order, name)
	}
	return s
}

// Section returns the named section. An absent section has only the DEFAULT options or, in a
// plain file, none.
func (f *File) Section(name string) *Section {
	if s := f.sections[name]; s != nil {
		return s
	}
	return newSection(f, name)
}

// Has reports whether the file has the section.
func (f *File) Has(name string) bool { return f.sections[name] != nil }

// Sections lists the section names in order of appearance, without DEFAULT.
func (f *File) Sections() []string { return f.order }

// Err joins all errors that getters have recorded so far.
func (f *File) Err() error { return errors.Join(f.errs...) }

// Join returns err joined with the recorded errors that it does not already contain.
func (f *File) Join(err error) error {
	missing := slices.DeleteFunc(slices.Clone(f.errs), func(e error) bool { return errors.Is(err, e) })
	return errors.Join(append(missing, err)...)
}

func (s *Section) fail(key, text, want string) {
	name, at := s.file.Path, ""
	if of, under, ok := s.find(key); ok {
		v, _ := of.raw(under)
		if v.file != "" {
			name = v.file
		}
		if v.line > 0 {
			at = fmt.Sprintf("line %d: ", v.line)
		}
	}
	err := swift.E("config", name, swift.Invalid, fmt.Errorf("%s[%s] %s = %q: %s", at, s.Name, redactName(key), redact(key, text), want))
	duplicate := func(other error) bool { return other.Error() == err.Error() }
	if !slices.ContainsFunc(s.file.errs, duplicate) { // options are read more than once
		s.file.errs = append(s.file.errs, err)
	}
}

// Fail records that the value of key is invalid. want describes a valid value.
func (s *Section) Fail(key, want string) {
	v, _ := s.Lookup(key)
	s.fail(key, v, want)
}

// Sibling returns another section of the same file; see [File.Section].
func (s *Section) Sibling(name string) *Section { return s.file.Section(name) }

// Siblings lists the sections of the same file whose names begin with prefix,
// in order of appearance.
func (s *Section) Siblings(prefix string) []string {
	var out []string
	for _, name := range s.file.order {
		if strings.HasPrefix(name, prefix) {
			out = append(out, name)
		}
	}
	return out
}

// Err is File.Err.
func (s *Section) Err() error { return s.file.Err() }
