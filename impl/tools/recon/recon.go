// Package recon implements swift-recon, which queries the recon filter of the storage nodes in
// the rings and prints aggregated statistics. Scripts parse the output, so it matches Swift's
// tool.
//
// All requests of a run are issued up front and concurrently, and the results are printed in
// address order. An unresponsive node therefore costs one timeout per run, not one per check.
package recon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/tools"
)

const separator = "==============================================================================="

// Server types, in the order in which they are checked.
const (
	accounts   = "account"
	containers = "container"
	objects    = "object"
)

// run holds the state of one invocation, which checks each server type in turn.
type run struct {
	host  *host.Host
	out   io.Writer
	opts  *options
	dir   string // the ring directory
	kind  string // server type
	nodes []node
}

// node is the address of a server.
type node struct {
	ip   string
	port int
}

func (n node) String() string { return n.ip + ":" + strconv.Itoa(n.port) }

func compare(a, b node) int {
	if c := strings.Compare(a.ip, b.ip); c != 0 {
		return c
	}
	return a.port - b.port
}

// Run runs swift-recon.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	fmt.Fprintln(std.Out, separator)
	opts, err := parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp), err == nil && (len(args) == 0 || len(opts.kinds) > len(serverTypes)):
		fmt.Fprint(std.Out, help)
		return 0
	case err != nil:
		fmt.Fprintf(std.Err, "%s\nswift-recon: error: %v\n", usage, err)
		return 2
	}
	kinds := []string{objects}
	if len(opts.kinds) > 0 {
		kinds = slices.DeleteFunc(slices.Clone(serverTypes), func(k string) bool { return !slices.Contains(opts.kinds, k) })
	}
	if slices.ContainsFunc(opts.kinds, func(k string) bool { return !slices.Contains(serverTypes, k) }) {
		fmt.Fprint(std.Out, "Invalid Server Type\n", help)
		return 1
	}
	r := &run{host: h, out: std.Out, opts: opts, dir: std.Abs(opts.dir)}
	if err := nodetls.AttachDir(h, r.dir); err != nil {
		fmt.Fprintf(std.Err, "swift-recon: %v\n", err)
		return 1
	}
	for _, r.kind = range kinds {
		names, err := r.ringNames()
		if err == nil && len(names) == 0 {
			fmt.Fprintf(std.Out, "Invalid Storage Policy: %s\n%s", opts.policy, help)
			return 0
		}
		if err == nil {
			err = r.findNodes(names)
		}
		if err == nil {
			err = r.check(ctx)
		}
		if err != nil {
			fmt.Fprintf(std.Err, "swift-recon: %v\n", err)
			return 1
		}
	}
	return 0
}

// ringNames returns the rings of the server type. For objects these are the rings of all
// policies, unless one was selected.
func (r *run) ringNames() (names []string, err error) {
	if r.kind != objects {
		return []string{r.kind}, nil
	}
	policies := policy.Default()
	file, err := config.Load(r.host.FS, path.Join(r.dir, "swift.conf"))
	if err == nil {
		var conf *config.Swift
		if conf, err = config.ReadSwift(file); err == nil {
			policies = conf.Policies
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a machine may have only the rings
		return nil, err
	}
	index, err := strconv.Atoi(r.opts.policy)
	for _, p := range policies.All() {
		if r.opts.policy == "" || policies.ByName(r.opts.policy) == p || err == nil && p.Index == index {
			names = append(names, p.RingName())
		}
	}
	return names, nil
}

// findNodes finds the servers in the given rings, restricted to the selected region and zone.
func (r *run) findNodes(rings []string) error {
	r.nodes = nil
	for _, name := range rings {
		rng, err := ring.Load(r.host.FS, path.Join(r.dir, name+".ring.gz"))
		if err != nil {
			return err
		}
		for _, d := range rng.Devices() {
			if r.opts.region.matches(d.Region) && r.opts.zone.matches(d.Zone) {
				r.nodes = append(r.nodes, node{d.IP, d.Port})
			}
		}
	}
	slices.SortFunc(r.nodes, compare)
	r.nodes = slices.Compact(r.nodes)
	return nil
}

// check runs the selected checks.
func (r *run) check(ctx context.Context) error {
	r.printf("--> Starting reconnaissance on %d hosts (%s)\n%s\n", len(r.nodes), r.kind, separator)
	s := newScout(r.host, r.opts.timeout)
	defer s.close()
	todo := r.plan()
	queries := make([][]*query, len(todo))
	for i, c := range todo {
		if c.resource != nil {
			queries[i] = s.add(r.newQueries(c))
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer s.start(ctx)()
	defer cancel()
	for i, c := range todo {
		if err := c.show(r, queries[i]); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) printf(format string, args ...any) { fmt.Fprintf(r.out, format, args...) }

// begin prints the heading of a check, with the current time.
func (r *run) begin(format string, args ...any) {
	r.printf("[%s] %s\n", date(r.host.Clock.Now()), fmt.Sprintf(format, args...))
}

func (r *run) end() error {
	r.printf("%s\n", separator)
	return nil
}
