// Package partitionpower implements "apus partition-power". It reports the progress of a partition
// power increase on every device, and whether the next step is safe. It uses only requests that
// Python Swift's object servers answer too.
//
// # What counts as done
//
//   - A device is done only if the node's last relinker run completed it without errors, for this
//     step and with this ring file. Each run replaces the node's report, so after a run with
//     --device or --policy, run the relinker once more without them. That run skips the finished
//     partitions.
//   - Swift's relinker does not record the ring. Its run counts only if it began after the ring
//     file on your machine was written. If an earlier increase was cancelled without a cleanup,
//     delete relink.objects[-N].json from the devices of Python nodes, whose relinker would trust
//     it.
//
// Recon cannot reveal three mistakes, which the report lists as "Not checked":
//
//   - A node began to relink before every proxy had the prepared ring. Objects written meanwhile
//     lack their new link, and a Python object server does not find them after step 3.
//   - A node began to clean up before every proxy had the increased ring. Objects written meanwhile
//     can stay in their old partition, and get 404 after step 5.
//   - Swift's relinker cleaned up after a cancellation on a device that still had the state file of
//     an earlier, completed increase. It then skips the partitions listed there.
package partitionpower

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/relinker"
	"apus/impl/tools"
)

const help = `Usage: apus partition-power [options] [DIR]

Reports the stage of a partition power increase on every device, the next step, and whether that
step is safe now. DIR contains swift.conf and the newest rings (default /etc/swift). The object
servers need recon in their pipeline. The command changes nothing.

Exit status:
  0  the next step is a ring builder command, and it is safe
  3  the next step is to run the relinker or to wait for it, and that is safe
  1  the next step is not safe
  2  the check could not be run

Options:
  -h, --help           show this help message and exit
  --policy=POLICY      report this policy, by name or index; may be repeated. The default is the
                       policies with an increase in progress, or all if there is none
  --proxy=HOST:PORT    check the ring of this proxy, which needs recon in its pipeline; repeat the
                       option for every proxy
  --proxies-checked    state that all proxies have had the ring for at least 15 seconds. An
                       increase in progress needs this option or --proxy
  --reload-wait=TIME   before the relinker is declared safe, check again after this time, in which
                       the servers load the ring file (default 16s)
  -j, --json           print JSON
`

// Exit codes.
const (
	exitSafe     = 0
	exitUnsafe   = 1
	exitError    = 2
	exitRelinker = 3
)

type options struct {
	dir               string
	policies, proxies []string
	proxiesChecked    bool
	reloadWait        time.Duration
}

// Run runs "apus partition-power".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	o := options{dir: "/etc/swift"}
	f := pflag.NewFlagSet("apus partition-power", pflag.ContinueOnError)
	f.StringArrayVar(&o.policies, "policy", nil, "")
	f.StringArrayVar(&o.proxies, "proxy", nil, "")
	f.BoolVar(&o.proxiesChecked, "proxies-checked", false, "")
	f.DurationVar(&o.reloadWait, "reload-wait", 16*time.Second, "")
	asJSON := f.BoolP("json", "j", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	var reports []report
	err := o.parse(f.Args(), std)
	if err == nil {
		reports, err = o.check(ctx, h, std.Err)
	}
	if err == nil && *asJSON {
		e := json.NewEncoder(std.Out)
		e.SetIndent("", "  ")
		err = e.Encode(map[string]any{"policies": reports})
	} else if err == nil {
		err = printReports(std.Out, reports)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "apus partition-power: %v\n", err)
		return exitError
	}
	return exitCode(reports)
}

func (o *options) parse(args []string, std tools.Std) error {
	if len(args) > 1 {
		return fmt.Errorf("the arguments are %q; give at most one directory", args)
	}
	if len(args) == 1 {
		o.dir = std.Abs(args[0])
	}
	for _, addr := range o.proxies {
		if _, port, err := net.SplitHostPort(addr); err != nil || port == "" || port[0] == '/' {
			return fmt.Errorf("--proxy is %q; it must be HOST:PORT", addr)
		}
	}
	if o.reloadWait < 0 {
		return errors.New("--reload-wait must not be negative")
	}
	return nil
}

func exitCode(reports []report) int {
	switch {
	case slices.ContainsFunc(reports, func(r report) bool { return !r.Safe }):
		return exitUnsafe
	case slices.ContainsFunc(reports, report.needsRelinker):
		return exitRelinker
	}
	return exitSafe
}

// check evaluates the selected policies. Recon shows a node's ring file, which its servers load
// some seconds later, so the relinker is safe only once the files have been in place for that long.
func (o *options) check(ctx context.Context, h *host.Host, notes io.Writer) ([]report, error) {
	rings, err := o.loadRings(h)
	if err != nil {
		return nil, err
	}
	first := o.evaluateAll(ctx, h, rings)
	if o.reloadWait == 0 || !slices.ContainsFunc(first, func(r report) bool { return r.Safe && r.needsRelinker() }) {
		return first, ctx.Err()
	}
	fmt.Fprintf(notes, "All nodes have the ring file. Checking again in %v, when the servers have loaded it.\n", o.reloadWait)
	if err := host.Sleep(ctx, o.reloadWait); err != nil {
		return nil, err
	}
	second := o.evaluateAll(ctx, h, rings)
	for i := range second {
		if !first[i].Safe {
			second[i] = first[i]
		}
	}
	return second, ctx.Err()
}

func (o *options) evaluateAll(ctx context.Context, h *host.Host, rings []*relinker.RingFile) (reports []report) {
	nodes := queryNodes(ctx, h, rings, o.proxies)
	for _, rg := range rings {
		reports = append(reports, o.evaluate(rg, nodes))
	}
	return reports
}

// loadRings returns the rings of the selected policies.
func (o *options) loadRings(h *host.Host) ([]*relinker.RingFile, error) {
	file, err := config.Load(h.FS, path.Join(o.dir, "swift.conf"))
	if err != nil {
		return nil, err
	}
	sw, err := config.ReadSwift(file)
	if err == nil {
		_, err = nodetls.Attach(h, sw.NodeTLS)
	}
	if err != nil {
		return nil, err
	}
	policies, err := tools.Policies(sw.Policies, o.policies)
	if err != nil {
		return nil, err
	}
	if len(policies) == 0 {
		policies = sw.Policies.All()
	}
	var all, increasing []*relinker.RingFile
	for _, p := range policies {
		rg, err := relinker.LoadRing(h.FS, o.dir, p)
		if err != nil {
			return nil, err
		}
		if all = append(all, rg); relinker.StepFor(rg.Ring) != "" {
			increasing = append(increasing, rg)
		}
	}
	if len(o.policies) == 0 && len(increasing) > 0 {
		return increasing, nil
	}
	return all, nil
}

func printReports(out io.Writer, reports []report) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, r := range reports {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "Policy %d (%s): partition power %d, %s\n", r.Index, r.Name, r.PartPower, r.describeStage())
		for _, d := range r.Devices {
			if d.Detail != "" {
				d.Stage += ": " + stage(d.Detail)
			}
			fmt.Fprintf(w, "  %s/%s\t%s\n", d.Node, d.Device, d.Stage)
		}
		fmt.Fprintf(w, "Next step: %s\n", r.Instruction)
		if r.Safe {
			fmt.Fprintln(w, "It is safe now.")
			for _, u := range r.Unverified {
				fmt.Fprintf(w, "Not checked: %s.\n", u)
			}
			continue
		}
		fmt.Fprintln(w, "It is NOT safe:")
		for _, p := range r.Problems {
			fmt.Fprintf(w, "  %s\n", p)
		}
	}
	return w.Flush()
}
