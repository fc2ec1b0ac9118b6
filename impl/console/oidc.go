package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"apus/impl/daemon"
	"apus/impl/iam"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

// oidcLogin logs users in by the authorization code flow with PKCE. STS verifies the ID token, and decides whether its user may assume the role.
type oidcLogin struct {
	issuer, role string
	config       oauth2.Config
	client       *http.Client
	provider     atomic.Pointer[oidc.Provider] // nil until it has responded
}

// newOIDCLogin returns nil if no provider is configured.
func newOIDCLogin(env daemon.ConsoleEnv) (*oidcLogin, error) {
	opts := env.Options
	if opts.Issuer == "" {
		return nil, nil
	}
	transport, err := iam.NewTransport(env.Host, opts.CAFile)
	return &oidcLogin{
		issuer: opts.Issuer, role: opts.RoleARN, config: oauth2.Config{ClientID: opts.ClientID, ClientSecret: opts.ClientSecret, Scopes: opts.Scopes},
		client: &http.Client{Transport: transport, Timeout: 10 * time.Second},
	}, err
}

// flow returns the configuration of the flow for a browser, and the context for its requests.
func (v *visit) flow() (oauth2.Config, context.Context, error) {
	o := v.oidc
	if o == nil {
		return oauth2.Config{}, nil, refusal(http.StatusNotFound, "This console has no OIDC provider.")
	}
	ctx := oidc.ClientContext(v.ctx, o.client)
	if o.provider.Load() == nil {
		provider, err := oidc.NewProvider(ctx, o.issuer)
		if err != nil {
			v.req.Meta.Log.Warn("cannot read the configuration of the console's OIDC provider", "issuer", o.issuer, "err", err)
			return oauth2.Config{}, nil, refusal(http.StatusBadGateway, "The OIDC provider does not respond; the proxy's log says more.")
		}
		o.provider.Store(provider)
	}
	config := o.config
	config.Endpoint, config.RedirectURL = o.provider.Load().Endpoint(), scheme(v.secure())+v.req.Host+"/oidc/callback"
	return config, ctx, nil
}

func (v *visit) startOIDC() (*web.Response, error) {
	config, _, err := v.flow()
	if err != nil {
		return nil, err
	}
	state, verifier := rand.Text(), oauth2.GenerateVerifier()
	v.setCookie(oidcCookie, state+"."+verifier+"."+base64.RawURLEncoding.EncodeToString([]byte(localPath(v.param("next")))), 10*time.Minute)
	return v.redirect(config.AuthCodeURL(state, oauth2.S256ChallengeOption(verifier), oidc.Nonce(state))), nil
}

func (v *visit) finishOIDC() (*web.Response, error) {
	parts := strings.Split(v.cookie(oidcCookie), ".")
	if len(parts) != 3 || subtle.ConstantTimeCompare([]byte(parts[0]), []byte(v.param("state"))) != 1 { // any page can cause this, so it changes nothing
		return nil, refusal(http.StatusBadRequest, "This login was not begun in this browser, or has taken too long. Try again.")
	}
	v.setCookie(oidcCookie, "", 0)
	takeBack, ok := v.attempts.begin(v.req.RemoteAddr, v.param("state"))
	switch {
	case !ok:
		return nil, refusal(http.StatusTooManyRequests, "Too many logins have failed. Try again in a minute.")
	case v.param("error") != "":
		return nil, refusal(http.StatusForbidden, fmt.Sprintf("The OIDC provider has refused the login: %.200s", cmp.Or(v.param("error_description"), v.param("error"))))
	}
	config, ctx, err := v.flow()
	if err != nil {
		return nil, err
	}
	token, err := config.Exchange(ctx, v.param("code"), oauth2.VerifierOption(parts[1]))
	if err != nil {
		v.req.Meta.Log.Warn("the OIDC provider has refused a code", "issuer", v.oidc.issuer, "err", err)
		return nil, refusal(http.StatusForbidden, "The OIDC provider has not confirmed the login; the proxy's log says why.")
	}
	raw, _ := token.Extra("id_token").(string)
	claims := readClaims(raw)
	name := cmp.Or(claims.Username, claims.Email, claims.Subject)
	v.session = &session{}
	params := []string{"RoleArn", v.oidc.role, "RoleSessionName", sessionName(name), "WebIdentityToken", raw}
	r, err := v.call("AssumeRoleWithWebIdentity", append(params, "DurationSeconds", strconv.Itoa(int(v.sessions.life.Seconds())))...)
	if iamapi.HasCode(err, "ValidationError") { // the role does not allow that long
		r, err = v.call("AssumeRoleWithWebIdentity", params...)
	}
	if v.session = nil; err != nil {
		return nil, err
	} else if claims.Nonce != parts[0] {
		return nil, refusal(http.StatusForbidden, "The OIDC provider has sent the token of another login.")
	}
	takeBack()
	next, _ := base64.RawURLEncoding.DecodeString(parts[2]) // localPath checks it
	return v.begin(&session{keys: *r.Credentials, name: name, user: " " + claims.Subject}, string(next))
}

type idClaims struct {
	Subject  string `json:"sub"`
	Username string `json:"preferred_username"`
	Email    string `json:"email"`
	Nonce    string `json:"nonce"`
}

// readClaims returns the claims of a token without verifying it.
func readClaims(token string) (c idClaims) {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		text, _ := base64.RawURLEncoding.DecodeString(parts[1]) // STS refuses a malformed token
		_ = json.Unmarshal(text, &c)
	}
	return c
}

// sessionName returns a name in the characters that STS allows.
func sessionName(name string) string {
	name = strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("+=,.@-", r) {
			return r
		}
		return '_'
	}, name)
	return name[:min(len(name), 64)]
}
