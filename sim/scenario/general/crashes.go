package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"apus/faults/plan"
	"apus/sim/disk"
	"apus/sim/reference"
)

// crash stops all storage nodes and proxies at once, in the middle of a round.
type crash struct {
	cutMode string // of a power cut; empty if the processes are killed
	after   int    // operations that change a disk, on average for each
	// thenRemove lets a client of a single node delete the bucket as soon as that has started again.
	thenRemove bool
}

func drawCrash(rng *rand.Rand) *crash {
	return &crash{cutMode: pick(rng, "", "", "", "drop", "random", "metadata"), after: 1 + rng.IntN(pick(rng, 30, 100, 300)), thenRemove: rng.IntN(4) == 0}
}

func (k *crash) String() string {
	if k.cutMode == "" {
		return fmt.Sprintf("all processes are killed after %d disk operations", k.after)
	}
	return fmt.Sprintf("all machines lose power (mode %s) after %d disk operations", k.cutMode, k.after)
}

func (k *crash) event(node string) plan.Event {
	if k.cutMode == "" {
		return plan.Event{Kind: "kill", Target: node}
	}
	return plan.Event{Kind: "power-cut", Target: node, Args: map[string]string{"mode": k.cutMode}}
}

// disks returns the disk of each node. A power cut replaces them.
func (r *run) disks() (disks []*disk.Disk) {
	for i, n := range r.cluster.Nodes() {
		disks = append(disks, r.cluster.Device(i, n.Devices[0]))
	}
	return disks
}

// playCrash plays the n-th round until its crash, or else crashes at its end, and starts the machines again.
func (c *toolCase) playCrash(ctx context.Context, n int, rd toolRound) error {
	disks, due := c.run.disks(), make(chan struct{})
	trigger := sync.OnceFunc(func() { close(due) })
	var operations atomic.Int64
	for _, d := range disks {
		d.OnOp(func(disk.Op, func(disk.CutMode) *disk.Disk) {
			if operations.Add(1) == int64(rd.crash.after*len(disks)) {
				trigger()
			}
		})
		defer d.OnOp(nil)
	}
	var clients sync.WaitGroup
	clients.Go(func() { c.runTools(ctx, n, rd.tools, true); trigger() })
	<-due
	c.crashed.Store(true)
	c.note("%v", rd.crash)
	err := c.run.crashAll(ctx, rd.crash)
	clients.Wait()
	c.crashed.Store(false)
	c.unsettled, c.leftovers = true, true
	if err == nil && rd.crash.thenRemove && c.run.deployment == singleNode {
		c.runTools(ctx, n, []tool{remover}, true)
	}
	return err
}

// crashAll stops all storage nodes and proxies, and returns when they serve again.
func (r *run) crashAll(ctx context.Context, k *crash) (err error) {
	down := &period{health: reference.Degraded, interrupts: true, outage: outage{Event: k.event(""), to: -1}}
	r.outages.add(down)
	defer func() { down.to = r.world.Now() }()
	r.countFault("crash-of-all")
	var events []plan.Event
	for _, n := range r.cluster.Nodes() {
		events = append(events, k.event(n.Name))
	}
	for i := range r.endpoint.Proxies {
		events = append(events, plan.Event{Kind: "kill", Target: fmt.Sprint("proxy", i+1)})
	}
	starts := make([]func(context.Context) error, len(events))
	for i, e := range events {
		if starts[i], err = r.cluster.Apply(ctx, e); err != nil {
			return err
		}
	}
	time.Sleep(time.Second)
	for _, start := range starts {
		err = errors.Join(err, start(ctx))
	}
	return errors.Join(err, r.cluster.AwaitReady(ctx, time.Minute))
}
