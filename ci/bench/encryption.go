package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"text/tabwriter"

	"apus/ci/bench/load"
)

const (
	largeObject = 64 << 20
	// maxEncryptionCost is the share of throughput that encryption must stay below.
	maxEncryptionCost = 0.20
	// maxWritten is the number of bytes on disk, over all replicas, after which no further round of
	// PUTs begins. It spares small virtual disks.
	maxWritten = 12 << 30
	replicas   = 3
)

// side is one of the two clusters or policies of a comparison, with its results.
type side struct {
	*load.Endpoint
	rows []load.Row
}

func largeRows() (rows []load.Row) {
	for _, op := range []load.Operation{load.Put, load.Get} {
		for _, clients := range []int{1, 4} {
			rows = append(rows, load.Row{Op: op, Size: largeObject, Clients: clients})
		}
	}
	return rows
}

// trim returns the free space of a virtual disk to its host. It needs root.
func trim() { _ = exec.Command("fstrim", "--all").Run() }

// compareEncryption measures a cluster without and a cluster with encryption in alternating rounds.
func compareEncryption(ctx context.Context, o options) (err error) {
	defer trim()
	var sides [2]side
	for i, flags := range [2][]string{nil, {"--encrypt"}} {
		var c *cluster
		if c, err = start(o.binary, o.dir, flags...); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.stop()) }()
		sides[i].rows = largeRows()
		if sides[i].Endpoint, err = load.Login(c.Auth, c.User, c.Key); err != nil {
			return err
		}
		if err := sides[i].Prepare(ctx, sides[i].rows); err != nil {
			return err
		}
	}
	var written int64
	for round := range o.rounds {
		mayWrite := written < maxWritten
		for i, row := range largeRows() {
			if row.Op == load.Put && !mayWrite {
				continue
			}
			for turn := range sides {
				s := sides[(round+turn)%len(sides)]
				sample, err := s.Measure(ctx, row, o.length)
				if err != nil {
					return err
				}
				s.rows[i].Rounds = append(s.rows[i].Rounds, sample)
				if row.Op == load.Put {
					written += int64(sample.Ops+row.Clients) * largeObject * replicas
				}
			}
		}
	}
	return printCosts(sides[0].rows, sides[1].rows)
}

// printCosts prints the comparison, and returns an error for each row that misses the target.
func printCosts(plain, encrypted []load.Row) error {
	var missed []error
	t := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "operation\tsize\tclients\trounds\tplain MB/s\tencrypted MB/s\tcost\t")
	for i, r := range plain {
		without, with := r.Median().PerSec*largeObject/1e6, encrypted[i].Median().PerSec*largeObject/1e6
		cost := 1 - with/without
		fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%.0f\t%.0f\t%.0f %%\t\n", r.Op, r.SizeName(), r.Clients, len(r.Rounds), without, with, 100*cost)
		if cost >= maxEncryptionCost {
			missed = append(missed, fmt.Errorf("%s: encryption costs %.0f %%; the target is under %.0f %%", r.Name(), 100*cost, 100*maxEncryptionCost))
		}
	}
	return errors.Join(append(missed, t.Flush())...)
}
