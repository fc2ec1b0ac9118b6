package recon

import (
	"maps"
	"path"
	"slices"
	"strings"

	middleware "apus/impl/middleware/recon"
)

// showRings compares the nodes' rings with the local ones.
func (r *run) showRings(got []*query) error {
	files := []string{r.kind + ".ring.gz"}
	if r.kind == objects {
		entries, err := r.host.FS.ReadDir(r.dir)
		if err != nil {
			return err
		}
		files = nil
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), objects) && strings.HasSuffix(e.Name(), ".ring.gz") {
				files = append(files, e.Name())
			}
		}
	}
	local := map[string]string{}
	for _, name := range files {
		sum, err := r.md5(name)
		if err != nil {
			return err
		}
		local[name] = sum
	}
	r.begin("Checking ring md5sums")
	if r.opts.verbose {
		for _, name := range files {
			r.printf("-> On disk %s md5sum: %s\n", name, local[name])
		}
	}
	matched := 0
	for _, a := range collect[map[string]*string](r, got) {
		same := true
		for _, file := range slices.Sorted(maps.Keys(a.value)) {
			name, sum := path.Base(file), sumOrNone(a.value[file])
			if strings.HasPrefix(name, r.kind) && sum != local[name] {
				same = false
				r.printf("!! %s (%s => %s) doesn't match on disk md5sum\n", a.url, name, sum)
			}
		}
		if same {
			matched++
			r.printMatch(a.query)
		}
	}
	return r.printMatchTotals(matched, len(got), len(got)-matched)
}

// sumOrNone returns a checksum reported by a node, or "None" if the node could not read the
// file.
func sumOrNone(sum *string) string {
	if sum == nil {
		return "None"
	}
	return *sum
}

// showSwiftConf compares the nodes' swift.conf with the local one. As in Swift, a mismatch is
// not counted as an error.
func (r *run) showSwiftConf(got []*query) error {
	const name = "swift.conf"
	local, err := r.md5(name)
	if err != nil {
		return err
	}
	r.begin("Checking swift.conf md5sum")
	if r.opts.verbose {
		r.printf("-> On disk swift.conf md5sum: %s\n", local)
	}
	all := collect[map[string]*string](r, got)
	matched := 0
	for _, a := range all {
		remote := "None"
		for file, sum := range a.value {
			if path.Base(file) == name {
				remote = sumOrNone(sum)
			}
		}
		if remote != local {
			r.printf("!! %s (%s) doesn't match on disk md5sum\n", a.url, remote)
			continue
		}
		matched++
		r.printMatch(a.query)
	}
	return r.printMatchTotals(matched, len(got), len(got)-len(all))
}

// md5 returns the MD5 of a file in the ring directory.
func (r *run) md5(name string) (string, error) {
	return middleware.Checksum(r.host.FS, path.Join(r.dir, name))
}
