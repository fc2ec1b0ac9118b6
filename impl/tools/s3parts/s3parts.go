// Package s3parts implements "apus s3-parts", which reports unreferenced parts of S3 multipart
// uploads and optionally deletes them.
package s3parts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/multipart"
	"apus/impl/multipart/collector"
	"apus/impl/tools"
	"apus/impl/versioning"
)

const help = `Usage: apus s3-parts [options] ACCOUNT [BUCKET]

Reports the parts of S3 multipart uploads that are no longer open and that no
object or version in the account refers to. Earlier releases and Python Swift
leave such parts when an object is overwritten, and the object-expirer does not
delete those by itself. Every static large object in the account is read.

Options:
  -h, --help        show this help message and exit
  --config=FILE     internal client configuration
                    (default /etc/swift/internal-client.conf, if it exists)
  --remove          wait, check again, and delete the parts that both checks found
  --synced          also delete parts in containers that have a sync key. Make sure
                    that no manifest is waiting to be synced, and that no destination needs them
  --grace=DURATION  how long --remove waits (default 1m). It should exceed a pass of the
                    replicators and updaters if nodes have been down recently
`

const (
	name        = "s3-parts"
	defaultConf = "/etc/swift/internal-client.conf"
)

// command holds the parsed command line.
type command struct {
	account, bucket string
	remove, synced  bool
	grace           time.Duration
}

// Run runs "apus s3-parts".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	var c command
	f := pflag.NewFlagSet(name, pflag.ContinueOnError)
	conf := f.String("config", defaultConf, "")
	f.BoolVar(&c.remove, "remove", false, "")
	f.BoolVar(&c.synced, "synced", false, "")
	f.DurationVar(&c.grace, "grace", time.Minute, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	if c.account, c.bucket = f.Arg(0), f.Arg(1); c.account == "" || f.NArg() > 2 || strings.Contains(c.account+c.bucket, "/") || c.grace < 0 {
		fmt.Fprintln(std.Err, "apus s3-parts: error: give an ACCOUNT, at most one BUCKET, and no negative --grace; -h shows the options")
		return tools.ExitUsage
	}
	file := std.Abs(*conf)
	if _, err := h.FS.Stat(file); errors.Is(err, fs.ErrNotExist) && !f.Changed("config") {
		file = ""
	}
	client, policies, closeClient, err := daemon.CommandClient(ctx, h, file, name, 1)
	if err == nil {
		defer closeClient(ctx)
		store := collector.NewStore(client, h.Clock, policies)
		store.FinishWrites = versioning.Finisher(store.Proxy, policies, h.Clock)
		err = c.run(ctx, store, std.Out)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "apus s3-parts: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

func (c *command) run(ctx context.Context, store *multipart.Store, out io.Writer) error {
	first, err := collector.Audit(ctx, store, c.account, c.bucket)
	if err != nil {
		return err
	}
	var total collector.Freed
	for _, o := range first {
		var bytes int64
		for _, p := range o.Parts {
			bytes += p.Bytes
		}
		fmt.Fprintf(out, "%q upload %s: %d parts, %d bytes\n", o.Bucket+"/"+o.Key, o.ID, len(o.Parts), bytes)
		total.Parts, total.Bytes = total.Parts+len(o.Parts), total.Bytes+bytes
	}
	fmt.Fprintf(out, "%d orphaned parts of %d uploads, %d bytes\n", total.Parts, len(first), total.Bytes)
	if !c.remove {
		return nil
	}
	if first = c.removable(first, out); len(first) == 0 {
		return nil
	}
	fmt.Fprintf(out, "Checking again in %v\n", c.grace)
	if err := host.Sleep(ctx, c.grace); err != nil {
		return err
	}
	second, err := collector.Audit(ctx, store, c.account, c.bucket)
	if err != nil {
		return err
	}
	freed, err := collector.RemoveOrphans(ctx, store, first, second)
	fmt.Fprintf(out, "Deleted %d parts, %d bytes\n", freed.Parts, freed.Bytes)
	return err
}

// removable returns the orphans that the options permit to delete, and reports the others.
func (c *command) removable(all []collector.Orphans, out io.Writer) []collector.Orphans {
	rest := slices.DeleteFunc(slices.Clone(all), func(o collector.Orphans) bool { return o.Synced && !c.synced })
	if len(rest) < len(all) {
		fmt.Fprintf(out, "Keeping the parts of %d uploads in containers with a sync key; --synced deletes them too\n", len(all)-len(rest))
	}
	return rest
}
