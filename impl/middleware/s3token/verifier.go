package s3token

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"apus/impl/client/keystone"
	"apus/impl/host"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/swift"
	"apus/impl/web"
)

// The values of web.Proof.Err.
var (
	errRejected    = swift.E("s3token", "", swift.Invalid, errors.New("the signature or the access key is invalid"))
	errNoSecret    = swift.E("s3token", "", swift.NotImplemented, errors.New("secret keys cannot be read"))
	errUnavailable = swift.E("s3token", "", swift.Unavailable, errors.New("no response from Keystone"))
)

// user is the owner of an access key.
type user struct {
	project string
	headers identity.Headers
}

// result is the outcome of verifying a signature. It has both a user and an error if the
// signature is valid, but the secret is unknown.
type result struct {
	user *user
	err  error
}

// verifier verifies signatures with cached secrets, or else with Keystone.
type verifier struct {
	keystone *keystone.Client
	timeout  time.Duration // for one signature
	lifetime time.Duration // of a cached secret; zero if secrets are not read
	log      *slog.Logger
	cache    cache
	flights  flights
}

func newVerifier(client *keystone.Client, timeout, lifetime time.Duration, log *slog.Logger) *verifier {
	return &verifier{keystone: client, timeout: timeout, lifetime: lifetime, log: log, cache: cache{lifetime: lifetime}}
}

// maxWaits is how many other requests with the same access key a request waits for before it asks
// Keystone itself. Requests with wrong signatures therefore cannot hold it up for long.
const maxWaits = 3

// verify verifies the signature in p. Of the concurrent requests with one access key, one asks
// Keystone and the others then use the secret that it has cached. Only a request with the same
// signature of the same string takes over another's result: anyone who knows the access key can
// send a request on which Keystone fails.
func (v *verifier) verify(ctx context.Context, accessKey string, p *web.Proof) result {
	cached := v.cache.get(accessKey)
	if cached.signed(p) {
		return result{user: cached.user}
	}
	// Other requests may depend on this one, so it continues if its client disconnects.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), v.timeout)
	defer cancel()
	for range maxWaits {
		key := flightKey{accessKey: accessKey}
		if !v.mayReadSecret(cached) {
			key.signature = p.Signature // there is nothing else to share
		}
		f, first := v.flights.join(key, p)
		if first {
			return v.flights.lead(key, f, func() result { return v.ask(limited, accessKey, p) })
		}
		select {
		case <-f.done:
		case <-limited.Done():
			return result{err: errUnavailable}
		case <-ctx.Done():
			return result{err: errUnavailable}
		}
		if cached = v.cache.get(accessKey); cached.signed(p) {
			return result{user: cached.user}
		}
		if f.answers(p) {
			return f.result
		}
	}
	return v.ask(limited, accessKey, p)
}

// mayReadSecret reports whether Keystone may reveal the secret of the key with this cache entry.
func (v *verifier) mayReadSecret(cached *entry) bool {
	return v.lifetime > 0 && (cached == nil || cached.secret != "")
}

// ask has Keystone verify a signature, and caches the secret.
func (v *verifier) ask(ctx context.Context, accessKey string, p *web.Proof) result {
	cached := v.cache.get(accessKey)
	if cached.signed(p) { // another request has just finished
		return result{user: cached.user}
	}
	e := &entry{age: host.StartStopwatch()}
	var token *keystone.Token
	var err error
	switch {
	case !p.FormV4:
		token, err = v.keystone.CheckS3Signature(ctx, accessKey, p.StringToSign, p.Signature)
		if errors.Is(err, keystone.ErrInvalid) && p.AltStringToSign != nil {
			token, err = v.keystone.CheckS3Signature(ctx, accessKey, p.AltStringToSign, p.Signature)
		}
	case v.lifetime == 0:
		return result{err: errNoSecret}
	default:
		if e.secret, err = v.keystone.FindEC2Secret(ctx, accessKey); keystone.Status(err) == http.StatusForbidden {
			return result{err: errNoSecret}
		}
		if err == nil {
			token, err = v.checkWithSecret(ctx, accessKey, e.secret, p)
		}
	}
	switch {
	case errors.Is(err, keystone.ErrInvalid):
		return result{err: errRejected}
	case err != nil:
		v.log.Error("cannot verify an S3 signature", "err", err)
		return result{err: errUnavailable}
	case token.Project.ID == "" || token.ApplicationCredential.AccessRules != nil: // the rules describe no S3 requests
		return result{err: errRejected}
	}
	e.user, e.lifetime = &user{token.Project.ID, identity.User(token)}, token.ExpiresAt.Sub(token.IssuedAt)
	if e.secret == "" && !v.mayReadSecret(cached) {
		return result{e.user, errNoSecret}
	}
	return result{e.user, v.cacheSecret(ctx, accessKey, token.User.ID, e, p)}
}

// cacheSecret completes and caches the entry for a signature that Keystone has accepted. It returns
// an error if the secret remains unknown.
func (v *verifier) cacheSecret(ctx context.Context, accessKey, userID string, e *entry, p *web.Proof) (err error) {
	if e.secret == "" {
		e.secret, err = v.keystone.EC2Secret(ctx, userID, accessKey)
	}
	switch {
	case keystone.Status(err) == http.StatusForbidden:
		v.log.Warn("cannot read the secret of an S3 access key, so Keystone verifies every request and signed aws-chunked uploads fail; "+
			"let the service user read EC2 credentials, or set secret_cache_duration = 0", "err", err)
		v.cache.set(accessKey, e) // without a secret, so that it is not requested again for a while
		return errNoSecret
	case err != nil:
		v.log.Warn("cannot read the secret of an S3 access key", "err", err)
	case p.Check(e.secret): // which also lets s3api verify the signatures in the body
		v.cache.set(accessKey, e)
		return nil
	}
	v.cache.set(accessKey, nil) // Keystone has accepted what any cached secret did not
	return errUnavailable
}

// checkWithSecret verifies the signature of a form with version 4. Keystone cannot, because it derives
// the signing key from a string to sign that only requests have. It then sends Keystone a signature
// of its own, to learn whether the key's user is enabled and which roles that user has.
func (v *verifier) checkWithSecret(ctx context.Context, accessKey, secret string, p *web.Proof) (*keystone.Token, error) {
	if !p.Check(secret) {
		return nil, keystone.ErrInvalid
	}
	text := []byte("s3token") // neither a request nor a form policy, so the signature authorizes nothing
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write(text)
	return v.keystone.CheckS3Signature(ctx, accessKey, text, base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}
