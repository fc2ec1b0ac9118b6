package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
	"apus/sim/sqlite"
)

// Parameters of TestSharedDatabases.
const (
	sharedDBClients      = 3
	externalTransactions = 14
	sharedDBPassInterval = 5 * time.Second // between passes of the daemons
	// readDeadline is how long a server may take to respond to a read, not counting the time
	// in which the external process is active: 0.1 s for each possible obstacle.
	// slowReadDeadline applies to slow disks, on which merging pending updates takes long.
	readDeadline, slowReadDeadline = 500 * time.Millisecond, 20 * time.Second
)

// TestSharedDatabases lets an external process write to the databases of a running storage node, as a
// Python Swift daemon or an operator's sqlite3 does during a migration. The process has its
// own SQLite, whose journals have several segments, and it stalls, is killed or loses power in
// the middle of transactions. Meanwhile, the servers must promptly return the latest committed
// state and their own acknowledged writes. They must not reject a request because a
// transaction is merely slow. At the end all of this data must be present, and the external
// SQLite must find the databases intact.
func TestSharedDatabases(t *testing.T) {
	harness.RunSeeds(t, 6, 40, nil, runSharedDatabases)
}

func runSharedDatabases(ctx context.Context, w *engine.World) (*engine.Report, error) {
	b := &sharedDBRun{world: w, deadline: readDeadline, report: &engine.Report{Faults: map[string]int{}, Marks: map[string]int{}}}
	rng := w.Stream("disk")
	disks := disk.Config{NoUnnamed: rng.IntN(4) == 0}
	if rng.IntN(2) == 0 {
		disks.Latency = harness.SSDLatency
	}
	if w.Stream("slow disk").IntN(3) == 0 { // so that the external process makes progress during a read
		disks.Latency = disk.Latency{Read: 2 * time.Millisecond, Write: 100 * time.Microsecond, Sync: time.Millisecond, Tail: time.Millisecond}
		b.deadline = slowReadDeadline
	}
	cfg := cluster.Config{
		Nodes: 1, Replicas: 1, Clients: sharedDBClients, Disk: disks, UpdaterInterval: sharedDBPassInterval, Tune: harness.Tune,
		Repair: cluster.Repair{Interval: sharedDBPassInterval, Only: []daemon.Kind{daemon.AccountAuditor, daemon.ContainerAuditor}},
	}
	report, err := harness.RunCluster(ctx, w, cfg, b.report, func(c *cluster.Cluster) error {
		b.c = c
		return b.run(ctx)
	})
	if err != nil {
		return nil, err
	}
	report.Checks = report.Requests
	return report, b.checkDisk(ctx)
}

// sharedDBRun is the state of one seed of TestSharedDatabases.
type sharedDBRun struct {
	world     *engine.World
	c         *cluster.Cluster
	deadline  time.Duration // see readDeadline
	databases []sharedDB
	model     *txnModel
	// Intervals in which the external process has an open transaction (busy), is working on it
	// (active) or has one that spans all databases (joint), and in which the node is down.
	busy, active, joint, down intervals

	mu     sync.Mutex // guards the report
	report *engine.Report
}

// sharedDB is a database to which both the servers and the external process write.
type sharedDB struct {
	ring, port, file string
	path             swift.Path
	table, insert    string // table name and SQL for inserting a row
	kind             string // as spelled in headers
}

// externalRowDBs is the number of databases, counted from the first, to which the external
// process writes rows. In the last database it changes only the schema: a server connection
// that moves from one container to another must not reuse the cached schema.
const externalRowDBs = 2

// sharedDBs returns the databases of the test. The parameters of each insert statement are
// the name, timestamp, size and deleted flag of the row.
func sharedDBs() []sharedDB {
	container := sharedDB{
		ring: "container", port: ":6201", kind: "Container", table: "object",
		path: swift.Path{Account: nodeAccount, Container: nodeContainer},
		insert: `(name, created_at, size, content_type, etag, deleted)
			VALUES (?1, ?2, ?3, 'text/plain', 'd41d8cd98f00b204e9800998ecf8427e', ?4)`,
	}
	account := sharedDB{
		ring: "account", port: ":6202", kind: "Account", table: "container",
		path: swift.Path{Account: nodeAccount},
		insert: `(name, put_timestamp, delete_timestamp, object_count, bytes_used, deleted)
			VALUES (?1, iif(?4, '0', ?2), iif(?4, ?2, '0'), 0, ?3, ?4)`,
	}
	second := container
	second.path.Container = "second"
	return []sharedDB{container, account, second}
}

func (b *sharedDBRun) run(ctx context.Context) error {
	b.databases = sharedDBs()
	b.model = newTxnModel(len(b.databases))
	for i := range b.databases {
		d := &b.databases[i]
		d.file = broker.PathOf(path.Dir(harness.FirstDevicePath), path.Base(harness.FirstDevicePath), d.ring+"s", b.partition(d), b.c.Hasher().Hash(d.path))
		if err := harness.SendToPrimaries(ctx, b.c, http.MethodPut, d.ring, d.path, harness.PolicyHeader(0, swift.TimestampOf(engine.Epoch))); err != nil {
			return err
		}
	}
	if _, err := b.world.AwaitZero(); err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	var clients sync.WaitGroup
	all := make([]*sharedDBClient, sharedDBClients)
	for i := range all {
		all[i] = newSharedDBClient(b, i)
		clients.Go(func() { all[i].work(ctx, working) })
	}
	err := b.runExternal(ctx)
	stop()
	clients.Wait()
	if err == nil {
		err = b.testHeldLocks(ctx)
	}
	if err != nil {
		return err
	}
	time.Sleep(3 * sharedDBPassInterval) // let the container updater and the auditors run
	for _, client := range all {
		for i := range b.databases {
			client.list(ctx, i)
		}
	}
	return errors.Join(ctx.Err(), b.checkLeaks())
}

// checkLeaks checks that the idle servers have released all files and connections.
func (b *sharedDBRun) checkLeaks() error {
	if err := b.c.StopRepair(); err != nil {
		return err
	}
	time.Sleep(harness.LeakTimeout)
	for _, f := range b.c.OpenFiles() {
		b.violate("leak", "%s holds %s open%s", f.Process, f.Path, harness.OpenedBy(f.Stack))
	}
	for _, conn := range b.c.Conns() {
		b.violate("leak", "connection %s → %s is open", conn.DialerProc, conn.Addr)
	}
	return nil
}

func (b *sharedDBRun) partition(d *sharedDB) string {
	return fmt.Sprint(b.c.Ring(d.ring).Partition(b.c.Hasher().Hash(d.path)))
}

func (b *sharedDBRun) mark(what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.report.Marks["beside: "+what]++
}

func (b *sharedDBRun) violate(property, format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := engine.Violation{Check: "beside/" + property, Message: fmt.Sprintf(format, args...), At: b.world.Now()}
	if !slices.ContainsFunc(b.report.Violations, func(old engine.Violation) bool { return old.Check == v.Check }) {
		b.report.Violations = append(b.report.Violations, v)
	}
}

// checkDisk checks the databases after all servers have stopped.
func (b *sharedDBRun) checkDisk(ctx context.Context) error {
	seen, err := harness.ScanCluster(ctx, b.world, b.c) // the scan merges pending updates
	if err != nil {
		return err
	}
	for _, d := range seen.Databases {
		if d.Damage != "" {
			b.violate("damage", "%s", d.Damage)
		}
	}
	for _, v := range check.Usages(seen) {
		b.report.Violations = append(b.report.Violations, harness.AsViolation(v))
	}
	if err := harness.WalkFiles(b.c.Inspect(0), harness.FirstDevicePath+"/quarantined", func(name string) error {
		b.violate("quarantined", "%s", name)
		return nil
	}); err != nil {
		return err
	}
	files := b.c.ExternalProcess(0, "other")
	defer files.Fence()
	p := sqlite.Start(files, func(string) {})
	defer p.End()
	for _, d := range b.databases {
		if err := b.checkIntegrity(p, d.file); err != nil {
			b.violate("unsound", "the %s database fails the integrity check of the external SQLite: %v", d.ring, err)
		}
	}
	return nil
}

func (b *sharedDBRun) checkIntegrity(p *sqlite.Process, file string) error {
	conn, err := p.Connect(file)
	if err != nil {
		return err
	}
	result, err := queryText(conn, "PRAGMA integrity_check")
	if err == nil && result != "ok" {
		err = errors.New(result)
	}
	return errors.Join(err, conn.Close())
}
