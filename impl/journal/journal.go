package journal

import (
	"context"
	"crypto/rand"
	"strings"
	"sync"

	"apus/impl/client/info"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/lib/wake"
	"apus/impl/middleware"
	"apus/impl/swift"
	"apus/impl/web"
)

// LogSource identifies sub-requests in logs.
const LogSource = "EV"

// Journal gives one pipeline access to the targets and their queues.
type Journal struct {
	host    *host.Host
	next    web.Handler // follows the journaling filter; for reads of buckets
	proxy   web.Handler // the app; for the queues
	metrics *event.Sink
	common  *info.Common
	iam     *iam.Service
	id      func() string
	// targetsChanged asks for the records of the targets to be read again.
	targetsChanged wake.Signal
	mu             struct {
		sync.Mutex
		queues  map[string]*Queue // by the name of the target
		reports map[string]Report // likewise
	}
}

// New returns the journal of a pipeline. next is the handler that follows the journaling filter.
//
// identities stores the records of the targets. It is nil in a pipeline without the iam filter, such as the
// object-expirer's. Such a journal can add rows to queues, but cannot read targets or [Journal.Run].
func New(env *middleware.Env, next web.Handler, identities *iam.Service) *Journal {
	j := &Journal{
		host:           env.Host,
		next:           next,
		proxy:          env.Proxy,
		metrics:        env.Events,
		common:         &info.Common{Policies: env.Swift.Policies},
		iam:            identities,
		id:             sync.OnceValue(func() string { return strings.ToLower(RandomName()) }),
		targetsChanged: wake.New(),
	}
	j.mu.queues, j.mu.reports = map[string]*Queue{}, map[string]Report{}
	return j
}

// ProxyID returns the random name of this process. It identifies the holder of a lease, and the proxy of a listener.
func (j *Journal) ProxyID() string { return j.id() }

// Request returns a pre-authorized request that belongs to no client.
func (j *Journal) Request(method string, p swift.Path) *web.Request {
	r := web.NewRequest(method, "/v1"+p.String())
	r.Meta.Log, r.Meta.Start, r.Meta.AwaitSlowNodes = j.host.Log, j.host.Clock.Now(), true
	info.Begin(r, j.common)
	return r.PreAuthorized(method, r.Path, LogSource)
}

// BaseRequest returns a request whose sub-requests read a bucket as the S3 API does.
func (j *Journal) BaseRequest() *web.Request {
	r := j.Request("GET", swift.Path{Account: swift.EventsAccount})
	r.Meta.S3Versioning, r.Meta.StrictContainers = true, true
	return r
}

// Warn logs an error, unless it is nil or the daemon is stopping.
func (j *Journal) Warn(ctx context.Context, message string, err error, args ...any) {
	if err != nil && ctx.Err() == nil {
		j.host.Log.Warn(message, append(args, "error", err)...)
	}
}

// RandomName returns a name that no other proxy chooses.
func RandomName() string {
	const length = 13 // 65 bits
	return rand.Text()[:length]
}
