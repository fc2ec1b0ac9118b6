package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/client/s3"
	"apus/impl/event"
	"apus/impl/journal"
	"apus/impl/queue/rows"
	"apus/impl/replicate/replica"
	"apus/impl/swift"
)

type attemptKey struct {
	name string
	at   swift.Timestamp
}

// attempts is what a lane remembers about its attempts at an unfinished task. The times are readings of the lane's clock.
type attempts struct {
	first, due time.Duration
	stored     time.Duration // when the configuration of a scan was first seen
	round      int           // in which its row was last listed
	// count counts all attempts, failures the last ones that have failed, and complete the last ones that have heard all primaries.
	count, failures, complete int
	err                       error
}

// work makes one attempt at each task of a key, in order, and then stores the resulting changes to the queue. After a
// transient error, the remaining tasks are postponed along with the failed one. If a destination that orders versions by
// their arrival refuses a version, the later versions fail with the same error, so that they do not overtake it.
func (l *lane) work(ctx context.Context, v *view, tasks []task) {
	var changes []rows.Row
	k := l.sourceKey(tasks[0].path(), v.bucket, v.config, l.id)
	pace := func(n int) { _ = l.pace.Wait(ctx, n) } // the copy notices the end of ctx
	pair, looksAgain := k.pairedWith(v.to, pace), v.to.KeepsIDs
	var refusal error // of a version that all later ones must follow
	for i, t := range tasks {
		var next []rows.Row
		var isFinal bool
		var err error
		k.Incomplete = false
		switch {
		case t.Kind == scanBucket:
			next, err = l.scan(ctx, t)
		case t.Kind == copyAttributes, v.to.KeepsIDs:
			isFinal, err = perform(ctx, k, pair, t)
		case refusal != nil:
			err = refusal
		default:
			isFinal, err = perform(ctx, k, pair, t)
			refusal = err
		}
		if ctx.Err() != nil {
			return
		}
		if err == nil && !looksAgain && l.mayArriveLate(t) {
			looksAgain, next = true, append(next, l.secondLook(t))
		}
		changes = slices.Concat(changes, next, l.conclude(t, outcome{isFinal, !k.Incomplete, err}))
		if IsTransient(err) {
			l.postpone(t, tasks[i+1:])
			break
		}
	}
	if len(changes) == 0 {
		return
	}
	err := l.checkStore(ctx)
	if err == nil {
		err = l.queue.Submit(ctx, changes)
	}
	l.journal.Warn(ctx, "cannot record a replication; repeating it", err, "target", l.target.Name)
}

// mayArriveLate reports whether a request of an earlier attempt at a task may still arrive at the destination. That is so
// if the last attempt has failed, or if the previous holder of the lease may have made one. It is false for scans, and
// for the tasks from secondLook, which are repeated anyway.
func (l *lane) mayArriveLate(t task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	isSecondLook := t.Kind == copyKey && t.Open
	a := l.attemptsAt(t)
	return t.Kind != scanBucket && !isSecondLook && (a.failures > 0 || t.inherited && a.count == 0)
}

// secondLook returns the row of a task that checks t's key again later. At a store that orders versions by their arrival,
// a delayed request of an earlier attempt can put an old version on top of newer ones. The new task then copies those
// again. It is open, so that the lane repeats it for several minutes.
func (l *lane) secondLook(t task) rows.Row {
	again := task{Kind: copyKey, Account: t.Account, Bucket: t.Bucket, Key: t.Key, Open: true}
	return again.stored(keyPrefix(l.id, swift.NewTimestamp(t.begun().Ticks()+1, 0), t.Key)+journal.RandomName(), swift.TimestampOf(l.host.Clock.Now()))
}

// postpone makes the other tasks due at the same time as the one that has failed.
func (l *lane) postpone(failed task, others []task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, t := range others {
		l.attemptsAt(t).due = l.attemptsAt(failed).due
	}
}

// IsTransient reports whether an error means that the source or the destination is temporarily unavailable or full, as
// opposed to a refusal of one particular version.
func IsTransient(err error) bool {
	return s3.IsTransient(err) || s3.Status(err) == http.StatusInsufficientStorage || errors.As(err, new(*rows.StatusError))
}

// perform finds the versions that a task is about, and copies them, or their changed attribute, to the destination.
// isFinal is false if the task's write may still take effect later, so that the task must be repeated.
func perform(ctx context.Context, k sourceKey, pair replica.Key, t task) (isFinal bool, err error) {
	wanted, isFinal, err := k.versionsOf(ctx, t)
	switch {
	case err != nil || len(wanted) == 0:
		return isFinal, err
	case t.Kind == copyAttributes:
		return isFinal, pair.Update(ctx, wanted[0], t.Attribute, !t.Open)
	}
	return isFinal, pair.Add(ctx, wanted)
}

// outcome is that of an attempt.
type outcome struct {
	isFinal bool
	// isComplete reports that all primaries of the source have responded.
	isComplete bool
	err        error
}

// conclude records the outcome of an attempt and schedules the next one. If the task is finished, it returns the
// tombstone of its row instead. A task whose write may still take effect is finished only after journal.CompleteLooks
// attempts in a row have reached all primaries of the source.
func (l *lane) conclude(t task, o outcome) []rows.Row {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.attemptsAt(t)
	a.count++
	a.complete++
	if o.err != nil || !o.isComplete {
		a.complete = 0
	}
	if o.err != nil {
		return l.concludeFailureLocked(t, a, o.err)
	}
	a.failures = 0
	if t.Kind == scanBucket {
		a.due = l.clock.Elapsed() + time.Second
		return nil
	}
	if !o.isFinal && a.complete < journal.CompleteLooks {
		a.due = l.clock.Elapsed() + journal.LookInterval(a.count)
		return nil
	}
	delete(l.attempts, attemptKey{t.row.Name, t.row.At})
	l.metrics.EmitCount(event.Count{Name: "replication.completed", Value: 1})
	return []rows.Row{t.row.Tombstone(l.host.Clock.Now())}
}

// concludeFailureLocked schedules the next attempt at a failed task, with exponential backoff. If the destination keeps
// refusing the task, it returns a replacement for its row with Failure set, which gives the version the status FAILED.
// The task is still retried after that.
func (l *lane) concludeFailureLocked(t task, a *attempts, err error) []rows.Row {
	a.failures++
	a.err = fmt.Errorf("%s: %w", t.Bucket, err)
	if a.failures > 1 {
		l.taskErr = cmp.Or(l.taskErr, a.err)
	}
	pause := firstBackoff << min(a.failures-1, 10)
	if IsTransient(err) {
		a.due = l.clock.Elapsed() + min(pause, maxBackoff)
		return nil
	}
	a.due = l.clock.Elapsed() + min(pause, maxRetryInterval)
	if !isFirstRefusal(t, a) {
		return nil
	}
	t.Failure = journal.ErrorText(err)
	failed := t.replacing()
	l.attempts[attemptKey{failed.Name, failed.At}] = a
	return []rows.Row{failed}
}

// isFirstRefusal reports whether a refused task should now be marked as failed. That takes three failures in a row,
// because an attempt can also fail when it races with the deletion of its version. Scans and open tasks are never marked.
func isFirstRefusal(t task, a *attempts) bool {
	isOfVersion := !t.Open && t.Kind != scanBucket
	return isOfVersion && a.failures >= 3 && t.Failure == ""
}

// attemptsAt returns the record of the attempts at a task, and creates it if there is none. The caller holds l.mu.
func (l *lane) attemptsAt(t task) *attempts {
	key := attemptKey{t.row.Name, t.row.At}
	if l.attempts[key] == nil {
		l.attempts[key] = &attempts{first: l.clock.Elapsed(), round: l.round}
	}
	return l.attempts[key]
}
