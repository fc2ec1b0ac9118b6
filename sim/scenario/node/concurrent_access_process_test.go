package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/swift"
	"apus/sim/disk"
	"apus/sim/scenario/harness"
	"apus/sim/sqlite"

	"github.com/ncruces/go-sqlite3"
)

// externalProcess is the state of the external process across its restarts.
type externalProcess struct {
	*sharedDBRun
	rng     *rand.Rand
	files   *disk.Process // nil while it is not running
	sqlite  *sqlite.Process
	conn    *sqlite3.Conn
	in      []int // the databases of conn: the first is "main", the second "joint"
	durably bool  // its commits survive a power cut
	power   bool  // the power may fail in this run

	txn   *externalTxn
	phase txnPhase
	steps int                         // in the current phase
	dead  bool                        // it died in the middle of txn
	boot  func(context.Context) error // restarts the node; set while the power is off
}

// externalTxn is one transaction of the external process, and the step at which it stalls. A
// step is a call that changes or syncs a file.
type externalTxn struct {
	n     int
	in    []int  // databases
	begin string // the locking mode
	what  string
	phase txnPhase // in which it stalls
	at    int      // the step, counted from 1
	pause time.Duration
	end   string // what happens to the process after the stall
	mode  string // how a power cut treats unsynced writes
}

// txnPhase is a phase of a transaction.
type txnPhase string

const (
	phaseWrite          txnPhase = "writes"
	phaseCommit         txnPhase = "commits"
	phaseRemoveJournals txnPhase = "removes journals" // starts when it removes the first journal
)

// What happens to the process after it has stalled.
const (
	endResume   = "goes on"
	endKill     = "kill"
	endPowerCut = "power-cut"
)

func (t *externalTxn) String() string {
	return strings.TrimSpace(fmt.Sprintf("transaction %d in %v, %s: %s, stops as it %s at step %d for %v, %s %s",
		t.n, t.in, t.begin, t.what, t.phase, t.at, t.pause, t.end, t.mode))
}

// runExternal runs the transactions of the external process.
func (b *sharedDBRun) runExternal(ctx context.Context) error {
	o := &externalProcess{sharedDBRun: b, rng: b.world.Stream("other")}
	defer o.quit()
	o.power = o.rng.IntN(3) > 0
	settings := sqliteSettings(o.power)
	for n := 1; n <= externalTransactions && ctx.Err() == nil; n++ {
		t, gap := o.randomTxn(n), time.Duration(o.rng.Int64N(int64(time.Second)))
		restart, setting := o.rng.IntN(3) == 0, settings[o.rng.IntN(len(settings))]
		fails, operation := o.power && o.rng.IntN(4) == 0, 1+o.rng.Int64N(100)
		if fails && b.world.Part(fmt.Sprintf("the power fails at operation %d before transaction %d", operation, n)) {
			if err := o.cutPowerAt(ctx, operation); err != nil {
				return err
			}
		}
		if !b.world.Part(t.String()) {
			continue
		}
		time.Sleep(gap)
		if restart || fmt.Sprint(o.in) != fmt.Sprint(t.in) {
			o.quit()
		}
		err := o.start(t.in, setting)
		if err == nil {
			err = o.transact(t)
		}
		if err != nil {
			b.violate("other", "%s: the external SQLite failed: %v", t, err)
		}
		if err := o.reboot(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// reboot boots the node if its power is off.
func (o *externalProcess) reboot(ctx context.Context) error {
	if o.boot == nil {
		return nil
	}
	err := errors.Join(o.boot(ctx), o.c.AwaitReady(ctx, harness.BootTimeout))
	o.boot = nil
	o.down.end(o.world.Now())
	return err
}

// powerCutWait is how long to wait for the disk operation at which the power is to be cut.
const powerCutWait = 2 * time.Second

// cutPowerAt cuts the power at one of the servers' next disk operations, while the external
// process is idle.
func (o *externalProcess) cutPowerAt(ctx context.Context, operation int64) error {
	device, struck := o.c.Device(0, path.Base(harness.FirstDevicePath)), make(chan struct{})
	device.OnCrash(func() {
		o.down.begin(o.world.Now())
		o.model.crash(true)
		close(struck)
	})
	device.SetCrashAt(device.Ops() + operation)
	select {
	case <-struck:
	case <-time.After(powerCutWait):
		device.OnCrash(nil)
		device.SetCrashAt(0)
	}
	if !device.Crashed() {
		return nil
	}
	undo, err := o.c.Apply(ctx, plan.Event{Kind: endPowerCut, Target: "node1", Args: map[string]string{"mode": "random"}})
	if err != nil {
		return err
	}
	o.mu.Lock()
	o.report.Faults[endPowerCut]++
	o.mu.Unlock()
	o.quit()
	o.boot = undo
	return o.reboot(ctx)
}

// randomTxn generates a transaction.
func (o *externalProcess) randomTxn(n int) *externalTxn {
	t := &externalTxn{
		n: n, in: []int{o.rng.IntN(externalRowDBs)}, begin: "IMMEDIATE", what: "merge",
		phase: phaseWrite, at: 1 + o.rng.IntN(8<<o.rng.IntN(9)), end: endResume,
	}
	if o.rng.IntN(3) == 0 {
		t.begin = "EXCLUSIVE"
	}
	anywhere := []int{o.rng.IntN(len(o.databases))}
	switch o.rng.IntN(16) {
	case 0:
		t.what, t.in = "vacuum", anywhere
	case 1, 2:
		t.what, t.in = "index", anywhere
	case 3, 4:
		t.what, t.in = "column", anywhere
	case 5:
		t.what, t.in = "report", []int{0}
	case 6, 7:
		t.what, t.in = "pending", []int{0}
	case 8, 9:
		t.what = "roll back"
	case 10, 11:
		t.in = []int{0, 1}
	}
	if late, of := o.rng.IntN(4), 1+o.rng.IntN(60); t.what == "merge" {
		switch { // a joint transaction commits its databases one after another, at the end
		case late < len(t.in):
			t.phase, t.at = phaseRemoveJournals, 1+of%4
		case late == len(t.in):
			t.phase, t.at = phaseCommit, of
		}
	}
	t.pause = time.Duration(1+o.rng.IntN(50)) * 100 * time.Millisecond
	if o.rng.IntN(10) == 0 {
		t.pause = 30 * time.Second // longer than any lock timeout
	}
	mode := []string{"drop", "random", "random", "keep"}[o.rng.IntN(4)] // how unsynced writes are treated
	switch o.rng.IntN(6) {
	case 0, 1:
		t.end = endKill
	case 2:
		if o.power {
			t.end, t.mode = endPowerCut, mode
		}
	}
	return t
}

// sqliteSettings returns the pragmas that the external process may use. The first are Swift's.
// Journal mode TRUNCATE is only for runs without power cuts: SQLite relies on truncation being
// atomic, but the simulated disk may tear it like any other write.
func sqliteSettings(power bool) []string {
	all := []string{
		"journal_mode = DELETE; PRAGMA %s.synchronous = NORMAL",
		"journal_mode = DELETE; PRAGMA %s.synchronous = NORMAL; PRAGMA %[1]s.cache_size = 3",
		"journal_mode = DELETE; PRAGMA %s.synchronous = EXTRA; PRAGMA %[1]s.cache_size = 3",
		"journal_mode = PERSIST; PRAGMA %s.synchronous = NORMAL; PRAGMA %[1]s.cache_size = 3",
	}
	if !power {
		all = append(all, "journal_mode = TRUNCATE; PRAGMA %s.synchronous = NORMAL; PRAGMA %[1]s.cache_size = 3")
	}
	return all
}

// start starts the process and opens the databases, unless it is already running.
func (o *externalProcess) start(in []int, setting string) (err error) {
	if o.conn != nil {
		return nil
	}
	o.files = o.c.ExternalProcess(0, "other")
	o.sqlite = sqlite.Start(o.files, o.step)
	o.txn, o.in, o.durably = nil, in, strings.Contains(setting, "EXTRA")
	if o.conn, err = o.sqlite.Connect(o.databases[in[0]].file); err != nil {
		return err
	}
	for i, d := range in {
		schema := schemaNames[i]
		if i > 0 {
			if err := o.conn.Exec("ATTACH " + sqlite3.Quote(o.sqlite.Name(o.databases[d].file)) + " AS " + schema); err != nil {
				return err
			}
		}
		if err := o.conn.Exec("PRAGMA " + schema + "." + fmt.Sprintf(setting, schema)); err != nil {
			return err
		}
	}
	return nil
}

// schemaNames are the schema names of the databases of a connection.
var schemaNames = [...]string{"main", "joint"}

// quit stops the process.
func (o *externalProcess) quit() {
	if o.files == nil {
		return
	}
	if o.conn != nil {
		_ = o.conn.Close() // everything is committed, or the process is dead
	}
	o.sqlite.End()
	o.files.Fence()
	o.files, o.conn = nil, nil
}

// step is called before each step of a transaction, and injects the stall and the crash.
func (o *externalProcess) step(what string) {
	if o.txn == nil || o.dead {
		return
	}
	if o.phase == phaseCommit && what == "remove" {
		o.phase, o.steps = phaseRemoveJournals, -1
	}
	if o.steps++; o.steps != o.txn.at || o.phase != o.txn.phase {
		return
	}
	if len(o.txn.in) == 1 { // in a joint transaction, readers cannot tell what is committed, so they may wait
		o.active.end(o.world.Now())
	}
	time.Sleep(o.txn.pause)
	o.mark(fmt.Sprintf("%s stopped as it %s", o.txn.what, o.phase))
	if o.txn.end == endResume {
		if len(o.txn.in) == 1 {
			o.active.begin(o.world.Now())
		}
		return
	}
	o.mu.Lock()
	o.report.Faults[o.txn.end]++
	o.mu.Unlock()
	o.dead = true
	o.markIdle()
	if o.txn.end == endKill {
		o.files.Fence()
		o.model.crash(false)
		return
	}
	o.down.begin(o.world.Now())
	undo, err := o.c.Apply(context.Background(), plan.Event{Kind: endPowerCut, Target: "node1", Args: map[string]string{"mode": o.txn.mode}})
	if err != nil {
		panic("beside: " + err.Error())
	}
	o.model.crash(true)
	o.boot = undo
}

// transact runs a transaction. It returns only errors that are not explained by a lock timeout
// or a crash.
func (o *externalProcess) transact(t *externalTxn) error {
	o.txn, o.phase, o.steps, o.dead = t, phaseWrite, 0, false
	o.busy.begin(o.world.Now())
	o.active.begin(o.world.Now())
	if len(t.in) > 1 {
		o.joint.begin(o.world.Now())
	}
	committed, err := o.perform(t)
	if o.dead {
		o.txn = nil
		o.quit()
		return nil
	}
	if !committed && !o.conn.GetAutocommit() {
		err = errors.Join(err, o.conn.Exec("ROLLBACK"))
	}
	o.txn = nil
	if o.model.end(committed, o.durably) {
		o.violate("uncommitted", "%s was rolled back, but a reader saw it", t)
	}
	o.markIdle()
	if errors.Is(err, sqlite3.BUSY) {
		o.mark("the other program gave up")
		return nil
	}
	return err
}

// markIdle records that the process has no open transaction.
func (o *externalProcess) markIdle() {
	for _, spans := range []*intervals{&o.busy, &o.active, &o.joint} {
		spans.end(o.world.Now())
	}
}

func (o *externalProcess) perform(t *externalTxn) (committed bool, err error) {
	d := &o.databases[t.in[0]]
	switch t.what {
	case "vacuum":
		return false, o.conn.Exec("VACUUM")
	case "index":
		return false, o.conn.Exec(fmt.Sprintf("CREATE INDEX other%d ON %s (deleted, name, storage_policy_index)", t.n, d.table))
	case "column":
		return false, o.conn.Exec(fmt.Sprintf("ALTER TABLE %s ADD COLUMN other%d TEXT DEFAULT 'x'", d.table, t.n))
	case "pending":
		return false, o.mergePending(d)
	case "report": // reset to the counts of an empty container
		return false, o.conn.Exec("UPDATE container_stat SET reported_object_count = 0, reported_bytes_used = 0")
	}
	if err := o.conn.Exec("BEGIN " + t.begin); err != nil {
		return false, err
	}
	for i, database := range t.in {
		if err := o.checkOwnWrites(database, schemaNames[i]); err != nil {
			return false, err
		}
	}
	o.model.begin(t.n, t.in)
	for i, database := range t.in {
		if err := o.merge(&o.databases[database], schemaNames[i], t.n); err != nil {
			return false, err
		}
	}
	if t.what == "roll back" {
		return false, nil
	}
	o.phase, o.steps = phaseCommit, 0
	err = o.conn.Exec("COMMIT")
	return err == nil, err
}

// checkOwnWrites checks which of its own transactions the process finds in a database.
func (o *externalProcess) checkOwnWrites(database int, schema string) error {
	at, d := o.model.startRead(database), &o.databases[database]
	text, err := queryText(o.conn, fmt.Sprintf("SELECT coalesce(json_extract(iif(metadata = '', '{}', metadata), '$.\"%s\"[0]'), 0) FROM %s.%s_stat", d.txnHeader(), schema, d.ring))
	if err != nil {
		return err
	}
	var n int
	if _, err := fmt.Sscan(text, &n); err != nil {
		return fmt.Errorf("invalid transaction number %q: %w", text, err)
	}
	if problem := o.model.checkRead(at, n); problem != "" {
		o.violate("found", "read by the external process, the %s %s", d.ring, problem)
	}
	return nil
}

// txnHeader returns the metadata header that holds the number of the latest transaction.
func (d *sharedDB) txnHeader() string { return "X-" + d.kind + "-Meta-Other" }

// rowsPerTxn is the number of rows that a transaction writes, some of them as deleted.
const rowsPerTxn = 90

// liveRows returns the number of external rows that are not deleted after transaction n.
func liveRows(n int) int {
	if n == 0 {
		return 0
	}
	return 20 + 37*n%(rowsPerTxn-20)
}

// merge writes rows as Swift's replicators do, and metadata.
func (o *externalProcess) merge(d *sharedDB, schema string, n int) error {
	at := swift.TimestampOf(o.c.Host(0).Clock.Now()).Internal()
	for _, statement := range []string{"DELETE FROM %s.%s WHERE name = ?1", "INSERT INTO %s.%s " + d.insert} {
		s, _, err := o.conn.Prepare(fmt.Sprintf(statement, schema, d.table))
		if err != nil {
			return err
		}
		for i := range rowsPerTxn {
			size, deleted := n, i >= liveRows(n)
			if deleted {
				size = 0
			}
			err := errors.Join(s.BindText(1, fmt.Sprintf("other-%02d%s", i, strings.Repeat("-", 200))))
			if s.BindCount() > 1 {
				err = errors.Join(err, s.BindText(2, at), s.BindInt(3, size), s.BindBool(4, deleted))
			}
			if err = errors.Join(err, s.Exec()); err != nil {
				return errors.Join(err, s.Close())
			}
		}
		if err := s.Close(); err != nil {
			return err
		}
	}
	return o.conn.Exec(fmt.Sprintf(`UPDATE %s.%s_stat SET metadata = json_set(iif(metadata = '', '{}', metadata), '$."%s"', json_array('%d', '%s'))`, schema, d.ring, d.txnHeader(), n, at))
}

// queryText returns the first column of the first row.
func queryText(conn *sqlite3.Conn, query string) (string, error) {
	s, _, err := conn.Prepare(query)
	if err != nil {
		return "", err
	}
	text := ""
	if s.Step() {
		text = s.ColumnText(0)
	}
	return text, errors.Join(s.Err(), s.Close())
}
