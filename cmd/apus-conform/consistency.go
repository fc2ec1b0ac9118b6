package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"apus/cmd/internal/terminal"
	"apus/conformance/consistency"
)

func consistencyCommand(code *int) *cobra.Command {
	o, out := consistency.Defaults(), ""
	cmd := &cobra.Command{
		Use:   "consistency --endpoint URL --user USER --key KEY",
		Short: "Check that a Swift or S3 store is linearizable under concurrent requests",
		Long: `Run concurrent clients against one store, and check that its objects and its listings are linearizable. Inject
faults of your own while it runs. It creates its own container and deletes it afterwards. Ctrl-C ends the workload
and checks the history so far.

Exit codes: 0 no anomaly, 1 an anomaly, 2 the check could not run or is undecided.`,
		Example: "  apus-conform consistency --endpoint http://127.0.0.1:8080 --user test:tester --key testing\n" +
			"  apus-conform consistency --api s3 --conditional --endpoint http://a:8080 --endpoint http://b:8080 --duration 5m",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			*code, err = runConsistency(cmd.Context(), o, out)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.API, "api", o.API, "API to use: swift or s3")
	f.StringArrayVar(&o.Endpoints, "endpoint", nil, "URL of an endpoint, without a path; repeat it for more endpoints of the same store")
	f.StringVar(&o.Auth, "auth", "", "Swift auth URL, if it is not /auth/v1.0 of each endpoint")
	f.StringVar(&o.Owner.Name, "user", o.Owner.Name, "owner of the account to test in, as account:name, or an S3 access key")
	f.StringVar(&o.Owner.Key, "key", o.Owner.Key, "that user's key")
	f.StringVar(&o.Region, "region", o.Region, "region for S3 request signatures")
	f.StringVar(&o.Policy, "policy", "", "storage policy of the container, if not the default")
	f.BoolVar(&o.Conditional, "conditional", false, "with --api s3: also send PUTs with If-Match and If-None-Match")
	f.IntVar(&o.Clients, "clients", o.Clients, "number of concurrent clients, spread over the endpoints")
	f.IntVar(&o.Keys, "keys", o.Keys, "number of keys in use at a time")
	f.Uint64Var(&o.Seed, "seed", o.Seed, "seed for generating the requests")
	f.DurationVar(&o.Duration, "duration", o.Duration, "duration of the workload")
	f.DurationVar(&o.Timeout, "timeout", o.Timeout, "time limit of one request")
	f.DurationVar(&o.CheckTimeout, "check-timeout", o.CheckTimeout, "time limit of the check")
	f.StringVar(&out, "out", "consistency-report", "directory for history.json and history.html")
	return cmd
}

func runConsistency(ctx context.Context, o consistency.Options, out string) (int, error) {
	if err := o.Validate(); err != nil {
		return exitCannotRun, err
	}
	if err := os.MkdirAll(out, 0o777); err != nil {
		return exitCannotRun, fmt.Errorf("--out is %q: %w; give a writable directory", out, err)
	}
	// A second Ctrl-C ends the process.
	defer context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGTERM, syscall.SIGINT) })()
	o.Started = func(container string) {
		fmt.Fprintf(os.Stderr, "running %d clients for %s in container %s; Ctrl-C ends the workload\n", o.Clients, o.Duration, container)
	}
	report, err := consistency.Run(ctx, o)
	if err != nil {
		return exitCannotRun, err
	}
	fmt.Fprint(terminal.Safe(os.Stdout), report)
	if err := report.Save(out); err != nil {
		return exitCannotRun, fmt.Errorf("--out is %q: %w; give a writable directory", out, err)
	}
	fmt.Fprintf(os.Stderr, "wrote history.json and history.html to %s\n", out)
	switch report.Verdict {
	case consistency.Anomalous:
		return exitFailed, nil
	case consistency.Undecided:
		return exitCannotRun, errors.New("the check is undecided")
	}
	return 0, nil
}
