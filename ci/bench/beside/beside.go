// Package beside compares "apus entrypoint" with another server that takes MinIO's command line, each on one
// drive and on four. It prints a Markdown table of start-up, idle use, disk space and request rates.
package beside

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"apus/ci/bench/load"
	"apus/impl/host"
)

const clients = 32

// Benchmark declares the flags of the benchmark and returns it.
func Benchmark(r *load.Run) func(context.Context) error {
	t := &table{Run: r}
	r.BinaryFlag()
	r.RoundFlags(3, 2*time.Second)
	r.ProgramFlag(&t.other, "other", "", "binary of the other server; without it, only apus is measured")
	r.IntFlag(&t.objects, "objects", 10_000, clients+1, "objects of 1 KB that the servers hold while idle")
	r.DurationFlag(&t.idle, "idle", time.Minute, "time for the servers to settle, and then to be measured while idle")
	return t.run
}

func (t *table) run(ctx context.Context) error {
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2)) // idle threads would take time from the servers
	header := "measured"
	for _, drives := range []int{1, 4} {
		t.servers = append(t.servers, &server{name: "apus", command: []string{t.Binary, "entrypoint"}, drives: drives})
		if t.other != "" {
			t.servers = append(t.servers, &server{name: "other", command: []string{t.other}, drives: drives})
		}
	}
	for _, s := range t.servers {
		header += " | " + s.String()
	}
	t.lines = load.NewTable(header)
	t.add("start-up in an empty directory, ms", func(s *server) (float64, error) {
		begun := time.Now()
		err := s.start(ctx, t.Run)
		return float64(time.Since(begun).Milliseconds()), err
	})
	t.measureIdle(ctx)
	t.measureRates(ctx)
	if t.err == nil {
		t.Print(t.lines)
	}
	return t.err
}

// table has a column for each server. After an error it measures nothing more.
type table struct {
	*load.Run
	other   string
	objects int
	idle    time.Duration
	servers []*server
	lines   *load.Table
	err     error
}

// each calls do for one server after another.
func (t *table) each(do func(*server) error) {
	for _, s := range t.servers {
		if t.err == nil {
			err := do(s)
			t.err = load.Unless(err == nil, "%s: %w", s, err)
		}
	}
}

func (t *table) add(name string, measure func(*server) (float64, error)) {
	line := []any{name}
	t.each(func(s *server) error {
		value, err := measure(s)
		line = append(line, load.Number(value))
		return err
	})
	t.Logf("%v", line)
	t.lines.Add(line...)
}

func (t *table) wait(ctx context.Context) {
	if t.err == nil {
		t.err = host.Sleep(ctx, t.idle)
	}
}

// measureIdle fills the servers, leaves them alone, and empties them.
func (t *table) measureIdle(ctx context.Context) {
	fill := load.Row{Op: load.Put, Size: 1000, Clients: clients, MaxOps: t.objects - clients} // each client's first PUT is extra
	t.each(func(s *server) error {
		if err := s.endpoint.Prepare(ctx, []load.Row{fill}); err != nil {
			return err
		}
		_, err := s.endpoint.Measure(ctx, fill, time.Hour)
		return err
	})
	t.wait(ctx)
	before := map[*server]time.Duration{}
	t.each(func(s *server) error { before[s] = load.ProcessCPU(s.Process); return nil })
	t.wait(ctx)
	t.add(fmt.Sprintf("with %d objects of 1 KB: idle CPU, %% of a core", t.objects), func(s *server) (float64, error) {
		return 100 * float64(load.ProcessCPU(s.Process)-before[s]) / float64(t.idle), nil
	})
	t.add("idle resident memory, MiB", func(s *server) (float64, error) {
		bytes, err := load.ResidentMemory(s.PID())
		return float64(bytes) / (1 << 20), err
	})
	perObject := func(s *server) (float64, error) {
		used, err := s.diskUsage()
		return float64(used) / 1024 / float64(t.objects), err
	}
	t.add("disk per object, KiB", perObject)
	t.each(func(s *server) error { return s.endpoint.Remove(ctx) })
	t.wait(ctx)
	t.add(fmt.Sprintf("the same, %.0f s after their deletion", t.idle.Seconds()), perObject)
}

// measureRates lets the servers take turns in every round.
func (t *table) measureRates(ctx context.Context) {
	var rows []load.Row
	for _, op := range []load.Operation{load.Get, load.Put} {
		for _, size := range []int{4 << 10, 1 << 20} {
			rows = append(rows, load.Row{Op: op, Size: size, Clients: clients})
		}
	}
	t.each(func(s *server) error {
		s.endpoint.Container, s.endpoint.Retain = "rates", 256<<20
		return s.endpoint.Prepare(ctx, rows)
	})
	for _, row := range rows {
		if row.Op == load.Put {
			row.MaxOps = 160 << 20 / row.Size // to spare the disk
		}
		var results [][]load.Samples
		if t.err == nil {
			results, t.err = load.Alternate(t.Run, []load.Row{row}, t.servers, func(row load.Row, s *server) (load.Sample, error) {
				return s.endpoint.Measure(ctx, row, t.Length)
			})
		}
		t.add(fmt.Sprintf("%s of %s, requests/s", row.Op, row.SizeName()), func(s *server) (float64, error) {
			return results[0][slices.Index(t.servers, s)].Median().PerSec, nil
		})
	}
}
