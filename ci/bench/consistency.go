package main

import (
	"cmp"
	"context"
	"strings"
	"time"

	"apus/ci/bench/load"
)

const (
	consistencyClients = 16
	listedNames        = 1000
	// maxRowBytes is the number of bytes, over both policies and all replicas, after which a row of
	// PUTs begins no further round. It spares small virtual disks.
	maxRowBytes = 2 << 30
)

// compareConsistency measures an eventually and a strongly consistent cluster. Both have three replicas on the same disk.
func (b *aioRun) compareConsistency(ctx context.Context) error {
	rows := []load.Row{
		{Op: load.Get, Size: 4 << 10, Clients: consistencyClients},
		{Op: load.Get, Size: 1 << 20, Clients: consistencyClients},
		{Op: load.Put, Size: 4 << 10, Clients: consistencyClients},
		{Op: load.Put, Size: 1 << 20, Clients: 4},
		{Op: load.List, Size: listedNames, Clients: consistencyClients},
	}
	var sides []*load.Endpoint
	for _, consistency := range []string{"eventual", "strong"} {
		e, _, err := b.start(consistency, b.Binary, "--consistency", consistency)
		if err != nil {
			return err
		}
		sides = append(sides, e)
	}
	for _, e := range sides {
		if err := e.Prepare(ctx, rows); err != nil {
			return err
		}
		if err := e.FillListing(ctx, listedNames); err != nil {
			return err
		}
	}
	budgets := map[load.Row]*budget{}
	results, err := load.Alternate(b.Run, rows, sides, func(r load.Row, e *load.Endpoint) (load.Sample, error) {
		if budgets[r] = cmp.Or(budgets[r], &budget{}); !strings.Contains(e.Name+" "+r.String(), b.only) {
			return load.Sample{}, nil
		}
		return budgets[r].measure(ctx, r, e, b.Length, maxRowBytes)
	})
	if err != nil {
		return err
	}
	t := load.NewTable("request | rounds | eventual ops/s | strong ops/s | ratio | eventual CPU µs/op | strong CPU µs/op | ratio")
	for i, r := range rows {
		e, s := results[i][0].Median(), results[i][1].Median()
		t.Add(r, max(len(results[i][0]), len(results[i][1])), load.Ratio(e.PerSec, 1), load.Ratio(s.PerSec, 1), load.Ratio(s.PerSec, e.PerSec),
			load.Ratio(e.CPU, time.Microsecond), load.Ratio(s.CPU, time.Microsecond), load.Ratio(s.CPU, e.CPU))
	}
	b.Print(t)
	return nil
}
