package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"apus/ci/bench/load"
	"golang.org/x/sync/errgroup"
)

const (
	consistencyClients = 16
	listedNames        = 1000
	// maxRowBytes is the number of bytes, over both policies and all replicas, after which a row of
	// PUTs begins no further round. It spares small virtual disks.
	maxRowBytes = 2 << 30
)

func consistencyRows() []load.Row {
	return []load.Row{
		{Op: load.Get, Size: 4 << 10, Clients: consistencyClients},
		{Op: load.Get, Size: 1 << 20, Clients: consistencyClients},
		{Op: load.Put, Size: 4 << 10, Clients: consistencyClients},
		{Op: load.Put, Size: 1 << 20, Clients: 4},
		{Op: load.List, Size: listedNames, Clients: consistencyClients},
	}
}

// compareConsistency measures an eventually and a strongly consistent policy of one cluster in
// alternating rounds. Both have three replicas on the same devices.
func compareConsistency(ctx context.Context, o options) (err error) {
	var cpu func() time.Duration
	if o.auth == "" {
		defer trim()
		var c *cluster
		if c, err = start(o.binary, o.dir, "--consistency", "strong"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.stop()) }()
		o.auth, o.user, o.key, cpu = c.Auth, c.User, c.Key, c.cpu
	}
	var sides [2]side
	names := [2]string{"eventual", "strong"}
	for i, policy := range [2]string{"bronze", "gold"} {
		if sides[i], err = preparePolicy(ctx, o, policy); err != nil {
			return err
		}
		sides[i].CPU = cpu
	}
	written := map[int]int{} // by row
	for round := range o.rounds {
		for i, row := range consistencyRows() {
			if written[i] >= maxRowBytes {
				continue
			}
			for turn := range sides {
				n := (round + turn) % len(sides)
				if !strings.Contains(names[n]+" "+row.Name(), o.only) {
					continue
				}
				sample, err := sides[n].Measure(ctx, row, o.length)
				if err != nil {
					return fmt.Errorf("%s %w", names[n], err)
				}
				sides[n].rows[i].Rounds = append(sides[n].rows[i].Rounds, sample)
				if row.Op == load.Put {
					written[i] += (sample.Ops + row.Clients) * row.Size * replicas
				}
			}
		}
	}
	return printRatios(sides[0].rows, sides[1].rows)
}

// preparePolicy creates the containers of a policy and the objects that the rows read and list.
func preparePolicy(ctx context.Context, o options, policy string) (s side, err error) {
	if s.Endpoint, err = load.Login(o.auth, o.user, o.key); err != nil {
		return s, err
	}
	s.Policy, s.rows = policy, consistencyRows()
	if err := s.Prepare(ctx, s.rows); err != nil {
		return s, err
	}
	writers, ctx := errgroup.WithContext(ctx)
	writers.SetLimit(consistencyClients)
	for i := range listedNames {
		writers.Go(func() error { return s.Create(ctx, fmt.Sprintf("%s/name-%04d", load.Listing, i), nil) })
	}
	return s, writers.Wait()
}

func (c *cluster) cpu() time.Duration { return load.CPUTime(c.cmd.Process.Pid) }

// printRatios prints the medians of both policies, with a dash for what was not measured.
func printRatios(eventual, strong []load.Row) error {
	compare := func(a, b float64) string {
		cell := func(format string, value float64, measured bool) string {
			if !measured {
				return "-\t"
			}
			return fmt.Sprintf(format+"\t", value)
		}
		return cell("%.0f", a, a > 0) + cell("%.0f", b, b > 0) + cell("%.2f", b/a, a > 0 && b > 0)
	}
	t := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "operation\tsize\tclients\trounds\teventual ops/s\tstrong ops/s\tratio\teventual CPU µs/op\tstrong CPU µs/op\tratio\t")
	for i, r := range eventual {
		e, s := r.Median(), strong[i].Median()
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%s%s\n", r.Op, r.SizeName(), r.Clients, max(len(r.Rounds), len(strong[i].Rounds)),
			compare(e.PerSec, s.PerSec), compare(e.CPU.Seconds()*1e6, s.CPU.Seconds()*1e6))
	}
	return t.Flush()
}
