package daemon

import (
	"apus/impl/container/sharder"
	"apus/impl/container/syncstore"
	"apus/impl/db/replicator"
	"apus/impl/storage/devices"
	"apus/impl/storage/health"
	"apus/impl/telemetry/recon"
)

func buildContainerReplicator(p *buildEnv) (worker, error) {
	r := replicator.NewContainers(p.host, p.swift, p.own, p.rings, p.events)
	r.Report = newReporter(p).containerReplication
	r.HasSharder = p.conf.Has(string(ContainerSharder))
	r.ShardingTimeout = sharder.ReadTimeout(p.conf.Section(string(ContainerSharder)))
	r.SyncStore = syncstore.New(p.host.FS, devices.ReadRoot(p.own))
	w := p.recordReplication(&r.Observer, health.Containers, background{r})
	w.recorder.CreatedAt = r.CreatedAt
	return w, nil
}

func (r *reporter) accountReplication(s replicator.Stats) { r.replication(recon.AccountFile, s) }

func (r *reporter) containerReplication(s replicator.Stats) { r.replication(recon.ContainerFile, s) }

// replication records the statistics of a database replication pass.
func (r *reporter) replication(file string, s replicator.Stats) {
	r.put(file, map[string]any{
		"replication_stats": s, "replication_time": s.Elapsed.Seconds(), "replication_last": float64(s.Ended.UnixMicro()) / 1e6,
	})
}
