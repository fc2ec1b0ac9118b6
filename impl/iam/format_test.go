package iam

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/iam/directory"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// Tokens and accounts of format version 13 have no count of the account's revocations, and sessions no subject.
func TestSessionOfFormatVersion13(t *testing.T) {
	const session = `{"o":{"kind":"oidc-provider","account":"AUTH_a","name":"idp","id":"AOPA1"},"r":{"kind":"role","account":"AUTH_a","name":"r","id":"AROA1"},
		"n":"job","id":"ASIA1","s":"secret","iat":1800000000,"exp":1800003600}`
	for revocations, works := range map[string]bool{``: true, `,"revocations":1`: false} {
		s := &Service{host: &host.Host{Clock: filtertest.NewClock(1_800_000_001)}, records: newCache[directory.Name, record](0, 1<<20)}
		for _, text := range []string{
			`{"kind":"account","account":"AUTH_a","id":"AIDA1"` + revocations + `}`,
			`{"kind":"oidc-provider","account":"AUTH_a","name":"idp","id":"AOPA1"}`,
			`{"kind":"role","account":"AUTH_a","name":"r","id":"AROA1"}`,
		} {
			r := &record{Record: &directory.Record{}}
			require.NoError(t, json.Unmarshal([]byte(text), r.Record))
			_, _, err := s.records.get(t.Context(), r.Name, 0, func(context.Context) (*record, int, error) { return r, 0, nil })
			require.NoError(t, err)
		}
		var old token
		require.NoError(t, json.Unmarshal([]byte(session), &old.claims))
		_, err := s.lookUp(t.Context(), web.NewRequest("GET", "/")).resolve(&old, 0)
		assert.Equal(t, works, err == nil, "%s: %v", revocations, err)
	}
}

// Earlier releases stored issuers without TLS.
func TestWarningAboutProviderWithoutTLS(t *testing.T) {
	errOffline := errors.New("offline")
	for url, warns := range map[string]bool{"http://login.example.com/keys": true, "https://login.example.com/keys": false, "http://localhost/keys": false} {
		var log bytes.Buffer
		s := &Service{
			host: &host.Host{Log: slog.New(slog.NewTextHandler(&log, nil))}, documents: newCache[string, []byte](0, 1<<20),
			transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, errOffline }},
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		require.NoError(t, err)
		_, err = documentCache{s}.RoundTrip(req) //nolint:bodyclose // there is no response
		require.ErrorIs(t, err, errOffline)
		assert.Equal(t, warns, bytes.Contains(log.Bytes(), []byte("without TLS")), url)
	}
}

// A policy of format version 13 has only its default version, whose number follows from its generation.
func TestPolicyOfFormatVersion13(t *testing.T) {
	var r directory.Record
	require.NoError(t, json.Unmarshal([]byte(`{"kind":"policy","account":"AUTH_a","name":"p","id":"ANPA1","created":"2026-01-01T00:00:00Z","generation":6,"document":"old"}`), &r))
	old := directory.Version{Number: 7, Document: "old", Created: r.Created}
	require.Equal(t, []directory.Version{old}, versionsOf(&r))
	setDefault(&r, directory.Version{Number: 8, Document: "new"})
	assert.Equal(t, []any{7, "new", []directory.Version{old}}, []any{r.Generation, r.Document, r.Versions})
}
