package dispersion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
)

const populateHelp = `Usage: swift-dispersion-populate [options] [conf_file]

Creates containers and objects in a percentage of all partitions, for swift-dispersion-report
to check. conf_file defaults to /etc/swift/dispersion.conf.

Options:
  -h, --help            show this help message and exit
  --container-only      create only containers
  --object-only         create only objects
  --container-suffix-start=N
                        skip containers numbered below N (default 0)
  --object-suffix-start=N
                        skip objects numbered below N (default 0)
  --no-overlap          use only partitions that are not yet covered, so that each run
                        increases the coverage
  --insecure            do not verify the auth server's TLS certificate
  -P POLICY_NAME, --policy-name=POLICY_NAME
                        storage policy
  -s SECTION, --section=SECTION
                        section of conf_file that overrides [dispersion]
`

// Populate runs swift-dispersion-populate.
func Populate(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("swift-dispersion-populate", pflag.ContinueOnError)
	var c commonOptions
	c.flags(f)
	containerStart := f.Int("container-suffix-start", 0, "")
	objectStart := f.Int("object-suffix-start", 0, "")
	noOverlap := f.Bool("no-overlap", false, "")
	if code, done := parse(f, args, std, populateHelp); done {
		return code
	}
	w, err := load(h, std, f.Args(), c)
	if err == nil {
		w.printf("Using storage policy: %s \n", w.policy.Name)
		err = w.populate(ctx, c, *containerStart, *objectStart, *noOverlap)
	}
	if err != nil {
		fmt.Fprintln(std.Err, err)
		return 1
	}
	return 0
}

func (w *session) populate(ctx context.Context, c commonOptions, containerStart, objectStart int, noOverlap bool) error {
	coverage := w.conf.Float("dispersion_coverage", 1, 0, 1e6)
	containers := w.conf.Bool("container_populate", true) && !c.objectOnly
	objects := w.conf.Bool("object_populate", true) && !c.containerOnly
	if err := w.conf.Err(); err != nil {
		return err
	}
	if !containers && !objects {
		return errors.New("Neither container or object populate is set to run") //nolint:staticcheck // Swift's message
	}
	if err := w.authenticate(ctx, c.insecure); err != nil {
		return err
	}
	defer w.account.close()
	if containers {
		s := samplePlan{
			kind: "container", coverage: coverage, from: containerStart, noOverlap: noOverlap,
			prefix: w.containerPrefix() + "_", pathOf: w.container, put: w.putContainer,
		}
		if err := w.createSamples(ctx, s, "container", "", w.containerPrefix()); err != nil {
			return err
		}
	}
	if !objects {
		return nil
	}
	if _, err := w.putContainer(ctx, w.objectContainer()); err != nil {
		return err
	}
	s := samplePlan{
		kind: "object", coverage: coverage, from: objectStart, noOverlap: noOverlap,
		prefix: objectPrefix, pathOf: w.object, put: w.putObject,
	}
	return w.createSamples(ctx, s, w.policy.RingName(), "/"+w.objectContainer(), objectPrefix)
}

func (w *session) putContainer(ctx context.Context, name string) (retries int, err error) {
	h := http.Header{}
	h.Set("X-Storage-Policy", w.policy.Name)
	_, retries, err = w.account.do(ctx, http.MethodPut, "/"+name, h, nil)
	return retries, err
}

func (w *session) putObject(ctx context.Context, name string) (retries int, err error) {
	h := http.Header{}
	h.Set("X-Object-Meta-Dispersion", name)
	_, retries, err = w.account.do(ctx, http.MethodPut, "/"+w.objectContainer()+"/"+name, h, []byte(name))
	return retries, err
}

// samplePlan describes the containers or objects to create. Candidate names are numbered, and
// the first that maps to a partition is created.
type samplePlan struct {
	kind      string
	coverage  float64 // of all partitions, in percent
	from      int     // names with lower numbers are assumed to exist
	noOverlap bool    // coverage is in addition to the existing samples
	prefix    string
	pathOf    func(name string) swift.Path
	put       func(ctx context.Context, name string) (retries int, err error)
}

// createSamples creates containers or objects in the partitions of a ring. With noOverlap, it
// first lists the existing ones at listPath.
func (w *session) createSamples(ctx context.Context, s samplePlan, ringName, listPath, prefix string) error {
	r, err := w.ring(ringName)
	if err != nil {
		return err
	}
	covered, count := make([]bool, r.Partitions()), 0
	cover := func(name string) bool {
		part := w.partition(r, s.pathOf(name))
		isNew := !covered[part]
		if isNew {
			covered[part] = true
			count++
		}
		return isNew
	}
	if s.noOverlap {
		names, err := w.account.list(ctx, listPath, prefix)
		if err != nil {
			return err
		}
		for _, name := range names {
			cover(name)
		}
	}
	wanted := int(s.coverage / 100 * float64(len(covered)))
	wanted = min(wanted, len(covered)-count)
	p := newProgress(w.std.Out, "Creating "+s.kind+"s", wanted)
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(w.concurrency)
	for i, made := 0, 0; made < wanted && groupCtx.Err() == nil; i++ {
		name := fmt.Sprint(s.prefix, i)
		if !cover(name) {
			continue
		}
		made++
		if i < s.from {
			p.add(1, 0)
			continue
		}
		g.Go(func() error {
			retries, err := s.put(groupCtx, name)
			if err == nil {
				p.add(1, retries)
			}
			return err
		})
	}
	if err := cmp.Or(g.Wait(), ctx.Err()); err != nil {
		return fmt.Errorf("%w\nGave up due to error(s).", err) //nolint:staticcheck,revive // Swift's message
	}
	w.printf("%sCreated %d %ss for dispersion reporting, %s, %d retries\n", clearLine, wanted, s.kind, formatDuration(p.watch.Elapsed()), p.retries())
	if s.noOverlap {
		w.printf("%sTotal %s coverage is now %.2f%%.\n", clearLine, s.kind, 100*float64(count)/float64(len(covered)))
	}
	return nil
}

func (w *session) partition(r *ring.Ring, p swift.Path) uint32 {
	return r.Partition(w.swift.Hasher.Hash(p))
}
