package iam

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// This file has the actions on OIDC providers, and AssumeRoleWithWebIdentity.

const (
	maxProviderURL = 255
	maxClientIDs   = 100
	maxDocument    = 1 << 20 // of a provider
	maxWebToken    = 20000
	maxSubject     = 255 // as in OpenID Connect; a session does not keep a longer one
)

// validIssuer reports whether issuer can be the URL of an OIDC provider: an http or https URL in printable ASCII,
// without user, query, fragment, escapes, wildcards or "..".
func validIssuer(issuer string) bool {
	u, err := url.Parse(issuer)
	plain := !strings.ContainsFunc(issuer, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune("?#@*%\\", r) })
	return err == nil && plain && (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && len(issuer) <= maxProviderURL && !strings.Contains(u.Path, "..")
}

// isExposed reports whether a request to a URL would cross a network without TLS. Whoever can change the
// response there can sign tokens.
func isExposed(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	onLoopback := strings.EqualFold(u.Hostname(), "localhost") || err == nil && address.IsLoopback()
	return u.Scheme != "https" && !onLoopback
}

// providerName returns the name of the record of the OIDC provider that a request is about. CreateOpenIDConnectProvider
// gives it in the parameter Url, and the other actions in OpenIDConnectProviderArn.
func (c *call) providerName() (string, error) {
	if issuer := c.params.Get("Url"); c.action == "CreateOpenIDConnectProvider" {
		if !validIssuer(issuer) {
			return "", invalid("Url", issuer, "the issuer's URL, such as https://login.example.com/realms/acme")
		} else if u, err := url.Parse(issuer); err != nil || isExposed(u) && !c.listsIssuer(issuer) {
			return "", invalid("Url", issuer, "an https:// URL, unless its host is localhost or a loopback address, or oidc_issuers in [filter:iam] names it")
		}
		return iamapi.ProviderName(issuer), nil
	}
	text := c.params.Get("OpenIDConnectProviderArn")
	arn, ok := iamapi.ParseARN(text)
	if !ok || arn.Kind != string(directory.Provider) || !validIssuer("https://"+arn.Name) || c.swiftAccount(arn.Account, c.account.Account) != c.account.Account {
		return "", invalid("OpenIDConnectProviderArn", text, "the ARN of a provider of the account "+c.accountName(c.account.Account))
	}
	return iamapi.ProviderName(arn.Name), nil
}

// listParam returns a list in Amazon's query format: the parameters <param>.member.1, <param>.member.2 and so on.
func (c *call) listParam(param string) (list []string, err error) {
	for i := 1; c.params.Has(param + ".member." + strconv.Itoa(i)); i++ {
		list = append(list, c.params.Get(param+".member."+strconv.Itoa(i)))
	}
	return list, checkMembers(param, list)
}

func checkMembers(param string, list []string) error {
	if len(list) > maxClientIDs || slices.ContainsFunc(list, func(s string) bool { return s == "" || len(s) > maxProviderURL }) {
		return iamapi.Errorf("ValidationError", "%s can have %d members of 1 to %d bytes.", param, maxClientIDs, maxProviderURL)
	}
	return nil
}

// listsIssuer reports whether the option oidc_issuers has an issuer's URL, or a prefix of it that ends at a slash. The
// entry "*" does not count.
func (s *Service) listsIssuer(issuer string) bool {
	return slices.ContainsFunc(s.issuers, func(prefix string) bool { return strings.HasPrefix(issuer+"/", strings.TrimSuffix(prefix, "/")+"/") })
}

// createProvider adds a provider. The proxies will send requests to its URL, so the operator must have allowed that.
func (c *call) createProvider() (_ *result, err error) {
	r := directory.Record{Document: c.params.Get("Url")}
	if !c.caller.Reseller && !slices.Contains(c.issuers, "*") && !c.listsIssuer(r.Document) {
		return nil, iamapi.Errorf("AccessDenied", "The operator has not allowed the issuer %s. Ask for it to be added to oidc_issuers in [filter:iam].", r.Document)
	}
	if r.ClientIDs, err = c.listParam("ClientIDList"); err != nil {
		return nil, err
	}
	if r.Thumbprints, err = c.listParam("ThumbprintList"); err != nil {
		return nil, err
	}
	return c.create("AOPA", r)
}

func (c *call) getProvider() (*result, error) {
	if !c.target.Exists() {
		return nil, c.missing(c.target)
	}
	return &result{URL: c.target.Document, ClientIDList: iamapi.ListOf(c.target.ClientIDs), ThumbprintList: iamapi.ListOf(c.target.Thumbprints), Tags: c.entity(c.target).Tags}, nil
}

// listProviders returns all providers, because Amazon's action has no pages.
func (c *call) listProviders() (*result, error) {
	records, err := c.all(directory.Provider)
	list := &iamapi.List[iamapi.Entity]{}
	for _, r := range records {
		list.Members = append(list.Members, iamapi.Entity{Arn: c.arn(r).String()})
	}
	return &result{OpenIDConnectProviderList: list}, err
}

// changeClientIDs serves AddClientIDToOpenIDConnectProvider and RemoveClientIDFromOpenIDConnectProvider.
func (c *call) changeClientIDs() (*result, error) {
	return c.update(func(r *directory.Record) error {
		id := c.params.Get("ClientID")
		if r.ClientIDs = slices.DeleteFunc(r.ClientIDs, func(old string) bool { return old == id }); strings.HasPrefix(c.action, "Add") {
			r.ClientIDs = append(r.ClientIDs, id)
		}
		return checkMembers("ClientID", r.ClientIDs)
	})
}

func invalidToken(format string, args ...any) error {
	return iamapi.Errorf("InvalidIdentityToken", format, args...)
}

// assumeRoleWithWebIdentity exchanges an OIDC ID token for a session of a role. The request need not be signed. The
// token's issuer is contacted only if it is a provider of the role's account, so that a stranger cannot make the proxy
// send requests to a URL of their choice.
func (c *call) assumeRoleWithWebIdentity() (*result, error) {
	raw := strings.TrimSpace(c.params.Get("WebIdentityToken"))
	issuer := unverifiedIssuer(raw)
	if !validIssuer(issuer) {
		return nil, invalidToken("WebIdentityToken must be a signed JWT of at most %d bytes, with the claim iss.", maxWebToken)
	}
	trust, err := c.findRole("")
	var provider *record
	if err == nil && trust != nil {
		provider, _, err = c.lookUp(c.ctx, c.req).get(c.account.Child(directory.Provider, iamapi.ProviderName(issuer)), 0, func(p *record) bool {
			return strings.TrimSuffix(p.Document, "/") == strings.TrimSuffix(issuer, "/")
		})
	}
	if err != nil {
		return nil, err
	} else if provider == nil {
		return nil, invalidToken("The role does not exist, or its account has no OIDC provider for the issuer %s.", issuer)
	}
	id, err := c.verify(raw, issuer)
	if err != nil {
		return nil, err
	}
	values, audience, err := readClaims(id, provider.ClientIDs)
	if err != nil {
		return nil, err
	}
	tags, err := webTags(id.Claims)
	if err != nil {
		return nil, err
	}
	if c.setTags(tags); !c.trustsWebIdentity(trust, c.action, provider.Name.Name, values) {
		return nil, c.denied(strconv.Quote(id.Subject))
	} else if len(tags) > 0 && !c.trustsWebIdentity(trust, tagSession, provider.Name.Name, values) {
		return nil, c.deniedTags(strconv.Quote(id.Subject))
	}
	session := claims{Provider: refer(provider.Record, c.account), Audience: audience, Tags: tags}
	if len(id.Subject) <= maxSubject {
		session.Subject = id.Subject
	}
	out, err := c.beginSession(session, c.target.MaxSession)
	if err == nil {
		out.SubjectFromWebIdentityToken, out.Provider, out.Audience = id.Subject, issuer, audience
	}
	return out, err
}

// trustsWebIdentity reports whether the trust policy of the role c.target allows an action to the user of an OIDC
// provider. The policy must name the provider as a federated principal, and its conditions can test the claims of the
// user's token.
func (c *call) trustsWebIdentity(trust *accesspolicy.Policy, action, provider string, claims webClaims) bool {
	r := c.policyRequest("sts", c.target, accesspolicy.Principal{}, map[string][]string{"sts:rolesessionname": c.params["RoleSessionName"]})
	others := r.Value
	r.Action = action
	r.Principal.Key, r.Value = accesspolicy.FederatedName(provider), func(key string) ([]string, error) {
		if name, ok := accesspolicy.ClaimName(key, provider); ok {
			return claims.values(name)
		}
		return others(key)
	}
	d, _ := trust.Decide(r) // an error denies
	return d == accesspolicy.Allow
}

// unverifiedIssuer returns the issuer that a token claims, which only selects the provider that verifies it.
func unverifiedIssuer(token string) string {
	var claims struct{ Iss string }
	if parts := strings.Split(token, "."); len(parts) == 3 && len(token) <= maxWebToken {
		text, _ := base64.RawURLEncoding.DecodeString(parts[1]) // an error leaves the issuer empty
		_ = json.Unmarshal(text, &claims)
	}
	return claims.Iss
}

// keysFailure begins the library's error if it cannot fetch or parse the provider's keys. That error has no type.
const keysFailure = "failed to verify signature: fetching keys"

// verify checks a token's signature, issuer and times.
func (c *call) verify(raw, issuer string) (*oidc.IDToken, error) {
	unreadable := func(what string, err error) error {
		c.req.Meta.Log.Warn("cannot read the "+what+" of an OIDC provider", "issuer", issuer, "err", fmt.Sprintf("%.500s", err.Error()))
		return iamapi.Errorf("IDPCommunicationError", "The %s of the issuer %s cannot be read; the proxy's log says why.", what, issuer)
	}
	ctx := oidc.ClientContext(c.ctx, &http.Client{Transport: documentCache{c.Service}})
	provider, err := oidc.NewProvider(ctx, issuer)
	if err != nil {
		return nil, unreadable("configuration", err)
	}
	// The library accepts only the asymmetric algorithms that the provider has announced.
	id, err := provider.VerifierContext(ctx, &oidc.Config{SkipClientIDCheck: true, Now: c.host.Clock.Now}).Verify(ctx, raw)
	switch expired, isExpired := errors.AsType[*oidc.TokenExpiredError](err); {
	case err == nil:
		return id, nil
	case isExpired:
		return nil, iamapi.Errorf("ExpiredTokenException", "The token expired at %s.", expired.Expiry.UTC().Format(time.RFC3339))
	case strings.HasPrefix(err.Error(), keysFailure):
		return nil, unreadable("keys", err)
	}
	return nil, invalidToken("The token is invalid: %.200s.", err.Error())
}

// NewTransport returns a transport for requests to OIDC providers. caFile may be empty for the system's CAs.
func NewTransport(h *host.Host, caFile string) (*http.Transport, error) {
	tlsConfig, err := tlsconfig.Load(h, tlsconfig.Files{CA: caFile})
	return &http.Transport{
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, loadTimeout) // a dial outlives its request
			defer cancel()
			return h.Net.Dial(ctx, addr)
		},
		TLSClientConfig: tlsConfig, TLSHandshakeTimeout: loadTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10,
	}, err
}

// documentCache serves the documents of providers from the cache, so that unsigned requests cause few requests to them.
// It follows no redirect.
type documentCache struct{ *Service }

func (d documentCache) RoundTrip(req *http.Request) (*http.Response, error) {
	body, _, err := d.documents.get(req.Context(), req.URL.String(), 0, func(ctx context.Context) (*[]byte, int, error) {
		if isExposed(req.URL) {
			d.host.Log.Warn("reading from an OIDC provider without TLS, so others on the network can forge its tokens; use https", "url", req.URL.Redacted())
		}
		resp, err := d.transport.RoundTrip(req.Clone(ctx))
		if err != nil {
			return nil, len(req.URL.String()), err
		}
		defer resp.Body.Close() // only read from
		text, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument))
		if err == nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", resp.StatusCode)
		}
		return &text, len(text), err
	})
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(*body))}, nil
}
