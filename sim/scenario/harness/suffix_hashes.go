package harness

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/lib/pickle"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
)

// ReclaimAge is how long simulated nodes keep tombstones. No workload lasts that long.
const ReclaimAge = 20 * time.Minute

// partition identifies an object partition on one device of a node.
type partition struct {
	node    int // index in the cluster
	device  string
	objects string // "objects" or "objects-<policy>"
	number  string
}

func (p partition) dir() string { return path.Join("/srv/node", p.device, p.objects, p.number) }

// policy returns the index of the partition's storage policy.
func (p partition) policy() int {
	n, _ := strconv.Atoi(strings.TrimPrefix(p.objects, "objects-")) // 0 if there is no suffix
	return n
}

// FirstPartition returns a partition of policy 0 on the first device of the first node.
func FirstPartition(c *cluster.Cluster, number uint32) partition {
	return PartitionOn(c, 0, number)
}

// PartitionOn returns a partition of policy 0 on the first device of a node.
func PartitionOn(c *cluster.Cluster, node int, number uint32) partition {
	return partition{node, c.Nodes()[node].Devices[0], "objects", strconv.FormatUint(uint64(number), 10)}
}

// hashedPartitions is the number of partitions whose hashes a random run checks.
const hashedPartitions = 12

// CheckSampledHashes compares the suffix hashes of some partitions with the disks. It prefers
// partitions that hold timestamps with offsets. It skips the suffixes in except.
func CheckSampledHashes(ctx context.Context, w *engine.World, c *cluster.Cluster, r *engine.Report, except ...string) error {
	return checkSample(ctx, w, c, false, r, except...)
}

// CheckReclaimed is like [CheckSampledHashes] for a cluster whose writes are all older than
// reclaim_age. No tombstones may remain once the hashes are recomputed.
func CheckReclaimed(ctx context.Context, w *engine.World, c *cluster.Cluster, r *engine.Report) error {
	return checkSample(ctx, w, c, true, r)
}

func checkSample(ctx context.Context, w *engine.World, c *cluster.Cluster, aged bool, r *engine.Report, except ...string) error {
	var offset, plain []partition
	err := forEachDevice(c, func(fs host.FS, node int, dir string) error {
		seen := map[partition]bool{}
		return WalkFiles(fs, dir, func(name string) error {
			at := strings.Split(strings.TrimPrefix(name, dir+"/"), "/")
			if len(at) != 5 || !strings.HasPrefix(at[0], "objects") {
				return nil
			}
			p := partition{node, path.Base(dir), at[0], at[1]}
			switch {
			case seen[p]:
			case strings.Contains(at[4], "_"):
				seen[p], offset = true, append(offset, p)
			case !slices.Contains(plain, p):
				plain = append(plain, p)
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	rng := w.Stream("suffix hashes")
	for _, list := range [][]partition{offset, plain} {
		rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	all := append(offset, plain...)
	for _, p := range all[:min(len(all), hashedPartitions)] {
		if err := CompareSuffixHashes(ctx, c, p, aged, r, except...); err != nil {
			return err
		}
	}
	if len(offset) > 0 {
		w.Mark("suffix hashes of timestamps with offsets")
	}
	return nil
}

// listFiles returns the files below dir, one per line.
func listFiles(fs host.FS, dir string) string {
	var out strings.Builder
	err := WalkFiles(fs, dir, func(name string) error {
		fmt.Fprintln(&out, strings.TrimPrefix(name, dir+"/"))
		return nil
	})
	if err != nil {
		fmt.Fprintln(&out, err)
	}
	return out.String()
}

// CompareSuffixHashes adds a violation to r if the response to REPLICATE does not match the
// files of the partition. If aged is set, it first invalidates all suffixes and also requires
// that no tombstones remain. It skips the suffixes in except.
func CompareSuffixHashes(ctx context.Context, c *cluster.Cluster, p partition, aged bool, r *engine.Report, except ...string) error {
	files := c.Inspect(p.node)
	disk := check.Unpacked(files, path.Dir(path.Dir(p.dir())))
	if aged {
		suffixes, err := check.Suffixes(disk, p.dir())
		if err != nil {
			return err
		}
		disk = files        // a table keeps its expired records until it is rewritten
		if suffixes != "" { // this invalidates them; the response is None
			if _, err := replicate(ctx, c, p, suffixes); err != nil {
				return err
			}
		}
	}
	got, err := fetchCurrentHashes(ctx, c, p, disk)
	if err != nil {
		return err
	}
	want, tombstones, err := check.SuffixHashes(disk, p.dir(), c.Policies().ByIndex(p.policy()).EC != nil)
	if err != nil {
		return err
	}
	if len(got) < len(want) { // a suffix is omitted if its rehash meets an old write error, which is reported once
		if got, err = fetchHashes(ctx, c, p); err != nil {
			return err
		}
	}
	// A suffix without current files may have a hash or none. A replicator sends nothing for either.
	ignored := func(suffix, hash string) bool {
		return slices.Contains(except, suffix) || hash == "" || hash == swift.EmptyMD5
	}
	maps.DeleteFunc(got, ignored)
	maps.DeleteFunc(want, ignored)
	r.Checks++
	if suffix, ok := firstDifference(got, want); ok {
		dir := path.Join(p.dir(), suffix)
		r.Violations = append(r.Violations, engine.Violation{
			Check:   "suffix hashes/stale",
			Message: fmt.Sprintf("%s of %s: REPLICATE returned %q, but the files on disk hash to %q", dir, c.Nodes()[p.node].Name, got[suffix], want[suffix]),
			Detail:  listFiles(disk, dir),
		})
	}
	if aged && len(tombstones) > 0 {
		r.Violations = append(r.Violations, engine.Violation{
			Check: "reclaim/tombstone", Message: fmt.Sprintf("tombstones older than reclaim_age remain after REPLICATE: %v", tombstones),
		})
	}
	return nil
}

// firstDifference returns the first suffix whose hashes differ.
func firstDifference(a, b map[string]string) (suffix string, found bool) {
	suffixes := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	if suffixes = slices.DeleteFunc(suffixes, func(s string) bool { return a[s] == b[s] }); len(suffixes) == 0 {
		return "", false
	}
	return slices.Min(suffixes), true
}

// fetchCurrentHashes requests the suffix hashes of a partition, and repeats the request if an object's file has appeared on
// disk meanwhile. Proxies write without any client, for example the status of a notification target.
func fetchCurrentHashes(ctx context.Context, c *cluster.Cluster, p partition, disk host.FS) (map[string]string, error) {
	const attempts = 5
	var hashes map[string]string
	var err error
	for range attempts {
		before := strings.Split(listFiles(disk, p.dir()), "\n")
		hashes, err = fetchHashes(ctx, c, p)
		isNew := func(file string) bool { return strings.Count(file, "/") == 2 && !slices.Contains(before, file) } // suffix/hash/file
		if err != nil || !slices.ContainsFunc(strings.Split(listFiles(disk, p.dir()), "\n"), isNew) {
			break
		}
	}
	return hashes, err
}

// fetchHashes requests the suffix hashes of a partition.
func fetchHashes(ctx context.Context, c *cluster.Cluster, p partition) (map[string]string, error) {
	v, err := replicate(ctx, c, p, "")
	if err != nil {
		return nil, err
	}
	dict, ok := v.(pickle.Dict)
	if !ok {
		return nil, fmt.Errorf("REPLICATE of %s returned a %T, want a dict", p.dir(), v)
	}
	out := map[string]string{}
	for _, item := range dict {
		key, _ := pickle.Text(item.Key)
		value, _ := pickle.Text(item.Value)
		if of, coded := item.Value.(pickle.Dict); coded {
			value = fragmentHashes(of)
		}
		out[key] = value
	}
	return out, nil
}

// fragmentHashes formats the per-fragment hashes of an EC suffix as check.SuffixHashes does.
func fragmentHashes(of pickle.Dict) string {
	var out []string
	for _, item := range of {
		name := "None"
		if item.Key != nil {
			name = fmt.Sprint(item.Key)
		}
		value, _ := pickle.Text(item.Value)
		out = append(out, name+"="+value)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// replicate sends a REPLICATE request for a partition or for some of its suffixes ("a83-0f1").
// After a disk fault it retries on error, because an old write error is reported once, to the
// first caller that syncs the file.
func replicate(ctx context.Context, c *cluster.Cluster, p partition, suffixes string) (result any, err error) {
	attempts := 1
	for event, times := range c.Fired() {
		if times > 0 && strings.Contains(event, " disk-") {
			attempts = 3
		}
	}
	for range attempts {
		if result, err = replicateOnce(ctx, c, p, suffixes); err == nil {
			break
		}
	}
	return result, err
}

func replicateOnce(ctx context.Context, c *cluster.Cluster, p partition, suffixes string) (any, error) {
	url := fmt.Sprintf("http://%s:6200/%s/%s", c.Nodes()[p.node].IP, p.device, p.number)
	if suffixes != "" {
		url += "/" + suffixes
	}
	req, err := http.NewRequestWithContext(ctx, "REPLICATE", url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Backend-Storage-Policy-Index", strconv.Itoa(p.policy()))
	resp, err := BackendClient(c).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	const limit = 1 << 20
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("REPLICATE %s returned %s: %s", url, resp.Status, body)
	}
	return pickle.Decode(body)
}
