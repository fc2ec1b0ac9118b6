package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
)

// This file has the commands that control self-repair.

func (s *session) selfRepairCommand(f *pflag.FlagSet) action {
	after := f.Duration("after", cluster.DefaultRepairAfter, "grace period, for which a machine or disk must be down (from 1m to 24h)")
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		done := fmt.Sprintf("Self-repair is on. It rebuilds the data of a machine or disk that has been down for %s.\n", duration(*after))
		switch {
		case args[0] == "off" && !f.Changed("after"):
			*after, done = cluster.NoRepair, "Self-repair is off. A rebuild in progress continues, and disks that return are still taken back.\n"
		case args[0] != "on":
			return usagef(`use "apus cluster self-repair off", or "apus cluster self-repair on" with or without --after`)
		case *after < cluster.MinRepairAfter || *after > cluster.MaxRepairAfter:
			return usagef("--after is %v; it must be from 1m to 24h", *after)
		}
		_, err := c.Update(ctx, "self-repair "+args[0], func(next *cluster.Document) error {
			if next.RepairAfter = *after; next.Format == 1 {
				return cluster.ErrFormat1
			}
			return nil
		})
		if err == nil {
			s.printf("%s", done)
		}
		return err
	})
}

func (s *session) maintenanceCommand(f *pflag.FlagSet) action {
	end := f.Bool("end", false, "end the maintenance")
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		what, done := "maintenance ", `Self-repair leaves %[1]s in the rings until "apus cluster maintenance --end %[1]s".`
		if *end {
			what, done = "maintenance --end ", "The maintenance of %s has ended."
		}
		_, err := c.Update(ctx, what+strings.Join(args, " "), func(next *cluster.Document) error {
			if next.Format == 1 {
				return cluster.ErrFormat1
			}
			for _, arg := range args {
				n, disk, err := next.Split(arg)
				switch {
				case err != nil:
					return err
				case disk != "":
					return usagef("maintenance applies to a whole machine; name %s without a disk", n.Name)
				case n.Out && !*end:
					return fmt.Errorf("%s is out already, and its data is rebuilt elsewhere; the cluster takes it back when it returns", n.Name)
				}
				n.Maintenance = !*end
			}
			return nil
		})
		if err == nil {
			s.printf(done+"\n", strings.Join(args, " "))
		}
		return err
	})
}

// markedOut is the state that status shows for a machine or disk that self-repair has marked.
const markedOut cluster.State = "out"

// addRepair warns of what self-repair has taken out, and of what holds it off.
func (st *Status) addRepair(doc *cluster.Document, statuses map[string]agent.Status, ifLost map[string]string) {
	warn := func(format string, args ...any) { st.Warnings = append(st.Warnings, fmt.Sprintf(format, args...)) }
	for _, n := range doc.Nodes {
		s, up := statuses[n.Name]
		if n.Maintenance {
			warn(`%s is in maintenance, so self-repair leaves it alone; "apus cluster maintenance --end %[1]s" ends that`, n.Name)
		}
		if n.Out && !up && n.State != cluster.Failed {
			warn("%s is out, and is taken back if it returns%s", n.Name, ifLost[n.Name])
		}
		for _, d := range n.Disks {
			if why := s.Disks[d.Name].Problem; d.Out && why != "" {
				warn(`%s:%s is out: %s; mount an empty disk there and run "apus cluster replace %[1]s:%[2]s"`, n.Name, d.Name, why)
			}
		}
	}
	isReturning := func(sel cluster.Selection) bool {
		s, up := statuses[sel.Node.Name]
		return sel.IsOut() && sel.Disk.State == cluster.Active && up && s.Disks[sel.Disk.Name].Problem == ""
	}
	if slices.ContainsFunc(doc.Disks(), isReturning) {
		st.Settled = false
	}
}

// maxAdvised limits the machines for which status makes a plan, which takes seconds with large rings.
const maxAdvised = 3

// adviseOnLosses returns, by the name of each machine that does not respond, a clause that says what to do if it is lost.
// It names a command only if the cluster would accept that now.
func adviseOnLosses(doc *cluster.Document, statuses map[string]agent.Status, now time.Time) map[string]string {
	var silent []string
	hasLeader := false
	for _, n := range doc.Nodes {
		s, responds := statuses[n.Name]
		hasLeader = hasLeader || s.Leader != 0 && s.Leader == n.ID
		if !responds && n.State != cluster.Failed {
			silent = append(silent, n.Name)
		}
	}
	if !hasLeader || len(silent) > maxAdvised {
		return nil
	}
	advice := map[string]string{}
	for _, name := range silent {
		advice[name] = fmt.Sprintf(`; if it is lost, run "apus cluster remove --failed %s"`, name)
		if err := checkGivingUp(doc, name, statuses, now); err != nil {
			advice[name] = fmt.Sprintf("; if it is lost, it cannot be removed yet, because %v", err)
		}
	}
	return advice
}

// checkGivingUp returns the reason for which "remove --failed" would refuse a machine.
func checkGivingUp(doc *cluster.Document, name string, statuses map[string]agent.Status, now time.Time) error {
	next := doc.Successor()
	sel, err := next.Select(name)
	if err != nil {
		return err
	}
	if err := sel.SetState(cluster.Failed); err != nil {
		return err
	}
	p, err := planOf(next, statuses, now)
	if err != nil || p == nil || len(p.Risks) == 0 {
		return err
	}
	return fmt.Errorf("%s; %s first", p.Risks[0], p.Remedy(p.Risks[0]))
}
