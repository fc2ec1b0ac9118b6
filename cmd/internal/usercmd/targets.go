package usercmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/impl/client/target"
	"apus/impl/journal"
	"apus/impl/lib/textfile"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
)

// targetOptions are the flags of "apus target".
type targetOptions struct {
	accounts                   []string
	limit, rate                string
	urlFile, tokenFile, caFile string
	yes                        bool
}

const addTargetHelp = `Register a target, or replace all settings of one and keep its backlog. The URL selects the type:

  http[s]://HOST[:PORT][/PATH]
  kafka://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...]/TOPIC[?OPTION=VALUE&...]
      tls=true, insecure=true, sasl=plain|scram-sha-256|scram-sha-512
  amqp[s]://USER:PASSWORD@HOST[:PORT][/VHOST][?OPTION=VALUE&...]
      exchange, exchange_type, routing_key, queue, durable=false, auto_delete=true, mandatory=false, insecure=true
  s3[+http]://ACCESS_KEY[:SECRET_KEY]@HOST[:PORT]
      a store for replication; write a colon in a key as %3A

Other users of a machine can read a command line. Put a URL with a password in --url-file or APUS_TARGET_URL,
and the bearer token of a webhook or a secret key in --token-file or APUS_TARGET_TOKEN.`

func (s *session) targetCommand() *cobra.Command {
	add := s.command("add NAME [URL]", "Register a webhook, a Kafka topic, an AMQP exchange or an S3 store, and print its ARNs", (*session).addTarget, s.addTargetFlags)
	add.Long = addTargetHelp
	c := group("target", "Manage the targets of event notifications and replication, as a reseller administrator", add,
		s.command("list", "List the targets with their backlogs and last errors", (*session).listTargets),
		s.command("discard NAME", "Delete the events that a target has not yet received", (*session).discardEvents, s.yesFlag),
		s.command("remove NAME", "Remove a target that has no backlog", (*session).removeTarget))
	c.Example = "  apus target add thumbnails https://app.example.com/events --token-file token.txt\n" +
		"  apus target add audit kafka://kafka1:9092,kafka2:9092/uploads --account '*'\n  apus target list"
	return c
}

func (s *session) addTargetFlags(f *pflag.FlagSet) {
	o := &s.target
	f.StringArrayVar(&o.accounts, "account", nil, "an `ACCOUNT` whose buckets may use the target, or * for all; repeatable (default: the caller's)")
	f.StringVar(&o.limit, "limit", "", fmt.Sprintf("the backlog in `EVENTS` at which writes that would add to it are refused (default %d)", journal.DefaultLimit))
	f.StringVar(&o.rate, "rate", "", "the `SIZE` that an S3 store gets per second at most, from 128KiB (default: no limit)")
	f.StringVar(&o.urlFile, "url-file", "", "read the URL from this `FILE`")
	f.StringVar(&o.tokenFile, "token-file", "", "read the bearer token of a webhook, or the secret key of an S3 store, from this `FILE`")
	f.StringVar(&o.caFile, "ca", "", "trust the certificates in this PEM `FILE` instead of the system's")
}

func (s *session) yesFlag(f *pflag.FlagSet) {
	f.BoolVarP(&s.target.yes, "yes", "y", false, "do not ask for confirmation")
}

// findTarget returns nil if there is no such target.
func (s *session) findTarget(ctx context.Context, name string) (*journal.Report, error) {
	var all []journal.Report
	err := s.client.Operate(ctx, &all, "ListTargets")
	if i := slices.IndexFunc(all, func(r journal.Report) bool { return r.Name == strings.ToLower(name) }); i >= 0 {
		return &all[i], err
	}
	return nil, err
}

// readSetting returns the text of the file that a flag names, or fallback if it names none.
func readSetting(flag, file, fallback string) (string, error) {
	if file == "" {
		return fallback, nil
	}
	raw, err := os.ReadFile(file)
	if err != nil {
		return "", usagef("%s: %v", flag, err)
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return "", usagef("%s: %s %v", flag, file, err)
	}
	text = strings.TrimSpace(text)
	if text == "" {
		return "", usagef("%s: %s is empty; name another file, or omit the flag", flag, file)
	}
	return text, nil
}

// targetSettings returns the parameters of PutTarget, except for the accounts.
func (s *session) targetSettings(args []string) ([]string, error) {
	o, given := s.target, strings.Join(args[1:], "")
	address, urlErr := readSetting("--url-file", o.urlFile, cmp.Or(given, s.Getenv("APUS_TARGET_URL")))
	token, tokenErr := readSetting("--token-file", o.tokenFile, s.Getenv("APUS_TARGET_TOKEN"))
	ca, caErr := readSetting("--ca", o.caFile, "")
	switch err := cmp.Or(urlErr, tokenErr, caErr); {
	case err != nil:
		return nil, err
	case given != "" && o.urlFile != "":
		return nil, usagef("give the URL as an argument or in --url-file, not both")
	case address == "":
		return nil, usagef("there is no URL; give it after the name, in --url-file or in APUS_TARGET_URL")
	}
	params := []string{"Target", args[0], "Url", address, "Token", token, "Ca", ca, "Limit", o.limit}
	if o.rate == "" {
		return params, nil
	}
	rate, err := parseQuota(o.rate)
	if err != nil || rate <= 0 {
		return nil, usagef("--rate is %q; use a size such as 50MiB, or omit it", o.rate)
	}
	return append(params, "Rate", strconv.FormatInt(rate, 10)), nil
}

// addedTarget is the result of "apus target add".
type addedTarget struct {
	Name, Type, Address string
	Accounts            []string
	Limit               int64
	Rate                int64           `json:",omitempty"`
	Moved               swift.Timestamp `json:",omitzero"`
	Replaced            bool
	AmazonARN, MinIOARN string
}

func (s *session) addTarget(ctx context.Context, args []string) (report, error) {
	params, err := s.targetSettings(args)
	if err != nil {
		return report{}, err
	}
	caller, err := s.call(ctx, func(r *iamapi.Result) bool { return r.Account != "" }, "GetCallerIdentity")
	if err != nil {
		return report{}, err
	}
	old, err := s.findTarget(ctx, args[0])
	if err != nil {
		return report{}, err
	}
	accounts, inARN := s.target.accounts, caller.Account
	if len(accounts) == 0 {
		accounts = []string{caller.Account}
	} else if !slices.Contains(accounts, "*") {
		inARN, _, _ = strings.Cut(accounts[0], ",")
	}
	added := addedTarget{Replaced: old != nil}
	if err := s.client.Operate(ctx, &added, "PutTarget", append(params, "Accounts", strings.Join(accounts, ","))...); err != nil {
		return report{}, err
	}
	region := cmp.Or(s.Getenv("AWS_REGION"), s.Getenv("AWS_DEFAULT_REGION"), "us-east-1")
	added.AmazonARN = fmt.Sprintf("arn:aws:sqs:%s:%s:%s", region, inARN, added.Name)
	added.MinIOARN = fmt.Sprintf("arn:minio:sqs::%s:%s", added.Name, added.Type)
	text := fmt.Sprintf("Added the target %s.\n", added.Name)
	if old != nil {
		text = fmt.Sprintf("Replaced the settings of the target %s, and kept its backlog of %s.\n", added.Name, countBacklog(old))
		text += "Each option that was not given has its default again, such as no token, no CA and no rate.\n"
		if added.Moved != old.Moved {
			text += "Warning: its address or access key has changed, so its rules promise nothing about earlier writes. If that leads to other buckets, store each bucket's rules again with ExistingObjectReplication.\n"
		}
	}
	text += row("address", added.Address) + row("accounts", accountNames(added.Accounts))
	if added.Type == target.Store {
		added.AmazonARN, added.MinIOARN = fmt.Sprintf("arn:aws:iam::%s:role/%s", inARN, added.Name), "arn:minio:replication::"+added.Name+":BUCKET"
		rate := map[bool]string{true: "no limit", false: formatSize(&added.Rate) + " per second"}[added.Rate == 0]
		return report{added, text + row("rate", rate) + row("Role for replication rules", added.AmazonARN)}, nil
	}
	return report{added, text + row("limit", countEvents(added.Limit)) +
		row("ARN for Amazon's records", added.AmazonARN) + row("ARN for MinIO's records", added.MinIOARN)}, nil
}

func (s *session) listTargets(ctx context.Context, _ []string) (report, error) {
	var all []journal.Report
	err := s.client.Operate(ctx, &all, "ListTargets")
	return report{all, targetTable(time.Now(), all)}, err
}

func targetTable(now time.Time, all []journal.Report) string {
	var text strings.Builder
	text.WriteString(row("NAME", "TYPE", "ADDRESS", "ACCOUNTS", "BACKLOG", "OLDEST", "LAST ERROR"))
	for _, r := range all {
		backlog, lastError := fmt.Sprintf("%d/%d", r.Backlog, r.Limit), ""
		if r.Type == target.Store {
			backlog = fmt.Sprint(r.Backlog)
		}
		if r.Full {
			backlog += " (full)"
		} else if r.Backlog > 0 && r.Oldest.IsZero() {
			backlog += " (failed writes)"
		}
		if r.LastError != "" {
			lastError = age(now, r.LastErrorAt) + map[bool]string{true: " ago: ", false: " ago, since recovered: "}[r.Failing] + r.LastError
		}
		text.WriteString(row(r.Name, r.Type, r.Address, accountNames(r.Accounts), backlog, age(now, r.Oldest), lastError))
	}
	return text.String()
}

// accountNames lists Swift accounts without the default reseller prefix. --account takes either form.
func accountNames(accounts []string) string {
	names := make([]string, len(accounts))
	for i, account := range accounts {
		names[i] = strings.TrimPrefix(account, "AUTH_")
	}
	return strings.Join(names, ",")
}

// age returns "" for the zero time.
func age(now, then time.Time) string {
	if then.IsZero() {
		return ""
	}
	return max(now.Sub(then), 0).Round(time.Second).String()
}

func countBacklog(t *journal.Report) string {
	if t.Type == target.Store {
		return fmt.Sprint(t.Backlog, " writes")
	}
	return countEvents(t.Backlog)
}

func countEvents(n int64) string {
	if n == 1 {
		return "1 event"
	}
	return fmt.Sprint(n, " events")
}

func (s *session) discardEvents(ctx context.Context, args []string) (report, error) {
	if s.json && !s.target.yes {
		return report{}, usagef("--json cannot ask for confirmation; add --yes")
	}
	t, err := s.findTarget(ctx, args[0])
	if err != nil || t == nil {
		return report{}, cmp.Or(err, fmt.Errorf(`there is no target %q; "apus target list" shows the names`, args[0]))
	}
	result := struct {
		Name      string
		Discarded int64
	}{Name: t.Name}
	if t.Type == target.Store {
		return report{}, fmt.Errorf("the target %s is one of replication; delete a bucket's rules to drop their backlog", t.Name)
	} else if t.Backlog == 0 {
		return report{result, fmt.Sprintf("The target %s has no events to discard.\n", t.Name)}, nil
	} else if err := s.confirmDiscard(t); err != nil {
		return report{}, err
	}
	for before, more := "", true; more; more = before != "" {
		var page journal.Discarded
		if err := s.client.Operate(ctx, &page, "DiscardEvents", "Target", t.Name, "Before", before); err != nil {
			return report{}, fmt.Errorf("stopped after discarding at least %s; run the command again for the rest: %w", countEvents(result.Discarded), err)
		}
		result.Discarded, before = result.Discarded+int64(page.Events), page.Before
	}
	return report{result, fmt.Sprintf("Discarded %s of the target %s.\n", countEvents(result.Discarded), t.Name)}, nil
}

func (s *session) confirmDiscard(t *journal.Report) error {
	if s.target.yes {
		return nil
	}
	_, _ = fmt.Fprintf(s.Out, "The target %s has a backlog of %s, the oldest from %s ago.\n"+
		"It will never receive that backlog, including the events that are queued until you answer.\nProceed? [y/N] ",
		t.Name, countEvents(t.Backlog), age(time.Now(), t.Oldest))
	answer, err := bufio.NewReader(s.In).ReadString('\n')
	if slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return nil
	} else if err != nil {
		_, _ = fmt.Fprintln(s.Out)
	}
	return errors.New("not confirmed, so nothing has changed; --yes confirms in advance")
}

func (s *session) removeTarget(ctx context.Context, args []string) (report, error) {
	name := strings.ToLower(args[0])
	_, err := s.client.Call(ctx, "DeleteTarget", "Target", name)
	if iamapi.HasCode(err, "DeleteConflict") {
		err = fmt.Errorf(`the target %s has a backlog; wait until it is delivered, or run "apus target discard %[1]s"`, name)
	}
	return report{map[string]string{"Name": name}, fmt.Sprintf("Removed the target %s. Rules that still name it send it nothing.\n", name)}, err
}
