package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/config"
	"apus/impl/tools/layout"
)

func tlsRows() (rows []load.Row) {
	for _, op := range []load.Operation{load.Put, load.Get} {
		rows = append(rows, load.Row{Op: op, Size: 4 << 10, Clients: 32}, load.Row{Op: op, Size: 16 << 20, Clients: 4})
	}
	return rows
}

// compareTLS measures a cluster without and a cluster with TLS between its nodes in alternating rounds. Every server
// has its own process, so that all connections use TCP. Clients use plain HTTP in both clusters.
func compareTLS(ctx context.Context, o options) error {
	dir, remove, err := load.TempDir(o.dir, "bench-tls")
	if err != nil {
		return err
	}
	defer remove()
	bin, err := peer.Prebuilt(o.binary, dir)
	if err != nil {
		return err
	}
	ca := nodetlstest.NewCA()
	for name, text := range map[string]string{"ca.pem": ca.CertPEM, "node.pem": ca.Issue(time.Now().AddDate(0, 0, 7)).PEM()} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	var sides [2]side
	ports := peer.NewPorts()
	for i, mode := range [2]config.TLSMode{config.TLSOff, config.TLSRequire} {
		plan := load.Plan(filepath.Join(dir, mode.String()), 4, replicas)
		plan.OneProcess = false
		plan.Tune = func(l *layout.Cluster) {
			l.Swift = []string{"[node-tls]", "mode = " + mode.String(), "ca_file = " + dir + "/ca.pem", "cert_file = " + dir + "/node.pem"}
		}
		c, err := peer.Up(ctx, bin, ports, plan)
		if err != nil {
			return err
		}
		defer c.Down()
		s := &sides[i]
		if s.Endpoint, err = load.Login(c.Auth[0], o.user, o.key); err != nil {
			return err
		}
		pids := c.PIDs()
		s.rows, s.CPU = tlsRows(), func() time.Duration { return load.CPUTime(pids...) }
		if err := s.Prepare(ctx, s.rows); err != nil {
			return err
		}
	}
	for round := range o.rounds {
		for i, row := range tlsRows() {
			for turn := range sides {
				s := sides[(round+turn)%len(sides)]
				sample, err := s.Measure(ctx, row, o.length)
				if err != nil {
					return err
				}
				s.rows[i].Rounds = append(s.rows[i].Rounds, sample)
			}
		}
	}
	printTLSCosts(sides[0].rows, sides[1].rows)
	return nil
}

// printTLSCosts prints the medians of both clusters, and the medians of the ratios within each round.
func printTLSCosts(plain, secure []load.Row) {
	var lines []string
	for i, r := range plain {
		var rate, cpu []float64
		for round, without := range r.Rounds {
			with := secure[i].Rounds[round]
			rate, cpu = append(rate, with.PerSec/without.PerSec), append(cpu, float64(with.CPU)/float64(without.CPU))
		}
		slices.Sort(rate)
		slices.Sort(cpu)
		without, with := r.Median(), secure[i].Median()
		lines = append(lines, fmt.Sprintf("%s | %.0f | %.0f | %.2f | %.3f | %.3f | %.2f", r.Name(),
			without.PerSec, with.PerSec, rate[len(rate)/2], milliseconds(without.CPU), milliseconds(with.CPU), cpu[len(cpu)/2]))
	}
	load.PrintTable(os.Stdout, "request | plain/s | TLS/s | rate ratio | plain CPU ms | TLS CPU ms | CPU ratio", 1, lines)
}
