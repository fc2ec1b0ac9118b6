package authtoken

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/client/keystone"
	"apus/impl/host"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

const (
	// maxValidBytes and maxInvalidBytes limit the two caches in the process. They are separate
	// so that invalid tokens cannot evict valid ones.
	maxValidBytes   = 64 << 20
	maxInvalidBytes = 4 << 20
	// invalidTime is how long a refusal is cached. It is short because a Keystone server also
	// refuses valid tokens while it lacks a new Fernet key.
	invalidTime = 10 * time.Second
	// maxPending limits the number of tokens that are being looked up at once.
	maxPending = 1024
)

var errBusy = errors.New("too many tokens are waiting for validation")

// validator finds tokens in the caches or has Keystone validate them.
type validator struct {
	*settings
	clock  host.Clock
	client *keystone.Client
	shared *sharedCache
	// valid is keyed by token, and invalid and lookups by the result of lookupKey.
	valid, invalid *localCache
	lookups        singleflight.Group
	pending        atomic.Int32
}

func newValidator(s *settings, clock host.Clock, client *keystone.Client, shared *sharedCache) *validator {
	return &validator{
		settings: s, clock: clock, client: client, shared: shared,
		valid: newLocalCache(maxValidBytes), invalid: newLocalCache(maxInvalidBytes),
	}
}

// validate returns the entry of a valid token, keystone.ErrInvalid, or another error if the token
// could not be checked. Concurrent calls for one token share a lookup.
func (v *validator) validate(ctx context.Context, meta *web.Meta, token string, allowExpired bool) (*entry, error) {
	e, ok := v.valid.get(token)
	if !ok {
		if !keystone.WellFormed(token) || isTempauthToken(token) || strings.HasPrefix(token, iamapi.TokenPrefix) {
			return nil, keystone.ErrInvalid
		}
		result, err, _ := v.lookups.Do(lookupKey(token, allowExpired), func() (any, error) {
			// Other requests may be waiting, so the lookup outlasts this one. It has its own timeouts.
			return v.lookUp(context.WithoutCancel(ctx), meta, token, allowExpired)
		})
		if err != nil {
			return nil, err
		}
		e = result.(*entry)
	}
	if !allowExpired && !v.clock.Now().Before(e.expires) {
		return nil, keystone.ErrInvalid
	}
	return e, nil
}

func lookupKey(token string, allowExpired bool) string {
	if allowExpired {
		return token + " expired"
	}
	return token
}

// isTempauthToken reports whether a token has one of tempauth's formats. Such tokens are not sent
// to Keystone, so that tempauth neither loads it nor depends on it.
func isTempauthToken(token string) bool {
	const fernet, jws, digits = "gAAAAA", "eyJ", 32
	if strings.HasPrefix(token, fernet) || strings.HasPrefix(token, jws) {
		return false
	}
	at := max(len(token)-digits, 0)
	return strings.Contains(token, "ftk"+fernet) || strings.HasSuffix(token[:at], "tk") && strings.Trim(token[at:], "0123456789abcdef") == ""
}

func (v *validator) lookUp(ctx context.Context, meta *web.Meta, token string, allowExpired bool) (*entry, error) {
	if e, ok := v.valid.get(token); ok { // another lookup has just ended
		return e, nil
	}
	key := lookupKey(token, allowExpired)
	if _, refused := v.invalid.get(key); refused {
		return nil, keystone.ErrInvalid
	}
	age := host.StartStopwatch() // the token may be revoked at any time after this
	var e *entry
	t, keep, err := v.fetch(ctx, meta.Cache, token, allowExpired, age)
	if err == nil {
		e, err = v.newEntry(t)
	}
	switch {
	case err == nil:
		v.valid.put(token, e, age, keep)
	case errors.Is(err, keystone.ErrInvalid):
		meta.Log.Debug("Keystone refused the token")
		v.invalid.put(key, nil, age, min(invalidTime, v.cacheTime))
	default:
		meta.Log.Error("cannot validate a token", "err", err)
	}
	return e, err
}

// fetch gets a token's description from the shared cache or from Keystone. It may be kept until
// age reaches keep.
func (v *validator) fetch(ctx context.Context, swiftCache web.Cache, token string, allowExpired bool, age host.Stopwatch) (t *keystone.Token, keep time.Duration, err error) {
	defer v.pending.Add(-1)
	if v.pending.Add(1) > maxPending {
		return nil, 0, errBusy
	}
	if t, keep = v.shared.get(ctx, swiftCache, token); t != nil {
		return t, keep, nil
	}
	t, err = v.client.Validate(ctx, token, keystone.ValidateOptions{Catalog: v.catalog, AllowExpired: allowExpired})
	if err == nil {
		v.shared.put(ctx, swiftCache, token, t, age)
	}
	return t, v.cacheTime, err
}
