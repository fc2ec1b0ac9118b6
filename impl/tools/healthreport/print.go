package healthreport

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"apus/impl/lib/bytesize"
	"apus/impl/storage/health"
)

// print writes the human-readable report, most important information first.
func (r *result) print(out io.Writer, verbose bool) {
	fmt.Fprintln(out, r.verdict())
	r.printCheckTimes(out)
	r.printTotals(out)
	printCapacity(out, r.Capacity)
	r.printTargets(out)
	for _, f := range r.Findings {
		printFinding(out, &f)
	}
	for _, report := range r.Rings {
		if len(report.Problems) > 0 {
			fmt.Fprintf(out, "\n%s: devices with problems\n", report.Ring)
			printProblems(out, report.Problems)
		}
		printLost(out, &report)
		if report.EC && report.Missing > int64(len(report.Lost)) {
			fmt.Fprintf(out, "\n%s: if fragments stay missing, too few may be left to rebuild them; the reconstructors then log \"Unable to get enough responses\" with the object's name\n", report.Ring)
		}
	}
	if verbose {
		for _, report := range r.Rings {
			fmt.Fprintf(out, "\n%s: copies by zone and device\n", report.Ring)
			printByZone(out, report.Devices)
		}
	}
}

// verdict returns the first line of the report.
func (r *result) verdict() string {
	if r.Healthy {
		return "WHOLE. All copies are present, current and readable."
	}
	var bad []string
	for _, report := range r.Rings {
		if n := report.Missing + report.Outdated + report.Damaged; n > 0 {
			bad = append(bad, formatCount(n)+" in the "+report.Ring+" ring")
		}
	}
	if len(bad) > 0 {
		return "NOT WHOLE. Copies are missing, outdated or damaged: " + strings.Join(bad, ", ") + "."
	}
	unchecked := slices.ContainsFunc(r.Rings, func(report health.Report) bool { return !report.Healthy })
	if f := r.failure(); f != nil && (f.Kind == health.VotersLost || !unchecked) {
		if f.Ring == "" {
			return "NOT WHOLE. " + strings.ToUpper(f.Text[:1]) + f.Text[1:] + "."
		}
		return "NOT WHOLE. In the " + f.Ring + " ring, " + f.Text + "."
	}
	return "NOT KNOWN. No copy was found to be missing, but not all could be confirmed."
}

// printCheckTimes prints the times of the oldest replication and audit checks, if the cluster
// is healthy.
func (r *result) printCheckTimes(out io.Writer) {
	var compared, read health.UnixTime
	for _, report := range r.Rings {
		compared, read = earliest(compared, report.Compared), earliest(read, report.Audited)
	}
	if r.Healthy && compared > 0 && read > 0 {
		fmt.Fprintf(out, "All copies were checked by replication since %s, and audited since %s. Later writes are not covered.\n", r.ago(compared), r.ago(read))
	}
}

func (r *result) ago(t health.UnixTime) string {
	d := time.Duration(r.Now-t) * time.Second
	text := d.Round(time.Second).String()
	switch {
	case d >= 2*day:
		text = strconv.Itoa(int(d/day)) + " days"
	case d >= 2*time.Hour:
		text = strconv.Itoa(int(d/time.Hour)) + " hours"
	case d >= 2*time.Minute:
		text = strconv.Itoa(int(d/time.Minute)) + " minutes"
	}
	return t.Time().Format("2006-01-02 15:04:05") + " UTC (" + text + " ago)"
}

func table(out io.Writer) *tabwriter.Writer {
	return tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
}

const tallyHeader = "total\tall copies good\tmissing a copy\toutdated\tdamaged\tunchecked\t"

func formatTally(t health.Counts) string {
	var b strings.Builder
	for _, n := range []int64{t.Items, t.Confirmed, t.Missing, t.Outdated, t.Damaged, t.Unknown} {
		b.WriteString(formatCount(n) + "\t")
	}
	return b.String()
}

func (r *result) printTotals(out io.Writer) {
	w := table(out)
	fmt.Fprintln(w, "\n\t"+tallyHeader)
	for _, report := range r.Rings {
		fmt.Fprintln(w, report.Ring+"\t"+formatTally(report.Counts))
	}
	_ = w.Flush() // terminal output
}

func printCapacity(out io.Writer, all []health.Capacity) {
	w := table(out)
	fmt.Fprintln(w, "\npolicy\tcapacity\tused\tfree\troom for objects\tfullest device\tdevices reporting\t")
	for _, c := range all {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d%%\t%d of %d\t\n", c.Policy,
			bytesize.FormatFromKiB(c.Total), bytesize.FormatFromKiB(c.Used), bytesize.FormatFromKiB(c.Free),
			bytesize.FormatFromKiB(c.Room), c.FullestPercent, c.Reporting, c.Devices)
	}
	_ = w.Flush() // terminal output
	if slices.ContainsFunc(all, func(c health.Capacity) bool { return c.Shared }) {
		fmt.Fprintln(out, "A device that several policies share counts in each of them.")
	}
}

func (r *result) printTargets(out io.Writer) {
	if len(r.Targets) == 0 {
		return
	}
	w := table(out)
	fmt.Fprintln(w, "\ntarget\tbacklog\tlimit\toldest\t  last error")
	for _, t := range r.Targets {
		age := "-"
		if t.Oldest > 0 {
			age = (time.Duration(max(r.Now-t.Oldest, 0)) * time.Second).String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t  %s\n", t.Name, formatCount(t.Backlog), cmp.Or(strings.TrimPrefix(formatCount(t.Limit), "0"), "-"), age, cmp.Or(t.LastError, "-"))
	}
	_ = w.Flush() // terminal output
}

func printFinding(out io.Writer, f *health.Finding) {
	prefix := ""
	if f.Warning {
		prefix = "warning: "
	}
	if f.Ring != "" {
		prefix += f.Ring + ": "
	}
	fmt.Fprintf(out, "\n%s%s\n", prefix, f.Text)
	if len(f.Partitions) > 0 {
		fmt.Fprintf(out, "  partitions: %s\n", formatList(f.Partitions))
	}
	if len(f.Nodes) > 0 {
		fmt.Fprintf(out, "  on: %s\n", formatList(f.Nodes))
	}
	fmt.Fprintf(out, "  remedy: %s\n", f.Remedy)
}

// formatList joins the first maxListed elements with commas.
func formatList[T any](all []T) string {
	var listed []string
	for _, one := range all[:min(len(all), maxListed)] {
		listed = append(listed, fmt.Sprint(one))
	}
	if len(all) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(listed, ", "), len(all)-maxListed)
	}
	return strings.Join(listed, ", ")
}

// Limits on the entries printed per list, and on the hashes printed per entry.
const (
	maxListed = 30
	maxHashes = 3
)

func printProblems(out io.Writer, all []health.Problem) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for i, t := range all {
		if i == maxListed {
			fmt.Fprintf(w, "  and %d more; use --json to see all\n", len(all)-i)
			break
		}
		fmt.Fprintf(w, "  region %d zone %d\t%s\t%s\t%s\t%s in %s\n", t.Region, t.Zone, t.Node, t.Device, t.Reason,
			plural(t.Copies, "copy", "copies"), plural(t.Partitions, "partition", "partitions"))
		printDetails(w, &t)
		for i, hash := range t.Hashes {
			if i == maxHashes {
				fmt.Fprintf(w, "    and %d more\n", len(t.Hashes)-i)
				break
			}
			fmt.Fprintln(w, "   ", hash)
		}
	}
	_ = w.Flush() // terminal output
}

// printDetails prints the paths, the error and the remedy of a problem, where known.
func printDetails(out io.Writer, t *health.Problem) {
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(out, "    %s: %s\n", label, strings.Join(strings.Fields(text), " "))
		}
	}
	for _, path := range t.Paths {
		line("path", path)
	}
	line("error", t.Detail)
	line("remedy", t.Remedy)
}

// printLost lists the items that exist only in quarantine.
func printLost(out io.Writer, report *health.Report) {
	if len(report.Lost) == 0 {
		return
	}
	left := "no good copy is left"
	if report.EC {
		left = "too few good fragments are left"
	}
	fmt.Fprintf(out, "\n%s: %s of these items; the damaged files are under \"quarantined\" on the devices above, and \"apus %s-info FILE\" identifies them\n", report.Ring, left, report.Kind)
	for i, hash := range report.Lost {
		if i == maxListed {
			fmt.Fprintf(out, "  and %d more; use --json to see all\n", len(report.Lost)-i)
			break
		}
		fmt.Fprintln(out, " ", hash)
	}
}

func plural(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return formatCount(n) + " " + many
}

// printByZone prints each zone's totals followed by its devices.
func printByZone(out io.Writer, devices []health.DeviceReport) {
	type zone struct{ region, zone int }
	var order []zone
	sums, members := map[zone]*health.Counts{}, map[zone][]health.DeviceReport{}
	for _, d := range devices {
		z := zone{d.Region, d.Zone}
		if sums[z] == nil {
			order = append(order, z)
			sums[z] = &health.Counts{}
		}
		sums[z].Add(d.Counts)
		members[z] = append(members[z], d)
	}
	w := table(out)
	fmt.Fprintln(w, "\t"+strings.Replace(tallyHeader, "all copies good", "good", 1))
	for _, z := range order {
		fmt.Fprintf(w, "region %d zone %d\t%s\n", z.region, z.zone, formatTally(*sums[z]))
		for _, d := range members[z] {
			fmt.Fprintf(w, "%s %s\t%s\n", d.Node, d.Device, formatTally(d.Counts))
		}
	}
	_ = w.Flush() // terminal output
}

// formatCount formats a number with thousands separators.
func formatCount(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
