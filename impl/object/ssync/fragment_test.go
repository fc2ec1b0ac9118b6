package ssync_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
)

// putFragment stores a durable or non-durable fragment.
func (n *node) putFragment(name, body string, index int, second int64, durable bool) {
	n.w.t.Helper()
	header := []string{"X-Backend-Storage-Policy-Index", "1", "X-Object-Sysmeta-Ec-Frag-Index", fmt.Sprint(index)}
	if !durable {
		header = append(header, "X-Backend-No-Commit", "True")
	}
	n.must("PUT", name, n.w.archive(body, index), stamp(second), header...)
}

func (w *world) archive(body string, index int) string {
	fragments, err := w.swift.Policies.ByIndex(1).EC.Code().Encode(nil, []byte(body))
	if err != nil {
		w.t.Fatal(err)
	}
	return string(fragments[index])
}

// Fragments keep their durability when they are replicated.
func TestFragments(t *testing.T) {
	type put struct {
		index   int
		second  int64
		durable bool
	}
	only := func(number int) diskfile.FragmentPrefs {
		return diskfile.FragmentPrefs{Only: true, Fragment: number, Unconfirmed: true}
	}
	for _, tc := range []struct {
		name     string
		from, to []put
		here     diskfile.FragmentPrefs
		missing  int64  // objects that the receiver lacked
		want     string // the receiver's files
	}{
		{"absent", []put{{1, 1, true}}, nil, only(1), 1, "1#1#d"},
		{"non-durable", []put{{1, 1, false}}, nil, only(1), 1, "1#1"},
		{"non-durable is not selected", []put{{1, 1, false}}, nil, diskfile.FragmentPrefs{Only: true, Fragment: 1}, 0, ""},
		{"another fragment", []put{{2, 1, true}}, nil, only(1), 0, ""},
		{"receiver has another index", []put{{1, 1, true}}, []put{{3, 1, true}}, only(1), 1, "1#1#d 1#3#d"},
		{"present", []put{{1, 1, true}}, []put{{1, 1, true}}, only(1), 0, "1#1#d"},
		{"present, to be made durable", []put{{1, 1, true}}, []put{{1, 1, false}}, only(1), 0, "1#1#d"},
		{"both non-durable", []put{{1, 1, false}}, []put{{1, 1, false}}, only(1), 0, "1#1"},
		{"newer non-durable on the receiver", []put{{1, 1, true}}, []put{{1, 2, false}}, only(1), 1, "1#1#d 2#1"},
		{"newer non-durable on the sender", []put{{1, 2, false}}, []put{{1, 1, true}}, only(1), 1, "1#1#d 2#1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, "", func(t *testing.T, w *world) {
				for _, p := range tc.from {
					w.from.putFragment("o", fmt.Sprint("write ", p.second), p.index, p.second, p.durable)
				}
				for _, p := range tc.to {
					w.to.putFragment("o", fmt.Sprint("write ", p.second), p.index, p.second, p.durable)
				}
				res, err := w.sendFragments(&ssync.Fragment{Local: tc.here, RemoteIndex: 1})
				if err != nil || res.Missing != tc.missing || res.Lacking() != 0 {
					t.Errorf("%+v, %v", res, err)
				}
				if got := w.to.fragmentFiles("o"); got != tc.want {
					t.Errorf("files %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// A failed write has left a fragment of another ciphertext. If the receiver made that durable, a handoff
// would delete the right one.
func TestEncryptedFragmentOfFailedWrite(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		put := func(n *node, body, noCommit string) {
			n.must("PUT", "o", w.archive(body, 1), stamp(1), "X-Backend-Storage-Policy-Index", "1", "X-Object-Sysmeta-Ec-Frag-Index", "1",
				diskfile.KeyObjectETag, body, "X-Object-Sysmeta-Crypto-Body-Meta", body, "X-Backend-No-Commit", noCommit)
		}
		put(w.to, "failed", "True")
		put(w.from, "stored", "False")
		job := &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: 1}, RemoteIndex: 1}
		if _, err := w.sendFragments(job); err == nil || w.to.fragmentFiles("o") != "1#1" {
			t.Errorf("within the commit window: %v, files %q", err, w.to.fragmentFiles("o"))
		}
		w.clock.Advance(2 * time.Minute)
		if _, err := w.sendFragments(job); err != nil {
			t.Error(err)
		}
		if r := w.to.do("GET", "o", "", "X-Backend-Storage-Policy-Index", "1"); r.Body != w.archive("stored", 1) {
			t.Errorf("%d %q", r.Status, r.Body)
		}
	})
}

// Swift's reconstructor may be unable to send a fragment again, so its offer makes the local one durable.
func TestEncryptedFragmentOfferedBySwift(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.to.must("PUT", "o", w.archive("stored", 1), stamp(1), "X-Backend-Storage-Policy-Index", "1", "X-Object-Sysmeta-Ec-Frag-Index", "1",
			diskfile.KeyObjectETag, "stored", "X-Object-Sysmeta-Crypto-Body-Meta", "stored", "X-Backend-No-Commit", "True")
		p, resp := w.begin(t, "X-Backend-Storage-Policy-Index: 1", "X-Backend-Ssync-Frag-Index: 1")
		defer p.nc.Close()
		lines := fmt.Sprintf(":MISSING_CHECK: START\r\n%s %s\r\n:MISSING_CHECK: END\r\n:UPDATES: START\r\n:UPDATES: END\r\n", w.hash("o"), stamp(1))
		p.write(fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(lines), lines))
		text, err := io.ReadAll(resp.Body)
		if files := w.to.fragmentFiles("o"); err != nil || files != "1#1#d" {
			t.Errorf("files %q after %q, %v", files, text, err)
		}
	})
}

// A node with a different fragment index sends a rebuilt fragment. A truncated one leaves
// nothing on the receiver.
func TestRebuiltFragment(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.from.putFragment("o", "body", 2, 1, true)
		archive := w.archive("body", 0)
		rebuild := func(body string) func(context.Context, *diskfile.File) (*ssync.Content, error) {
			return func(_ context.Context, f *diskfile.File) (*ssync.Content, error) {
				md := f.DataMetadata.Clone()
				delete(md, diskfile.KeyETag)
				md["X-Object-Sysmeta-Ec-Frag-Index"] = "0"
				return &ssync.Content{Metadata: md, Size: int64(len(archive)), Body: io.NopCloser(strings.NewReader(body))}, nil
			}
		}
		job := &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: 2}, RemoteIndex: 0, Rebuild: rebuild(archive[:50])}
		if _, err := w.sendFragments(job); err == nil || w.to.fragmentFiles("o") != "" {
			t.Errorf("cut off: %v, left %q", err, w.to.fragmentFiles("o"))
		}
		job.Rebuild = rebuild(archive)
		if _, err := w.sendFragments(job); err != nil || w.to.fragmentFiles("o") != "1#0#d" {
			t.Errorf("%v, there is %q", err, w.to.fragmentFiles("o"))
		}
		if r := w.to.do("GET", "o", "", "X-Backend-Storage-Policy-Index", "1"); r.Body != archive {
			t.Errorf("%d %q", r.Status, r.Body)
		}
	})
}

func (w *world) sendFragments(f *ssync.Fragment) (ssync.Result, error) {
	return w.send(w.t.Context(), defaults(w.t), func(j *ssync.Job) {
		j.Policy, j.Fragment, j.Suffixes = w.swift.Policies.ByIndex(1), f, []string{w.suffix("o")}
	})
}

// A POST's metadata also belongs to the previous, durable write. If the receiver lacks that
// write, a non-durable fragment arrives without the metadata.
func TestNondurableFragmentBeforePost(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.from.putFragment("o", "one", 1, 1, true)
		w.from.putFragment("o", "two", 1, 2, false)
		w.from.must("POST", "o", "", stamp(3), "X-Backend-Storage-Policy-Index", "1", "X-Object-Meta-Color", "blue")
		job := &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: 1, Unconfirmed: true}, RemoteIndex: 1}
		for range 2 {
			if res, err := w.sendFragments(job); err != nil || res.Lacking() != 0 {
				t.Errorf("%+v, %v", res, err)
			}
			if got := w.to.fragmentFiles("o"); got != "2#1" {
				t.Errorf("files %q", got)
			}
		}
	})
}
