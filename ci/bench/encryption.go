package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"apus/ci/bench/load"
)

const (
	largeObject = 64 << 20
	// maxEncryptionCost is the share of throughput that encryption must stay below.
	maxEncryptionCost = 0.20
	// maxWritten is the number of bytes on disk, over all replicas, after which no further round of
	// PUTs begins. It spares small virtual disks.
	maxWritten = 12 << 30
)

// budget ends the rounds of PUTs of a pair of contenders once they have written enough. Both get equally many rounds.
type budget struct {
	written, turns int
	spent          bool
}

// measure runs a round, or skips it if it is one of PUTs and limit bytes were written before the first turn of the pair.
func (b *budget) measure(ctx context.Context, r load.Row, e *load.Endpoint, length time.Duration, limit int) (load.Sample, error) {
	if b.turns++; b.turns%2 == 1 {
		b.spent = b.written >= limit
	}
	if r.Op == load.Put && b.spent {
		return load.Sample{}, nil
	}
	s, err := e.Measure(ctx, r, length)
	if r.Op == load.Put {
		b.written += (s.Ops + r.Clients) * r.Size * replicas
	}
	return s, err
}

// compareEncryption measures a cluster without and a cluster with encryption.
func (b *aioRun) compareEncryption(ctx context.Context) (err error) {
	var rows []load.Row
	for _, op := range []load.Operation{load.Put, load.Get} {
		rows = append(rows, load.Row{Op: op, Size: largeObject, Clients: 1}, load.Row{Op: op, Size: largeObject, Clients: 4})
	}
	var sides [2]*load.Endpoint
	for i, flags := range [2][]string{nil, {"--encrypt"}} {
		if sides[i], _, err = b.start([]string{"plain", "encrypted"}[i], b.Binary, flags...); err == nil {
			err = sides[i].Prepare(ctx, rows)
		}
		if err != nil {
			return err
		}
	}
	budgets := map[load.Row]*budget{}
	results, err := load.Alternate(b.Run, rows, sides[:], func(r load.Row, e *load.Endpoint) (load.Sample, error) {
		budgets[r] = cmp.Or(budgets[r], &budget{})
		return budgets[r].measure(ctx, r, e, b.Length, maxWritten/2) // for each row of PUTs
	})
	if err != nil {
		return err
	}
	t := load.NewTable(fmt.Sprintf("request | rounds | plain MB/s | encrypted MB/s | cost, %% | under %.0f %%", 100*maxEncryptionCost))
	for i, r := range rows {
		without, with := results[i][0].Median().PerSec*largeObject/1e6, results[i][1].Median().PerSec*largeObject/1e6
		cost := 1 - with/without
		t.Add(r, len(results[i][0]), without, with, 100*cost, b.Target(r.String(), cost < maxEncryptionCost))
	}
	b.Print(t)
	return nil
}
