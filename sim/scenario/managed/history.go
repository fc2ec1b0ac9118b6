package managed

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// document is a committed document.
type document struct {
	*cluster.Document
	text []byte
	// recovery is the number of recoveries before the creation of the group that has committed it.
	recovery int
}

// entry identifies the entries of the history that a command makes.
type entry struct{ by, what string }

func (d *document) entry() entry { return entry{d.History[0].By, d.History[0].What} }

// history holds what the agents have committed.
type history struct {
	docs []*document          // in the order in which they were first accepted
	byID map[string]*document // by the ID of their change
	last []*document          // by recovery
	// possible counts the commands that have or may have changed the document, except in the first documents, which are unchecked.
	possible  map[entry]int
	unchecked int
	rings     map[string]*ring.Ring
	// moving holds, by ring, the directories of the items that new primaries must get before the next step.
	moving map[string][]item
}

// item is the directory of an object or a database on a device.
type item struct {
	device *ring.Device
	dir    string
}

func newHistory() history {
	return history{byID: map[string]*document{}, possible: map[entry]int{}, rings: map[string]*ring.Ring{}, moving: map[string][]item{}}
}

func (h *history) length() int       { return len(h.docs) }
func (h *history) recoveries() int   { return len(h.last) - 1 }
func (h *history) latest() *document { return h.last[h.recoveries()] }
func (h *history) forgetItems()      { clear(h.moving) }

func (h *history) inRings(ip string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(h.rings)), func(r *ring.Ring) bool {
		return slices.ContainsFunc(r.Devices(), func(d *ring.Device) bool { return d.IP == ip })
	})
}

// accept checks a document that the agent of the i-th machine takes to be committed.
func (o *Operator) accept(i int, accepted *cluster.Document) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.checks++
	m, text := o.machines[i], accepted.Encode()
	doc := o.history.byID[accepted.History[0].ID]
	if doc == nil {
		doc = &document{Document: accepted, text: text}
		o.commit(m, doc)
	}
	// While "recover" makes its checks, the machine's old agent may still restart.
	joinedAfter := min(m.identity.recovery, o.history.recoveries())
	if !bytes.Equal(doc.text, text) {
		o.fail("agreement", "the agent of %s has another text of version %d than the others", m.name, doc.Version)
	} else if doc.recovery != joinedAfter {
		o.fail("foreign", "the agent of %s has joined after %d recoveries, and has accepted version %d from after %d",
			m.name, joinedAfter, doc.Version, doc.recovery)
	}
}

// commit adds a document that no agent has accepted before.
func (o *Operator) commit(m *machine, doc *document) {
	h := &o.history
	if what := doc.entry().what; what == "init" || what == "adopt" {
		doc.recovery, h.last = len(h.last), append(h.last, doc)
		h.forgetItems()
	} else if parent := h.byID[doc.History[1].ID]; parent != nil && parent == h.last[parent.recovery] {
		doc.recovery = parent.recovery
	} else {
		o.fail("agreement", "the agent of %s has accepted %v as version %d, which does not follow the newest, %d", m.name, doc.entry(), doc.Version, h.latest().Version)
		return
	}
	if doc.entry().by == "reconciler" {
		o.note("version %d: %s", doc.Version, doc.entry().what)
	}
	if doc.recovery == h.recoveries() {
		o.checkMarks(doc)
		o.changeRings(doc)
	}
	h.docs, h.byID[doc.History[0].ID], h.last[doc.recovery] = append(h.docs, doc), doc, doc
}

// changeRings checks the rings of the successor of the newest document.
func (o *Operator) changeRings(doc *document) {
	h := &o.history
	for _, spec := range doc.Rings {
		if h.latest().Builders[spec.Name].Converging && !doc.Builders[spec.Name].Converging {
			o.checkMoved(spec.Name, fmt.Sprintf("the end of the %s ring's rebalance in version %d", spec.Name, doc.Version))
		}
		if doc.Builders[spec.Name].File == nil || doc.RingsVersion != doc.Version {
			continue
		}
		after, err := doc.Builders[spec.Name].Ring()
		if err != nil {
			panic(fmt.Sprint("a committed document cannot be used: ", err))
		}
		if before := h.rings[spec.Name]; before != nil && isPowerStep(before, after) {
			o.checkPowerStep(spec, before, after)
		} else if before != nil && !before.Equal(after) {
			o.checkStep(spec, before, after)
			h.moving[spec.Name] = o.itemsToMove(spec, before, after)
		}
		h.rings[spec.Name] = after
	}
}

func (o *Operator) sameDevice(a, b *ring.Device) bool {
	return o.machineAt(a.IP) == o.machineAt(b.IP) && a.Device == b.Device
}

// checkStep checks the change of a ring that follows the newest document.
func (o *Operator) checkStep(spec cluster.Ring, before, after *ring.Ring) {
	doc := o.history.latest()
	step := fmt.Sprintf("the step of the %s ring in version %d", spec.Name, doc.Version+1)
	o.world.Mark("managed: step")
	o.checks++
	failed := func(dev *ring.Device) bool {
		sel, err := doc.Select(dev.IP + ":" + dev.Device)
		return err == nil && (sel.Disk.State == cluster.Failed || sel.IsOut())
	}
	isGivenUp := func(sel cluster.Selection) bool { return sel.Disk.State == cluster.Failed }
	rebuilds := slices.ContainsFunc(before.Devices(), failed)
	for part := range uint32(before.Partitions()) {
		moved := 0
		for i := range before.Replicas() {
			if from := before.Assigned(i, part); o.sameDevice(from, after.Assigned(i, part)) {
				continue
			} else if moved++; moved > 1 {
				o.fail("two replicas", "%s moves two replicas of partition %d", step, part)
			} else if rebuilds && !failed(from) {
				o.fail("unsettled", "%s moves an intact replica of partition %d while failed devices are being replaced", step, part)
			}
		}
	}
	if rebuilds && !slices.ContainsFunc(doc.Disks(), isGivenUp) {
		o.checkSpread(step, before, after)
	}
	if o.checkTiming(step, spec, before); !rebuilds {
		o.checkMoved(spec.Name, step)
	}
}

// checkTiming checks that all machines have the ring before a step, and that the reconciler is not paused.
func (o *Operator) checkTiming(step string, spec cluster.Ring, before *ring.Ring) {
	for _, m := range o.running() {
		// A machine that has lost its system disk may have done so after the reconciler has asked it.
		if m.serving && !o.node(m).Out && !o.hasRing(m, spec.Name, before) {
			o.fail("stale ring", "%s comes before %s has the previous ring", step, m.name)
		}
	}
	if o.history.latest().Paused {
		o.fail("paused", "%s comes while the reconciler is paused", step)
	}
}

// checkMoved checks that the data has followed the last step of a ring before an event.
func (o *Operator) checkMoved(name, event string) {
	for _, it := range o.history.moving[name] {
		if !o.has(it) {
			o.fail("unsettled", "%s comes before %s:%s has received %s", event, o.machineAt(it.device.IP).name, it.device.Device, it.dir)
		}
	}
	delete(o.history.moving, name)
}

func dataDirOf(spec cluster.Ring) string {
	dataDir := string(health.Objects) + "s"
	if kind, policy := spec.Server(); kind != health.Objects {
		dataDir = string(kind) + "s"
	} else if policy > 0 {
		dataDir = fmt.Sprint(dataDir, "-", policy)
	}
	return dataDir
}

// itemsToMove returns the items that the new primaries of a ring must get, because all old ones have them.
func (o *Operator) itemsToMove(spec cluster.Ring, before, after *ring.Ring) (items []item) {
	for part := range uint32(before.Partitions()) {
		old := before.Primaries(part)
		for _, dir := range o.itemsOf(old[0], fmt.Sprint(dataDirOf(spec), "/", part)) {
			if homeOf(dir, before) != dir || slices.ContainsFunc(old, func(d *ring.Device) bool { return !o.has(item{d, dir}) }) {
				continue
			}
			for _, d := range after.Primaries(part) {
				items = append(items, item{d, dir})
			}
		}
	}
	return items
}

// itemsOf lists the items of a partition on a device.
func (o *Operator) itemsOf(d *ring.Device, partition string) []string {
	return inspect(o, o.machineAt(d.IP), func(files host.FS) (dirs []string) {
		suffixes, _ := files.ReadDir(path.Join(drivesDir, d.Device, partition)) // an empty partition has no directory
		for _, suffix := range suffixes {
			hashes, _ := files.ReadDir(path.Join(drivesDir, d.Device, partition, suffix.Name())) // a file has none
			for _, hash := range hashes {
				dirs = append(dirs, path.Join(partition, suffix.Name(), hash.Name()))
			}
		}
		return dirs
	})
}

func (o *Operator) has(it item) bool {
	return inspect(o, o.machineAt(it.device.IP), func(files host.FS) bool {
		names, _ := files.ReadDir(path.Join(drivesDir, it.device.Device, it.dir))
		return len(names) > 0
	})
}

// saved returns the document on a machine's disk, or nil if that is no committed one.
func (o *Operator) saved(m *machine) *document {
	return inspect(o, m, func(files host.FS) *document {
		var head struct{ History []struct{ ID string } }
		text, _ := host.ReadFile(files, path.Join(string(dir), agent.StateDir, "document.json"), 1<<30)
		if json.Unmarshal(text, &head) != nil || len(head.History) == 0 {
			return nil
		}
		return o.history.byID[head.History[0].ID]
	})
}

func (o *Operator) savedVersion(m *machine) uint64 {
	if doc := o.saved(m); doc != nil {
		return doc.Version
	}
	return 0
}

// checkSaved checks that the members have committed documents on their disks.
func (o *Operator) checkSaved() {
	for _, m := range o.selected(o.isMember) {
		if o.checks++; o.saved(m) == nil {
			o.fail("agreement", "the document on the disk of %s is none that has been committed", m.name)
		}
	}
}

// checkHistory checks that no command has changed the document twice, or after it was known to have failed.
func (o *Operator) checkHistory() {
	left := maps.Clone(o.history.possible)
	for _, doc := range o.history.docs[o.history.unchecked:] {
		e := doc.entry()
		if n, isCommand := left[e]; isCommand && n == 0 {
			o.fail("refused change", "up to version %d, the history has %q by %s more often than it can have succeeded", doc.Version, e.what, e.by)
		} else if isCommand {
			left[e]--
		}
	}
}
