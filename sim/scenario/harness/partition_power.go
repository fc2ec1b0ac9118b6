package harness

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring/builder"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/objectrelinker"
	"apus/impl/tools/partitionpower"
	"apus/sim/cluster"
	"apus/sim/engine"
)

const (
	// ringReload is how long a daemon may keep using a ring whose file has been replaced.
	ringReload = 15 * time.Second
	// maxRingSpread is the longest time in which a ring is copied to all machines.
	maxRingSpread = 12 * time.Second
	// increaseTimeout limits what remains of an increase once the faults have ended.
	increaseTimeout = 4 * time.Minute
)

// Increase increases the partition power of a storage policy as docs/operate/partition-power.md tells an
// operator to, while clients and faults are active.
type Increase struct {
	// Killed, if set before the increase begins, is called with the index of a node whose relinker was killed.
	Killed func(node int)

	world   *engine.World
	cluster *cluster.Cluster
	policy  *policy.Policy
	rng     *rand.Rand
	stop    context.CancelFunc
	done    chan error
	mu      struct {
		sync.Mutex
		stage  string
		output string // of the last command
	}
}

// NewIncrease begins an increase at a random time within the given one. With cancel, the operator cancels it halfway.
func NewIncrease(ctx context.Context, w *engine.World, c *cluster.Cluster, within time.Duration, cancel bool) *Increase {
	all := c.Policies().All()
	return NewIncreaseOf(ctx, w, c, all[w.Stream("policy of the increase").IntN(len(all))], within, cancel)
}

// NewIncreaseOf is like NewIncrease for a given storage policy.
func NewIncreaseOf(ctx context.Context, w *engine.World, c *cluster.Cluster, p *policy.Policy, within time.Duration, cancel bool) *Increase {
	rng := w.Stream("increase")
	x := &Increase{world: w, cluster: c, policy: p, rng: rng, done: make(chan error, 1)}
	ctx, x.stop = context.WithCancel(ctx)
	go func() {
		_ = host.Sleep(ctx, time.Duration(rng.Int64N(int64(within)))) // run returns the error
		x.done <- x.run(ctx, cancel)
	}()
	return x
}

func (x *Increase) run(ctx context.Context, cancel bool) error {
	end, ok := x.cluster.BeginIncrease(x.policy.RingName())
	for ; !ok; end, ok = x.cluster.BeginIncrease(x.policy.RingName()) {
		if err := host.Sleep(ctx, 2*ringReload); err != nil {
			return err
		}
	}
	defer end()
	decision, decide := "increased", (*builder.Builder).Increase
	if cancel {
		decision, decide = "canceled", (*builder.Builder).CancelIncrease
	}
	for _, step := range []struct {
		stage   string
		change  func(*builder.Builder) bool
		command string // of the relinker
	}{{"prepared", (*builder.Builder).PrepareIncrease, "relink"}, {decision, decide, "cleanup"}, {"finished", (*builder.Builder).FinishIncrease, ""}} {
		x.enter(step.stage)
		spread := time.Duration(x.rng.Int64N(int64(maxRingSpread)))
		if err := x.cluster.StepRing(ctx, x.policy.RingName(), step.change, x.rng, spread); err != nil {
			return err
		}
		if step.command == "" {
			break
		}
		x.retry(ctx, func() bool { return x.status(ctx) == relinkerIsSafe })
		x.retry(ctx, func() bool { x.relinkAll(ctx, step.command); return x.status(ctx) == nextRingIsSafe })
		if ctx.Err() != nil {
			break
		}
	}
	return host.Sleep(ctx, ringReload)
}

// Exit codes of "apus partition-power".
const (
	nextRingIsSafe = 0
	relinkerIsSafe = 3
)

// status runs "apus partition-power". The proxies have the ring file, and load it while the
// command waits for the object servers to do so.
func (x *Increase) status(ctx context.Context) int {
	return x.command(ctx, commandMachine, partitionpower.Run, "--proxies-checked", "--policy="+x.policy.Name)
}

func (x *Increase) command(ctx context.Context, machine string, tool tools.Tool, args ...string) int {
	code, output := x.cluster.RunTool(ctx, machine, tool, args...)
	if ctx.Err() == nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.mu.output = output
	}
	return code
}

// retry calls try until it succeeds or ctx ends.
func (x *Increase) retry(ctx context.Context, try func() bool) {
	for pause := time.Second; ctx.Err() == nil && !try(); pause = min(2*pause, ringReload/3) {
		_ = host.Sleep(ctx, pause) // the loop checks ctx
	}
}

func (x *Increase) enter(stage string) {
	x.world.Milestone("partition power", x.policy.Name, stage)
	x.world.Mark("partition power " + stage)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.stage = stage
}

// relinkAll runs a command of the relinker on all nodes, each until it succeeds. Some runs are killed.
func (x *Increase) relinkAll(ctx context.Context, command string) {
	var nodes sync.WaitGroup
	for node := range x.cluster.Nodes() {
		rng := rand.New(rand.NewPCG(x.rng.Uint64(), 0))
		nodes.Go(func() { x.retry(ctx, func() bool { return x.relink(ctx, node, command, rng) }) })
	}
	nodes.Wait()
}

// relink runs the relinker once, slowly enough to meet requests and faults.
func (x *Increase) relink(ctx context.Context, node int, command string, rng *rand.Rand) bool {
	limit := increaseTimeout
	if rng.IntN(3) == 0 {
		limit = time.Duration(rng.Int64N(int64(time.Second)))
	}
	ctx, kill := context.WithTimeout(ctx, limit)
	defer kill()
	sameUser := func(user, devices string) error { return nil }
	code := x.command(ctx, x.cluster.Nodes()[node].Name, objectrelinker.Command(sameUser), command, cluster.ObjectServerConf, "--files-per-second=20")
	if ctx.Err() != nil {
		x.world.Mark("relinker killed")
		if x.Killed != nil {
			x.Killed(node)
		}
	}
	return code == 0 && ctx.Err() == nil
}

// Await waits for the end of the increase, after the faults have ended. x may be nil.
func (x *Increase) Await(r *engine.Report) error {
	if x == nil {
		return nil
	}
	r.Checks++
	defer x.stop()
	select {
	case err := <-x.done:
		return err
	case <-time.After(increaseTimeout):
	}
	x.Abort()
	x.mu.Lock()
	defer x.mu.Unlock()
	r.Violations = append(r.Violations, engine.Violation{
		Check: "relink/stuck", Message: fmt.Sprintf("the partition power increase is still %s after %v without faults", x.mu.stage, increaseTimeout), Detail: x.mu.output,
	})
	return nil
}

// Abort interrupts the increase, instead of Await. x may be nil.
func (x *Increase) Abort() {
	if x != nil {
		x.stop()
		<-x.done
	}
}

// CheckLeftovers reports the object files that are not in their partition of the final ring. x may
// be nil.
func (x *Increase) CheckLeftovers(r *engine.Report) error {
	if x == nil {
		return nil
	}
	r.Checks++
	var left []string
	final := x.cluster.Ring(x.policy.RingName())
	err := forEachDevice(x.cluster, func(fs host.FS, node int, dir string) error {
		root := path.Join(dir, x.policy.DataDir())
		return WalkFiles(fs, root, func(name string) error {
			var hash swift.Hash
			at := strings.Split(strings.TrimPrefix(name, root+"/"), "/")
			if len(at) != 4 {
				return nil
			}
			_, err := hex.Decode(hash[:], []byte(at[2]))
			if err == nil && at[0] != strconv.FormatUint(uint64(final.Partition(hash)), 10) {
				left = append(left, fmt.Sprintf("%s on node%d", name, node+1))
			}
			return err
		})
	})
	if len(left) > 0 {
		r.Violations = append(r.Violations, engine.Violation{
			Check: "relink/leftover", Message: "after the partition power increase, the wrong partition has " + left[0], Detail: strings.Join(left, "\n"),
		})
	}
	return err
}
