package scan

import (
	"context"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/secretusage"
	"apus/impl/swift"
	"apus/sim/disk"
)

type counts = map[string]secretusage.Counts

func TestEveryCopyIsCountedAndRewrapped(t *testing.T) {
	n := newNode(t, disk.Config{}, "object", "container")
	n.put(onlyOld, "objects", "old", stamp+".data", strings.Repeat("long", 50_000))
	n.put(onlyOld, "objects", "old", "1700000001.00000.meta", "")
	n.put(onlyOld, "objects", "postéd", stamp+".data", "body")
	n.put(onlyNew, "objects", "postéd", "1700000001.00000.meta", "")
	n.put(onlyNew, "objects", "new", stamp+".data", "body")
	n.put(onlyOld, "objects-7", "fragments", stamp+"#1#d.data", "durable")
	n.put(onlyOld, "objects-7", "fragments", "1700000001.00000#1.data", "never confirmed")
	n.write("objects/0/abc/link/"+stamp+".data", "", values{"name": named("link").String(), "Content-Length": "0", atrest.ListingEtagHeader: listed(onlyOld, "link")})
	n.write("objects/0/abc/plain/"+stamp+".data", "x", values{"name": named("plain").String(), "Content-Length": "1"})
	n.write("objects/0/abc/record/"+stamp+".data", "{}", values{"name": "/.s3_multipart/uploads-0/record", "Content-Length": "2"})
	n.write("objects/0/abc/deleted/"+stamp+".ts", "", nil)
	n.write("objects/0/hashes.pkl", "", nil)
	n.put(onlyOld, "quarantined/objects", "bad", stamp+".data", "body")
	n.async(onlyOld, "queued")
	n.container("0", row(onlyOld, "o", 0), row(onlyOld, "o", 1), row(onlyNew, "p", 0),
		broker.Object{Name: "plain", CreatedAt: stamp, ETag: md5Of("")}, broker.DeletedObject("gone", swift.NewTimestamp(1, 0), 0))
	sharding := n.container("1", row(onlyOld, "o", 0))
	n.view(both) // merges the pending rows
	n.write(strings.TrimPrefix(strings.TrimSuffix(sharding, ".db"), dev)+"_"+stamp+".db", n.read(sharding), nil)
	n.clock.now = n.clock.now.Add(time.Hour)
	want, raw, replica := n.view(both), n.view(nil), n.fork()
	require.NotEqual(t, want, n.view(onlyNew))

	var left []string
	total := n.must(Options{Left: func(secret, _, name string) { left = append(left, secret+name) }})
	require.Equal(t, secretusage.Tally{Unencrypted: 1, Quarantined: 1, Secrets: counts{
		oldID: {DataFiles: 5, MetaFiles: 1, Rows: 4, Pending: 1}, newID: {DataFiles: 1, MetaFiles: 1, Rows: 1},
	}}, total)
	require.Len(t, left, 14)
	require.Contains(t, left, "new/a/cé/p")
	require.Equal(t, raw, n.view(nil), "a scan changes nothing")

	total = n.must(rewrapping())
	require.Equal(t, counts{newID: {DataFiles: 6, MetaFiles: 2, Rows: 5, Pending: 1}}, total.Secrets)
	require.EqualValues(t, 11, total.Rewrapped)
	require.Equal(t, want, n.view(onlyNew))
	require.Contains(t, n.record(secretusage.Object).History[1].Found, oldID)

	replica.must(rewrapping())
	require.Equal(t, n.view(nil), replica.view(nil), "replicas end up identical")
	require.Zero(t, n.must(rewrapping()).Rewrapped)
	require.Equal(t, []string{newID}, n.record(secretusage.Object).History[2].Found)
}

// Copies that cannot be rewrapped where they are keep the count above zero.
func TestCopiesInTransitAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, disk.Config{}, "object", "container")
		n.put(onlyNew, "objects", "new", stamp+".data", "body")
		n.put(onlyOld, "objects-1", "uploading", stamp+"#1.data", "body")
		hidden, orphan := n.container("0", row(onlyOld, "hidden", 0)), n.container("1")
		n.view(both)
		require.NoError(t, n.fs.Rename(hidden, hidden+".leaving"))
		p := n.pool(n.fs)
		require.NoError(t, p.ContainerFile(orphan).PutObject(t.Context(), row(onlyOld, "orphan", 0)))
		require.NoError(t, p.Close())
		require.NoError(t, n.fs.Remove(orphan))

		// Servers that have acknowledged writes, and not checkpointed their logs.
		live := n.container("2")
		p = n.pool(n.fs)
		defer p.Close()
		require.NoError(t, p.ContainerFile(live).PutObject(t.Context(), row(onlyOld, "logged", 0)))
		m := diskfile.New(n.hostOn(n.fs), swift.Hasher{}, diskfile.DefaultConfig(), new(event.Sink))
		defer m.Close()
		d, err := m.Device("d1")
		require.NoError(t, err)
		md, body := stored(onlyOld, "logged", "body")
		w, err := d.Object(policy.Default().Default(), 0, named("logged")).Create(4)
		require.NoError(t, err)
		_, _ = w.Write([]byte(body))
		require.NoError(t, w.Commit(swift.NewTimestamp(1, 0), diskfile.Metadata(md)))
		w.Close()

		require.Equal(t, secretusage.Counts{DataFiles: 1, Rows: 1, Pending: 3}, n.must(rewrapping()).Secrets[oldID])

		cut := n.withDisk(n.disk().Snapshot(disk.DropUnsynced))
		require.Equal(t, secretusage.Counts{DataFiles: 2, Rows: 2, Pending: 1}, cut.must(Options{}).Secrets[oldID], "replay restores the old form")
	})
}

func TestSecretsAreVerified(t *testing.T) {
	fingerprint := func(s *atrest.Secrets, id string) string { f, _ := Fingerprint(s, id); return f }
	object := func(s *atrest.Secrets, name string) func(*node) {
		return func(n *node) { n.put(s, "objects", name, stamp+".data", "body") }
	}
	oldObject, newObject := object(onlyOld, "a"), object(onlyNew, "z")
	oldMeta := func(n *node) { n.put(onlyOld, "objects", "a", stamp+".meta", "") }
	rows := func(n *node) { n.container("0", row(onlyOld, "a", 0), row(onlyNew, "z", 0)) }
	powerIncrease := func(n *node) {
		r, err := ring.NewStore(n.fs, "/etc/swift").Ring("object")
		require.NoError(t, err)
		require.NoError(t, r.WithInfo(ring.Info{NextPartPower: 2}).Save(n.fs, "/etc/swift/object.ring.gz"))
	}
	wrongNew, wrongOld := secretsOf(newID, "x", oldID, "o"), secretsOf(newID, "n", oldID, "x")
	type data = []func(*node)
	for name, c := range map[string]struct {
		data   data
		rewrap Rewrap
		want   string
	}{
		"by objects":           {data{oldObject, newObject}, Rewrap{Secrets: both}, ""},
		"by rows":              {data{oldMeta, rows}, Rewrap{Secrets: both}, ""},
		"by fingerprints":      {data{oldMeta}, Rewrap{Secrets: both, Fingerprints: []string{fingerprint(onlyOld, oldID), fingerprint(onlyNew, newID)}}, ""},
		"nothing to do":        {nil, Rewrap{Secrets: both}, ""},
		"wrong new":            {data{oldObject, newObject}, Rewrap{Secrets: wrongNew}, `root secret "new" does not decrypt "/a/cé/z"`},
		"wrong new, rows":      {data{rows}, Rewrap{Secrets: wrongNew}, `root secret "new" does not decrypt`},
		"wrong old":            {data{oldObject, newObject}, Rewrap{Secrets: wrongOld}, "default root secret does not decrypt"},
		"wrong old, rows":      {data{oldMeta, rows}, Rewrap{Secrets: wrongOld}, "default root secret does not decrypt"},
		"no proof of new":      {data{oldObject}, Rewrap{Secrets: both}, `can verify root secret "new"`},
		"no proof of old":      {data{oldMeta, newObject}, Rewrap{Secrets: both}, "can verify the default root secret"},
		"wrong fingerprint":    {data{oldObject}, Rewrap{Secrets: wrongNew, Fingerprints: []string{fingerprint(both, newID)}}, "has the fingerprint"},
		"swapped IDs":          {data{oldObject}, Rewrap{Secrets: secretsOf(newID, "o", oldID, "n"), Fingerprints: []string{fingerprint(both, newID)}}, "has the fingerprint"},
		"old is active":        {data{oldObject}, Rewrap{Secrets: onlyOld}, "is the active one"},
		"old is missing":       {data{oldObject}, Rewrap{Secrets: onlyNew}, "is not configured"},
		"part power increased": {data{oldObject, newObject, powerIncrease}, Rewrap{Secrets: both}, "partition power"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, disk.Config{}, "object", "container")
			for _, add := range c.data {
				add(n)
			}
			want, raw := n.view(both), n.view(nil)
			_, err := n.run(Options{Rewrap: &c.rewrap})
			if c.want != "" {
				require.ErrorContains(t, err, c.want)
				require.Equal(t, raw, n.view(nil))
				return
			}
			require.NoError(t, err)
			require.Equal(t, want, n.view(onlyNew))
		})
	}
}

func TestOldSecretStaysVerified(t *testing.T) {
	n := newNode(t, disk.Config{}, "object")
	n.put(onlyOld, "objects", "a", stamp+".data", "body")
	n.put(onlyNew, "objects", "z", stamp+".data", "body")
	n.must(rewrapping())
	n.put(onlyOld, "objects", "a", "1700000001.00000.meta", "")
	require.EqualValues(t, 1, n.must(rewrapping()).Rewrapped)
}

// What cannot be rewrapped safely is left alone and reported, and the rest is rewrapped.
func TestBadCopiesAreReported(t *testing.T) {
	stranger := secretsOf(oldID, "x")
	for name, c := range map[string]struct {
		add  func(*node)
		want string
	}{
		"rotten body": {func(n *node) {
			require.NoError(t, n.disk().Corrupt(strings.TrimPrefix(n.put(onlyOld, "objects", "x", stamp+".data", "body"), dev), 1))
		}, "object-auditor will quarantine"},
		"no metadata": {func(n *node) { n.write("objects/0/abc/x/"+stamp+".data", "x", nil) }, "attribute is missing"},
		"bad crypto-meta": {func(n *node) {
			n.write("objects/0/abc/x/"+stamp+".meta", "", values{"name": "/a/c/x", atrest.UserMetaHeader: "{"})
		}, "malformed"},
		"stranger's object": {func(n *node) { n.put(stranger, "objects", "x", stamp+".data", "body") }, "differs"},
		"stranger's POST":   {func(n *node) { n.put(stranger, "objects", strings.Repeat("x", 250), stamp+".meta", "") }, "differs"},
		"stranger's row":    {func(n *node) { n.container("0", row(stranger, "x", 0)) }, "differs"},
		"bad async pending": {func(n *node) { n.write("async_pending-1/abc/x", "garbage", nil) }, "async_pending-1/abc/x"},
		"damaged database":  {func(n *node) { n.write("containers/0/abc/x/x.db", strings.Repeat("garbage", 1000), nil) }, "x.db"},
		"unlistable suffix": {func(n *node) {
			n.write("objects/1/abc/x", "", nil)
			n.disk().SetRule("r", disk.Rule{Path: "/objects/1/abc", Err: host.ErrIO})
		}, "objects/1/abc"},
		"no room for a copy": {func(n *node) {
			n.put(onlyOld, "objects", "x", stamp+".data", strings.Repeat("x", 600_000))
			n.disk().SetSize(1 << 20)
		}, "fallocate_reserve"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, disk.Config{}, "object", "container")
			n.put(onlyOld, "objects", "a", stamp+".data", "body")
			n.put(onlyNew, "objects", "b", stamp+".data", "body")
			c.add(n)
			total, err := n.run(rewrapping())
			require.NoError(t, err)
			require.EqualValues(t, 1, total.Rewrapped)
			require.Len(t, total.Messages, 1)
			require.Contains(t, total.Messages[0], c.want)
			require.Len(t, append(n.record(secretusage.Object).History, n.record(secretusage.Container).History...), 1, "a pass with errors proves nothing")
		})
	}
}

// A power cut can leave a file without metadata, and an I/O error can keep the next write from removing it.
func TestDamagedObsoleteFileIsIgnored(t *testing.T) {
	n := newNode(t, disk.Config{}, "object")
	n.put(onlyNew, "objects", "b", stamp+".data", "body")
	current := strings.TrimPrefix(n.put(onlyOld, "objects", "a", stamp+".data", "body"), dev+"/")
	n.write(strings.Replace(current, stamp, "0000000001.00000", 1), "", nil)
	total, err := n.run(rewrapping())
	require.NoError(t, err)
	require.EqualValues(t, 1, total.Rewrapped)
	require.Empty(t, total.Messages)
}

// A longer key ID can push the metadata out of the extended attributes, and a shorter one lets it back in.
func TestMetadataOverflow(t *testing.T) {
	long := strings.Repeat("n", 600)
	n := newNode(t, disk.Config{XattrLimit: 2500}, "object")
	file := n.put(onlyOld, "objects", "a", stamp+".data", "body")
	want := n.view(both)
	rewrap := func(from string, s *atrest.Secrets) Options {
		a, _ := Fingerprint(s, from)
		b, _ := Fingerprint(s, s.Active())
		return Options{Rewrap: &Rewrap{From: from, Secrets: s, Fingerprints: []string{a, b}}}
	}
	grow := rewrap(oldID, secretsOf(long, "l", oldID, "o"))
	var blocked []string
	grow.Rewrap.TooLarge = func(file, _ string) { blocked = append(blocked, file) }
	total, _ := n.run(grow)
	require.EqualValues(t, 1, total.Errors)
	require.Equal(t, []string{file}, blocked)
	require.Equal(t, want, n.view(onlyOld))

	grow.Rewrap.AllowOverflow = true
	refusing, conf := n.fork(), "/etc/swift/object-server.conf"
	require.NoError(t, host.ReplaceFile(refusing.fs, conf, []byte(strings.Replace(n.read(conf), "[DEFAULT]", "[DEFAULT]\nallow_metadata_overflow = false", 1))))
	_, _ = refusing.run(grow)
	require.Equal(t, []string{file, file}, blocked)

	n.must(grow)
	require.Greater(t, len(n.read(file)), 4)
	require.Equal(t, want, n.view(secretsOf(long, "l")))
	n.must(rewrap(long, secretsOf(newID, "n", long, "l")))
	require.Len(t, n.read(file), 4)
	require.Equal(t, want, n.view(onlyNew))
}

func smallNode(t *testing.T, kind string) *node {
	n := newNode(t, disk.Config{}, kind)
	if kind == "container" {
		n.container("0", row(onlyNew, "a", 0), row(onlyOld, "b", 0), row(onlyOld, "c", 0))
		n.view(both)
		return n
	}
	n.put(onlyNew, "objects", "a", stamp+".data", "body")
	n.put(onlyOld, "objects", "b", stamp+".data", "body")
	n.put(onlyOld, "objects", "b", "1700000001.00000.meta", "")
	n.async(onlyOld, "c")
	return n
}

// requireRecovers checks a node whose rewrap was cut short.
func (n *node) requireRecovers(want, raw map[string]string, when string) {
	require.Equal(n.t, want, n.view(both), when)
	r := n.record(secretusage.Server(n.kinds[0]))
	if changed := !maps.Equal(raw, n.view(nil)); r.Current != nil && changed {
		require.Contains(n.t, r.Current.Found, oldID, when)
	} else if changed || len(r.History) > 0 {
		require.Contains(n.t, r.Seen, oldID, when)
	}
	total, err := n.run(rewrapping())
	require.NoError(n.t, err, when)
	if total.Errors > 0 { // those of the resumed pass, or a failed writeback that the next sync reports
		require.True(n.t, r.Current != nil && r.Current.Tally.Errors > 0 || strings.Contains(total.Messages[0], "syncall"), "%s: %v", when, total.Messages)
		n.must(rewrapping())
	}
	require.Equal(n.t, want, n.view(onlyNew), when)
}

func TestPowerCutAtEveryOperation(t *testing.T) {
	for _, kind := range []string{"object", "container"} {
		n := smallNode(t, kind)
		want, raw := n.view(both), n.view(nil)
		var cuts []*disk.Disk
		n.disk().OnOp(func(op disk.Op, cut func(disk.CutMode) *disk.Disk) {
			if kind == "object" || strings.HasPrefix(op.Path, "/containers") {
				cuts = append(cuts, cut(disk.RandomSubset))
			}
		})
		n.must(rewrapping())
		n.disk().OnOp(nil)
		for i, d := range cuts {
			n.withDisk(d).requireRecovers(want, raw, fmt.Sprint(kind, " cut ", i))
		}
		require.Equal(t, want, n.withDisk(n.disk().Snapshot(disk.DropUnsynced)).view(onlyNew), "a finished rewrap is durable")
	}
}

func TestFailEveryOperation(t *testing.T) {
	// Both kinds of pass keep their record in the same way.
	for kind, rule := range map[string]disk.Rule{"object": {}, "container": {Ops: disk.OpPersistent | disk.OpReadDir, Path: "/containers**"}} {
		start := smallNode(t, kind)
		want, raw := start.view(both), start.view(nil)
		for i := 0; ; i++ {
			n, when := start.fork(), fmt.Sprint(kind, " operation ", i)
			rule.Skip, rule.Count, rule.Err = i, 1, host.ErrIO
			n.disk().SetRule("fault", rule)
			total, err := n.run(rewrapping())
			if n.disk().Fired()["fault"] == 0 {
				require.Greater(t, i, 10)
				break
			}
			if err == nil && total.Errors == 0 {
				require.Equal(t, want, n.view(onlyNew), "%s: a failure went unreported", when)
			}
			n.requireRecovers(want, raw, when)
		}
	}
}

// Another process acts before each step of a rewrap.
func TestConcurrentChanges(t *testing.T) {
	start := newNode(t, disk.Config{}, "object")
	start.put(onlyNew, "objects", "a", stamp+".data", "body")
	file, update := start.put(onlyOld, "objects", "b", stamp+"#1.data", "body"), start.async(onlyOld, "c")
	start.clock.now = start.clock.now.Add(time.Hour)
	for name, change := range map[string]func(*node) error{
		"removed":     func(n *node) error { return n.fs.Remove(file) },
		"delivered":   func(n *node) error { return n.fs.Remove(update) },
		"quarantined": func(n *node) error { return n.fs.Rename(path.Dir(file), dev+"/quarantined") },
		"confirmed":   func(n *node) error { return n.fs.Rename(file, strings.Replace(file, "#1", "#1#d", 1)) },
		"replaced": func(n *node) error {
			err := n.fs.Remove(file)
			n.put(onlyNew, "objects", "b", path.Base(file), "another body")
			return err
		},
	} {
		for i := 1; ; i++ {
			n := start.fork()
			var want map[string]string
			fsys := &disk.Before{FS: n.machine.Process("scan"), N: i, Do: func() {
				require.NoError(t, change(n))
				want = n.view(both)
			}}
			total, err := n.runOn(t.Context(), fsys, rewrapping())
			if !fsys.Happened() {
				break
			}
			require.NoError(t, err)
			require.Empty(t, total.Messages)
			require.Equal(t, want, n.view(onlyNew), "%s before call %d", name, i)
		}
	}
}

func TestUnmountedDeviceIsNotClean(t *testing.T) {
	start := smallNode(t, "object")
	for i := 1; ; i++ {
		n := start.fork()
		fsys := &disk.Before{FS: n.machine.Process("scan"), N: i, Do: func() { n.machine.DropOut(dev, disk.KeepAll) }}
		total, _ := n.runOn(t.Context(), fsys, Options{})
		if !fsys.Happened() {
			break
		}
		require.True(t, total.Errors > 0 || total.Secrets[oldID].Total() == 3, "call %d: %v", i, total)
	}
	start.machine.Unmount(dev)
	total, _ := start.run(Options{})
	require.Contains(t, fmt.Sprint(total.Messages), "is not mounted")
}

// A pass that is interrupted again and again finishes, visits everything once, and keeps to its rates.
func TestResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, names = 30, 2 * rowsPerTransaction
		n := newNode(t, disk.Config{}, "object")
		for i := range files {
			n.put(map[bool]*atrest.Secrets{true: onlyNew, false: onlyOld}[i == 0], "objects", fmt.Sprint("o", i), stamp+".data", "body")
		}
		rows := []broker.Object{row(onlyNew, "a", 0)}
		for i := range names { // a page ends between two rows of one name
			rows = append(rows, row(onlyOld, fmt.Sprint("o", i/2), i%2))
		}
		n.container("0", rows...)
		for kind, want := range map[string]secretusage.Counts{"object": {DataFiles: files}, "container": {Rows: names + 1}} {
			n.kinds = []string{kind}
			o := rewrapping()
			o.FilesPerSecond, o.RowsPerSecond = 1, rowsPerTransaction/5
			for attempt := 1; ; attempt++ {
				require.Less(t, attempt, 10)
				ctx, cancel := context.WithTimeout(t.Context(), 8500*time.Millisecond)
				total, err := n.runOn(ctx, n.machine.Process("scan"), o)
				cancel()
				if err == nil {
					require.Greater(t, attempt, 1)
					require.Equal(t, counts{newID: want}, total.Secrets)
					break
				}
				require.ErrorIs(t, err, context.DeadlineExceeded)
			}
			require.Equal(t, counts{newID: want}, n.must(Options{}).Secrets)
		}
	})
}

func TestOnePassAtATime(t *testing.T) {
	n := smallNode(t, "object")
	var second secretusage.Tally
	n.must(Options{Left: func(_, _, _ string) { second, _ = n.run(Options{}) }})
	require.Contains(t, fmt.Sprint(second.Messages), "another process is scanning")
}

// A node with an outdated keymaster.conf may move data to the very secret that is being retired.
func TestRewrapRecordsTheSecretThatItWrites(t *testing.T) {
	n := newNode(t, disk.Config{}, "object")
	n.put(onlyOld, "objects", "old", stamp+".data", "body")
	fingerprint, err := Fingerprint(both, newID)
	require.NoError(t, err)
	o := rewrapping()
	o.Rewrap.Fingerprints = []string{fingerprint}
	n.must(o)
	require.Equal(t, []string{oldID, newID}, n.record(secretusage.Object).History[0].Found)
}
