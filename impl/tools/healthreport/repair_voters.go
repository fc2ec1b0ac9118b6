package healthreport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/storage/health"
	"apus/impl/tools"
)

const repairHelp = `Usage: apus repair-voters [options] [DIR]

Gives new voters to the partitions that "apus health" reports as having lost their quorum, or as
having voters that cannot follow the ring. DIR contains swift.conf and the rings (default
/etc/swift). Run it on any machine that can reach the storage nodes, while their servers and
replicators are running. Clients need not stop.

It refuses unless all devices of the ring respond and have the same ring, and only the primaries
of a partition hold its data. The primaries then vote again once their replicators have sent
each other all their data, so every write that any device still has is kept. Until then the
partition's strongly consistent requests and conditional writes get 503. The replicators finish
a repair that has begun, so the command may be interrupted, and run again.

The exit status is 0 if no partition needs a repair any more, or if --dry-run would repair all
that do; 1 if a repair was refused or has not finished; and 2 if the command could not be run.

Options:
  -h, --help            show this help message and exit
  -n, --dry-run         only show what would be repaired or refused
  -r RING, --ring=RING  only this ring: container, object, object-1, ...
  -p LIST, --partitions=LIST
                        with --ring: replace the voters of these partitions, even if they work
  --all                 replace the voters of all partitions, even if they work. Use it after
                        Python Swift has served a device
  --forget-losses       with --partitions: stop waiting for quarantined versions that no device
                        has any more. Their objects then read as the newest remaining version
  --removed-are-gone    assume that devices that were removed from the ring never run again
  -w DURATION, --wait=DURATION
                        how long to wait for the replicators (default 2h; 0 does not wait)
`

// repairOptions are the options of "apus repair-voters".
type repairOptions struct {
	dir, ring                                 string
	partitions                                []uint
	dryRun, all, forgetLosses, removedAreGone bool
	wait                                      time.Duration
}

func parseRepairOptions(args []string, std tools.Std) (o repairOptions, err error) {
	f := pflag.NewFlagSet("repair-voters", pflag.ContinueOnError)
	f.BoolVarP(&o.dryRun, "dry-run", "n", false, "")
	f.StringVarP(&o.ring, "ring", "r", "", "")
	f.UintSliceVarP(&o.partitions, "partitions", "p", nil, "")
	f.BoolVar(&o.all, "all", false, "")
	f.BoolVar(&o.forgetLosses, "forget-losses", false, "")
	f.BoolVar(&o.removedAreGone, "removed-are-gone", false, "")
	wait := f.StringP("wait", "w", "2h", "")
	switch err = tools.ParseOptions(f, args); {
	case err != nil:
	case f.NArg() > 1:
		err = fmt.Errorf("unexpected argument %q; give at most one directory", f.Arg(1))
	case len(o.partitions) > 0 && (o.ring == "" || o.all):
		err = errors.New("--partitions requires --ring, and excludes --all")
	case o.forgetLosses && len(o.partitions) == 0:
		err = errors.New("--forget-losses requires --partitions")
	case *wait != "0":
		o.wait, err = parseDuration("--wait", *wait)
	}
	if o.dir = "/etc/swift"; f.NArg() > 0 {
		o.dir = std.Abs(f.Arg(0))
	}
	return o, err
}

// RepairVoters runs "apus repair-voters".
func RepairVoters(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	o, err := parseRepairOptions(args, std)
	if errors.Is(err, pflag.ErrHelp) {
		fmt.Fprint(std.Out, repairHelp)
		return exitHealthy
	}
	var repairs []*repair
	if err == nil {
		repairs, err = newRepairs(h, o, std.Out)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "apus repair-voters: %v\n", err)
		return exitError
	}
	for _, r := range repairs {
		r.run(ctx)
	}
	refused := slices.ContainsFunc(repairs, func(r *repair) bool { return len(r.refused) > 0 })
	switch pending := slices.ContainsFunc(repairs, func(r *repair) bool { return len(r.pending) > 0 }); {
	case pending && !o.dryRun && !awaitRepairs(ctx, repairs, o.wait, std.Out), refused:
		return exitNotHealthy
	case !pending:
		fmt.Fprintln(std.Out, "No partition needs a repair of its voters.")
	}
	return exitHealthy
}

// newRepairs returns a repair for each ring that the options select.
func newRepairs(h *host.Host, o repairOptions, out io.Writer) (repairs []*repair, err error) {
	c, err := load(h, o.dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, r := range c.Rings {
		voting := c.Voting(&r)
		if voting == health.NoVoting {
			continue
		}
		if names = append(names, r.Name); o.ring != "" && o.ring != r.Name {
			continue
		}
		if len(o.partitions) > 0 && slices.Max(o.partitions) >= uint(r.Ring.Partitions()) {
			return nil, fmt.Errorf("the %s ring has no partition %d; the last is %d", r.Name, slices.Max(o.partitions), r.Ring.Partitions()-1)
		}
		repairs = append(repairs, &repair{repairOptions: o, host: h, out: out, status: r, voting: voting})
	}
	if o.ring != "" && len(repairs) == 0 {
		return nil, fmt.Errorf("--ring %q is not a ring with voters; those are %v", o.ring, names)
	}
	return repairs, nil
}

// awaitRepairs waits until the replicators have completed the repairs, and reports whether they have.
func awaitRepairs(ctx context.Context, repairs []*repair, timeout time.Duration, out io.Writer) bool {
	fmt.Fprintln(out, "Waiting for a pass of the replicators on all primaries. To hasten it, run them with --once --partitions.")
	_, done, _ := waitHealthy(ctx, timeout, func() ([]*result, bool, error) { // an interruption leaves done false
		done := true
		for _, r := range repairs {
			done = r.poll(ctx) && done
		}
		return nil, done, nil
	})
	if done {
		verdict := "Repaired. All primaries of these partitions vote."
		if slices.ContainsFunc(repairs, func(r *repair) bool { return len(r.refused) > 0 }) {
			verdict = "Not finished: only the partitions that were not refused vote again. Run the command again for the others."
		}
		fmt.Fprintln(out, verdict)
		return true
	}
	for _, r := range repairs {
		r.print("still waiting for", r.pending, `the replicators continue, and log "cannot yet catch up a new voter" if they fail; "apus health" shows the progress`)
	}
	return false
}
