package health

import (
	"cmp"
	"maps"
	"slices"

	"apus/impl/policy"
)

// Cluster holds all rings of a cluster, with the status that their nodes reported.
type Cluster struct {
	Policies *policy.Set
	Rings    []Ring
}

// FindingKind classifies a Finding. The values appear in JSON.
type FindingKind string

// Kinds of findings.
const (
	VotersLost        FindingKind = "voters_lost"
	VotersUnreachable FindingKind = "voters_unreachable"
	VotersRepairing   FindingKind = "voters_repairing"
	VotersMissing     FindingKind = "voters_missing"
	VotersOutdated    FindingKind = "voters_outdated"
	RingsDiffer       FindingKind = "rings_differ"
	ProxyRingsDiffer  FindingKind = "proxy_rings_differ"
	ProxyHashDiffers  FindingKind = "proxy_hash_differs"
	VotersMoving      FindingKind = "voters_moving"
	VotersGrowing     FindingKind = "voters_growing"
	VotersIncomplete  FindingKind = "voters_incomplete"
	DevicesFull       FindingKind = "devices_full"
	TargetFull        FindingKind = "target_full"
	TargetFailing     FindingKind = "target_failing"
	RiskySetting      FindingKind = "risky_setting"
)

// bySeverity lists the kinds of findings, the most serious first.
var bySeverity = [...]FindingKind{
	VotersLost, VotersUnreachable, VotersRepairing, VotersMissing, VotersOutdated,
	ProxyHashDiffers, RingsDiffer, ProxyRingsDiffer, VotersIncomplete, VotersMoving, VotersGrowing, DevicesFull,
	TargetFull, TargetFailing, RiskySetting,
}

// Finding is something other than a replica that keeps clients from being served, or may do so.
type Finding struct {
	Kind FindingKind `json:"kind"`
	// Warning means that the cluster is healthy nevertheless.
	Warning    bool     `json:"warning"`
	Ring       string   `json:"ring,omitempty"`
	Text       string   `json:"text"`
	Partitions []uint32 `json:"partitions,omitempty"`
	Nodes      []string `json:"nodes,omitempty"` // addresses, with a device or details where they apply
	Remedy     string   `json:"remedy"`
}

// Findings returns the findings of the cluster, the most serious first and warnings last.
func (c *Cluster) Findings() []Finding {
	out, proxies := []Finding{}, c.proxies()
	for i := range c.Rings {
		r := &c.Rings[i]
		out = append(append(out, r.VoterFindings(c.Voting(r))...), r.ringFindings(proxies)...)
	}
	out = append(out, slices.Concat(c.hashFindings(proxies), c.warnings(proxies), c.targetFindings())...)
	rank := func(f Finding) int {
		if f.Warning {
			return len(bySeverity) + slices.Index(bySeverity[:], f.Kind)
		}
		return slices.Index(bySeverity[:], f.Kind)
	}
	slices.SortStableFunc(out, func(a, b Finding) int { return cmp.Compare(rank(a), rank(b)) })
	return out
}

// warnings returns the findings that concern nodes, whatever their rings.
func (c *Cluster) warnings(proxies []Proxy) (out []Finding) {
	var full []string
	risks := map[string][]string{} // nodes, by text
	addRisks := func(node string, texts []string) {
		for _, text := range texts {
			risks[text] = append(risks[text], node)
		}
	}
	for _, p := range proxies {
		addRisks(p.Addr, p.Risks)
	}
	for _, r := range c.Rings {
		for _, d := range r.Ring.Devices() {
			disk := r.Disks[d.ID]
			addRisks(d.Addr(), slices.Concat(r.Nodes[d.Addr()].Risks, disk.Compared.risks(), disk.Audited.risks()))
			if disk.Full {
				full = append(full, d.IP+"/"+d.Device)
			}
		}
	}
	add := func(kind FindingKind, nodes []string, text, remedy string) {
		if slices.Sort(nodes); len(nodes) > 0 {
			out = append(out, Finding{Kind: kind, Warning: true, Text: text, Nodes: slices.Compact(nodes), Remedy: remedy})
		}
	}
	add(DevicesFull, full, "some devices are full and refuse uploads", "Free space on them, or add devices or lower their weights and rebalance.")
	for _, text := range slices.Sorted(maps.Keys(risks)) {
		add(RiskySetting, risks[text], text, "Change the option, and restart the daemons that read the file.")
	}
	return out
}

func (s *Record) risks() []string {
	if s == nil {
		return nil
	}
	return s.Risks
}
