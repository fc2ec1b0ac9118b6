package daemon

import (
	"apus/impl/container/sharder"
	"apus/impl/telemetry/recon"
)

func buildContainerSharder(p *buildEnv) (worker, error) {
	client, app, err := p.internalClient(sharder.Agent)
	if err != nil {
		return nil, err
	}
	s, err := sharder.New(p.host, p.swift, p.own, p.rings, client, p.events)
	if err != nil {
		return nil, err
	}
	s.Report = newReporter(p).sharding
	return withProxy{background{s}, app}, nil
}

// sharding records the statistics of the container-sharder.
func (r *reporter) sharding(s sharder.Stats) {
	r.put(recon.ContainerFile, map[string]any{
		"sharding_stats": s, "sharding_time": s.Duration.Seconds(), "sharding_last": float64(r.now().UnixMicro()) / 1e6,
	})
}
