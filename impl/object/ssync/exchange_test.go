package ssync_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// write is one request to a node.
type write struct {
	method string
	at     int64
	body   string
	header []string
}

func (n *node) write(name string, all []write) {
	n.w.t.Helper()
	for _, x := range all {
		n.must(x.method, name, x.body, stamp(x.at), x.header...)
	}
}

var (
	red   = []string{"X-Object-Meta-Color", "red", "X-Object-Sysmeta-S", "s", "X-Object-Transient-Sysmeta-T", "caf\xe9"}
	green = []string{"X-Object-Meta-Color", "green"}
	typed = []string{"X-Object-Meta-Color", "green", "Content-Type", "image/png"}
	long  = strings.Repeat("0123456789abcdef", 20_000)
)

// difference is the state of an object on two nodes, and the parts that the receiver should
// want.
type difference struct {
	name     string
	from, to []write
	// want is "" if the receiver is up to date. kept is set if the receiver has newer data.
	want string
	kept bool
}

var differences = []difference{
	{"absent", []write{{"PUT", 1, "one", red}}, nil, "d", false},
	{"absent, empty", []write{{"PUT", 1, "", red}}, nil, "d", false},
	{"absent, long", []write{{"PUT", 1, long, red}}, nil, "d", false},
	{"absent, with POST", []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}}, nil, "d", false},
	{"absent, tombstone", []write{{"DELETE", 1, "", nil}}, nil, "d", false},
	{"older", []write{{"PUT", 2, "two", red}}, []write{{"PUT", 1, "one", green}}, "d", false},
	{"older under POST", []write{{"PUT", 2, "two", red}}, []write{{"PUT", 1, "one", green}, {"POST", 3, "", typed}}, "d", true},
	{"deleted", []write{{"DELETE", 2, "", nil}}, []write{{"PUT", 1, "one", green}}, "d", false},
	{"deleted, with POST", []write{{"DELETE", 3, "", nil}}, []write{{"PUT", 1, "one", green}, {"POST", 2, "", typed}}, "d", false},
	{"anew", []write{{"PUT", 2, "two", red}, {"POST", 3, "", green}}, []write{{"DELETE", 1, "", nil}}, "d", false},
	{"metadata", []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}}, []write{{"PUT", 1, "one", red}}, "m", false},
	{"content type", []write{{"PUT", 1, "one", red}, {"POST", 2, "", typed}}, []write{{"PUT", 1, "one", red}}, "m", false},
	{
		"content type alone", []write{{"PUT", 1, "one", red}, {"POST", 2, "", typed}, {"POST", 4, "", green}},
		[]write{{"PUT", 1, "one", red}, {"POST", 4, "", green}}, "m", false,
	},
	{"expired", []write{{"PUT", 1, "one", []string{"X-Delete-At", "1790000050"}}}, nil, "d", false},
	{
		"expired, then not", []write{{"PUT", 1, "one", []string{"X-Delete-At", "1790000050"}}, {"POST", 2, "", green}},
		nil, "d", false,
	},
	{"equal", []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}}, []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}}, "", false},
	{"equal tombstones", []write{{"DELETE", 1, "", nil}}, []write{{"DELETE", 1, "", nil}}, "", false},
	{
		"metadata without a body", []write{{"PUT", 1, "one", red}, {"POST", 3, "", green}, {"DELETE", 2, "", nil}},
		[]write{{"PUT", 1, "one", red}}, "d", true,
	},
	{"newer there", []write{{"PUT", 1, "one", red}}, []write{{"PUT", 2, "two", green}}, "", true},
	{"newer metadata there", []write{{"PUT", 1, "one", red}}, []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}}, "", true},
	{"gone there", []write{{"PUT", 1, "one", red}}, []write{{"DELETE", 2, "", nil}}, "", true},
}

func (w *world) writeDifferences() {
	for _, d := range differences {
		w.from.write(d.name, d.from)
		w.to.write(d.name, d.to)
	}
}

// One job resolves every kind of difference, and keeps the receiver's newer data.
func TestDifferences(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.writeDifferences()
		var missing, outdated int64
		before := map[string]string{}
		for _, d := range differences {
			before[d.name] = w.to.get(d.name)
			switch d.want {
			case "d":
				missing++
			case "m":
				outdated++
			}
		}
		proved := map[swift.Hash]ssync.Proof{}
		res, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) {
			j.Proved = func(p ssync.Proof) error { proved[p.Hash] = p; return nil }
		})
		if err != nil || res.Missing != missing || res.Outdated != outdated || res.Lacking() != 0 || res.Objects+res.Tombstones != int64(len(differences)) {
			t.Errorf("%+v, %v; want %d missing, %d outdated", res, err, missing, outdated)
		}
		for _, d := range differences {
			got, sent := w.to.get(d.name), w.from.get(d.name)
			switch {
			case d.want == "" && got != before[d.name]:
				t.Errorf("%s: was %.200q, is %.200q", d.name, before[d.name], got)
			case !d.kept && got != sent:
				t.Errorf("%s: receiver %.300q\nsender %.300q", d.name, got, sent)
			case !d.kept && w.to.files(d.name) != w.from.files(d.name):
				t.Errorf("%s: receiver %s, sender %s", d.name, w.to.files(d.name), w.from.files(d.name))
			}
			hash := w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: d.name})
			if p, ok := proved[hash]; !ok || p.Data.IsZero() || p.Deleted != (d.from[len(d.from)-1].method == "DELETE") {
				t.Errorf("%s: proved is %+v, %v", d.name, p, ok)
			}
		}
		again, err := w.send(t.Context(), defaults(t), nil)
		if err != nil || again.Missing+again.Outdated+again.Sent+again.Bytes != 0 {
			t.Errorf("the second time: %+v, %v", again, err)
		}
		if log := w.to.log.String() + w.from.log.String(); log != "" {
			t.Errorf("logged:\n%s", log)
		}
	})
}

// The receiver lacks only metadata, and the object is overwritten on the sender during the
// exchange. The version that is proved, and may therefore be removed locally, is on the
// receiver.
func TestOverwrittenDuringExchange(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.from.write("o", []write{{"PUT", 1, "one", red}, {"POST", 2, "", green}})
		w.to.write("o", []write{{"PUT", 1, "one", red}})
		var proved []ssync.Proof
		_, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) {
			j.Only = func(swift.Hash) bool { // called after the timestamps have been read
				w.from.write("o", []write{{"PUT", 3, "three", red}})
				return true
			}
			j.Proved = func(p ssync.Proof) error { proved = append(proved, p); return nil }
		})
		if err != nil || len(proved) != 1 || proved[0].Data != stamp(3) {
			t.Errorf("%v, proved %+v", err, proved)
		}
		if there, here := w.to.get("o"), w.from.get("o"); there != here {
			t.Errorf("receiver %s\nsender %s", there, here)
		}
	})
}

// Objects are sent in batches, and each batch is proved separately.
func TestBatches(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		for i := range 25 {
			w.from.must("PUT", fmt.Sprint("o", i), "body", stamp(1))
		}
		cfg := defaults(t)
		cfg.Batch = 10
		enough := errors.New("enough")
		n := 0
		res, err := w.send(t.Context(), cfg, func(j *ssync.Job) {
			j.Proved = func(ssync.Proof) error {
				if n++; n == 15 {
					return enough
				}
				return nil
			}
		})
		if !errors.Is(err, enough) || res.Objects != 20 || res.Sent != 20 || n != 15 {
			t.Errorf("%+v, %v after %d", res, err, n)
		}
		if res, err = w.send(t.Context(), cfg, nil); err != nil || res.Objects != 25 || res.Sent != 5 {
			t.Errorf("the rest: %+v, %v", res, err)
		}
	})
}

// A job can be restricted to some objects, and to the missing check.
func TestCheckOnly(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		for _, name := range []string{"a", "b", "c"} {
			w.from.must("PUT", name, "body", stamp(1))
		}
		w.to.must("PUT", "a", "body", stamp(1))
		hash := func(name string) swift.Hash {
			return w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: name})
		}
		var proved []swift.Hash
		res, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) {
			j.CheckOnly = true
			j.Only = func(h swift.Hash) bool { return h != hash("c") }
			j.Proved = func(p ssync.Proof) error { proved = append(proved, p.Hash); return nil }
		})
		if err != nil || res.Objects != 2 || res.Missing != 1 || res.Sent != 0 || len(proved) != 1 || proved[0] != hash("a") {
			t.Errorf("%+v, %v, proved %v", res, err, proved)
		}
		if got := w.to.get("b"); got != "404" || w.to.log.String() != "" {
			t.Errorf("%s\n%s", got, w.to.log.String())
		}
	})
}

// Timestamps that differ only in their offsets are distinguished.
func TestOffsets(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		one, two := stamp(1).WithOffset(2), stamp(1).WithOffset(3)
		for _, n := range []*node{w.from, w.to} {
			n.must("PUT", "o", "x", one, red...)
		}
		w.from.must("POST", "o", "", two, typed...)
		w.from.must("PUT", "later", "x", two)
		w.to.must("PUT", "later", "y", one)
		res, err := w.send(t.Context(), defaults(t), nil)
		if err != nil || res.Missing != 1 || res.Outdated != 1 || res.Lacking() != 0 {
			t.Errorf("%+v, %v", res, err)
		}
		for _, name := range []string{"o", "later"} {
			if got, want := w.to.get(name), w.from.get(name); got != want {
				t.Errorf("receiver %s\nsender %s", got, want)
			}
		}
		if res, err := w.send(t.Context(), defaults(t), nil); err != nil || res.Missing+res.Outdated != 0 {
			t.Errorf("again: %+v, %v", res, err)
		}
	})
}

// A locally corrupt object is neither sent nor proved; the others are.
func TestBadObject(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		for _, name := range []string{"good", "bad", "bad and long", "fine"} {
			w.from.must("PUT", name, "body", stamp(1))
		}
		w.from.must("PUT", "bad and long", long, stamp(2))
		time.Sleep(time.Minute) // wait until the objects have left the write-ahead log
		for _, name := range []string{"bad", "bad and long"} {
			hash := w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: name})
			files := w.from.files(name)
			file := fmt.Sprintf("/objects/%d/%s/%s/%s", part, hash.Suffix(), hash, files[len(name)+1:])
			if err := w.from.machine.Disk(device).Corrupt(file, 3); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 { // the long object aborts the first exchange and is then quarantined
			proved, job := w.proofs()
			_, err := w.send(t.Context(), defaults(t), job)
			w.to.checkProofs(t, fmt.Sprint(err), *proved)
		}
		if got := fmt.Sprint(w.to.get("good")[:4], w.to.get("fine")[:4], w.to.get("bad"), w.to.get("bad and long")); got != "bodybody404404" {
			t.Error(got)
		}
	})
}

// A .meta file without data reaches a receiver that has the object, and can then be purged.
func TestOrphanedMetadata(t *testing.T) {
	for name, tc := range map[string]struct {
		receiver    []write
		sent, purge bool
	}{
		"it has the object":  {[]write{{"PUT", 1, "one", red}}, true, true},
		"it has newer data":  {[]write{{"PUT", 3, "three", red}}, false, true},
		"it has a tombstone": {[]write{{"DELETE", 3, "", nil}}, false, true},
		"it has nothing":     {nil, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, "", func(t *testing.T, w *world) {
				w.from.write("o", []write{{"PUT", 1, "one", red}, {"POST", 2, "", typed}})
				w.to.write("o", tc.receiver)
				want := w.to.files("o")
				if tc.sent {
					want = w.from.files("o")
				}
				time.Sleep(time.Minute) // until the log has been checkpointed
				require.NoError(t, w.from.proc.Remove(w.objectFile(stamp(1).Internal()+".data")))

				var proved []diskfile.RemoteState
				_, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) {
					j.Orphaned, j.Proved = true, func(p ssync.Proof) error {
						proved = append(proved, diskfile.RemoteState{Hash: p.Hash, Data: p.Data, Meta: p.Meta, ContentType: p.ContentType})
						return nil
					}
				})
				require.NoError(t, err)
				require.Equal(t, want, w.to.files("o"))
				d, done := w.from.disks()
				defer done()
				purged, err := d.Purge(t.Context(), w.policy(), part, proved)
				require.NoError(t, err)
				require.Equal(t, tc.purge, purged == 1)
			})
		})
	}
}

// objectFile returns the path of a file of the object "o".
func (w *world) objectFile(name string) string {
	hash := w.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"})
	return fmt.Sprintf("%s/objects/%d/%s/%s/%s", device, part, hash.Suffix(), hash, name)
}

// Overlapping POSTs leave the content type and the newest metadata in separate files. The receiver gets both.
func TestOrphanedMetadataInTwoFiles(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		put, older, newer := write{"PUT", 1, "one", red}, write{"POST", 2, "", typed}, write{"POST", 3, "", green}
		w.from.write("o", []write{put, older, newer})
		want := w.from.files("o")
		w.to.write("o", []write{put})
		time.Sleep(time.Minute) // until the log has been checkpointed
		require.NoError(t, w.from.proc.Remove(w.objectFile(diskfile.FormatName(stamp(3), diskfile.ExtMeta, stamp(2)))))

		typeFile, aside := w.objectFile(diskfile.FormatName(stamp(2), diskfile.ExtMeta, stamp(2))), device+"/aside"
		w.from.write("o", []write{older})
		time.Sleep(time.Minute)
		require.NoError(t, w.from.proc.Rename(typeFile, aside))
		w.from.write("o", []write{newer})
		time.Sleep(time.Minute)
		require.NoError(t, w.from.proc.Rename(aside, typeFile))
		require.NoError(t, w.from.proc.Remove(w.objectFile(stamp(1).Internal()+".data")))

		_, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) { j.Orphaned = true })
		require.NoError(t, err)
		require.Equal(t, want, w.to.files("o"))
	})
}
