package managed

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"apus/ci/bench/load"
)

const (
	small, medium, large = 4 << 10, 1 << 20, 16 << 20
	listedNames          = 1000
	// The names of the rows whose ratio shows the cost of contention.
	oneWriter, manyWriters = "cas-1", "cas-32"
)

// kind is the way in which a row is measured.
type kind int

const (
	plainRequest kind = iota
	versionedPut
	deleteObject
	deleteVersion
	swap
)

// row is a workload. Op is load.Put for all writes, so that a round includes the sync of deferred writes.
type row struct {
	name string
	kind kind
	load.Row
}

func (r row) String() string { return r.name }

func allRows() []row {
	of := func(name string, k kind, op load.Operation, size, clients int) row {
		return row{name, k, load.Row{Op: op, Size: size, Clients: clients}}
	}
	return []row{
		of("get-4k", plainRequest, load.Get, small, 32),
		of("get-1m", plainRequest, load.Get, medium, 32),
		of("get-16m", plainRequest, load.Get, large, 6),
		of("put-4k", plainRequest, load.Put, small, 32),
		of("put-1m", plainRequest, load.Put, medium, 32),
		of("put-16m", plainRequest, load.Put, large, 6),
		of("versioned-put-4k", versionedPut, load.Put, small, 32),
		of("delete-object", deleteObject, load.Put, small, 32),
		of("delete-version", deleteVersion, load.Put, small, 32),
		of("list-1000", plainRequest, load.List, listedNames, 8),
		of(oneWriter, swap, load.Put, small, 1),
		of(manyWriters, swap, load.Put, small, 32),
	}
}

// speed is one run of Speed.
type speed struct {
	*load.Run
	other, against, profiles string
	otherModes               []string
	fill, writeGiB           int
	settle                   time.Duration
	hold                     bool
	rows                     []row
	all                      []*contender
	running                  *contender // the others are paused
}

// Speed measures S3 requests to a cluster with its defaults: a strong policy, mutual TLS between the machines, and
// an IAM key. Each machine has a network namespace, and the clients spread over the three endpoints. Further
// contenders run on machines of the same kind. Only the contender whose round it is runs; the others are paused.
func Speed(r *load.Run) func(context.Context) error {
	b := &speed{Run: r}
	r.BinaryFlag()
	r.RoundFlags(3, 3*time.Second)
	r.ProgramFlag(&b.other, "other", "", "also measure this distributed server, which takes MinIO's command line")
	r.Flags.StringSliceVar(&b.otherModes, "other-modes", []string{"plain", "tls"}, "run --other without TLS (plain), with it (tls), or both")
	r.ProgramFlag(&b.against, "against", "", "also measure this other apus binary")
	r.DurationFlag(&b.settle, "settle", 15*time.Second, "longest wait for a contender to become quiet; it is then measured anyway, with a warning")
	r.IntFlag(&b.fill, "fill", 0, 0, "small objects to store first; 12000 write to 95 % of the 4,096 partitions")
	r.IntFlag(&b.writeGiB, "write-gib", 14, 1, "end the rounds of put-1m and put-16m early, so that together they write about this much to disk")
	r.Flags.StringVar(&b.profiles, "profiles", "", "directory for CPU profiles of the apus nodes, taken in an extra round of each row")
	r.Flags.BoolVar(&b.hold, "hold", false, "print the PIDs, endpoints and keys, and keep the clusters running after the table until an interrupt")
	pattern := r.Flags.String("rows", "", fmt.Sprint("measure only the rows that match this `regexp`: ", allRows()))
	r.Require(func() error {
		selected, err := regexp.Compile(*pattern)
		if err != nil {
			return fmt.Errorf("--rows: %w", err)
		}
		b.rows = slices.DeleteFunc(allRows(), func(r row) bool { return !selected.MatchString(r.name) })
		return load.Unless(len(b.rows) > 0, "--rows %s matches none of %v", *pattern, allRows())
	})
	r.Require(func() error { return load.CheckNames("--other-modes", b.otherModes, []string{"plain", "tls"}) })
	r.Require(enterNamespace)
	return b.run
}

func (b *speed) run(ctx context.Context) error {
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2)) // idle threads would take time from the servers
	if err := b.start(ctx); err != nil {
		return err
	}
	b.limitWrites()
	results, err := load.Alternate(b.Run, b.rows, b.all, func(r row, c *contender) (load.Sample, error) {
		if err := b.warmUp(ctx, r, c); err != nil {
			return load.Sample{}, err
		}
		return b.measure(ctx, r, c, b.Length, func() error { return b.awaitQuiet(ctx, c) })
	})
	if err != nil {
		return err
	}
	b.print(results)
	if err := b.profile(ctx); err != nil || !b.hold {
		return err
	}
	for _, c := range b.all {
		c.signal(syscall.SIGCONT)
	}
	b.Logf("holding until an interrupt; clients must run under nsenter --target %d --net", os.Getpid())
	<-ctx.Done()
	return nil
}

// start starts and prepares one contender after another.
func (b *speed) start(ctx context.Context) error {
	for _, entry := range []struct {
		name, binary string
		wanted       bool
	}{
		{"apus", b.Binary, true}, {"against", b.against, true},
		{"other", b.other, slices.Contains(b.otherModes, "plain")}, {"other-tls", b.other, slices.Contains(b.otherModes, "tls")},
	} {
		if entry.binary == "" || !entry.wanted {
			continue
		}
		c, err := newContender(b.Run, entry.name, len(b.all))
		if err == nil {
			err = b.pause(ctx)
		}
		if err != nil {
			return err
		}
		b.Logf("starting %s", c)
		if b.all, b.running = append(b.all, c), c; strings.HasPrefix(c.name, "other") {
			err = c.startOther(b.Run, entry.binary, c.name == "other-tls")
		} else {
			err = c.startApus(ctx, b.Run, entry.binary, b.profiles != "")
		}
		if err == nil {
			err = c.prepare(ctx, b.rows, b.fill)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		for _, m := range c.machines {
			if b.hold {
				b.Logf("%s, %s: PIDs %v, endpoint %s, key %s, secret %s", c, m.dir, m.pids(), m.endpoint(), c.base.S3.AccessKey, c.base.S3.SecretKey)
			}
		}
	}
	return nil
}

// limitWrites divides --write-gib among the rounds of large PUTs. apus stores three replicas; the other server is
// assumed to store twice the size, as MinIO does on six drives.
func (b *speed) limitWrites() {
	copies := 0
	for _, c := range b.all {
		if copies += 2; c.apus != nil {
			copies++
		}
	}
	percent := map[int]int{medium: 30, large: 70}
	for i, r := range b.rows {
		if r.Op == load.Put && r.Size > small {
			objects := b.writeGiB << 30 / 100 * percent[r.Size] / (copies * b.Rounds * r.Size)
			b.rows[i].MaxOps = max(r.Clients, objects-r.Clients) // each client's first PUT is extra
		}
	}
}

// pause stops the running contender once it is quiet, so that none of its requests times out during the pause.
func (b *speed) pause(ctx context.Context) error {
	if b.running == nil {
		return nil
	}
	err := b.awaitQuiet(ctx, b.running)
	b.running.signal(syscall.SIGSTOP)
	return err
}

// warmUp makes c the running contender, waits until it serves and is quiet, and runs a short unmeasured round.
// Large PUTs are warmed up only by each client's first request, to spare the disk.
func (b *speed) warmUp(ctx context.Context, r row, c *contender) error {
	if b.running != c {
		if err := b.pause(ctx); err != nil {
			return err
		}
		b.running = c
		c.signal(syscall.SIGCONT)
		if err := c.awaitServing(ctx); err != nil {
			return err
		}
	}
	if err := b.awaitQuiet(ctx, c); err != nil || r.MaxOps > 0 || r.kind == deleteObject || r.kind == deleteVersion {
		return err // a round of DELETEs begins with its own unmeasured PUTs
	}
	_, err := b.measure(ctx, r, c, b.Length/4, nil)
	return err
}

// measure runs one round. A round of DELETEs calls settle between storing its objects and deleting them.
func (b *speed) measure(ctx context.Context, r row, c *contender, length time.Duration, settle func() error) (load.Sample, error) {
	switch r.kind {
	case versionedPut:
		return c.versioned.Measure(ctx, r.Row, length)
	case deleteObject:
		return c.plain.MeasureDeletion(ctx, r.Row, length, false, settle)
	case deleteVersion:
		return c.versioned.MeasureDeletion(ctx, r.Row, length, true, settle)
	case swap:
		return c.versioned.MeasureSwaps(ctx, r.Row, length)
	}
	return c.plain.Measure(ctx, r.Row, length)
}

// profile runs an extra round of each row with each apus contender, and saves a CPU profile of each node.
func (b *speed) profile(ctx context.Context) error {
	for _, c := range b.all {
		for _, r := range b.rows {
			if b.profiles == "" || c.apus == nil {
				break
			}
			hosts := map[string]string{}
			for _, m := range c.machines {
				hosts[filepath.Join(b.profiles, fmt.Sprintf("%s.%s.%s.pprof", r, c, m.name))] = m.endpoint()
			}
			if err := b.warmUp(ctx, r, c); err != nil {
				return err
			}
			if err := b.profileRound(ctx, r, c, hosts); err != nil {
				return fmt.Errorf("profiling %s, %s: %w", r, c, err)
			}
		}
	}
	return nil
}

// profileRound starts the profiles with the round or, in a round of DELETEs, after its PUTs.
func (b *speed) profileRound(ctx context.Context, r row, c *contender, hosts map[string]string) error {
	saved := make(chan error, 1)
	begin := func() error {
		err := b.awaitQuiet(ctx, c)
		go func() { saved <- load.Profile(hosts, b.Length) }()
		return err
	}
	if r.kind != deleteObject && r.kind != deleteVersion {
		if err := begin(); err != nil {
			return err
		}
	}
	if _, err := b.measure(ctx, r, c, b.Length, begin); err != nil {
		return err
	}
	return <-saved
}

func (b *speed) print(results [][]load.Samples) {
	rates := load.NewTable("row (clients) | contender | per second | slowest and fastest round | apus ÷ this | server CPU ms each | retries")
	medians := map[string][]float64{}
	for i, r := range b.rows {
		for n, c := range b.all {
			m, ratio, retries := results[i][n].Median(), math.NaN(), ""
			if medians[r.name] = append(medians[r.name], m.PerSec); n > 0 {
				ratio = medians[r.name][0] / m.PerSec
			}
			if r.kind == swap {
				retries = fmt.Sprint(m.Retries, " for ", m.Ops)
			}
			rates.Add(fmt.Sprintf("%s (%d)", r, r.Clients), c, m.PerSec, results[i][n].Spread(), ratio, m.CPU, retries)
		}
	}
	contention := load.NewTable("contender | " + manyWriters + " ÷ " + oneWriter)
	for n, c := range b.all {
		if one, many := medians[oneWriter], medians[manyWriters]; one != nil && many != nil {
			contention.Add(c, many[n]/one[n])
		}
	}
	b.Print(rates, contention)
	if b.all[len(b.all)-1].base.TLS != nil {
		fmt.Println("The clients of other-tls use HTTPS, because it has one port. All other clients use HTTP.")
	}
}
