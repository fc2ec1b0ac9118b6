package daemons

import (
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/sim/check"
)

// statistic is a value that a daemon reports about a pass (see [reportedStats]), with its
// expected value. A key that ends in "…" matches all keys with that prefix, and only their
// occurrences are counted.
type statistic struct {
	when mode
	key  string
	want func(*passRecord) []any // nil result: must not be reported
}

// mode selects the passes in which a statistic is reported. The values of repeated lines are
// summed.
type mode int

const (
	always  mode = iota
	once         // a single pass
	forever      // one pass of a daemon that keeps running
)

// statisticsOf returns one row for each statistic of a daemon. Reporting a statistic that has
// no row is a violation.
func statisticsOf(kind daemon.Kind) []statistic {
	switch kind {
	case daemon.AccountAuditor:
		return databaseAuditor("Account", false)
	case daemon.ContainerAuditor:
		return databaseAuditor("Container", true)
	case daemon.ObjectUpdater:
		return objectUpdater
	case daemon.ContainerUpdater:
		return containerUpdater
	case daemon.ObjectReplicator:
		return objectReplicator
	case daemon.ObjectReconstructor:
		return objectReconstructor
	case daemon.ObjectAuditor:
		return objectAuditor
	case daemon.AccountReaper:
		return accountReaper
	case daemon.ObjectExpirer:
		return objectExpirer
	case daemon.AccountReplicator:
		return databaseReplicator(false)
	case daemon.ContainerReplicator:
		return databaseReplicator(true)
	case daemon.ContainerSync:
		return containerSync
	case daemon.ContainerSharder:
		return containerSharder()
	case daemon.ContainerReconciler:
		return containerReconciler
	}
	return nil
}

func databaseAuditor(title string, container bool) []statistic {
	name := strings.ToLower(title)
	good, bad := auditable(container), corruptDatabases(container)
	recon := "recon auditor/" + name + " " + name
	since := "log Since DATE: " + name + " audits: # passed audit, # failed audit"
	return []statistic{
		{once, `log Begin ` + name + ` audit "once" mode`, logged},
		{once, `log ` + title + ` audit "once" mode completed: #s`, passDuration},
		{forever, `log Begin ` + name + ` audit pass.`, logged},
		{forever, `log ` + title + ` audit pass completed: #s`, passDuration},
		{forever, "pass", onePass},
		{always, "count passes", number(good)},
		{always, "count failures", number(sumOf(bad, unlistableDirs))},
		{always, "log ERROR ERROR Could not list …", number(unlistableDirs)},
		{always, "timing timing", timingsOf(sumOf(good, bad))},
		{always, "events quarantined", number(bad)},
		{always, "log ERROR ERROR Could not get " + name + " info…", number(bad)},
		{always, "log ERROR Quarantined…", number(bad)},
		{always, since, hourly(since, good, bad)},
		{always, recon + "_auditor_pass_completed", passDuration},
		{always, recon + "_audits_passed", lastOf(since, 0)},
		{always, recon + "_audits_failed", lastOf(since, 1)},
		{always, recon + "_audits_since", timeIfLogged(since)},
	}
}

var objectUpdater = []statistic{
	{always, "log object update pass completed", logged},
	{always, "log object update pass completed: successes", number((*passRecord).delivered)},
	{always, "log object update pass completed: failures", number((*passRecord).undelivered)},
	{always, "log object update pass completed: quarantines", zero},
	{always, "log object update pass completed: unlinks", number((*passRecord).delivered)},
	{always, "log object update pass completed: outdated_unlinks", number((*passRecord).outdated)},
	{always, "log object update pass completed: errors", zero},
	{always, "log object update pass completed: redirects", zero},
	{always, "log object update pass completed: skips", zero},
	{always, "log object update pass completed: deferrals", zero},
	{always, "log object update pass completed: drains", zero},
	{always, "log object update pass in progress", (*passRecord).inProgress},
	{always, "log object update pass in progress: …", anyCount},
	{always, "count failures", number((*passRecord).undelivered)},
	{always, "count outdated_unlinks", number((*passRecord).outdated)},
	{always, "events update sent=true", number((*passRecord).delivered)},
	{always, "log WARN cannot send an update to a container server…", number((*passRecord).targetsDown)},
	{always, "timing updater.timing.status.500", timingsOf((*passRecord).targetsDown)},
	{always, "timing updater.timing.status.404", timingsOf((*passRecord).targetsNotFound)},
	{always, "timing updater.timing.status.201", func(w *passRecord) []any {
		return []any{span{float64(w.delivered()), 3 * float64(distinctObjects(w.before.pending[w.node]))}, anyCount(w)[0]}
	}},
	{always, "timing timing", onePass},
	{forever, "pass", onePass},
	{always, "waiting async_updates", func(w *passRecord) []any {
		oldest := 0.
		if list := w.pendingContainers(); len(list) > 0 {
			oldest = float64(int64(list[0].Timestamp))
		}
		return []any{float64(w.undelivered()), oldest}
	}},
	{always, "recon updater/object object_updater_sweep", passDuration},
	{always, "recon updater/object object_updater_last", passEnd},
	{always, "recon updater/object object_updater_stats.tracker_memory_usage", zero},
	{always, "recon updater/object object_updater_stats.failures_account_container_count", number(func(w *passRecord) int { return len(w.pendingContainers()) })},
	{always, "recon updater/object object_updater_stats.failures_oldest_timestamp", func(w *passRecord) []any {
		if list := w.pendingContainers(); len(list) > 0 {
			return []any{list[0].Timestamp}
		}
		return nil
	}},
	{always, "recon updater/object object_updater_stats.failures_oldest_timestamp_age", func(w *passRecord) []any {
		if list := w.pendingContainers(); len(list) > 0 {
			now := aroundTime(w.ended)
			return []any{span{now.least - list[0].Timestamp, now.most - list[0].Timestamp}}
		}
		return nil
	}},
	{always, "recon updater/object object_updater_stats.failures_oldest_timestamp_account_containers", func(w *passRecord) []any {
		list := w.pendingContainers()
		list = append([]pendingContainer{}, list[:min(len(list), 5)]...)
		return []any{asJSON(map[string]any{"oldest_count": len(list), "oldest_entries": list})}
	}},
}

var containerUpdater = []statistic{
	{always, "log Container update sweep completed", logged},
	{always, "log Container update sweep completed: elapsed", passDuration},
	{always, "log Container update sweep completed: successes", number((*passRecord).changedContainers)},
	{always, "log Container update sweep completed: failures", zero},
	{always, "log Container update sweep completed: no_changes", number((*passRecord).unchangedContainers)},
	{always, "count successes", number((*passRecord).changedContainers)},
	{always, "count no_changes", number((*passRecord).unchangedContainers)},
	{always, "timing timing", onePass},
	{forever, "pass", onePass},
	{always, "recon updater/container container_updater_sweep", passDuration},
}

var objectReplicator = []statistic{
	{once, "log Running object replicator in script mode.", logged},
	{once, "log Object replication complete (once). (# minutes)", roundMinutes},
	{forever, "log Starting object replicator in daemon mode.", logged},
	{forever, "log Starting object replication pass.", logged},
	{forever, "log Object replication complete. (# minutes)", roundMinutes},
	{always, "pass", onePass},
	{always, "log #/# (#%) partitions replicated in #s (#/sec, #s remaining)", func(w *passRecord) []any {
		n := float64(w.replication().partitions)
		return unless(n == 0, n, n, 100., w.took, span{n / (w.took.most + 0.01), 1e9}, 0.)
	}},
	{always, "log Nothing replicated for # seconds.", func(w *passRecord) []any { return unless(w.replication().partitions > 0, w.took) }},
	{always, "log # successes, # failures", func(w *passRecord) []any {
		r := w.replication()
		return unless(r.partitions == 0, float64(r.inSync+r.outOfSync), float64(r.failed))
	}},
	{always, "log # suffixes checked - #% hashed, #% synced", func(w *passRecord) []any {
		n := float64(w.replication().suffixes)
		hashed, _ := w.reported.value("recon replication/object replication_stats.suffix_hash").(float64)
		return unless(n == 0, n, near(hashed*100/n), near(float64(w.replication().differing)*100/n))
	}},
	{always, "log Partition times: max #s, min #s, mean #s", func(w *passRecord) []any {
		s := w.reported["log Partition times: max #s, min #s, mean #s"]
		if s == nil || w.replication().suffixes == 0 {
			return unless(w.replication().suffixes == 0, 0., 0., 0.)
		}
		most, least := s.values[0].(float64), s.values[1].(float64)
		return []any{span{least, w.took.most}, span{0, most}, span{least, most}}
	}},
	{always, "log ERROR Error syncing with node: NODE/d1", func(w *passRecord) []any { return loggedIf(w.replication().failed > 0) }},
	{always, "log ERROR Error syncing with node: NODE/d1: partitions", ifNonzero(func(w *passRecord) int { return w.replication().failed })},
	{always, "log Removing partition: …", number(func(w *passRecord) int { return w.replication().removed })},
	{always, "count partition.update.count.d1", number(func(w *passRecord) int { r := w.replication(); return r.partitions - r.handoffs })},
	{always, "count partition.delete.count.d1", number(func(w *passRecord) int { return w.replication().handoffs })},
	{always, "count suffix.hashes", sameAs("recon replication/object replication_stats.suffix_hash")},
	{always, "count suffix.syncs", number(func(w *passRecord) int { return w.replication().differing })},
	{always, "timing partition.update.timing", timingsOf(func(w *passRecord) int { r := w.replication(); return r.partitions - r.handoffs })},
	{always, "timing partition.delete.timing", timingsOf(func(w *passRecord) int { return w.replication().handoffs })},
	{always, "recon replication/object object_replication_last", passEnd},
	{always, "recon replication/object object_replication_time", minutes},
	{always, "recon replication/object replication_last", passEnd},
	{always, "recon replication/object replication_time", minutes},
	{always, "recon replication/object replication_stats.attempted", number(func(w *passRecord) int { return w.replication().partitions })},
	{always, "recon replication/object replication_stats.success", number(func(w *passRecord) int { r := w.replication(); return r.inSync + r.outOfSync })},
	{always, "recon replication/object replication_stats.failure", number(func(w *passRecord) int { return w.replication().failed })},
	{always, "recon replication/object replication_stats.failure_nodes", failedNodes},
	{always, "recon replication/object replication_stats.hashmatch", number(func(w *passRecord) int { return w.replication().inSync })},
	{always, "recon replication/object replication_stats.rsync", number(func(w *passRecord) int { return w.replication().tried })},
	{always, "recon replication/object replication_stats.remove", number(func(w *passRecord) int { return w.replication().removed })},
	{always, "recon replication/object replication_stats.suffix_count", number(func(w *passRecord) int { return w.replication().suffixes })},
	{always, "recon replication/object replication_stats.suffix_hash", func(w *passRecord) []any { return []any{span{0, float64(w.replication().hashable)}} }},
	{always, "recon replication/object replication_stats.suffix_sync", number(func(w *passRecord) int { return w.replication().differing })},
}

// The clusters of this scenario have no erasure-coded policy.
var objectReconstructor = []statistic{
	{once, "log Running object reconstructor in script mode.", logged},
	{once, "log Object reconstruction complete (once). (# minutes)", roundMinutes},
	{forever, "log Starting object reconstructor in daemon mode.", logged},
	{forever, "log Starting object reconstruction pass.", logged},
	{forever, "log Object reconstruction complete. (# minutes)", roundMinutes},
	{always, "log Nothing reconstructed for # seconds.", passDuration},
	{always, "pass", onePass},
	{always, "recon reconstruction/object object_reconstruction_last", passEnd},
	{always, "recon reconstruction/object object_reconstruction_time", minutes},
}

func databaseReplicator(container bool) []statistic {
	ring := "account"
	if container {
		ring = "container"
	}
	recon := "recon replication/" + ring + " replication_"
	is := func(n func(databaseWork) int) func(*passRecord) []any {
		return number(func(w *passRecord) int { return n(w.databaseWork(container)) })
	}
	attempted, succeeded := is(func(d databaseWork) int { return d.attempted }), is(func(d databaseWork) int { return d.devices - d.failed })
	failed := is(func(d databaseWork) int { return d.failed })
	kinds := "log diff:# diff_capped:# empty:# hashmatch:# no_change:# remote_merge:# rsync:# ts_repl:#"
	return []statistic{
		{always, "log Beginning replication run", logged},
		{always, "log Replication run OVER", logged},
		{always, "log Attempted to replicate # dbs in # seconds (#/s)", func(w *passRecord) []any {
			n := float64(w.databaseWork(container).attempted)
			return []any{n, w.took, span{n / (w.took.most + 0.01), 1e9}}
		}},
		{always, "log Removed # dbs", is(func(d databaseWork) int { return d.removed })},
		{always, "log # successes, # failures", func(w *passRecord) []any { return append(succeeded(w), failed(w)...) }},
		{always, kinds, func(w *passRecord) []any {
			var all []any
			for _, name := range []string{"diff", "diff_capped", "empty", "hashmatch", "no_change", "remote_merge", "rsync", "ts_repl"} {
				all = append(all, w.reported.value(recon+"stats."+name))
			}
			return all
		}},
		{always, "log ERROR ERROR reading HTTP response…", failed},
		{forever, "pass", onePass},
		{always, "timing timing", timingsOf(func(w *passRecord) int { return w.databaseWork(container).attempted })},
		{always, "count attempts", attempted},
		{always, "count successes", succeeded},
		{always, "count failures", failed},
		{always, "count no_changes", sameAs(recon + "stats.no_change")},
		{always, "count hashmatches", sameAs(recon + "stats.hashmatch")},
		{always, "count diffs", sameAs(recon + "stats.diff")},
		{always, "count rsyncs", sameAs(recon + "stats.rsync")},
		{always, "count remote_merges", sameAs(recon + "stats.remote_merge")},
		{always, "count removes.d1", sameAs(recon + "stats.remove")},
		{always, recon + "last", passEnd},
		{always, recon + "time", passDuration},
		{always, recon + "stats.start", timeInPass},
		{always, recon + "stats.attempted", attempted},
		{always, recon + "stats.success", succeeded},
		{always, recon + "stats.failure", failed},
		{always, recon + "stats.failure_nodes", failedDatabases(container)},
		{always, recon + "stats.remove", is(func(d databaseWork) int { return d.removed })},
		{always, recon + "stats.rsync", is(func(d databaseWork) int { return d.absent })},
		{always, recon + "stats.no_change", func(w *passRecord) []any { // each device counts in exactly one of these
			rest := float64(w.databaseWork(container).devices - w.databaseWork(container).failed)
			for _, name := range []string{"hashmatch", "diff", "remote_merge", "rsync"} {
				n, _ := w.reported.value(recon + "stats." + name).(float64)
				rest -= n
			}
			return []any{rest}
		}},
		{always, recon + "stats.hashmatch", func(w *passRecord) []any { return []any{span{0, float64(w.databaseWork(container).same)}} }},
		{always, recon + "stats.diff", func(w *passRecord) []any { return []any{span{0, float64(w.databaseWork(container).differing)}} }},
		{always, recon + "stats.remote_merge", func(w *passRecord) []any { return []any{span{0, float64(w.databaseWork(container).differing)}} }},
		{always, recon + "stats.diff_capped", zero},
		{always, recon + "stats.deferred", zero},
		{always, recon + "stats.empty", zero},
		{always, recon + "stats.ts_repl", zero},
	}
}

var objectAuditor = objectAuditorStatistics()

func objectAuditorStatistics() []statistic {
	const since = "log Object audit (ALL). Since DATE: Locally: # passed, # quarantined, # errors, files/sec: #, bytes/sec: #, Total time: #, Auditing time: #, Rate: #"
	const recon = "recon auditor/object object_auditor_stats_ALL."
	completed := func(w *passRecord) []any {
		per := func(least, most int) span {
			return span{float64(least)/max(w.took.most, 1e-6) - 0.01, float64(most)/max(w.took.least, 1e-6) + 0.01}
		}
		return []any{w.took, float64(newlyQuarantined("objects")(w)), 0., per(w.audited(), w.audited()), per(w.bytes(false), w.bytes(true)), w.busy(), span{0, 1.01}}
	}
	return []statistic{
		{once, `log Begin object audit "once" mode (ALL)`, logged},
		{forever, `log Begin object audit "forever" mode (ALL)`, logged},
		{always, since, func(w *passRecord) []any {
			rate := span{0, 1e12}
			return []any{float64(w.audited()), float64(newlyQuarantined("objects")(w)), 0., rate, rate, rate, rate, rate}
		}},
		{once, `log Object audit (ALL) "once" mode completed: #s. Total quarantined: #, Total errors: #, Total files/sec: #, Total bytes/sec: #, Auditing time: #, Rate: #`, completed},
		{forever, `log Object audit (ALL) "forever" mode completed: #s. Total quarantined: #, Total errors: #, Total files/sec: #, Total bytes/sec: #, Auditing time: #, Rate: #`, completed},
		{always, `log Object audit stats: {"#": #, "#": #, "OVER": #}`, (*passRecord).sizes},
		{forever, "pass", onePass},
		{always, "timing timing", timingsOf((*passRecord).audited)},
		{always, "events quarantined", number(newlyQuarantined("objects"))},
		{always, "log WARN quarantined an object…", number(newlyQuarantined("objects"))},
		{always, "log ERROR ERROR Object …", number(newlyQuarantined("objects"))},
		{always, recon + "passes", lastOf(since, 0)},
		{always, recon + "quarantined", lastOf(since, 1)},
		{always, recon + "errors", zero},
		{always, recon + "bytes_processed", func(w *passRecord) []any { return []any{span{0, float64(w.bytes(true))}} }},
		{always, recon + "audit_time", func(w *passRecord) []any { return []any{w.busy()} }},
		{always, recon + "start_time", timeIfLogged(since)},
	}
}

// containerSharder returns the statistics of a pass that skips all containers, since none has
// sharding enabled.
func containerSharder() []statistic {
	const recon, since, outcomes = "recon sharding sharding_", "log Since the cycle began ", " - attempted:# success:# failure:#"
	rows := []statistic{
		{always, "log Container sharder cycle starting", logged},
		{always, "log Container sharder cycle starting: auto_shard", func(*passRecord) []any { return []any{"false"} }},
		{always, "log Container sharder cycle completed: #s", passDuration},
		{always, since + "visited" + outcomes + " skipped:# completed:#", func(w *passRecord) []any {
			return []any{0., 0., 0., float64(w.countDatabases(w.before, func(d *check.Database) bool { return d.Container != "" })), 0.}
		}},
		{forever, "pass", onePass},
		{always, recon + "time", passDuration},
		{always, recon + "last", passEnd},
		{always, recon + "stats.start", timeInPass},
		{always, recon + "stats.sharding…", number(func(*passRecord) int { return 1 })}, // JSON with the figures of the log
	}
	for _, step := range [][2]string{
		{"scanned", " found:# min_time:# max_time:#"}, {"created", ""}, {"cleaved", " min_time:# max_time:#"},
		{"misplaced", " found:# placed:# unplaced:#"}, {"audit_root", " has_overlap:# num_overlap:#"}, {"audit_shard", ""},
	} {
		key := since + step[0] + outcomes + step[1]
		rows = append(rows, statistic{always, key, func(*passRecord) []any { return slices.Repeat([]any{0.}, strings.Count(key, "#")) }})
	}
	for name := range strings.FieldsSeq("attempted success failure ts_repl no_change hashmatch rsync diff remove empty remote_merge diff_capped deferred") {
		rows = append(rows, statistic{always, recon + "stats." + name, zero})
	}
	return rows
}

var accountReaper = []statistic{
	{always, "log Devices pass completed: #s", passDuration},
	{forever, "pass", onePass},
	{always, "log Beginning pass on account AUTH_closed", (*passRecord).reaping},
	{always, "log Completed pass on account AUTH_closed", (*passRecord).reaping},
	{always, "log Completed pass on account AUTH_closed: containers deleted", ifNonzero((*passRecord).deletedContainers)},
	{always, "log Completed pass on account AUTH_closed: objects deleted", ifNonzero((*passRecord).deletedObjects)},
	{always, "log Completed pass on account AUTH_closed: elapsed", func(w *passRecord) []any { return unless(w.reaping() == nil, w.busy()) }},
	{always, "log Completed pass on account AUTH_closed: 2xxs", func(w *passRecord) []any { // one from each of three servers, plus earlier requests
		n := w.deletedContainers() + w.deletedObjects()
		return unless(n == 0, span{float64(3 * n), 1e9})
	}},
	{always, "timing timing", func(w *passRecord) []any { return unless(w.reaping() == nil, 1., span{1e-6, w.took.most}) }},
	{always, "count containers_deleted", number((*passRecord).deletedContainers)},
	{always, "count objects_deleted", number((*passRecord).deletedObjects)},
	{always, "count return_codes.2", sameAs("log Completed pass on account AUTH_closed: 2xxs")},
}

var objectExpirer = []statistic{
	{always, "log Pass completed in #s; # objects expired", func(w *passRecord) []any {
		return []any{span{w.took.least - 1, w.took.most}, float64(w.deletedObjects())}
	}},
	{forever, "pass", onePass},
	{always, "log - -…", anyCount}, // the access log of its internal requests
	{always, "count account.info.…", anyCount},
	{always, "count container.info.…", anyCount},
	{always, "log Pass beginning for task account .expiring_objects; # possible containers; # possible objects", (*passRecord).queueSize},
	{always, "count tasks.assigned", number((*passRecord).deletedObjects)},
	{always, "count objects", number((*passRecord).deletedObjects)},
	{always, "timing timing", timingsOf((*passRecord).deletedObjects)},
	{always, "waiting expirations", func(*passRecord) []any { return []any{0., 0.} }},
	{always, "recon expirer/object object_expiration_pass", passDuration},
	{always, "recon expirer/object expired_last_pass", number((*passRecord).deletedObjects)},
}

var containerSync = []statistic{
	{once, `log Begin container sync "once" mode`, logged},
	{once, `log Container sync "once" mode completed: #s`, passDuration},
	{once, "log Since DATE: # synced [# deletes, # puts], # skipped, # failed", func(*passRecord) []any { return []any{0., 0., 0., 0., 0.} }},
	{forever, "pass", onePass},
}

var containerReconciler = []statistic{
	{always, "log Reconciler Stats: {}", logged},
	{forever, "log sleeping between intervals (#s)", func(*passRecord) []any { return []any{1.} }},
	{forever, "pass", onePass},
}

// The functions below compute the expected values of statistics.

func logged(*passRecord) []any { return []any{} }
func loggedIf(cond bool) []any {
	if cond {
		return []any{}
	}
	return nil
}
func zero(*passRecord) []any           { return []any{0.} }
func anyCount(*passRecord) []any       { return []any{span{0, 1e9}} }
func passDuration(w *passRecord) []any { return []any{w.took} }
func minutes(w *passRecord) []any {
	return []any{span{w.took.least / 60, w.took.most / 60}}
}
func roundMinutes(w *passRecord) []any {
	return []any{span{w.took.least/60 - 0.0051, w.took.most/60 + 0.0051}}
}
func onePass(w *passRecord) []any { return []any{1., w.took} }
func passEnd(w *passRecord) []any { return []any{aroundTime(w.ended)} }

// aroundTime returns the Unix time of t, with a tolerance for the work just before and after a
// pass.
func aroundTime(t time.Time) span {
	const about = 1.5
	s := float64(t.UnixMicro()) / 1e6
	return span{s - about, s + about}
}

func number(n func(*passRecord) int) func(*passRecord) []any {
	return func(w *passRecord) []any { return []any{float64(n(w))} }
}

func sumOf(of ...func(*passRecord) int) func(*passRecord) int {
	return func(w *passRecord) (all int) {
		for _, n := range of {
			all += n(w)
		}
		return all
	}
}

// timingsOf expects n timings, none of them longer than the pass.
func timingsOf(n func(*passRecord) int) func(*passRecord) []any {
	return func(w *passRecord) []any {
		times := float64(n(w))
		return []any{times, span{0, times * w.took.most}}
	}
}

// hourly expects a line that is logged once an hour, which in a slow pass is after every item
// but the first. With a single item, the line appears only if an uncounted item preceded it.
func hourly(line string, counts ...func(*passRecord) int) func(*passRecord) []any {
	return func(w *passRecord) (all []any) {
		total := 0
		for _, n := range counts {
			total += n(w)
			all = append(all, float64(n(w)))
		}
		if !w.slow || total == 0 || total == 1 && w.reported[line] == nil {
			return nil
		}
		return all
	}
}

// lastOf expects the i-th value of the last occurrence of a line.
func lastOf(line string, i int) func(*passRecord) []any {
	return func(w *passRecord) []any {
		if s := w.reported[line]; s != nil && i < len(s.last) {
			return []any{s.last[i]}
		}
		return nil
	}
}

// timeIfLogged expects a time within the pass if line was logged, and nothing otherwise.
func timeIfLogged(line string) func(*passRecord) []any {
	return func(w *passRecord) []any {
		if w.reported[line] == nil {
			return nil
		}
		return []any{span{aroundTime(w.begun).least, aroundTime(w.ended).most}}
	}
}

func timeInPass(w *passRecord) []any {
	return []any{span{aroundTime(w.begun).least, aroundTime(w.ended).most}}
}

// unless returns values, or nil if cond is true.
func unless(cond bool, values ...any) []any {
	if cond {
		return nil
	}
	return values
}

// near returns the range of a number that is rounded to two decimal places.
func near(n float64) span { return span{n - 0.0051, n + 0.0051} }

// sameAs expects the values that were reported for another key.
func sameAs(key string) func(*passRecord) []any {
	return func(w *passRecord) []any {
		if s := w.reported[key]; s != nil {
			return s.values
		}
		return nil
	}
}

// value returns the first value of a key, or nil if the key was not reported.
func (t reportedStats) value(key string) any {
	if s := t[key]; s != nil && len(s.values) > 0 {
		return s.values[0]
	}
	return nil
}

// ifNonzero expects n, or no report if n is zero.
func ifNonzero(n func(*passRecord) int) func(*passRecord) []any {
	return func(w *passRecord) []any { return unless(n(w) == 0, float64(n(w))) }
}

// busy returns the sum of the reported per-item timings.
func (w *passRecord) busy() span {
	if s := w.reported["timing timing"]; s != nil {
		return near(s.values[1].(float64))
	}
	return span{}
}
