package config

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"apus/impl/swift"
)

const mainPipeline = "pipeline:main"

// Part is one element of a paste pipeline.
type Part struct {
	Name    string // the word in the pipeline line
	Use     string // the paste name without its egg: "proxy", "tempauth", …
	Options *Section
}

// Pipeline returns the filters of [pipeline:main], outermost first, and the app. The error
// joins all problems in their sections.
func (f *File) Pipeline() (filters []Part, app Part, err error) {
	line, ok := f.Section(mainPipeline).Lookup("pipeline")
	words := strings.Fields(line)
	if !ok || len(words) == 0 {
		return nil, Part{}, swift.E("config.Pipeline", f.Path, swift.Invalid,
			fmt.Errorf("[%s] has no pipeline = line, or it is empty; it must name the filters and, last, the app", mainPipeline))
	}
	var errs []error
	for i, w := range words {
		kinds := []string{"filter"}
		if i == len(words)-1 {
			kinds = []string{"app", "application"}
		}
		part, err := f.part(kinds, w)
		if err != nil {
			errs = append(errs, swift.E("config.Pipeline", f.Path, swift.Invalid, err))
		}
		filters = append(filters, part)
	}
	if len(errs) > 0 {
		return nil, Part{}, errors.Join(errs...)
	}
	last := len(filters) - 1
	return filters[:last], filters[last], nil
}

// part resolves one pipeline element: a section name or a direct reference such as
// egg:swift#x.
func (f *File) part(kinds []string, word string) (Part, error) {
	if strings.Contains(word, ":") {
		s := f.Section(kinds[0] + ":" + word)
		use, err := s.follow(kinds, word, 1)
		return Part{word, use, s}, err
	}
	s := f.named(kinds, word)
	if s == nil {
		return Part{}, fmt.Errorf("the pipeline names %q but there is no section [%s:%s]", word, kinds[0], word)
	}
	use, err := s.entry(kinds, 1)
	return Part{word, use, s}, err
}

// named finds a section as paste.deploy does, which allows spaces after the colon.
func (f *File) named(kinds []string, word string) *Section {
	for _, kind := range kinds {
		for _, name := range f.order {
			if rest, ok := strings.CutPrefix(name, kind+":"); ok && strip(rest) == word {
				return f.sections[name]
			}
		}
	}
	return nil
}

// entry returns the paste name of the filter or app that the section builds.
func (s *Section) entry(kinds []string, depth int) (string, error) {
	for option, v := range s.values {
		if _, _, ok := findGlobal([]*Section{s}, v.text); strings.HasPrefix(option, getPrefix) && !ok {
			return "", fmt.Errorf("[%s] %s = %s: [DEFAULT] has no option %s", s.Name, option, v.text, v.text)
		}
	}
	factory := "paste." + kinds[0] + "_factory"
	for _, key := range []string{"use", factory} {
		if _, ok := s.values[key]; !ok {
			continue
		}
		s.used[key] = true
		v, _ := s.expand(key)
		target := v
		if key == factory {
			target = "call:" + v
		}
		use, err := s.follow(kinds, target, depth)
		if err != nil {
			err = fmt.Errorf("[%s] %s = %s: %w", s.Name, key, v, err)
		}
		return use, err
	}
	return "", fmt.Errorf("[%s] has no use = line; it must say what to build, such as use = egg:swift#name", s.Name)
}

const maxUses = 10

var errForeign = errors.New("only filters and apps of Swift itself can be used, such as egg:swift#name; " +
	"apus-filter-host can run third-party Python filters in front of a proxy")

// follow resolves the value of "use".
func (s *Section) follow(kinds []string, use string, depth int) (string, error) {
	if depth > maxUses {
		return "", errors.New("refers back to itself; one section must use egg:swift#name")
	}
	scheme, rest, ok := strings.Cut(use, ":")
	if !ok {
		s.base = s.file.named(kinds, use)
		if s.base == nil {
			return "", fmt.Errorf("there is no section [%s:%s]; name one, or egg:swift#name", kinds[0], use)
		}
		return s.base.entry(kinds, depth+1)
	}
	switch strings.ToLower(scheme) {
	case "egg":
		if name, ok := strings.CutPrefix(rest, "swift#"); ok && name != "" {
			return name, nil
		}
		if rest == "keystonemiddleware#auth_token" {
			return "authtoken", nil
		}
		if rest == "ceilometermiddleware#swift" {
			return "ceilometer", nil
		}
		if rest == "swift3#s3token" || rest == "keystonemiddleware#s3_token" {
			return "s3token", nil
		}
	case "call":
		if name, ok := entryPoint(rest); ok && name != "" {
			return name, nil
		}
	case "config":
		return s.followFile(kinds, rest, depth)
	}
	return "", errForeign
}

// followFile resolves "use = config:FILE#SECTION", making that section the base. The default
// section is "main".
func (s *Section) followFile(kinds []string, uri string, depth int) (string, error) {
	name, section, ok := strings.Cut(uri, "#")
	if !ok {
		section = "main"
	}
	if !path.IsAbs(name) {
		name = path.Join(path.Dir(s.file.Path), name)
	}
	if s.file.fs == nil {
		return "", errors.New("other files cannot be read here")
	}
	other, err := Load(s.file.fs, name)
	if err != nil {
		return "", err
	}
	other.readState = s.file.readState
	s.base = other.named(kinds, section)
	if s.base == nil {
		return "", fmt.Errorf("%s has no section [%s:%s]; name another one after a #", name, kinds[0], section)
	}
	return s.base.entry(kinds, depth+1)
}

// entryPoint returns the paste name of a Python factory that apus implements.
func entryPoint(factory string) (string, bool) {
	module, function, _ := strings.Cut(factory, ":")
	switch module {
	case "swift.proxy.server", "swift.account.server", "swift.container.server":
		return strings.Split(module, ".")[1], function == "app_factory"
	case "keystonemiddleware.auth_token":
		return "authtoken", function == "filter_factory"
	case "keystonemiddleware.s3_token", "keystoneclient.middleware.s3_token", "keystone.middleware.s3_token", "swift3.s3_token_middleware":
		return "s3token", function == "filter_factory"
	case "ceilometermiddleware.swift":
		return "ceilometer", function == "filter_factory"
	case "swift.obj.server":
		return "object", function == "app_factory"
	case "swift.common.middleware.crypto":
		return "encryption", function == "filter_factory"
	}
	name, ok := strings.CutPrefix(module, "swift.common.middleware.")
	return name[strings.LastIndexByte(name, '.')+1:], ok && function == "filter_factory"
}
