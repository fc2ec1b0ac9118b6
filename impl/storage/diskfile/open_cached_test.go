package diskfile_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

func describeOpened(f *diskfile.File, err error) string {
	if err != nil {
		return err.Error()
	}
	body, err := f.Body(diskfile.BodyOptions{})
	if err != nil {
		return err.Error()
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	return fmt.Sprint(f.Metadata, f.Fragments, etag(string(content)), err)
}

// wantCoherent reads the object often enough to fill the cache and to hit it.
func wantCoherent(t *testing.T, w *world, now swift.Timestamp) {
	t.Helper()
	opt := diskfile.OpenOptions{Now: now}
	for range 4 {
		cached := describeOpened(w.object(t).OpenCached(opt, true))
		require.Equal(t, describeOpened(w.object(t).Open(opt)), cached)
	}
}

// Each disk operation of each write fails in turn, in this process or another.
func TestCacheAgreesWithDisk(t *testing.T) {
	for name, cfg := range deviceKinds {
		for _, elsewhere := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/elsewhere=", elsewhere), func(t *testing.T) {
				for n, fired := 0, true; fired; n++ {
					w := deviceWorld(t, cfg, 1)
					wantCoherent(t, w, stamp(0))
					writer := w
					if elsewhere {
						writer = w.otherProcess(t)
						writer.isEC = w.isEC
					}
					for _, s := range w.history() {
						o := writer.object(t)
						w.disk().SetRule("fault", disk.Rule{Skip: n, Count: 1, Err: host.ErrIO})
						_ = s.do(o)
						w.disk().ClearRule("fault")
						wantCoherent(t, w, stamp(0))
					}
					fired = w.disk().Fired()["fault"] > 0
					w.wantClosed(t, "")
				}
			})
		}
	}
}

func TestCachedObjectIsNotOpenedAndExpires(t *testing.T) {
	w := deviceWorld(t, device{noLog: true}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body", "X-Delete-At", fmt.Sprint(stamp(9).Time().Unix())))
	wantCoherent(t, w, stamp(8))
	w.disk().SetRule("no open", disk.Rule{Ops: disk.OpOpen, Err: host.ErrIO})
	f, err := o.OpenCached(diskfile.OpenOptions{Now: stamp(8)}, false)
	must(t, err)
	f.Close()
	w.disk().ClearRule("no open")
	wantCoherent(t, w, stamp(9))
}

func TestCachedMembershipFollowsOtherProcesses(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *world, *diskfile.Object){
		"a promise": func(t *testing.T, _ *world, o *diskfile.Object) {
			voteAt(t, o, 3, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(5), By: "a"})
		},
		"a split": func(t *testing.T, w *world, _ *diskfile.Object) {
			voteAt(t, w.eighth(t, 1, 4, 0), 4, caspaxos.Request{Op: caspaxos.OpQuery})
		},
		"a new half of a ballots file that has rotted": func(t *testing.T, w *world, _ *diskfile.Object) {
			must(t, w.disk().Corrupt("/ballots/objects/1", 20))
			voteAt(t, w.eighth(t, 1, 4, 0), 4, caspaxos.Request{Op: caspaxos.OpInit, By: "n"})
		},
		"a loss after the ballots file has rotted": func(t *testing.T, w *world, o *diskfile.Object) {
			must(t, w.disk().Corrupt("/ballots/objects/1", 20))
			invertByte(t, w, o, "body", 0)
			_, _, err := get(o)
			require.True(t, diskfile.Quarantined(err), err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := deviceWorld(t, device{noLog: true}, 1)
			o, other := w.eighth(t, 1, 3, 0), w.otherProcess(t)
			must(t, put(o, stamp(1), "body"))
			voteAt(t, o, 3, caspaxos.Request{Op: caspaxos.OpInit, By: "m"})
			var before string
			for range 4 {
				before = fmt.Sprint(o.Voter(3))
			}
			change(t, other, other.eighth(t, 1, 3, 0))
			want := fmt.Sprint(other.eighth(t, 1, 3, 0).Voter(3))
			require.NotEqual(t, before, want)
			for range 4 {
				require.Equal(t, want, fmt.Sprint(o.Voter(3)))
			}
		})
	}
}

func TestCachedObjectIsVerified(t *testing.T) {
	w := deviceWorld(t, device{noLog: true}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body"))
	wantCoherent(t, w, stamp(0))
	must(t, w.disk().Corrupt(strings.TrimPrefix(o.Dir, w.device(t).Path)+"/"+objectFiles(t, w, o), 1))
	f, err := o.OpenCached(diskfile.OpenOptions{}, true)
	must(t, err)
	_, err = f.Body(diskfile.BodyOptions{})
	require.True(t, diskfile.Quarantined(err), err)
}

func TestCachedMembershipHidesNoPromiseOfAnotherObject(t *testing.T) {
	w := deviceWorld(t, device{noLog: true}, 1)
	promised, neighbor := w.eighth(t, 0, 1, 0), w.eighth(t, 1, 1, 0)
	voteAt(t, promised, 1, caspaxos.Request{Op: caspaxos.OpInit, By: "m"})
	voteAt(t, promised, 1, caspaxos.Request{Op: caspaxos.OpPromise, Ballot: stamp(5), By: "a"})
	for range 4 {
		_, _, err := neighbor.Voter(1)
		must(t, err)
	}
	_, promise, err := promised.Voter(1)
	must(t, err)
	require.Equal(t, stamp(5), promise.Ballot)
}
