package recon

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"apus/impl/lib/pyjson"
)

// device is a disk as reported by a node. If the node could not check it, Mounted is an error
// message. In that case, and if it is not mounted, the sizes are empty strings.
type device struct {
	Name    string `json:"device"`
	Mounted any    `json:"mounted"`
	Size    any    `json:"size"`
	Used    any    `json:"used"`
	Avail   any    `json:"avail"`
}

// diskUsage is the used space of one disk, in percent.
type diskUsage struct {
	node    node
	device  string
	percent float64
}

// showDisks prints disk usage. The fullest and emptiest disks are listed after the separator
// line.
func (r *run) showDisks(got []*query) error {
	r.begin("Checking disk usage now")
	var fills []diskUsage
	var used, avail summary
	var noDrives []*query
	for _, a := range collect[[]device](r, got) {
		before := len(fills)
		for _, d := range a.value {
			size, _ := d.Size.(float64)
			taken, _ := d.Used.(float64)
			free, _ := d.Avail.(float64)
			switch mounted, known := d.Mounted.(bool); {
			case !known:
				r.printf("-> %s/%s: Error: %v\n", a.url, d.Name, d.Mounted)
			case mounted && size > 0:
				used.add(&taken)
				avail.add(&free)
				fills = append(fills, diskUsage{a.node, d.Name, taken / size * 100})
			}
		}
		if len(fills) == before {
			noDrives = append(noDrives, a.query)
		}
	}
	for _, a := range noDrives {
		r.printf("-> %s: Error. No drive info available.\n", a.url)
	}
	if len(fills) == 0 {
		r.printf("%s\n", noValidData)
	} else {
		r.printHistogram(fills)
		r.printTotals(fills, used.intSum, avail.intSum)
	}
	_ = r.end() // always returns nil
	r.printRanked("TOP", r.opts.top, fills, func(a, b float64) bool { return a > b }, 0)
	r.printRanked("LOWEST", r.opts.lowest, fills, func(a, b float64) bool { return a < b }, 100)
	return nil
}

// printHistogram prints the number of disks at each integer percentage of usage.
func (r *run) printHistogram(fills []diskUsage) {
	r.printf("Distribution Graph:\n")
	const width = 69.0
	disks, most := map[int]int{}, 0
	for _, f := range fills {
		at := int(rounded(f.percent))
		disks[at]++
		most = max(most, disks[at])
	}
	for _, percent := range slices.Sorted(maps.Keys(disks)) {
		n := disks[percent]
		r.printf("% 3d%%%5d %s\n", percent, n, strings.Repeat("*", int(float64(n)*(width/float64(most)))))
	}
}

func (r *run) printTotals(fills []diskUsage, used, avail int64) {
	size := func(n int64) string { return strconv.FormatInt(n, 10) }
	if r.opts.human {
		size = humanSize
	}
	r.printf("Disk usage: space used: %s of %s\n", size(used), size(used+avail))
	r.printf("Disk usage: space free: %s of %s\n", size(avail), size(used+avail))
	byFill := func(a, b diskUsage) int { return cmp.Compare(a.percent, b.percent) }
	r.printf("Disk usage: lowest: %s%%, highest: %s%%, avg: %s%%\n",
		pyjson.FormatFloat(rounded(slices.MinFunc(fills, byFill).percent)),
		pyjson.FormatFloat(rounded(slices.MaxFunc(fills, byFill).percent)),
		pyjson.FormatFloat(100*float64(used)/float64(used+avail)))
}

// printRanked prints the first count disks in the order defined by before, omitting those that
// do not sort before limit.
func (r *run) printRanked(title string, count int, fills []diskUsage, before func(a, b float64) bool, limit float64) {
	if count <= 0 {
		return
	}
	r.printf("%s %d\n", title, count)
	fills = slices.DeleteFunc(slices.Clone(fills), func(f diskUsage) bool { return !before(f.percent, limit) })
	slices.SortStableFunc(fills, func(a, b diskUsage) int {
		switch {
		case before(a.percent, b.percent):
			return -1
		case before(b.percent, a.percent):
			return 1
		}
		return 0
	})
	for _, f := range fills[:min(count, len(fills))] {
		r.printf("%.02f%%  %-15s %s\n", f.percent, f.node.ip, f.device)
	}
}

// rounded rounds to two decimal places.
func rounded(percent float64) float64 {
	v, _ := strconv.ParseFloat(strconv.FormatFloat(percent, 'f', 2, 64), 64) // the input is always valid
	return v
}

// humanSize formats a size as swift-recon does, because scripts read that output.
func humanSize(n int64) string {
	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB", "EB"}
	for n >= 1000 && len(units) > 1 {
		n, units = n/1000, units[1:]
	}
	return fmt.Sprintf("%d %s", n, units[0])
}
