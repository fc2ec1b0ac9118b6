package consistency

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"apus/conformance/spec"
)

// This file decides whether a history without anomalies proves anything.

// A pass needs minResults responses for each purpose, and results of at least minResultPercent of the requests.
const (
	minResults       = 10
	minResultPercent = 5
)

// purpose is a kind of request without whose results a feature has not been tested.
type purpose struct {
	feature Feature
	name    string
	selects func(spec.Request) bool
	outcome spec.Outcome
	needed  int
}

func ofKind(kinds ...spec.Kind) func(spec.Request) bool {
	return func(r spec.Request) bool { return slices.Contains(kinds, r.Kind) }
}

func createsOnly(r spec.Request) bool         { return r.Kind == spec.Put && r.IfAbsent }
func replacesOnly(r spec.Request) bool        { return r.Kind == spec.Put && r.IfMatch != "" }
func readsVersion(r spec.Request) bool        { return r.Kind == spec.Get && r.VersionID != "" }
func isConditionalDelete(r spec.Request) bool { return r.Kind == spec.Delete && r.Conditional() }
func deletesVersion(r spec.Request) bool      { return r.Kind == spec.Delete && r.VersionID != "" }

var purposes = []purpose{
	{"", "PUTs", ofKind(spec.Put), spec.OK, minResults},
	{"", "listings", ofKind(spec.List), spec.OK, minResults},
	{"", "DELETEs", ofKind(spec.Delete), spec.OK, 1},
	{"", "HEADs", ofKind(spec.Head), spec.OK, 1},
	{Conditional, "PUTs with If-Match", replacesOnly, spec.OK, minResults},
	{Conditional, "PUTs with If-Match", replacesOnly, spec.Refused, 1},
	{Conditional, "PUTs with If-None-Match", createsOnly, spec.OK, 1},
	{Conditional, "PUTs with If-None-Match", createsOnly, spec.Refused, 1},
	{Versions, "reads of versions", readsVersion, spec.OK, minResults},
	{ConditionalDeletes, "conditional DELETEs", isConditionalDelete, spec.OK, minResults},
	{ConditionalDeletes, "conditional DELETEs", isConditionalDelete, spec.Refused, 1},
	{Versions, "listings of versions", ofKind(spec.ListVersions), spec.OK, minResults},
	{Versions, "deletions of versions", deletesVersion, spec.OK, minResults},
	{Suspension, "changes of the versioning", ofKind(spec.PutVersioning), spec.OK, 2},
	{Tags, "changes of tags", ofKind(spec.PutTags), spec.OK, minResults},
	{Tags, "reads of tags", ofKind(spec.GetTags), spec.OK, minResults},
	{Locks, "changes of locks", ofKind(spec.PutHold, spec.PutRetention), spec.OK, minResults},
	{Locks, "deletions of versions", deletesVersion, spec.Refused, 1},
	{Multipart, "requests for uploads", ofKind(spec.CreateUpload, spec.UploadPart), spec.OK, minResults},
	{Multipart, "completions of uploads", ofKind(spec.Complete), spec.OK, minResults},
	{Multipart, "aborts of uploads", ofKind(spec.Abort), spec.OK, 1},
	{Multipart, "listings of parts", ofKind(spec.ListParts), spec.OK, 1},
	{Multipart, "listings of uploads", ofKind(spec.ListUploads), spec.OK, 1},
}

// blindSpots returns the reasons for which the check could not have seen an anomaly.
func (r *Report) blindSpots(timedOut bool) (reasons []string) {
	const moreResults = "raise --duration, or inject fewer faults"
	add := func(isBlind bool, format string, args ...any) {
		if isBlind {
			reasons = append(reasons, fmt.Sprintf(format, args...))
		}
	}
	add(r.Unfinished > 0 && timedOut, "the check has timed out; raise --check-timeout")
	add(r.Unfinished > 0 && !timedOut,
		"%d of %d searches had too many orders to try; lower --clients, or raise --keys, which can be up to 100",
		r.Unfinished, len(r.searches))
	for _, p := range purposes {
		if !(&Options{Features: r.Features}).has(p.feature) {
			continue
		}
		results := count(r.Operations, func(op Op) bool { return p.selects(op.Request) && op.Response.Outcome == p.outcome })
		unsupported := count(r.Operations, func(op Op) bool {
			return p.selects(op.Request) && strings.HasPrefix(op.Status, "501")
		})
		add(unsupported > 0 && p.outcome == spec.OK, "unsupported: the store responded with 501 to %d %s", unsupported, p.name)
		add(unsupported == 0 && results < p.needed, "only %d %s had the outcome %q, and a pass needs %d; %s",
			results, p.name, p.outcome, p.needed, moreResults)
	}
	results := count(r.Operations, Op.HasResult)
	add(100*results < minResultPercent*len(r.Operations), "only %d of %d requests had a result, and a pass needs %d%%; %s",
		results, len(r.Operations), minResultPercent, moreResults)
	decisive := r.countDecisiveReads()
	add(decisive < minResults, "only %d reads could have shown a lost write, because indefinite writes excuse the others; %s",
		decisive, moreResults)
	add(r.stoppedWriting(), "no PUT succeeded in the second half of the workload; "+
		"either the store has not recovered, or --duration is too short for the faults")
	add(!slices.ContainsFunc(r.Operations, func(op Op) bool { return op.Final }), "nothing was read after the workload")
	if unread := r.unansweredFinalReads(); len(unread) > 0 {
		add(true, "%d of the reads after the workload had no result at any endpoint, such as %s; "+
			"either the store has not recovered, or it has lost data", len(unread), unread[0])
	}
	for _, o := range r.Faults {
		add(o.Error != "", "the fault %q has failed: %s", o.Fault, o.Error)
	}
	return reasons
}

// stoppedWriting reports whether PUTs have succeeded only in the first half of the workload.
func (r *Report) stoppedWriting() bool {
	first, last, lastPut := time.Duration(math.MaxInt64), time.Duration(0), time.Duration(-1)
	for _, op := range r.Operations {
		if !op.Final {
			first, last = min(first, op.Call), max(last, op.Return)
		}
		if op.Request.Kind == spec.Put && op.Response.Outcome == spec.OK {
			lastPut = max(lastPut, op.Return)
		}
	}
	return lastPut >= 0 && lastPut < first+(last-first)/2
}

// unansweredFinalReads describes the reads after the workload to which no endpoint has given a result.
func (r *Report) unansweredFinalReads() []string {
	answered := map[string]bool{}
	for _, op := range r.Operations {
		if op.Final {
			request := op.Request.String()
			answered[request] = answered[request] || op.HasResult()
		}
	}
	maps.DeleteFunc(answered, func(_ string, isAnswered bool) bool { return isAnswered })
	return slices.Sorted(maps.Keys(answered))
}

// countDecisiveReads counts the reads that follow an acknowledged PUT of a key that has had no indefinite write.
func (r *Report) countDecisiveReads() (decisive int) {
	firstPut, firstIndefinite := map[string]time.Duration{}, map[string]time.Duration{}
	keepFirst := func(times map[string]time.Duration, key string, at time.Duration) {
		if earlier, ok := times[key]; !ok || at < earlier {
			times[key] = at
		}
	}
	for _, op := range r.Operations {
		if op.Response.Outcome == spec.Indefinite {
			keepFirst(firstIndefinite, op.Request.Key, op.Call)
		} else if op.Request.Kind == spec.Put && op.Response.Outcome == spec.OK {
			keepFirst(firstPut, op.Request.Key, op.Return)
		}
	}
	for _, op := range r.Operations {
		put, written := firstPut[op.Request.Key]
		if !written || op.Call <= put || !op.HasResult() || !ofKind(spec.Get, spec.Head)(op.Request) {
			continue
		}
		if doubt, ok := firstIndefinite[op.Request.Key]; !ok || op.Return < doubt {
			decisive++
		}
	}
	return decisive
}

func count[T any](all []T, selects func(T) bool) (n int) {
	for _, one := range all {
		if selects(one) {
			n++
		}
	}
	return n
}
