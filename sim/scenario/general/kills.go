package general

import (
	"fmt"
	"math"
	"math/rand/v2"

	"apus/impl/host"
	"apus/sim/scenario/harness"
)

// kill is a SIGKILL for each daemon of a sweep, in the middle of its pass.
type kill struct {
	// networkOnly counts only the daemon's connections and writes to them. Those are few, and lie between
	// the steps of its work on other nodes.
	networkOnly bool
	// limit exceeds the number of the operation before which a daemon is killed.
	limit int64
	seed  uint64
}

// drawKill draws the limit on a logarithmic scale, because a pass takes between a few operations and thousands.
func drawKill(rng *rand.Rand) *kill {
	k, exponent := &kill{networkOnly: rng.IntN(3) > 0, seed: rng.Uint64()}, 11.0
	if k.networkOnly {
		exponent = 7
	}
	k.limit = int64(math.Exp2(3 + rng.Float64()*(exponent-3)))
	return k
}

func (k *kill) String() string {
	operations := "operations"
	if k.networkOnly {
		operations = "network operations"
	}
	return fmt.Sprintf("each is killed within %d %s", k.limit, operations)
}

// armKill returns the function that prepares a daemon on a node for a kill, which may be nil.
func (r *run) armKill(k *kill, node int) func(*host.Host, func()) {
	if k == nil {
		return func(*host.Host, func()) {}
	}
	at := rand.New(rand.NewPCG(k.seed, uint64(node))).Int64N(k.limit)
	return func(h *host.Host, kill func()) {
		hook := &harness.OperationHook{NetworkOnly: k.networkOnly, When: func(n int64) bool { return n == at }}
		hook.Do = func() {
			kill()
			r.noteTempFiles(node)
			r.countFault("daemon-kill")
			r.noteNoise()
		}
		hook.Install(h)
	}
}

// noteTempFiles records the temporary files that a killed process may have left on a node.
func (r *run) noteTempFiles(node int) {
	left := r.tempFiles(node)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tempFilesAtKills = append(r.tempFilesAtKills, left...)
}
