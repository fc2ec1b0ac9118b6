// Command beside compares "apus entrypoint" with another server that takes MinIO's command line, each on one
// drive and on four. It prints a Markdown table of start-up, idle use, disk space and request rates.
//
//	make bench-beside OTHER=/path/to/minio
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"apus/ci/bench/load"
)

type options struct {
	binary, other, dir string
	objects, rounds    int
	length, idle       time.Duration
}

func main() {
	var o options
	pflag.StringVar(&o.binary, "binary", "bin/apus", "apus binary to measure")
	pflag.StringVar(&o.other, "other", "", "binary of the other server; without it, only apus is measured")
	pflag.StringVar(&o.dir, "dir", "out", "directory on the disk to measure; a temporary subdirectory is created and removed")
	pflag.IntVar(&o.objects, "objects", 10_000, "objects of 1 KB that the servers hold while idle")
	pflag.IntVar(&o.rounds, "rounds", 3, "rounds per request and server")
	pflag.DurationVar(&o.length, "length", 2*time.Second, "duration of each round")
	pflag.DurationVar(&o.idle, "idle", time.Minute, "time for the servers to settle, and then to be measured while idle")
	pflag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench-beside:", err)
		os.Exit(1)
	}
}

const clients = 32

func run(ctx context.Context, o options) error {
	if o.objects <= clients || o.rounds < 1 || o.length <= 0 || o.idle <= 0 {
		return fmt.Errorf("--objects must exceed %d, and --rounds, --length and --idle must be positive", clients)
	}
	root, remove, err := load.TempDir(o.dir, "bench-beside")
	if err != nil {
		return err
	}
	defer remove()
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2)) // idle threads would take time from the servers
	var t table
	for _, drives := range []int{1, 4} {
		t.servers = append(t.servers, &server{name: "apus", command: []string{o.binary, "entrypoint"}, drives: drives})
		if o.other != "" {
			t.servers = append(t.servers, &server{name: "other", command: []string{o.other}, drives: drives})
		}
	}
	for _, s := range t.servers {
		defer s.stop()
	}
	t.add("start-up in an empty directory, ms", func(s *server) (float64, error) {
		begun := time.Now()
		err := s.start(ctx, root)
		return float64(time.Since(begun).Milliseconds()), err
	})
	t.measureIdle(ctx, o)
	t.measureRates(ctx, o)
	if t.err == nil {
		t.print()
	}
	return t.err
}

// table has a column for each server. After an error it measures nothing more.
type table struct {
	servers []*server
	lines   []string
	err     error
}

// each calls do for one server after another.
func (t *table) each(do func(i int, s *server) error) {
	for i, s := range t.servers {
		if t.err != nil {
			return
		} else if err := do(i, s); err != nil {
			t.err = errors.Join(fmt.Errorf("%s: %w", s, err), s.logTail())
		}
	}
}

func (t *table) add(name string, measure func(*server) (float64, error)) {
	line := "| " + name + " |"
	t.each(func(_ int, s *server) error {
		value, err := measure(s)
		line += fmt.Sprintf(" %.*f |", map[bool]int{true: 1}[value < 100], value)
		return err
	})
	fmt.Fprintln(os.Stderr, line)
	t.lines = append(t.lines, line)
}

func (t *table) print() {
	head, rule := "| |", "|---|"
	for _, s := range t.servers {
		head, rule = head+" "+s.String()+" |", rule+"--:|"
	}
	for _, line := range append([]string{head, rule}, t.lines...) {
		fmt.Println(line)
	}
}

func (t *table) wait(ctx context.Context, d time.Duration) {
	if t.err == nil {
		select {
		case <-time.After(d):
		case <-ctx.Done():
			t.err = ctx.Err()
		}
	}
}

// measureIdle fills the servers, leaves them alone, and empties them.
func (t *table) measureIdle(ctx context.Context, o options) {
	fill := load.Row{Op: load.Put, Size: 1000, Clients: clients, MaxOps: o.objects - clients} // each client's first PUT is extra
	t.each(func(_ int, s *server) error {
		if err := s.endpoint.Prepare(ctx, []load.Row{fill}); err != nil {
			return err
		}
		_, err := s.endpoint.Measure(ctx, fill, time.Hour)
		return err
	})
	t.wait(ctx, o.idle)
	before := map[*server]time.Duration{}
	t.each(func(_ int, s *server) (err error) { before[s], err = s.cpu(); return err })
	t.wait(ctx, o.idle)
	t.add(fmt.Sprintf("with %d objects of 1 KB: idle CPU, %% of a core", o.objects), func(s *server) (float64, error) {
		used, err := s.cpu()
		return 100 * float64(used-before[s]) / float64(o.idle), err
	})
	t.add("idle resident memory, MiB", (*server).residentMiB)
	perObject := func(s *server) (float64, error) {
		used, err := s.diskUsage()
		return float64(used) / 1024 / float64(o.objects), err
	}
	t.add("disk per object, KiB", perObject)
	t.each(func(_ int, s *server) error { return s.endpoint.Remove(ctx) })
	t.wait(ctx, o.idle)
	t.add(fmt.Sprintf("the same, %.0f s after their deletion", o.idle.Seconds()), perObject)
}

// measureRates lets the servers take turns in every round.
func (t *table) measureRates(ctx context.Context, o options) {
	var rows []load.Row
	for _, op := range []load.Operation{load.Get, load.Put} {
		for _, size := range []int{4 << 10, 1 << 20} {
			rows = append(rows, load.Row{Op: op, Size: size, Clients: clients})
		}
	}
	t.each(func(_ int, s *server) error {
		s.endpoint.Container, s.endpoint.Retain = "rates", 256<<20
		return s.endpoint.Prepare(ctx, rows)
	})
	for _, row := range rows {
		if row.Op == load.Put {
			row.MaxOps = 160 << 20 / row.Size // to spare the disk
		}
		rounds := map[*server][]load.Sample{}
		for range o.rounds {
			t.each(func(_ int, s *server) error {
				sample, err := s.endpoint.Measure(ctx, row, o.length)
				rounds[s] = append(rounds[s], sample)
				return err
			})
		}
		t.add(fmt.Sprintf("%s of %s, requests/s", row.Op, row.SizeName()), func(s *server) (float64, error) {
			return load.Row{Rounds: rounds[s]}.Median().PerSec, nil
		})
	}
}
