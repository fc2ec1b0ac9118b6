package ring

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

// fakeFS is an in-memory directory that records operations and can fail them.
type fakeFS struct {
	host.FS
	mu     sync.Mutex
	files  map[string]*fakeInode
	ops    []string
	failAt int // 1 is the first operation; 0 never
	slow   time.Duration
}

type fakeInode struct {
	data  []byte
	mtime time.Time
}

var errInjected = errors.New("injected failure")

func newFakeFS() *fakeFS { return &fakeFS{files: map[string]*fakeInode{}} }

func (s *fakeFS) step(op, name string) error {
	s.ops = append(s.ops, op)
	if len(s.ops) == s.failAt {
		return fmt.Errorf("%s %s: %w", op, name, errInjected)
	}
	return nil
}

func (s *fakeFS) count(op string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(strings.Join(s.ops, " "), op)
}

func (s *fakeFS) put(name string, data []byte, mtime time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[name] = &fakeInode{data, mtime}
}

func (s *fakeFS) Stat(name string) (fs.FileInfo, error) {
	if s.slow > 0 {
		time.Sleep(s.slow)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.step("stat", name); err != nil {
		return nil, err
	}
	v := s.files[name]
	if v == nil {
		return nil, fs.ErrNotExist
	}
	return v, nil
}

func (v *fakeInode) Name() string       { return "" }
func (v *fakeInode) Size() int64        { return int64(len(v.data)) }
func (v *fakeInode) Mode() fs.FileMode  { return 0o644 }
func (v *fakeInode) ModTime() time.Time { return v.mtime }
func (v *fakeInode) IsDir() bool        { return false }
func (v *fakeInode) Sys() any           { return nil }

func (s *fakeFS) OpenFile(name string, flag int, _ fs.FileMode) (host.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.step("open", name); err != nil {
		return nil, err
	}
	if flag&host.Create != 0 {
		s.files[name] = &fakeInode{}
	}
	v := s.files[name]
	if v == nil {
		return nil, fs.ErrNotExist
	}
	return &fakeFile{owner: s, v: v, rd: bytes.NewReader(v.data)}, nil
}

func (s *fakeFS) Rename(from, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.step("rename", to); err != nil {
		return err
	}
	s.files[to] = s.files[from]
	delete(s.files, from)
	return nil
}

func (s *fakeFS) Remove(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.files, name)
	return nil
}

func (s *fakeFS) SyncDir(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.step("syncdir", name)
}

type fakeFile struct {
	host.File
	owner *fakeFS
	v     *fakeInode
	rd    *bytes.Reader
}

func (p *fakeFile) Read(b []byte) (int, error) { return p.rd.Read(b) }

func (p *fakeFile) Write(b []byte) (int, error) {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	p.v.data = append(p.v.data, b...)
	return len(b), p.owner.step("write", "")
}

func (p *fakeFile) Sync() error {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	return p.owner.step("sync", "")
}

func (p *fakeFile) Close() error {
	p.owner.mu.Lock()
	defer p.owner.mu.Unlock()
	return p.owner.step("close", "")
}

func TestSaveOrder(t *testing.T) {
	s := newFakeFS()
	if err := readGolden(t, "one-zone").Save(s, "/etc/swift/object.ring.gz"); err != nil {
		t.Fatal(err)
	}
	ops := strings.Join(s.ops, " ")
	if !strings.HasPrefix(ops, "open write") || !strings.HasSuffix(ops, "write sync close rename syncdir") {
		t.Errorf("operations were %s", ops)
	}
	if len(s.files) != 1 || s.files["/etc/swift/object.ring.gz"] == nil {
		t.Errorf("left %d files", len(s.files))
	}
}

// TestSaveFailures fails each operation of Save in turn. The old or the new file must be
// intact, with no temporary file left.
func TestSaveFailures(t *testing.T) {
	const name = "/etc/swift/object.ring.gz"
	old, next := encode(t, readGolden(t, "one-zone")), readGolden(t, "fractional")
	for failAt := 1; ; failAt++ {
		s := newFakeFS()
		s.put(name, old, time.Time{})
		s.failAt = failAt
		err := next.Save(s, name)
		got := s.files[name].data
		read, readErr := Read(bytes.NewReader(got))
		if !bytes.Equal(got, old) && (readErr != nil || !read.Equal(next)) {
			t.Errorf("failure %d left a torn file", failAt)
		}
		if len(s.files) != 1 {
			t.Errorf("failure %d left %d files", failAt, len(s.files))
		}
		if err == nil {
			if failAt < 5 {
				t.Errorf("only %d operations failed Save", failAt)
			}
			return
		}
		if !errors.Is(err, errInjected) {
			t.Errorf("failure %d: %v", failAt, err)
		}
	}
}

func TestStoreReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeFS()
		const name = "/etc/swift/object-1.ring.gz"
		store := NewStore(s, "/etc/swift")
		var reports []error
		store.Report = func(_ string, err error) { reports = append(reports, err) }

		if _, err := store.Ring("object-1"); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("an absent ring: %v", err)
		}
		day := time.Unix(1e9, 0)
		s.put(name, encode(t, readGolden(t, "one-zone")), day)
		expect := func(partitions int, what string) {
			t.Helper()
			r, err := store.Ring("object-1")
			if err != nil || r.Partitions() != partitions {
				t.Fatalf("%s: %v", what, err)
			}
		}
		expect(64, "first reading")
		s.put(name, encode(t, readGolden(t, "three-zones")), day.Add(time.Second))
		time.Sleep(14 * time.Second)
		expect(64, "before the reload interval")
		stats, opens := s.count("stat"), s.count("open")
		time.Sleep(time.Second)
		expect(256, "replaced")
		expect(256, "cached")
		time.Sleep(15 * time.Second)
		expect(256, "unchanged")
		if l, o := s.count("stat")-stats, s.count("open")-opens; l != 2 || o != 1 {
			t.Errorf("%d stats and %d opens, want 2 and 1", l, o)
		}
		s.put(name, []byte("garbage"), day.Add(2*time.Second))
		time.Sleep(15 * time.Second)
		expect(256, "a broken replacement leaves the ring in use")
		s.put(name, encode(t, readGolden(t, "fractional")), day.Add(3*time.Second))
		time.Sleep(15 * time.Second)
		expect(128, "repaired")
		if len(reports) != 3 || reports[0] != nil || reports[1] == nil || reports[2] != nil {
			t.Errorf("reports: %v", reports)
		}
	})
}

// TestStoreSlowDisk runs many callers while the disk stalls. They use a recently checked ring
// without waiting, and the file is read only once.
func TestStoreSlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeFS()
		s.put("/r/object.ring.gz", encode(t, readGolden(t, "one-zone")), time.Unix(1, 0))
		s.slow = time.Minute
		store := NewStore(s, "/r")
		call := func(wait time.Duration) (slow int) {
			var wg sync.WaitGroup
			var mu sync.Mutex
			for range 20 {
				wg.Go(func() {
					watch := host.StartStopwatch()
					if r, err := store.Ring("object"); err != nil || r.Partitions() != 64 {
						t.Errorf("ring %v, %v", r, err)
					}
					if watch.Elapsed() >= wait {
						mu.Lock()
						slow++
						mu.Unlock()
					}
				})
			}
			wg.Wait()
			return slow
		}
		if n := call(time.Minute); n != 20 {
			t.Errorf("%d callers waited for the first load, want all", n)
		}
		time.Sleep(ReloadInterval)
		if n := call(time.Second); n != 1 {
			t.Errorf("%d callers waited for the check of a cached ring, want 1", n)
		}
		if s.count("open") != 1 {
			t.Errorf("the file was read %d times", s.count("open"))
		}
	})
}

// TestStoreAfterIdleTime replaces a ring while nothing uses it. Callers that arrive during the
// reload wait for the new ring, but only until maxReloadWait after the reload has begun.
func TestStoreAfterIdleTime(t *testing.T) {
	for name, c := range map[string]struct {
		slow, arrival, wait time.Duration
		partitions          int
	}{
		"slow disk":              {3 * time.Second, time.Second, 2 * time.Second, 256},
		"hung disk":              {time.Hour, time.Second, maxReloadWait - time.Second, 64},
		"hung disk, late caller": {time.Hour, time.Minute, 0, 64},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeFS()
			s.put("/r/object.ring.gz", encode(t, readGolden(t, "one-zone")), time.Unix(1, 0))
			store := NewStore(s, "/r")
			if _, err := store.Ring("object"); err != nil {
				t.Fatal(err)
			}
			s.put("/r/object.ring.gz", encode(t, readGolden(t, "three-zones")), time.Unix(2, 0))
			s.slow = c.slow
			time.Sleep(time.Hour)
			var wg sync.WaitGroup
			wg.Go(func() { _, _ = store.Ring("object") })
			time.Sleep(c.arrival)
			for range 3 {
				wg.Go(func() {
					watch := host.StartStopwatch()
					if r, err := store.Ring("object"); err != nil {
						t.Errorf("%s: %v", name, err)
					} else if r.Partitions() != c.partitions || watch.Elapsed() != c.wait {
						t.Errorf("%s: %d partitions after %v, want %d after %v", name, r.Partitions(), watch.Elapsed(), c.partitions, c.wait)
					}
				})
			}
			wg.Wait()
		})
	}
}

// TestStoreChecks replaces a ring with one that fails Check. The failure is reported at every
// reload and the previous ring stays in use. On the first load it is an error.
func TestStoreChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeFS()
		const name = "/etc/swift/object-1.ring.gz"
		errReplicas := errors.New("must have exactly 3 replicas")
		newChecked := func(reports *[]error) *Store {
			store := NewStore(s, "/etc/swift")
			store.Report = func(_ string, err error) { *reports = append(*reports, err) }
			store.Check = func(name string, r *Ring) error {
				if name == "object-1" && r.ReplicaCount() != 3 {
					return errReplicas
				}
				return nil
			}
			return store
		}
		good, bad := readGolden(t, "three-zones"), readGolden(t, "fractional")
		var reports, none []error
		store := newChecked(&reports)
		s.put(name, encode(t, good), time.Unix(1, 0))
		if _, err := store.Ring("object-1"); err != nil {
			t.Fatal(err)
		}
		s.put(name, encode(t, bad), time.Unix(2, 0))
		for attempt := 1; attempt <= 2; attempt++ {
			time.Sleep(ReloadInterval)
			r, err := store.Ring("object-1")
			if err != nil || !r.Equal(good) || len(reports) != attempt || !errors.Is(reports[attempt-1], errReplicas) {
				t.Fatalf("reload %d: error %v, %d reports", attempt, err, len(reports))
			}
		}
		if _, err := newChecked(&none).Ring("object-1"); !errors.Is(err, errReplicas) || !swift.Is(err, swift.Invalid) {
			t.Errorf("the first load accepted an invalid ring: %v", err)
		}
		s.put(name, encode(t, good.WithInfo(Info{Version: 9})), time.Unix(3, 0))
		time.Sleep(ReloadInterval)
		if r, err := store.Ring("object-1"); err != nil || r.Info().Version != 9 {
			t.Errorf("a valid replacement is not used: %v", err)
		}
	})
}
