package main

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"apus/ci/bench/load"
	"apus/ci/interop/peer"
	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/config"
	"apus/impl/tools/layout"
)

// compareTLS measures a cluster without and a cluster with TLS between its nodes. Every server has its own
// process, so that all connections use TCP. Clients use plain HTTP in both clusters.
func (b *aioRun) compareTLS(ctx context.Context) error {
	var rows []load.Row
	for _, op := range []load.Operation{load.Put, load.Get} {
		rows = append(rows, load.Row{Op: op, Size: 4 << 10, Clients: 32}, load.Row{Op: op, Size: 16 << 20, Clients: 4})
	}
	ca := nodetlstest.NewCA()
	for name, text := range map[string]string{"ca.pem": ca.CertPEM, "node.pem": ca.Issue(time.Now().AddDate(0, 0, 7)).PEM()} {
		if err := os.WriteFile(filepath.Join(b.Dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	var sides []*load.Endpoint
	for _, mode := range []config.TLSMode{config.TLSOff, config.TLSRequire} {
		plan := b.Plan(mode.String(), peer.Apus, 4, replicas)
		plan.OneProcess, plan.Tune = false, func(l *layout.Cluster) {
			l.Swift = []string{"[node-tls]", "mode = " + mode.String(), "ca_file = " + b.Dir + "/ca.pem", "cert_file = " + b.Dir + "/node.pem"}
		}
		c, err := b.Up(ctx, plan)
		if err != nil {
			return err
		}
		sides = append(sides, c.Endpoint)
	}
	results, err := b.Compare(ctx, rows, sides...)
	if err != nil {
		return err
	}
	t := load.NewTable("request | plain/s | TLS/s | rate ratio | plain CPU ms | TLS CPU ms | CPU ratio")
	for i, r := range rows {
		var rate, cpu []float64 // the ratios within each round
		for round, without := range results[i][0] {
			with := results[i][1][round]
			rate, cpu = append(rate, with.PerSec/without.PerSec), append(cpu, load.Ratio(with.CPU, without.CPU))
		}
		without, with := results[i][0].Median(), results[i][1].Median()
		t.Add(r, without.PerSec, with.PerSec, load.Median(rate), without.CPU, with.CPU, load.Median(cpu))
	}
	b.Print(t)
	return nil
}
