package object_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"apus/impl/host"
	"apus/impl/lib/ec"
	"apus/impl/middleware/filtertest"
	"apus/sim/disk"
)

// archive returns a fragment archive of body for the erasure-coded policy.
func archive(t *testing.T, body string, number int) string {
	t.Helper()
	code, err := ec.New(ec.Config{Type: "isa_l_rs_vand", Data: 2, Parity: 2})
	if err != nil {
		t.Fatal(err)
	}
	fragments, err := code.Encode(nil, []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	return string(fragments[number])
}

const ecPolicyHeader = "X-Backend-Storage-Policy-Index: 2"

// sendFragment makes a two-phase PUT as a proxy does. If confirm is false, the proxy
// disconnects between the phases.
func (n *node) sendFragment(t *testing.T, second int64, body string, number int, confirm bool, header ...string) {
	t.Helper()
	n.dial(t, func(p *proxy) {
		head := putHead(append(header, expect, commit, footer, ecPolicyHeader, "X-Container-Host: 10.0.0.1:6201", "X-Container-Partition: 12", "X-Container-Device: d9")...)
		p.send(strings.Replace(head, stamp(1), stamp(second), 1))
		p.expectContinue("yes", "yes")
		a := archive(t, body, number)
		doc := fmt.Sprintf(`{"Etag": "%s", "X-Object-Sysmeta-Ec-Frag-Index": "%d", "X-Object-Sysmeta-Container-Update-Override-Etag": "whole"}`, sum(a), number)
		p.send(chunks("--B\r\n" + objectDoc(a) + "\r\n--B\r\n" + footerDoc(doc) + "\r\n--B"))
		p.expectContinue("yes", "yes")
		if !confirm {
			return
		}
		p.send(chunks(lines("X-Document: put commit", "", "commit_confirmation", "--B--")))
		if r, text := p.readResponse(); r.StatusCode != 201 {
			t.Errorf("%s %s", r.Status, text)
		}
	})
}

const fragmentPreferences = "X-Backend-Fragment-Preferences"

// A fragment is readable once the proxy has committed it, and before that only with
// X-Backend-Fragment-Preferences.
func TestFragments(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		read := func(want int, header ...string) string {
			t.Helper()
			r := n.do("GET", target, "", append([]string{"X-Backend-Storage-Policy-Index", "2"}, header...)...)
			checkStatus(t, r, want)
			return r.Body + " " + r.Header.Get("X-Backend-Durable-Timestamp") + " " + r.Header.Get("X-Backend-Fragments")
		}
		n.sendFragment(t, 1, "one", 3, false)
		read(404)
		if got, want := read(200, fragmentPreferences, "[]"), archive(t, "one", 3)+"  {\""+stamp(1)+"\":[3]}"; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		if len(n.rows) != 0 {
			t.Error("the container was updated for an uncommitted fragment")
		}
		n.sendFragment(t, 2, "two", 3, true)
		if got, want := read(200), archive(t, "two", 3)+" "+stamp(2)+" {\""+stamp(2)+"\":[3]}"; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		if len(n.rows) != 1 || n.rows[0].Header.Get("X-Etag") != "whole" {
			t.Errorf("%d rows", len(n.rows))
		}
		n.sendFragment(t, 3, "three", 1, false)
		prefer := func(second int64, exclude string) string {
			return fmt.Sprintf(`[{"timestamp": "%s", "exclude": [%s]}]`, stamp(second), exclude)
		}
		if got := read(200, fragmentPreferences, prefer(2, "")); !strings.HasPrefix(got, archive(t, "two", 3)) {
			t.Errorf("preferred the second write, got %q", got)
		}
		if got := read(200, fragmentPreferences, prefer(2, "3")); !strings.HasPrefix(got, archive(t, "three", 1)) {
			t.Errorf("excluded the only fragment of the second write, got %q", got)
		}
		read(400, fragmentPreferences, "{")
		read(400, fragmentPreferences, `[{"timestamp": "yesterday"}]`)
	})
}

// Swift's reconstructor fails on a suffix whose hash is None.
func TestReplicateUnreadableFragments(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.sendFragment(t, 1, "body", 1, true)
		d := n.machine.Disk(devices + "/d1")
		d.SetRule("bad", disk.Rule{Ops: disk.OpReadDir, Path: "/objects-2/7/" + suffix(n), Err: host.ErrIO})
		if got, want := n.do("REPLICATE", "/d1/7", "", "X-Backend-Storage-Policy-Index", "2").Body, "\x80\x02}q\x00."; got != want {
			t.Errorf("%q, want %q", got, want)
		}
		if d.Fired()["bad"] == 0 {
			t.Error("the suffix was not read")
		}
	})
}

// A PUT must specify the index of its fragment.
func TestFragmentWithoutIndex(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		a := archive(t, "x", 0)
		for _, number := range []string{"", "x", "-1", "4"} {
			r := n.put(1, a, "X-Backend-Storage-Policy-Index", "2", "X-Object-Sysmeta-Ec-Frag-Index", number)
			checkStatus(t, r, 400)
			if want := fmt.Sprintf("should be a number from 0 to 3; was %q", number); !strings.Contains(r.Body, want) {
				t.Errorf("%q does not contain %q", r.Body, want)
			}
		}
		checkStatus(t, n.put(1, a, "X-Backend-Storage-Policy-Index", "2", "X-Object-Sysmeta-Ec-Frag-Index", "0"), 201)
	})
}

// A replicated DELETE conflicts with a newer fragment, even if its index is not the one
// assigned to the node.
func TestDeleteConflictsWithNewerFragment(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.sendFragment(t, 3, "body", 1, true)
		header := []string{"X-Backend-Storage-Policy-Index", "2", "X-Backend-Replication", "True", "X-Backend-Ssync-Frag-Index", "2"}
		r := n.do("DELETE", target, "", append(header, "X-Timestamp", stamp(2))...)
		checkStatus(t, r, 409)
		if got := r.Header.Get("X-Backend-Timestamp"); got != stamp(3) {
			t.Errorf("X-Backend-Timestamp is %s, want %s", got, stamp(3))
		}
		checkStatus(t, n.do("DELETE", target, "", append(header, "X-Timestamp", stamp(4))...), 204)
	})
}

// A 404 with the timestamp of the failed write would hide the object from the proxy.
func TestExpiredFragmentOfFailedWrite(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.sendFragment(t, 1, "kept", 3, true)
		n.sendFragment(t, 2, "failed", 3, false, "X-Delete-At: "+stamp(10)[:10])
		r := n.do("GET", target, "", "X-Backend-Storage-Policy-Index", "2", fragmentPreferences, "[]", "X-Timestamp", stamp(20))
		if r.Body != archive(t, "kept", 3) {
			t.Errorf("%d %q", r.Status, r.Body)
		}
	})
}

// An aborted PUT can be retried with the same timestamp and differently encrypted or encoded
// fragments.
func TestFragmentRetry(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.sendFragment(t, 1, "one", 3, false)
		n.sendFragment(t, 1, "another", 3, true)
		if r := n.do("GET", target, "", "X-Backend-Storage-Policy-Index", "2"); r.Body != archive(t, "another", 3) {
			t.Errorf("%d %q", r.Status, r.Body)
		}
	})
}

// A node holds fragments of only one body for each timestamp. The first one stays unless it has been abandoned.
func TestFragmentOfAnotherBody(t *testing.T) {
	for _, tc := range []struct {
		name, noCommit string
		wait           time.Duration
		body           string
		index, status  int
		left           string // the indexes that the node has afterwards
	}{
		{"same body", "True", 0, "first", 1, 201, "[1]"},
		{"awaiting its commit", "True", 0, "second", 1, 423, "[1]"},
		{"awaiting its commit, other index", "True", 0, "second", 2, 423, "[1]"},
		{"abandoned", "True", 2 * time.Minute, "second", 1, 201, "[1]"},
		{"abandoned, other index", "True", 2 * time.Minute, "second", 2, 201, "[2]"},
		{"durable, other index", "False", 2 * time.Minute, "second", 2, 423, "[1]"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, "", func(t *testing.T, n *node) {
				put := func(body string, index int, noCommit string) int {
					return n.put(1, archive(t, body, index), "X-Backend-Storage-Policy-Index", "2", "X-Object-Sysmeta-Ec-Etag", sum(body),
						"X-Object-Sysmeta-Ec-Frag-Index", fmt.Sprint(index), "X-Backend-Ssync-Frag-Index", fmt.Sprint(index),
						"X-Backend-No-Commit", noCommit).Status
				}
				put("first", 1, tc.noCommit)
				n.host.Clock.(*filtertest.Clock).Advance(tc.wait)
				want := archive(t, "first", 1)
				if status := put(tc.body, tc.index, "False"); status != tc.status {
					t.Errorf("status %d, want %d", status, tc.status)
				} else if status == 201 {
					want = archive(t, tc.body, tc.index)
				}
				r := n.do("GET", target, "", "X-Backend-Storage-Policy-Index", "2", fragmentPreferences, "[]")
				if left := r.Header.Get("X-Backend-Fragments"); r.Body != want || !strings.Contains(left, tc.left) {
					t.Errorf("fragments %s, body %q", left, r.Body)
				}
			})
		})
	}
}
