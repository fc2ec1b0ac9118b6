package dispersion

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"apus/impl/host"
)

var labelName = regexp.MustCompile(`^\w+$`)

// writeMetrics replaces the file metrics_filename, if that is set, by the report in Prometheus's text format.
func (r *report) writeMetrics() error {
	name := r.conf.String("metrics_filename", "")
	if name == "" {
		return nil
	}
	var common []string
	for _, key := range r.conf.Keys() {
		suffix, ok := strings.CutPrefix(key, "prom_user_label_")
		if !ok {
			continue
		}
		if !labelName.MatchString(suffix) {
			return fmt.Errorf("the option %s does not name a label; use letters, digits and underscores", key)
		}
		common = append(common, label("user_"+suffix, r.conf.String(key, "")))
	}
	var text bytes.Buffer
	for _, t := range r.tallies {
		labels := common
		if t.kind == "object" {
			labels = append(slices.Clone(common), label("policy", r.policy.Index))
		}
		t.writeMetrics(&text, labels)
	}
	return host.ReplaceFile(r.host.FS, r.std.Abs(name), text.Bytes())
}

func (t *tally) writeMetrics(w *bytes.Buffer, labels []string) {
	write := func(name string, value int, more ...string) {
		w.WriteString("swift_dispersion_" + t.kind + "_" + name)
		if all := slices.Concat(more, labels); len(all) > 0 {
			w.WriteString("{" + strings.Join(all, ",") + "}")
		}
		fmt.Fprintln(w, "", value)
	}
	write("copies_found", t.found)
	write("copies_expected", t.expected)
	write("retries", t.retries)
	write("samples_listed", t.listed)
	write("distinct_partitions", t.distinct)
	for _, n := range slices.Sorted(maps.Keys(t.missing)) {
		if n > 0 {
			write("partitions_missing", t.missing[n], label("missing_copies", n))
		}
	}
}

func label(name string, value any) string {
	return name + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(fmt.Sprint(value)) + `"`
}
