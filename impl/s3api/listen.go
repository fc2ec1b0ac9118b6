package s3api

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/notify"
	"apus/impl/s3/notification"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// The bounds of the interval at which a listener without events gets a sign of life.
const minPing, maxPing = time.Second, 10 * time.Second

// listenBucketNotification serves MinIO's ListenBucketNotification, whose response has a line for each event and no end.
func (h *notificationHandler) listenBucketNotification() (*web.Response, error) {
	c := h.call
	if err := h.checkListener(); err != nil {
		return nil, err
	} else if !c.services.hasTargets() {
		return nil, errNoNotifications()
	}
	rule := &notification.Rule{ID: "Config", Region: c.signing.Region, Prefix: c.query.Get("prefix"), Suffix: c.query.Get("suffix")}
	for _, p := range web.ParseQuery(c.client.RawQuery) {
		if p.Name == "events" {
			rule.Events = append(rule.Events, p.Value)
		}
	}
	if err := checkRule(rule); err != nil {
		return nil, err
	}
	l, err := c.services.Notifier.Listen(c.ctx, c.client, swift.Path{Account: c.account(), Container: c.bucket}, rule)
	if errors.Is(err, notify.ErrTooManyListeners) {
		return nil, s3err.SlowDown.WithMessage("A proxy serves at most %d listeners, and %d of one account. Close some, or use a target.",
			notify.MaxListeners, notify.MaxAccountListeners)
	} else if err != nil {
		c.client.Meta.Log.Warn("cannot subscribe to a bucket", "txn", c.client.Meta.TxnID, "err", err)
		return nil, s3err.ServiceUnavailable.New()
	}
	seconds, _ := strconv.ParseUint(c.query.Get("ping"), 10, 16) // optional
	body := &eventStream{call: c, listener: l, rule: rule, ping: " ", interval: maxPing, authorized: host.StartStopwatch()}
	if seconds > 0 {
		body.ping, body.interval = "{\"Records\":null}\n", min(max(time.Duration(seconds)*time.Second, minPing), maxPing)
	}
	body.pending = []byte(body.ping)
	header := http.Header{"Content-Type": {"text/event-stream"}, "Cache-Control": {"no-cache"}, "X-Accel-Buffering": {"no"}, "Connection": {"close"}}
	return &web.Response{Status: http.StatusOK, Header: header, Body: body, ContentLength: -1}, nil
}

// checkListener returns an error unless the client owns the bucket or a policy allows it to listen. Events show more than a listing does.
func (h *notificationHandler) checkListener() error {
	c := h.call
	if err := c.checkBucket(); err != nil {
		return err
	} else if ownsBucket := !c.isIAM() && (c.swiftOwner || c.s3ACL); !ownsBucket && !h.auth.byPolicy {
		return s3err.AccessDenied.WithReason("forbidden")
	}
	return nil
}

// eventStream is the body of the response to ListenBucketNotification. It ends when the client has lost the right to
// listen, and when the proxy stops.
type eventStream struct {
	call       *call
	listener   *notify.Listener
	rule       *notification.Rule
	ping       string
	interval   time.Duration
	authorized host.Stopwatch
	pending    []byte
}

// Read waits for the next event or ping. Before it returns one, it authorizes the client again if the last check is older
// than [iam.MaxAge].
func (s *eventStream) Read(p []byte) (int, error) {
	if len(s.pending) == 0 {
		if s.pending = s.next(); s.pending == nil || s.authorized.Elapsed() > iam.MaxAge && s.authorizeAgain() != nil {
			s.pending = nil
			return 0, io.EOF
		}
	}
	n := copy(p, s.pending)
	s.pending = s.pending[n:]
	return n, nil
}

// next returns the next line or sign of life, or nil at the end.
func (s *eventStream) next() []byte {
	timer := time.NewTimer(s.interval)
	defer timer.Stop()
	select {
	case e, ok := <-s.listener.Events:
		if ok {
			return s.rule.Line(e)
		}
	case <-timer.C:
		return []byte(s.ping)
	case <-s.call.ctx.Done():
	case <-s.call.client.Meta.Stopping:
	}
	return nil
}

// authorizeAgain authenticates and authorizes the request as if it were new, except for the age of its signature.
func (s *eventStream) authorizeAgain() error {
	old, client := s.call, *s.call.client
	c := &call{filter: old.filter, ctx: old.ctx, client: &client, header: old.header, query: old.query, bucket: old.bucket, unsignedAccount: old.unsignedAccount}
	if old.unsignedAccount == "" {
		client.Proof = old.sig.Proof()
	}
	h := newHandlers(c)
	client.Gate = h.auth.gate
	c.accept(old.sig)
	info.Forget(&client)
	s.authorized = host.StartStopwatch()
	return cmp.Or(h.auth.authorize(operation{permission: permOwner, action: listenAction}), h.checkListener())
}

func (s *eventStream) Close() error {
	s.listener.Close()
	return nil
}
