package usercmd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/impl/s3/imports"
)

// startMoveWithPolicy returns a move whose source has the key k, a public policy with a further statement, and a public access block.
func startMoveWithPolicy(t *testing.T, statement string) *move {
	m, ctx := startMove(t, aio.Config{}), t.Context()
	m.ok(m.from.Create(ctx, nil))
	m.put("k", "secret")
	const public = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}`
	m.ok(m.from.SetSetting(ctx, "policy", []byte(`{"Version":"2012-10-17","Statement":[`+public+`,`+statement+`]}`)))
	m.ok(m.from.SetSetting(ctx, "publicAccessBlock", []byte("<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>")))
	return m
}

func TestImportedDenyAppliesFromTheStart(t *testing.T) {
	t.Parallel()
	m := startMoveWithPolicy(t, `{"Effect":"Deny","Principal":{"AWS":["test:ann","test:mover"]},"Action":"s3:*","Resource":["arn:aws:s3:::one","arn:aws:s3:::one/*"]}`)
	ann, mover := m.login("user add ann --policy admin"), m.login("user add mover --policy admin")
	reader, stranger := m.login("user add bob --policy read-only"), m.login("user add eve")
	check := func() {
		t.Helper()
		require.Equal(t, 403, ann.s3("GET", "/one/k", ""))
		asImport := bucketOf(t, m.to.Endpoint, ann.env["AWS_ACCESS_KEY_ID"], ann.env["AWS_SECRET_ACCESS_KEY"])
		asImport.Header.Set(imports.SourceHeader, strings.TrimPrefix(m.url, "http://")+"/one")
		require.ErrorContains(t, asImport.SetSetting(t.Context(), "policy", nil), "AccessDenied")
		require.Equal(t, 403, stranger.s3("GET", "/one/k", ""))
		require.Equal(t, 200, reader.s3("GET", "/one/k", ""))
		block, err := m.to.Setting(t.Context(), "publicAccessBlock")
		m.ok(err)
		require.Contains(t, string(block), "true")
	}
	for range 2 { // the policy does not stop the import, nor the block the policy
		mover.run("import " + m.url + " one")
		check()
	}
	mover.run("import " + m.url + " one --abandon")
	check()
	require.Equal(t, 403, mover.s3("GET", "/one/k", ""))
}

func TestRefusedPolicyLeavesNoImportUnprotected(t *testing.T) {
	t.Parallel()
	for refused, want := range map[string]int{`"Allow"`: 200, `"Deny"`: 403} {
		m := startMoveWithPolicy(t, `{"Effect":"Deny","Principal":{"AWS":"test:ann"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}`)
		m.change.Store(new(func(resp *http.Response) {
			if resp.Request.URL.Query().Has("policy") {
				rewriteBody(resp, func(s string) string { return strings.Replace(s, refused, refused+`,"Unknown":1`, 1) })
			}
		}))
		ann, bob := m.login("user add ann --policy read-only"), m.login("user add bob --policy read-only")
		require.NotEmpty(t, m.importAll("").NotBrought)
		require.Equal(t, 403, ann.s3("GET", "/one/k", ""), refused)
		require.Equal(t, want, bob.s3("GET", "/one/k", ""), refused)
		require.True(t, m.importAll(" --finish --without policy").Open)
		require.Equal(t, 200, ann.s3("GET", "/one/k", ""), refused)
	}
}
