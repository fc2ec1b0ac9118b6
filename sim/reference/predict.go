package reference

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// Predict returns the state after an operation of a single client on a healthy cluster. The IDs
// of its versions are made up.
func Predict(cfg Config, b *Bucket, r Record) *Bucket {
	return predict(cfg, b, r, success().with(VersionID, fmt.Sprint("#", r.Step)))
}

// Refuses reports whether the cluster of [Predict] refuses an operation, for another reason than a missing item.
func Refuses(cfg Config, b *Bucket, r Record) bool {
	_, want := execute(cfg, b, r, success().with(VersionID, fmt.Sprint("#", r.Step)))
	return want.Status/100 == 4 && want.Status != http.StatusNotFound
}

// Prediction returns one of the states that the bucket can be in, with version IDs like those of [Predict].
func (c *Checker) Prediction() *Bucket {
	b := c.states[0].clone()
	for name, k := range c.states[0].Keys {
		for _, v := range k.Versions {
			if !isNull(v) {
				b.updateVersion(name, v.Step, func(v *Version) { v.ID = fmt.Sprint("#", v.Step) })
			}
		}
	}
	return b
}

func predict(cfg Config, b *Bucket, r Record, result Result) *Bucket {
	b, _ = execute(cfg, b, r, result)
	return b
}

// execute follows the first path through a rule, and returns the new state and the expected response.
func execute(cfg Config, b *Bucket, r Record, result Result) (*Bucket, Result) {
	r.Result = result
	x := &execution{Record: &r, choices: new(choices), Checker: &Checker{Config: cfg, keys: slices.Sorted(maps.Keys(b.Keys))}, trail: []*Bucket{b}}
	want := x.run()
	return x.state(), want
}

// PredictUndefined returns why the checker is likely to stop after the last request of a round, given a guess of
// its result, or "". The others are the requests that overlap it.
func (c *Checker) PredictUndefined(round ...*Record) Undefined {
	overfull := func(r *Record) bool { return r.Setting == MetadataSetting && r.Corrupt }
	hasRoom := func(b *Bucket) bool { return b.Metadata == 0 }
	if slices.ContainsFunc(round, overfull) && (len(round) > 1 || c.diverged || slices.ContainsFunc(c.states, hasRoom)) {
		return "a replica may accept too much metadata"
	}
	const maxPaths = 30
	r := round[len(round)-1]
	for _, b := range slices.Compact([]*Bucket{c.states[0], c.states[len(c.states)-1]}) {
		for choices, n, more := new(choices), 0, true; more && n < maxPaths; n, more = n+1, choices.next() {
			x := &execution{Record: r, choices: choices, Checker: c, round: round, trail: []*Bucket{b}}
			if x.run(); x.undefined != "" && x.undefined != tooComplex {
				return x.undefined
			}
		}
	}
	if c.enablesDuringWrites(round) {
		return enabledDuringWrites
	}
	return ""
}
