package notify

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/client/target"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/journal"
	"apus/impl/lib/panics"
	"apus/impl/lib/wake"
	"apus/impl/queue/rows"
)

const (
	// pollInterval is the pause between two passes of the holder.
	pollInterval = 200 * time.Millisecond
	// retryCheckInterval is how often the second courier looks for rows of which the first has not told it.
	retryCheckInterval = 10 * time.Second
	// The pause after a failure doubles from firstBackoff to maxBackoff. That of the first courier ends at maxNewBackoff, because
	// the failure may be that of one event, which then delays the next by so much.
	firstBackoff  = 500 * time.Millisecond
	maxBackoff    = 30 * time.Second
	maxNewBackoff = 4 * time.Second
	// keyPatience is how long an overdue event keeps the later ones of its key waiting, so that a slow target gets them one by one.
	keyPatience = 5 * time.Second
	// A target that takes no event gets at most retryPageSize of those that were set aside after each pause.
	pageSize      = 1000
	retryPageSize = 100
	// concurrentLooks is the number of doubts that a courier reads at once.
	concurrentLooks = 8
)

// courier sends rows to a target. The holder of a lease has two, each with its own connections. The first sends new events, and sets
// aside those that a working target does not take. The second retries those, so that they delay no others. Neither waits for a
// response that is overdue: its row stays in the queue, and a later pass collects the result.
type courier struct {
	*consumer
	to      target.Sender // nil if the events are discarded
	retries bool
	// setAside wakes the second courier.
	setAside wake.Signal
	// backoff is zero unless the last attempt has failed as a whole.
	backoff time.Duration
	// probed is the name of the last row that probe has sent, and isWorking whether the target has taken it.
	probed    string
	isWorking bool
	overdue   []overdueLetter
	// hasDelivered and hasDeferred describe the last page: the target has taken some event, and some event has been left for later.
	hasDelivered, hasDeferred bool
}

// letter is a closed row and its message.
type letter struct {
	row rows.Row
	target.Message
}

func letterOf(r rows.Row, e entry) letter {
	return letter{r, target.Message{Key: e.Bucket + "/" + e.Key, Body: e.Rule.Message(&e.Event)}}
}

// overdueLetter is a letter whose request is in progress.
type overdueLetter struct {
	letter
	target.Overdue
	age host.Stopwatch
}

// sentLetter is a letter, and the error with which its request has ended.
type sentLetter struct {
	letter
	err error
}

// deliver is the loop of the first courier, which sends new events. It makes passes over the rows that are due, until the
// queue has been idle for journal.IdleTime.
func (c *courier) deliver(ctx context.Context) {
	for idle := host.StartStopwatch(); idle.Elapsed() < journal.IdleTime; {
		sawRows := false
		err := c.queue.Drain(ctx, rows.Range{Before: c.journal.DueBefore(), Limit: pageSize}, c.host.Clock.Now, func(page rows.Page) ([]rows.Row, error) {
			sawRows = true
			return c.deliverPage(ctx, page)
		})
		if errors.Is(err, target.ErrDeferred) {
			err = nil
		}
		c.record(ctx, err)
		c.adjustBackoff(err != nil)
		if host.Sleep(ctx, max(pollInterval, c.backoff)) != nil {
			return
		}
		if sawRows || err != nil || c.hasRetries.Load() {
			idle = host.StartStopwatch()
		}
	}
}

// deliverPage sends the events of a page, moves those that the target has refused to the retry rows, and returns the rows
// that can be removed. An error ends the pass. If an event was left for later, deliverPage returns target.ErrDeferred for
// that purpose, so that the events on later pages do not overtake it.
func (c *courier) deliverPage(ctx context.Context, page rows.Page) ([]rows.Row, error) {
	done, refused, err := c.consume(ctx, page)
	if len(refused) > 0 && errors.Is(err, target.ErrNoResponse) { // the second courier would take as long to find that out
		c.runner.RecordAttempt(ctx, true, err)
	}
	if failed := c.moveAside(ctx, refused); failed != nil {
		return done, failed
	}
	if len(refused) > 0 { // the second courier reports their errors
		done, err = append(done, refused...), nil
	}
	switch {
	case err != nil && len(page.Rows) == pageSize:
		return append(done, c.probe(ctx, page.Rows[pageSize-1].Name)...), err
	case err == nil && c.hasDeferred:
		return done, target.ErrDeferred
	}
	return done, err
}

// record reports the outcome of a pass to the runner. It skips a pass without an error that has delivered nothing and
// still awaits responses, because such a pass does not show that the target works again.
func (c *courier) record(ctx context.Context, err error) {
	if err != nil || c.hasDelivered || len(c.overdue) == 0 {
		c.runner.RecordAttempt(ctx, c.retries, err)
	}
}

// probe is called when a full page of events has failed. Either the target is down, or it fails for just those events,
// which would then block the queue. To tell which, probe sends one row from further back in the queue, each time from a
// later page. If that succeeds, it sets isWorking, so that the next pass sets the failing events aside, and it returns
// the row for removal.
func (c *courier) probe(ctx context.Context, after string) (done []rows.Row) {
	page, err := c.queue.List(ctx, rows.Range{After: max(after, c.probed), Before: c.journal.DueBefore(), Limit: pageSize})
	c.probed = ""
	if err != nil || len(page.Rows) == 0 {
		return nil
	}
	page.Rows = page.Rows[len(page.Rows)-1:]
	done, _, _ = c.consume(ctx, page) // the caller has an error to report
	c.probed, c.isWorking = page.Rows[0].Name, len(done) > 0
	return done
}

// moveAside stores copies of rows under journal.RetryPrefix, and wakes the second courier, which retries them. The caller
// removes the originals.
func (c *courier) moveAside(ctx context.Context, list []rows.Row) error {
	if len(list) == 0 {
		return nil
	}
	defer c.setAside.Wake()
	moved := make([]rows.Row, len(list))
	for i, r := range list {
		at, ok := journal.QueuedAt(r)
		if !ok {
			at = c.host.Clock.Now()
		}
		moved[i] = c.journal.NewRow(journal.RetryPrefix, at, r.Value)
	}
	return c.queue.Store(ctx, moved...)
}

// retry is the loop of the second courier. It sends the events that were set aside, a page at a time, and starts a new
// round at the end of them. It returns when ctx ends.
func (c *courier) retry(ctx context.Context) {
	var after string
	var failure error // of this round
	for ctx.Err() == nil {
		page, err := c.queue.List(ctx, rows.Range{Prefix: journal.RetryPrefix, After: after, Limit: retryPageSize})
		c.hasRetries.Store(len(page.Rows) > 0 || cmp.Or(err, failure) != nil)
		var done []rows.Row
		after = ""
		if len(page.Rows) > 0 {
			done, _, err = c.consume(ctx, page)
			if failed := c.queue.Remove(ctx, c.host.Clock.Now(), done...); failed != nil {
				done, err = nil, failed
			}
		}
		if len(page.Rows) == retryPageSize {
			after = page.Rows[retryPageSize-1].Name
		}
		failure = cmp.Or(err, failure)
		if failure != nil || after == "" {
			c.record(ctx, failure)
		}
		c.adjustBackoff(err != nil && len(done) == 0)
		// The loop's condition sees the errors of these waits.
		switch {
		case c.backoff > 0:
			_ = host.Sleep(ctx, c.backoff)
		case c.hasDeferred && len(page.Rows) > 0, after == "" && (failure != nil || len(page.Rows) > 0):
			_ = host.Sleep(ctx, firstBackoff)
		case after == "":
			_ = c.setAside.Wait(ctx, retryCheckInterval)
		}
		if after == "" {
			failure = nil
		}
	}
}

// adjustBackoff doubles the pause between attempts after a failure, up to the courier's limit, and clears it after a
// success.
func (c *courier) adjustBackoff(failed bool) {
	limit := maxNewBackoff
	if c.retries {
		limit = maxBackoff
	}
	c.backoff = min(max(2*c.backoff, firstBackoff), limit)
	if !failed {
		c.backoff = 0
	}
}

// consume sends the events in the closed rows of a page, and checks the open rows that are older than journal.DoubtAge
// (see lookAtAll). done has the rows that can be removed. refused has those that should be set aside, because they cannot
// be decoded, or because the target has not accepted them although it may accept others. err is one of the errors.
func (c *courier) consume(ctx context.Context, page rows.Page) (done, refused []rows.Row, err error) {
	c.runner.RecordBacklog(page.Total)
	c.hasDelivered, c.hasDeferred = false, false
	if c.to == nil {
		done, err = c.abandoned(ctx, page)
		return done, nil, err
	}
	var letters []letter
	var doubts, unreadable []rows.Row
	var open []entry
	var decodeErr error
	for _, r := range page.Rows {
		at, isNew := journal.QueuedAt(r)
		switch e, err := c.decode(r); {
		case err != nil:
			unreadable, decodeErr = append(unreadable, r), err
		case e.Doubt == nil:
			letters = append(letters, letterOf(r, e))
		case !isNew || c.host.Clock.Now().Sub(at).Abs() >= journal.DoubtAge: // the writer's clock may be ahead
			doubts, open = append(doubts, r), append(open, e)
		}
	}
	done, refused, err = c.send(ctx, letters)
	failed := c.lookAtAll(ctx, open)
	if failed == nil {
		done = append(done, doubts...)
	}
	return done, append(refused, unreadable...), cmp.Or(err, decodeErr, failed)
}

// abandoned handles a page of a removed target, whose events are discarded. It returns all rows for removal, but first
// reads the target's record again. If the target has been added again, the rows may be new events for it, and it returns
// none.
func (c *courier) abandoned(ctx context.Context, page rows.Page) ([]rows.Row, error) {
	t, err := c.journal.Target(ctx, c.target.Name)
	if err != nil || !t.Removed {
		c.journal.ReloadTargets()
		return nil, err
	}
	return page.Rows, nil
}

// send sends letters, and sorts their rows by the outcome: done if delivered, refused if they should be set aside. The
// results include the overdue requests of earlier calls that have ended since. An error that could mean that the target
// is down counts as a refusal only if the target has just accepted another event. Otherwise the row is in neither list,
// and stays where it is.
func (c *courier) send(ctx context.Context, letters []letter) (done, refused []rows.Row, failure error) {
	letters = c.withoutWaiting(letters)
	outcomes := append(c.collect(), c.post(ctx, letters)...)
	if len(outcomes) == 0 {
		return nil, nil, nil
	}
	var others []rows.Row
	for _, o := range outcomes {
		switch {
		case o.err == nil:
			done = append(done, o.row)
		case errors.Is(o.err, target.ErrRejected), errors.Is(o.err, target.ErrNoResponse):
			refused, failure = append(refused, o.row), o.err
		default:
			others, failure = append(others, o.row), o.err
		}
	}
	c.metrics.EmitCount(event.Count{Name: "events.delivered", Value: int64(len(done))})
	if len(done) > 0 || c.isWorking {
		refused = append(refused, others...)
	}
	c.isWorking, c.hasDelivered = false, len(done) > 0
	c.runner.RecordDelivery(c.hasDelivered)
	return done, refused, failure
}

// withoutWaiting returns the letters that may be sent now. It omits those whose earlier request still awaits its
// response. For keyPatience it also omits the other letters of such a key, to keep their order, and then sets
// hasDeferred.
func (c *courier) withoutWaiting(letters []letter) []letter {
	names, keys := map[string]bool{}, map[string]bool{}
	for _, o := range c.overdue {
		names[o.row.Name] = true
		if o.age.Elapsed() < keyPatience {
			keys[o.Key] = true
		}
	}
	letters = slices.DeleteFunc(letters, func(l letter) bool { return names[l.row.Name] })
	all := len(letters)
	letters = slices.DeleteFunc(letters, func(l letter) bool { return keys[l.Key] })
	c.hasDeferred = len(letters) < all
	return letters
}

// collect removes the requests that have ended from c.overdue, and returns their outcomes. It does not wait.
func (c *courier) collect() (outcomes []sentLetter) {
	c.overdue = slices.DeleteFunc(c.overdue, func(o overdueLetter) bool {
		select {
		case err := <-o.Result:
			outcomes = append(outcomes, sentLetter{o.letter, err})
			return true
		default:
			return false
		}
	})
	return outcomes
}

// post sends letters to the target, and returns the outcomes of the requests that have ended. It adds the requests that
// are still in progress to c.overdue. If the sender has held a letter back, post sets hasDeferred.
func (c *courier) post(ctx context.Context, letters []letter) (outcomes []sentLetter) {
	if len(letters) == 0 {
		return nil
	}
	c.reorder(letters)
	messages := make([]target.Message, len(letters))
	for i, l := range letters {
		messages[i] = l.Message
	}
	for i, err := range c.to.Send(ctx, messages) {
		switch overdue, isOverdue := errors.AsType[target.Overdue](err); {
		case isOverdue:
			c.overdue = append(c.overdue, overdueLetter{letters[i], overdue, host.StartStopwatch()})
		case errors.Is(err, target.ErrDeferred):
			c.hasDeferred = true
		default:
			outcomes = append(outcomes, sentLetter{letters[i], err})
		}
	}
	return outcomes
}

// reorder shuffles the letters if the last attempt has failed. The sender stops at a message for which the target seems
// unavailable, so in a fixed order, one such message would block all that follow it. The first courier shuffles only the
// keys, and keeps the order of each key's events.
func (c *courier) reorder(letters []letter) {
	if c.backoff == 0 {
		return
	}
	if c.retries {
		rand.Shuffle(len(letters), func(i, j int) { letters[i], letters[j] = letters[j], letters[i] })
		return
	}
	rank := map[string]uint64{}
	for _, l := range letters {
		rank[l.Key] = rand.Uint64()
	}
	slices.SortStableFunc(letters, func(a, b letter) int { return cmp.Compare(rank[a.Key], rank[b.Key]) })
}

// lookAtAll handles open rows that their writers have not closed in time, so that it is unknown whether the writes have
// taken effect. It reads the key of each to find out (see Service.look), and stores the resulting rows: the events that
// were found, and open rows for the writes to check again later. A failed read is only logged, because it is repeated
// then. If lookAtAll returns nil, the caller can remove the original rows.
func (c *courier) lookAtAll(ctx context.Context, open []entry) error {
	next := make([][]rows.Row, len(open))
	var g panics.Group
	g.SetLimit(concurrentLooks)
	for i, e := range open {
		g.Go(func() (err error) {
			next[i], err = c.look(ctx, e)
			return err
		})
	}
	c.journal.Warn(ctx, "cannot tell whether a write has taken effect; looking again later", g.Wait(), "target", c.target.Name)
	return c.queue.Store(ctx, slices.Concat(next...)...)
}
