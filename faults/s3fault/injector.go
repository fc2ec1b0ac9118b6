package s3fault

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"apus/faults/internal/attempt"
)

// Injector gives requests the faults of its rules. The zero value has no rules. Its methods are safe for concurrent use,
// and its fields must be set before the first call.
//
// The first rule that fires decides. Whether a rule with a probability fires depends only on the seed, the rule, the
// request and the number of earlier attempts at that request, and so not on what other clients do at the same time.
type Injector struct {
	// Domains are those for virtual-hosted addressing, in addition to localhost.
	Domains []string
	// Switchable means that rules may be set while clients are connected; see [Injector.mustClose].
	Switchable bool
	// Allow, if set, can suppress a fault. It must not call the injector.
	Allow func(Fault) bool
	// Injected, if set, is called when a fault hits a request.
	Injected func(*http.Request, Fault)

	mu      sync.Mutex // also guards the fields of current that change
	current *ruleSet   // nil before the first call of Set

	// These describe the active rules, so that a server without any takes no lock. They change only under mu.
	hasRules, mayCut atomic.Bool
}

// ruleSet is the state of the rules from one call of Set to the next.
type ruleSet struct {
	rules   []Rule
	report  Report
	cleared chan struct{} // closed when the rules are no longer active

	lateWrites sync.WaitGroup // delayed writes that the store has not handled yet; it grows only while the rules are active

	attempts attempt.Counter
	failures attempt.Counter // of each request, since its last attempt without one
}

// Report is what the rules have done since they were set.
type Report struct {
	// Active is false once the rules have been switched off.
	Active bool        `json:"active"`
	Seed   uint64      `json:"seed"`
	Rules  []RuleCount `json:"rules"`
	// Faults are the latest 10,000 faults, in the order in which they have hit.
	Faults []Fault `json:"faults"`
}

const maxFaults = 10_000

// RuleCount says how many requests a rule has matched, and how many of them have met its fault.
type RuleCount struct {
	Rule    string `json:"rule"`
	Matched int    `json:"matched"`
	Fired   int    `json:"fired"`
}

// AddCounts adds more to the counts of the same rules in sum, and appends those of other rules.
func AddCounts(sum, more []RuleCount) []RuleCount {
	for _, c := range more {
		i := slices.IndexFunc(sum, func(other RuleCount) bool { return other.Rule == c.Rule })
		if i < 0 {
			sum = append(sum, c)
			continue
		}
		sum[i].Matched += c.Matched
		sum[i].Fired += c.Fired
	}
	return sum
}

// Warnings returns a sentence for each rule that has injected no fault, because a test that passes says nothing about
// such a rule. Those of [Rough] are left out: few tests meet them all.
func (r Report) Warnings() (warnings []string) {
	for _, c := range r.Rules {
		if c.Fired == 0 && !strings.Contains(roughRules, "\n"+c.Rule+"\n") {
			warnings = append(warnings, fmt.Sprintf("the rule %q never fired; requests that it matched: %d", c.Rule, c.Matched))
		}
	}
	return warnings
}

// Fault is a fault that has hit a request.
type Fault struct {
	Rule string `json:"rule"`
	Target
	// Attempt counts the requests with the same operation, bucket, key, parameters and range, from 1.
	Attempt int `json:"attempt"`
	// StoreStatus is the status with which the store had responded when the fault hit, or 0.
	StoreStatus int `json:"store_status,omitempty"`
	// ID is the same in all runs in which the rule and the seed give this attempt a fault.
	ID uint64 `json:"-"`
}

// Log writes the fault to a log.
func (f Fault) Log(log *slog.Logger) {
	log.Info("injected fault", "rule", f.Rule, "request", f.Target.String(), "attempt", f.Attempt, "store_status", f.StoreStatus)
}

// Set replaces the rules, and begins a new report. It ends the old rules as [Injector.Clear] does.
func (in *Injector) Set(rules []Rule, seed uint64) {
	set := &ruleSet{rules: rules, report: Report{Active: true, Seed: seed}, cleared: make(chan struct{})}
	for _, r := range rules {
		set.report.Rules = append(set.report.Rules, RuleCount{Rule: r.String()})
	}
	in.replace(set)
}

// Clear switches the rules off, and releases the requests that they hold. The report stays. It waits until the store has
// handled the delayed writes, but at most for a minute.
func (in *Injector) Clear() { in.replace(nil) }

// replace switches the current rules off, and activates next unless that is nil.
func (in *Injector) replace(next *ruleSet) {
	in.mu.Lock()
	old := in.current
	if in.activeLocked() != nil {
		old.report.Active = false
		close(old.cleared)
	}
	var rules []Rule
	if next != nil {
		in.current, rules = next, next.rules
	}
	in.hasRules.Store(len(rules) > 0)
	in.mayCut.Store(slices.ContainsFunc(rules, Rule.mayCut))
	in.mu.Unlock()
	if old != nil {
		old.lateWrites.Wait()
	}
}

// holdWrite makes Set and Clear wait for a delayed write until arrived is called.
func (in *Injector) holdWrite(set *ruleSet) (arrived func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !set.report.Active { // the write is not delayed
		return func() {}
	}
	set.lateWrites.Add(1)
	return set.lateWrites.Done
}

func (in *Injector) activeLocked() *ruleSet {
	if in.current == nil || !in.current.report.Active {
		return nil
	}
	return in.current
}

// Report returns what the latest rules have done.
func (in *Injector) Report() (r Report) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.current != nil {
		r = in.current.report
	}
	r.Rules, r.Faults = append([]RuleCount{}, r.Rules...), append([]Fault{}, r.Faults...) // not null in JSON
	return r
}

// mustClose reports whether a server must close the connection after each response. If a reused connection closes
// without a response, the HTTP clients of Go and curl take it for one that was idle for too long. They repeat the request,
// and the application never sees the fault.
func (in *Injector) mustClose() bool { return in.Switchable || in.mayCut.Load() }

func (r Rule) mayCut() bool { return r.Effect == Cut || r.Effect == Timeout || r.Effect == Truncate }

// choice is a fault that a request is to meet.
type choice struct {
	Rule
	fault   Fault
	set     *ruleSet
	index   int    // of the rule
	request uint64 // its key in the counters of set
}

// choose counts a request, and returns its fault or nil.
func (in *Injector) choose(req *http.Request) (chosen *choice) {
	if bucketInHost(req, in.Domains) == "" && isProbe(req) {
		return nil
	}
	target := Recognize(req, in.Domains)
	in.mu.Lock()
	defer in.mu.Unlock()
	set := in.activeLocked()
	if set == nil {
		return nil
	}
	key := attempt.Derive(set.report.Seed, attempt.Identity(req.Method, target.String(), req.URL.Query(), req.Header))
	number, failures := int(set.attempts.Next(key))+1, int(set.failures.Count(key))
	for i, r := range set.rules {
		if !r.selects(req.Method, target) || !r.canHit(req) {
			continue
		}
		count := &set.report.Rules[i]
		count.Matched++
		f := Fault{Rule: count.Rule, Target: target, Attempt: number}
		f.ID = attempt.Derive(key, strconv.Itoa(number)+" "+f.Rule)
		if chosen != nil || !r.fires(count.Matched, failures, attempt.Fraction(f.ID)) {
			continue
		}
		if in.Allow == nil || in.Allow(f) {
			chosen = &choice{r, f, set, i, key}
		}
	}
	if chosen == nil || chosen.Effect == Delay {
		set.failures.Reset(key)
	} else {
		set.failures.Next(key)
	}
	return chosen
}

// canHit reports whether the request, or its response, can have the body that the effect needs.
func (r *Rule) canHit(req *http.Request) bool {
	switch {
	case r.Effect != Truncate:
		return true
	case r.After:
		return req.Method != http.MethodHead
	}
	_, ok := r.breakPoint(bodyLength(req))
	return ok
}

// fires decides about the rule's n-th match, whose previous attempts have failed so many times in a row.
func (r *Rule) fires(n, failures int, random float64) bool {
	if r.First > 0 && (n < r.First || n > r.Last) {
		return false
	}
	if r.MaxInARow > 0 && failures >= r.MaxInARow {
		return false
	}
	return random < r.P
}

// record notes that a fault has hit. status is that of the store's response, or 0.
func (in *Injector) record(req *http.Request, c *choice, status int) {
	c.fault.StoreStatus = status
	in.mu.Lock()
	report := &c.set.report
	report.Rules[c.index].Fired++
	report.Faults = append(report.Faults, c.fault)
	report.Faults = report.Faults[max(0, len(report.Faults)-maxFaults):]
	in.mu.Unlock()
	if in.Injected != nil {
		in.Injected(req, c.fault)
	}
}
