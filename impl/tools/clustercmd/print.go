package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/reconcile"
	"apus/impl/lib/bytesize"
)

// These keep a status to one screen.
const (
	maxMachines = 10
	maxProblems = 4
)

func newTable(w io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(w, 0, 8, 2, ' ', 0) }

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func duration(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return count(int(d.Round(24*time.Hour).Hours()/24), "day")
	case d >= 2*time.Hour || d == time.Hour:
		return count(int(d.Round(time.Hour).Hours()), "hour")
	case d >= time.Minute:
		return count(int(d.Round(time.Minute).Minutes()), "minute")
	}
	return count(int(d.Seconds()), "second")
}

func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

func (s *session) printPlan(p *reconcile.Plan) {
	if p.Moved == 0 {
		s.printf("No data moves.\n")
	} else {
		s.printf("%d of %d replicas of partitions move in %s, about %s.",
			p.Moved, p.Replicas, count(p.Steps, "step"), bytesize.FormatFromKiB(p.Bytes))
		if p.Fullest != "" {
			s.printf(" The fullest disk is then %s, at %d %%.", p.Fullest, p.FullestPercent)
		}
		s.printf("\n")
	}
	t := newTable(s.std.Out)
	table := func(when string, of func(reconcile.RingPlan) reconcile.Tolerances) {
		fmt.Fprintf(t, "\n%s\tFAILURES TOLERATED FOR DATA\tFOR WRITES\n", when)
		for _, ring := range p.Rings {
			r := of(ring)
			fmt.Fprintf(t, "%s\t%s\t%s\n", cmp.Or(ring.Policy, ring.Name+"s"),
				failures(r.Zones.Data, r.Machines.Data, r.Disks.Data), failures(r.Zones.Writes, r.Machines.Writes, r.Disks.Writes))
		}
	}
	differs := slices.ContainsFunc(p.Rings, func(r reconcile.RingPlan) bool { return r.During != r.Tolerances })
	if differs {
		table("MEANWHILE", func(r reconcile.RingPlan) reconcile.Tolerances { return r.During })
	}
	table("AFTERWARDS", func(r reconcile.RingPlan) reconcile.Tolerances { return r.Tolerances })
	_ = t.Flush() // the command reports a failure of its output
	if len(p.Down) > 0 {
		s.printf("Fewer failures are tolerated while these machines do not respond: %s.\n", strings.Join(p.Down, ", "))
	} else if p.Moved > 0 && !differs {
		s.printf("The same holds while data moves.\n")
	}
	if !slices.ContainsFunc(p.Rings, func(r reconcile.RingPlan) bool { return r.Disks.Data > 0 }) {
		s.printf("The cluster keeps "+noRedundancy+"%q.\n", cluster.RaiseCommand)
	}
	for _, risk := range p.Risks {
		s.printf("Risk: %s.\n", risk)
	}
	s.printf("\n")
}

// failures names the largest sets of failures that a ring survives.
func failures(zones, machines, disks int) string {
	var sets []string
	if zones > 0 && zones < machines {
		sets = append(sets, count(zones, "zone"))
	}
	if machines > 0 {
		sets = append(sets, count(machines, "machine"))
	}
	if disks > machines {
		sets = append(sets, count(disks, "disk"))
	}
	if zones == 0 && machines > 0 {
		return strings.Join(sets, " or ") + ", but no zone"
	}
	return cmp.Or(strings.Join(sets, " or "), "none")
}

func (st *Status) text(verbose bool) string {
	var b strings.Builder
	disks := 0
	for _, m := range st.Machines {
		disks += len(m.Disks)
	}
	fmt.Fprintf(&b, "%s: %s, %s, version %d\n", st.verdict(), count(len(st.Machines), "machine"), count(disks, "disk"), st.Version)
	if p := st.Progress; p != nil {
		fmt.Fprintf(&b, "Rebalancing: %d %% (%d of %d replicas of partitions)", 100*p.Done/p.Total, p.Done, p.Total)
		if p.Remaining > 0 {
			fmt.Fprintf(&b, ", about %s left", duration(time.Duration(p.Remaining)*time.Second))
		}
		b.WriteString("\n")
	}
	st.printIncreases(&b)
	if u := st.Upgrade; u != nil {
		fmt.Fprintf(&b, "Upgrading: stage %d of %d waits for %s.\n", u.Stage, cluster.UpgradeStages, cmp.Or(strings.Join(u.Awaits, ", "), "the leader"))
	}
	if st.Waiting != "" && !st.Settled {
		fmt.Fprintf(&b, "Waiting: %s.\n", st.Waiting)
	} else if st.Paused {
		b.WriteString("The reconciler is paused.\n")
	}
	if st.Repair != "" {
		fmt.Fprintf(&b, "Self-repair: %s.\n", st.Repair)
	}
	st.printMachines(&b, verbose)
	if t := newTable(&b); len(st.Capacity) > 0 {
		fmt.Fprintln(t, "\nPOLICY\tROOM FOR\tFULLEST DISK")
		for _, c := range st.Capacity {
			fmt.Fprintf(t, "%s\t%s\t%d %%\n", c.Policy, bytesize.FormatFromKiB(c.Room), c.FullestPercent)
		}
		_ = t.Flush() // b cannot fail
	}
	lines := slices.Concat(st.Problems, st.Warnings)
	for i, line := range lines {
		if i == maxProblems && !verbose {
			fmt.Fprintf(&b, "\n… and %d more; --verbose lists them", len(lines)-i)
			break
		}
		fmt.Fprintf(&b, "\n%s %s", map[bool]string{true: "Problem:", false: "Warning:"}[i < len(st.Problems)], line)
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

func (st *Status) verdict() string {
	switch {
	case st.Released:
		return "Released"
	case len(st.Capacity) == 0 && len(st.Problems) == 0:
		return "Starting"
	case !st.Healthy:
		return "Not healthy"
	case !st.Settled:
		return "Healthy, changing"
	}
	return "Healthy"
}

// ordinary reports whether there is nothing to say about a disk.
func (d *diskStatus) ordinary(m *machineStatus) bool { return d.Problem == "" && d.State == m.State }

func (m *machineStatus) ordinary() bool {
	return m.Up && m.State == cluster.Active && !slices.ContainsFunc(m.Disks, func(d diskStatus) bool { return !d.ordinary(m) })
}

// printMachines lists the machines, in a large cluster only those that need attention.
func (st *Status) printMachines(w io.Writer, verbose bool) {
	shown := slices.Clone(st.Machines)
	if len(shown) > maxMachines && !verbose {
		slices.SortStableFunc(shown, func(a, b machineStatus) int { return cmp.Compare(fmt.Sprint(a.ordinary()), fmt.Sprint(b.ordinary())) })
		shown = shown[:maxMachines-1]
	}
	t, budget := newTable(w), maxMachines
	fmt.Fprintln(t, "\nMACHINE\tADDRESS\tZONE\tDISKS\tUSED\tSIZE\tVERSION\tSTATE")
	for _, m := range shown {
		var used, size uint64
		for _, d := range m.Disks {
			used, size = used+d.Used, size+d.Size
		}
		state := strings.TrimSuffix(fmt.Sprint(m.State, ", ", m.Role), ", ")
		if !m.Up {
			state = "DOWN, " + state
		}
		release, _, _ := strings.Cut(m.Release, ",") // without the commit
		fmt.Fprintf(t, "%s\t%s\tr%dz%d\t%d\t%s\t%s\t%s\t%s\n", m.Name, m.Address, m.Region, m.Zone, len(m.Disks),
			bytesize.FormatFromKiB(used), bytesize.FormatFromKiB(size), release, state)
		for _, d := range m.Disks {
			if !verbose && (d.ordinary(&m) || budget == 0) {
				continue
			}
			budget--
			fmt.Fprintf(t, "  %s\tweight %g\t\t\t%s\t%s\t\t%s%s\n", d.Name, d.Weight,
				bytesize.FormatFromKiB(d.Used), bytesize.FormatFromKiB(d.Size),
				map[bool]string{true: "UNUSABLE, "}[d.Problem != ""], d.State)
		}
	}
	_ = t.Flush() // the writer cannot fail
	if hidden := len(st.Machines) - len(shown); hidden > 0 {
		fmt.Fprintf(w, "… and %d more; --verbose lists them\n", hidden)
	}
}
