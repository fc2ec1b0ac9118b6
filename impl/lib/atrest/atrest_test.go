package atrest_test

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
)

// golden is testdata/golden.json, which Python Swift wrote.
type golden struct {
	Secrets map[string]string
	Body    string
	Objects []struct {
		Version      atrest.Version
		Secret, Path string
		Ciphertext   []byte
		Header       map[string]string
	}
}

func readGolden(t testing.TB) (g golden) {
	text, err := os.ReadFile("testdata/golden.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &g))
	require.NotEmpty(t, g.Objects)
	return g
}

func secrets(t testing.TB, texts map[string]string, active string, v atrest.Version) *atrest.Secrets {
	byID := map[string]atrest.Secret{}
	for id, text := range texts {
		secret, err := atrest.ParseSecret(text)
		require.NoError(t, err)
		byID[id] = secret
	}
	s, err := atrest.NewSecrets(byID, active, v)
	require.NoError(t, err)
	return s
}

// letters returns a root secret in base64 that consists of one letter.
func letters(letter string) string { return strings.Repeat(letter, 44) }

func path(t testing.TB, text string) swift.Path {
	p, err := swift.ParsePath(text)
	require.NoError(t, err)
	return p
}

func TestReadsWhatPythonWrote(t *testing.T) {
	g := readGolden(t)
	s, etag := secrets(t, g.Secrets, "", atrest.Version2), fmt.Sprintf("%x", md5.Sum([]byte(g.Body)))
	for _, o := range g.Objects {
		h, p := http.Header{}, path(t, o.Path)
		for name, value := range o.Header {
			h.Set(name, value)
		}
		require.True(t, atrest.Encrypted(h))
		body, err := s.OpenBody(h, p)
		require.NoError(t, err, o.Path)
		require.Equal(t, etag, body.Etag)
		for offset := range o.Ciphertext {
			got := bytes.Clone(o.Ciphertext[offset:])
			body.Stream(int64(offset)).XORKeyStream(got, got)
			require.Equal(t, g.Body[offset:], string(got))
		}
		meta, err := s.DecryptUserMeta(h, p)
		require.NoError(t, err)
		require.Equal(t, http.Header{"X-Object-Meta-Color": {"grün"}}, meta)
		listed, err := s.DecryptListingEtag(h.Get(atrest.ListingEtagHeader), p.Parent())
		require.NoError(t, err, o.Path)
		require.Equal(t, etag, listed)
	}
}

// Given Python's random values, every stored field is byte for byte Python's.
func TestWritesWhatPythonWrote(t *testing.T) {
	g := readGolden(t)
	etag := fmt.Sprintf("%x", md5.Sum([]byte(g.Body)))
	for _, o := range g.Objects {
		keys := secrets(t, g.Secrets, o.Secret, o.Version).ActiveKeys(path(t, o.Path))
		check := func(name string, key atrest.Key, plaintext string, id atrest.KeyID) {
			theirs, err := atrest.ParseValue(o.Header[name])
			require.NoError(t, err)
			ours := key.Encrypt(plaintext, theirs.IV)
			ours.KeyID = id
			require.Equal(t, o.Header[name], ours.String())
		}
		check(atrest.EtagHeader, keys.Object, etag, atrest.KeyID{})
		check(atrest.UserMetaPrefix+"Color", keys.Object, "grün", atrest.KeyID{})
		check(atrest.ListingEtagHeader, keys.Container, etag, keys.ID)
		require.Equal(t, o.Header[atrest.EtagMACHeader], keys.Object.EtagMAC(etag))
		require.Equal(t, o.Header[atrest.UserMetaHeader], atrest.Meta{KeyID: keys.ID}.String())

		theirs, err := atrest.ParseMeta(o.Header[atrest.BodyMetaHeader])
		require.NoError(t, err)
		wrapped := keys.Object.Wrap(keys.Object.Unwrap(*theirs.BodyKey), theirs.BodyKey.IV)
		require.Equal(t, o.Header[atrest.BodyMetaHeader], atrest.Meta{IV: theirs.IV, BodyKey: &wrapped, KeyID: keys.ID}.String())
	}
}

func TestStoredPaths(t *testing.T) {
	texts := map[string]string{"": letters("a")}
	for _, test := range []struct {
		name           string
		version        atrest.Version
		stored, at, of string // of is the object whose keys are expected; empty for an error
	}{
		{"written by Python 2", "2", "/ä/c/é", "/ä/c/é", "/ä/c/é"},
		{"written by Python 2, looks like Latin-1", "2", "/a/c/Ã©", "/a/c/Ã©", "/a/c/Ã©"},
		{"copied as stored", "2", "/a/c/o", "/b/d/p", "/a/c/o"},
		{"copied as stored, Latin-1", "2", "/a/c/Ã©", "/b/d/p", "/a/c/é"},
		{"copied as stored, Python 2", "2", "/a/c/é", "/b/d/p", "/a/c/é"},
		{"version 3 is never Latin-1", "3", "/a/c/Ã©", "/b/d/p", "/a/c/Ã©"},
		{"row of a shard", "2", "/a/Ã§/o", "/.shards_a/ç-0", "/a/ç/o"},
		{"leading slash, copied", "1", "/o", "/a/c/p", "/a/c//o"},
		{"name that looks like a path", "1", "/a/d", "/a/c//a/d", "/a/c//a/d"},
		{"unknown version", "4", "/a/c/o", "/a/c/o", ""},
		{"no container", "2", "/a", "/a/c", ""},
		{"no object", "3", "/a/c", "/a/c/o", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			at := path(t, test.at)
			got, err := secrets(t, texts, "", "2").Keys(atrest.KeyID{Version: test.version, Path: test.stored}, at)
			if test.of == "" {
				require.ErrorContains(t, err, "key ID")
				return
			}
			require.NoError(t, err)
			want := secrets(t, texts, "", test.version).ActiveKeys(path(t, test.of))
			require.Equal(t, want.Container.EtagMAC("x"), got.Container.EtagMAC("x"))
			if at.IsObject() {
				require.Equal(t, want.Object.EtagMAC("x"), got.Object.EtagMAC("x"))
			}
		})
	}
}

func TestRoundTripAndWrongSecrets(t *testing.T) {
	p := path(t, "/a/c/o")
	s := secrets(t, map[string]string{"1": letters("a")}, "1", "2")
	h := http.Header{"X-Object-Meta-A": {"x", "y"}, "X-Object-Meta-Empty": {""}}
	require.False(t, atrest.Encrypted(h))
	body := atrest.NewBody(s.ActiveKeys(p))
	body.Etag = swift.EmptyMD5
	body.Store(h)
	body.Keys.EncryptUserMeta(h)
	require.NotContains(t, h, "X-Object-Meta-A")
	require.Contains(t, h, "X-Object-Meta-Empty")
	row := body.Keys.EncryptListingEtag(strings.Repeat("a long hash; ", 9))

	opened, err := s.OpenBody(h, p)
	require.NoError(t, err)
	require.Equal(t, body.Key.Encrypt("text", body.IV), opened.Key.Encrypt("text", opened.IV))
	meta, err := s.DecryptUserMeta(h, p)
	require.NoError(t, err)
	require.Equal(t, http.Header{"X-Object-Meta-A": {"x,y"}}, meta)
	plain, err := s.DecryptListingEtag("abc; slo_etag=d", p)
	require.NoError(t, err)
	require.Equal(t, "abc; slo_etag=d", plain)

	changed := secrets(t, map[string]string{"1": letters("b")}, "1", "2")
	_, err = changed.OpenBody(h, p)
	require.ErrorIs(t, err, atrest.ErrWrongSecret)
	_, err = changed.DecryptListingEtag(row, p)
	require.ErrorIs(t, err, atrest.ErrWrongSecret)

	other := secrets(t, map[string]string{"2": letters("b")}, "2", "2")
	_, err = other.OpenBody(h, p)
	require.Equal(t, &atrest.UnknownSecretError{ID: "1"}, err)

	// The inner keymaster encrypts, and the outer one's secrets still decrypt.
	both := atrest.SecretsFrom(atrest.WithSecrets(atrest.WithSecrets(context.Background(), s), other))
	require.Equal(t, "2", both.Active())
	require.Equal(t, []string{"1", "2"}, both.IDs())
	_, err = both.OpenBody(h, p)
	require.NoError(t, err)
}

func TestParseSecret(t *testing.T) {
	for text, valid := range map[string]bool{
		letters("a"): true, letters("a") + "\n" + letters("b"): true, letters("a")[1:] + "=": true, letters("a") + "==": true,
		"": false, letters("a")[4:]: false, letters("-"): false, letters("a") + " " + letters("a"): false,
	} {
		_, err := atrest.ParseSecret(text)
		require.Equal(t, valid, err == nil, text)
	}
}

func TestSecretsCannotBePrinted(t *testing.T) {
	secret, err := atrest.NewSecret(bytes.Repeat([]byte{'Z'}, 32))
	require.NoError(t, err)
	set, err := atrest.NewSecrets(map[string]atrest.Secret{"": secret}, "", "2")
	require.NoError(t, err)
	var out strings.Builder
	for _, v := range []any{secret, &secret, set, *set, struct{ s atrest.Secret }{secret}, struct{ S atrest.Secret }{secret}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			fmt.Fprintf(&out, verb, v)
		}
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "v", v)
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "v", v)
	}
	require.NotRegexp(t, `ZZZ|90 90|5a5a5a5a|0x5a, |Wlpa`, out.String())
	require.Equal(t, "(secret)", fmt.Sprint(atrest.NewKey()))
}

func TestMalformedValues(t *testing.T) {
	const iv = `"iv": "AAAAAAAAAAAAAAAAAAAAAA=="`
	for meta, want := range map[string]string{
		``:                          "malformed",
		`[]`:                        "malformed",
		`{` + iv + `}`:              "cipher",
		`{"cipher": "rot13"}`:       "cipher",
		`{"cipher": "AES_CTR_256"}`: "no IV",
		`{"cipher": "AES_CTR_256", "iv": "AAAA"}`:                         "IV of 3 bytes",
		`{"cipher": "AES_CTR_256", "iv": "?"}`:                            "malformed",
		`{"cipher": "AES_CTR_256", "body_key": {` + iv + `}, ` + iv + `}`: "body key of 0 bytes",
	} {
		_, err := atrest.ParseValue("AAAA; swift_meta=" + url.QueryEscape(meta))
		require.ErrorContains(t, err, want, meta)
	}
}

// Whatever parses has one stored form, and using it does not panic.
func FuzzParse(f *testing.F) {
	g := readGolden(f)
	for _, o := range g.Objects {
		f.Add(o.Header[atrest.BodyMetaHeader], o.Header[atrest.ListingEtagHeader])
	}
	s, p := secrets(f, g.Secrets, "", "2"), path(f, "/a/c/o")
	f.Fuzz(func(t *testing.T, meta, value string) {
		if m, err := atrest.ParseMeta(meta); err == nil {
			again, err := atrest.ParseMeta(m.String())
			require.NoError(t, err)
			require.Equal(t, m, again)
		}
		if v, err := atrest.ParseValue(value); err == nil {
			again, err := atrest.ParseValue(v.String())
			require.NoError(t, err)
			require.Equal(t, v, again)
		}
		h := http.Header{atrest.BodyMetaHeader: {meta}, atrest.EtagHeader: {value}, atrest.UserMetaHeader: {meta}, atrest.UserMetaPrefix + "A": {value}}
		_, err := s.OpenBody(h, p)
		require.Error(t, err, "there is no MAC")
		_, _ = s.DecryptUserMeta(h, p)
		_, _ = s.DecryptListingEtag(value, p)
	})
}
