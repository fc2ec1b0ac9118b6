package managed

import (
	"bytes"
	"fmt"
	"path"
	"slices"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

func changeOf(d *cluster.Document) change { return change{d.History[0].By, d.History[0].What} }

// accept checks a document that an agent takes to be committed.
func (r *run) accept(doc *cluster.Document) {
	text := string(doc.Encode())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Checks++
	if r.texts[text] == doc.Version || r.recovered {
		return
	} else if doc.Version != uint64(len(r.docs)+1) {
		r.fail("agreement", "an agent has accepted %v as version %d, after another document of version %d", changeOf(doc), doc.Version, len(r.docs))
		return
	}
	r.world.Milestone("version", doc.Version, doc.History[0].By, doc.History[0].What)
	for _, spec := range doc.Rings {
		if file := doc.Builders[spec.Name].File; file != nil && !bytes.Equal(file, r.latest().Builders[spec.Name].File) {
			r.changeRing(doc, spec)
		}
	}
	r.docs, r.texts[text] = append(r.docs, doc), doc.Version
}

// changeRing gives the model the ring of a new document.
func (r *run) changeRing(doc *cluster.Document, spec cluster.Ring) {
	after, err := doc.Builders[spec.Name].Ring()
	sw, failed := doc.Swift()
	if err != nil || failed != nil {
		panic(fmt.Sprint("a committed document cannot be used: ", err, failed))
	}
	if data := r.rings[spec.Name]; data != nil {
		r.checkStep(data, after)
		if data.ring = after; !r.survivesWithout() {
			r.fail("last copy", "version %d drops a device with the last copy of data from the %s ring", doc.Version, spec.Name)
		}
		return
	}
	data := &ringData{name: spec.Name, ring: after, need: 1}
	if kind, index := spec.Server(); kind == health.Objects && sw.Policies.ByIndex(index).EC != nil {
		data.need = sw.Policies.ByIndex(index).EC.Data
	}
	r.rings[spec.Name] = data
	r.fill(data)
}

// checkStep checks the change of a ring that follows the latest document.
func (r *run) checkStep(data *ringData, after *ring.Ring) {
	doc, before := r.latest(), data.ring
	step := fmt.Sprintf("the step of the %s ring in version %d", data.name, doc.Version+1)
	r.world.Mark("managed: step")
	failed := func(dev *ring.Device) bool { return specOf(doc, r.driveOf(dev)).State == cluster.Failed }
	rebuilds := slices.ContainsFunc(before.Devices(), failed)
	for part := range uint32(before.Partitions()) {
		moved := 0
		for i := range before.Replicas() {
			if from := before.Assigned(i, part); r.driveOf(from) != r.driveOf(after.Assigned(i, part)) {
				if moved++; moved > 1 {
					r.fail("two replicas", "%s moves two replicas of partition %d", step, part)
				} else if rebuilds && !failed(from) {
					r.fail("unsettled", "%s moves an intact replica of partition %d while failed devices are being replaced", step, part)
				}
			}
		}
	}
	for _, n := range doc.Nodes {
		// A machine that has lost its system disk may have done so after the reconciler has asked it.
		if m := r.machineAt(n.IP); !m.dead && dir.IsMember(m.files()) && !m.has(data) {
			r.fail("stale ring", "%s comes before %s has the previous ring", step, n.Name)
		}
	}
	if doc.Paused {
		r.fail("paused", "%s comes while the reconciler is paused", step)
	} else if data.settledIn != doc.Version && !doc.Forced && !rebuilds {
		r.fail("unsettled", "%s comes before the data has followed the previous ring", step)
	}
	for _, dev := range before.Devices() {
		d := r.driveOf(dev)
		stays := slices.ContainsFunc(after.Devices(), func(o *ring.Device) bool { return r.driveOf(o) == d })
		for c := range d.copies {
			if c.ring == data.name && !stays {
				r.fail("last copy", "%s drops %s:%s before it has handed off its data", step, d.machine.name, d.name)
			}
		}
	}
}

// has reports whether a machine has the file of the newest ring.
func (m *machine) has(data *ringData) bool {
	own := m.ring(data.name)
	return own != nil && own.Equal(data.ring)
}

// savedVersion returns the version of the document on a machine's disk, or 0 if that is no committed one.
func (r *run) savedVersion(m *machine) uint64 {
	text, _ := host.ReadFile(m.files(), path.Join(string(dir), agent.StateDir, "document.json"), 1<<30)
	return r.texts[string(text)]
}

func (r *run) checkDisks() {
	for _, m := range r.machines {
		if r.report.Checks++; !r.recovered && dir.IsMember(m.files()) && r.savedVersion(m) == 0 {
			r.fail("agreement", "the document on the disk of %s is none that has been committed", m.name)
		}
	}
}

// checkHistory checks that no command has changed the document twice, or despite its refusal.
func (r *run) checkHistory() {
	for _, doc := range r.docs {
		c := changeOf(doc)
		if r.possible[c]--; r.possible[c] < 0 && c.by != "reconciler" && doc.Version > 1 {
			r.fail("refused change", "up to version %d, the history has %v more often than the command can have succeeded", doc.Version, c)
		}
	}
}

// divergence returns how the cluster differs from its spec, or "".
func (r *run) divergence() string {
	doc := r.latest()
	if idle, err := reconcile.Idle(doc); !idle || err != nil {
		return "the reconciler has not finished"
	} else if len(r.repairs(r.world.Stream("divergence"))) > 0 {
		return "the operator's repairs have not been accepted"
	}
	for _, spec := range doc.Rings {
		data := r.rings[spec.Name]
		if !r.settled(data) {
			return "the data has not followed the " + spec.Name + " ring"
		}
		weights := map[*drive]float64{}
		for _, dev := range data.ring.Devices() {
			if weights[r.driveOf(dev)] = dev.Weight; dev.Weight == 0 && len(data.ring.PartitionsOf(dev)) > 0 {
				return fmt.Sprintf("%s is drained, and has partitions of the %s ring", dev.Device, spec.Name)
			}
		}
		for _, m := range r.machines {
			for _, d := range m.drives {
				want := 0.0
				if s := specOf(doc, d); s != nil && s.State == cluster.Active {
					want = s.Weights[spec.Name]
				}
				if weights[d] != want {
					return fmt.Sprintf("%s has the weight %g instead of %g in the %s ring", d.name, weights[d], want, spec.Name)
				}
			}
		}
	}
	for _, m := range r.members() {
		cert := path.Join(string(dir), agent.TLSDir, "node.pem")
		if pair, err := tlsconfig.LoadPair(m.files(), cert, cert); err != nil || cluster.NeedsRenewal(pair.Leaf, m.clock.Now(), cluster.CertificateLifetime) {
			return m.name + " has not renewed its certificate"
		} else if r.savedVersion(m) != doc.Version || slices.ContainsFunc(doc.Rings, func(s cluster.Ring) bool { return !m.has(r.rings[s.Name]) }) {
			return m.name + " lacks the newest files"
		}
	}
	return ""
}

// checkAccess checks that all agents respond to a member, and none to a machine that has been removed.
func (r *run) checkAccess() {
	r.sleep(2 * tlsconfig.ReloadInterval)
	for _, m := range r.machines {
		if m.dead || !dir.IsMember(m.files()) {
			continue
		}
		if got := len(r.statuses(m)); !slices.Contains(r.members(), m) {
			if r.world.Mark("managed: a machine is locked out"); got > 0 {
				r.fail("locked out", "%d agents respond to %s, which has been removed", got, m.name)
			}
		} else if got != len(r.latest().Nodes) {
			r.fail("convergence", "only %d of %d agents respond to %s", got, len(r.latest().Nodes), m.name)
		}
	}
}

// describe returns what each agent says about itself.
func (r *run) describe() (text string) {
	for _, m := range r.members() {
		text += fmt.Sprintf("%s: %+v\n", m.name, r.statuses(m)[m.name])
	}
	return text
}
