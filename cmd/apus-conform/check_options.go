package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"apus/conformance/suite"
)

// caseSet holds the cases of an API, and those of them that --apus and --races enable.
type caseSet struct{ known, offered []suite.Case }

// check returns an error for a mistake in the options that would otherwise show late, or never.
func (o options) check(cases caseSet) error {
	if o.jobs < 1 {
		return fmt.Errorf("--jobs is %d; give 1 or more", o.jobs)
	}
	if o.timeout <= 0 {
		return fmt.Errorf("--timeout is %v; give a positive duration, such as 10s", o.timeout)
	}
	if o.known != "" && o.writeKnown != "" {
		return errors.New("--known-failures and --write-known-failures exclude each other; give one of them")
	}
	if err := o.checkFiles(); err != nil {
		return err
	}
	return o.checkSelection(cases)
}

// checkFiles checks that each file has a directory, and that none would overwrite another.
func (o options) checkFiles() error {
	flagOf := map[string]string{}
	for _, f := range []struct{ flag, name string }{
		{"--known-failures", o.known}, {"--write-known-failures", o.writeKnown}, {"--junit", o.junit}, {"--html", o.html},
	} {
		if f.name == "" {
			continue
		}
		name, err := filepath.Abs(f.name)
		if err == nil {
			_, err = os.Stat(filepath.Dir(name))
		}
		if err != nil {
			return fmt.Errorf("%s is %q: %w; name a file in a directory that exists", f.flag, f.name, err)
		}
		if other := flagOf[name]; other != "" {
			return fmt.Errorf("%s and %s are both %q; give each its own file", other, f.flag, f.name)
		}
		flagOf[name] = f.flag
	}
	return nil
}

// checkSelection checks that each glob of --match selects a case, so that a typing error drops none unnoticed.
func (o options) checkSelection(cases caseSet) error {
	for glob := range strings.SplitSeq(o.match, ",") {
		if glob == "" && o.match != "" {
			return fmt.Errorf("--match is %q; remove the comma that has no glob beside it", o.match)
		}
		offered, err := suite.Options{Match: glob}.Select(cases.offered)
		if err != nil {
			return err
		}
		if len(offered) > 0 {
			continue
		}
		if known, _ := (suite.Options{Match: glob}).Select(cases.known); len(known) > 0 { // the glob is valid
			return fmt.Errorf("--match has %q, whose cases run only with --races N or with --apus; add that flag", glob)
		}
		return fmt.Errorf("--match has %q, which matches no case; --list shows the cases", glob)
	}
	selected, err := suite.Options{Match: o.match, Exclude: o.exclude}.Select(cases.offered)
	if err == nil && len(selected) == 0 {
		return fmt.Errorf("--exclude %q leaves no case; exclude fewer", o.exclude)
	}
	return err
}
