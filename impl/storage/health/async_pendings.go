package health

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
)

// AsyncPendings describes the container updates that are queued on a device for one policy.
// They are not replicated.
type AsyncPendings struct {
	// Oldest is the timestamp of the oldest update, or 0 if there is none. It comes from a
	// proxy's clock, so Shift does not change it.
	Oldest UnixTime `json:"oldest,omitempty"`
	// Incomplete means that a directory was unreadable or that there were too many files to
	// list, so an older update may exist.
	Incomplete bool `json:"incomplete,omitempty"`
}

// maxAsyncPendings is the number of files after which no further directory is listed.
const maxAsyncPendings = 10000

// maxScanTime is the same limit in time, for all devices of a node. It is well below the timeout of a query.
const maxScanTime = 5 * time.Second

// readAsyncPendings finds the oldest update under dir by the file names. Modification times
// would not do, because the updater rewrites a file after a partial delivery.
func readAsyncPendings(fsys host.FS, dir string, query host.Stopwatch) (a AsyncPendings) {
	list := func(dir string) []fs.DirEntry {
		entries, err := fsys.ReadDir(dir)
		a.Incomplete = a.Incomplete || err != nil && !errors.Is(err, fs.ErrNotExist)
		return entries
	}
	seen := 0
	for _, suffix := range list(dir) {
		if !suffix.IsDir() {
			continue
		}
		if seen >= maxAsyncPendings || query.Elapsed() > maxScanTime {
			a.Incomplete = true
			break
		}
		for _, e := range list(path.Join(dir, suffix.Name())) {
			seen++
			_, stamp, _ := strings.Cut(e.Name(), "-")
			if ts, err := swift.ParseTimestamp(stamp); err == nil && !e.IsDir() {
				a.Oldest = older(a.Oldest, max(1, UnixTimeOf(ts.Time())))
			}
		}
	}
	return a
}

// checkAsyncPendings reports a device's async pendings if the device is drained, because they
// would be lost with it, or if they are older than the cutoff.
func (j *evaluator) checkAsyncPendings(d *ring.Device) {
	a := j.Disks[d.ID].AsyncPendings
	j.devices[d.ID].AsyncPendings = a
	var reason string
	switch {
	case a == AsyncPendings{}:
		return
	case d.Weight == 0 && len(j.Ring.Ring.PartitionsOf(d)) == 0:
		reason = "is drained but still has async pendings"
	case j.since.Queued > 0 && (a.Incomplete || a.Oldest < j.since.Queued):
		reason = "has async pendings from before this check"
	default:
		return
	}
	j.addProblem(d, reason, 0, 0)
	t := j.problems[problemKey{d.ID, reason}]
	t.Cause = CauseAsyncPending
	_, t.Remedy = t.Cause.describe()
	if a.Incomplete {
		t.Detail = "the directory is unreadable or has too many files to list"
	} else {
		t.Detail = "the oldest is from " + a.Oldest.Time().Format(time.DateTime) + " UTC"
	}
}
