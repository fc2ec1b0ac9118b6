package consistency

import (
	"bytes"
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"apus/conformance/spec"
)

// String returns the text report.
func (r *Report) String() string {
	var b strings.Builder
	start := r.Start.UTC().Format("2006-01-02T15:04:05.000000Z")
	fmt.Fprintf(&b, "%d requests; times are relative to %s\n\n", len(r.Operations), start)
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	r.writeOutcomes(table)
	r.writeErrors(table)
	r.writeFaults(table)
	_ = table.Flush() // a strings.Builder does not fail
	for _, a := range r.Anomalies {
		fmt.Fprintf(&b, "\n%s: %d found. %s Example:\n%s", a.Kind, a.Count, explanations[a.Kind], r.Example(a))
	}
	if r.CleanupError != nil {
		fmt.Fprintln(&b, "\nwarning:", r.CleanupError)
	}
	if len(r.Exceptions) > 0 {
		fmt.Fprintf(&b, "\npermitted without --strict: %s", strings.Trim(fmt.Sprint(r.Exceptions), "[]"))
	}
	fmt.Fprintln(&b, "\nverdict:", r.Verdict)
	for _, reason := range r.Reasons {
		fmt.Fprintln(&b, "  ", reason)
	}
	return b.String()
}

// outcomes counts operations by their outcome.
type outcomes map[spec.Outcome]int

const outcomeColumns = "ok\trefused\tfailed\tindefinite"

func (n outcomes) String() string {
	return fmt.Sprintf("%d\t%d\t%d\t%d", n[spec.OK], n[spec.Refused], n[spec.Failed], n[spec.Indefinite])
}

func (r *Report) writeOutcomes(w io.Writer) {
	counts := map[spec.Kind]outcomes{}
	for _, op := range r.Operations {
		if counts[op.Request.Kind] == nil {
			counts[op.Request.Kind] = outcomes{}
		}
		counts[op.Request.Kind][op.Response.Outcome]++
	}
	fmt.Fprintln(w, "operation\t"+outcomeColumns)
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(w, "%s\t%v\n", kind, counts[kind])
	}
}

func (r *Report) writeErrors(w io.Writer) {
	counts := map[string]int{}
	for _, op := range r.Operations {
		if !op.HasResult() {
			counts[op.Status+"\t"+op.Endpoint]++
		}
	}
	if len(counts) > 0 {
		fmt.Fprintln(w, "\nerror\tendpoint\trequests")
	}
	for _, row := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(w, "%s\t%d\n", row, counts[row])
	}
}

// writeFaults shows each fault, with the outcomes and the longest duration of the requests that overlapped it.
func (r *Report) writeFaults(w io.Writer) {
	if len(r.Faults) > 0 {
		fmt.Fprintln(w, "\nfrom\tto\t"+outcomeColumns+"\tslowest\tfault")
	}
	for _, o := range r.Faults {
		counts, slowest := outcomes{}, time.Duration(0)
		for _, op := range r.Operations {
			if o.overlaps(op.Call, op.Return) {
				counts[op.Response.Outcome]++
				slowest = max(slowest, op.Return-op.Call)
			}
		}
		fmt.Fprintf(w, "%.1f s\t%.1f s\t%v\t%.3f s\t%q\n", o.Begin.Seconds(), o.End.Seconds(), counts, slowest.Seconds(), o.Fault)
	}
}

func (o Outage) overlaps(from, to time.Duration) bool { return o.Begin <= to && from <= o.End }

// Example returns the lines of an anomaly's example, with the faults of that time. An arrow marks the anomalous request.
func (r *Report) Example(a Anomaly) string {
	var b strings.Builder
	for _, o := range r.Faults {
		if o.overlaps(a.Example[0].Call, a.Op.Return) {
			fmt.Fprintf(&b, "   %11.6f s to %11.6f s  fault %q\n", o.Begin.Seconds(), o.End.Seconds(), o.Fault)
		}
	}
	for _, op := range a.Example {
		if op.Client != a.Op.Client || op.Call != a.Op.Call {
			fmt.Fprintf(&b, "   %v\n", op)
			continue
		}
		fmt.Fprintf(&b, "=> %v\n", op)
		if a.Expected == nil && a.Kind != CorruptBody { // only then do the rules permit no response
			fmt.Fprintf(&b, "%16s the ID of a new version\n", "expected:")
		}
		for i, want := range a.Expected {
			fmt.Fprintf(&b, "%16s %v\n", []string{"expected:", "or:"}[min(i, 1)], describeExpected(want, op.Response))
		}
	}
	return b.String()
}

// describeExpected describes an expected response. For a listing, which can be long, it says only how the actual one differs.
func describeExpected(want, got spec.Response) string {
	without := func(all, others []spec.Entry) []spec.Entry {
		return slices.DeleteFunc(slices.Clone(all), func(e spec.Entry) bool { return slices.Contains(others, e) })
	}
	missing, extra := without(want.Entries, got.Entries), without(got.Entries, want.Entries)
	switch {
	case want.Entries == nil && got.Entries == nil:
		return want.String()
	case len(missing) > 0 && len(extra) > 0:
		return fmt.Sprint(missing, " in place of ", extra)
	case len(missing) > 0:
		return fmt.Sprint("also ", missing)
	case len(extra) > 0:
		return fmt.Sprint("not ", extra)
	}
	var order []string
	for _, e := range want.Entries {
		order = append(order, cmp.Or(e.VersionID, e.UploadID, e.Key))
	}
	return "the same entries, each once, in the order " + strings.Join(order, ", ")
}

// JSON returns the history in the format that [Load] reads.
func (h *History) JSON() ([]byte, error) { return json.Marshal(h, jsonOptions) }

// HTML returns Porcupine's visualization of the keys with the examples or, if there are none, of the first key.
func (r *Report) HTML() ([]byte, error) {
	var shown []*spec.Search
	for _, a := range r.Anomalies {
		if a.search != nil {
			shown = append(shown, a.search)
		}
	}
	if shown == nil {
		shown = r.searches[:min(spec.KeptSearches, len(r.searches))]
	}
	var faults []spec.Annotation
	for _, o := range r.Faults {
		faults = append(faults, spec.Annotation{Row: "faults", Text: o.Fault, Start: o.Begin, End: o.End})
	}
	var page bytes.Buffer
	err := spec.Visualize(&page, shown, func(i int) string { return r.Operations[i].String() }, faults)
	return page.Bytes(), err
}

// SaveJSON writes history.json to an existing directory.
func (h *History) SaveJSON(dir string) error { return save(dir, "history.json", h.JSON) }

// SaveHTML writes history.html to an existing directory.
func (r *Report) SaveHTML(dir string) error { return save(dir, "history.html", r.HTML) }

// Save writes both files.
func (r *Report) Save(dir string) error { return errors.Join(r.SaveJSON(dir), r.SaveHTML(dir)) }

func save(dir, name string, render func() ([]byte, error)) error {
	data, err := render()
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), data, 0o666)
}
