package notify

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/lib/keylock"
	"apus/impl/lib/wake"
	"apus/impl/queue/rows"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// MaxListeners limits the listeners of one proxy, and MaxAccountListeners those among them for the buckets of one account.
	MaxListeners        = 1000
	MaxAccountListeners = 250
	// listenerBuffer is the number of events by which a listener may fall behind.
	listenerBuffer = 4 * pageSize
	// A proxy subscribes to a bucket for subscriptionLife, which allows for the skew of clocks, and renews that earlier.
	subscriptionLife    = 10 * time.Minute
	subscriptionRenewal = 3 * time.Minute
	// abandonedAge is the age at which a row is taken to be that of a proxy that has died.
	abandonedAge = time.Hour
	// dispatchBackoff is the pause after a failed read of the queue.
	dispatchBackoff = 3 * time.Second
	// unsubscribeTimeout limits the time that a stopping proxy takes to end its subscriptions.
	unsubscribeTimeout = time.Second
)

// ErrTooManyListeners is returned by Listen.
var ErrTooManyListeners = errors.New("this proxy has too many listeners")

// Listener receives the events of a bucket until it is closed.
type Listener struct {
	// Events is closed if the listener falls too far behind, or its bucket is deleted.
	Events <-chan *notification.Event

	events chan *notification.Event
	rule   *notification.Rule
	bucket swift.Path
	all    *listeners
}

// listeners holds those of one proxy. While it has any for a bucket, the writers of all proxies queue that bucket's events for it.
type listeners struct {
	*Service
	added wake.Signal
	// changes orders the changes of each subscription.
	changes keylock.Map
	mu      struct {
		sync.Mutex
		count   int
		buckets map[swift.Path]*subscription
		cache   web.Cache // the proxy's, which must forget a bucket whose subscription changes
	}
}

type subscription struct {
	listeners []*Listener
	age       host.Stopwatch
}

// Listen returns a listener for the events that a rule selects. In a strong policy it gets those of all later writes.
func (s *Service) Listen(ctx context.Context, client *web.Request, bucket swift.Path, rule *notification.Rule) (*Listener, error) {
	all, events := &s.listeners, make(chan *notification.Event, listenerBuffer)
	l := &Listener{Events: events, events: events, rule: rule, bucket: bucket, all: all}
	defer all.changes.Acquire(ctx, bucket.String())()
	if err := all.add(l, client.Meta.Cache); err != nil {
		return nil, err
	}
	all.added.Wake()
	if err := all.subscribe(ctx, bucket, true); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// add registers a listener in this proxy's memory, unless the proxy or the bucket's account has too many.
func (all *listeners) add(l *Listener, cache web.Cache) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	ofAccount := 0
	for bucket, sub := range all.mu.buckets {
		if bucket.Account == l.bucket.Account {
			ofAccount += len(sub.listeners)
		}
	}
	if all.mu.count == MaxListeners || ofAccount == MaxAccountListeners {
		return ErrTooManyListeners
	}
	if all.mu.buckets == nil {
		all.mu.buckets = map[swift.Path]*subscription{}
	}
	if all.mu.buckets[l.bucket] == nil {
		all.mu.buckets[l.bucket] = &subscription{age: host.StartStopwatch()}
	}
	sub := all.mu.buckets[l.bucket]
	all.mu.count, all.mu.cache, sub.listeners = all.mu.count+1, cache, append(sub.listeners, l)
	return nil
}

func (all *listeners) cache() web.Cache {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.mu.cache
}

// Close ends the listener. It may be called several times.
func (l *Listener) Close() {
	l.all.mu.Lock()
	defer l.all.mu.Unlock()
	l.closeLocked()
}

func (l *Listener) closeLocked() {
	if sub := l.all.mu.buckets[l.bucket]; sub != nil && slices.Contains(sub.listeners, l) {
		sub.listeners = slices.DeleteFunc(slices.Clone(sub.listeners), func(o *Listener) bool { return o == l })
		l.all.mu.count--
		close(l.events)
	}
}

// subscribe starts or renews this proxy's subscription to a bucket, or ends it if on is false. A subscription is an item
// of the bucket's sysmeta with an expiry time, which tells all proxies to queue the bucket's events for this one. The
// same POST removes the expired subscriptions, which dead proxies have left.
func (all *listeners) subscribe(ctx context.Context, bucket swift.Path, on bool) error {
	const prefix = "X-Container-Sysmeta-"
	req, until := all.journal.Request(http.MethodPost, bucket), ""
	req.Meta.StrictContainers, req.Meta.Cache = true, all.cache()
	for key, value := range info.Container(ctx, all.next, req, bucket.Account, bucket.Container).Sysmeta {
		if strings.HasPrefix(key, listenerKey) && all.hasPassed(value) {
			req.Header.Set(prefix+key, "")
		}
	}
	if on {
		until = swift.TimestampOf(all.host.Clock.Now().Add(subscriptionLife)).Normal()
	}
	req.Header.Set(prefix+listenerKey+all.journal.ProxyID(), until)
	resp := all.next.Serve(ctx, req)
	resp.Discard()
	if !resp.OK() {
		return rows.Unexpected(req, resp)
	}
	return nil
}

// ServeListeners passes the queued events to this proxy's listeners, until ctx ends.
func (s *Service) ServeListeners(ctx context.Context) { s.listeners.run(ctx) }

// run sleeps until there is a listener, and then polls the queue for as long as any bucket is subscribed to. When ctx
// ends, it ends the subscriptions.
func (all *listeners) run(ctx context.Context) {
	for all.added.Wait(ctx, maxIdleWait) == nil {
		if len(all.subscribed()) == 0 {
			continue
		}
		all.removeAbandoned(ctx)
		for len(all.subscribed()) > 0 && host.Sleep(ctx, pollInterval) == nil {
			all.maintain(ctx)
			if err := all.dispatch(ctx); err != nil {
				all.journal.Warn(ctx, "cannot read the events for listeners", err)
				_ = host.Sleep(ctx, dispatchBackoff) // the loop notices its end
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unsubscribeTimeout)
	defer cancel()
	for _, bucket := range all.subscribed() {
		_ = all.subscribe(ctx, bucket, false) // otherwise it expires
	}
}

// maxIdleWait stands for no timeout.
const maxIdleWait = 1000 * time.Hour

func (all *listeners) subscribed() []swift.Path {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.SortedFunc(maps.Keys(all.mu.buckets), func(a, b swift.Path) int { return strings.Compare(a.String(), b.String()) })
}

// dispatch passes the events that are queued for this proxy to its listeners. It removes their rows, including any that
// it cannot decode.
func (all *listeners) dispatch(ctx context.Context) error {
	return all.journal.ListenerQueue().Drain(ctx, rows.Range{Prefix: all.journal.ProxyID() + "/", Limit: pageSize}, all.host.Clock.Now, func(page rows.Page) ([]rows.Row, error) {
		var errs error
		for _, r := range page.Rows {
			if e, err := all.decode(r); err != nil {
				errs = err
			} else {
				all.pass(&e.Event)
			}
		}
		return page.Rows, errs
	})
}

// pass gives an event to each listener whose rule selects it. It closes a listener whose buffer is full, so that a slow
// client does not delay the others.
func (all *listeners) pass(e *notification.Event) {
	all.mu.Lock()
	defer all.mu.Unlock()
	sub := all.mu.buckets[swift.Path{Account: e.Account, Container: e.Bucket}]
	if sub == nil {
		return
	}
	for _, l := range sub.listeners {
		if !l.rule.Selects(e.Name, e.Key) {
			continue
		}
		select {
		case l.events <- e:
		default:
			l.closeLocked()
		}
	}
}

// maintain renews the subscriptions that have listeners, and ends the others.
func (all *listeners) maintain(ctx context.Context) {
	for _, bucket := range all.subscribed() {
		if hasListeners, isOld := all.state(bucket); !hasListeners || isOld {
			all.journal.Warn(ctx, "cannot change the subscription to a bucket", all.update(ctx, bucket), "path", bucket.String())
		}
	}
}

// state reports whether the subscription to a bucket still has listeners, and whether it is due for renewal.
func (all *listeners) state(bucket swift.Path) (hasListeners, isOld bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	sub := all.mu.buckets[bucket]
	return len(sub.listeners) > 0, sub.age.Elapsed() > subscriptionRenewal
}

// update renews the subscription to a bucket if it has listeners, and ends it otherwise. If the renewal fails, update
// closes the listeners, which would otherwise miss events without noticing.
func (all *listeners) update(ctx context.Context, bucket swift.Path) error {
	defer all.changes.Acquire(ctx, bucket.String())()
	hasListeners, _ := all.state(bucket)
	err := all.subscribe(ctx, bucket, hasListeners)
	all.mu.Lock()
	defer all.mu.Unlock()
	sub := all.mu.buckets[bucket]
	sub.age = host.StartStopwatch()
	if !hasListeners || err != nil {
		for _, l := range sub.listeners {
			l.closeLocked()
		}
		delete(all.mu.buckets, bucket)
	}
	if failed, ok := errors.AsType[*rows.StatusError](err); ok && failed.Status == http.StatusNotFound {
		return nil
	}
	return err
}

// removeAbandoned removes the rows that were queued for proxies that have died.
func (all *listeners) removeAbandoned(ctx context.Context) {
	now := all.host.Clock.Now
	all.journal.Warn(ctx, "cannot remove old events for listeners", all.journal.ListenerQueue().Drain(ctx, rows.Range{Limit: pageSize}, now, func(page rows.Page) ([]rows.Row, error) {
		return slices.DeleteFunc(page.Rows, func(r rows.Row) bool { return now().Sub(r.At.Time()) < abandonedAge }), nil
	}))
}
