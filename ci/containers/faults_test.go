package containers

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/model"
	"apus/sim/scenario/harness"
	"apus/sim/workload"
)

// defaultPlan impairs one machine at a time and lets the cluster recover between faults.
const defaultPlan = `
at 3s  for 7s pause node1
at 22s for 6s kill node2
at 40s for 7s partition node3 <-> proxy1
at 59s for 2s restart node1
`

var (
	planFile = flag.String("plan", "", "file with a fault plan to use instead of the built-in one")
	seed     = flag.Uint64("seed", 1, "seed of the workload")
)

const (
	faultsTimeout   = 5 * time.Minute // for the entire test
	responseTimeout = 30 * time.Second
	updatesTimeout  = time.Minute // until the updaters have delivered everything
	// clockError allows for adjustments of the machines' shared wall clock while the test
	// measures with the monotonic clock.
	clockError = 100 * time.Millisecond
	// artifactsDir receives the history of a failed run.
	artifactsDir = "../../out/containers"
)

// testFaults runs a workload under a fault plan, then checks the clients' history and the disk
// contents as a simulation does.
func testFaults(t *testing.T, d *deployment) {
	p := readPlan(t)
	ctx, cancel := context.WithTimeout(t.Context(), faultsTimeout)
	defer cancel()
	run := &faultRun{deployment: d, plan: p, rules: budget.DefaultRules()}
	outside := budget.Check(p, d.topology(), run.rules)
	for _, line := range outside {
		t.Log("outside the budget:", line)
	}
	if err := run.execute(ctx); err != nil {
		t.Fatal(err)
	}
	for _, e := range plan.Unfired(p, d.Fired()) {
		t.Errorf("planned fault never fired: %s", e)
	}
	if err := run.waitForUpdates(ctx); err != nil {
		t.Error(err)
	}
	d.stop(t)
	report, err := run.runChecks(ctx, len(outside) == 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d operations, %d records and %d rows on disk\n%s", len(run.history.Ops), len(run.seen.Records), len(run.seen.Rows), report)
	for _, v := range report.Violations() {
		t.Error(v)
	}
	if t.Failed() {
		run.saveArtifacts(t)
	}
}

func readPlan(t *testing.T) plan.Plan {
	t.Helper()
	text := defaultPlan
	if *planFile != "" {
		raw, err := os.ReadFile(*planFile)
		if err != nil {
			t.Fatal(err)
		}
		text = string(raw)
	}
	p, err := plan.Parse(text)
	if err == nil {
		err = p.Validate(catalog.Vocabulary{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// faultRun is one run in progress.
type faultRun struct {
	*deployment
	plan    plan.Plan
	rules   budget.Rules
	start   time.Time
	healed  time.Duration
	steps   []plan.Step
	history *model.History
	seen    *check.Seen
}

// execute runs the workload and the fault plan concurrently. Once the cluster has healed and
// converged, it runs a second, short workload.
func (r *faultRun) execute(ctx context.Context) error {
	r.start = time.Now()
	r.history = &model.History{Seed: *seed, Values: map[model.ValueID]model.Value{}}
	var faults sync.WaitGroup
	var planErr error
	faults.Go(func() {
		planErr = plan.Run(ctx, r.plan, r.deployment, func(s plan.Step) { r.steps = append(r.steps, s) })
	})
	cfg := workload.DefaultConfig()
	cfg.Clients = 4
	cfg.Steps = int(r.plan.End()/cfg.Think) * 3 / 4
	err := r.runWorkload(ctx, cfg, *seed, 0)
	faults.Wait()
	r.healed = time.Since(r.start)
	if err = errors.Join(err, planErr); err != nil {
		return err
	}
	select {
	case <-time.After(r.rules.Settle + time.Second):
	case <-ctx.Done():
		return ctx.Err()
	}
	cfg.Steps, cfg.Leave, cfg.Impatient = 15, 0, 0
	return r.runWorkload(ctx, cfg, *seed+faultFreeSeed, faultFreeFirstClient)
}

// The fault-free phase uses different seeds and client IDs from the first phase.
const (
	faultFreeSeed        = 1 << 40
	faultFreeFirstClient = 100
)

// runWorkload runs a workload and appends its operations to the history.
func (r *faultRun) runWorkload(ctx context.Context, cfg workload.Config, seed uint64, firstClient int) error {
	script, err := workload.Draw(seed, rand.New(rand.NewPCG(seed, 0)), cfg)
	if err != nil {
		return err
	}
	net := real.New("client", slog.New(slog.DiscardHandler)).Net
	h, err := workload.Run(ctx, script, workload.World{
		Net: func(int) host.Net { return net }, Proxies: r.addrs, User: "test:tester", Key: "testing", Start: r.start,
	})
	if h != nil {
		for _, op := range h.Ops {
			op.Client += firstClient
		}
		r.history.Ops = append(r.history.Ops, h.Ops...)
		maps.Copy(r.history.Values, h.Values)
		r.history.Sort()
	}
	return err
}

// waitForUpdates waits until no container update is queued on any disk.
func (r *faultRun) waitForUpdates(ctx context.Context) error {
	for begun := time.Now(); ; {
		queued, err := r.queued()
		if err != nil || queued == nil {
			return err
		}
		if time.Since(begun) > updatesTimeout {
			return fmt.Errorf("%v after everything was healed these updates are still queued:\n%s", updatesTimeout, strings.Join(queued, "\n"))
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (r *faultRun) queued() ([]string, error) {
	var out []string
	for _, n := range r.layout.Nodes {
		err := filepath.WalkDir(r.devices(n.Name), func(name string, e fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // delivered meanwhile
			}
			if err == nil && !e.IsDir() && strings.Contains(name, "/async_pending") {
				out = append(out, name)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// devices returns the host directory that holds a node's devices.
func (d *deployment) devices(node string) string { return filepath.Join(d.dir, node, "srv/node") }

// runChecks runs every simulation check that is possible from outside the cluster.
func (r *faultRun) runChecks(ctx context.Context, strict bool) (check.Report, error) {
	r.history.Facts = r.facts()
	hasher, err := swift.NewHasher("", r.layout.HashSuffix)
	if err != nil {
		return nil, err
	}
	r.seen = &check.Seen{}
	h := real.New("judge", slog.New(slog.DiscardHandler))
	for _, n := range r.layout.Nodes {
		root := r.devices(n.Name)
		records, err := check.Scan(h.FS, root, n.Name, n.Zone, n.Devices, diskfile.ReadMetadata)
		if err != nil {
			return nil, err
		}
		r.seen.Records = append(r.seen.Records, records...)
		for _, disk := range n.Devices {
			if err := harness.Databases(ctx, h, hasher, model.Device{Node: n.Name, Disk: disk}, filepath.Join(root, disk), r.seen); err != nil {
				return nil, err
			}
		}
	}
	r.seen.Databases = nil // the test has not waited for the accounts to list all containers
	report, _ := check.Judge(r.history, check.Options{
		Within: responseTimeout, Strict: strict, Limits: check.DefaultLimits(), Seen: r.seen, Hasher: hasher,
	})
	return report, nil
}

// facts describes the conditions of the run. A fault lasts from its planned start until the
// engine has undone it.
func (r *faultRun) facts() model.Facts {
	f := model.Facts{
		Epoch: r.start, Skew: clockError, FaultFree: len(r.plan) == 0, Copies: 2, Settle: r.rules.Settle, Healed: r.healed,
	}
	over := map[string]time.Duration{}
	for _, s := range r.steps {
		if s.Undo {
			over[s.Event.String()] = s.Time
		}
	}
	for _, i := range r.topology().Impairments(r.plan) {
		f.Impaired = append(f.Impaired, model.Impairment{
			Node: i.Node, Zone: i.Zone, From: i.From, To: max(i.To, over[i.Why]), Why: i.Why,
		})
	}
	return f
}

// saveArtifacts saves the history and steps of a failed run for debugging.
func (r *faultRun) saveArtifacts(t *testing.T) {
	t.Helper()
	var history bytes.Buffer
	steps := ""
	for _, s := range r.steps {
		steps += s.String() + "\n"
	}
	err := errors.Join(r.history.Save(&history), os.MkdirAll(artifactsDir, 0o755),
		os.WriteFile(filepath.Join(artifactsDir, "history.json"), history.Bytes(), 0o644),
		os.WriteFile(filepath.Join(artifactsDir, "steps.txt"), []byte(steps), 0o644))
	if err != nil {
		t.Error(err)
	}
	t.Logf("seed %d; history and steps are in %s", *seed, artifactsDir)
}
