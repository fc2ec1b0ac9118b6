package relinker

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/sim/disk"
)

func inBubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func forPolicies(t *testing.T, f func(*testing.T, *node)) {
	for index, name := range []string{"replicated", "erasure-coded"} {
		inBubble(t, name, func(t *testing.T) { f(t, newNode(t, index, 1)) })
	}
}

func TestIncreaseAndCancel(t *testing.T) {
	for _, final := range []int{power + 1, power} {
		t.Run(fmt.Sprint("to power ", final), func(t *testing.T) {
			forPolicies(t, func(t *testing.T, n *node) {
				n.populate(30)
				n.requireHashes()
				_, err := n.run(Job{Step: Relink})
				require.Equal(t, 2, ExitCode(err))

				n.setRing(power, power+1)
				_, err = n.run(Job{Step: Cleanup})
				require.ErrorIs(t, err, ErrNoPolicy)
				linked := n.mustRun(Relink).Linked
				require.Positive(t, linked)
				n.powerCut(disk.DropUnsynced)
				n.requireAt(power)
				n.requireAt(power + 1)
				n.requireHashes()

				n.setRing(final, final)
				stats := n.mustRun(Cleanup)
				require.Equal(t, linked, stats.Removed)
				require.Zero(t, stats.Linked)
				n.powerCut(disk.DropUnsynced)
				n.requireOnlyAt(final)
				n.requireHashes()
			})
		})
	}
}

// Each operation of a step fails in turn, or the power is cut before it. The objects stay readable,
// a run that reports success is durable, and a second run completes the step. The cleanup has to
// create the links itself, so that it depends on their order with the removals.
func TestFailAndCutAnywhere(t *testing.T) {
	for _, step := range []Step{Relink, Cleanup} {
		for policyIndex, cut := range []bool{false, true} {
			t.Run(fmt.Sprint(step, " cut=", cut), func(t *testing.T) {
				t.Parallel()
				for i, over := int64(1), false; !over && !t.Failed(); i++ {
					inBubble(t, fmt.Sprint(i), func(t *testing.T) { over = interrupt(newNode(t, policyIndex, uint64(i)), step, cut, i) })
				}
			})
		}
	}
}

func interrupt(n *node, step Step, cut bool, i int64) (over bool) {
	n.populate(3)
	n.requireHashes()
	if step == Relink {
		n.setRing(power, power+1)
	} else {
		n.setRing(power+1, power+1)
	}
	d := n.machine.Disk(device)
	at := d.Ops() + i
	if cut {
		d.SetCrashAt(at)
	} else {
		d.FailAt(at, host.ErrIO)
	}
	_, err := n.run(Job{Step: step})
	over = d.Ops() < at
	if over {
		require.NoError(n.t, err)
	}
	n.powerCut([]disk.CutMode{disk.RandomSubset, disk.DropUnsynced, disk.RandomSubset}[i%3])
	n.machine.Disk(device).FailAt(0, nil)
	n.requireHashes()
	if step == Relink {
		n.requireAt(power)
	}
	if err != nil {
		n.mustRun(step)
		n.powerCut(disk.DropUnsynced)
	}
	if n.requireAt(power + 1); step == Cleanup {
		n.requireOnlyAt(power + 1)
	}
	n.requireHashes()
	return over
}
