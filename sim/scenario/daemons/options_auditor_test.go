package daemons

import (
	"fmt"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// auditorOptionCases returns the cases for the object-auditor.
func auditorOptionCases() []optionCase {
	const kind = daemon.ObjectAuditor
	timeout := map[daemon.Kind][]string{daemon.ObjectReplicator: {"rsync_timeout = 1200"}}
	return []optionCase{
		{kind: kind, name: "files_per_second", nodes: 1, do: (*optionTest).testFilesPerSecond},
		{kind: kind, name: "bytes_per_second", nodes: 1, do: (*optionTest).testBytesPerSecond},
		{kind: kind, name: "zero_byte_files_per_second", nodes: 1, do: (*optionTest).testZBFRate},
		{kind: kind, name: "zero_byte_fps", nodes: 1, do: (*optionTest).testZBFOnly},
		{kind: kind, name: "interval and log_time", nodes: 1, do: (*optionTest).testAuditInterval},
		{kind: kind, name: "rsync_tempfile_timeout", nodes: 1, lines: timeout, do: func(r *optionTest) {
			r.testRsyncTempTimeout(35 * time.Minute) // 15 minutes more than the replicator's rsync_timeout
		}},
		{kind: kind, name: "rsync_tempfile_timeout alone", nodes: 1, do: func(r *optionTest) { r.testRsyncTempTimeout(24 * time.Hour) }},
		{kind: kind, name: "reclaim_age", nodes: 1, do: (*optionTest).testReclaimAge},
		{kind: kind, name: "watchers", nodes: 1, do: func(r *optionTest) {
			r.expectInvalidOption("watchers = some#thing", "must be swift#dark_data: watchers written in Python are not supported")
			r.expectInvalidOption("action = forget", "must be log, quarantine or delete", "watchers = swift#dark_data")
		}},
		{kind: kind, name: "dark data: log", nodes: 3, do: func(r *optionTest) { r.testDarkData("log") }},
		{kind: kind, name: "dark data: quarantine", nodes: 3, do: func(r *optionTest) { r.testDarkData("quarantine") }},
		{kind: kind, name: "dark data: delete", nodes: 3, do: func(r *optionTest) { r.testDarkData("delete") }},
	}
}

// putAuditObjects stores a few objects for the auditor.
func (r *optionTest) putAuditObjects(size int) (all []swift.Path) {
	for i := range 3 + r.rng.IntN(6) {
		all = append(all, objectPath("c", fmt.Sprint("o", i)))
		r.store(all[i], r.ago(100), size)
	}
	return all
}

func (r *optionTest) testFilesPerSecond() {
	all := r.putAuditObjects(10)
	for _, rate := range []float64{0, 0.5, 4} {
		result := r.runOnce(0, fmt.Sprintf("files_per_second = %g", rate))
		r.expectRate(fmt.Sprint(len(all), " files"), result.Took, len(all), rate)
	}
}

func (r *optionTest) testBytesPerSecond() {
	const size, chunk = 5000, 1000
	all := r.putAuditObjects(size)
	for _, rate := range []int{0, 2000} {
		result := r.runOnce(0, fmt.Sprint("bytes_per_second = ", rate), fmt.Sprint("disk_chunk_size = ", chunk))
		r.expectRate(fmt.Sprintf("%d files of %d bytes", len(all), size), result.Took, len(all)*size/chunk, float64(rate)/chunk)
	}
}

// Log lines of the zero-byte-file (ZBF) scanner and the full scanner.
const (
	logZBFBegin     = "Begin object audit \"%s\" mode (ZBF)"
	logZBFEnd       = "Object audit (ZBF) \"%s\" mode completed"
	logFullAuditEnd = "Object audit (ALL) \"%s\" mode completed"
	logQuarantined  = "quarantined an object"
)

// truncateObject empties the data file of an object, as a power cut can.
func (r *optionTest) truncateObject(p swift.Path) {
	name := r.dataFile(p)
	if r.expectErrors = true; r.err != nil {
		return
	}
	f, err := r.c.Inspect(0).OpenFile(name, host.ReadWrite, 0)
	if err == nil {
		err = f.Truncate(0)
		_ = f.Close() // only the truncation matters
	}
	r.err = err
}

// dataFile returns the only file of an object on the first node.
func (r *optionTest) dataFile(p swift.Path) string {
	entries, err := r.c.Inspect(0).ReadDir(r.dir(p))
	if r.err == nil && (err != nil || len(entries) != 1) {
		r.err = fmt.Errorf("%s has the files %v: %w", p, entries, err)
	}
	if r.err != nil {
		return ""
	}
	return r.dir(p) + "/" + entries[0].Name()
}

// testZBFRate runs the ZBF scanner faster than the full scanner. It must scan once in a single
// pass. In daemon mode it must scan repeatedly, with pauses, while the full scan lasts.
func (r *optionTest) testZBFRate() {
	all := r.putAuditObjects(10)
	n := time.Duration(len(all))
	r.runOnce(0, "files_per_second = 0.1", "zero_byte_files_per_second = 0", "interval = 1")
	r.must(len(r.logTimes(fmt.Sprintf(logZBFBegin, "once"))) == 0, "the ZBF scanner ran although it is disabled")
	result := r.runOnce(0, "files_per_second = 0", "zero_byte_files_per_second = 0.5")
	r.expectRate(fmt.Sprint("the ZBF scan of ", len(all), " files"), result.Took, len(all), 0.5)

	r.truncateObject(all[r.rng.IntN(len(all))])
	r.runOnce(0, "files_per_second = 0.1", "zero_byte_files_per_second = 2", "interval = 1")
	ends := r.logTimes(fmt.Sprintf(logZBFEnd, "once"))
	if r.must(len(ends) == 1, "a single pass ran %d ZBF scans, want 1", len(ends)) {
		r.expectRate(fmt.Sprint("the ZBF scan of ", len(all), " files"), ends[0], len(all), 2)
	}
	found := r.logTimes(logQuarantined)
	r.must(len(found) == 1 && found[0] <= n*time.Second/2+timingSlack, "the empty file was quarantined at %v, want once, during the ZBF scan", found)
	n-- // the empty object is now in quarantine

	const pause = 3 * time.Second
	r.runFor(0, n*10*time.Second-time.Second, "files_per_second = 0.1", "zero_byte_files_per_second = 2", "interval = 3")
	next, begins := time.Duration(0), r.logTimes(fmt.Sprintf(logZBFBegin, "forever"))
	for _, at := range begins {
		r.expectDuration("the start of the next ZBF scan", at, next, next)
		next = at + n*time.Second/2 + pause
	}
	r.must(next > n*10*time.Second-time.Second, "ZBF scans started at %v and then stopped", begins)
}

// testZBFOnly tests the flag -z.
func (r *optionTest) testZBFOnly() {
	all := r.putAuditObjects(10)
	r.truncateObject(all[0])
	if r.err == nil {
		r.err = r.c.Device(0, "d1").Corrupt(strings.TrimPrefix(r.dataFile(all[1]), harness.FirstDevicePath), 3)
	}
	bad := func() (n int) { return r.countFiles(0, "quarantined") }
	result := r.runOnce(0, "zero_byte_fps = 2", "files_per_second = 0.1")
	r.expectRate(fmt.Sprint("the ZBF scan of ", len(all), " files"), result.Took, len(all), 2)
	r.must(bad() == 1, "%d objects are in quarantine, want only the empty one", bad())
	r.runOnce(0)
	r.must(bad() == 2, "%d objects are in quarantine, want the empty and the corrupt one", bad())
	r.must(len(r.logTimes("failed audit and was quarantined")) == 1, "the corrupt object was not logged")
}

// testAuditInterval checks that, in daemon mode, the auditor logs its statistics, ends its
// pass and starts the next on schedule.
func (r *optionTest) testAuditInterval() {
	n := time.Duration(len(r.putAuditObjects(10)))
	r.runFor(0, 2*n*time.Second+10*time.Second, "files_per_second = 1", "zero_byte_files_per_second = 0", "interval = 7", "log_time = 2")
	ends := r.logTimes(fmt.Sprintf(logFullAuditEnd, "forever"))
	r.must(len(ends) == 2, "passes ended at %v, want 2 passes", ends)
	for i, at := range ends {
		want := time.Duration(i+1)*n*time.Second + time.Duration(i)*7*time.Second
		r.expectDuration(fmt.Sprintf("pass %d with its pause", i+1), at, want, want)
	}
	reports := 0
	for _, at := range r.logTimes("Object audit (ALL). Since") {
		if at < n*time.Second-timingSlack {
			reports++
		}
	}
	r.must(reports >= int(n-2)/2 && reports <= int(n)/2, "statistics were logged %d times in the first %v", reports, n*time.Second)
}

// testRsyncTempTimeout uses leftover rsync files that are just older and just younger than the
// timeout.
func (r *optionTest) testRsyncTempTimeout(auto time.Duration) {
	p := r.putAuditObjects(10)[0]
	for value, age := range map[string]time.Duration{"auto": auto, "100": 100 * time.Second} {
		old, young := r.dir(p)+"/.o.data.Ab3dEf", r.dir(p)+"/.o.data.Gh1jKl"
		r.writeAgedFile(0, old, age+time.Second)
		r.writeAgedFile(0, young, age-time.Second)
		r.runOnce(0, "rsync_tempfile_timeout = "+value)
		r.must(!r.has(0, old), "an rsync temporary file aged %v was not removed", age+time.Second)
		r.must(r.has(0, young), "an rsync temporary file aged %v was removed", age-time.Second)
		if r.err == nil {
			r.err = r.c.Inspect(0).Remove(young)
		}
	}
}
