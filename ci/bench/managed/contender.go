package managed

import (
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"apus/ci/bench/load"
	"apus/impl/host"
)

const (
	// serveTimeout limits the wait for a contender that has started or resumed.
	serveTimeout = 5 * time.Minute
	// A contender is quiet when it uses at most quietMargin cores more than when idle, for two windows in a row.
	quietWindow      = 400 * time.Millisecond
	quietMargin      = 0.1
	probeBucket      = "probe"
	probesPerMachine = 4
)

// contender is a cluster under measurement.
type contender struct {
	name     string
	machines []*machine
	apus     *cluster // nil for another server
	// check returns an error unless the whole cluster is in service. It gets the paths that a probe has just written.
	check func(written []string) error
	// base has no bucket. plain and versioned are copies of it that have one.
	base, plain, versioned load.Endpoint
	idleCores              float64
}

func (c *contender) String() string { return c.name }

// newContender creates three machines on the bridge. number distinguishes their addresses from those of other contenders.
func newContender(r *load.Run, name string, number int) (c *contender, err error) {
	c = &contender{name: name, base: load.Endpoint{LengthOnly: true, Retain: math.MaxInt64}}
	c.base.CPU, c.base.Flush = c.cpu, r.Sync
	if c.machines, err = newMachines(r, name); err != nil {
		return nil, err
	}
	for n, m := range c.machines {
		if err := m.isolate(r, 10*(number+1)+n+1); err != nil {
			return nil, err
		}
		c.base.Hosts = append(c.base.Hosts, m.endpoint())
	}
	return c, nil
}

// startApus sets up a managed cluster with its defaults, and an IAM user for the clients.
func (c *contender) startApus(ctx context.Context, r *load.Run, binary string, profiles bool) error {
	c.apus = &cluster{binary: binary, machines: c.machines, timeout: serveTimeout}
	c.check = func([]string) error { return c.apus.checkHealthy("replicated") }
	if err := c.apus.setUp(ctx, r); err != nil {
		return err
	}
	if profiles {
		if err := c.apus.enableProfiles(); err != nil {
			return err
		}
	}
	if err := c.apus.awaitHealthy(ctx, "replicated"); err != nil {
		return err
	}
	keys, err := c.apus.addUser()
	c.base.S3 = &keys
	return err
}

func (c *contender) cpu() (sum time.Duration) {
	for _, m := range c.machines {
		sum += load.CPUTime(m.pids()...)
	}
	return sum
}

func (c *contender) signal(sig syscall.Signal) {
	for _, m := range c.machines {
		for _, p := range m.processes {
			p.SignalTree(sig)
		}
	}
}

// prepare waits until the contender serves, measures its idle CPU use, and stores what the rows read.
func (c *contender) prepare(ctx context.Context, rows []row, fill int) (err error) {
	if err := load.Await(ctx, time.Second, serveTimeout, func() error { return c.base.Create(ctx, probeBucket, nil) }); err != nil {
		return err
	}
	if err := c.awaitServing(ctx); err != nil {
		return err
	}
	var windows [5]float64
	for i := range windows {
		windows[i] = c.cores(ctx)
	}
	c.idleCores = slices.Min(windows[:])
	filler := load.Row{Op: load.Put, Size: 100, Clients: 32, MaxOps: max(1, fill-32)} // each client's first PUT is extra
	plain := []load.Row{filler}
	for _, r := range rows {
		plain = append(plain, r.Row)
	}
	c.plain, c.versioned = c.base, c.base
	c.plain.Container, c.versioned.Container = "plain", "versioned"
	if err := c.plain.Prepare(ctx, plain); err != nil {
		return err
	}
	if slices.ContainsFunc(plain, func(r load.Row) bool { return r.Op == load.List }) {
		err = c.plain.FillListing(ctx, listedNames)
	}
	if err == nil && fill > 0 {
		_, err = c.plain.Measure(ctx, filler, time.Hour)
	}
	if err == nil {
		err = c.versioned.Prepare(ctx, []load.Row{{Op: load.Put, Size: small}})
	}
	if err != nil {
		return err
	}
	return c.versioned.EnableVersioning()
}

// awaitServing waits until every machine accepts writes, and the cluster's own check passes.
func (c *contender) awaitServing(ctx context.Context) error {
	return load.Await(ctx, 250*time.Millisecond, serveTimeout, func() error {
		var written []string
		for _, m := range slices.Repeat(c.machines, probesPerMachine) {
			e, path := c.base, probeBucket+"/"+rand.Text()
			e.Hosts, written = []string{m.endpoint()}, append(written, path)
			if err := e.Create(ctx, path, []byte(path)); err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
		}
		return c.check(written)
	})
}

// cores returns the number of cores that the contender uses during the next quietWindow.
func (c *contender) cores(ctx context.Context) float64 {
	before, begun := c.cpu(), time.Now()
	_ = host.Sleep(ctx, quietWindow) // the caller's next step notices the end of ctx
	return float64(c.cpu()-before) / float64(time.Since(begun))
}

// awaitQuiet waits until c has finished its background work, such as elections and deferred writes.
func (b *speed) awaitQuiet(ctx context.Context, c *contender) error {
	for begun, quiet := time.Now(), 0; quiet < 2 && ctx.Err() == nil; {
		if cores := c.cores(ctx); cores <= c.idleCores+quietMargin {
			quiet++
		} else if quiet = 0; time.Since(begun) > b.settle {
			b.Logf("warning: %s still uses %.2f cores without requests; it used %.2f when idle", c, cores, c.idleCores)
			break
		}
	}
	return ctx.Err()
}
