package engine

import (
	"fmt"
	"slices"
	"strings"
)

// Order is the scheduling policy for runnable goroutines. It has an effect only in the
// deterministic engine.
type Order string

// Scheduling orders. In all of them except InOrder, the seed determines which goroutine runs
// next.
const (
	// Shuffled runs each goroutine until it blocks.
	Shuffled Order = ""
	// Random may also preempt a goroutine at synchronization points: mutexes, channels and go
	// statements.
	Random Order = "random"
	// Priorities gives each goroutine a priority and lowers it at a few synchronization
	// points. It finds bugs that need few context switches at exactly the right places (PCT,
	// Burckhardt et al., 2010).
	Priorities Order = "pct"
	// InOrder runs goroutines in the order in which they became runnable.
	InOrder Order = "fifo"
)

// orders is indexed by the numbers that the patched runtime uses.
var orders = []Order{InOrder, Shuffled, Random, Priorities}

func (o Order) number() uint8 { return uint8(slices.Index(orders, o)) }

// String implements fmt.Stringer and pflag.Value.
func (o *Order) String() string {
	if *o == Shuffled {
		return "shuffled"
	}
	return string(*o)
}

// Set implements pflag.Value.
func (o *Order) Set(name string) error {
	var names []string
	for _, known := range orders {
		if known.String() == name {
			*o = known
			return nil
		}
		names = append(names, known.String())
	}
	return fmt.Errorf("must be one of %s", strings.Join(names, ", "))
}

// Type implements pflag.Value.
func (o *Order) Type() string { return "order" }

// Preempt switches the run to the order [Random], unless its job names another than the default.
func (w *World) Preempt() {
	if w.order == Shuffled {
		w.order = Random
		runtimeSeed(mix(w.Seed+1), w.order.number())
	}
}

// Reseed restarts the randomness of the runtime from a name. What follows then depends less on how many numbers
// earlier parts of the run have drawn, and is more likely to recur without them.
func (w *World) Reseed(name string) {
	runtimeSeed(w.Stream("runtime "+name).Uint64(), w.order.number())
}
