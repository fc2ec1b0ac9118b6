package diskfile_test

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

// offers returns the offers in the named objects' suffixes, by object name.
func offers(t *testing.T, w *world, names []string) map[string]diskfile.Offer {
	t.Helper()
	var suffixes []string
	known := map[swift.Hash]string{}
	for _, n := range names {
		hash := w.hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: n})
		known[hash] = n
		suffixes = append(suffixes, hash.Suffix())
	}
	got := map[string]diskfile.Offer{}
	list := w.device(t).Offers(pol, part, append(suffixes, "xyz", "../", "fff"))
	for {
		o, ok, err := list.Next()
		must(t, err)
		if !ok {
			return got
		}
		got[known[o.Hash]] = o
	}
}

func TestOffers(t *testing.T) {
	worlds(t, func(t *testing.T, w *world) {
		d := w.device(t)
		at := func(name string) *diskfile.Object {
			return d.Object(pol, part, swift.Path{Account: "AUTH_a", Container: "c", Object: name})
		}
		long := int64(-30 * 24 * 3600)
		must(t, put(at("body"), stamp(1), "one"))
		must(t, put(at("posted"), stamp(1), "one"))
		must(t, at("posted").WriteMetadata(stamp(2), diskfile.Metadata{"Content-Type": "a/b", "Content-Type-Timestamp": stamp(2).Internal()}))
		must(t, at("posted").WriteMetadata(stamp(3), diskfile.Metadata{"Content-Type": "a/b", "Content-Type-Timestamp": stamp(2).Internal()}))
		must(t, put(at("old"), stamp(long), "one"))
		must(t, at("deleted").Delete(stamp(4)))
		must(t, at("reclaimable").Delete(stamp(long)))
		got := offers(t, w, []string{"body", "posted", "old", "deleted", "reclaimable", "never"})
		for name, want := range map[string]diskfile.Offer{
			"body":    {Data: stamp(1), Meta: stamp(1), ContentType: stamp(1)},
			"posted":  {Data: stamp(1), Meta: stamp(3), ContentType: stamp(2)},
			"old":     {Data: stamp(long), Meta: stamp(long), ContentType: stamp(long)},
			"deleted": {Data: stamp(4), Deleted: true, Meta: stamp(4), ContentType: stamp(4)},
		} {
			want.Hash = got[name].Hash
			if got[name] != want {
				t.Errorf("%s is offered as %+v, want %+v", name, got[name], want)
			}
		}
		if len(got) != 4 {
			t.Errorf("unexpected offers: %v", got)
		}
		for _, name := range []string{"body", "deleted"} { // by the hash alone
			o := d.ObjectByHash(pol, part, got[name].Hash)
			f, err := o.Open(diskfile.OpenOptions{})
			if err == nil {
				f.Close()
			}
			if o.Path.Object != name {
				t.Errorf("%s is called %v (%v)", name, o.Path, err)
			}
		}
	})
}

func TestReplicationLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simWorld(t, disk.Config{}, 1)
		d, ctx := w.device(t), t.Context()
		unlock, err := d.LockPartition(ctx, pol, part, 0)
		must(t, err)
		start := time.Now()
		if _, err := d.LockPartition(ctx, pol, part, 15*time.Second); !errors.Is(err, diskfile.ErrBusy) || time.Since(start) < 15*time.Second {
			t.Errorf("locked twice: %v after %v", err, time.Since(start))
		}
		other, err := d.LockPartition(ctx, pol, part+1, 0)
		must(t, err)
		other()
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := d.LockPartition(short, pol, part, time.Hour); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		// A caller that waits while the partition is removed gets the lock of the new
		// partition.
		dir := fmt.Sprintf("%s/objects/%d", d.Path, part)
		go func() {
			time.Sleep(time.Second)
			_ = w.host.FS.RemoveAll(dir)
			unlock()
		}()
		again, err := d.LockPartition(ctx, pol, part, time.Minute)
		must(t, err)
		if _, err := w.host.FS.Stat(dir + "/.lock-replication"); err != nil {
			t.Error(err)
		}
		if _, err := d.LockPartition(ctx, pol, part, 0); !errors.Is(err, diskfile.ErrBusy) {
			t.Errorf("the lock of the new partition was taken twice: %v", err)
		}
		again()

		var taken []func()
		for range 2 {
			free, err := d.LockDevice(ctx, 2, 0)
			must(t, err)
			taken = append(taken, free)
		}
		if _, err := d.LockDevice(ctx, 2, 0); !errors.Is(err, diskfile.ErrBusy) {
			t.Errorf("locking beyond the slot limit: %v", err)
		}
		for _, free := range taken {
			free()
		}
		w.wantClosed(t, "")
	})
}

// A second offer of a hash would count as the confirmation of a second device.
func TestOffersOmitStrayCopies(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o, hash := w.object(t), w.hasher.Hash(object)
	must(t, put(o, stamp(1), "body"))
	suffix := path.Dir(o.Dir)
	for _, stray := range []string{path.Join(suffix, "../000", hash.String()), path.Join(suffix, strings.ToUpper(hash.String()))} {
		must(t, w.host.FS.MkdirAll(stray, 0o755))
		touch(t, w.host.FS, path.Join(stray, objectFiles(t, w, o)))
	}
	list, n := w.device(t).Offers(pol, part, []string{"000", hash.Suffix()}), 0
	for _, ok, err := list.Next(); ok; _, ok, err = list.Next() {
		must(t, err)
		n++
	}
	if n != 1 {
		t.Errorf("the object is offered %d times", n)
	}
}
