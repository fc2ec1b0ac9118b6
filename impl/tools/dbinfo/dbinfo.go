// Package dbinfo implements swift-account-info and swift-container-info, which print the
// metadata of a database. Scripts parse the output, so its wording and indentation match
// Swift's.
//
// As in Swift, reading a database merges its .pending file into it.
package dbinfo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/locations"
)

// Kind is a kind of database.
type Kind string

// Kinds of database.
const (
	Account   Kind = "account"
	Container Kind = "container"
)

func (k Kind) title() string { return strings.ToUpper(string(k[:1])) + string(k[1:]) }

// Run runs the tool for the given kind of database.
func Run(ctx context.Context, h *host.Host, kind Kind, args []string, std tools.Std) int {
	name := "swift-" + string(kind) + "-info"
	u, dir := locations.NewUsage(name, strings.ToUpper(string(kind))+"_DB_FILE")
	drop := u.Flags.Bool("drop-prefixes", false, "omit the common prefixes from metadata names")
	sync := u.Flags.BoolP("sync", "s", false, "also show the sync point tables")
	verbose := new(bool)
	if kind == Container {
		verbose = u.Flags.BoolP("verbose", "v", false, "show every shard range instead of only the counts")
	}
	file, code, done := u.Parse(args, std)
	if done {
		return code
	}
	abs := std.Abs(file)
	if _, err := h.FS.Stat(abs); err != nil || !strings.HasSuffix(file, ".db") {
		fmt.Fprintln(std.Out, "DB file doesn't exist")
		return locations.ExitError
	}
	sw, err := locations.SwiftConf(h.FS, std.Abs(*dir))
	if err != nil {
		return locations.ExitCode(err, name, std)
	}
	r, ringErr := ring.Load(h.FS, path.Join(std.Abs(*dir), string(kind)+".ring.gz"))
	if err := std.BecomeOwner(file); err != nil {
		return locations.ExitCode(err, name, std)
	}
	cfg := store.DefaultConfig()
	cfg.KeepDamaged = true // inspecting a file must not quarantine it
	cfg.LogSize = 0        // nor append to the write-ahead log
	pool := store.NewPool(h, sw.Hasher, cfg, nil)
	t := &tool{kind: kind, swift: sw, out: std.Out, dropPrefixes: *drop, verbose: *verbose, sync: *sync}
	err = t.show(ctx, pool, file, abs)
	if err = errors.Join(err, pool.Close()); err == nil && ringErr == nil { // as in Swift, an unusable ring is not an error
		err = locations.Print(t.out, sw.Hasher, r, locations.Target{DataDir: string(kind) + "s", Path: t.path()})
	}
	if err != nil && !errors.Is(err, locations.ErrReported) {
		fmt.Fprintf(std.Out, "%s info failed: %v\n", kind.title(), err)
		return locations.ExitError
	}
	return locations.ExitCode(err, name, std)
}

// tool holds the state of one invocation.
type tool struct {
	kind                        Kind
	swift                       *config.Swift
	out                         io.Writer
	dropPrefixes, verbose, sync bool
	info                        *broker.ReplicationInfo
}

func (t *tool) linef(format string, args ...any) { fmt.Fprintf(t.out, format+"\n", args...) }

// database is the interface common to account and container databases.
type database interface {
	ReplicationInfo(ctx context.Context) (*broker.ReplicationInfo, error)
	IsDeleted(ctx context.Context) (bool, error)
	SyncUpdates(ctx context.Context, incoming bool) ([]broker.SyncUpdate, error)
}

func (t *tool) show(ctx context.Context, pool *store.Pool, file, abs string) (err error) {
	var db database
	var container *store.Container
	if t.kind == Account {
		db = pool.AccountFile(abs)
	} else {
		container = pool.ContainerFile(abs)
		db = container
	}
	if t.info, err = db.ReplicationInfo(ctx); err != nil {
		if strings.Contains(err.Error(), "no such table") {
			t.linef("Does not appear to be a DB of type \"%s\": %s", t.kind, displayPath(file))
			return locations.ErrReported
		}
		return err
	}
	deleted, err := db.IsDeleted(ctx)
	if err != nil {
		return err
	}
	objects := t.info.Count
	if t.kind == Account {
		if objects, err = accountObjects(t.info); err != nil {
			return err
		}
	}
	t.printIdentity(deleted)
	t.printStats(objects)
	if err := t.printMetadata(); err != nil {
		return err
	}
	if container != nil {
		if err := t.printSharding(ctx, container); err != nil {
			return err
		}
	}
	if !t.sync {
		return nil
	}
	return errors.Join(t.printSyncs(ctx, db, true), t.printSyncs(ctx, db, false))
}

func accountObjects(i *broker.ReplicationInfo) (int64, error) {
	if i.AccountReplication == nil {
		return 0, swift.E("dbinfo", "", swift.Corrupt, errors.New("the database has no account statistics"))
	}
	return i.ObjectCount, nil
}

// displayPath returns the file name as given, with "./" prepended if it is relative.
func displayPath(file string) string {
	if strings.HasPrefix(file, "/") || strings.HasPrefix(file, "./") {
		return file
	}
	return "./" + file
}

func (t *tool) path() swift.Path {
	p := swift.Path{Account: t.info.Account}
	if t.info.ContainerReplication != nil {
		p.Container = t.info.Container
	}
	return p
}

func (t *tool) printIdentity(deleted bool) {
	t.linef("Path: %s", t.path())
	t.linef("  Account: %s", t.info.Account)
	if t.kind == Container {
		t.linef("  Container: %s", t.info.Container)
	}
	t.linef("  Deleted: %s", pythonBool(deleted))
	t.linef("  %s Hash: %s", t.kind.title(), t.swift.Hasher.Hash(t.path()))
}

func pythonBool(b bool) string {
	if b {
		return "True"
	}
	return "False"
}

func (t *tool) printStats(objects int64) {
	i := t.info
	t.linef("Metadata:")
	t.printTime("  Created at", i.CreatedAt)
	t.printTime("  Put Timestamp", i.PutTimestamp)
	t.printTime("  Delete Timestamp", i.DeleteTimestamp)
	t.printTime("  Status Timestamp", i.StatusChangedAt)
	if t.kind == Account {
		t.linef("  Container Count: %d", i.Count)
	}
	t.linef("  Object Count: %d", objects)
	t.linef("  Bytes Used: %d", i.BytesUsed)
	if c := i.ContainerReplication; c != nil {
		policy := "Unknown"
		if p := t.swift.Policies.ByIndex(c.Policy); p != nil {
			policy = p.Name
		}
		t.linef("  Storage Policy: %s (%d)", policy, c.Policy)
		t.printTime("  Reported Put Timestamp", c.ReportedPutTimestamp)
		t.printTime("  Reported Delete Timestamp", c.ReportedDeleteTimestamp)
		t.linef("  Reported Object Count: %d", c.ReportedObjectCount)
		t.linef("  Reported Bytes Used: %d", c.ReportedBytesUsed)
	}
	t.linef("  Chexor: %s", i.Hash)
	t.linef("  UUID: %s", i.ID)
	if c := i.ContainerReplication; c != nil {
		t.linef("  X-Container-Sync-Point1: %d", c.SyncPoint1)
		t.linef("  X-Container-Sync-Point2: %d", c.SyncPoint2)
	}
}

// printTime prints a timestamp as a date and in its stored form.
func (t *tool) printTime(label, stored string) {
	t.linef("%s: %s (%s)", label, isoDate(stored), stored)
}

func isoDate(stored string) string {
	ts, err := swift.ParseTimestamp(stored)
	if err != nil {
		return "?"
	}
	return ts.ISO()
}
