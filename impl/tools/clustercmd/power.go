package clustercmd

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
)

func (s *session) powerCommand(f *pflag.FlagSet) action {
	policy := f.String("policy", "", "name of the storage policy (default: the default policy)")
	c := s.riskOptions(f)
	return func(ctx context.Context, args []string) error {
		power, err := strconv.Atoi(args[0])
		if err != nil {
			return usagef("the partition power %q is not a whole number; use for example 13", args[0])
		}
		if *policy != "" { // for the history
			args = append(args, "--policy", *policy)
		}
		explained := false // the edit is repeated after a conflict
		return c.change("set-partition-power", func(_ context.Context, v view, _ []string) error {
			name, now, err := v.SetPartPower(*policy, power)
			switch {
			case err != nil, explained:
			case power == now:
				s.printf("The policy %s keeps the partition power %d. An increase beyond it is canceled.\n", name, now)
			default:
				s.printf("The policy %s goes from %d to %d partitions in %s, which cannot be undone. Every disk relinks its objects, and the ring is then rebalanced.\n",
					name, 1<<now, 1<<power, count(power-now, "increase"))
			}
			explained = true
			return err
		})(ctx, args)
	}
}

// addIncreases adds the progress of partition power increases, and warns of the disks that have missed one.
func (st *Status) addIncreases(doc *cluster.Document, statuses map[string]agent.Status) {
	st.Increases, _ = reconcile.Increases(doc, reconcile.Observation{Reports: agent.Reports(statuses)}) // Idle has reported the error
	for _, sel := range doc.Disks() {
		report, responds := statuses[sel.Node.Name].Disks[sel.Disk.Name]
		for _, ring := range sel.Disk.Missed {
			if p := report.Relinked[ring]; responds && report.Problem == "" {
				st.Settled = false
				st.Warnings = append(st.Warnings, fmt.Sprintf("%s has missed a partition power increase of the %s ring, and returns once it has "+
					"moved its objects; %d partitions are done", sel, ring, p.Done))
			}
		}
	}
}

func (st *Status) printIncreases(w io.Writer) {
	for _, x := range st.Increases {
		fmt.Fprintf(w, "Partition power: the %s ring has %d, and the target is %d; ", x.Ring, x.Power, x.Target)
		if x.Step == "prepare" {
			fmt.Fprintln(w, "the next increase has not begun")
		} else {
			fmt.Fprintf(w, "the disks %s: %d %% (%d of %d have finished)\n", x.Step, x.Percent, x.Finished, x.Disks)
		}
	}
}
