package limit

import (
	"fmt"
	"time"

	"apus/ci/bench/load"
)

// transfers holds the durations of all transfers of one kind of large object.
type transfers struct{ uploads, downloads, ranged []time.Duration }

func (t *transfers) add(one load.Transfer) {
	t.uploads, t.downloads, t.ranged = append(t.uploads, one.Upload), append(t.downloads, one.Downloads...), append(t.ranged, one.Ranged...)
}

func caseName(r load.Row) string { return string(r.Op) + " " + r.SizeName() }

func (b *bench) print() {
	rates := load.NewTable("case | contender | requests/s | slowest and fastest round | MiB/s | median ms | p99 ms | server CPU µs/request")
	large := load.NewTable("object | contender | upload, MiB/s | download, MiB/s | parallel ranged download, MiB/s")
	targets := load.NewTable("case | ratio | measured | target | result")
	for i, r := range b.rows() {
		for _, c := range b.all {
			if m := c.rounds[i].Median(); m.Ops > 0 {
				rates.Add(caseName(r), c, m.PerSec, c.rounds[i].Spread(), m.PerSec*float64(r.Size)/(1<<20), m.P50, m.P99, load.Ratio(m.CPU, time.Microsecond))
			}
		}
		b.addTargets(targets, i)
	}
	for _, c := range b.all {
		if len(c.large[0].uploads) > 0 {
			b.addLarge(large, targets, c)
		}
	}
	b.Print(rates, large, targets)
	fmt.Printf("The %d clients used %d of the CPUs.\n", b.clients, b.threads)
	if b.putMiB > 0 {
		fmt.Printf("A round of PUTs ends early after %d MiB.\n", b.putMiB)
	}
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

// addTargets adds a line for each target of a case whose contenders were measured.
func (b *bench) addTargets(t *load.Table, row int) {
	r, rate := b.rows()[row], map[string]float64{}
	for _, c := range b.all {
		rate[c.name] = c.rounds[row].Median().PerSec
	}
	for _, s := range shares(r) {
		if rate[s.of] > 0 && rate[s.against] > 0 {
			addShare(t, caseName(r), s.of+" ÷ "+s.against, rate[s.of]/rate[s.against], s.minimum)
		}
	}
	for _, c := range b.all {
		if m := c.rounds[row].Median(); r.Op == load.Put && c.name != "disk" && c.name != "peer" && m.Ops > 0 {
			tail := load.Ratio(m.P99, m.P50)
			t.Add(caseName(r), c.name+": p99 ÷ median", tail, fmt.Sprint("under ", maxTail), load.Verdict(tail < maxTail))
		}
	}
}

func addShare(t *load.Table, name, ratio string, got, minimum float64) {
	t.Add(name, ratio, fmt.Sprintf("%.0f %%", got*100), fmt.Sprintf("at least %.0f %%", minimum*100), load.Verdict(got >= minimum))
}

// addLarge adds c's rates in the case "large", and its targets.
func (b *bench) addLarge(rates, targets *load.Table, c *contender) {
	rate := func(took []time.Duration) float64 { return float64(b.largeMiB) / load.Median(took).Seconds() }
	size := fmt.Sprintf("%d MiB", b.largeMiB)
	for i, kind := range []string{"plain", "multipart"} {
		t := c.large[i]
		rates.Add(size+", "+kind, c, rate(t.uploads), rate(t.downloads), rate(t.ranged))
	}
	if plain, multipart := c.large[0], c.large[1]; c.name != "peer" {
		addShare(targets, "PUT "+size, c.name+": multipart ÷ plain", rate(multipart.uploads)/rate(plain.uploads), minLargeShare)
		addShare(targets, "GET "+size, c.name+": ranged ÷ plain", rate(plain.ranged)/rate(plain.downloads), minLargeShare)
		addShare(targets, "GET "+size, c.name+": ranged, of a multipart object ÷ plain", rate(multipart.ranged)/rate(plain.downloads), minLargeShare)
	}
}
