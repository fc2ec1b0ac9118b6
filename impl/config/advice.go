package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/policy"
	"apus/impl/swift"
)

// Advice returns warnings about [DEFAULT] and the sections that a daemon uses, such as
// "app:proxy-server" or "object-updater". They cover unknown options, with the closest known
// name; obsolete options; options that have no effect, if an operator would notice; and options
// that [DEFAULT] overrides. Call it after all options have been read.
func (f *File) Advice(sections ...string) []string {
	out := f.sections[defaultSection].advice(false)
	all := slices.Clone(sections)
	for _, name := range sections {
		if app, ok := strings.CutPrefix(name, "app:"); ok {
			all = append(all, f.Section(name).Siblings(app+":")...) // [proxy-server:policy:0]
		}
	}
	for _, name := range all {
		s := f.Section(name)
		for _, of := range s.chain() {
			for _, line := range of.advice(s.isPaste()) {
				if !slices.Contains(out, line) { // a filter may appear twice in a pipeline
					out = append(out, line)
				}
			}
		}
	}
	return out
}

// Doubt makes [File.Advice] warn that the value of key, although Swift accepts it, is probably
// unintended. treatedAs describes how it is interpreted.
func (s *Section) Doubt(key, treatedAs string) {
	of, name, ok := s.find(key)
	if !ok {
		return
	}
	if _, own := of.values[name]; !own {
		of = of.defaults()
	}
	of.doubts[name] = treatedAs
}

// Misspelt returns warnings about unused sections whose names resemble one of the known ones.
func (f *File) Misspelt(known []string) (out []string) {
	for _, name := range f.order {
		app := "app:" + name
		near := nearest(name, slices.Clone(known))
		switch {
		case slices.Contains(known, name):
			continue
		case f.Has(app):
			near = app
		case near == "":
			continue
		}
		out = append(out, fmt.Sprintf("%s: ignoring unknown section [%s]; did you mean [%s]?", f.Path, name, near))
	}
	return out
}

// namesInFileOrder returns the names of the section's own options, sorted by file and line.
func (s *Section) namesInFileOrder() []string {
	return slices.SortedStableFunc(maps.Keys(s.values), func(a, b string) int {
		x, y := s.values[a], s.values[b]
		return cmp.Or(cmp.Compare(x.file, y.file), cmp.Compare(x.line, y.line))
	})
}

func (s *Section) advice(paste bool) []string {
	var out []string
	warn := func(option, text string, args ...any) {
		v := s.values[option]
		out = append(out, fmt.Sprintf("%s line %d: [%s] %s ", v.file, v.line, s.Name, redactName(option))+fmt.Sprintf(text, args...))
	}
	for _, written := range s.namesInFileOrder() {
		option := strings.TrimPrefix(strings.TrimPrefix(written, setPrefix), getPrefix)
		def, inDefault := s.defaults().values[option]
		info, isIgnored := ignoredOptions[option]
		wasRead := s.used[written] || s.used[option] || s.Name == defaultSection && s.file.lookedUp[option] != ""
		switch {
		case s.values[written].line == 0: // here and __file__
		case isIgnored && !wasRead:
			if !info.silent && !isDefaultValue(s.values[written].text, info.off) {
				warn(written, "has no effect here: %s", info.reason)
			}
		case !paste && written != option:
			warn(written, "is ignored, because set and get apply only in pipeline sections")
		case !wasRead && slices.Contains(obsoleteOptions[:], option):
			warn(written, obsoleteWarning)
		case !wasRead:
			s.adviseUnknown(option, func(text string) { warn(written, "%s", text) })
		case paste && written == option && inDefault && def.text != s.values[written].text:
			warn(written, shadowedWarning+"; write: set %s = %s", option, redact(option, s.values[written].text))
		case s.doubts[written] != "":
			warn(written, "= %s is treated as %s", redact(option, s.values[written].text), s.doubts[written])
		case syntaxWarning(s.values[written].text) != "":
			warn(written, "%s", syntaxWarning(s.values[written].text))
		}
	}
	return out
}

// adviseUnknown warns about an option that was not read. It ignores options in [DEFAULT] that
// resemble no known one, because other daemons may read them.
func (s *Section) adviseUnknown(option string, warn func(string)) {
	switch where := s.file.lookedUp[option]; {
	case where != "" && s.file.Has(where):
		warn("is ignored here; it belongs in [" + where + "]")
		return
	case where != "":
		warn("is ignored here")
		return
	}
	near := nearest(option, slices.Concat(slices.Collect(maps.Keys(s.file.lookedUp)), slices.Collect(maps.Keys(ignoredOptions))))
	switch {
	case near != "":
		warn("is not known; did you mean " + near + "?")
	case s.Name != defaultSection:
		warn("is not known to this daemon")
	}
}

// nearest returns the name of which word is most likely a typo, or "" if there is none. The
// edit distance may be up to an eighth of the word's length, and at least one.
func nearest(word string, names []string) string {
	slices.Sort(names)
	best, least := "", max(1, len(word)/8)+1
	for _, name := range names {
		if max(len(word)-len(name), len(name)-len(word)) >= least {
			continue
		}
		if d := distance(word, name); d > 0 && d < least {
			best, least = name, d
		}
	}
	return best
}

// distance returns the number of insertions, deletions, substitutions and adjacent
// transpositions that turn a into b.
func distance(a, b string) int {
	before, above := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range above {
		above[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(above[j]+1, row[j-1]+1, above[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, above = above, row
	}
	return above[len(b)]
}

// syntaxWarning returns a warning if a value contains what looks like quotes or a comment,
// which Swift treats as part of the value.
func syntaxWarning(text string) string {
	if n := len(text); n > 2 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		return "has quotes, which are part of the value"
	}
	if strings.Contains(text, " #") || strings.Contains(text, " ;") {
		return "contains an inline comment, which is part of the value; comments need lines of their own"
	}
	return ""
}

// swiftAdvice is [File.Advice] for swift.conf, whose secrets are parsed separately.
func swiftAdvice(f *File, secrets *Section) []string {
	read := append(f.Section("swift-constraints").Siblings(policyPrefix), "swift-constraints", NodeTLSSection)
	out := append(secrets.advice(false), f.Advice(read...)...)
	for _, name := range f.Sections() {
		if name == secrets.Name || slices.Contains(read, name) {
			continue
		}
		out = append(out, fmt.Sprintf("%s: [%s] is not a section of swift.conf, which has [%s], [swift-constraints], [%s] and [%sN]", f.Path, name, secrets.Name, NodeTLSSection, policyPrefix))
	}
	return out
}

// limitAdvice warns about constraints under which ordinary requests fail. Swift starts with them, so they are no errors.
func limitAdvice(file string, l swift.Limits) (out []string) {
	for _, of := range []struct {
		key          string
		value, least int64
		fails        string
	}{
		{"max_header_size", int64(l.MaxHeaderSize), 1024, "requests with a token or a signature"},
		{"max_request_line", int64(l.MaxRequestLine), 1024, "presigned URLs and requests with long names"},
		{"max_file_size", l.MaxFileSize, 1, "uploads"},
		{"max_object_name_length", int64(l.MaxObjectNameLength), 1, "uploads"},
		{"max_container_name_length", int64(l.MaxContainerNameLength), 1, "requests to create a container"},
		{"max_account_name_length", int64(l.MaxAccountNameLength), 1, "requests to create an account"},
		{"container_listing_limit", int64(l.ContainerListingLimit), 1, "listings of containers"},
		{"account_listing_limit", int64(l.AccountListingLimit), 1, "listings of accounts"},
	} {
		if of.value < of.least {
			out = append(out, fmt.Sprintf("%s: [swift-constraints] %s = %d makes %s fail; use at least %d",
				file, of.key, of.value, of.fails, of.least))
		}
	}
	if !slices.Contains(l.ValidAPIVersions, "v1") {
		out = append(out, fmt.Sprintf("%s: [swift-constraints] valid_api_versions = %s makes the requests of S3 clients "+
			"and of filters fail; add v1", file, strings.Join(l.ValidAPIVersions, ",")))
	}
	return out
}

// policyAdvice warns about erasure codes that can lose data.
func policyAdvice(policies *policy.Set) (out []string) {
	for _, p := range policies.All() {
		if p.EC == nil {
			continue
		}
		if unsafeErr := p.EC.CheckSafe(); unsafeErr != nil {
			out = append(out, fmt.Sprintf("policy %s: %v", p.Name, unsafeErr))
		}
	}
	return out
}
