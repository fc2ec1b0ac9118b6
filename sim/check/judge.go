package check

import (
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// Options are the inputs that Judge needs besides the history.
type Options struct {
	// Within is the time limit for every request while no fault is active.
	Within time.Duration
	// Strict also runs Available. Set it if the plan was within the fault budget.
	Strict bool
	// Fresh is the slack with which FreshListings runs in fault-free runs; 0 skips that check.
	Fresh  time.Duration
	Limits Limits
	// Seen and Hasher, if set, enable the checks that compare the disks with the history.
	Seen   *Seen
	Hasher swift.Hasher
}

// Judge runs every checker that applies to the history of a cluster; it is the only list of
// them. Like Linearizable, it must be called outside a synctest bubble.
func Judge(h *model.History, opt Options) (Report, []Picture) {
	markAmbiguousDeletes(h)
	var report Report
	add := func(property string, checked int, found []Violation) {
		report = append(report, Verdict{Property: property, Checked: checked, Violations: found})
	}
	n := len(h.Ops)
	add("integrity", n, Integrity(h))
	add("no-lie", n, NoLie(h))
	add("newest", n, Newest(h))
	listing := ListingAnswers(h)
	if h.Facts.Heal > 0 {
		listing = append(listing, CompleteListings(h)...)
	}
	add("listing", n, listing)
	add("liveness", n, Liveness(h, opt.Within))
	if h.Facts.Keystone != nil {
		add("access", n+len(h.Probes), Access(h))
	}
	if opt.Strict {
		add("available", n, Available(h))
	}
	if opt.Fresh > 0 && h.Facts.FaultFree {
		add("fresh-listing", n, FreshListings(h, opt.Fresh))
	}
	if s := opt.Seen; s != nil {
		add("durability", len(s.Records), Durability(h, s.Records, opt.Hasher))
		add("listings", len(s.Rows), append(Listings(h, s.Records, s.Rows, s.Quarantined, opt.Hasher), Queued(h, s.Records, s.Rows, opt.Hasher)...))
		add("replicas", len(s.Rows), Replicas(h, s, opt.Hasher))
		add("usage", len(s.Databases), Usages(h, s))
	}
	linear, pictures := Linearizable(h, opt.Limits)
	return append(report, linear), pictures
}
