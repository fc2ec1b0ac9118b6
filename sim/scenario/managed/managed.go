// Package managed holds the scenario that tests managed clusters.
//
// The agents and the commands of "apus cluster" are the production code, on simulated machines. The storage servers
// are a model (data.go), in which each partition holds one item.
package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"apus/impl/cluster"
	"apus/sim/engine"
	simnet "apus/sim/net"
)

const (
	// faultPhase is the time for which operators and faults change the cluster.
	faultPhase = 4 * time.Minute
	// convergenceBound is the time that the cluster then has to match its spec. A step takes about 40 seconds.
	convergenceBound = 20 * time.Minute
	operators        = 2
)

// run is the state of one seed.
type run struct {
	world     *engine.World
	net       *simnet.Network
	tasks     sync.WaitGroup
	processes sync.WaitGroup

	// mu guards the fields below, and the machines. A task holds it except while it waits.
	mu       sync.Mutex
	report   engine.Report
	machines []*machine
	serial   int
	// calm is set after the fault phase, and over after the last check.
	calm, over bool
	// recovered is set once a second sequence of documents has begun, which docs lacks.
	recovered bool
	// cuts counts the network partitions between two machines.
	cuts map[[2]*machine]int
	// docs holds the committed documents in the order of their versions, and texts their encodings.
	docs  []*cluster.Document
	texts map[string]uint64
	// possible counts the commands that have or may have changed the document.
	possible map[change]int
	rings    map[string]*ringData
}

// Run lets several operators change a managed cluster during faults, and then requires that it converges.
func Run(_ context.Context, w *engine.World) (*engine.Report, error) {
	r := &run{
		world: w, net: simnet.New(w.Stream("network"), simnet.Config{Trace: w.Trace}), report: engine.Report{Faults: map[string]int{}},
		cuts: map[[2]*machine]int{}, texts: map[string]uint64{}, possible: map[change]int{}, rings: map[string]*ringData{},
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	rng := w.Stream("cluster")
	for i := range 4 + rng.IntN(3) {
		r.addMachine(rng).wanted = i < 3 || rng.IntN(2) == 0
	}
	if r.found(rng) {
		r.repeat("operator for repairs", 4*time.Second, r.repair)
		for i := range operators {
			r.repeat(fmt.Sprint("operator ", i+1), 30*time.Second, r.operate)
		}
		r.repeat("hardware", time.Minute, r.loseHardware)
		r.repeat("fault", 25*time.Second, func(rng *rand.Rand) { r.task(func() { r.injectFault(rng) }) })
		for end := w.Elapsed() + faultPhase; w.Elapsed() < end && !r.failed(); r.sleep(2 * time.Second) {
			r.checkDisks()
		}
		r.calm = true
		r.unlocked(r.tasks.Wait)
		r.converge(rng, r.world.Stratified("first machine", 3) == 0)
		r.restoreSnapshot(rng)
		r.returnAfterRecovery(rng)
	}
	r.shutDown()
	r.checkHistory()
	return &r.report, nil
}

// converge repairs what only an operator can, and waits for the rest. In some seeds the first machine is lost meanwhile.
func (r *run) converge(rng *rand.Rand, losesFirst bool) {
	why := ""
	for end := r.world.Elapsed() + convergenceBound; r.world.Elapsed() < end && !r.failed(); r.sleep(4 * time.Second) {
		if losesFirst {
			r.loseMachine(r.machines[0], true)
		}
		r.repair(rng)
		r.checkDisks()
		if why = r.divergence(); why == "" {
			r.checkAccess()
			return
		}
	}
	if !r.failed() {
		r.fail("convergence", "%v after the last fault, %s", convergenceBound, why)
		r.report.Violations[0].Detail = r.describe()
	}
}

// repeat calls do at random intervals during the fault phase. Each call is a part of the run.
func (r *run) repeat(name string, maxInterval time.Duration, do func(*rand.Rand)) {
	r.task(func() {
		for i := 1; !r.calm; i++ {
			part := fmt.Sprint(name, ", turn ", i)
			rng := r.world.Stream(part)
			// Whole seconds make the commands of different operators coincide.
			wake := (r.world.Elapsed() + between(rng, time.Second, maxInterval)).Truncate(time.Second)
			if r.sleep(wake - r.world.Elapsed()); !r.calm && r.world.Part(part) {
				do(rng)
			}
		}
	})
}

func (r *run) task(do func()) {
	r.tasks.Go(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		do()
	})
}

func (r *run) unlocked(wait func()) {
	r.mu.Unlock()
	defer r.mu.Lock()
	wait()
}

func (r *run) sleep(d time.Duration) { r.unlocked(func() { time.Sleep(d) }) }

func (r *run) fail(kind, format string, args ...any) {
	if !r.failed() { // later ones are mostly consequences
		r.report.Violations = []engine.Violation{{Check: "managed/" + kind, Message: fmt.Sprintf(format, args...), At: r.world.Now()}}
	}
}

func (r *run) failed() bool { return len(r.report.Violations) > 0 }

func (r *run) latest() *cluster.Document { return r.docs[len(r.docs)-1] }

// unique returns a name that has not been used yet.
func (r *run) unique(prefix string) string {
	r.serial++
	return fmt.Sprint(prefix, r.serial)
}

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)))
}

func pick[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }
