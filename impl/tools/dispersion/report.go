package dispersion

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/lib/pyjson"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
)

const reportHelp = `Usage: swift-dispersion-report [options] [conf_file]

Counts the copies of the containers and objects that swift-dispersion-populate created.
conf_file defaults to /etc/swift/dispersion.conf.

Options:
  -h, --help            show this help message and exit
  -j, --dump-json       print JSON
  -d, --debug           report devices that are missing a copy
  -p, --partitions      report partitions that are missing copies
  --container-only      check only containers
  --object-only         check only objects
  --insecure            do not verify the auth server's TLS certificate
  -P POLICY_NAME, --policy-name=POLICY_NAME
                        storage policy
  -s SECTION, --section=SECTION
                        section of conf_file that overrides [dispersion]
`

// report is a run of swift-dispersion-report.
type report struct {
	*session
	json, debug, partitions bool
	tallies                 []tally
}

// Report runs swift-dispersion-report.
func Report(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("swift-dispersion-report", pflag.ContinueOnError)
	var c commonOptions
	c.flags(f)
	var r report
	f.BoolVarP(&r.json, "dump-json", "j", false, "")
	f.BoolVarP(&r.debug, "debug", "d", false, "")
	f.BoolVarP(&r.partitions, "partitions", "p", false, "")
	if code, done := parse(f, args, std, reportHelp); done {
		return code
	}
	w, err := load(h, std, f.Args(), c)
	if err == nil {
		r.session = w
		err = r.run(ctx, c)
	}
	if err == nil {
		err = r.writeMetrics()
	}
	if err != nil {
		fmt.Fprintln(std.Err, err)
		return 1
	}
	return 0
}

func (r *report) run(ctx context.Context, c commonOptions) error {
	r.json = r.conf.Bool("dump_json", false) || r.json
	r.partitions = r.conf.Bool("partitions", false) || r.partitions
	containers := r.conf.Bool("container_report", true) && !c.objectOnly
	objects := r.conf.Bool("object_report", true) && !c.containerOnly
	if err := r.conf.Err(); err != nil {
		return err
	}
	if !r.json {
		r.printf("Using storage policy: %s \n", r.policy.Name)
	}
	if !containers && !objects {
		return errors.New("Neither container or object report is set to run") //nolint:staticcheck // Swift's message
	}
	if err := r.authenticate(ctx, c.insecure); err != nil {
		return err
	}
	defer r.account.close()
	results := map[string]any{}
	if containers {
		names, err := r.account.list(ctx, "", r.containerPrefix())
		if err == nil {
			results["container"], err = r.check(ctx, "container", "container", names, r.container, http.Header{})
		}
		if err != nil {
			return err
		}
	}
	if objects {
		names, err := r.account.list(ctx, "/"+r.objectContainer(), objectPrefix)
		if err == nil || status(err) == http.StatusNotFound {
			h := http.Header{}
			h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(r.policy.Index))
			results["object"], err = r.check(ctx, "object", r.policy.RingName(), names, r.object, h)
		}
		if err != nil {
			return err
		}
	}
	if !r.json {
		return nil
	}
	text, err := pyjson.MarshalSorted(results)
	r.printf("%s\n", text)
	return err
}

// check counts the copies of the named containers or objects, using the first one in each
// partition. It prints the result or, in JSON mode, returns it.
func (r *report) check(ctx context.Context, kind, ringName string, names []string, pathOf func(string) swift.Path, h http.Header) (any, error) {
	rng, err := r.ring(ringName)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		fmt.Fprintf(r.std.Err, "No %ss to query. Has swift-dispersion-populate been run?\n", kind)
		return nil, nil
	}
	samples := r.samples(rng, names, pathOf)
	progressOut := r.std.Out
	if r.json {
		progressOut = nil
	}
	p := newProgress(progressOut, "Querying "+kind+"s", len(samples))
	h.Set("User-Agent", "swift-dispersion-report")
	var mu sync.Mutex
	c := copyCounter{
		header: h, retries: r.retries, slots: make(chan struct{}, r.concurrency), progress: p, debug: r.debug,
		printError: func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(r.std.Err, format+"\n", args...)
		},
	}
	found := c.count(ctx, r.host, samples)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	t := tally{
		kind: kind, listed: len(names), distinct: len(samples), retries: p.retries(),
		replicas: rng.Replicas(), partitions: rng.Partitions(), missing: map[int]int{},
	}
	for i, s := range samples {
		t.found += found[i]
		t.expected += len(s.nodes)
		t.missing[len(s.nodes)-found[i]]++
	}
	if r.partitions {
		r.printMissing(kind, samples, found)
	}
	if kind == "container" {
		delete(t.missing, 0) // partitions missing 0 copies are reported only for objects
	}
	r.tallies = append(r.tallies, t)
	if r.json {
		return t.json(), nil
	}
	t.print(r.std.Out, formatDuration(p.watch.Elapsed()))
	return nil, nil
}

// samples returns the first of the names in each partition.
func (r *report) samples(from *ring.Ring, names []string, pathOf func(string) swift.Path) (all []sample) {
	seen := map[uint32]bool{}
	for _, name := range names {
		part := r.partition(from, pathOf(name))
		if !seen[part] {
			seen[part] = true
			all = append(all, sample{part, pathOf(name), from.Primaries(part)})
		}
	}
	return all
}

// printMissing prints the partitions that are missing copies, in numerical order.
func (r *report) printMissing(kind string, samples []sample, found []int) {
	lines := map[uint32]string{}
	for i, s := range samples {
		if n := len(s.nodes) - found[i]; n > 0 {
			lines[s.part] = fmt.Sprintf("# %s partition %d missing %d %s", strings.ToUpper(kind[:1])+kind[1:], s.part, n, copies(n))
		}
	}
	for _, part := range slices.Sorted(maps.Keys(lines)) {
		fmt.Fprintln(r.std.Err, lines[part])
	}
}
