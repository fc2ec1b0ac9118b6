package cluster

import (
	"slices"

	"apus/impl/config"
	"apus/impl/config/defaults"
)

// An upgraded, recovered or adopted cluster gets the defaults that need no decision, if the agents write its
// files. To do without one, the operator gives the option another value; one that is removed returns.

// LacksDefaults reports whether AddMissingDefaults would change the spec.
func (s *Spec) LacksDefaults() bool {
	return slices.ContainsFunc(s.FileNames(), func(name string) bool { return len(s.missingDefaults(name)) > 0 })
}

// AddMissingDefaults sets the options that LacksDefaults has found, and returns their names.
func (s *Spec) AddMissingDefaults() (names []string) {
	for _, file := range s.FileNames() {
		missing := s.missingDefaults(file)
		s.setOptions(file, missing)
		for _, o := range missing {
			names = append(names, o.Name)
		}
	}
	return names
}

func (s *Spec) missingDefaults(name string) defaults.Set {
	if s.requireManagedFiles() != nil { // these options work only if all machines have them
		return nil
	}
	file, err := config.Parse(s.Files[name], name)
	switch {
	case err != nil: // the agents report it
		return nil
	case name == SwiftConf:
		return defaults.Missing(defaults.ConstraintsSection, file.Section(defaults.ConstraintsSection))
	case name == proxyConf:
		missing, _ := defaults.MissingInPipeline(file) // likewise
		return slices.DeleteFunc(missing, func(o defaults.Option) bool { return !file.Has(o.Section) })
	case file.Has(defaults.ExpirerSection):
		return defaults.Missing(defaults.ExpirerSection, file.Section(defaults.ExpirerSection))
	}
	return nil
}

func (s *Spec) setOptions(file string, options defaults.Set) {
	for _, o := range options {
		s.Files[file] = parseINI(s.Files[file]).set(o.Section, o.Name, o.Value).String()
	}
}
