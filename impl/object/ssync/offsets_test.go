package ssync_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"testing"
	"time"

	"apus/impl/object/ssync"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// oldSwift responds to missing checks as Swift before 2.32 does, and confirms all updates.
type oldSwift struct {
	local   ssync.Local
	updates []string // methods
	commits bool     // an offer would have made its fragment durable
}

func (s *oldSwift) serve(nc net.Conn) {
	defer nc.Close()
	req, err := http.ReadRequest(bufio.NewReader(nc))
	if err != nil {
		return
	}
	fmt.Fprint(nc, "HTTP/1.1 200 OK\r\nX-Backend-Accept-No-Commit: True\r\nTransfer-Encoding: chunked\r\n\r\n")
	out, wanted := httputil.NewChunkedWriter(nc), ""
	for in := bufio.NewScanner(req.Body); in.Scan(); {
		line := in.Text()
		offer, err := ssync.ParseOffer(in.Bytes())
		switch {
		case line == ":MISSING_CHECK: END":
			_, _ = io.WriteString(out, ":MISSING_CHECK: START\r\n"+wanted+line+"\r\n")
		case strings.HasSuffix(line, ":UPDATES: END"):
			_, _ = io.WriteString(out, ":UPDATES: START\r\n:UPDATES: END\r\n")
		case strings.HasPrefix(line, "PUT "), strings.HasPrefix(line, "POST "):
			s.updates = append(s.updates, strings.Fields(line)[0])
		case err == nil && strings.Contains(line, "__"):
			_, _ = io.WriteString(out, ":ERROR: 0 \"invalid literal for int() with base 16: '1__1'\"\n")
			return
		case err == nil:
			s.commits = s.commits || !offer.Nondurable
			offer.Meta, offer.ContentType = offer.Meta.WithOffset(offer.Data.Offset()), offer.ContentType.WithOffset(offer.Data.Offset())
			if want := ssync.Compare(offer, s.local); want != 0 {
				wanted += string(ssync.AppendWanted(nil, offer.Hash, want)) + "\r\n"
			}
		}
	}
}

// receive runs a job with s as its receiver.
func (s *oldSwift) receive(t *testing.T, w *world, change func(*ssync.Job)) (ssync.Result, error) {
	l, err := w.net.Process("swift", to).Listen(to + ":6210")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			s.serve(nc)
		}
	}()
	defer func() {
		_ = l.Close()
		<-done
	}()
	return w.send(t.Context(), defaults(t), func(j *ssync.Job) {
		j.To.Port = 6210
		change(j)
	})
}

// Old Swift is sent exactly the parts that it lacks, whichever timestamps have offsets. It
// would count the 409 for anything else as a failure.
func TestOffsetsReachOldSwift(t *testing.T) {
	for _, offsets := range [][3]uint64{{0, 0, 0}, {1, 0, 0}, {0, 0, 1}, {1, 0, 2}, {3, 0, 1}} {
		data, ctype, meta := stamp(1).WithOffset(offsets[0]), stamp(2).WithOffset(offsets[1]), stamp(3).WithOffset(offsets[2])
		older := swift.NewTimestamp(meta.Ticks()-1, 0)
		if meta.Offset() > 0 {
			older = meta.WithOffset(meta.Offset() - 1)
		}
		for name, test := range map[string]struct {
			local ssync.Local
			want  string
		}{
			"everything":      {ssync.Local{Data: data, Meta: meta, ContentType: ctype}, ""},
			"nothing":         {ssync.Local{}, "PUT POST"},
			"older metadata":  {ssync.Local{Data: data, Meta: older, ContentType: ctype}, "POST"},
			"no content type": {ssync.Local{Data: data, Meta: meta, ContentType: data}, "POST"},
			"older data":      {ssync.Local{Data: stamp(0), Meta: meta, ContentType: ctype}, "PUT"},
		} {
			t.Run(fmt.Sprint(offsets, " ", name), func(t *testing.T) {
				bubble(t, "", func(t *testing.T, w *world) {
					w.from.must("PUT", "o", "", data)
					w.from.must("POST", "o", "", ctype, "Content-Type", "text/new")
					w.from.must("POST", "o", "", meta, "X-Object-Meta-Color", "blue")
					peer, proofs := &oldSwift{local: test.local}, 0
					res, err := peer.receive(t, w, func(j *ssync.Job) { j.Proved = func(ssync.Proof) error { proofs++; return nil } })
					if got := strings.Join(peer.updates, " "); err != nil || got != test.want || proofs != 1 || res.Objects != 1 {
						t.Errorf("sent %q, want %q; %d proofs, %+v, %v", got, test.want, proofs, res, err)
					}
				})
			})
		}
	}
}

// A revert offers non-durable fragments, and a check-only job offers all as such.
func TestNondurableOffersWithOffsetsReachOldSwift(t *testing.T) {
	for _, offsets := range [][2]uint64{{1, 0}, {0, 1}, {1, 2}} {
		for _, checkOnly := range []bool{false, true} {
			bubble(t, "", func(t *testing.T, w *world) {
				data, meta := stamp(2).WithOffset(offsets[0]), stamp(3).WithOffset(offsets[1])
				w.from.putFragment("o", "one", 1, 1, true)
				w.from.must("PUT", "o", w.archive("two", 1), data,
					"X-Backend-Storage-Policy-Index", "1", "X-Object-Sysmeta-Ec-Frag-Index", "1", "X-Backend-No-Commit", fmt.Sprint(!checkOnly))
				w.from.must("POST", "o", "", meta, "X-Backend-Storage-Policy-Index", "1", "X-Object-Meta-Color", "blue")
				peer := &oldSwift{local: ssync.Local{Data: data, Meta: meta, ContentType: data}}
				res, err := peer.receive(t, w, func(j *ssync.Job) {
					j.Policy, j.Suffixes, j.CheckOnly = w.swift.Policies.ByIndex(1), []string{w.suffix("o")}, checkOnly
					j.Fragment = &ssync.Fragment{Local: diskfile.FragmentPrefs{Only: true, Fragment: 1, Unconfirmed: !checkOnly}, RemoteIndex: 1}
				})
				if err != nil || res.Objects != 1 || res.Lacking() != 0 || peer.updates != nil || peer.commits {
					t.Errorf("offsets %v, check-only %t: %+v, %v, receiver %+v", offsets, checkOnly, res, err, peer)
				}
			})
		}
	}
}

func TestOrphanedMetadataWithOffsetReachesOldSwift(t *testing.T) {
	meta := stamp(2).WithOffset(2)
	for _, test := range []struct {
		meta, contentType swift.Timestamp
		want              string
	}{{meta, meta, ""}, {meta.WithOffset(1), meta, "POST"}, {meta, meta.WithOffset(1), "POST"}} {
		bubble(t, "", func(t *testing.T, w *world) {
			w.from.must("PUT", "o", "", stamp(1))
			w.from.must("POST", "o", "", meta, "Content-Type", "text/new")
			time.Sleep(time.Minute) // until the log has been checkpointed
			if err := w.from.proc.Remove(w.objectFile(stamp(1).Internal() + ".data")); err != nil {
				t.Fatal(err)
			}
			peer, proofs := &oldSwift{local: ssync.Local{Data: stamp(1), Meta: test.meta, ContentType: test.contentType}}, 0
			_, err := peer.receive(t, w, func(j *ssync.Job) {
				j.Orphaned, j.Proved = true, func(ssync.Proof) error { proofs++; return nil }
			})
			if got := strings.Join(peer.updates, " "); err != nil || got != test.want || proofs != 1 {
				t.Errorf("%+v: sent %q; %d proofs, %v", test, got, proofs, err)
			}
		})
	}
}

// One exchange suffices, however close the timestamps are. A catch-up makes the receiver a voter after it.
func TestOneExchangeSendsEverything(t *testing.T) {
	at := func(tick int64, offset uint64) swift.Timestamp {
		return swift.NewTimestamp(stamp(1).Ticks()+tick, offset)
	}
	for _, method := range []string{"PUT", "DELETE"} {
		for _, earlier := range []swift.Timestamp{at(-3, 0), at(-2, 1), at(-1, 9), at(0, 1)} {
			for _, meta := range []swift.Timestamp{at(0, 3), at(1, 0), at(1, 1), stamp(2)} {
				bubble(t, "", func(t *testing.T, w *world) {
					w.to.must("PUT", "o", "", stamp(0))
					w.to.must(method, "o", "", earlier)
					w.from.must("PUT", "o", "", at(0, 2))
					w.from.must("POST", "o", "", meta, "X-Object-Meta-Color", "blue")
					if _, err := w.send(t.Context(), defaults(t), nil); err != nil || w.to.files("o") != w.from.files("o") {
						t.Errorf("after a %s at %v the receiver has %q, want %q; %v", method, earlier, w.to.files("o"), w.from.files("o"), err)
					}
				})
			}
		}
	}
}
