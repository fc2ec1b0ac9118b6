package load

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"slices"
	"time"
)

// Sample is one round of a row.
type Sample struct {
	Ops      int
	PerSec   float64
	P50, P99 time.Duration
	// CPU is the servers' CPU time per operation, or 0 without Endpoint.CPU. ClientCPU is that of this process.
	CPU, ClientCPU time.Duration
	// Retries counts the refused attempts of a compare-and-swap, which Ops does not include.
	Retries int
}

// Samples are the rounds of one row and one contender.
type Samples []Sample

// Median returns the median of the rounds, field by field; Ops and Retries are sums.
func (rounds Samples) Median() (m Sample) {
	var rates []float64
	var p50, p99, cpu, clientCPU []time.Duration
	for _, s := range rounds {
		m.Ops, m.Retries, rates = m.Ops+s.Ops, m.Retries+s.Retries, append(rates, s.PerSec)
		p50, p99, cpu, clientCPU = append(p50, s.P50), append(p99, s.P99), append(cpu, s.CPU), append(clientCPU, s.ClientCPU)
	}
	m.PerSec, m.P50, m.P99, m.CPU, m.ClientCPU = Median(rates), Median(p50), Median(p99), Median(cpu), Median(clientCPU)
	return m
}

// Spread returns a table cell with the rates of the slowest and the fastest round.
func (rounds Samples) Spread() string {
	slowest, fastest := rounds[0].PerSec, rounds[0].PerSec
	for _, s := range rounds {
		slowest, fastest = min(slowest, s.PerSec), max(fastest, s.PerSec)
	}
	return Number(slowest) + " to " + Number(fastest)
}

// Median returns the median of values, or 0 if there are none.
func Median[T ~int64 | ~float64](values []T) T {
	if len(values) == 0 {
		return 0
	}
	v := slices.Sorted(slices.Values(values))
	return (v[len(v)/2] + v[(len(v)-1)/2]) / 2
}

// Alternate measures every row with every contender in each of r.Rounds rounds, and returns the samples by row
// and contender. Each round starts with a different contender, so that a drift in the machine's speed affects
// all alike. measure returns the zero Sample to skip a turn.
func Alternate[R, C any](r *Run, rows []R, contenders []C, measure func(R, C) (Sample, error)) ([][]Samples, error) {
	results := make([][]Samples, len(rows))
	for i := range results {
		results[i] = make([]Samples, len(contenders))
	}
	for round := range r.Rounds {
		for i, row := range rows {
			for turn := range contenders {
				n := (round + turn) % len(contenders)
				s, err := measure(row, contenders[n])
				if err != nil {
					return nil, fmt.Errorf("%v, %v: %w", row, contenders[n], err)
				} else if s != (Sample{}) {
					results[i][n] = append(results[i][n], s)
					r.Logf("round %d of %d: %v, %v: %s/s", round+1, r.Rounds, row, contenders[n], Number(s.PerSec))
				}
			}
		}
	}
	return results, nil
}

// Compare prepares the endpoints and measures the rows with them, as Alternate does.
func (r *Run) Compare(ctx context.Context, rows []Row, endpoints ...*Endpoint) ([][]Samples, error) {
	for _, e := range endpoints {
		if err := e.Prepare(ctx, rows); err != nil {
			return nil, fmt.Errorf("%s: %w", e, err)
		}
	}
	return Alternate(r, rows, endpoints, func(row Row, e *Endpoint) (Sample, error) { return e.Measure(ctx, row, r.Length) })
}

// Print prints tables of medians, and how they were measured.
func (r *Run) Print(tables ...*Table) {
	for _, t := range tables {
		fmt.Print(t)
	}
	fmt.Printf("Medians of %d alternating rounds of %v, on %d CPUs shared with the clients.\n", r.Rounds, r.Length, runtime.NumCPU())
}

// Ratio returns a ÷ b, or NaN, which a table shows as a dash, if either was not measured.
func Ratio[T ~int64 | ~float64](a, b T) float64 {
	if a == 0 || b == 0 {
		return math.NaN()
	}
	return float64(a) / float64(b)
}
