package node

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// txnModel tracks which transactions the external process has committed to each database, as
// far as that can be known. Transactions are numbered, and everything that one writes carries
// its number.
type txnModel struct {
	mu  sync.Mutex
	dbs []*txnState // by database
	// joint means that the open or in-doubt transaction spans several databases, which must
	// agree on its outcome.
	joint bool
}

type txnState struct {
	past    []int // committed transactions, in order; never empty
	durable int   // the latest one that survives a power cut
	open    int   // the one in progress, or 0
	// doubt holds the candidates for the latest transaction after the process died in the
	// middle of one, or after a power cut. The first read that starts after the crash resolves
	// it. The generation counts crashes, to identify such reads.
	doubt      []int
	generation int
}

func newTxnModel(databases int) *txnModel {
	l := &txnModel{}
	for range databases {
		l.dbs = append(l.dbs, &txnState{past: []int{0}})
	}
	return l
}

func (k *txnState) last() int { return k.past[len(k.past)-1] }

func (k *txnState) add(n int) {
	if k.last() != n {
		k.durable = k.last() // the removal of its journal was durable before this one committed
		k.past = append(k.past, n)
	}
}

// begin records the start of a transaction on the given databases.
func (l *txnModel) begin(n int, in []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.joint = len(in) > 1
	for _, i := range in {
		l.dbs[i].open = n
	}
}

// end records whether the open transaction committed, and whether it is durable. It reports
// whether a reader saw a transaction that was then not committed.
func (l *txnModel) end(committed, durably bool) (seen bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.dbs {
		seen = seen || !committed && k.open != 0 && k.last() == k.open
		if committed && k.open != 0 {
			k.add(k.open)
			if durably {
				k.durable = k.open
			}
		}
		k.open = 0
	}
	return seen
}

// crash records that the process died. If power is set, transactions that were not durable may
// be lost too.
func (l *txnModel) crash(power bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.joint = l.joint && !power
	for _, k := range l.dbs {
		k.generation++
		from := k.last()
		if power {
			from = k.durable
		}
		all := append(slices.Clone(k.past), k.doubt...)
		if k.open != 0 {
			all = append(all, k.open)
		}
		slices.Sort(all)
		k.doubt = slices.Compact(slices.DeleteFunc(all, func(n int) bool { return n < from }))
		if k.open = 0; len(k.doubt) == 1 {
			k.doubt = nil
		}
	}
}

// resolve ends the doubt about a database, given that n is its latest transaction.
func (l *txnModel) resolve(database, n int) {
	for i, k := range l.dbs {
		if k.doubt == nil || i != database && !l.joint {
			continue
		}
		is := n
		if !slices.Contains(k.doubt, n) { // it committed in none of the databases
			is = k.last()
		}
		k.past = append(slices.DeleteFunc(k.past, func(old int) bool { return old >= is }), is)
		k.durable, k.doubt = is, nil
	}
}

// readStart is the state of the model when a read of a database started.
type readStart struct{ database, least, generation int }

func (l *txnModel) startRead(database int) readStart {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.dbs[database]
	return readStart{database, slices.Min(append([]int{k.last()}, k.doubt...)), k.generation}
}

// checkRead checks that a read may have seen transaction n. It returns the problem, or "" if
// there is none.
func (l *txnModel) checkRead(at readStart, n int) (problem string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.dbs[at.database]
	switch {
	case slices.Contains(k.doubt, n):
		if at.generation == k.generation {
			l.resolve(at.database, n)
		}
	case n != 0 && n == k.open:
		for _, other := range l.dbs {
			if other.open == n {
				other.add(n)
			}
		}
	case !slices.Contains(k.past, n):
		return fmt.Sprintf("shows transaction %d, which was never committed (committed: %v)", n, k.past)
	case n < at.least:
		return fmt.Sprintf("shows transaction %d, although %d was committed before the read", n, at.least)
	}
	return ""
}

// interval is a period during which a condition held.
type interval struct{ from, to time.Duration }

// intervals is an ordered list of intervals, the last of which may still be open.
type intervals struct {
	mu  sync.Mutex
	all []interval
}

func (s *intervals) begin(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, interval{now, -1})
}

func (s *intervals) end(now time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.all) - 1; last >= 0 && s.all[last].to < 0 {
		s.all[last].to = now
	}
}

// overlap returns for how long the condition held between two times, and whether it held at
// all.
func (s *intervals) overlap(from, to time.Duration) (total time.Duration, any bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.all {
		if a.to < 0 {
			a.to = to
		}
		if a.from <= to && a.to >= from {
			total, any = total+min(a.to, to)-max(a.from, from), true
		}
	}
	return total, any
}

func (s *intervals) overlapsRequest(a timedResponse) bool {
	_, any := s.overlap(a.from, a.to)
	return any
}
