package main

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"apus/conformance/s3"
	"apus/conformance/suite"
	"apus/conformance/target"
)

// s3Options are the flags of apus-conform s3.
type s3Options struct {
	options
	endpoint, endpoint2, region string
	cases                       s3.Options
}

func s3Command(code *int) *cobra.Command {
	var o s3Options
	cmd := &cobra.Command{
		Use:   "s3 --endpoint URL --user ACCESS_KEY --key SECRET",
		Short: "Run the conformance suite against an S3 endpoint",
		Long: "Run the conformance suite against an S3 endpoint. Each case creates its own buckets and deletes them afterwards.\n" +
			"Each case has a source, such as a page of Amazon's documentation, and a severity: critical, major or minor.\n\n" +
			"A case is unsupported if the endpoint returns NotImplemented, blocked if its set-up fails, and skipped if it\n" +
			"needs a user or a destination that was not given. Such a case neither passes nor fails; see --strict.\n" +
			"If a set-up gets a server error or no response, the run is incomplete, and its exit code is 2.\n" +
			"The exit code is also 2 if no case passes or fails.\n\n" +
			exitCodes,
		Example: "  apus-conform s3 --endpoint http://127.0.0.1:8080 --user test:tester --key testing\n" +
			"  apus-conform s3 --endpoint … --user2 test2:tester2 --key2 testing2 --match 'upload-*,part-*' --junit report.xml\n" +
			"  apus-conform s3 --endpoint … --known-failures known.txt --exclude 'iam-*'\n" +
			"  apus-conform s3 --endpoint … --races 20 --match 'race-*'\n" +
			"  apus-conform s3 --list --coverage",
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			*code, err = runS3(cmd.Context(), o)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.endpoint, "endpoint", "", "URL of the endpoint, without a path")
	f.StringVar(&o.region, "region", "us-east-1", "region for request signatures")
	f.StringVar(&o.owner.Name, "user", "test:tester", "access key of the main test user")
	f.StringVar(&o.owner.Key, "key", "testing", "that user's secret key")
	f.StringVar(&o.stranger.Name, "user2", "", "access key of a user of another account")
	f.StringVar(&o.stranger.Key, "key2", "", "that user's secret key")
	f.StringVar(&o.guest.Name, "user3", "", "access key of an unprivileged user of the first account")
	f.StringVar(&o.guest.Key, "key3", "", "that user's secret key")
	f.IntVar(&o.cases.Races, "races", 0, "also run the cases with overlapping requests, each for this many rounds")
	f.StringVar(&o.endpoint2, "endpoint2", "", "URL of another server of the same store, for one side of each race")
	f.StringVar(&o.cases.QueueARN, "queue-arn", "", "ARN of a queue that notification rules may name")
	f.StringVar(&o.cases.ReplicationRole, "replication-role", "", "ARN of a role that may replicate between the user's buckets")
	f.BoolVar(&o.cases.Apus, "apus", false, "the endpoint is apus: also check what only its own manual promises")
	o.runFlags(f)
	return cmd
}

func runS3(ctx context.Context, o s3Options) (int, error) {
	if o.cases.Races < 0 {
		return exitCannotRun, fmt.Errorf("--races is %d; give a positive number of rounds, for example 20", o.cases.Races)
	}
	if o.list {
		return 0, o.printCases(o.cases.Cases())
	}
	var err error
	if o.owner.Storage, err = parseEndpoint("--endpoint", o.endpoint); err != nil {
		return exitCannotRun, err
	}
	if o.endpoint2 != "" {
		if o.cases.SecondEndpoint, err = parseEndpoint("--endpoint2", o.endpoint2); err != nil {
			return exitCannotRun, err
		}
	}
	t := &target.Target{Owner: o.owner, Stranger: o.stranger, Guest: o.guest, Region: o.region,
		Client: o.client(), Dial: target.Dial}
	cases := caseSet{known: s3.Cases(), offered: o.cases.Cases()}
	return o.runAndReport(ctx, o.endpoint, cases, func(ctx context.Context, run suite.Options) ([]suite.Result, error) {
		o.cases.Options = run
		return s3.Run(ctx, t, o.cases)
	})
}

func parseEndpoint(flag, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.Path != "" && u.Path != "/" {
		return nil, fmt.Errorf("%s is %q; give a URL without a path, for example http://127.0.0.1:8080", flag, text)
	}
	return u, nil
}
