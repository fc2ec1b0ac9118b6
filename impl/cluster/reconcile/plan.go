package reconcile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
	"apus/impl/swift"
)

// Plan is the outcome of all steps from the rings of a document to those that its spec asks for.
type Plan struct {
	// Down names the machines that do not respond. The tolerances count them as working.
	Down  []string `json:"down,omitempty"`
	Steps int      `json:"steps"`
	// Moved counts the replicas of partitions that are copied, out of Replicas. Bytes estimates their size.
	Moved    int    `json:"moved"`
	Replicas int    `json:"replicas"`
	Bytes    uint64 `json:"bytes"`
	// Fullest names the disk that will have the highest usage, and FullestPercent is that.
	Fullest        string     `json:"fullest"`
	FullestPercent int        `json:"fullest_percent"`
	Rings          []RingPlan `json:"rings"`
	// Risks holds the reasons for which the change is refused unless the operator insists.
	Risks []string `json:"risks"`
	// losses holds those of them that follow from failed disks, whatever else the change does.
	losses []string
}

// Avoidable returns the risks that more machines or disks would remove.
func (p *Plan) Avoidable() []string {
	return slices.DeleteFunc(slices.Clone(p.Risks), func(risk string) bool { return slices.Contains(p.losses, risk) })
}

// Remedy returns what would remove one of the risks.
func (p *Plan) Remedy(risk string) string {
	if slices.Contains(p.losses, risk) {
		return "bring the failed machines or disks back"
	}
	return "add machines or disks"
}

// RingPlan says which failures a ring survives.
type RingPlan struct {
	Name string `json:"name"`
	// Policy is the name of the storage policy of an object ring.
	Policy string `json:"policy,omitempty"`
	// Tolerances describes the end of the change, and During its worst moment.
	Tolerances
	During Tolerances `json:"during"`
}

// Tolerances holds the Tolerance for each kind of failure domain. Devices that have already failed come on top of it.
type Tolerances struct {
	Machines Tolerance `json:"machines"`
	Zones    Tolerance `json:"zones"`
	Disks    Tolerance `json:"disks"`
}

func (t Tolerances) min(o Tolerances) Tolerances {
	return Tolerances{t.Machines.min(o.Machines), t.Zones.min(o.Zones), t.Disks.min(o.Disks)}
}

func (t Tolerance) min(o Tolerance) Tolerance {
	return Tolerance{min(t.Data, o.Data), min(t.Writes, o.Writes)}
}

// Tolerance is the number of failures after which every partition still has its data, and still accepts writes.
type Tolerance struct {
	Data   int `json:"data"`
	Writes int `json:"writes"`
}

// maxPercent is the usage that a plan may give a disk. The rest allows for the error of the estimate.
const maxPercent = 90

// NewPlan returns the plan for a document. It returns an error if no rings can satisfy the spec.
func NewPlan(d *cluster.Document, reports map[string]Report, now time.Time) (*Plan, error) {
	rings, err := openRings(d, now)
	if err != nil {
		return nil, err
	}
	sw, err := d.Swift()
	if err != nil {
		return nil, err
	}
	raiseAtOnce(rings)
	p, space := &Plan{Down: silentMachines(d, reports, rings)}, newSpace(d, reports, rings)
	for _, r := range rings {
		var of *policy.Policy
		if kind, index := r.Server(); kind == health.Objects {
			of = sw.Policies.ByIndex(index)
		}
		if err := p.addRing(r, of, space); err != nil {
			return nil, err
		}
	}
	p.addSpace(space)
	return p, nil
}

// silentMachines returns the machines that have no report, although the rings depend on them. Without any reports it returns none.
func silentMachines(d *cluster.Document, reports map[string]Report, rings []*ringState) (names []string) {
	holdsData := map[string]bool{} // by IP address
	for _, r := range rings {
		failed := r.failed()
		for _, dev := range r.builder.Devices() {
			holdsData[dev.IP] = holdsData[dev.IP] || !failed(&dev.Device)
		}
	}
	for _, n := range d.Nodes {
		if _, responds := reports[n.Name]; !responds && len(reports) > 0 && holdsData[n.IP] {
			names = append(names, n.Name)
		}
	}
	return names
}

// addRing takes the steps of a ring, whose policy is nil for accounts and containers.
func (p *Plan) addRing(r *ringState, of *policy.Policy, space *space) error {
	if usable := len(slices.DeleteFunc(slices.Clone(r.targets), func(t Target) bool { return t.Weight == 0 })); usable == 0 && r.strong && r.Replicas == 1 {
		return fmt.Errorf(`the only replica of %s cannot move; add two disks and run %q first, or use "apus cluster replace" if its disk has failed`, title(r, of), cluster.RaiseCommand)
	} else if usable < r.Replicas {
		return fmt.Errorf("%s needs %d disks, and only %d would be in use; add disks first", title(r, of), r.Replicas, usable)
	}
	before, need := placementOf(r.builder), needs(r.Replicas, of)
	var stages []Tolerances // a partition keeps the placement before a step until its replica has arrived
	note := func() { stages = append(stages, placementOf(r.builder).without(r.failed()).tolerances(need)) }
	if r.pending {
		visit := func() {}
		if before.rows != nil {
			note()
			visit = note
		}
		steps, _, err := converge(r, visit)
		if err != nil {
			return err
		} else if before.rows != nil {
			p.Steps = max(p.Steps, steps)
		}
	}
	after := placementOf(r.builder)
	final, err := r.builder.Ring()
	if err == nil && of != nil {
		err = of.Fits(final)
	}
	if err != nil {
		return err
	}
	result := RingPlan{Name: r.Name, Tolerances: after.tolerances(need)}
	result.During = result.Tolerances
	for _, stage := range stages {
		result.During = result.During.min(stage)
	}
	if of != nil {
		result.Policy = of.Name
	}
	p.Rings, p.Replicas = append(p.Rings, result), p.Replicas+r.Replicas<<r.PartPower
	p.addMoves(before, after, of, space)
	p.addRisks(title(r, of), before, result, need, r)
	return nil
}

func title(r *ringState, of *policy.Policy) string {
	if of == nil {
		return "the " + r.Name + " ring"
	}
	return "the policy " + of.Name
}

// needs returns how many replicas a partition needs for its data, and for writes.
func needs(replicas int, of *policy.Policy) Tolerance {
	if of != nil && of.EC != nil {
		return Tolerance{Data: of.EC.Data, Writes: of.EC.Quorum()}
	}
	return Tolerance{Data: 1, Writes: swift.Majority(replicas)}
}

func (p *Plan) addRisks(name string, before placement, after RingPlan, need Tolerance, r *ringState) {
	risk := func(format string, args ...any) { p.Risks = append(p.Risks, name+" "+fmt.Sprintf(format, args...)) }
	if before.rows == nil {
		if after.Machines.Data == 0 && r.Pending {
			risk("would lose data with a single machine")
		}
		return
	}
	known := len(p.Risks)
	left := before.without(r.failed())
	sole, hasSoleVoter := r.soleVoter(before)
	switch least := left.survivors(); {
	case least < need.Data:
		risk("would lose data: some partitions have only %d of the %d replicas that they need on other disks", least, need.Data)
	case least < swift.Majority(len(before.rows)) && !(hasSoleVoter && len(before.rows) < caspaxos.MinGroup):
		risk(`would have partitions without a majority of their replicas, which can lack recent writes and need "apus repair-voters"`)
	case hasSoleVoter && left.lost[sole]:
		risk(soleVoterRisk)
	}
	p.losses = append(p.losses, p.Risks[known:]...)
	machines, zones := before.tolerance(need, byMachine), before.tolerance(need, byZone)
	switch {
	case after.Machines.Data < machines.Data:
		risk("would survive the loss of fewer machines: %d instead of %d", after.Machines.Data, machines.Data)
	case after.Machines.Writes < machines.Writes:
		risk("would accept writes with fewer machines down: %d instead of %d", after.Machines.Writes, machines.Writes)
	case after.Zones.Data < zones.Data:
		risk("would survive the loss of fewer zones: %d instead of %d", after.Zones.Data, zones.Data)
	case after.During.Machines != after.Machines.min(left.tolerance(need, byMachine)):
		risk("would survive the failure of fewer machines while data moves than before or afterwards")
	}
}

// placement is a copy of a ring's assignment.
type placement struct {
	rows    [][]int
	devices []builder.Device // by ID
	lost    []bool           // by ID; nil if no device has failed
	// first is the device that has the first replica of every partition, if hasFirst is set.
	first    int
	hasFirst bool
}

func placementOf(b *builder.Builder) placement {
	p := placement{rows: rows(b), devices: make([]builder.Device, b.DevSlots())}
	p.first, p.hasFirst = b.FirstDevice()
	for _, d := range b.Devices() {
		p.devices[d.ID] = d
	}
	return p
}

func byDisk(d *builder.Device) string    { return fmt.Sprint(d.ID) }
func byMachine(d *builder.Device) string { return d.IP }
func byZone(d *builder.Device) string    { return fmt.Sprint(d.Region, "-", d.Zone) }

// without returns the placement in which some devices have failed.
func (p placement) without(failed func(*ring.Device) bool) placement {
	p.lost = make([]bool, len(p.devices))
	for id := range p.devices {
		p.lost[id] = failed(&p.devices[id].Device)
	}
	return p
}

// holders appends the IDs of the working devices that have a partition.
func (p placement) holders(ids []int, part int) []int {
	for _, row := range p.rows {
		if p.lost == nil || !p.lost[row[part]] {
			ids = append(ids, row[part])
		}
	}
	return ids
}

func (p placement) tolerances(need Tolerance) Tolerances {
	return Tolerances{p.tolerance(need, byMachine), p.tolerance(need, byZone), p.tolerance(need, byDisk)}
}

// tolerance returns how many failure domains can fail, whichever they are.
func (p placement) tolerance(need Tolerance, domainOf func(*builder.Device) string) Tolerance {
	numbers, domains := map[string]int{}, make([]int, len(p.devices))
	for id := range p.devices {
		name := domainOf(&p.devices[id])
		numbers[name] = cmp.Or(numbers[name], len(numbers)+1)
		domains[id] = numbers[name]
	}
	least, in := Tolerance{len(p.rows), len(p.rows)}, make([]int, len(numbers)+1)
	var counts, ids []int
	for part := range p.rows[0] {
		ids, counts = p.holders(ids[:0], part), counts[:0]
		for _, id := range ids {
			in[domains[id]]++
		}
		for _, id := range ids {
			if domain := domains[id]; in[domain] > 0 {
				counts, in[domain] = append(counts, in[domain]), 0
			}
		}
		slices.Sort(counts)
		least = least.min(Tolerance{spare(counts, len(ids)-need.Data), spare(counts, len(ids)-need.Writes)})
	}
	return least
}

// survivors returns the lowest number of replicas that a partition has on working devices.
func (p placement) survivors() int {
	least, ids := len(p.rows), []int(nil)
	for part := range p.rows[0] {
		ids = p.holders(ids[:0], part)
		least = min(least, len(ids))
	}
	return least
}

// spare returns how many of the largest of some sorted counts add up to at most a limit.
func spare(counts []int, limit int) (n int) {
	for _, count := range slices.Backward(counts) {
		if limit -= count; limit < 0 {
			break
		}
		n++
	}
	return n
}

// space estimates the usage of the disks. The nodes do not say how much of it belongs to which policy, so it takes
// all object replicas on a disk to have the same size.
type space struct {
	disks map[deviceKey]*diskSpace
	// mean is the size of a replica on the disks that report their usage.
	mean float64
}

type diskSpace struct {
	name              string
	size, used, added float64
	replicas          int
	leaves            bool
}

func newSpace(d *cluster.Document, reports map[string]Report, rings []*ringState) *space {
	s := &space{disks: map[deviceKey]*diskSpace{}}
	for _, n := range d.Nodes {
		for _, disk := range n.Disks {
			r := reports[n.Name].Disks[disk.Name]
			s.disks[deviceKey{n.IP, disk.Name}] = &diskSpace{name: n.Name + ":" + disk.Name, size: float64(cmp.Or(r.Size, disk.Size)), used: float64(r.Used),
				leaves: disk.State != cluster.Active || disk.Out}
		}
	}
	var used, replicas float64
	for _, r := range rings {
		for _, dev := range r.builder.Devices() {
			if kind, _ := r.Server(); kind == health.Objects {
				s.of(&dev).replicas += dev.Parts
			}
		}
	}
	for _, disk := range s.sorted() {
		if disk.used > 0 && disk.replicas > 0 {
			used, replicas = used+disk.used, replicas+float64(disk.replicas)
		}
	}
	s.mean = used / max(replicas, 1)
	return s
}

func (s *space) of(d *builder.Device) *diskSpace {
	return cmp.Or(s.disks[keyOf(&d.Device)], &diskSpace{})
}

func (s *space) sorted() []*diskSpace {
	return slices.SortedFunc(maps.Values(s.disks), func(a, b *diskSpace) int { return cmp.Compare(a.name, b.name) })
}

func (p *Plan) addMoves(before, after placement, of *policy.Policy, s *space) {
	var bytes float64
	for r := 0; r < len(after.rows) && before.rows != nil; r++ {
		isNew := r >= len(before.rows)
		for part, id := range before.rows[min(r, len(before.rows)-1)] {
			from, to := &before.devices[id], &after.devices[after.rows[r][part]]
			if keyOf(&from.Device) == keyOf(&to.Device) && !isNew {
				continue
			}
			if p.Moved++; of == nil {
				continue
			}
			source, size := s.of(from), s.mean
			if source.used > 0 {
				size = source.used / float64(source.replicas)
			}
			if bytes += size; !isNew {
				source.added -= size
			}
			s.of(to).added += size
		}
	}
	p.Bytes += uint64(bytes)
}

func (p *Plan) addSpace(s *space) {
	refused := false
	for _, d := range s.sorted() {
		if d.size == 0 || d.leaves {
			continue
		}
		percent := int(100 * (d.used + d.added) / d.size)
		if percent > p.FullestPercent {
			p.Fullest, p.FullestPercent = d.name, percent
		}
		if grows := d.added > d.size/100; grows && percent > maxPercent && !refused {
			refused = true
			p.Risks = append(p.Risks, fmt.Sprintf("the data would not fit: %s would be %d %% full, and the limit is %d %%", d.name, percent, maxPercent))
		}
	}
}
