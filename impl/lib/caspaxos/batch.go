package caspaxos

import (
	"crypto/rand"
	"errors"
	"maps"
	"slices"
)

// MaxBatch is the largest number of partitions in a Batch.
const MaxBatch = 2048

// Batch is one step of a bootstrap for many partitions. A device handles it as it would one request for each, but
// shares the syncs.
type Batch struct {
	Op         Op       `json:"errand"`
	Survey     bool     `json:"survey,omitempty"`
	Partitions []uint32 `json:"partitions"`      // in ascending order
	Configs    []Config `json:"rolls,omitempty"` // one for each partition, with OpOffer and OpJoin
}

// ErrBatch means that a Batch is invalid.
var ErrBatch = errors.New("a batch must be one step of a bootstrap, for at most 2048 partitions of the ring in ascending order")

// Unbatch returns the request for each partition of r.Batch.
func (r *Request) Unbatch() ([]Request, error) {
	b := r.Batch
	configs, known := map[Op]int{OpQuery: 0, OpInit: 0, OpOffer: len(b.Partitions), OpJoin: len(b.Partitions)}[b.Op]
	if !known || len(b.Configs) != configs || len(b.Partitions) > MaxBatch {
		return nil, ErrBatch
	}
	if b.Survey && b.Op != OpQuery || r.Power < 0 || r.Power > 32 {
		return nil, ErrBatch
	}
	all := make([]Request, len(b.Partitions))
	for i, p := range b.Partitions {
		if i > 0 && p <= b.Partitions[i-1] || uint64(p)>>r.Power != 0 {
			return nil, ErrBatch
		}
		all[i] = Request{Op: b.Op, Survey: b.Survey, Device: r.Device, Power: r.Power, Ring: r.Ring, By: r.By}
		if configs > 0 {
			all[i].Config = &b.Configs[i]
		}
	}
	return all, nil
}

// Bootstrapper creates the first configurations of many partitions at once, by the same steps as a Maintainer. It
// leaves every other case, and every error, to that.
type Bootstrapper struct {
	Ring      int64                        // version of the ring
	Devices   []int                        // the IDs of all its devices
	Primaries func(partition uint32) []int // in order
	// Send sends each device its request, and returns the responses of those that respond.
	Send func(requests map[int]*Request) map[int]Response
}

// bootstraps holds the latest responses for each partition that is still being bootstrapped.
type bootstraps map[uint32]*Votes

// Bootstrap takes at most MaxBatch partitions. It reports whether all devices have responded.
func (b *Bootstrapper) Bootstrap(partitions []uint32) (responded bool) {
	all, to := bootstraps{}, map[uint32][]int{}
	for _, p := range partitions {
		all[p] = &Votes{IDs: b.Primaries(p), Ring: b.Ring, Responses: map[int]Response{}}
		to[p] = all[p].IDs
	}
	if !b.send(Batch{Op: OpQuery}, to, nil, all.record) {
		return false
	}
	maps.DeleteFunc(all, func(_ uint32, v *Votes) bool { return v.Latest() != nil || v.NextStep().Op == Wait })
	return b.survey(all) && b.take(OpInit, all) && b.take(OpOffer, all) && b.take(OpJoin, all)
}

func (all bootstraps) record(partition uint32, id int, a *Response) {
	if v := all[partition]; v != nil && a != nil && a.Done {
		v.Responses[id] = *a
	} else {
		delete(all, partition)
	}
}

// survey drops the partitions for which some other device fails the Survey.
func (b *Bootstrapper) survey(all bootstraps) (responded bool) {
	to := map[uint32][]int{}
	for p, v := range all {
		to[p] = slices.DeleteFunc(slices.Clone(b.Devices), func(id int) bool { return slices.Contains(v.IDs, id) })
	}
	return b.send(Batch{Op: OpQuery, Survey: true}, to, nil, func(p uint32, id int, a *Response) {
		if a == nil || Survey(id, b.Ring, func(int, *Request) (Response, bool) { return *a, true }) != nil {
			delete(all, p)
		}
	})
}

// take sends op for the partitions whose next step it is. Joins go to one recipient after another; see Step.
func (b *Bootstrapper) take(op Op, all bootstraps) (responded bool) {
	left, configs := map[uint32][]int{}, map[uint32]Config{}
	for p, v := range all {
		if step := v.NextStep(); step.Op == op && v.Latest() == nil {
			if left[p] = step.To; op != OpInit {
				configs[p] = step.Config
			}
		}
	}
	for len(left) > 0 {
		to := map[uint32][]int{}
		for p, ids := range left {
			if to[p] = ids; op == OpJoin {
				to[p] = ids[:1]
			}
			left[p] = ids[len(to[p]):]
		}
		if !b.send(Batch{Op: op}, to, configs, all.record) {
			return false
		}
		maps.DeleteFunc(left, func(p uint32, ids []int) bool { return len(ids) == 0 || all[p] == nil })
	}
	return true
}

// send sends a step to the recipients of each partition. Unless one of them fails to respond, it passes on all responses.
func (b *Bootstrapper) send(step Batch, to map[uint32][]int, configs map[uint32]Config, got func(uint32, int, *Response)) (responded bool) {
	requests := map[int]*Request{}
	for _, p := range slices.Sorted(maps.Keys(to)) {
		for _, id := range to[p] {
			if requests[id] == nil {
				requests[id] = &Request{Op: OpQuery, Ring: b.Ring, By: rand.Text(), Batch: new(step)}
			}
			batch := requests[id].Batch
			batch.Partitions = append(batch.Partitions, p)
			if r, ok := configs[p]; ok {
				batch.Configs = append(batch.Configs, r)
			}
		}
	}
	responses := b.Send(requests)
	for _, id := range slices.Sorted(maps.Keys(requests)) {
		partitions, results := requests[id].Batch.Partitions, responses[id].Batch
		if len(results) != len(partitions) { // no response, or a damaged one
			return false
		}
		for i, p := range partitions {
			got(p, id, results[i])
		}
	}
	return true
}
