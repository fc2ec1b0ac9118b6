package keystone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/host"
)

// Session is the result of a login.
type Session struct {
	// ID is the token, a secret.
	ID string
	*Token
	// identityURL is the root of the v3 API for requests other than logins.
	identityURL string
	// The token's age is measured locally, so that renewal does not depend on synchronized clocks.
	age      host.Stopwatch
	lifetime time.Duration
}

const (
	// renewBefore is how long before its expiry a token is replaced, unless that is more than
	// half its lifetime.
	renewBefore = 2 * time.Minute
	// loginPause is how long the failure of a login is reported without another attempt.
	loginPause = time.Second
)

func (s *Session) usable() bool { return s != nil && s.age.Elapsed() < s.lifetime }

func (s *Session) fresh() bool {
	return s != nil && s.age.Elapsed() < max(s.lifetime-renewBefore, s.lifetime/2)
}

// login holds the current session.
type login struct {
	current atomic.Pointer[Session]
	// lock is held during a login, and guards the fields after it. It is a channel so that
	// callers can stop waiting.
	lock   chan struct{}
	err    error
	failed host.Stopwatch
}

// Session returns the current session, and logs in if necessary. Concurrent callers share one
// login. While a token that is about to expire cannot be replaced, it remains in use.
func (c *Client) Session(ctx context.Context) (*Session, error) {
	l := &c.login
	s := l.current.Load()
	if s.fresh() {
		return s, nil
	}
	if s.usable() && len(l.lock) > 0 {
		return s, nil // another caller is renewing it
	}
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return nil, fmt.Errorf("waiting to log in to Keystone as %s: %w", c.cfg.Credentials, ctx.Err())
	}
	if s = l.current.Load(); s.fresh() {
		return s, nil
	}
	if l.err == nil || l.failed.Elapsed() >= loginPause {
		renewed, err := c.logIn(ctx)
		if errors.Is(err, context.Canceled) {
			return nil, err // the next caller tries again
		}
		if l.err, l.failed = err, host.StartStopwatch(); err == nil {
			l.current.Store(renewed)
			return renewed, nil
		}
	}
	if s.usable() {
		return s, nil
	}
	return nil, l.err
}

func (c *Client) logIn(ctx context.Context) (*Session, error) {
	if c.cfg.Credentials.Method == "" {
		return nil, errors.New("no credentials for Keystone are configured; set auth_type and its options")
	}
	s := &Session{age: host.StartStopwatch()}
	resp, err := c.send(ctx, nil, Request{Method: http.MethodPost, URL: v3URL(c.cfg.AuthURL) + "/auth/tokens", Body: c.cfg.Credentials.loginRequest()})
	if err == nil {
		s.Token, err = resp.token()
	}
	if err == nil {
		if s.ID = resp.Header.Get("X-Subject-Token"); !WellFormed(s.ID) {
			err = errors.New("the response has no X-Subject-Token")
		}
	}
	if Status(err) == http.StatusUnauthorized {
		err = fmt.Errorf("%w; check the credentials, and that the user has a role in the configured scope", err)
	}
	if err != nil {
		return nil, fmt.Errorf("logging in to Keystone as %s: %w", c.cfg.Credentials, err)
	}
	s.lifetime = s.ExpiresAt.Sub(s.IssuedAt)
	s.identityURL = v3URL(cmp.Or(c.cfg.IdentityURL, s.Catalog.Find("identity", c.cfg.Region, c.cfg.Interfaces...), c.cfg.AuthURL))
	return s, nil
}

// Do sends a request with the service user's token, and returns the response whatever its
// status. After a 401 it logs in again and repeats the request once. The request must be safe to
// repeat.
func (c *Client) Do(ctx context.Context, req Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	return c.do(ctx, req, nil)
}

// do implements Do. If stillValid is set, it decides whether a 401 has another cause than the
// session's token.
func (c *Client) do(ctx context.Context, req Request, stillValid func(context.Context, *Session) (bool, error)) (*Response, error) {
	if c.cfg.Credentials.Method == "" {
		return c.send(ctx, nil, req)
	}
	for attempt := 0; ; attempt++ {
		s, err := c.Session(ctx)
		if err != nil {
			return nil, err
		}
		resp, err := c.send(ctx, s, req)
		if err != nil || resp.Status != http.StatusUnauthorized {
			return resp, err
		}
		if stillValid != nil {
			if valid, err := stillValid(ctx, s); valid || err != nil {
				return resp, err
			}
		}
		if attempt > 0 {
			if stillValid != nil {
				return nil, fmt.Errorf("%w to a new token of %s", resp.Err(), c.cfg.Credentials)
			}
			return resp, nil
		}
		c.login.current.CompareAndSwap(s, nil)
	}
}

// send sends a request with the token of s, or with none if s is nil.
func (c *Client) send(ctx context.Context, s *Session, req Request) (*Response, error) {
	root, token := v3URL(cmp.Or(c.cfg.IdentityURL, c.cfg.AuthURL)), ""
	if s != nil {
		root, token = s.identityURL, s.ID
	}
	if strings.HasPrefix(req.URL, "/") {
		req.URL = root + req.URL
	}
	return c.transport.send(ctx, req, token)
}
