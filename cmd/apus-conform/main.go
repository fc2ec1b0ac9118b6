// Command apus-conform runs the conformance suite against a Swift or S3 endpoint.
//
// It exits with 0 if no case failed, 1 if a case failed, and 2 if the suite could not run or finish.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"apus/cmd/internal/terminal"
	"apus/cmd/manual"
	"apus/cmd/version"
	"apus/conformance/api"
	"apus/conformance/report"
	"apus/conformance/suite"
	"apus/conformance/target"
)

// Exit codes.
const (
	exitFailed    = 1
	exitCannotRun = 2
)

// exitCodes is the help on the exit codes of a run.
const exitCodes = "Exit codes: 0 no case failed, apart from known failures, 1 a case failed, 2 the suite could not run or finish."

type options struct {
	auth, match, junit, html string
	exclude, domain          string
	known, writeKnown        string
	owner, stranger, guest   target.User
	admin                    target.User
	jobs                     int
	timeout                  time.Duration
	list, coverage           bool
	asJSON, quiet, strict    bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	context.AfterFunc(ctx, func() {
		stop() // the next signal ends the process
		fmt.Fprintln(os.Stderr, "apus-conform: cleaning up; another Ctrl-C ends the command at once, and can leave data or a fault behind")
	})
	code := 0
	if err := command(&code).ExecuteContext(ctx); err != nil {
		fmt.Fprintln(terminal.Safe(os.Stderr), "apus-conform:", err)
		code = exitCannotRun
	}
	os.Exit(code)
}

func command(code *int) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:     "apus-conform --auth URL --user USER --key KEY",
		Version: version.String(),
		Short:   "Run the conformance suite against a Swift endpoint",
		Long: "Run the conformance suite against a Swift endpoint. Each case creates its own containers and objects and deletes\n" +
			"them afterwards. A case is skipped if it needs a feature that /info does not list, or a user that was not given.\n\n" +
			exitCodes,
		Example: "  apus-conform --auth http://127.0.0.1:8080/auth/v1.0 --user test:tester --key testing\n" +
			"  apus-conform --auth … --user2 test2:tester2 --key2 testing2 --user3 test:tester3 --key3 testing3 \\\n" +
			"      --admin-user admin:admin --admin-key admin --storage-domain example.net\n" +
			"  apus-conform --auth … --match 'slo-*,dlo-*' --html report.html --junit report.xml\n" +
			"  apus-conform --auth … --json --quiet | jq -r 'select(.verdict == \"failed\") | .id'\n" +
			"  apus-conform --list\n  apus-conform --list --coverage",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			*code, err = run(cmd.Context(), o)
			return err
		},
	}
	cmd.AddCommand(s3Command(code), compareCommand(code), diffCommand(code), consistencyCommand(code), manual.Command(cmd))
	f := cmd.Flags()
	f.StringVar(&o.auth, "auth", "", "auth URL of the endpoint, ending in /auth/v1.0")
	f.StringVar(&o.owner.Name, "user", "test:tester", "owner of the account to test in, as account:name")
	f.StringVar(&o.owner.Key, "key", "testing", "that user's key")
	f.StringVar(&o.stranger.Name, "user2", "", "owner of another account")
	f.StringVar(&o.stranger.Key, "key2", "", "that user's key")
	f.StringVar(&o.guest.Name, "user3", "", "unprivileged user of the first account")
	f.StringVar(&o.guest.Key, "key3", "", "that user's key")
	f.StringVar(&o.admin.Name, "admin-user", "", "reseller administrator, with access to all accounts")
	f.StringVar(&o.admin.Key, "admin-key", "", "that user's key")
	f.StringVar(&o.domain, "storage-domain", "", "storage_domain of the endpoint's domain_remap middleware")
	o.runFlags(f)
	return cmd
}

// runFlags adds the flags that are common to all APIs.
func (o *options) runFlags(f *pflag.FlagSet) {
	f.StringVar(&o.match, "match", "", "run only the cases whose IDs match these comma-separated globs")
	f.StringVar(&o.exclude, "exclude", "", "do not run the cases whose IDs match these comma-separated globs")
	f.StringVar(&o.known, "known-failures", "", "file with the IDs of cases whose failure does not fail the run")
	f.StringVar(&o.writeKnown, "write-known-failures", "", "create or update this file of known failures, and accept them")
	f.BoolVar(&o.strict, "strict", false, "also fail if a case is unsupported or blocked, or if a known failure passes")
	f.StringVar(&o.junit, "junit", "", "write a JUnit report to this file")
	f.StringVar(&o.html, "html", "", "write an HTML report to this file")
	f.IntVar(&o.jobs, "jobs", 4, "number of cases to run in parallel")
	f.DurationVar(&o.timeout, "timeout", target.NewClient().Timeout, "time limit of one request")
	f.BoolVar(&o.list, "list", false, "list the cases with their expectations and exit")
	f.BoolVar(&o.coverage, "coverage", false, "with --list: count the cases of each feature, by resource")
	f.BoolVar(&o.asJSON, "json", false, "print results as JSON lines")
	f.BoolVarP(&o.quiet, "quiet", "q", false, "do not show progress")
}

func run(ctx context.Context, o options) (int, error) {
	if o.list {
		return 0, o.printCases(api.Cases())
	}
	if o.auth == "" {
		return exitCannotRun, fmt.Errorf("--auth is missing; give the endpoint's auth URL, for example http://127.0.0.1:8080/auth/v1.0")
	}
	t := &target.Target{AuthURL: o.auth, Owner: o.owner, Stranger: o.stranger, Guest: o.guest, Admin: o.admin,
		Client: o.client(), Dial: target.Dial, StorageDomain: o.domain}
	return o.runAndReport(ctx, o.auth, caseSet{known: api.Cases(), offered: api.Cases()},
		func(ctx context.Context, run suite.Options) ([]suite.Result, error) { return api.Run(ctx, t, run) })
}

func (o options) client() *http.Client {
	c := target.NewClient()
	c.Timeout = o.timeout
	return c
}

func (o options) printCases(cases []suite.Case) error {
	cases, err := suite.Options{Match: o.match, Exclude: o.exclude}.Select(cases)
	if err != nil {
		return err
	}
	if o.coverage {
		return report.Coverage(os.Stdout, cases)
	}
	return report.List(os.Stdout, cases)
}

// runner runs the cases of one API.
type runner func(context.Context, suite.Options) ([]suite.Result, error)

// maxTimeouts is the number of cases in a row whose set-up may time out before the run ends. The rest would take hours.
const maxTimeouts = 8

var errHangs = fmt.Errorf("the run has ended because the set-ups of %d cases in a row have timed out; "+
	"repair the server, or omit those cases with --exclude", maxTimeouts)

// runWithProgress runs the cases until the server seems to hang.
func (o options) runWithProgress(ctx context.Context, run runner) ([]suite.Result, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	showsProgress, done, timeouts := !o.quiet && terminal.Is(os.Stderr), 0, 0
	results, err := run(ctx, suite.Options{Match: o.match, Exclude: o.exclude, Jobs: o.jobs, Done: func(r suite.Result) {
		if done++; showsProgress {
			fmt.Fprintf(os.Stderr, "\r%4d  %-60.60s", done, r.ID)
		}
		if r.Incomplete && r.Took >= o.timeout {
			timeouts++
		} else if r.Verdict != suite.Skipped {
			timeouts = 0
		}
		if timeouts == maxTimeouts {
			cancel(errHangs)
		}
	}})
	if showsProgress {
		fmt.Fprintf(os.Stderr, "\r%70s\r", "")
	}
	return results, cmp.Or(context.Cause(ctx), err)
}

// runAndReport runs the cases, prints the reports and returns the exit code.
func (o options) runAndReport(ctx context.Context, endpoint string, cases caseSet, run runner) (int, error) {
	if err := o.check(cases); err != nil {
		return exitCannotRun, err
	}
	known, err := o.readKnown(cases.known)
	if err != nil {
		return exitCannotRun, err
	}
	results, err := o.runWithProgress(ctx, run)
	if err != nil && len(results) == 0 {
		return exitCannotRun, err
	}
	warnOfLeftovers(terminal.Safe(os.Stderr), results)
	runErr := cmp.Or(err, outageError(results), untestedError(results))
	if o.writeKnown != "" && runErr == nil {
		known = known.Update(results, o.strict)
		if err := writeFile(o.writeKnown, known.Write); err != nil {
			return exitCannotRun, err
		}
	}
	known.Mark(results)
	if err := o.writeReports(endpoint, results); err != nil {
		return exitCannotRun, err
	}
	print := report.Table
	if o.asJSON {
		print = report.JSON
	}
	if err := print(terminal.Safe(os.Stdout), results); err != nil {
		return exitCannotRun, err
	}
	if runErr != nil { // an incomplete run is not a success
		return exitCannotRun, runErr
	}
	if slices.ContainsFunc(results, func(r suite.Result) bool { return report.FailsRun(r, o.strict) }) {
		return exitFailed, nil
	}
	return 0, nil
}

// readKnown reads the file of known failures, if there is one.
func (o options) readKnown(all []suite.Case) (report.Known, error) {
	name := cmp.Or(o.known, o.writeKnown)
	if name == "" {
		return nil, nil
	}
	text, err := readText(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && o.writeKnown != "":
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("reading the known failures: %w; --write-known-failures creates the file", err)
	}
	known, err := report.ParseKnown(text, all)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return known, nil
}

// readText reads a file in UTF-8, or in the encoding that its byte order mark names. PowerShell's ">" can write UTF-16.
func readText(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return "", fmt.Errorf("decoding %s: %w", name, err)
	}
	return string(text), nil
}

// outageError returns an error if an outage has blocked a case.
func outageError(results []suite.Result) error {
	i := slices.IndexFunc(results, func(r suite.Result) bool { return r.Incomplete })
	if i < 0 {
		return nil
	}
	return fmt.Errorf("the run is incomplete: the set-up of %s got a server error or no response; "+
		"repair the server, or omit the case with --exclude", results[i].ID)
}

// untestedError returns an error if no case has passed or failed.
func untestedError(results []suite.Result) error {
	isDecided := func(r suite.Result) bool { return r.Verdict == suite.Passed || r.Verdict == suite.Failed }
	if slices.ContainsFunc(results, isDecided) {
		return nil
	}
	return errors.New("no case has passed or failed, so the run has tested nothing; the report gives the reason for each")
}

// warnOfLeftovers prints the cleanups that have failed.
func warnOfLeftovers(w io.Writer, results []suite.Result) {
	for _, r := range results {
		for _, failure := range r.Leftovers {
			fmt.Fprintf(w, "apus-conform: %s may have left data behind: %s\n", r.ID, failure)
		}
	}
}

// writeReports writes the requested report files.
func (o options) writeReports(endpoint string, results []suite.Result) error {
	if o.junit != "" {
		if err := writeFile(o.junit, func(w io.Writer) error { return report.JUnit(w, results, o.strict) }); err != nil {
			return err
		}
	}
	if o.html == "" {
		return nil
	}
	return writeFile(o.html, func(w io.Writer) error { return report.HTML(w, endpoint, results) })
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	if err := write(f); err != nil {
		f.Close()
		return err
	}
	return f.Close()
}
