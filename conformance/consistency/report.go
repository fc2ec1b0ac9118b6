package consistency

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/anishathalye/porcupine"
)

var explanations = map[Kind]string{
	StaleRead:    "The last read returned a state that an acknowledged write had replaced before the read began.",
	BackInTime:   "The last read returned an older state than a read that had already ended.",
	LostWrite:    "After the workload, every endpoint that responded returned a state that an acknowledged write had replaced.",
	StaleListing: "The last listing showed a state that was older than an acknowledged write or an earlier listing.",
	CorruptBody:  "The MD5 of the body differs from the ETag.",
	OtherListing: "No order of these writes explains the listings.",
	Other:        "No order of these operations explains their results.",
}

// short abbreviates a value.
func short(value string) string { return fmt.Sprintf("%.8s", cmp.Or(value, "absent")) }

// summary describes the request and its result.
func (op Op) summary() string {
	s := op.Method + " " + op.Key
	switch {
	case !op.isWrite():
		return s + " -> " + short(op.Value)
	case op.If != "":
		s += " = " + short(op.Value) + " if " + short(op.required())
	case op.Method == "PUT":
		s += " = " + short(op.Value)
	}
	return s + " -> " + string(op.Outcome)
}

// String describes the operation in one line.
func (op Op) String() string {
	return fmt.Sprintf("%11.6f s to %11.6f s  client %-2d  %s  %s (%s)", op.Call.Seconds(), op.Return.Seconds(), op.Client, op.Endpoint, op.summary(), op.Status)
}

// String returns the text report.
func (r *Report) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d requests; times are relative to %s\n\n", len(r.History), r.Start.UTC().Format("2006-01-02T15:04:05.000000Z"))
	counts, errors := map[string]map[Outcome]int{}, map[string]int{}
	for _, op := range r.History {
		if counts[op.Method] == nil {
			counts[op.Method] = map[Outcome]int{}
		}
		counts[op.Method][op.Outcome]++
		if op.Outcome == Failed || op.Outcome == Indefinite {
			errors[op.Status+"\t"+op.Endpoint]++
		}
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "method\tok\trejected\tfailed\tindefinite")
	for _, method := range slices.Sorted(maps.Keys(counts)) {
		n := counts[method]
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\n", method, n[OK], n[Rejected], n[Failed], n[Indefinite])
	}
	if len(errors) > 0 {
		fmt.Fprintln(w, "\nerror\tendpoint\trequests")
	}
	for _, e := range slices.Sorted(maps.Keys(errors)) {
		fmt.Fprintf(w, "%s\t%d\n", e, errors[e])
	}
	_ = w.Flush() // a strings.Builder does not fail
	for _, a := range r.Anomalies {
		fmt.Fprintf(&b, "\n%s: %d found. Example:\n", a.Kind, a.Count)
		for _, op := range a.Example {
			fmt.Fprintln(&b, op)
		}
		fmt.Fprintln(&b, "  ", explanations[a.Kind])
	}
	if r.CleanupError != nil {
		fmt.Fprintln(&b, "\nwarning:", r.CleanupError)
	}
	fmt.Fprintln(&b, "\nverdict:", r.Verdict)
	for _, reason := range r.Reasons {
		fmt.Fprintln(&b, "  ", reason)
	}
	return b.String()
}

// Save writes history.json and history.html to an existing directory. The HTML file shows the
// registers of the examples or, if there are none, those of the first key.
func (r *Report) Save(dir string) error {
	data, err := json.Marshal(map[string]any{"start": r.Start, "verdict": r.Verdict, "operations": r.History})
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "history.json"), data, 0o666); err != nil {
		return err
	}
	var shown [][]porcupine.Operation
	for _, a := range r.Anomalies {
		if a.register != nil {
			shown = append(shown, a.register.operations())
		}
	}
	if shown == nil {
		all := registers(r.History)
		for _, reg := range all[:min(2, len(all))] {
			shown = append(shown, reg.operations())
		}
	}
	// Each register has its own rows, because registers overlap in time.
	rows := 0
	for _, ops := range shown {
		first := rows
		for i := range ops {
			ops[i].ClientId += first
			rows = max(rows, ops[i].ClientId+1)
		}
	}
	m := model // porcupine inserts the descriptions of states and the metadata into the page as markup
	m.DescribeState = func(s any) string { return html.EscapeString(model.DescribeState(s)) }
	m.DescribeOperationMetadata = func(op any) string { return html.EscapeString(model.DescribeOperationMetadata(op)) }
	m.Partition = func([]porcupine.Operation) [][]porcupine.Operation { return shown }
	_, info := porcupine.CheckOperationsVerbose(m, nil, 5*time.Second)
	return porcupine.VisualizePath(m, info, filepath.Join(dir, "history.html"))
}
