package iam_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/s3/iamapi"
)

type object = map[string]any

// provider is an OIDC provider that an account has added with the client ID "app".
type provider struct {
	owner     client
	url, name string
	key       *ecdsa.PrivateKey
	roles     int
}

// addProvider starts a provider. serveKeys, if not nil, replaces the handler of its keys.
func addProvider(owner client, serveKeys http.HandlerFunc) *provider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(owner.t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/keys" && serveKeys != nil {
			serveKeys(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(object{
			"issuer": "http://" + r.Host, "jwks_uri": "http://" + r.Host + "/keys", "id_token_signing_alg_values_supported": []string{"ES256"},
			"keys": []jose.JSONWebKey{{Key: &key.PublicKey}},
		})
	}))
	owner.t.Cleanup(server.Close)
	owner.call("CreateOpenIDConnectProvider", "Url", server.URL, "ClientIDList.member.1", "app")
	return &provider{owner: owner, url: server.URL, name: iamapi.ProviderName(server.URL), key: key}
}

func (p *provider) token(changes object) string {
	claims := object{"iss": p.url, "sub": "ann", "aud": "app", "exp": time.Now().Unix() + 60}
	maps.Copy(claims, changes)
	text, err := json.Marshal(claims)
	require.NoError(p.owner.t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key}, nil)
	require.NoError(p.owner.t, err)
	signed, err := signer.Sign(text)
	require.NoError(p.owner.t, err)
	token, err := signed.CompactSerialize()
	require.NoError(p.owner.t, err)
	return token
}

// trust returns a statement of a trust policy. In the condition, IDP stands for the provider's name.
func (p *provider) trust(effect, condition string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":"sts:AssumeRoleWithWebIdentity","Principal":{"Federated":%q},"Condition":{%s}}`,
		effect, p.url, strings.ReplaceAll(condition, "IDP", p.name))
}

func (p *provider) role(statements ...string) *iamapi.Entity {
	p.roles++
	return p.owner.call("CreateRole", "RoleName", fmt.Sprint("r", p.roles), "AssumeRolePolicyDocument", document(statements...)).Role
}

func (p *provider) assume(role *iamapi.Entity, claims object) (*iamapi.Result, error) {
	return p.owner.with("", "").api().Call(p.owner.t.Context(), "AssumeRoleWithWebIdentity", "RoleArn", role.Arn, "WebIdentityToken", p.token(claims))
}

func TestAuthorizedParty(t *testing.T) {
	p := addProvider(start(t, oneNode()), nil)
	role := p.role(p.trust("Allow", `"StringEquals":{"IDP:aud":"app"}`))
	for _, claims := range []object{{}, {"aud": []string{"other", "app"}}, {"aud": "account", "azp": "app"}, {"azp": ""}} {
		if r, err := p.assume(role, claims); assert.NoError(t, err, claims) {
			assert.Equal(t, "app", r.Audience)
		}
	}
	for _, claims := range []object{{"aud": []string{"other", "app"}, "azp": "other"}, {"azp": "other"}, {"azp": 7}, {"aud": "other", "AZP": "app"}} {
		_, err := p.assume(role, claims)
		assert.True(t, iamapi.HasCode(err, "InvalidIdentityToken"), "%v: %v", claims, err)
	}
}

func TestClaimsInTrustPolicy(t *testing.T) {
	p := addProvider(start(t, oneNode()), nil)
	holds, fails, unknown := [2]bool{true, true}, [2]bool{}, [2]bool{false, true}
	distributed := object{"_claim_names": object{"groups": "s"}, "_claim_sources": object{"s": object{"endpoint": p.url}}}
	for _, c := range []struct {
		condition string
		claims    object
		want      [2]bool // whether an Allow applies, and whether a Deny does
	}{
		{`"StringEquals":{"IDP:uid":"12345678"}`, object{"uid": 12345678}, holds},
		{`"NumericLessThan":{"IDP:level":3}`, object{"level": 2}, holds},
		{`"NumericLessThan":{"IDP:level":3}`, object{"level": 3}, fails},
		{`"ForAnyValue:StringEquals":{"IDP:groups":"7"}`, object{"groups": []any{"a", 7}}, holds},
		{`"NumericEquals":{"IDP:uid":"9007199254740992"}`, object{"uid": 9007199254740993}, unknown},
		{`"StringEquals":{"IDP:level":"1"}`, object{"level": json.Number("1.0")}, unknown},
		{`"StringEquals":{"IDP:email":"a@x"}`, object{"email": "a@x", "email_verified": true}, holds},
		{`"StringEquals":{"IDP:email":"a@x"}`, object{"email": "a@x", "email_verified": false}, unknown},
		{`"StringNotEquals":{"IDP:email":"a@x"}`, object{"email": "a@x", "email_verified": "false"}, unknown},
		{`"StringEquals":{"IDP:email":"a@x"}`, object{"EMAIL": "a@x", "email_verified": false}, unknown},
		{`"StringEquals":{"IDP:phone_number":"1"}`, object{"phone_number": "1", "phone_number_verified": false}, unknown},
		{`"ForAnyValue:StringEquals":{"IDP:groups":"g"}`, distributed, unknown},
		{`"ForAllValues:StringEquals":{"IDP:groups":"g"}`, object{"hasgroups": true}, unknown},
		{`"ForAllValues:StringEquals":{"IDP:groups":"g"}`, object{"groups": []any{"g", object{"name": "h"}}}, unknown},
		{`"Null":{"IDP:address":"true"}`, object{"address": object{"country": "x"}}, unknown},
		{`"StringEquals":{"IDP:team":"a"}`, object{"Team": "a", "TEAM": "b"}, unknown},
		{`"StringEquals":{"IDP:team":"a"}`, object{"Team": "a"}, holds},
		{`"StringEquals":{"IDP:team":"a"}`, object{"team": nil}, fails},
		{`"Null":{"IDP:team":"true"}`, nil, holds},
		{`"StringEquals":{"IDP/:sub":"ann"}`, nil, holds},
		{`"StringEquals":{"IDP:oaud":"account"}`, object{"aud": "account", "azp": "app"}, holds},
		{`"StringEquals":{"other.example.com:sub":"ann"}`, nil, fails},
	} {
		_, byAllow := p.assume(p.role(p.trust("Allow", c.condition)), c.claims)
		_, byDeny := p.assume(p.role(p.trust("Allow", ""), p.trust("Deny", c.condition)), c.claims)
		for _, err := range []error{byAllow, byDeny} {
			require.True(t, err == nil || iamapi.HasCode(err, "AccessDenied"), err)
		}
		assert.Equal(t, c.want, [2]bool{byAllow == nil, byDeny != nil}, "%s with %v", c.condition, c.claims)
	}
}

func TestSubjectInPolicyOfRole(t *testing.T) {
	p := addProvider(start(t, oneNode()), nil)
	role := p.role(p.trust("Allow", ""))
	p.owner.call("PutRolePolicy", "RoleName", role.RoleName, "PolicyName", "home", "PolicyDocument", document(statement("Allow", "s3:*", "data/${"+p.name+":sub}/*")))
	s := p.owner.with("", "").session("AssumeRoleWithWebIdentity", "RoleArn", role.Arn, "WebIdentityToken", p.token(object{"sub": "in"}))
	for _, c := range []client{s, s.swift()} {
		c.want(200, "GET /data/in/a", "")
		c.want(403, "GET /data/out/b", "")
	}
	reseller := p.owner.with("admin:admin", "admin")
	reseller.call("UpdateAccount", "Account", "test", "Status", "Inactive")
	reseller.call("UpdateAccount", "Account", "test", "Status", "Active")
	s.want(403, "GET /data/in/a", "")
	s.with("", "").session("AssumeRoleWithWebIdentity", "RoleArn", role.Arn, "WebIdentityToken", p.token(object{"sub": "in"})).want(200, "GET /data/in/a", "")
}

func TestKeysOfProviderUnavailable(t *testing.T) {
	owner := start(t, oneNode())
	for name, serve := range map[string]http.HandlerFunc{
		"status":  func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		"no JSON": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>internal") },
		"closed":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		p := addProvider(owner, serve)
		role := p.role(p.trust("Allow", ""))
		_, err := p.assume(role, nil)
		assert.True(t, iamapi.HasCode(err, "IDPCommunicationError"), "%s: %v", name, err)
		assert.NotContains(t, fmt.Sprint(err), "internal")
		owner.call("DeleteRole", "RoleName", role.RoleName)
	}
}

// Adding a provider sends no request to it.
func TestIssuerNeedsTLS(t *testing.T) {
	owner := start(t, oneNode())
	for _, url := range []string{"http://login.example.com", "http://192.0.2.1:8080/a", "http://localhost.example.com", "http://127.0.0.1.example.com"} {
		owner.refused("ValidationError", "CreateOpenIDConnectProvider", "Url", url)
	}
	for _, url := range []string{"https://login.example.com/a", "http://localhost:8080", "http://127.0.8.1/a", "http://[::1]:8080"} {
		owner.call("CreateOpenIDConnectProvider", "Url", url)
	}
}
