package directory

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
)

var (
	keys  = Keyring{[]byte("0123456789abcdef0123456789abcdef")}
	alice = Name{Kind: User, Account: "AUTH_a", Name: "Alice"}
)

func TestFormatVersion13(t *testing.T) {
	sealed, err := base64.StdEncoding.DecodeString("AR8u8sA5JRVG6MR8+vWvZxiDuFt5AC+gNYzIMy3pZz6w3Q7CaSc6DV/hzoDTJd6qoRNMsWQ58MlCSY9ysX6BSwnPgSVh5JpDrpSOwV4hjw/nMNoXtVtdyawMcBUY8CoyHy9E/M/zxTFeVrZjIrj4o+pvkzfpxrtZaOC/swva8Ha/1B46LXHp7GwdViXyhtWqQXsl8+Mt5r5mfZVOL+W18Z77IaHorAZUCjz3idt0BJaKAE6+uF0OK1xb8HpcHlg+mKeSrslLRwb7VApBAF24QAJ54UVUbGwj1Dw84CbNqn3LwLX4dWyf8+cwUEOaA0zg+NoFfWJd78AbmKM1TUasOr6uNf4RJ7P9jRvHjA82O1kXAA/x76hXjZ6ba0QKtpKWUoOuBFyWWfrYSPIX2D6+AFRQzVN4wf0/jp2LCZK10gs2qvn6DWsM9I9tT+zn8UdUn1aXRJls")
	require.NoError(t, err)
	var r Record
	require.NoError(t, append(Keyring{[]byte("a newer secret")}, keys...).Open("user/AUTH_a/0/alice", sealed, &r))
	assert.Equal(t, golden(), r)
	assert.Equal(t, "user/AUTH_a/0/alice", alice.String())
	assert.ErrorIs(t, keys.Open("user/AUTH_a/0/bob", sealed, &r), ErrSealed)
	for i := range sealed {
		assert.ErrorIs(t, keys.Open(alice.String(), sealed[:i], &r), ErrSealed)
	}
}

func golden() Record {
	at := time.Unix(1_800_000_000, 0).UTC()
	return Record{
		Name: alice, ID: "AIDA1", Path: "/", Created: at, Disabled: true, Inline: map[string]string{"p": "{}"}, Attached: []Attachment{{"m", "ANPA1"}},
		Keys: []AccessKey{{ID: "k", Secret: "secret", Created: at, Expires: at, Disabled: true}},
	}
}

// register is a proxy with one object and its row.
type register struct {
	body, etag string
	listed     bool
	steps      int
	// The request with the number failing gets 503, after it has taken effect if lost is set.
	failing int
	lost    bool
}

func (g *register) Serve(_ context.Context, req *web.Request) *web.Response {
	g.steps++
	resp := web.Empty(http.StatusServiceUnavailable)
	if g.steps != g.failing {
		return g.apply(req)
	} else if g.lost {
		g.apply(req).Discard()
	}
	return resp
}

func (g *register) apply(req *web.Request) (resp *web.Response) {
	body, _ := io.ReadAll(req.Body)
	switch {
	case req.Method == "UPDATE":
		g.listed, resp = true, web.Empty(http.StatusAccepted)
	case req.Method == http.MethodPut && req.Header.Get(swift.BackendIfMatch) != g.etag:
		resp = web.Empty(http.StatusPreconditionFailed)
	case req.Method == http.MethodPut:
		g.body, g.etag, resp = string(body), strconv.Itoa(g.steps), web.Empty(http.StatusCreated)
	case g.etag == "":
		resp = web.Empty(http.StatusNotFound)
	default:
		resp = web.Text(http.StatusOK, g.body, "application/octet-stream")
	}
	resp.Header.Set("Etag", g.etag)
	resp.Header.Set(swift.BackendTimestamp, "1800000000.00000")
	return resp
}

// Whichever request fails, an acknowledged record exists, and an existing one is listed.
func TestFailedCreation(t *testing.T) {
	for i := range 10 {
		g := &register{failing: i/2 + 1, lost: i%2 == 1}
		s := Store{Proxy: g, Container: "records", Keys: keys, Clock: filtertest.NewClock(1_800_000_000), Client: web.NewRequest("POST", "/")}
		_, err := s.Update(t.Context(), alice, func(r *Record) error { *r = golden(); return nil })
		g.failing = 0
		r, readErr := s.Get(t.Context(), alice)
		require.NoError(t, readErr)
		assert.True(t, err != nil || r.Exists())
		assert.True(t, g.listed || !r.Exists())
		assert.NotContains(t, g.body, "secret")

		refusal, before := errors.New("refused"), g.etag
		_, err = s.Update(t.Context(), alice, func(r *Record) error { r.Delete(); return refusal })
		require.Equal(t, refusal, err)
		again, _ := s.Get(t.Context(), alice)
		assert.Equal(t, r, again)
		assert.Equal(t, r.Exists(), g.etag != before, "a refusal confirms the record")
	}
}

// Whichever requests fail, an inserted record can be read.
func TestInsert(t *testing.T) {
	key := Record{Name: Name{Kind: Key, Name: "AKIA1"}, ID: "AKIA1", Holder: alice}
	for _, c := range []struct {
		name                 string
		conditional, plain   int // the statuses of the writes, where 0 stores the record
		wantError, wantPlain bool
	}{
		{"healthy", 0, 0, false, false},
		{"no voters", http.StatusServiceUnavailable, 0, false, true},
		{"name in use", http.StatusPreconditionFailed, 0, true, false},
		{"no quorum", http.StatusServiceUnavailable, http.StatusServiceUnavailable, true, true},
		{"only on handoffs", http.StatusServiceUnavailable, http.StatusCreated, true, true},
	} {
		g, sentPlain := &register{}, false
		proxy := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			status := 0
			if req.Header.Get(swift.BackendIfNoneMatch) != "" {
				status = c.conditional
			} else if req.Method == http.MethodPut {
				status, sentPlain = c.plain, true
			}
			if status != 0 {
				return web.Empty(status)
			}
			return g.Serve(ctx, req)
		})
		s := Store{Proxy: proxy, Container: "records", Keys: keys, Clock: filtertest.NewClock(1_800_000_000), Client: web.NewRequest("POST", "/")}
		assert.Equal(t, c.wantError, s.InsertKey(t.Context(), &key) != nil, c.name)
		assert.Equal(t, c.wantPlain, sentPlain, c.name)
		r, err := s.Get(t.Context(), key.Name)
		require.NoError(t, err)
		assert.Equal(t, !c.wantError, r.Exists(), c.name)
	}
}
