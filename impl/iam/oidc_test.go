package iam_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/s3/iamapi"
)

// make console-test uses a complete provider. This one can also issue bad tokens.
func TestWebIdentity(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	var requests atomic.Int64
	idp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		_ = json.NewEncoder(w).Encode(map[string]any{
			"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys", "id_token_signing_alg_values_supported": []string{"RS256", "HS256", "none"},
			"keys": []jose.JSONWebKey{{Key: &key.PublicKey}, {Key: &curve.PublicKey}},
		})
	}))
	defer idp.Close()
	sign := func(algorithm jose.SignatureAlgorithm, key any, changes map[string]any) string {
		claims := map[string]any{"iss": idp.URL, "sub": "ann", "aud": "app", "exp": time.Now().Unix() + 60, "groups": []string{"staff", "data"}}
		maps.Copy(claims, changes)
		text, _ := json.Marshal(claims)
		signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
		require.NoError(t, err)
		signed, err := signer.Sign(text)
		require.NoError(t, err)
		token, err := signed.CompactSerialize()
		require.NoError(t, err)
		return token
	}

	owner, name := start(t, oneNode()), iamapi.ProviderName(idp.URL)
	provider := owner.call("CreateOpenIDConnectProvider", "Url", idp.URL, "ClientIDList.member.1", "app").OpenIDConnectProviderArn
	role := owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", document(`{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",
		"Principal":{"Federated":"`+provider+`"},"Condition":{"ForAnyValue:StringEquals":{"`+name+`:groups":"data"}}}`)).Role.Arn
	owner.call("AttachRolePolicy", "RoleName", "r", "PolicyArn", iamapi.PolicyARN("read-only"))
	anyone, good := owner.with("", ""), sign(jose.RS256, key, nil)
	s := anyone.session("AssumeRoleWithWebIdentity", "RoleArn", role, "RoleSessionName", "ann", "WebIdentityToken", good)
	s.want(200, "GET /data/in/a", "")
	s.want(403, "PUT /data/in/a", "")

	parts := strings.Split(good, ".")
	for token, code := range map[string]string{
		sign(jose.RS256, key, map[string]any{"exp": time.Now().Unix() - 1}):                                          "ExpiredTokenException",
		sign(jose.RS256, key, map[string]any{"exp": nil}):                                                            "InvalidIdentityToken",
		sign(jose.RS256, key, map[string]any{"nbf": time.Now().Unix() + 3600}):                                       "InvalidIdentityToken",
		sign(jose.RS256, key, map[string]any{"iss": idp.URL + "/other"}):                                             "InvalidIdentityToken",
		sign(jose.RS256, key, map[string]any{"iss": "https://" + name}):                                              "InvalidIdentityToken",
		sign(jose.RS256, key, map[string]any{"aud": "other"}):                                                        "InvalidIdentityToken",
		sign(jose.RS256, key, map[string]any{"groups": "staff", "GROUPS": "data"}):                                   "AccessDenied",
		sign(jose.ES256, curve, nil):                                                                                 "InvalidIdentityToken",
		sign(jose.HS256, x509.MarshalPKCS1PublicKey(&key.PublicKey), nil):                                            "InvalidIdentityToken",
		base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".":                        "InvalidIdentityToken",
		parts[0] + "." + strings.Split(sign(jose.RS256, key, map[string]any{"sub": "bob"}), ".")[1] + "." + parts[2]: "InvalidIdentityToken",
		"garbage": "InvalidIdentityToken",
	} {
		anyone.refused(code, "AssumeRoleWithWebIdentity", "RoleArn", role, "WebIdentityToken", token)
	}
	assert.LessOrEqual(t, requests.Load(), int64(4))
	owner.user("u", "admin").refused("AccessDenied", "AssumeRole", "RoleArn", role)

	tagged := sign(jose.RS256, key, map[string]any{"https://aws.amazon.com/tags": map[string]any{"principal_tags": map[string]any{"dir": []string{"in"}}}})
	flat := sign(jose.RS256, key, map[string]any{"https://aws.amazon.com/tags/principal_tags/dir": "in"})
	for i, c := range []struct {
		actions, token string
		status         int
	}{{"sts:*", tagged, 200}, {"sts:*", flat, 200}, {"sts:*", good, 403}, {"sts:AssumeRoleWithWebIdentity", good, 403}} {
		name := fmt.Sprint("tagged", i)
		arn := owner.call("CreateRole", "RoleName", name, "AssumeRolePolicyDocument", document(`{"Effect":"Allow","Action":"`+c.actions+`","Principal":{"Federated":"`+provider+`"}}`)).Role.Arn
		owner.call("PutRolePolicy", "RoleName", name, "PolicyName", "p", "PolicyDocument", ownDirectory)
		anyone.session("AssumeRoleWithWebIdentity", append(tags("dir", "in"), "RoleArn", arn, "WebIdentityToken", c.token)...).want(c.status, "GET /data/in/a", "")
	}
	anyone.refused("AccessDenied", "AssumeRoleWithWebIdentity", "RoleArn", role, "WebIdentityToken", tagged)
	owner.call("DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", provider)
	s.want(403, "GET /data/in/a", "")
}
