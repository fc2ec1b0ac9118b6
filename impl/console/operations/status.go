package operations

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/tools/clustercmd"
	"apus/impl/tools/healthreport"
)

// Status is the state of the cluster, as "apus health" and "apus cluster status" find it.
type Status struct {
	At       time.Time
	Healthy  bool
	Verdict  string
	Problems []Problem // the warnings are last
	Rings    []Ring
	Capacity []health.Capacity
	Targets  []health.Target
	Nodes    []*Node // sorted by zone
	// Moving counts the replicas of partitions that are not in their places yet.
	Moving    int
	Rebalance *Rebalance // nil unless a managed cluster is being changed
}

// Problem is something that an operator should attend to.
type Problem struct {
	Where, Text, Remedy string
	Rings               []string
	Warning             bool
}

// Ring counts the items of a ring.
type Ring struct {
	Name string
	health.Counts
}

// Node is a machine with disks.
type Node struct {
	Name, IP     string
	Region, Zone int
	Disks        []*Disk
}

// Total returns the size of the node's disks.
func (n *Node) Total() (bytes uint64) {
	for _, d := range n.Disks {
		bytes += d.Total
	}
	return bytes
}

// Used returns the used space of the node's disks.
func (n *Node) Used() (bytes uint64) {
	for _, d := range n.Disks {
		bytes += d.Used
	}
	return bytes
}

// Disk is a device of any ring.
type Disk struct {
	Name        string
	Total, Used uint64
	State       string // in a managed cluster, such as "draining"; empty if it is in ordinary use
	Unusable    string // why
	// Degraded means that it lacks replicas, or has damaged ones.
	Degraded bool
}

// Rebalance is the progress of a change, in replicas of partitions.
type Rebalance struct {
	Done, Total int
	Remaining   time.Duration // 0 while there is no estimate
	Waiting     string
}

// statusCache lets all viewers share one check. The longer that takes, the longer it is kept.
type statusCache struct {
	lock     chan struct{}
	outdated atomic.Bool
	last     *Status
	age      host.Stopwatch
	life     time.Duration
}

func (s *Service) cachedStatus(ctx context.Context) (*Status, error) {
	const minLife, maxLife = 3 * time.Second, 15 * time.Second
	c := &s.status
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.outdated.Swap(false) || c.last == nil || c.age.Elapsed() > c.life {
		watch := host.StartStopwatch()
		status, err := s.readStatus(ctx)
		if ctx.Err() != nil { // the nodes would seem to be down
			status, err = nil, ctx.Err()
		}
		if c.last, c.age, c.life = status, host.StartStopwatch(), min(max(minLife, 10*watch.Elapsed()), maxLife); err != nil {
			return nil, err
		}
	}
	return c.last, nil
}

func (s *Service) readStatus(ctx context.Context) (*Status, error) {
	var found healthreport.Summary
	managed := &clustercmd.Status{Settled: true}
	var g panics.Group
	g.Go(func() (err error) {
		found, err = healthreport.Check(ctx, *s.host, s.dir)
		return err
	})
	if s.managed {
		g.Go(func() (err error) {
			managed, err = clustercmd.ReadStatus(ctx, *s.host, s.dir)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	_, verdict, _ := strings.Cut(found.Verdict, ". ")
	st := &Status{At: s.host.Clock.Now(), Healthy: found.Healthy, Verdict: verdict, Capacity: found.Capacity, Targets: found.Cluster.Targets()}
	sv := survey{Status: st, nodes: map[place]*Node{}, lab: s.lab != nil, names: map[string]string{}}
	for _, m := range managed.Machines {
		sv.names[m.Address] = m.Name
	}
	for i, r := range found.Cluster.Rings {
		sv.addRing(r, found.Rings[i])
	}
	for _, f := range found.Findings {
		if f.Warning && strings.HasPrefix(f.Remedy, "None") { // it passes by itself
			continue
		}
		st.Problems = append(st.Problems, Problem{Where: strings.Join(f.Nodes[:min(len(f.Nodes), 5)], ", "), Text: f.Text, Remedy: f.Remedy, Rings: strings.Fields(f.Ring), Warning: f.Warning})
	}
	sv.addManaged(managed)
	warnings := slices.DeleteFunc(slices.Clone(st.Problems), func(p Problem) bool { return !p.Warning })
	st.Problems = append(slices.DeleteFunc(st.Problems, func(p Problem) bool { return p.Warning }), warnings...)
	slices.SortFunc(st.Nodes, func(a, b *Node) int { return cmp.Or(a.Region-b.Region, a.Zone-b.Zone, cmp.Compare(a.Name, b.Name)) })
	return st, nil
}

// place identifies a node. Those of an all-in-one cluster share their address.
type place struct {
	region, zone int
	ip           string
}

// survey merges what the rings say about the same nodes and disks.
type survey struct {
	*Status
	nodes map[place]*Node
	names map[string]string // of managed machines, by address
	lab   bool
}

func (sv survey) disk(at place, name string) (*Node, *Disk) {
	n := sv.nodes[at]
	if n == nil {
		n = &Node{Name: cmp.Or(sv.names[at.ip], at.ip), IP: at.ip, Region: at.region, Zone: at.zone}
		if sv.lab {
			n.Name, n.IP = fmt.Sprint("node", at.zone), ""
		}
		sv.nodes[at], sv.Nodes = n, append(sv.Nodes, n)
	}
	i, known := slices.BinarySearchFunc(n.Disks, name, func(d *Disk, name string) int { return cmp.Compare(d.Name, name) })
	if !known {
		n.Disks = slices.Insert(n.Disks, i, &Disk{Name: name})
	}
	return n, n.Disks[i]
}

func placeOf(d *ring.Device) place { return place{d.Region, d.Zone, d.IP} }

func (sv survey) addRing(r health.Ring, report health.Report) {
	sv.Rings, sv.Moving = append(sv.Rings, Ring{r.Name, report.Counts}), sv.Moving+reconcile.Moving(r)
	for _, d := range r.Ring.Devices() {
		_, disk := sv.disk(placeOf(d), d.Device)
		if status := r.Disks[d.ID]; status.Unusable != "" {
			disk.Unusable = status.Unusable
		} else if status.Space != nil {
			disk.Total, disk.Used = status.Space.Total, status.Space.Used
		}
	}
	for _, p := range report.Problems {
		if strings.HasPrefix(p.Reason, "never ") { // as in every new cluster
			sv.addProblem(Problem{Text: "Some copies are waiting for their first check", Remedy: "if this lasts for a day, check that the replicators and auditors run", Warning: true}, r.Name)
			continue
		}
		ip, _, _ := net.SplitHostPort(p.Node) // it is a device's address
		n, disk := sv.disk(place{p.Region, p.Zone, ip}, p.Device)
		disk.Degraded = true
		if down := strings.Contains(p.Reason, "does not respond"); down && sv.lab {
			p.Remedy = "turn the node's switch on. Replication then brings it the writes that it has missed"
		} else if down && sv.names[ip] != "" {
			p.Remedy = "start the machine. If it is lost, run: apus cluster remove --failed " + n.Name
		}
		sv.addProblem(Problem{Where: n.Name + ":" + p.Device, Text: p.Reason, Remedy: p.Remedy}, r.Name)
	}
	if len(report.Lost) > 0 {
		sv.addProblem(Problem{Text: fmt.Sprint(len(report.Lost), " items have no good copy left"), Remedy: `"apus health" lists them`}, r.Name)
	}
}

func (sv survey) addProblem(p Problem, ringName string) {
	const maxProblems = 200
	i := slices.IndexFunc(sv.Problems, func(old Problem) bool { return old.Where == p.Where && old.Text == p.Text })
	if i < 0 && len(sv.Problems) < maxProblems {
		i, sv.Problems = len(sv.Problems), append(sv.Problems, p)
	}
	if i >= 0 && !slices.Contains(sv.Problems[i].Rings, ringName) {
		sv.Problems[i].Rings = append(sv.Problems[i].Rings, ringName)
	}
}

func (sv survey) addManaged(m *clustercmd.Status) {
	for _, machine := range m.Machines {
		for _, d := range machine.Disks {
			if _, disk := sv.disk(place{machine.Region, machine.Zone, machine.Address}, d.Name); d.State != cluster.Active {
				disk.State = string(d.State)
			}
		}
	}
	for _, text := range m.Problems {
		if !strings.Contains(text, " ring: ") && !slices.ContainsFunc(sv.Problems, func(p Problem) bool { return p.Text == text }) { // the others repeat those of the rings
			sv.Healthy, sv.Problems = false, append(sv.Problems, Problem{Text: text})
		}
	}
	if !m.Settled {
		sv.Rebalance = &Rebalance{Waiting: m.Waiting}
		if p := m.Progress; p != nil {
			sv.Rebalance.Done, sv.Rebalance.Total, sv.Rebalance.Remaining = p.Done, p.Total, time.Duration(p.Remaining)*time.Second
		}
	}
}
