package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"apus/ci/bench/load"
)

// buckets are two buckets in the strong policy of one cluster.
type buckets struct{ plain, versioned *load.Endpoint }

// comparison is a line of the table. measure runs one round of side 0 or 1.
type comparison struct {
	name    string
	measure func(side, round int) (load.Sample, error)
	sides   [2]load.Row
}

// compareVersioning measures the binaries o.base and o.binary in alternating rounds, and then a short and a long history in the latter.
func compareVersioning(ctx context.Context, o options) (err error) {
	defer trim()
	put, get := load.Row{Op: load.Put, Size: 4 << 10, Clients: consistencyClients}, load.Row{Op: load.Get, Size: 4 << 10, Clients: consistencyClients}
	var of [2]buckets
	for i, binary := range [2]string{o.base, o.binary} {
		var c *cluster
		if c, err = start(binary, o.dir, "--consistency", "strong"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.stop()) }()
		if of[i], err = prepareBuckets(ctx, c, []load.Row{put, get}); err != nil {
			return err
		}
	}
	err = compare(o, "base\tthis", []comparison{
		{name: "versioned PUT of 4 KiB", measure: func(side, _ int) (load.Sample, error) { return of[side].versioned.Measure(ctx, put, o.length) }},
		{name: "DELETE of the current version", measure: func(side, round int) (load.Sample, error) {
			return of[side].versioned.MeasureRemoval(ctx, load.Row{Clients: consistencyClients, MaxOps: 400}, fmt.Sprint("removed-", round, "-"))
		}},
		{name: "unversioned PUT of 4 KiB", measure: func(side, _ int) (load.Sample, error) { return of[side].plain.Measure(ctx, put, o.length) }},
		{name: "unversioned GET of 4 KiB", measure: func(side, _ int) (load.Sample, error) { return of[side].plain.Measure(ctx, get, o.length) }},
	})
	const history = "PUT and DELETE of a version"
	if !strings.Contains(history, o.only) {
		return err
	}
	keys := [2]string{"short", "long"}
	for i, versions := range [2]int{100, 10_000} {
		if err == nil {
			_, err = of[1].versioned.AddVersions(ctx, keys[i], versions)
		}
	}
	if err != nil {
		return err
	}
	return compare(o, "100 versions\t10,000 versions", []comparison{{
		name: history, measure: func(side, _ int) (load.Sample, error) {
			return of[1].versioned.MeasureHistory(ctx, keys[side], o.length)
		},
	}})
}

func prepareBuckets(ctx context.Context, c *cluster, rows []load.Row) (b buckets, err error) {
	for name, bucket := range map[string]**load.Endpoint{"plain": &b.plain, "versioned": &b.versioned} {
		e, err := load.Login(c.Auth, c.User, c.Key)
		if err != nil {
			return b, err
		}
		e.Policy, e.Container, e.CPU = "gold", name, c.cpu
		if err := e.Prepare(ctx, rows); err != nil {
			return b, err
		}
		*bucket = e.WithS3(load.Credentials{AccessKey: c.User, SecretKey: c.Key, Region: "us-east-1"})
	}
	return b, b.versioned.EnableVersioning()
}

// compare runs the rounds and prints their medians. columns names the two sides.
func compare(o options, columns string, lines []comparison) error {
	lines = slices.DeleteFunc(lines, func(l comparison) bool { return !strings.Contains(l.name, o.only) })
	for round := range o.rounds {
		for i := range lines {
			for turn := range 2 {
				side := (round + turn) % 2
				s, err := lines[i].measure(side, round)
				if err != nil {
					return fmt.Errorf("%s: %w", lines[i].name, err)
				}
				lines[i].sides[side].Rounds = append(lines[i].sides[side].Rounds, s)
			}
		}
	}
	t := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(t, "operations per second\t%s\tratio\tratio of CPU time per operation\t\n", columns)
	for _, l := range lines {
		a, b := l.sides[0].Median(), l.sides[1].Median()
		fmt.Fprintf(t, "%s\t%.0f\t%.0f\t%.2f\t%.2f\t\n", l.name, a.PerSec, b.PerSec, b.PerSec/a.PerSec, float64(b.CPU)/float64(a.CPU))
	}
	return t.Flush()
}
