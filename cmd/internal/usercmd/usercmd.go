// Package usercmd implements the commands that are clients of a proxy: "apus user", "apus key", "apus target", "apus apply" and others.
package usercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

// Environment is what the commands know of their process.
type Environment struct {
	Getenv func(name string) string
	// Local returns this machine's proxy. Its endpoint is empty if the machine is in no managed cluster.
	Local func() (Proxy, error)
	In    io.Reader // for confirmations
	Out   io.Writer
	// Terminal shows progress. It is nil if there is none.
	Terminal io.Writer
}

// Proxy is the proxy of a machine in a managed cluster.
type Proxy struct {
	Endpoint string
	// Keys are those of the cluster's first user.
	Keys iamapi.Credentials
	// Certificate is the one in its configuration, in DER, or nil.
	Certificate []byte
}

// UsageError is an error in the command line or the environment.
type UsageError struct{ error }

func usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// session is one run of a command.
type session struct {
	Environment
	client iamclient.Client
	json   bool

	policies, buckets, files []string
	readOnly                 bool
	bucket, expires          string
	target                   targetOptions
	apply                    applyOptions
}

// report is the result of a command: a value for --json, and a text whose columns are separated by tabs.
type report struct {
	value any
	text  string
}

type action func(s *session, ctx context.Context, args []string) (report, error)

const connectionHelp = `The endpoint is --endpoint, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL. The credentials are AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, and AWS_CA_BUNDLE names a file of CA certificates.
Without an endpoint, a machine of a managed cluster uses its own proxy and, by default, the user admin.`

// Commands returns the commands "user", "key", "target", "import", "replication", "apply" and "export".
func Commands(env Environment) []*cobra.Command {
	s := &session{Environment: env}
	user := group("user", "Manage users, their rights, accounts and quotas",
		s.command("add NAME", "Create a user, and print its access key and secret", (*session).addUser, s.rightsFlags, s.expiresFlag),
		s.command("list", "List the users", (*session).listUsers),
		s.command("show NAME", "Show a user's rights and keys", (*session).showUser),
		s.command("disable NAME", "Refuse a user's keys and sessions", change("UpdateUser", "Disabled", "UserName", "Status", iamapi.Inactive)),
		s.command("enable NAME", "Accept a disabled user again", change("UpdateUser", "Enabled", "UserName", "Status", iamapi.Active)),
		s.command("delete NAME", "Delete a user and its keys, but no objects", change("DeleteUser", "Deleted", "UserName", "Force", "true")),
		s.command("grant NAME", "Give a user policies or buckets", (*session).grant, s.rightsFlags, s.fileFlag),
		s.command("revoke NAME", "Take policies or buckets from a user", (*session).revoke, s.policyFlags, s.fileFlag),
		s.command("usage", "Show the account's usage and quota", (*session).usage),
		s.command("quota SIZE|none", "Limit the bytes in the account, or in a bucket", (*session).quota, s.bucketFlag),
		group("account", "Manage accounts, as a reseller administrator",
			s.command("create ACCOUNT", "Create an account, and print the access key and secret of its user root", (*session).createAccount),
			s.command("list", "List the accounts with their usage", (*session).listAccounts),
			s.command("disable ACCOUNT", "Refuse an account's IAM users", change("UpdateAccount", "Disabled", "Account", "Status", iamapi.Inactive)),
			s.command("enable ACCOUNT", "Accept a disabled account again", change("UpdateAccount", "Enabled", "Account", "Status", iamapi.Active)),
			s.command("delete ACCOUNT", "Delete an account without buckets, and its users", change("DeleteAccount", "Deleted", "Account"))))
	user.Example = "  apus user add backup --bucket backups --expires 90d\n  apus user grant backup --bucket logs/2026/ --read-only\n  apus user quota 500GiB"
	key := group("key", "Manage the access keys of users",
		s.command("create USER", "Create an access key, and print its secret", (*session).createKey, s.expiresFlag),
		s.command("list [USER]", "List the access keys of a user, or of all", (*session).listKeys),
		s.command("disable USER KEY", "Refuse an access key", changeKey("UpdateAccessKey", "Disabled", iamapi.Inactive)),
		s.command("enable USER KEY", "Accept a disabled access key again", changeKey("UpdateAccessKey", "Enabled", iamapi.Active)),
		s.command("delete USER KEY", "Delete an access key", changeKey("DeleteAccessKey", "Deleted", "")))
	all := []*cobra.Command{user, key, s.targetCommand(), s.importCommand(), s.replicationCommand(), s.applyCommand(), s.exportCommand()}
	for _, c := range all {
		c.Long = cmp.Or(c.Long, c.Short+".\n\n") + connectionHelp
		c.PersistentFlags().StringVar(&s.client.Endpoint, "endpoint", "", "`URL` of a proxy")
		c.PersistentFlags().BoolVar(&s.json, "json", false, "print the result as JSON")
	}
	for _, c := range []*cobra.Command{user, key} {
		c.PersistentFlags().StringVar(&s.client.Account, "account", "", "act in another `ACCOUNT`, as a reseller administrator")
	}
	return all
}

func (s *session) policyFlags(f *pflag.FlagSet) {
	f.StringArrayVar(&s.policies, "policy", nil, "read-only, read-write, admin, or the `NAME` of a policy; repeatable")
	f.StringArrayVar(&s.buckets, "bucket", nil, "the objects in `BUCKET[/PREFIX]`; repeatable")
}

func (s *session) rightsFlags(f *pflag.FlagSet) {
	s.policyFlags(f)
	f.BoolVar(&s.readOnly, "read-only", false, "allow only reading in each --bucket")
}

func (s *session) fileFlag(f *pflag.FlagSet) {
	f.StringArrayVar(&s.files, "file", nil, "the policy in a JSON `FILE`, whose name without the extension is the policy's; repeatable")
}

func (s *session) expiresFlag(f *pflag.FlagSet) {
	f.StringVar(&s.expires, "expires", "", "`TIME` at which the key expires: a duration such as 90d or 12h, a date in UTC, or an RFC 3339 time")
}

func (s *session) bucketFlag(f *pflag.FlagSet) {
	f.StringVar(&s.bucket, "bucket", "", "limit this `BUCKET` instead of the account")
}

func group(name, short string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: name, Short: short, Args: cobra.ArbitraryArgs, RunE: func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		var names []string
		for _, sub := range commands {
			names = append(names, sub.Name())
		}
		return usagef("%s has no command %q; use one of %s", c.CommandPath(), args[0], strings.Join(names, ", "))
	}}
	c.AddCommand(commands...)
	return c
}

func (s *session) command(use, short string, run action, flags ...func(*pflag.FlagSet)) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Args: checkArgs, RunE: func(c *cobra.Command, args []string) error {
		if err := cmp.Or(s.checkFlags(), s.connect()); err != nil {
			return err
		}
		defer s.client.HTTP.CloseIdleConnections()
		r, err := run(s, c.Context(), args)
		if err != nil {
			return s.explain(err)
		}
		return s.print(r)
	}}
	for _, add := range flags {
		add(c.Flags())
	}
	return c
}

// checkArgs compares the operands with the command's synopsis. It refuses empty values, which an unset shell variable
// produces, because IAM takes a missing user or account as the caller's own.
func checkArgs(c *cobra.Command, args []string) (err error) {
	operands := strings.Fields(c.Use)[1:]
	if len(args) > len(operands) || len(args) < len(operands)-strings.Count(c.Use, "[") {
		return usagef("wrong number of arguments (%d); usage: %s", len(args), c.UseLine())
	} else if i := slices.Index(args, ""); i >= 0 {
		return usagef("%s is empty; usage: %s", operands[i], c.UseLine())
	} else if c.Parent().Name() == "account" && c.Flags().Changed("account") {
		return usagef("--account does not apply here; usage: %s", c.UseLine())
	}
	c.Flags().Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); f.Value.String() == "" || ok && slices.Contains(list.GetSlice(), "") {
			err = usagef("--%s is empty; give it a value, or omit it", f.Name)
		}
	})
	return err
}

func (s *session) print(r report) error {
	if s.json {
		e := json.NewEncoder(s.Out)
		e.SetIndent("", "  ")
		return e.Encode(r.value)
	}
	t := tabwriter.NewWriter(s.Out, 0, 8, 2, ' ', 0)
	_, err := io.WriteString(t, r.text)
	return errors.Join(err, t.Flush())
}

// row returns a line of a table. It replaces control characters, on which tabwriter would act.
func row(cells ...string) string {
	for i, cell := range cells {
		cells[i] = cmp.Or(strings.Map(func(r rune) rune {
			if unicode.IsControl(r) {
				return '?'
			}
			return r
		}, cell), "-")
	}
	return strings.Join(cells, "\t") + "\n"
}
