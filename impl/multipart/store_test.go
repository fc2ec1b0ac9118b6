package multipart

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

// An error here would make the collector keep the parts of the replaced object for good.
func TestHeadReadsASymlinkThatCannotBeFollowed(t *testing.T) {
	s := &Store{NewRequest: func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }}
	s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Query().Get("symlink") != "get" {
			return web.NewResponse(http.StatusConflict)
		}
		return web.NewResponse(http.StatusOK)
	})
	_, exists, err := s.Head(t.Context(), swift.Path{Account: "a", Container: "b", Object: "k"})
	require.NoError(t, err)
	require.True(t, exists)
}

type fixedClock time.Time

func (c fixedClock) Now() time.Time { return time.Time(c) }

// A tombstone must last for reclaim_age from now, and lose to a change that was saved since the read.
func TestTombstonesOfHintsAndRecords(t *testing.T) {
	now := time.Unix(2_000_000_000, 0)
	written := swift.TimestampOf(now.Add(-30 * 24 * time.Hour))
	var at swift.Timestamp
	s := &Store{Clock: fixedClock(now)}
	s.NewRequest = func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }
	s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		at, _ = swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
		return web.NewResponse(http.StatusNoContent)
	})
	for _, remove := range []func() error{
		func() error { return s.DropHint(t.Context(), &Hint{Name: "0a", written: written}) },
		func() error { return s.DeleteRecord(t.Context(), &Record{written: written}) },
	} {
		require.NoError(t, remove())
		require.True(t, at.After(written))
		require.Equal(t, swift.TimestampOf(now), at.DeletedAt())
		require.True(t, at.Before(next(written)), "the tombstone would replace the next change")
	}
}

func TestQueueOutranksATombstoneFromAFastClock(t *testing.T) {
	now := time.Unix(2_000_000_000, 0)
	for _, newerIsHint := range []bool{false, true} {
		stored, exists := swift.TimestampOf(now.Add(3*time.Second)), newerIsHint
		before := stored
		s := &Store{Clock: fixedClock(now)}
		s.NewRequest = func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }
		s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			at, _ := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
			switch {
			case req.Method == http.MethodHead:
				resp := web.NewResponse(map[bool]int{true: http.StatusOK, false: http.StatusNotFound}[exists])
				resp.Header.Set(swift.BackendTimestamp, stored.Internal())
				return resp
			case at.After(stored):
				stored, exists = at, true
				return web.NewResponse(http.StatusCreated)
			}
			return web.NewResponse(http.StatusAccepted)
		})
		require.NoError(t, s.Queue(t.Context(), Upload{}, false))
		require.True(t, exists)
		require.Equal(t, newerIsHint, stored == before, "a newer hint stays")
	}
}

func TestEnsureListedCreatesMissingReplicas(t *testing.T) {
	for name, tc := range map[string]struct {
		update, head int
		want         string
		fails        bool
	}{
		"listed":                  {202, 204, "UPDATE", false},
		"a majority lacks it":     {404, 204, "UPDATE HEAD PUT UPDATE", false},
		"one lacks it, one fails": {503, 204, "UPDATE HEAD PUT UPDATE", false},
		"deleted":                 {404, 404, "UPDATE HEAD", false},
		"unreachable":             {503, 503, "UPDATE HEAD", true},
	} {
		t.Run(name, func(t *testing.T) {
			var sent []string
			statuses := map[string]int{"UPDATE": tc.update, "HEAD": tc.head, "PUT": http.StatusCreated}
			s := &Store{Policies: policy.Default(), NewRequest: func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }}
			s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
				if sent = append(sent, req.Method); req.Method == http.MethodPut {
					statuses["UPDATE"] = http.StatusAccepted
				} else {
					require.True(t, info.RequiresMajority(req))
				}
				return web.NewResponse(statuses[req.Method])
			})
			err := s.EnsureListed(t.Context(), web.NewRequest(http.MethodPut, "/v1/a/c/part"), http.Header{}, 1)
			require.Equal(t, tc.fails, err != nil, err)
			require.Equal(t, tc.want, strings.Join(sent, " "))
		})
	}
}

// The upload was completed before its bucket had versioning, and a delete marker now hides the object.
func TestLiveFindsArchivedManifest(t *testing.T) {
	id := swift.TimestampOf(time.Unix(2_000_000_000, 0))
	r := &Record{Account: "a", Bucket: "b", Key: "k", ID: "upload", State: Completed}
	s := &Store{NewRequest: func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }}
	s.Proxy = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Path != "/v1/a/\x00versions\x00b/\x00k\x00"+id.Inverted().Internal() {
			return web.NewResponse(http.StatusNotFound)
		}
		resp := web.NewResponse(http.StatusOK)
		resp.Header.Set("X-Static-Large-Object", "True")
		resp.Header.Set(IDSysmeta, r.ID)
		return resp
	})
	for policy, written := range map[string]swift.Timestamp{"eventual": id, "strong": id.WithNonce(12345)} {
		for _, version := range []string{"", "null"} {
			r.Timestamp, r.Version = written.Internal(), version
			live, err := s.Live(t.Context(), r)
			require.NoError(t, err)
			require.True(t, live, "%s policy, version %q", policy, version)
		}
	}
}
