// Package containerdeleter implements swift-container-deleter, which queues some or all
// objects of a container for deletion by the object-expirer.
//
// Unlike Swift's tool, it works without /etc/swift/internal-client.conf.
package containerdeleter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/internalclient"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/web"
)

const help = `Usage: swift-container-deleter [options] ACCOUNT CONTAINER

Queues the objects of a container, or those selected by the options, for deletion
by the object-expirer. They stay in listings until it has deleted them. Objects
written after --timestamp are kept.

Options:
  -h, --help           show this help message and exit
  --config=FILE        internal client configuration
                       (default /etc/swift/internal-client.conf, if it exists)
  --request-tries=N    attempts per request (default 3)
  --prefix=TEXT        only objects whose names start with this prefix
  --marker=NAME        only objects after this name
  --end-marker=NAME    only objects before this name
  --timestamp=TIME     time of the deletion, such as 1500000000.00000 (default now)
`

const (
	name        = "container-deleter"
	defaultConf = "/etc/swift/internal-client.conf"
	// maxBatchSize is the number of objects queued per request.
	maxBatchSize = 10_000
	// reportEvery is the interval between progress messages.
	reportEvery = 10 * time.Second
)

// deletion describes the deletion requested on the command line.
type deletion struct {
	container swift.Path
	listing   internalclient.Listing
	at        swift.Timestamp
}

// Run runs swift-container-deleter.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	var d deletion
	f := pflag.NewFlagSet("swift-container-deleter", pflag.ContinueOnError)
	conf := f.String("config", defaultConf, "")
	tries := f.Int("request-tries", 3, "")
	at := f.String("timestamp", "", "")
	f.StringVar(&d.listing.Prefix, "prefix", "", "")
	f.StringVar(&d.listing.Marker, "marker", "", "")
	f.StringVar(&d.listing.EndMarker, "end-marker", "", "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	d.at = swift.TimestampOf(h.Clock.Now())
	if err := d.parseArgs(f.Args(), *at, *tries); err != nil {
		fmt.Fprintf(std.Err, "swift-container-deleter: error: %v\n", err)
		return tools.ExitUsage
	}
	file := std.Abs(*conf)
	if _, err := h.FS.Stat(file); errors.Is(err, fs.ErrNotExist) && !f.Changed("config") {
		file = ""
	}
	client, _, closeClient, err := daemon.CommandClient(ctx, h, file, name, *tries)
	if err == nil {
		defer closeClient(ctx)
		err = d.run(ctx, client, std.Out)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-container-deleter: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

func (d *deletion) parseArgs(args []string, at string, tries int) (err error) {
	if len(args) != 2 || args[0] == "" || args[1] == "" {
		return errors.New("ACCOUNT and CONTAINER are required; -h shows the options")
	}
	if d.container, err = swift.ParsePath("/" + args[0] + "/" + args[1]); err != nil || !d.container.IsContainer() {
		return fmt.Errorf("%q and %q are not a valid account and container; the names must not contain a slash", args[0], args[1])
	}
	if tries < 1 || tries > 100 {
		return fmt.Errorf("--request-tries is %d; it must be from 1 to 100", tries)
	}
	if at != "" {
		if d.at, err = swift.ParseTimestamp(at); err != nil {
			return fmt.Errorf("--timestamp is %q; it must be a Unix time such as 1500000000.00000", at)
		}
	}
	return nil
}

// run queues the objects, page by page.
func (d *deletion) run(ctx context.Context, client *internalclient.Client, out io.Writer) error {
	marked, last := 0, d.listing.Marker
	since := host.StartStopwatch()
	var tasks []expiry.Task
	flush := func() error {
		if len(tasks) == 0 {
			return nil
		}
		if err := d.queue(ctx, client, tasks); err != nil {
			return err
		}
		marked, tasks = marked+len(tasks), tasks[:0]
		return nil
	}
	var err error
	newest := last
	for o, listErr := range client.Objects(ctx, d.container.Account, d.container.Container, d.listing) {
		if err = listErr; err != nil {
			break
		}
		target := d.container
		target.Object = o.Name
		tasks, newest = append(tasks, expiry.AsyncDelete(target, d.at)), o.Name
		if len(tasks) < maxBatchSize {
			continue
		}
		if err = flush(); err != nil {
			break
		}
		if last = newest; since.Elapsed() > reportEvery {
			fmt.Fprintf(out, "Marked %d objects for deletion, through %s\n", marked, tools.Repr(last))
			since = host.StartStopwatch()
		}
	}
	if internalclient.Status(err) == http.StatusNotFound {
		err = nil // a missing container has nothing to delete
	}
	if err == nil {
		err = flush()
	}
	if err != nil {
		if marked > 0 {
			return fmt.Errorf("%w\n%d objects are marked for deletion; resume with --marker=%s", err, marked, tools.Repr(last))
		}
		return err
	}
	_, err = fmt.Fprintf(out, "Finished. Marked %d objects for deletion.\n", marked)
	return err
}

// queue adds tasks to the expirer's queue, in the container named after the second of the
// deletion.
func (d *deletion) queue(ctx context.Context, client *internalclient.Client, tasks []expiry.Task) error {
	text, err := json.Marshal(tasks)
	if err != nil {
		return err
	}
	req := internalclient.Request("UPDATE", swift.Path{
		Account: expiry.DefaultAccount, Container: strconv.FormatInt(d.at.Ticks()/swift.TicksPerSecond, 10),
	})
	req.Body, req.ContentLength = web.Bytes(string(text)), int64(len(text))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("X-Timestamp", d.at.Internal())
	req.Header.Set(swift.BackendStoragePolicyIndex, "0")
	req.Header.Set(swift.BackendAllowPrivateMethods, "True")
	_, err = client.Send(ctx, req, nil)
	return err
}
