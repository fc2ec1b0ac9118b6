package relinker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/ring"
)

// OrdersFile is the file next to the rings in which the agent of a managed cluster lists the node's orders, in JSON.
// A ring alone is no reason to begin a step, because other machines may still have the previous one.
const OrdersFile = "cluster-relink"

// AgentDir is the directory next to the rings in which that agent keeps its state. A node without it gets no orders.
const AgentDir = "cluster"

// Order asks for a step on some devices. It is void unless the node's ring file has the MD5.
type Order struct {
	Policy  int    `json:"policy"`
	RingMD5 string `json:"ring_md5"`
	// PartPower and NextPartPower select the step, as they do in a ring. For devices that have missed increases both are the
	// ring's partition power, whatever its next one: a cleanup moves objects there from any power.
	PartPower     int      `json:"part_power"`
	NextPartPower int      `json:"next_part_power"`
	Devices       []string `json:"devices"`
}

// Progress is how far a device has got with an order, in partitions. It is zero until the relinker has first saved its state.
type Progress struct {
	Done     int  `json:"done"`
	Total    int  `json:"total"`
	Finished bool `json:"finished"`
}

// Progress reads the state file of a device, which is given by its path. A file that cannot be read shows no progress.
func (o Order) Progress(fsys host.FS, device string) Progress {
	s := o.savedState(fsys, device)
	if s.RingMD5 != o.RingMD5 || s.PartPower != o.PartPower || s.NextPartPower != o.NextPartPower {
		return Progress{}
	}
	done, total := s.count()
	return Progress{done, total, done == total}
}

func (o Order) savedState(fsys host.FS, device string) (s state) {
	raw, err := host.ReadFile(fsys, stateFile(device, &policy.Policy{Index: o.Policy}), maxStateBytes)
	if err != nil || json.Unmarshal(raw, &s) != nil {
		return state{}
	}
	return s
}

const (
	// orderedPerSecond is the default of files_per_second for orders, which run without an operator who watches the load.
	orderedPerSecond = 500
	// retryPause follows a step that has failed.
	retryPause = time.Minute
	maxOrders  = 1 << 24 // bytes
)

// Follower carries out the orders of one node.
type Follower struct {
	FS       host.FS
	Log      *slog.Logger
	SwiftDir string
	// New returns the relinker for an order. Most nodes never get one.
	New func() (*Relinker, error)
}

// Run carries out orders until ctx is canceled. It interrupts a step whose order is withdrawn.
func (f Follower) Run(ctx context.Context) {
	for pause := ring.ReloadInterval; host.Sleep(ctx, pause) == nil; {
		orders, err := f.read()
		for _, o := range orders {
			err = errors.Join(err, panics.Catch(f.Log, "the relinker", func() error { return f.whileOrdered(ctx, o) }))
		}
		if pause = ring.ReloadInterval; err != nil && ctx.Err() == nil {
			f.Log.Warn("the relinker has not finished, and tries again in a minute", "error", err)
			pause = retryPause
		}
	}
}

func (f Follower) read() (orders []Order, err error) {
	name := path.Join(f.SwiftDir, OrdersFile)
	raw, err := host.ReadFile(f.FS, name, maxOrders)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	} else if err := json.Unmarshal(raw, &orders); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return orders, nil
}

// whileOrdered carries out an order for as long as the file has it.
func (f Follower) whileOrdered(ctx context.Context, o Order) error {
	r, err := f.New()
	if err != nil {
		return err
	}
	stands := func() bool {
		orders, _ := f.read() // Run reports the error
		return slices.ContainsFunc(orders, func(now Order) bool {
			return now.Policy == o.Policy && now.RingMD5 == o.RingMD5 && now.NextPartPower == o.NextPartPower && slices.Equal(now.Devices, o.Devices)
		})
	}
	if !stands() { // an earlier order may have taken hours
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher panics.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		for host.Sleep(ctx, ring.ReloadInterval) == nil && stands() {
		}
	})
	if err := r.carryOut(ctx, o); ctx.Err() == nil {
		return err
	}
	return nil
}

// carryOut performs the step of an order on those of its devices that need it.
func (r *Relinker) carryOut(ctx context.Context, o Order) error {
	job := Job{Step: Relink, Devices: slices.DeleteFunc(slices.Clone(o.Devices), func(name string) bool {
		device := path.Join(r.DeviceRoot(), name)
		// A system disk that is restored from a backup has old orders, which would move the objects back.
		return o.Progress(r.host.FS, device).Finished || o.savedState(r.host.FS, device).PartPower > o.PartPower
	})}
	p := r.swift.Policies.ByIndex(o.Policy)
	if len(job.Devices) == 0 || p == nil { // the server has yet to reload swift.conf
		return nil
	}
	rg, err := LoadRing(r.host.FS, r.swiftDir, p)
	if err != nil || rg.MD5 != o.RingMD5 {
		return err
	}
	if o.NextPartPower == o.PartPower {
		job.Step, rg.missed = Cleanup, StepFor(rg.Ring) != Cleanup
	}
	if !r.hasRate {
		r.perSecond = orderedPerSecond
	}
	n := r.newRun(job)
	n.ordered = true
	_, err = n.perform(ctx, []*RingFile{rg})
	return err
}
