package usercmd

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/cobra"

	"apus/impl/client/s3"
	"apus/impl/s3/replication"
)

func (s *session) replicationCommand() *cobra.Command {
	c := group("replication", "Show how far a bucket has been replicated, and compare it with its destinations",
		s.command("status BUCKET", "Show for each rule the time before which everything is at its destination", (*session).replicationStatus),
		s.command("compare BUCKET", "Compare each version that the rules select with its copies; exit with 1 if any differs", (*session).compareReplicas))
	c.Example = "  apus replication status photos\n  apus replication compare photos"
	return c
}

// store returns the S3 client for the session's endpoint and credentials.
func (s *session) store(transport http.RoundTripper) *s3.Store {
	c := &s.client
	return &s3.Store{Endpoint: c.Endpoint, Transport: transport, Clock: c.Clock, Credentials: aws.Credentials{
		AccessKeyID: c.Credentials.AccessKeyID, SecretAccessKey: c.Credentials.SecretAccessKey, SessionToken: c.Credentials.SessionToken,
	}}
}

func explainReplication(bucket string, err error) error {
	if s3.HasCode(err, "ReplicationConfigurationNotFoundError") {
		return fmt.Errorf("the bucket %q has no replication rules; add them with PutBucketReplication", bucket)
	}
	return err
}

func (s *session) replicationStatus(ctx context.Context, args []string) (report, error) {
	p, err := s.store(s.client.HTTP.Transport).Bucket(args[0]).Progress(ctx)
	return report{p, progressTable(p)}, explainReplication(args[0], err)
}

func progressTable(p replication.Progress) string {
	var text strings.Builder
	text.WriteString(row("RULE", "DESTINATION", "SINCE", "COMPLETE BEFORE", "LAG", "PENDING", "FAILED", "ERROR"))
	for _, r := range p.Rules {
		since, before, more := "the beginning", "unknown", map[bool]string{true: "+"}[r.More]
		if !r.Since.IsZero() {
			since = r.Since.Add(time.Second - 1).Format(time.RFC3339)
		}
		switch {
		case r.Disabled:
			since, before = "", "disabled"
		case !r.Before.IsZero():
			before = r.Before.Format(time.RFC3339)
		case r.Scanning:
			before = "copying existing objects"
		}
		text.WriteString(row(r.ID, r.Target+"/"+r.Bucket, since, before, age(p.Now, r.Before), fmt.Sprint(r.Pending, more), fmt.Sprint(r.Failed), r.Error))
	}
	return text.String()
}

func (s *session) compareReplicas(ctx context.Context, args []string) (report, error) {
	var sum replication.Comparison
	bucket := s.store(s.client.HTTP.Transport).Bucket(args[0])
	for after, more := "", true; more; more = after != "" {
		var page replication.Comparison
		err := s3.Retry(ctx, func() (err error) {
			page, err = bucket.Compare(ctx, after)
			return err
		})
		if err != nil {
			return report{}, explainReplication(args[0], err)
		}
		sum.Add(page)
		after = page.NextMarker
	}
	var text strings.Builder
	for _, d := range sum.Differences {
		text.WriteString(row(fmt.Sprintf("%q, version %s, at %s: %s", d.Key, d.Version, d.Destination, d.Reason)))
	}
	fmt.Fprintf(&text, "Compared %d keys. Versions and delete markers: %d equal, %d differ, %d pending, %d not selected by a rule.\n",
		sum.Keys, sum.Equal, sum.Different, sum.Pending, sum.Unselected)
	r := report{sum, text.String()}
	if sum.Different == 0 {
		return r, nil
	} else if err := s.print(r); err != nil {
		return r, err
	}
	return r, fmt.Errorf("%d copies differ; storing the rules again with ExistingObjectReplication copies what is missing", sum.Different)
}
