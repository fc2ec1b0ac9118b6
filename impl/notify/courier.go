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

// deliver is the first courier. It makes passes until the queue has been idle for journal.IdleTime.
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

// deliverPage returns the rows of a page that can be removed. Any error ends the pass, as it must if later pages would overtake an event.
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

// record notes the error of a pass. One that has only begun requests does not show that the target works again.
func (c *courier) record(ctx context.Context, err error) {
	if err != nil || c.hasDelivered || len(c.overdue) == 0 {
		c.runner.RecordAttempt(ctx, c.retries, err)
	}
}

// probe sends one row from behind a page of which the target has taken nothing, each time from a later page. That tells a target that
// is down from one that fails for all of those events. It returns the row if that is done with.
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

// moveAside copies rows for the second courier.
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

// retry is the second courier. It goes round the rows that were set aside, until ctx ends.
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

// consume sends the events of a page, and looks at its old open rows. It returns the rows that are done with, those that the
// target has refused although it may take others, and one of the errors.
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

// abandoned returns the rows of a removed target. It reads the target's record after them, since it may have been added again.
func (c *courier) abandoned(ctx context.Context, page rows.Page) ([]rows.Row, error) {
	t, err := c.journal.Target(ctx, c.target.Name)
	if err != nil || !t.Removed {
		c.journal.ReloadTargets()
		return nil, err
	}
	return page.Rows, nil
}

// send is the part of consume for events. Its results include those of the overdue ones that have ended. A target that has
// taken one is working, so it has refused the others.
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

// withoutWaiting removes the letters that are overdue, and those that must wait for an overdue one of their key.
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

// collect returns the overdue letters whose requests have ended.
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

// post sends letters, and returns those whose requests have ended.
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

// reorder changes the order after a failure, because a target gets no more messages after one that makes it unavailable. The
// first courier keeps the order within each key.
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

// lookAtAll looks at doubts, and stores the rows that take their place.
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
