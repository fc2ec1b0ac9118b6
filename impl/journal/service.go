package journal

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/iam/directory"
	"apus/impl/lib/panics"
	"apus/impl/lib/parsecache"
	"apus/impl/middleware"
	"apus/impl/s3/notification"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/web"
)

const source = "EV" // identifies sub-requests in logs

// Service is the filter. In a pipeline with the iam filter it also manages the targets, and delivers their events.
type Service struct {
	host     *host.Host
	next     web.Handler
	proxy    web.Handler // the app, for the queues
	metrics  *event.Sink
	common   *info.Common
	provided *middleware.Capabilities
	// iam returns the service of the iam filter, or nil if the pipeline has none.
	iam func() *iam.Service
	// id names this process in leases, and as the destination of its listeners' events.
	id           func() string
	parsed       parsecache.Cache[[]notification.Rule]
	configs      parsecache.Cache[replication.Config]
	listingLimit int
	// targetsChanged asks for the records of the targets to be read again.
	targetsChanged signal
	listeners      listeners
	mu             struct {
		sync.Mutex
		queues   map[string]*queue // by the name of the target
		statuses map[string]Report
	}
}

// New builds the filter, and provides the Service to the other filters.
func New(env *middleware.Env) web.Filter {
	s := &Service{
		host: env.Host, proxy: env.Proxy, metrics: env.Events, provided: env.Info,
		common: &info.Common{Policies: env.Swift.Policies}, targetsChanged: newSignal(), listingLimit: env.Swift.Limits.ContainerListingLimit,
		iam: sync.OnceValue(func() *iam.Service { return middleware.Provided[*iam.Service](env.Info) }),
		id:  sync.OnceValue(func() string { return strings.ToLower(randomName()) }),
	}
	s.mu.queues, s.mu.statuses = map[string]*queue{}, map[string]Report{}
	s.listeners = listeners{Service: s, added: newSignal()}
	env.Info.Provide(s)
	if env.Lifecycle != nil {
		s.register(env.Lifecycle)
	}
	return func(next web.Handler) web.Handler {
		s.next = next
		return s
	}
}

// register has the delivery run for as long as the daemon does.
func (s *Service) register(l *middleware.Lifecycle) {
	var wg sync.WaitGroup
	stop := func() {}
	l.OnStart(func(ctx context.Context) error {
		if !s.Enabled() {
			return nil
		}
		ctx, stop = context.WithCancel(ctx)
		wg.Go(func() { panics.Run(s.host.Log, "the delivery of events", func() { s.superviseSenders(ctx) }) })
		wg.Go(func() { panics.Run(s.host.Log, "the delivery to listeners", func() { s.listeners.run(ctx) }) })
		return nil
	})
	l.OnStop(func(context.Context) {
		stop()
		wg.Wait()
	})
}

// Enabled reports whether the proxy can have targets and listeners. s may be nil.
func (s *Service) Enabled() bool { return s != nil && s.iam() != nil }

// request returns a pre-authorized request that belongs to no client.
func (s *Service) request(method string, p swift.Path) *web.Request {
	r := web.NewRequest(method, "/v1"+p.String())
	r.Meta.Log, r.Meta.Start, r.Meta.AwaitSlowNodes = s.host.Log, s.host.Clock.Now(), true
	info.Begin(r, s.common)
	return r.PreAuthorized(method, r.Path, source)
}

// baseRequest returns a request whose sub-requests read a bucket as the S3 API does.
func (s *Service) baseRequest() *web.Request {
	r := s.request("GET", swift.Path{Account: swift.EventsAccount})
	r.Meta.S3Versioning, r.Meta.StrictContainers = true, true
	return r
}

// directory returns the store of the targets. The service must be enabled.
func (s *Service) directory() directory.Store {
	return s.iam().Store(s.request("GET", swift.Path{Account: swift.IdentitiesAccount}))
}

// warn logs an error, unless the daemon is stopping.
func (s *Service) warn(ctx context.Context, message string, err error, args ...any) {
	if err != nil && ctx.Err() == nil {
		s.host.Log.Warn(message, append(args, "error", err)...)
	}
}

func randomName() string {
	const length = 13 // 65 bits
	return rand.Text()[:length]
}

// signal wakes one goroutine. Calls of notify that it has not yet seen count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// await returns after a notification or a timeout, or with ctx's error.
func (s signal) await(ctx context.Context, timeout time.Duration) error {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-s:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}
