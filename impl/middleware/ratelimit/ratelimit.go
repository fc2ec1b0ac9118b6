// Package ratelimit is the ratelimit filter. It delays writes to accounts and containers, and
// rejects requests that would have to wait too long.
//
// account_ratelimit limits container PUTs and DELETEs per account and second.
// container_ratelimit_SIZE limits object writes in a container with at least SIZE objects, and
// container_listing_ratelimit_SIZE its listings; between two sizes the rate is interpolated
// linearly. The account sysmeta Global-Write-Ratelimit limits all writes to the account
// together, or is WHITELIST (no limits) or BLACKLIST (497 after one second). The options
// account_whitelist and account_blacklist have the same effect. The requests of other filters to
// internal accounts, which all tenants share, are not limited.
//
// # The shared state
//
// Each limit is a counter in the cache, under a key such as "ratelimit/a/c". It holds the time
// at which the next request is due, in units of 1/clock_accuracy seconds since the Unix epoch.
// A request adds 1/rate seconds and sleeps until its slot. A counter that is more than
// rate_buffer_seconds in the past is reset to the present, so a burst can use at most that
// much unused capacity. A request that would sleep for max_sleep_time_seconds undoes its
// increment and fails with 498. If the cache is missing or fails, nothing is limited.
package ratelimit

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	containerPrefix = "container_ratelimit_"
	listingPrefix   = "container_listing_ratelimit_"
	accountFlag     = "global-write-ratelimit" // sysmeta key
	blacklistSleep  = time.Second

	statusBlacklisted = 497
	statusRateLimited = 498
)

type settings struct {
	account              float64 // per second; 0 for no limit
	maxSleep, logSleep   time.Duration
	accuracy, buffer     int64 // ticks per second; seconds
	whitelist, blacklist []string
	containers, listings steps
	clock                host.Clock
	warned               sync.Once
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New reads the limits.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := &settings{
		account:  opts.Float("account_ratelimit", 0, 0, math.MaxFloat64),
		maxSleep: opts.Seconds("max_sleep_time_seconds", time.Minute), logSleep: opts.Seconds("log_sleep_time_seconds", 0),
		accuracy: opts.Int("clock_accuracy", 1000, 1, 1e6), buffer: opts.Int("rate_buffer_seconds", 5, 0, 1e6),
		whitelist: opts.List("account_whitelist"), blacklist: opts.List("account_blacklist"),
		containers: readSteps(opts, containerPrefix), listings: readSteps(opts, listingPrefix),
		clock: env.Host.Clock,
	}
	for name, list := range map[string][]string{"account_whitelist": s.whitelist, "account_blacklist": s.blacklist} {
		if len(list) > 0 {
			env.Host.Log.Warn("option is deprecated; set X-Account-Sysmeta-Global-Write-Ratelimit of the accounts instead", "option", name)
		}
	}
	env.Info.Register("ratelimit", map[string]any{
		"account_ratelimit": s.account, "max_sleep_time_seconds": s.maxSleep.Seconds(),
		"container_ratelimits": s.containers.table(), "container_listing_ratelimits": s.listings.table(),
	})
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

// handledKey marks the context of a request that has waited, in case the
// pipeline has the filter twice. A mark from before s3api does not count for an S3
// request, whose key may have looked like a Swift path there.
type handledKey struct{ s3 bool }

// Serve delays or rejects requests that exceed a limit.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	path, ok := req.API()
	handled := handledKey{s3: req.Meta.S3Versioning}
	authenticates := req.Method == "TEST" && req.Source != "" && req.Header.Get(info.ProbeMethodHeader) == "" // reaches no storage node
	if !ok || authenticates || ctx.Value(handled) != nil || info.IsInternal(req) || info.IsLookup(req) {
		return f.next.Serve(ctx, req)
	}
	if req.Meta.Cache == nil {
		if !req.AuthorizeOverride { // the proxy's own requests, such as those of replication, begin after the cache filter
			f.warned.Do(func() { req.Meta.Log.Warn("Cannot ratelimit without a memcached client") })
		}
		return f.next.Serve(ctx, req)
	}
	account := info.Account(ctx, f.next, req, path.Account)
	flag := account.Sysmeta[accountFlag]
	switch {
	case flag == "WHITELIST" || slices.Contains(f.whitelist, path.Account):
	case flag == "BLACKLIST" || slices.Contains(f.blacklist, path.Account):
		req.Meta.Log.Error("Returning 497 because of blacklisting", "account", path.Account)
		_ = host.Sleep(ctx, blacklistSleep) // a client that disconnects needs no response
		return web.HTML(statusBlacklisted, "Your account has been blacklisted")
	case account.Status >= http.StatusInternalServerError: // it may be blacklisted
		return web.NewResponse(http.StatusServiceUnavailable)
	default:
		limits, known := f.limits(ctx, req, path, flag)
		if !known {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		for _, l := range limits {
			if errResp := f.wait(ctx, req, l); errResp != nil {
				return errResp
			}
		}
	}
	return f.next.Serve(context.WithValue(ctx, handled, true), req)
}

// limit is a rate limit that applies to a request.
type limit struct {
	key  string
	rate float64 // per second
}

// limits returns the limits that apply to a request, in order. known is false if they depend on a lookup that has failed.
func (f *filter) limits(ctx context.Context, req *web.Request, path swift.Path, flag string) (out []limit, known bool) {
	known = true
	add := func(key string, rate float64) {
		if rate > 0 {
			out = append(out, limit{key, rate})
		}
	}
	size := func() int64 {
		c := info.Container(ctx, f.next, req, path.Account, path.Container)
		known = c.Status < http.StatusInternalServerError
		return c.ObjectCount
	}
	writes := isWrite(req.Method)
	switch {
	case path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodDelete):
		add("ratelimit/"+path.Account, f.account)
	case path.IsObject() && writes && len(f.containers) > 0:
		add("ratelimit/"+path.Account+"/"+path.Container, f.containers.rate(size()))
	case path.IsContainer() && req.Method == http.MethodGet && len(f.listings) > 0 && req.Header.Get(info.IncidentalListingHeader) == "":
		add("ratelimit_listing/"+path.Account+"/"+path.Container, f.listings.rate(size()))
	}
	if rate, err := strconv.ParseFloat(strings.TrimSpace(flag), 64); err == nil && writes && !math.IsInf(rate, 0) {
		add("ratelimit/global-write/"+path.Account, rate)
	}
	return out, known
}

func isWrite(method string) bool {
	switch method {
	case http.MethodPut, http.MethodDelete, http.MethodPost, "COPY", web.MethodRewrite:
		return true
	}
	return false
}

// wait sleeps until the request's slot. It returns an error response if the request must not
// proceed.
func (f *filter) wait(ctx context.Context, req *web.Request, l limit) *web.Response {
	d, err := f.reserve(ctx, req.Meta.Cache, l)
	switch {
	case errors.Is(err, errTooLong):
		req.Meta.Log.Error("Returning 498. Ratelimit (Max Sleep)", "method", req.Method, "path", req.Path, "sleep", d.Seconds())
		return web.HTML(statusRateLimited, "Slow down")
	case err != nil:
		return nil // fail open if the cache is down
	}
	if f.logSleep > 0 && d > f.logSleep {
		req.Meta.Log.Warn("Ratelimit sleep log", "sleep", d.Seconds(), "path", req.Path)
	}
	if d > 0 && host.Sleep(ctx, d) != nil {
		return web.NewResponse(swift.ClientGone.Status())
	}
	return nil
}

var errTooLong = errors.New("rate limit delay exceeds max_sleep_time_seconds")

// reserve takes the next slot and returns the time until it begins.
func (f *filter) reserve(ctx context.Context, cache web.Cache, l limit) (time.Duration, error) {
	now := ticks(f.clock.Now(), f.accuracy)
	step := int64(math.Round(float64(f.accuracy) / l.rate))
	due, err := cache.Incr(ctx, l.key, step, 0)
	if err != nil {
		return 0, err
	}
	need := int64(0)
	if now-due > f.buffer*f.accuracy {
		_ = cache.Set(ctx, l.key, strconv.AppendInt(nil, now+step, 10), 0) // on failure nothing is limited
	} else {
		need = max(0, due-now-step)
	}
	d := time.Duration(float64(need) / float64(f.accuracy) * float64(time.Second))
	if maxTicks := f.maxSleep.Seconds() * float64(f.accuracy); maxTicks-float64(need) <= float64(f.accuracy)/100 {
		if _, err := cache.Incr(ctx, l.key, -step, 0); err != nil {
			return 0, err
		}
		return d, errTooLong
	}
	return d, nil
}

func ticks(t time.Time, accuracy int64) int64 {
	const nano = int64(time.Second)
	return t.Unix()*accuracy + (int64(t.Nanosecond())*accuracy+nano/2)/nano
}
