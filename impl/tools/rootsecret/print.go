package rootsecret

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"apus/impl/storage/secretusage"
	"apus/impl/tools/rootsecret/scan"
)

func printTally(w io.Writer, t secretusage.Tally) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "secret\tobject files\tmetadata files\trows\tpending updates")
	for _, id := range slices.Sorted(maps.Keys(t.Secrets)) {
		c := t.Secrets[id]
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\n", cmp.Or(id, "(default)"), c.DataFiles, c.MetaFiles, c.Rows, c.Pending)
	}
	_ = table.Flush() // the caller's writer remembers errors
	fmt.Fprintf(w, "%d unencrypted object files, %d quarantined items (not examined), %d errors\n", t.Unencrypted, t.Quarantined, t.Errors)
}

func printResults(w io.Writer, results []scan.Result, total secretusage.Tally, rewrap bool) {
	for _, r := range results {
		if r.Resumed {
			fmt.Fprintf(w, "Resumed the pass over the %ss of %s.\n", r.Server, r.Device)
		}
		for _, message := range r.Tally.Messages {
			fmt.Fprintln(w, "Error:", message)
		}
	}
	if rewrap {
		fmt.Fprintf(w, "Rewrapped %d files and rows. Now on this node:\n", total.Rewrapped)
	}
	printTally(w, total)
}

// maxPlaces limits the devices that are printed for one reason.
const maxPlaces = 10

func (v verdict) print(w io.Writer) {
	fmt.Fprintf(w, "As of the last scans of %d of %d object and container devices:\n", v.Scanned, v.Devices)
	printTally(w, v.Tally)
	if v.Removable {
		fmt.Fprintf(w, "\nNothing depends on %s. It can be removed.\n", secretusage.Name(v.Secret))
		return
	}
	fmt.Fprintf(w, "\nDo not remove %s:\n", secretusage.Name(v.Secret))
	var reasons []string
	places := map[string][]string{}
	for _, o := range v.Obstacles {
		if places[o.Reason] == nil {
			reasons = append(reasons, o.Reason)
		}
		places[o.Reason] = append(places[o.Reason], o.Where)
	}
	for _, reason := range reasons {
		fmt.Fprintf(w, "  %s\n", reason)
		for i, place := range places[reason] {
			if i == maxPlaces {
				fmt.Fprintf(w, "    and %d more; --json lists all\n", len(places[reason])-i)
				break
			}
			if place != "" {
				fmt.Fprintf(w, "    %s\n", place)
			}
		}
	}
}
