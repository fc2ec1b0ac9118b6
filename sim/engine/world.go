package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Lead is the time from the start of a run to virtual time zero, when clients and faults
// begin. Events during the cluster's boot have negative times.
const Lead = 20 * time.Second

// Epoch is the start time of every simulated machine's wall clock, before its skew. At virtual
// time zero the clock reads the beginning of 2026, so that log times match all other times
// shown for a run. A synctest bubble starts in the year 2000, whose Unix time has nine digits;
// Swift's timestamps need ten.
var Epoch = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC).Add(-Lead)

// Scenario is one simulation. It runs inside a synctest bubble and returns when everything
// that it started has ended. An error means that the scenario could not be run; the defects
// that it finds go into Report.Violations.
type Scenario func(ctx context.Context, w *World) (*Report, error)

// World is a scenario's view of its run.
type World struct {
	// Scenario is the name of the requested scenario, if any.
	Scenario string
	// Seed determines everything: two runs of one program with the same seed behave
	// identically.
	Seed uint64
	// For is how much virtual time the scenario should cover; zero leaves it
	// to the scenario.
	For time.Duration
	// Options are scenario settings given by name on the command line.
	Options map[string]string

	order Order
	// skipped counts the lower seeds that Split has put in the other group.
	skipped uint64
	start   time.Time
	trace   tracer
	nextGC  atomic.Uint64 // heap size at which garbage is collected
	parts   parts
	mu      struct {
		sync.Mutex
		marks     map[string]int
		assertion *Violation
	}
}

// NewWorld returns a world that starts now. Inside a bubble "now" is virtual.
func NewWorld(seed uint64) *World {
	w := &World{Seed: seed, Options: map[string]string{}, start: time.Now()}
	w.mu.marks = map[string]int{}
	w.trace.init(seed)
	w.nextGC.Store(heapGoal)
	return w
}

// Stream returns the named random stream. Streams are independent, so a part of the simulation
// that consumes more or fewer numbers does not affect the others. Each call restarts the
// stream, so keep the result.
func (w *World) Stream(name string) *rand.Rand { return stream(w.Seed, name) }

// Stratified returns a random number below n. The seeds 1 to n get each number once, as do the next n, and
// so on. A few seeds then cover all choices, which independent draws often do not.
func (w *World) Stratified(name string, n int) int {
	index := w.Seed - 1 - w.skipped
	block, position := index/uint64(n), index%uint64(n)
	return stream(block, "stratified "+name).Perm(n)[position]
}

// Split reports true for one of the seeds 1 to n, one of the next n, and so on. Afterwards [World.Stratified] counts only the
// seeds with the same result, so that each group covers all choices.
func (w *World) Split(name string, n int) bool {
	size, index := uint64(n), w.Seed-1-w.skipped
	block, position := index/size, index%size
	chosen := uint64(stream(block, "split "+name).IntN(n))
	if position == chosen {
		w.skipped += index - block
		return true
	}
	if w.skipped += block; position > chosen {
		w.skipped++
	}
	return false
}

func stream(seed uint64, name string) *rand.Rand {
	h := fnv.New128a()
	h.Write(binary.LittleEndian.AppendUint64(nil, seed))
	h.Write([]byte(name))
	sum := h.Sum(nil)
	return rand.New(rand.NewPCG(mix(binary.BigEndian.Uint64(sum)), mix(binary.BigEndian.Uint64(sum[8:]))))
}

// Trace folds one event into the hash of the run, together with the virtual
// time. Two runs are identical when they trace the same events in the same
// order at the same instants. Arguments are hashed by value: strings, byte
// slices, numbers, booleans, durations and times; anything else by its
// default format, which must not contain an address.
func (w *World) Trace(kind string, args ...any) {
	w.trace.event(w.Elapsed(), false, kind, args)
}

// Milestone traces one of the few major events that help to navigate a run. Milestones are in
// the text log of every run.
func (w *World) Milestone(kind string, args ...any) {
	w.trace.event(w.Elapsed(), true, kind, args)
}

// Note adds a line to the text log of the run, for debugging. It is not an event: it is
// neither counted nor hashed, and does not affect the run. Arguments are as for Trace.
func (w *World) Note(kind string, args ...any) {
	w.trace.note(w.Elapsed(), kind, args)
}

// Kept reports whether the full event log of this run is kept, even if the run passes.
func (w *World) Kept() bool { return w.trace.logsAll() }

// Events returns how many events were traced so far.
func (w *World) Events() int64 { return w.trace.count() }

// TraceHash returns the hash of the events so far.
func (w *World) TraceHash() string { return w.trace.sum() }

// Mark counts that the run reached a coverage mark. A farm can then report the marks that no
// seed reached.
func (w *World) Mark(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.marks[name]++
}

// Marks returns the counts of [World.Mark].
func (w *World) Marks() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.mu.marks)
}

// Elapsed returns the virtual time since the start of the run.
func (w *World) Elapsed() time.Duration { return time.Since(w.start) }

// Now returns the virtual time on the scale used for everything shown about a run: requests,
// faults, events and log lines.
func (w *World) Now() time.Duration { return w.Elapsed() - Lead }

// AwaitZero sleeps until virtual time zero and returns that instant. It is an
// error if it has passed.
func (w *World) AwaitZero() (time.Time, error) {
	if late := w.Now(); late > 0 {
		return time.Time{}, fmt.Errorf("the cluster was ready %v too late: clients begin %v after the start of a run", late, Lead)
	}
	zero := w.start.Add(Lead)
	time.Sleep(time.Until(zero))
	return zero, nil
}

// String names the world in messages.
func (w *World) String() string { return fmt.Sprintf("seed %d at %v", w.Seed, w.Now()) }

// mix is the finalizer of splitmix64.
func mix(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
