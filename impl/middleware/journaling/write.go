package journaling

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/journal"
	"apus/impl/notify"
	"apus/impl/replicate"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// reopenAfter is the age at which a write that has yet to store something needs new open rows. It is well below the time
	// for which a doubt is followed.
	reopenAfter = time.Minute
	// statusClientGone is Swift's status for a client that has disconnected.
	statusClientGone = 499
)

// write is one request that can give events or tasks of replication.
type write struct {
	journal.Change
	filter *Filter

	// mu guards the rest, because sub-requests may run at the same time.
	mu     sync.Mutex
	events notify.Write
	tasks  replicate.Write
	opened bool
	age    host.Stopwatch // of the open rows
	err    error          // why there are none; nothing has been written since
}

func (f *Filter) newWrite(c journal.Change) *write {
	w := &write{Change: c, filter: f}
	w.events = f.Notifier.NewWrite(&w.Change)
	w.tasks = f.Replicator.NewWrite(&w.Change)
	return w
}

// rules returns the recipients of events and the replication rules in the settings of a bucket.
func (w *write) rules(bucket *info.ContainerInfo) ([]notify.Recipient, *replication.Config, error) {
	rules, err := w.filter.Replicator.Rules(bucket)
	if err != nil {
		return nil, nil, err
	}
	if w.Name == replicate.Retention || w.Name == replicate.Hold { // a change of a lock gives no event
		return nil, rules, nil
	}
	recipients, err := w.filter.Notifier.Recipients(bucket)
	return recipients, rules, err
}

// refuseEarly returns a 503 for an upload if the backlog of a target is full, so that the client does not send the body
// in vain. Otherwise it returns nil. It also returns nil if the client is not authorized, so that this client gets the
// usual denial and learns nothing about the target.
func (w *write) refuseEarly(ctx context.Context) *web.Response {
	if w.Request.Method != http.MethodPut || w.Request.ContentLength == 0 {
		return nil
	}
	err := w.events.CheckLimits(ctx)
	if err == nil {
		return nil
	}
	if denial := info.AuthorizeWrite(ctx, w.filter.Next, w.Request); denial != nil {
		denial.Discard() // the later filters decide
		return nil
	}
	return refusal(w.Request, err)
}

// open stores the open rows, which record that the write is about to begin. It is the request's BeforeWrite, which the
// proxy app calls when the write is authorized and its body complete. A request that writes in several steps calls it
// several times. The later calls do nothing, unless the rows are older than reopenAfter. An error prevents the write.
func (w *write) open(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err != nil {
		return w.err
	}
	if w.opened && w.age.Elapsed() < reopenAfter {
		return nil
	}
	if !w.opened { // a write that has begun may finish
		if w.err = w.events.Admit(ctx); w.err != nil {
			return w.err
		}
	}
	w.opened, w.age = true, host.StartStopwatch()
	var b journal.Batch
	w.tasks.Open(&b)
	w.events.Open(&b)
	w.err = b.Submit(ctx)
	return w.err
}

// finish settles the write's open rows and returns the response for the client. It closes the rows if the write has taken
// effect, removes them if it was refused, and leaves them to the queue's consumer if the outcome is unknown. If the rows
// could not be opened or closed, the client gets 503 instead of resp.
func (w *write) finish(ctx context.Context, resp *web.Response) *web.Response {
	w.mu.Lock()
	defer w.mu.Unlock()
	var err error
	switch {
	case w.err != nil: // a step before a second opening may have taken effect, but has its own rows
		err = w.err
	case w.tookEffect(resp):
		err = w.close(ctx, resp)
	case isUnknown(resp.Status): // the open rows become doubts
	default:
		w.abort(ctx)
	}
	if err != nil {
		resp.Discard()
		return refusal(w.Request, err)
	}
	return resp
}

// isUnknown reports whether a write that has ended with a status may yet take effect.
func isUnknown(status int) bool {
	return status >= statusClientGone && status != http.StatusInsufficientStorage || status == http.StatusRequestTimeout
}

// tookEffect reports whether a response shows that the write was stored. That can include a 404, because the DELETE of a
// missing key still stores a tombstone or a delete marker.
func (w *write) tookEffect(resp *web.Response) bool {
	deletesKey := w.Request.Method == http.MethodDelete && w.Version() == ""
	if deletesKey && resp.Status == http.StatusNotFound {
		return resp.Header[swift.BackendWritten] != nil || journal.IsMarker(resp.Header)
	}
	return resp.OK()
}

var errNoRules = errors.New("cannot read the bucket's rules")

// close stores the closed rows of a write that has taken effect, also for the rules that were added meanwhile.
func (w *write) close(ctx context.Context, resp *web.Response) error {
	bucket := w.latestSettings(ctx)
	recipients, rules, err := w.rules(bucket)
	if err != nil || bucket.Status >= http.StatusInternalServerError {
		return errors.Join(errNoRules, err)
	}
	var b journal.Batch
	if len(recipients) == 0 && w.events.IsEmpty() {
		w.tasks.Close(&b, resp, rules)
		return submit(ctx, &b)
	}
	e, err := w.events.Result(ctx, resp)
	if err != nil {
		return err
	}
	w.tasks.Close(&b, resp, rules)
	w.events.Close(&b, e, recipients)
	return submit(ctx, &b)
}

// latestSettings returns the bucket's settings at the end of the write. In a strong policy it gets the latest ones,
// because a rule applies to every write that ends after the rule was acknowledged. In an eventual policy it does so only
// for a write so slow that the scan of a new replication rule may have missed it.
func (w *write) latestSettings(ctx context.Context) *info.ContainerInfo {
	if info.Strong(w.Request, w.Bucket) {
		return info.Latest(ctx, w.filter.Next, w.Request, w.Key.Parent())
	}
	if w.tasks.MayHaveOutlastedScan() {
		if latest := info.Latest(ctx, w.filter.Next, w.Request, w.Key.Parent()); latest.OK() {
			return latest
		}
	}
	return w.Bucket
}

// abort removes the open rows of a write that was refused.
func (w *write) abort(ctx context.Context) {
	var b journal.Batch
	w.tasks.Abort(&b)
	w.events.Abort(&b)
	_ = submit(ctx, &b) // otherwise the rows become doubts
}

// recordCompleted stores the closed rows for [Filter.Completed].
func (w *write) recordCompleted(ctx context.Context, version, etag string) error {
	recipients, rules, err := w.rules(w.Bucket)
	if err != nil || w.Bucket.Status >= http.StatusInternalServerError {
		return errors.Join(errNoRules, err)
	}
	if err := w.tasks.QueueCompleted(ctx, rules, version); err != nil {
		return err
	}
	e, err := w.events.EarlierResult(ctx, recipients, version, etag)
	if e == nil || err != nil {
		return err
	}
	var b journal.Batch
	w.events.Close(&b, e, recipients)
	return submit(ctx, &b)
}

// submit stores the last rows of a write, even if its client has disconnected.
func submit(ctx context.Context, b *journal.Batch) error {
	if b.IsEmpty() {
		return nil
	}
	return b.Submit(context.WithoutCancel(ctx))
}
