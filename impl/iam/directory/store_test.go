package directory

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host/real"
	"apus/impl/swift"
	"apus/impl/web"
)

// flakyProxy is a proxy that stores one object.
type flakyProxy struct {
	body    []byte
	version int
	// lost and unacknowledged count the next writes that get 503 without and with an effect.
	lost, unacknowledged int
	meanwhile            func() // called before an unacknowledged write returns
}

func (r *flakyProxy) Serve(_ context.Context, req *web.Request) *web.Response {
	switch etag := fmt.Sprint(r.version); {
	case req.Method == http.MethodGet && r.body == nil:
		return web.NewResponse(http.StatusNotFound)
	case req.Method == http.MethodGet:
		resp := web.Text(http.StatusOK, string(r.body), "application/octet-stream")
		resp.Header.Set("Etag", etag)
		return resp
	case r.body != nil && req.Header.Get(swift.BackendIfMatch) != etag:
		return web.NewResponse(http.StatusPreconditionFailed)
	case r.lost > 0:
		r.lost--
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	r.body, _ = io.ReadAll(req.Body)
	if r.version++; r.unacknowledged == 0 {
		return web.NewResponse(http.StatusCreated)
	}
	r.unacknowledged--
	r.meanwhile()
	return web.NewResponse(http.StatusServiceUnavailable)
}

func TestUpdateResolvesUnknownOutcomes(t *testing.T) {
	for _, tc := range []struct {
		lost, unacknowledged, others, want int
		fails                              bool
	}{
		{lost: 1, want: 1},
		{lost: maxUnknown, fails: true},
		{unacknowledged: 2, want: 1},
		{lost: 1, unacknowledged: 1, others: maxWrites - 1, want: maxWrites},
		{unacknowledged: 1, others: maxWrites, want: maxWrites + 1, fails: true},
	} {
		r, name := &flakyProxy{lost: tc.lost, unacknowledged: tc.unacknowledged}, Name{Kind: Key, Name: "key"}
		s := Store{Proxy: r, Container: "records", Keys: Keyring{make([]byte, 32)}, Clock: real.Clock{}, Client: web.NewRequest(http.MethodPost, "/")}
		increment := func() error {
			_, err := s.Update(t.Context(), name, func(r *Record) error {
				r.ID, r.Generation = "id", r.Generation+1
				return nil
			})
			return err
		}
		r.meanwhile = func() {
			for range tc.others {
				require.NoError(t, increment())
			}
		}
		require.Equal(t, tc.fails, increment() != nil, "%+v", tc)
		got, err := s.Get(t.Context(), name)
		require.NoError(t, err)
		require.Equal(t, tc.want, got.Generation, "%+v", tc)
	}
}

func TestListAboveListingLimit(t *testing.T) {
	proxy := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		if req.Query().Has("limit") {
			return web.NewResponse(http.StatusPreconditionFailed)
		}
		return web.Text(http.StatusOK, "[]", "application/json")
	})
	s := Store{Proxy: proxy, Container: "records", Client: web.NewRequest(http.MethodPost, "/")}
	_, _, err := s.List(t.Context(), Name{Kind: Target}, "", 100)
	require.NoError(t, err)
}
