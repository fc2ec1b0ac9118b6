package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"apus/ci/bench/load"
)

// transfers holds the durations of all transfers of one kind of large object.
type transfers struct{ uploads, downloads, ranged []time.Duration }

func (t *transfers) add(one load.Transfer) {
	t.uploads, t.downloads, t.ranged = append(t.uploads, one.Upload), append(t.downloads, one.Downloads...), append(t.ranged, one.Ranged...)
}

func caseName(r load.Row) string { return string(r.Op) + " " + r.SizeName() }

func (b *bench) print(w io.Writer) {
	var rates, large, targets []string
	for i := range b.rows() {
		for _, c := range b.all {
			if r := c.rows[i]; len(r.Rounds) > 0 {
				rates = append(rates, rateLine(c.name, r))
			}
		}
		targets = append(targets, b.targets(i)...)
	}
	for _, c := range b.all {
		if len(c.large[0].uploads) > 0 {
			lines, verdicts := b.largeLines(c)
			large, targets = append(large, lines...), append(targets, verdicts...)
		}
	}
	load.PrintTable(w, "case | contender | requests/s | slowest and fastest round | MiB/s | median ms | p99 ms | server CPU µs/request", 2, rates)
	load.PrintTable(w, "object | contender | upload, MiB/s | download, MiB/s | parallel ranged download, MiB/s", 2, large)
	load.PrintTable(w, "case | ratio | measured | target | result", 2, targets)
	fmt.Fprintf(w, "Medians of %d alternating rounds of %v, with %d clients on %d of %d CPUs.\n", b.rounds, b.length, b.clients, b.threads, runtime.NumCPU())
	if b.putMiB > 0 {
		fmt.Fprintf(w, "A round of PUTs ends early after %d MiB.\n", b.putMiB)
	}
}

func rateLine(name string, r load.Row) string {
	m, cpu := r.Median(), ""
	if m.CPU > 0 {
		cpu = fmt.Sprint(m.CPU.Microseconds())
	}
	slowest, fastest := m.PerSec, m.PerSec
	for _, s := range r.Rounds {
		slowest, fastest = min(slowest, s.PerSec), max(fastest, s.PerSec)
	}
	return fmt.Sprintf("%s | %s | %.0f | %.0f to %.0f | %.0f | %.1f | %.1f | %s", caseName(r), name, m.PerSec, slowest, fastest,
		m.PerSec*float64(r.Size)/(1<<20), m.P50.Seconds()*1e3, m.P99.Seconds()*1e3, cpu)
}

// share is a target: the rate of one contender divided by that of another must reach minimum.
type share struct {
	of, against string
	minimum     float64
}

// shares returns the targets for the rates of a case.
func shares(r load.Row) (all []share) {
	small := r.Size == 4<<10
	for _, name := range []string{"one", "separate"} {
		against, minimum := "nginx", 0.7
		switch {
		case r.Op == load.Put:
			against, minimum = "disk", 0.6
		case name == "separate":
			against = "nginx-proxy"
		case small:
			minimum = 0.5
		}
		all = append(all, share{name + "-swift", against, minimum}, share{name + "-s3", against, minimum})
		if r.Op == load.Get {
			all = append(all, share{name + "-s3", name + "-swift", 0.9})
		}
		if small {
			all = append(all, share{name + "-s3", "peer", 3})
		} else if r.Size == 1<<20 {
			all = append(all, share{name + "-s3", "peer", 2})
		}
	}
	return all
}

const (
	maxTail       = 3   // of the p99 latency of a PUT divided by the median
	minLargeShare = 0.8 // of the rate of a multipart or ranged transfer divided by that of a plain one
)

// targets returns a line for each target of a case whose contenders were measured.
func (b *bench) targets(row int) (lines []string) {
	r, rate := b.rows()[row], map[string]float64{}
	for _, c := range b.all {
		rate[c.name] = c.rows[row].Median().PerSec
	}
	for _, s := range shares(r) {
		if rate[s.of] > 0 && rate[s.against] > 0 {
			lines = append(lines, shareLine(caseName(r), s.of+" ÷ "+s.against, rate[s.of]/rate[s.against], s.minimum))
		}
	}
	for _, c := range b.all {
		if m := c.rows[row].Median(); r.Op == load.Put && c.name != "disk" && c.name != "peer" && m.Ops > 0 {
			tail := float64(m.P99) / float64(m.P50)
			lines = append(lines, fmt.Sprintf("%s | %s: p99 ÷ median | %.2f | under %d | %s", caseName(r), c.name, tail, maxTail, load.Verdict(tail < maxTail)))
		}
	}
	return lines
}

func shareLine(name, ratio string, got, minimum float64) string {
	return fmt.Sprintf("%s | %s | %.0f %% | at least %.0f %% | %s", name, ratio, got*100, minimum*100, load.Verdict(got >= minimum))
}

// largeLines returns c's rates in the case "large", and its targets.
func (b *bench) largeLines(c *contender) (lines, targets []string) {
	rate := func(took []time.Duration) float64 {
		took = slices.Sorted(slices.Values(took))
		return float64(b.largeMiB) / ((took[len(took)/2] + took[(len(took)-1)/2]) / 2).Seconds()
	}
	size := fmt.Sprintf("%d MiB", b.largeMiB)
	for i, kind := range []string{"plain", "multipart"} {
		t := c.large[i]
		lines = append(lines, fmt.Sprintf("%s, %s | %s | %.0f | %.0f | %.0f", size, kind, c.name, rate(t.uploads), rate(t.downloads), rate(t.ranged)))
	}
	if plain, multipart := c.large[0], c.large[1]; c.name != "peer" {
		targets = []string{
			shareLine("PUT "+size, c.name+": multipart ÷ plain", rate(multipart.uploads)/rate(plain.uploads), minLargeShare),
			shareLine("GET "+size, c.name+": ranged ÷ plain", rate(plain.ranged)/rate(plain.downloads), minLargeShare),
			shareLine("GET "+size, c.name+": ranged, of a multipart object ÷ plain", rate(multipart.ranged)/rate(plain.downloads), minLargeShare),
		}
	}
	return lines, targets
}
