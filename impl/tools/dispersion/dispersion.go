// Package dispersion implements swift-dispersion-populate and swift-dispersion-report. The
// first creates small containers and objects in a percentage of all partitions. The second
// queries their primary nodes and counts the copies, as a measure of cluster health.
//
// Names, options and the output that scripts parse match Swift's tools, so either
// implementation can report on data populated by the other.
package dispersion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/locations"
)

const defaultConf = "/etc/swift/dispersion.conf"

// session holds the state of one run of either tool.
type session struct {
	host   *host.Host
	std    tools.Std
	conf   *config.Section
	swift  *config.Swift
	policy *policy.Policy

	dir         string // the ring directory
	retries     int
	concurrency int
	account     *account
}

// commonOptions holds the command-line options that both tools take.
type commonOptions struct {
	containerOnly, objectOnly, insecure bool
	policy, section                     string
}

func (c *commonOptions) flags(f *pflag.FlagSet) {
	f.BoolVar(&c.containerOnly, "container-only", false, "")
	f.BoolVar(&c.objectOnly, "object-only", false, "")
	f.BoolVar(&c.insecure, "insecure", false, "")
	f.StringVarP(&c.policy, "policy-name", "P", "", "")
	f.StringVarP(&c.section, "section", "s", "", "")
}

// parse parses a command line. If done is true, the tool should exit with code.
func parse(f *pflag.FlagSet, args []string, std tools.Std, help string) (code int, done bool) {
	err := tools.ParseOptions(f, args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(std.Out, help)
		return 0, true
	case err != nil:
		fmt.Fprintf(std.Err, "%s: error: %v\n", f.Name(), err)
		return 2, true
	}
	return 0, false
}

// load reads dispersion.conf and swift.conf.
func load(h *host.Host, std tools.Std, args []string, c commonOptions) (*session, error) {
	name := defaultConf
	if len(args) > 0 {
		name = args[0]
	}
	file, err := config.Load(h.FS, std.Abs(name))
	if err != nil {
		return nil, fmt.Errorf("Unable to read config file: %s: %w", name, err) //nolint:staticcheck // Swift's message
	}
	file = file.Plain()
	conf := file.Section("dispersion")
	if c.section != "" {
		if !file.Has(c.section) {
			return nil, fmt.Errorf("%s has no section [%s]", name, c.section)
		}
		overrides := file.Section(c.section)
		for _, key := range overrides.Keys() {
			conf.Set(key, overrides.String(key, ""))
		}
	}
	w := &session{
		host: h, std: std, conf: conf, dir: std.Abs(conf.SwiftDir()),
		retries:     int(conf.Int("retries", 5, 0, 100)),
		concurrency: int(conf.Int("concurrency", 25, 1, 10000)),
	}
	if err := conf.Err(); err != nil {
		return nil, err
	}
	if w.swift, err = locations.SwiftConf(h.FS, w.dir); err != nil {
		return nil, err
	}
	if _, err = nodetls.Attach(h, w.swift.NodeTLS); err != nil {
		return nil, err
	}
	w.policy = w.swift.Policies.Default()
	if name := cmp.Or(c.policy, conf.String("policy_name", "")); name != "" {
		if w.policy = w.swift.Policies.ByName(name); w.policy == nil {
			return nil, fmt.Errorf("Unable to find policy: %s", name) //nolint:staticcheck // Swift's message
		}
	}
	return w, nil
}

// authenticate logs in to the account that holds the dispersion containers.
func (w *session) authenticate(ctx context.Context, insecure bool) (err error) {
	login, err := readLogin(w.conf, insecure)
	if err == nil {
		w.account, err = login.authenticate(ctx, w.host.Net, w.retries)
	}
	return err
}

func (w *session) ring(name string) (*ring.Ring, error) {
	return ring.Load(w.host.FS, path.Join(w.dir, name+".ring.gz"))
}

func (w *session) printf(format string, args ...any) { fmt.Fprintf(w.std.Out, format, args...) }

// containerPrefix returns the name prefix of the policy's containers, which sample the
// container ring. One further container, objectContainer, holds the objects.
func (w *session) containerPrefix() string { return fmt.Sprint("dispersion_", w.policy.Index) }
func (w *session) objectContainer() string { return fmt.Sprint("dispersion_objects_", w.policy.Index) }

const objectPrefix = "dispersion_"

// container and object return the path of a dispersion container or object.
func (w *session) container(name string) swift.Path {
	return swift.Path{Account: w.account.name, Container: name}
}

func (w *session) object(name string) swift.Path {
	return swift.Path{Account: w.account.name, Container: w.objectContainer(), Object: name}
}

// clearLine erases the current terminal line, which may show progress.
const clearLine = "\r\x1b[K"

// progress updates a one-line progress display every few seconds.
type progress struct {
	out   io.Writer // nil disables the display
	label string    // "Creating containers"
	total int
	watch host.Stopwatch

	mu struct {
		sync.Mutex
		done, retries int
		next          time.Duration
	}
}

const (
	progressDelay    = 2 * time.Second
	progressInterval = 5 * time.Second
)

func newProgress(out io.Writer, label string, total int) *progress {
	p := &progress{out: out, label: label, total: total, watch: host.StartStopwatch()}
	p.mu.next = progressDelay
	return p
}

// add adds to the numbers of completed items and of retries.
func (p *progress) add(done, retries int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.done += done
	p.mu.retries += retries
	elapsed := p.watch.Elapsed()
	if elapsed < p.mu.next || p.out == nil || p.mu.done == 0 {
		return
	}
	p.mu.next = elapsed + progressInterval
	left := time.Duration(float64(elapsed) * (float64(p.total)/float64(p.mu.done) - 1))
	fmt.Fprintf(p.out, "%s%s: %d of %d, %s left, %d retries", clearLine, p.label, p.mu.done, p.total, formatDuration(left), p.mu.retries)
}

func (p *progress) retries() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.retries
}

// formatDuration formats d in the largest unit (hours, minutes or seconds) in which it exceeds
// 1.
func formatDuration(d time.Duration) string {
	v, unit := d.Seconds(), "s"
	for _, larger := range []string{"m", "h"} {
		if v <= 60 {
			break
		}
		v, unit = v/60, larger
	}
	return fmt.Sprintf("%d%s", int(math.RoundToEven(v)), unit)
}
