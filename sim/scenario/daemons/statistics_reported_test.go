package daemons

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/cluster"
)

// reportedStats holds everything that a daemon reported about a pass, by the keys of the
// tables:
//
//	log TEXT            the numbers in the text, each replaced by "#"; summed over repeated lines
//	log TEXT: NAME      the numeric attribute of that name
//	count NAME          the total of the counter
//	timing NAME         the number of timings and their sum in seconds
//	waiting QUEUE       the number of queued items and the time of the oldest
//	pass                the number of completed passes and their duration in seconds
//	events NAME         the number of quarantines, or of updates sent
//	recon PATH KEY.KEY  the value in the recon response, unless it is null
//
// The text of a line above level INFO is prefixed with the level.
type reportedStats map[string]*reportedValue

type reportedValue struct {
	times  int
	values []any // float64, or text
	last   []any // the values of the last occurrence only
}

func (t reportedStats) add(key string, values ...any) {
	s := t[key]
	if s == nil {
		t[key] = &reportedValue{1, values, values}
		return
	}
	sum := slices.Clone(values)
	for i, v := range values {
		if n, ok := v.(float64); ok && i < len(s.values) {
			before, _ := s.values[i].(float64)
			sum[i] = before + n
		}
	}
	*s = reportedValue{s.times + 1, sum, values}
}

// Patterns for the numbers, addresses and dates in a log line. Digits within a name are not
// numbers.
var (
	numberInLine = regexp.MustCompile(`(^|[^\w.#-])(-?\d+(?:\.\d+)?)`)
	nodeInLine   = regexp.MustCompile(`\d+\.\d+\.\d+\.\d+:\d+`)
	dateInLine   = regexp.MustCompile(`[A-Z][a-z]{2} [A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d \d{4}`)
)

// template replaces the numbers in a text with "#" and returns them.
func template(text string) (string, []any) {
	text = nodeInLine.ReplaceAllString(dateInLine.ReplaceAllString(text, "DATE"), "NODE")
	var numbers []any
	for _, m := range numberInLine.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseFloat(m[2], 64)
		numbers = append(numbers, n)
	}
	return numberInLine.ReplaceAllString(text, "$1#"), numbers
}

// statListPattern matches the statistics in lines that end like ", 2 objects deleted, return
// codes: 3 2xxs, elapsed: 0.02s".
var statListPattern = regexp.MustCompile(`, (?:return codes: )?(?:(\d+) ([a-z2-5][a-z ]+)|(elapsed): ([\d.]+)s$)`)

// addLine adds a log line.
func (t reportedStats) addLine(l cluster.Line) {
	if strings.Contains(l.Text, ", elapsed: ") {
		for _, m := range statListPattern.FindAllStringSubmatch(l.Text, -1) {
			n, _ := strconv.ParseFloat(m[1]+m[4], 64)
			l.Attrs = append(l.Attrs, slog.Float64(m[2]+m[3], n))
		}
		l.Text = statListPattern.ReplaceAllString(l.Text, "")
	}
	key, numbers := template(l.Text)
	if l.Level > slog.LevelInfo {
		key = l.Level.String() + " " + key
	}
	t.add("log "+key, numbers...)
	for _, a := range l.Attrs {
		if l.Level > slog.LevelInfo && a.Key != "partitions" {
			continue // skip the cause and location of an error
		}
		var value any = a.Value.String()
		switch a.Value.Kind() {
		case slog.KindInt64:
			value = float64(a.Value.Int64())
		case slog.KindFloat64:
			value = a.Value.Float64()
		case slog.KindDuration:
			value = a.Value.Duration().Seconds()
		case slog.KindString:
			if d, err := time.ParseDuration(a.Value.String()); err == nil {
				value = d.Seconds()
			}
		}
		t.add("log "+key+": "+a.Key, value)
	}
}

// collectStats indexes the logs, metrics and events of a pass by key.
func collectStats(p *cluster.PassReport) reportedStats {
	t := reportedStats{}
	for _, l := range p.Lines {
		t.addLine(l)
	}
	for _, c := range p.Counts {
		t.add("count "+c.Scope+c.Name, float64(c.Value))
	}
	for _, d := range p.Timings {
		t.add("timing "+d.Scope+d.Name, 1., d.Duration.Seconds())
	}
	for _, w := range p.Waiting {
		t.add("waiting "+w.Queue, float64(w.Things), float64(w.Oldest))
	}
	for _, e := range p.Passes {
		t.add("pass", 1., e.Duration.Seconds())
	}
	for range p.Quarantines {
		t.add("events quarantined", 1.)
	}
	for _, u := range p.Updates {
		t.add(fmt.Sprintf("events update sent=%t", u.Sent), 1.)
	}
	return t
}

// reconPaths maps each daemon to the recon path of its statistics.
var reconPaths = map[daemon.Kind]string{
	daemon.AccountReplicator: "replication/account", daemon.ContainerReplicator: "replication/container", daemon.ObjectReplicator: "replication/object",
	daemon.ObjectReconstructor: "reconstruction/object",
	daemon.AccountAuditor:      "auditor/account", daemon.ContainerAuditor: "auditor/container", daemon.ObjectAuditor: "auditor/object",
	daemon.ContainerUpdater: "updater/container", daemon.ObjectUpdater: "updater/object", daemon.ObjectExpirer: "expirer/object",
	daemon.ContainerSharder: "sharding",
}

// clearRecon empties the recon cache files of a node, so that later content is known to be
// new.
func (f *statsRun) clearRecon(node int) error {
	const dir = "/etc/swift/recon"
	fs := f.c.Inspect(node)
	for _, name := range []string{"account.recon", "container.recon", "object.recon"} {
		file, err := fs.OpenFile(dir+"/"+name, host.ReadWrite|host.Create|host.Truncate, 0o600)
		if err != nil {
			return err
		}
		_, err = file.Write([]byte("{}\n"))
		if closed := file.Close(); err == nil {
			err = closed
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fetchRecon adds the recon statistics of a daemon to t.
func (f *statsRun) fetchRecon(ctx context.Context, t reportedStats, node int, kind daemon.Kind) error {
	path, ok := reconPaths[kind]
	if !ok {
		return nil
	}
	ports := map[string]int{"object": 6200, "container": 6201, "account": 6202}
	server := strings.TrimSuffix(string(kind.Server()), "-server")
	k := *f.client
	k.BaseURL, k.Account = fmt.Sprintf("http://%s:%d", f.c.Nodes()[node].IP, ports[server]), ""
	text, err := k.Expect(ctx, 200, "GET", "/recon/"+path, "", nil)
	if err != nil {
		return err
	}
	var values map[string]any
	if err := json.Unmarshal(text, &values); err != nil {
		return fmt.Errorf("invalid recon response %q: %w", text, err)
	}
	t.addRecon("recon "+path+" ", values, 1)
	return nil
}

// addRecon flattens JSON objects to the given depth. Deeper values are kept as JSON text.
func (t reportedStats) addRecon(prefix string, values map[string]any, depth int) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		switch v := values[key].(type) {
		case nil:
		case float64:
			t.add(prefix+key, v)
		case map[string]any:
			if depth > 0 {
				t.addRecon(prefix+key+".", v, depth-1)
				continue
			}
			t.add(prefix+key, asJSON(v))
		default:
			t.add(prefix+key, asJSON(v))
		}
	}
}

func asJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
