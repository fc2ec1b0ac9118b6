package daemons

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// statsPassInterval is longer than a run of TestStatistics, so that daemons run only on request.
const statsPassInterval = 1000 * time.Hour

// TestStatistics runs one daemon after another on a known amount of work, and compares its log,
// statsd and Prometheus metrics and recon data with the changes on disk.
func TestStatistics(t *testing.T) {
	for seed := range numSeeds(4, 24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { engine.RunTest(t, seed, runStatistics) })
	}
}

func runStatistics(ctx context.Context, w *engine.World) (*engine.Report, error) {
	f := &statsRun{world: w, names: map[string]swift.Path{}, nodeDown: map[string]bool{}, containerDown: map[string]bool{}, rng: w.Stream("figures"), report: &engine.Report{Faults: map[string]int{}, Marks: map[string]int{}}}
	var disks disk.Config
	if f.rng.IntN(2) == 0 {
		disks.Latency = harness.SSDLatency
	}
	cfg := cluster.Config{
		Disk:  disks,
		Nodes: 4, Clients: 1, PartPower: 3, UpdaterInterval: statsPassInterval,
		Repair: cluster.Repair{Interval: statsPassInterval, ReclaimAge: harness.HealReclaimAge},
		Disks:  f.wrapUnlistable,
		Logged: f.noteExpirerEnd,
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.SetReclaimAge(l, harness.HealReclaimAge)
			l.Policies, l.Cache = harness.ReplicatedPolicies(w), true
			l.Proxy = append(l.Proxy, "allow_account_management = true")
		},
	}
	return harness.RunCluster(ctx, w, cfg, f.report, func(c *cluster.Cluster) (err error) {
		f.c = c
		if err := f.stopDaemons(); err != nil {
			return err
		}
		if f.client, err = harness.Dial(ctx, c, 0); err != nil {
			return err
		}
		return f.run(ctx)
	})
}

// statsRun is the state of one run of TestStatistics.
type statsRun struct {
	world         *engine.World
	c             *cluster.Cluster
	rng           *rand.Rand
	client        *harness.Client
	report        *engine.Report
	names         map[string]swift.Path // by hash
	nodeDown      map[string]bool       // nodes on which no server runs
	containerDown map[string]bool       // nodes whose container server is down
	unlistable    unlistableDir
	expirerEnd    time.Time     // when the object-expirer last finished a pass over its queue
	step          string        // name of the current step
	last          *diskSnapshot // the latest snapshot of the disks, or nil after a change
}

// noteExpirerEnd receives every log line. Only the first node runs the object-expirer.
func (f *statsRun) noteExpirerEnd(_ string, kind daemon.Kind, _ slog.Level, message string) {
	if f.c != nil && kind == daemon.ObjectExpirer && strings.HasPrefix(message, "Pass completed in") {
		f.expirerEnd = f.c.Host(0).Clock.Now()
	}
}

func (f *statsRun) run(ctx context.Context) error {
	booted := len(f.c.Warnings()) // skip the startup warnings about options for other daemons
	if err := f.fill(ctx); err != nil {
		return err
	}
	f.report.Checks++
	for _, m := range f.c.Warnings()[booted:] {
		f.violate("servers", "%s logged a warning although no fault was injected: %s\n%s", m.Machine, m.Message, m.Detail)
	}
	steps := []struct {
		name string
		do   func(context.Context) error
	}{
		{"there is nothing to do", f.stepIdle}, {"container servers were away", f.stepMissedUpdates}, {"something has rotted", f.stepCorruption},
		{"a directory cannot be read", f.auditUnreadableDir}, {"a node was away", f.stepNodeDown}, {"things are over", f.stepDeletions},
	}
	// The steps are slow, so two consecutive seeds share them.
	rand.New(rand.NewPCG(f.world.Seed/2, 0)).Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	for _, s := range slices.Collect(slices.Chunk(steps, (len(steps)+1)/2))[f.world.Seed%2] {
		f.rng, f.step = f.world.Stream("figures "+s.name), s.name
		if err := s.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// put creates a container or an object.
func (f *statsRun) put(ctx context.Context, account, container, object string) error {
	name := "/" + container
	if object != "" {
		name += "/" + object
	}
	p := swift.Path{Account: account, Container: container, Object: object}
	f.names[f.c.Hasher().Hash(p).String()] = p
	f.report.Requests++
	f.last = nil
	k := *f.client
	k.Account = "/v1/" + account
	h := harness.Header{}
	if list := harness.PolicyNames(harness.ReplicatedPolicies(f.world)); object == "" {
		h["X-Storage-Policy"] = list[len(f.names)%len(list)]
	}
	_, err := k.Expect(ctx, http.StatusCreated, "PUT", name, "body of "+object, h)
	return err
}

// fill creates the data on which the daemons work.
func (f *statsRun) fill(ctx context.Context) error {
	for i := range 2 + f.rng.IntN(3) {
		if err := f.put(ctx, cluster.Account, fmt.Sprint("c", i), ""); err != nil {
			return err
		}
		for n := range f.rng.IntN(6) {
			if err := f.put(ctx, cluster.Account, fmt.Sprint("c", i), fmt.Sprint("o", n)); err != nil {
				return err
			}
			if f.rng.IntN(3) > 0 {
				continue
			}
			if _, err := f.client.Expect(ctx, http.StatusNoContent, "DELETE", fmt.Sprintf("/c%d/o%d", i, n), "", nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// stepIdle runs one pass of every daemon on a random node.
func (f *statsRun) stepIdle(ctx context.Context) error {
	return f.passes(ctx, backgroundDaemons()...)
}

// backgroundDaemons returns all daemons that are not servers.
func backgroundDaemons() (kinds []daemon.Kind) {
	return slices.DeleteFunc(daemon.Kinds(), daemon.Kind.IsServer)
}

// passes runs one pass of each daemon on a random node that is up.
func (f *statsRun) passes(ctx context.Context, kinds ...daemon.Kind) error {
	for _, k := range kinds {
		node := f.rng.IntN(len(f.c.Nodes()))
		for f.nodeDown[f.c.Nodes()[node].Name] {
			node = (node + 1) % len(f.c.Nodes())
		}
		if k == daemon.ContainerReconciler || k == daemon.ObjectExpirer {
			node = 0 // only the first node runs these
		}
		if err := f.pass(ctx, node, k); err != nil {
			return err
		}
	}
	return nil
}

// kill kills a process or a node and returns a function that restarts it.
func (f *statsRun) kill(ctx context.Context, target string) (restart func(context.Context) error, err error) {
	undo, err := f.c.Apply(ctx, plan.Event{Kind: "kill", Target: target, For: time.Hour})
	f.report.Faults["kill"]++
	f.last = nil
	return func(ctx context.Context) error {
		f.last = nil
		err := undo(ctx)
		if err == nil {
			err = f.c.AwaitReady(ctx, harness.BootTimeout)
		}
		return errors.Join(err, f.stopDaemons())
	}, err
}

// stopDaemons stops the background daemons. It removes the object-auditor's status file, so
// that its next pass starts from the beginning.
func (f *statsRun) stopDaemons() error {
	err := f.c.StopRepair()
	for i := range f.c.Nodes() {
		if removeErr := f.c.Inspect(i).Remove(harness.FirstDevicePath + "/objects/auditor_status_ALL.json"); !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}
	return err
}

// stepMissedUpdates lets container servers miss client writes and then receive them from the
// updater.
func (f *statsRun) stepMissedUpdates(ctx context.Context) error {
	first := f.rng.IntN(len(f.c.Nodes()))
	var undo []func(context.Context) error
	for i := range 2 {
		node := f.c.Nodes()[(first+i)%len(f.c.Nodes())].Name
		back, err := f.kill(ctx, node+"/container")
		if err != nil {
			return err
		}
		undo, f.containerDown[node] = append(undo, back), true
	}
	for range 1 + f.rng.IntN(5) {
		if err := f.put(ctx, cluster.Account, fmt.Sprint("c", f.rng.IntN(2)), fmt.Sprint("late", f.rng.IntN(3))); err != nil {
			return err
		}
	}
	if err := f.passOnAllNodes(ctx, daemon.ObjectUpdater); err != nil {
		return err
	}
	for _, back := range undo {
		if err := back(ctx); err != nil {
			return err
		}
	}
	clear(f.containerDown)
	return f.passOnAllNodes(ctx, daemon.ObjectUpdater)
}

// passOnAllNodes runs one pass of a daemon on each node that is up.
func (f *statsRun) passOnAllNodes(ctx context.Context, kind daemon.Kind) error {
	for i, n := range f.c.Nodes() {
		if f.nodeDown[n.Name] {
			continue
		}
		if err := f.pass(ctx, i, kind); err != nil {
			return err
		}
	}
	return nil
}

// stepCorruption corrupts files on a node, and lets the auditors find and the replicators
// restore them.
func (f *statsRun) stepCorruption(ctx context.Context) error {
	node := f.rng.IntN(len(f.c.Nodes()))
	for _, rot := range []struct {
		dir, end string
		how      func(host.FS, string) error
		finder   daemon.Kind
	}{
		{"accounts", ".db", harness.TruncateHalf, daemon.AccountAuditor},
		{"containers", ".db", harness.TruncateHalf, daemon.ContainerAuditor},
		{"objects", ".data", harness.TruncateLastByte, daemon.ObjectAuditor},
	} {
		var files []string
		err := harness.WalkFiles(f.c.Inspect(node), "/srv/node/d1/"+rot.dir, func(name string) error {
			if strings.HasSuffix(name, rot.end) {
				files = append(files, name)
			}
			return nil
		})
		if err != nil {
			return err
		}
		if len(files) > 0 {
			if err := rot.how(f.c.Inspect(node), files[f.rng.IntN(len(files))]); err != nil {
				return err
			}
			f.report.Faults["rot"]++
			f.last = nil
		}
		if err := f.pass(ctx, node, rot.finder); err != nil {
			return err
		}
	}
	return f.passes(ctx, daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator)
}

// stepNodeDown kills a node, so that writes go to handoffs, and restarts it.
func (f *statsRun) stepNodeDown(ctx context.Context) error {
	node := f.c.Nodes()[f.rng.IntN(len(f.c.Nodes()))].Name
	back, err := f.kill(ctx, node)
	if err != nil {
		return err
	}
	f.nodeDown[node] = true
	for n := range 1 + f.rng.IntN(4) {
		if err := f.put(ctx, cluster.Account, "c0", fmt.Sprint("stand-in", n)); err != nil {
			return err
		}
	}
	if err := f.put(ctx, cluster.Account, "meanwhile", ""); err != nil {
		return err
	}
	replicators := []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator}
	if err := f.passes(ctx, replicators...); err != nil {
		return err
	}
	clear(f.nodeDown)
	if err := back(ctx); err != nil {
		return err
	}
	for _, k := range replicators {
		if err := f.passOnAllNodes(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// stepDeletions lets objects expire and deletes an account.
func (f *statsRun) stepDeletions(ctx context.Context) error {
	const life = 20 * time.Second
	for n := range 1 + f.rng.IntN(4) {
		name := fmt.Sprint("/c0/ending", n)
		if _, err := f.client.Expect(ctx, http.StatusCreated, "PUT", name, "soon gone", harness.Header{"X-Delete-After": fmt.Sprint(int(life.Seconds()))}); err != nil {
			return err
		}
	}
	admin, err := f.client.AsUser(ctx, "admin:admin", "admin")
	if err != nil {
		return err
	}
	admin.Account = "/v1/AUTH_closed"
	requests := []string{"PUT "}
	for i := range 1 + f.rng.IntN(3) {
		requests = append(requests, fmt.Sprint("PUT /d", i))
		for n := range f.rng.IntN(4) {
			requests = append(requests, fmt.Sprintf("PUT /d%d/o%d", i, n))
		}
	}
	f.last = nil
	for _, r := range requests {
		method, name, _ := strings.Cut(r, " ")
		if _, err := admin.Expect(ctx, http.StatusCreated, method, name, "", nil); err != nil {
			return err
		}
	}
	if err := f.passOnAllNodes(ctx, daemon.ContainerUpdater); err != nil {
		return err
	}
	if _, err := admin.Expect(ctx, http.StatusNoContent, "DELETE", "", "", nil); err != nil {
		return err
	}
	time.Sleep(life)
	f.last = nil
	if err := f.passes(ctx, daemon.ObjectExpirer); err != nil {
		return err
	}
	return f.passOnAllNodes(ctx, daemon.AccountReaper)
}
