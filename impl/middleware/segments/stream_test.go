package segments

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

// onePiece is a Source of a single piece.
type onePiece struct{ piece *Piece }

func (s *onePiece) Next() (Piece, error) {
	p := s.piece
	if s.piece = nil; p == nil {
		return Piece{}, io.EOF
	}
	return *p, nil
}

// The segment does not match its ETag, which shows whether it was hashed.
func TestSegmentIsHashedUnlessVerified(t *testing.T) {
	for _, verifies := range []bool{false, true} {
		next := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			resp := web.Text(http.StatusOK, "body", "text/plain")
			resp.Header.Set("Etag", swift.EmptyMD5)
			if verifies && req.Header.Get(swift.VerifiedHeader) != "" {
				resp.Header.Set(swift.VerifiedHeader, "true")
			}
			return resp
		})
		req := web.NewRequest(http.MethodGet, "/v1/a/c/manifest")
		f := NewFetcher(t.Context(), next, req, "SLO", Limits{MaxTime: time.Hour})
		body := NewBody(f, 4, func(_, _ int64) Source {
			return &onePiece{&Piece{Name: "/c/segment", To: 4, Size: 4, Hash: swift.EmptyMD5}}
		})
		_, err := io.ReadAll(body)
		require.Equal(t, !verifies, swift.Is(err, swift.Conflict), "%v", err)
		require.NoError(t, body.Close())
	}
}

func TestStaleSegmentIsRequestedFromNewestReplica(t *testing.T) {
	const bodyMD5 = "841a2d689ad86bd1611447453c22c6fc"
	for _, newestETag := range []string{bodyMD5, swift.EmptyMD5} {
		requests := 0
		next := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			requests++
			resp := web.Text(http.StatusOK, "body", "text/plain")
			if resp.Header.Set("Etag", swift.EmptyMD5); req.Header.Get("X-Newest") != "" {
				resp.Header.Set("Etag", newestETag)
			}
			return resp
		})
		f := NewFetcher(t.Context(), next, web.NewRequest(http.MethodGet, "/v1/a/c/manifest"), "SLO", Limits{MaxTime: time.Hour})
		body := NewBody(f, 4, func(_, _ int64) Source {
			return &onePiece{&Piece{Name: "/c/segment", To: 4, Size: 4, Hash: bodyMD5}}
		})
		_, err := io.ReadAll(body)
		require.Equal(t, newestETag == bodyMD5, err == nil, "%v", err)
		require.Equal(t, 2, requests)
		require.NoError(t, body.Close())
	}
}

func TestRangeBeyondStaleSegmentIsRequestedFromNewestReplica(t *testing.T) {
	next := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Header.Get("X-Newest") == "" {
			return web.NewResponse(http.StatusRequestedRangeNotSatisfiable)
		}
		resp := web.Text(http.StatusPartialContent, "dy", "text/plain")
		resp.Header.Set("Etag", swift.EmptyMD5)
		resp.Header.Set("Content-Range", "bytes 2-3/4")
		return resp
	})
	f := NewFetcher(t.Context(), next, web.NewRequest(http.MethodGet, "/v1/a/c/manifest"), "SLO", Limits{MaxTime: time.Hour})
	body := NewBody(f, 2, func(_, _ int64) Source {
		return &onePiece{&Piece{Name: "/c/segment", From: 2, To: 4, Size: 4, Hash: swift.EmptyMD5}}
	})
	text, err := io.ReadAll(body)
	require.NoError(t, err)
	require.Equal(t, "dy", string(text))
	require.NoError(t, body.Close())
}
