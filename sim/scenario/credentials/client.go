package credentials

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
)

// longLifetime is longer than any run.
const longLifetime = 30 * 24 * time.Hour

// credential is a token or an S3 access key.
type credential struct {
	role    role // empty if Keystone has not issued it
	token   string
	key     *target.User // nil for a token
	expires time.Time
	revoked time.Time // zero unless it has been
}

// client keeps using its credentials after they have expired or been revoked.
type client struct {
	*run
	number int
	proxy  int // of the next request
	rng    *rand.Rand
	// loggedOut holds the tokens that logInAndOut has revoked last, the newest first.
	loggedOut     []*credential
	serviceTokens map[role]string
}

// useCredential sends the requests in the life of one credential.
func (c *client) useCredential(ctx context.Context) {
	switch c.rng.IntN(6) {
	case 0:
		c.keepReading(ctx, c.newToken(owner, time.Duration(1+c.rng.IntN(4))*time.Second))
	case 1, 2:
		token := c.newToken(owner, longLifetime)
		c.read(ctx, token)
		c.revoke(token)
		c.keepReading(ctx, token)
	case 3:
		key := &credential{role: owner, key: c.keystone.issueKey(), expires: c.now().Add(longLifetime)}
		c.read(ctx, key)
		c.read(ctx, key)
		c.revoke(key)
		c.keepReading(ctx, key)
	default:
		token := c.newToken(pick(c.rng, reader, guest, stranger), longLifetime)
		c.read(ctx, token)
		c.pause()
		c.send(ctx, &probe{method: http.MethodPut, credential: token})
		c.read(ctx, &credential{token: pick(c.rng, "", "gAAAAA"+strings.Repeat(fmt.Sprintf("%016x", c.rng.Uint64()), 8))})
	}
}

// logInAndOut sends the requests of a short session. Whenever a fault begins, some token has then just been revoked.
func (c *client) logInAndOut(ctx context.Context) {
	const remembered = 7
	token := c.newToken(owner, longLifetime)
	for range 1 + c.rng.IntN(3) {
		c.read(ctx, token)
	}
	c.revoke(token)
	c.loggedOut = slices.Insert(c.loggedOut[:min(len(c.loggedOut), remembered-1)], 0, token)
	c.pause()
	for _, old := range c.loggedOut {
		c.send(ctx, &probe{method: http.MethodHead, credential: old})
	}
}

// newToken returns a token that expires lifetime after the start of the current second.
func (c *client) newToken(r role, lifetime time.Duration) *credential {
	return &credential{role: r, token: c.keystone.issueToken(r, lifetime), expires: c.now().Truncate(time.Second).Add(lifetime)}
}

func (c *client) revoke(held *credential) {
	if held.key != nil {
		c.keystone.deleteKey(held.key)
	} else {
		c.keystone.server.Revoke(held.token)
	}
	held.revoked = c.now()
}

func (c *client) pause() {
	const mean = 400 * time.Millisecond
	time.Sleep(time.Duration(min(c.rng.ExpFloat64(), 5) * float64(mean)))
}

func (c *client) keepReading(ctx context.Context, held *credential) {
	for range 4 + c.rng.IntN(20) {
		c.read(ctx, held)
	}
}

// read sends a request that changes nothing, after a pause. Some of those with a token also have a service token.
func (c *client) read(ctx context.Context, held *credential) {
	p := &probe{method: http.MethodHead, credential: held}
	if held.role != "" && held.key == nil && c.rng.IntN(3) == 0 {
		p.service = pick(c.rng, service, stranger)
	}
	c.pause()
	c.send(ctx, p)
}

// send sends a probe to the next proxy, and checks the response.
func (c *client) send(ctx context.Context, p *probe) {
	k := c.connect(c.proxy)
	c.proxy++
	method, path := p.method, k.Account+container
	switch {
	case p.key != nil:
		method, path = http.MethodGet, "/"
	case method == http.MethodPut:
		path += "/intruder"
	}
	req, err := http.NewRequestWithContext(ctx, method, k.BaseURL+path, nil)
	if err != nil {
		panic(err) // the URL is made of constants
	}
	if p.token != "" {
		req.Header.Set("X-Auth-Token", p.token)
	}
	if p.service != "" {
		req.Header.Set("X-Service-Token", c.serviceToken(p.service))
	}
	if p.key != nil {
		s3.Sign(req, p.key, c.now())
	}
	if p.forged = c.rng.IntN(3) == 0; p.forged {
		c.keystone.forge(req.Header)
	}
	p.start = c.now()
	if resp, err := k.HTTP.Do(req); err == nil {
		p.status, p.txnID = resp.StatusCode, resp.Header.Get("X-Trans-Id")
		_ = resp.Body.Close() // only the status counts
	}
	p.end = c.now()
	if kind, text := p.check(c.keystone.setup, c.metOutage(p)); kind != "" {
		c.violate("access/"+kind, fmt.Sprintf("%s: client %d, %v", text, c.number, p))
	}
}

// serviceToken returns the client's token for X-Service-Token, which stays valid.
func (c *client) serviceToken(r role) string {
	if c.serviceTokens == nil {
		c.serviceTokens = map[role]string{}
	}
	if c.serviceTokens[r] == "" {
		c.serviceTokens[r] = c.keystone.issueToken(r, longLifetime)
	}
	return c.serviceTokens[r]
}
