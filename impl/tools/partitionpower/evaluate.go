package partitionpower

import (
	"fmt"
	"slices"

	"apus/impl/object/relinker"
	"apus/impl/ring"
)

// stage is the state of one device.
type stage string

const (
	unreachable stage = "unreachable"
	unusable    stage = "unusable"
	otherRing   stage = "other ring"
	failed      stage = "errors"
	ringLoaded  stage = "ring loaded" // and there is no evidence of the relinker's current step
	unfinished  stage = "unfinished"  // the relinker is running, or was interrupted
	relinked    stage = "relinked"
	cleanedUp   stage = "cleaned up"
)

// The ring builder's steps.
const (
	prepare  = "prepare_increase_partition_power"
	increase = "increase_partition_power"
	finish   = "finish_increase_partition_power"
)

// distribute is the step that follows each step of the ring builder.
const distribute = "distribute_ring"

// report is the result for one policy.
type report struct {
	Index         int            `json:"index"`
	Name          string         `json:"name"`
	PartPower     int            `json:"part_power"`
	NextPartPower int            `json:"next_part_power"`
	NextStep      string         `json:"next_step"` // a verb of the ring builder or the relinker, or distribute
	Instruction   string         `json:"instruction"`
	Safe          bool           `json:"safe"`
	Problems      []string       `json:"problems"`
	Unverified    []string       `json:"unverified,omitempty"` // what the nodes do not report, with the remedy
	Devices       []deviceReport `json:"devices"`
}

type deviceReport struct {
	Node   string `json:"node"`
	Device string `json:"device"`
	Stage  stage  `json:"stage"`
	Detail string `json:"detail,omitempty"`
}

func (r report) needsRelinker() bool {
	return r.NextStep == string(relinker.Relink) || r.NextStep == string(relinker.Cleanup)
}

func (r report) describeStage() string {
	switch r.NextPartPower {
	case 0:
		return "no increase in progress"
	case r.PartPower:
		return "increased or cancelled, not finished"
	}
	return fmt.Sprintf("prepared for %d", r.NextPartPower)
}

func (o *options) evaluate(rg *relinker.RingFile, nodes map[string]*node) report {
	r := report{Index: rg.Policy.Index, Name: rg.Policy.Name, PartPower: rg.PartPower(), NextPartPower: rg.Info().NextPartPower, Problems: []string{}}
	pending, reported := 0, map[string]bool{}
	for _, d := range rg.Devices() {
		s, detail := deviceStage(rg, nodes[d.Addr()], d.Device)
		r.Devices = append(r.Devices, deviceReport{d.Addr(), d.Device, s, detail})
		if s != relinked && s != cleanedUp {
			pending++
		}
		switch {
		case s == unusable || s == failed:
			r.Problems = append(r.Problems, fmt.Sprintf("%s/%s: %s", d.Addr(), d.Device, detail))
		case (s == unreachable || s == otherRing) && !reported[d.Addr()]:
			reported[d.Addr()] = true
			r.Problems = append(r.Problems, d.Addr()+": "+detail)
		}
	}
	step := relinker.StepFor(rg.Ring)
	for _, addr := range o.proxies {
		if s, detail := ringStage(rg, nodes[addr]); s != ringLoaded {
			r.Problems = append(r.Problems, "proxy "+addr+": "+detail)
		}
	}
	if step != "" && len(o.proxies) == 0 && !o.proxiesChecked {
		r.Problems = append(r.Problems, "the proxies' rings are unknown; name each proxy, and each storage node without object devices, with --proxy, or check them yourself and give --proxies-checked")
	}
	if len(r.Devices) == 0 {
		r.Problems = append(r.Problems, "the ring has no devices")
	}
	r.Safe = len(r.Problems) == 0
	if slices.ContainsFunc(r.Devices, func(d deviceReport) bool { return d.Stage == otherRing }) {
		r.NextStep, r.Instruction = distribute, fmt.Sprintf("copy the newest %s.ring.gz to all nodes", rg.Policy.RingName())
		return r
	}
	if step != "" && pending > 0 {
		r.NextStep = string(step)
		r.Instruction = fmt.Sprintf("swift-object-relinker %s, on the nodes of the %d of %d devices that are not done", step, pending, len(r.Devices))
		return r
	}
	r.NextStep = map[relinker.Step]string{"": prepare, relinker.Relink: increase, relinker.Cleanup: finish}[step]
	r.Instruction = fmt.Sprintf("swift-ring-builder %s.builder %s, then write_ring, and distribute the ring", rg.Policy.RingName(), r.NextStep)
	r.Unverified = unverified(rg, nodes)
	return r
}

// unverified returns the conditions for the next builder step that recon cannot confirm. It tells
// neither when a proxy got its ring, nor which run wrote a relinker's state file.
func unverified(rg *relinker.RingFile, nodes map[string]*node) []string {
	step := relinker.StepFor(rg.Ring)
	remedy := fmt.Sprintf("delete relink.%s.json from its devices and run swift-object-relinker %s again", rg.Policy.DataDir(), step)
	bySwift := func(d *ring.Device) bool {
		return nodes[d.Addr()].progress[d.Device].Policies[rg.Policy.Index].RingMD5 == ""
	}
	lateRing := "if a node began to clean up before every proxy had this ring, " + remedy
	switch {
	case step == relinker.Relink:
		return []string{"if a node began to relink before every proxy had the prepared ring, " + remedy}
	case step == relinker.Cleanup && slices.ContainsFunc(rg.Devices(), bySwift):
		return []string{lateRing, "if this increase was cancelled, Swift's relinker may have trusted the state of an earlier one; on each node that ran it, " + remedy}
	case step == relinker.Cleanup:
		return []string{lateRing}
	}
	return nil
}

func ringStage(rg *relinker.RingFile, n *node) (stage, string) {
	switch {
	case n.err != nil:
		return unreachable, n.err.Error()
	case !n.hasRing(rg):
		return otherRing, fmt.Sprintf("its %s.ring.gz is missing or differs from this machine's; distribute the newest ring", rg.Policy.RingName())
	}
	return ringLoaded, ""
}

// deviceStage counts a device as done only on complete evidence from a run with the current ring.
func deviceStage(rg *relinker.RingFile, n *node, device string) (stage, string) {
	step := relinker.StepFor(rg.Ring)
	if s, detail := ringStage(rg, n); s != ringLoaded {
		return s, detail
	}
	if why := n.unusable[device]; why != "" {
		return unusable, why
	}
	if step == "" {
		return ringLoaded, ""
	}
	p, ok := n.progress[device].Policies[rg.Policy.Index]
	errors := p.Stats.Errors + p.Stats.Unlistable
	switch {
	case !ok:
		return ringLoaded, "the last run of the relinker, if any, did not include it"
	case p.Stats.Unmounted > 0:
		return ringLoaded, "it was not mounted when the relinker ran"
	case p.Step != step || p.PartPower != rg.PartPower() || p.NextPartPower != rg.Info().NextPartPower:
		return ringLoaded, fmt.Sprintf("the last run of the relinker was for another step (%s, powers %d and %d)", p.Step, p.PartPower, p.NextPartPower)
	case p.RingMD5 != "" && p.RingMD5 != rg.MD5:
		return ringLoaded, "the last run of the relinker used another ring"
	case p.RingMD5 == "" && p.StartTime-n.ahead < unixSeconds(rg.Modified): // Swift's relinker does not identify the ring
		return ringLoaded, "the last run of the relinker began before this machine's ring file was written"
	case errors > 0:
		return failed, fmt.Sprintf("the relinker had %d errors; correct the causes in its log and run it again", errors)
	case p.TotalTime == nil || p.PartsDone != p.TotalParts:
		return unfinished, fmt.Sprintf("%d of %d partitions", p.PartsDone, p.TotalParts)
	case step == relinker.Relink:
		return relinked, ""
	}
	return cleanedUp, ""
}
