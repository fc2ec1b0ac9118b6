// Package reconcilerenqueue implements swift-reconciler-enqueue, which queues an object for
// the container-reconciler to move into the storage policy of its container.
package reconcilerenqueue

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
)

const help = `Usage: swift-reconciler-enqueue POLICY_INDEX /ACCOUNT/CONTAINER/OBJECT TIMESTAMP [options]

Queues an object that is in a different storage policy than its container for the
container-reconciler. POLICY_INDEX is the policy that holds the object now, and
TIMESTAMP is the timestamp of its file there, for example 1500000000.00000.
Prints the name of the queue container.

Options:
  -h, --help        show this help message and exit
  -X OP, --op=OP    PUT (default), or DELETE if the file is a tombstone
  -f, --force       queue the object even if the reconciler has already processed it
`

const swiftDir = "/etc/swift"

// Timeouts for requests to container servers.
const (
	connTimeout = 5 * time.Second
	nodeTimeout = 15 * time.Second
)

// request holds the command-line options.
type request struct {
	op    string
	force bool
}

// Run runs swift-reconciler-enqueue.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	var q request
	f := pflag.NewFlagSet("swift-reconciler-enqueue", pflag.ContinueOnError)
	f.StringVarP(&q.op, "op", "X", "PUT", "")
	f.BoolVarP(&q.force, "force", "f", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	if q.op != "PUT" && q.op != "DELETE" {
		fmt.Fprintf(std.Err, "swift-reconciler-enqueue: error: --op is %q; it must be PUT or DELETE\n", q.op)
		return tools.ExitUsage
	}
	if f.NArg() != 3 {
		fmt.Fprint(std.Out, help)
		return tools.ExitOK
	}
	queue, err := q.run(ctx, h, f.Args())
	if err != nil {
		fmt.Fprintf(std.Err, "ERROR: %v\n", err)
		return tools.ExitError
	}
	fmt.Fprintln(std.Out, queue)
	return tools.ExitOK
}

// run puts the object into the queue and returns the queue's container.
func (q *request) run(ctx context.Context, h *host.Host, args []string) (string, error) {
	file, err := config.Load(h.FS, path.Join(swiftDir, "swift.conf"))
	if err != nil {
		return "", err
	}
	conf, err := config.ReadSwift(file)
	if err == nil {
		_, err = nodetls.Attach(h, conf.NodeTLS)
	}
	if err != nil {
		return "", err
	}
	containers, err := ring.Load(h.FS, path.Join(swiftDir, "container.ring.gz"))
	if err != nil {
		return "", err
	}
	queue, row, err := q.row(conf, args)
	if err != nil {
		return "", err
	}
	recorded := row.CreatedAt
	if q.force {
		recorded = swift.TimestampOf(h.Clock.Now()).Internal()
	}
	entry := swift.Path{Account: misplaced.Account, Container: queue}
	part := containers.Partition(conf.Hasher.Hash(entry))
	entry.Object = row.Name
	header := http.Header{
		"X-Size": {"0"}, "X-Etag": {row.ETag}, "X-Content-Type": {row.ContentType}, "X-Timestamp": {recorded},
		swift.BackendAllowReservedNames: {"true"}, swift.BackendUseReplicationNetwork: {"true"},
		"User-Agent": {"swift-reconciler-enqueue " + strconv.Itoa(h.PID)},
	}
	return queue, put(ctx, h.NodeNet(), containers.Primaries(part), part, entry, header)
}

// row returns the queue container and the row to add to it.
func (q *request) row(conf *config.Swift, args []string) (string, broker.Object, error) {
	fail := func(err error) (string, broker.Object, error) { return "", broker.Object{}, err }
	index, err := strconv.Atoi(strings.TrimSpace(args[0]))
	if args[0] == "" {
		index, err = 0, nil
	}
	if err != nil || conf.Policies.ByIndex(index) == nil {
		return fail(fmt.Errorf("invalid storage policy index %q; it must match a [storage-policy:N] section in swift.conf", args[0]))
	}
	p, err := swift.ParsePath(args[1])
	if err != nil || !p.IsObject() {
		return fail(fmt.Errorf("%q is not an object path; expected /ACCOUNT/CONTAINER/OBJECT", args[1]))
	}
	at, err := swift.ParseTimestamp(args[2])
	if err != nil {
		return fail(fmt.Errorf("%q is not a timestamp; use the one in the object's file name, such as 1500000000.00000", args[2]))
	}
	return misplaced.Row(p.Account, p.Container, broker.Object{
		Name: p.Object, CreatedAt: at.Internal(), Policy: index, Deleted: q.op == "DELETE",
	})
}

// put sends the row to all container servers, and fails unless a majority accepts it.
func put(ctx context.Context, net host.Net, nodes []*ring.Device, part uint32, row swift.Path, header http.Header) error {
	client := backend.New(net, backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout})
	defer client.Close()
	results := make(chan error, len(nodes))
	for _, node := range nodes {
		go func() {
			resp, err := client.Do(ctx, &backend.Request{
				Method: http.MethodPut, Addr: node.ReplicationAddr(), Header: header,
				Path: fmt.Sprintf("/%s/%d%s", node.Device, part, row),
			})
			if err == nil {
				resp.Discard()
				if !resp.OK() {
					err = fmt.Errorf("status %d", resp.Status)
				}
			}
			if err != nil {
				err = fmt.Errorf("%s/%s: %w", node.ReplicationAddr(), node.Device, err)
			}
			results <- err
		}()
	}
	var errs []error
	for range nodes {
		if err := <-results; err != nil {
			errs = append(errs, err)
		}
	}
	if accepted := len(nodes) - len(errs); accepted < swift.Majority(len(nodes)) {
		return fmt.Errorf("unable to enqueue: only %d of %d container servers accepted the entry, which is not a majority; retry when they are available\n%w",
			accepted, len(nodes), errors.Join(errs...))
	}
	return nil
}
