package daemon

import (
	"apus/impl/object/auditor"
	"apus/impl/policy"
	"apus/impl/recon"
	"apus/impl/whole"
)

func buildObjectAuditor(p *parts) (worker, error) {
	a, err := auditor.New(p.host, p.swift, p.own, p.rings, p.events)
	if err != nil {
		return nil, err
	}
	figures := newReporter(p)
	a.Report = func(values map[string]any) { figures.put(recon.ObjectFile, values) }
	return p.noting(&a.Witness, whole.Objects, whole.Audit, background{a}, policy.Replication, policy.ErasureCoding), nil
}
