package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"apus/ci/bench/load"
)

// buckets are two buckets in the strong policy of one cluster, and a key in the versioned one.
type buckets struct {
	name, key        string
	plain, versioned *load.Endpoint
}

func (b buckets) String() string { return b.name }

// workload is a line of a table. measure runs one round.
type workload struct {
	name    string
	measure func(buckets) (load.Sample, error)
}

func (w workload) String() string { return w.name }

// compareVersioning measures the binaries b.base and b.Binary, and then a short and a long history in the latter.
func (b *aioRun) compareVersioning(ctx context.Context) error {
	put, get := load.Row{Op: load.Put, Size: 4 << 10, Clients: consistencyClients}, load.Row{Op: load.Get, Size: 4 << 10, Clients: consistencyClients}
	sides := []buckets{{name: "base"}, {name: "this"}}
	for i, binary := range []string{b.base, b.Binary} {
		e, keys, err := b.start(sides[i].name, binary, "--consistency", "strong")
		if err != nil {
			return err
		}
		for name, bucket := range map[string]**load.Endpoint{"plain": &sides[i].plain, "versioned": &sides[i].versioned} {
			e.Policy, e.Container = "gold", name
			if err := e.Prepare(ctx, []load.Row{put, get}); err != nil {
				return err
			}
			*bucket = e.WithS3(keys)
		}
		if err := sides[i].versioned.EnableVersioning(); err != nil {
			return err
		}
	}
	err := b.compareBuckets(sides, []workload{
		{"versioned PUT of 4 KiB", func(s buckets) (load.Sample, error) { return s.versioned.Measure(ctx, put, b.Length) }},
		{"DELETE of the current version", func(s buckets) (load.Sample, error) {
			return s.versioned.MeasureRemoval(ctx, load.Row{Clients: consistencyClients, MaxOps: 400}, "removed-"+rand.Text()[:8]+"-")
		}},
		{"unversioned PUT of 4 KiB", func(s buckets) (load.Sample, error) { return s.plain.Measure(ctx, put, b.Length) }},
		{"unversioned GET of 4 KiB", func(s buckets) (load.Sample, error) { return s.plain.Measure(ctx, get, b.Length) }},
	})
	const history = "PUT and DELETE of a version"
	if err != nil || !strings.Contains(history, b.only) {
		return err
	}
	e := sides[1].versioned
	for i, versions := range []int{100, 10_000} {
		sides[i] = buckets{name: fmt.Sprint(versions, " versions"), key: fmt.Sprint("history-", versions)}
		if _, err := e.AddVersions(ctx, sides[i].key, versions); err != nil {
			return err
		}
	}
	return b.compareBuckets(sides, []workload{{history, func(s buckets) (load.Sample, error) { return e.MeasureHistory(ctx, s.key, b.Length) }}})
}

// compareBuckets measures the selected workloads on two sides, and prints their table.
func (b *aioRun) compareBuckets(sides []buckets, rows []workload) error {
	rows = slices.DeleteFunc(rows, func(w workload) bool { return !strings.Contains(w.name, b.only) })
	results, err := load.Alternate(b.Run, rows, sides, func(w workload, s buckets) (load.Sample, error) { return w.measure(s) })
	if err != nil {
		return err
	}
	t := load.NewTable(fmt.Sprintf("operations per second | %s | %s | ratio | ratio of CPU time per operation", sides[0], sides[1]))
	for i, w := range rows {
		first, second := results[i][0].Median(), results[i][1].Median()
		t.Add(w, first.PerSec, second.PerSec, second.PerSec/first.PerSec, load.Ratio(second.CPU, first.CPU))
	}
	fmt.Print(t)
	return nil
}
