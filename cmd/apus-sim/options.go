package main

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/impl/lib/textfile"
	"apus/sim/scenario/general"
)

// options are the options of a scenario, by name. Values are arbitrary text.
type options struct {
	values map[string]string
	files  map[string]string // the file from which each value was read, for replay commands
}

// Set parses name=value or name=@file.
func (o *options) Set(text string) error {
	name, value, ok := strings.Cut(text, "=")
	if !ok {
		return errors.New("want name=value or name=@file")
	}
	if file, ok := strings.CutPrefix(value, "@"); ok {
		return o.setFile(name, file)
	}
	o.set(name, value, "")
	return nil
}

func (o *options) setFile(name, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	value, err := textfile.Decode(string(data))
	if err != nil {
		return fmt.Errorf("%s %w", file, err)
	}
	if line, rest, _ := strings.Cut(value, "\n"); rest == "" {
		value = line
	}
	o.set(name, value, file)
	return nil
}

func (o *options) set(name, value, file string) {
	if o.values == nil {
		o.values, o.files = map[string]string{}, map[string]string{}
	}
	o.values[name], o.files[name] = value, file
}

func (o *options) String() string { return "" }

func (o *options) Type() string { return "name=value" }

// asFlags formats a job's options as command-line flags.
func (o *options) asFlags(values map[string]string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		if file := o.files[name]; file != "" {
			value = "@" + file
		}
		fmt.Fprintf(&b, " -o '%s=%s'", name, strings.ReplaceAll(value, "'", `'\''`))
	}
	return b.String()
}

// shorthand is a dedicated flag for one option.
type shorthand struct {
	options *options
	name    string
	file    bool
	check   func(value string) error
}

func (h shorthand) Set(value string) error {
	if !h.file {
		h.options.set(h.name, value, "")
		return h.check(value)
	}
	if err := h.options.setFile(h.name, value); err != nil {
		return err
	}
	return h.check(h.options.values[h.name])
}

func (h shorthand) String() string { return "" }

func (h shorthand) Type() string {
	if h.file {
		return "file"
	}
	return "name"
}

func checkProfile(name string) error {
	_, err := nemesis.ByName(name)
	return err
}

func checkPlan(text string) error {
	p, err := plan.Parse(text)
	if err != nil {
		return err
	}
	return p.Validate(catalog.Vocabulary{})
}

func (o *options) flags(f *pflag.FlagSet) {
	f.VarP(o, "option", "o", "scenario option, name=value or name=@file; may be repeated")
	f.Var(shorthand{o, general.ProfileOption, false, checkProfile}, "profile", "fault profile for the random plan; shorthand for -o profile=; see apus-sim faults")
	f.Var(shorthand{o, general.PlanOption, true, checkPlan}, "plan", "fault plan to run instead of a random one; shorthand for -o plan=@file")
}
