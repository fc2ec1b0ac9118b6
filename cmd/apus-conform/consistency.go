package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/cmd/internal/terminal"
	"apus/conformance/consistency"
	"apus/conformance/spec"
)

// consistencyOptions are the flags of apus-conform consistency.
type consistencyOptions struct {
	consistency.Options
	features             map[consistency.Feature]*bool
	faults, heals        []string
	docker, dockerFaults []string
	history, out         string
}

func consistencyCommand(code *int) *cobra.Command {
	o := &consistencyOptions{Options: consistency.Defaults(), features: map[consistency.Feature]*bool{}}
	cmd := &cobra.Command{
		Use:   "consistency --endpoint URL --user USER --key KEY",
		Short: "Check that a Swift or S3 store is linearizable under concurrent requests and faults",
		Long: `Run concurrent clients against one store, inject faults, and check that the store behaves like a bucket that serves
one request at a time. The command creates its own container and deletes it afterwards. Ctrl-C ends the workload and
the current fault, and checks the history so far.

Exit codes: 0 no anomaly, 1 an anomaly, 2 the check could not run or is undecided.`,
		Example: `  apus-conform consistency --endpoint http://127.0.0.1:8080 --user test:tester --key testing
  apus-conform consistency --api s3 --conditional --versions --endpoint http://a:8080 --endpoint http://b:8080 --duration 5m
  apus-conform consistency --endpoint … --docker node1 --docker node2 --duration 1m
  apus-conform consistency --endpoint … --fault 'ssh b systemctl stop store' --heal 'ssh b systemctl start store'
  apus-conform consistency --history consistency-report/history.json --strict`,
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			*code, err = o.run(cmd.Context(), cmd.Flags())
			return err
		},
	}
	o.addFlags(cmd.Flags())
	return cmd
}

func (o *consistencyOptions) addFlags(f *pflag.FlagSet) {
	f.StringVar(&o.API, "api", o.API, "API to use: swift or s3")
	f.StringArrayVar(&o.Endpoints, "endpoint", nil, "URL of an endpoint, without a path; repeat it for more endpoints of the same store")
	f.StringVar(&o.Auth, "auth", "", "Swift auth URL, if it is not /auth/v1.0 of each endpoint")
	f.StringVar(&o.Owner.Name, "user", o.Owner.Name, "owner of the account to test in, as account:name, or an S3 access key")
	f.StringVar(&o.Owner.Key, "key", o.Owner.Key, "that user's key")
	f.StringVar(&o.Region, "region", o.Region, "region for S3 request signatures")
	f.StringVar(&o.Policy, "policy", "", "storage policy of the container, if not the default")
	for feature, usage := range consistency.Features {
		o.features[feature] = f.Bool(string(feature), false, "with --api s3: "+usage)
	}
	f.IntVar(&o.Clients, "clients", o.Clients, "number of concurrent clients, spread over the endpoints")
	f.IntVar(&o.Keys, "keys", o.Keys, "number of keys in use at a time, up to 100")
	f.Uint64Var(&o.Seed, "seed", o.Seed, "seed for generating the requests and the order of the faults")
	f.DurationVar(&o.Duration, "duration", o.Duration, "duration of the workload")
	f.DurationVar(&o.Timeout, "timeout", o.Timeout, "time limit of one request")
	f.StringArrayVar(&o.faults, "fault", nil,
		"shell command that begins a fault and returns within a minute; may be repeated, each with its --heal")
	f.StringArrayVar(&o.heals, "heal", nil, "shell command that ends the corresponding --fault")
	f.StringArrayVar(&o.docker, "docker", nil, "Docker container to inject faults into; repeat it for more containers")
	f.StringSliceVar(&o.dockerFaults, "docker-faults", consistency.DockerFaultKinds, "faults for each Docker container")
	f.DurationVar(&o.FaultDuration, "fault-duration", o.FaultDuration, "how long each fault lasts")
	f.DurationVar(&o.FaultPause, "fault-pause", o.FaultPause, "time without a fault before each fault")
	f.StringVar(&o.history, "history", "", "check this history.json of an earlier run, and send no requests")
	f.BoolVar(&o.Strict, "strict", false, "permit none of the exceptions "+strings.Trim(fmt.Sprint(spec.Exceptions()), "[]"))
	f.DurationVar(&o.CheckTimeout, "check-timeout", o.CheckTimeout, "time limit of the check")
	f.StringVar(&o.out, "out", "consistency-report", "directory for history.json and history.html")
}

func (o *consistencyOptions) run(ctx context.Context, flags *pflag.FlagSet) (int, error) {
	if flags.Changed("docker-faults") && len(o.docker) == 0 {
		return exitCannotRun, errors.New("--docker-faults has no effect without a container; name one with --docker")
	}
	obtain := o.test
	if o.history != "" {
		signal.Reset(syscall.SIGTERM, syscall.SIGINT) // there is nothing to clean up
		obtain = func(context.Context) (*consistency.Report, error) { return o.checkSaved(flags) }
	}
	report, err := obtain(ctx)
	if err != nil {
		return exitCannotRun, err
	}
	fmt.Fprint(terminal.Safe(os.Stdout), report)
	if err := report.SaveHTML(o.out); err != nil {
		return exitCannotRun, o.outError(err)
	}
	fmt.Fprintf(os.Stderr, "wrote history.html to %s\n", o.out)
	switch report.Verdict {
	case spec.Anomalous:
		return exitFailed, o.keepEvidence(report)
	case spec.Undecided:
		return exitCannotRun, errors.New("the check is undecided")
	}
	return 0, nil
}

// keepEvidence copies the files of a new anomaly to a directory of their own, because the next run overwrites them.
func (o *consistencyOptions) keepEvidence(report *consistency.Report) error {
	if o.history != "" {
		return nil
	}
	dir := filepath.Join(o.out, "anomalous-"+report.Start.UTC().Format("20060102-150405"))
	err := os.MkdirAll(dir, 0o777)
	if err == nil {
		err = report.Save(dir)
	}
	if err == nil {
		fmt.Fprintf(os.Stderr, "kept a copy of both files in %s\n", dir)
	}
	return o.outError(err)
}

// outError explains an error of the directory for the report. It returns nil for nil.
func (o *consistencyOptions) outError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("--out is %q: %w; give a writable directory", o.out, err)
}

// test runs the workload against the store.
func (o *consistencyOptions) test(ctx context.Context) (*consistency.Report, error) {
	for _, feature := range slices.Sorted(maps.Keys(o.features)) {
		if *o.features[feature] {
			o.Features = append(o.Features, feature)
		}
	}
	if err := o.addFaults(ctx); err != nil {
		return nil, err
	}
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if err := o.outError(os.MkdirAll(o.out, 0o777)); err != nil {
		return nil, err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP) // a lost terminal must not leave a fault behind
	defer stop()
	o.Started = func(container string) {
		fmt.Fprintf(os.Stderr, "running %d clients for %s in container %s; Ctrl-C ends the workload\n", o.Clients, o.Duration, container)
	}
	var saveErr error
	o.Recorded = func(h *consistency.History) {
		if saveErr = o.outError(h.SaveJSON(o.out)); saveErr == nil {
			fmt.Fprintf(os.Stderr, "wrote history.json to %s; deleting the container and checking\n", o.out)
		}
	}
	report, err := consistency.Run(ctx, o.Options)
	return report, errors.Join(err, saveErr)
}

func (o *consistencyOptions) addFaults(ctx context.Context) error {
	if len(o.faults) != len(o.heals) {
		return fmt.Errorf("the numbers of --fault and --heal are %d and %d; give each --fault a --heal, which may be \"true\"",
			len(o.faults), len(o.heals))
	}
	for i, begin := range o.faults {
		o.Faults = append(o.Faults, consistency.ShellFault(begin, o.heals[i]))
	}
	if len(o.docker) > 0 && len(o.dockerFaults) == 0 {
		return errors.New("--docker-faults is empty; give some of " + strings.Join(consistency.DockerFaultKinds, ","))
	}
	for _, name := range o.docker {
		faults, err := consistency.DockerFaults(ctx, name, o.dockerFaults)
		if err != nil {
			return fmt.Errorf("--docker is %q: %w; check the container and --docker-faults", name, err)
		}
		o.Faults = append(o.Faults, faults...)
	}
	return nil
}

// checkSaved checks the history of an earlier run.
func (o *consistencyOptions) checkSaved(flags *pflag.FlagSet) (_ *consistency.Report, err error) {
	flags.Visit(func(f *pflag.Flag) {
		if !slices.Contains([]string{"history", "strict", "check-timeout", "out"}, f.Name) {
			err = fmt.Errorf("--%s has no effect on a saved history; omit it or --history", f.Name)
		}
	})
	if err != nil {
		return nil, err
	}
	var report *consistency.Report
	history, err := consistency.Load(o.history)
	if err == nil {
		report, err = consistency.Check(history, o.CheckOptions)
	}
	if err != nil {
		return nil, fmt.Errorf("--history is %q: %w; give the history.json that a run has written", o.history, err)
	}
	return report, o.outError(os.MkdirAll(o.out, 0o777))
}
