package sharding

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/ci/bench/load"
	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/impl/host"
)

const (
	// loadShards makes shard_container_threshold the default for ten million rows.
	loadShards = 20
	// baselineWindows follow one window of warm-up.
	baselineWindows = 3
	// countTimeout is how long the object count may take to become exact after the last PUT.
	countTimeout = 2 * time.Minute
)

func (b *bench) shardUnderLoad(ctx context.Context) error {
	fmt.Printf("Sharding %d rows into %d shards, with %d clients that offer %d PUTs/s and one that lists; sharders at nice %d\n",
		b.rows, loadShards, b.clients, b.rate, b.nice)
	initial, database, begun := names{b.rows}, filepath.Join(b.Dir, "load.db"), time.Now()
	if err := initial.build(ctx, database, 0); err != nil {
		return err
	}
	c, err := b.start(ctx, "load", peer.Apus, database, b.rows, "auto_shard = true", "auto_shard_all_containers = true",
		fmt.Sprint("interval = ", b.interval.Seconds()), fmt.Sprint("shard_container_threshold = ", 2*b.rows/loadShards))
	if err != nil {
		return err
	}
	if err := os.Remove(database); err != nil {
		return err
	}
	note("building three replicas", "%.0f s, %d MB each", time.Since(begun).Seconds(), c.databaseBytes()/1e6)
	l := &clients{cluster: c, initial: initial, added: map[string]bool{}, pages: map[int][]time.Duration{}}
	return b.runLoad(ctx, l)
}

func (b *bench) runLoad(ctx context.Context, l *clients) error {
	if _, err := l.startAll("container-replicator"); err != nil {
		return err
	}
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = b.clients + 2
	running, stop := context.WithCancel(ctx)
	defer stop()
	group, running := errgroup.WithContext(running)
	pace := time.NewTicker(time.Second / time.Duration(b.rate))
	defer pace.Stop()
	for range b.clients {
		group.Go(func() error { return l.putObjects(running, pace.C) })
	}
	group.Go(func() error { return l.listPages(running) })
	var sharders []*harness.Process
	group.Go(func() (err error) {
		if sharders, err = b.measure(running, l); err == nil {
			stop()
		}
		return err
	})
	if err := group.Wait(); err != nil {
		return err
	}
	added, begun := l.addedNames(), time.Now()
	if err := l.verify(ctx, l.initial, added); err != nil {
		return err
	}
	note("names lost", "none of %d, listed in %.0f s", b.rows+len(added), time.Since(begun).Seconds())
	if err := l.awaitCount(ctx, b.rows+len(added)); err != nil {
		return err
	}
	var peak int64
	for _, d := range sharders {
		size, err := load.PeakMemory(d.PID())
		if err != nil {
			return fmt.Errorf("the memory of a sharder: %w", err)
		}
		peak = max(peak, size)
	}
	b.check(peak < memoryTarget, "peak memory of a sharder", "%d MiB (target < %d)", peak>>20, memoryTarget>>20)
	note("size of the shards", "%d bytes per row and replica", l.databaseBytes()/int64(b.rows+len(added)))
	return nil
}

// startAll starts a daemon on every node.
func (c *cluster) startAll(name string) (all []*harness.Process, err error) {
	for node := range replicas {
		d, err := c.StartSharding(node, peer.Apus, name)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

// measure takes the baseline, starts the sharders, and watches the clients until all replicas are sharded.
func (b *bench) measure(ctx context.Context, l *clients) ([]*harness.Process, error) {
	if err := host.Sleep(ctx, b.window); err != nil {
		return nil, err
	}
	l.takePages()
	baseline, err := l.rate(ctx, baselineWindows*b.window)
	if err != nil {
		return nil, err
	}
	note("PUT rate before sharding", "%.0f/s", baseline)
	notePages("before sharding", l.takePages())
	sharders, err := l.startAll("container-sharder")
	if err != nil {
		return nil, err
	}
	for _, d := range sharders {
		if err := syscall.Setpriority(syscall.PRIO_PGRP, d.PID(), b.nice); err != nil {
			return nil, fmt.Errorf("--nice %d: %w", b.nice, err)
		}
	}
	var rates []float64
	begun := time.Now()
	for l.sharded() < replicas {
		if time.Since(begun) > b.timeout {
			return nil, fmt.Errorf("%d replicas are sharded after --timeout %v", l.sharded(), b.timeout)
		}
		rate, err := l.rate(ctx, b.window)
		if err != nil {
			return nil, err
		}
		rates = append(rates, rate)
		fmt.Fprintf(os.Stderr, "%5.0f s: %5.0f PUTs/s, %d replicas sharded\n", time.Since(begun).Seconds(), rate, l.sharded())
	}
	took, pages := time.Since(begun), l.takePages()
	note("time to shard all replicas", "%.0f s, %.1f s per million rows", took.Seconds(), took.Seconds()*1e6/float64(b.rows))
	for i, d := range sharders {
		note(fmt.Sprint("CPU time of sharder ", i+1), "%.1f s", load.CPUTime(d.PID()).Seconds())
	}
	lowest := slices.Min(rates)
	b.check(lowest >= rateTarget*baseline, "lowest PUT rate", "%.0f/s, %.2f of that before (target %.2f); median %.0f/s",
		lowest, lowest/baseline, rateTarget, load.Median(rates))
	notePages("during sharding", pages)
	if len(pages[smallPage]) == 0 {
		return nil, fmt.Errorf("no page was listed in %v", took)
	}
	median := pages[smallPage][len(pages[smallPage])/2]
	b.check(median < pageTarget, "median page", "%v (target < %v)", median.Round(100*time.Microsecond), pageTarget)
	return sharders, nil
}

func notePages(when string, pages map[int][]time.Duration) {
	for _, limit := range []int{smallPage, largePage} {
		if took := pages[limit]; len(took) > 0 {
			note(fmt.Sprintf("page of %d names %s", limit, when), "median %.1f ms, longest %.0f ms, of %d",
				took[len(took)/2].Seconds()*1e3, took[len(took)-1].Seconds()*1e3, len(took))
		}
	}
}

// awaitCount waits until the shards have reported all objects to the root.
func (c *cluster) awaitCount(ctx context.Context, want int) error {
	for begun := time.Now(); ; {
		h, _, err := c.do(http.MethodHead, "")
		if err != nil {
			return err
		}
		got := h.Get("X-Container-Object-Count")
		if got == strconv.Itoa(want) {
			return nil
		}
		if time.Since(begun) > countTimeout {
			return fmt.Errorf("the container has %s objects instead of %d after %v", got, want, countTimeout)
		}
		if err := host.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}
