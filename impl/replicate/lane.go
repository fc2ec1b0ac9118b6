package replicate

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/journal"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
	"apus/impl/replicate/replica"
	"apus/impl/s3/replication"
	"apus/impl/swift"
)

const (
	// taskPage is the number of tasks that a lane lists at once, and pageSize the limit of other listings.
	taskPage = 250
	pageSize = 1000
	// maxUnfinished bounds the memory of a lane. While that many of its tasks await another attempt, it begins no others.
	maxUnfinished = 50_000
	// pollInterval is the pause after a round that has started tasks. It doubles up to maxPollInterval while none is due.
	pollInterval    = 200 * time.Millisecond
	maxPollInterval = 2 * time.Second
	// The pause after a failed attempt doubles from firstBackoff to maxBackoff.
	firstBackoff = 500 * time.Millisecond
	maxBackoff   = 30 * time.Second
	// maxViewAge is how long a lane uses the rules, and what it knows of its destination.
	maxViewAge = 10 * time.Second
	// cacheTime is how long a proxy may use the old settings of a bucket in an eventual policy.
	cacheTime = 70 * time.Second
	// scanPatience is how long a scan waits for its configuration, whose failed write the object-expirer may finish.
	scanPatience = 15 * time.Minute
	// maxRetryInterval is the longest pause between two attempts at a task that the destination refuses.
	maxRetryInterval = 5 * time.Minute
)

// lane works off the tasks of one destination. It goes round their rows, and keeps only in memory when each is due again.
type lane struct {
	*laneSet
	id   string
	view *view
	// absentSince is when the rules were first seen without the destination, or negative.
	absentSince time.Duration
	workers     panics.Group
	started     int // counts them
	// isUnreachable reports that the last attempt to open the destination has failed.
	isUnreachable bool

	mu       sync.Mutex // guards the rest
	busy     map[string]bool
	attempts map[attemptKey]*attempts
	round    int
	// roundErr has ended the last round, and taskErr is that of a task that keeps failing.
	roundErr, taskErr error
}

// view is what the tasks of a page share.
type view struct {
	read   time.Duration
	bucket *info.ContainerInfo
	config *replication.Config
	to     *replica.Destination // nil if the rules lack it
}

func newLane(r *laneSet, id string) *lane {
	l := &lane{laneSet: r, id: id, absentSince: -1, busy: map[string]bool{}, attempts: map[attemptKey]*attempts{}}
	l.workers.SetLimit(laneKeys)
	return l
}

// run makes rounds over the destination's rows, until it has had none for maxViewAge. The pause between two rounds grows
// while they fail or find nothing due.
func (l *lane) run(ctx context.Context) {
	defer l.workers.Wait() // they have no error
	pause := pollInterval
	for idle := host.StartStopwatch(); idle.Elapsed() < maxViewAge; {
		started, took := l.started, host.StartStopwatch()
		sawRows, err := l.goRound(ctx)
		switch {
		case err != nil:
			pause = min(2*pause, maxBackoff)
		case l.started == started:
			pause = max(min(2*pause, maxPollInterval), min(4*took.Elapsed(), maxBackoff)) // a refused backlog can be long
		default:
			pause = pollInterval
		}
		if host.Sleep(ctx, pause) != nil {
			return
		}
		if sawRows || err != nil {
			idle = host.StartStopwatch()
		}
	}
}

// goRound lists all rows of the destination once, and starts the tasks that are due and whose keys have no worker. It
// also reports the lane's oldest task and its error. sawRows is false if the destination has no rows.
func (l *lane) goRound(ctx context.Context) (sawRows bool, err error) {
	var oldest time.Time
	var ready int // the tasks so far that the former holder of the lease would have started at once
	defer func() {
		l.endRound(err)
		l.report(oldest)
	}()
	for after, more := "", true; more; {
		l.mu.Lock()
		busy := maps.Clone(l.busy) // before the listing, which may show the rows that they remove
		l.mu.Unlock()
		page, err := l.queue.List(ctx, rows.Range{Prefix: l.id + "/", After: after, Limit: taskPage})
		if err != nil || len(page.Rows) == 0 {
			return sawRows, err
		}
		tasks, err := tasksOf(page)
		if err != nil {
			return true, err
		}
		if first := slices.IndexFunc(tasks, func(t task) bool { return !t.Open }); first >= 0 && (oldest.IsZero() || tasks[first].row.At.Time().Before(oldest)) {
			oldest = tasks[first].row.At.Time()
		}
		for i, t := range tasks {
			tasks[i].inherited = l.runner.Inherits() && ready < taskPage && t.row.At.Time().Before(l.begun)
			if !t.Open && t.Failure == "" {
				ready++
			}
		}
		l.report(oldest)
		sawRows, after, more = true, tasks[len(tasks)-1].row.Name, len(tasks) == taskPage
		if err := l.startAll(ctx, slices.DeleteFunc(tasks, func(t task) bool { return !l.isDue(t) || busy[t.lock()] })); err != nil {
			return true, err
		}
	}
	return sawRows, nil
}

// lock returns the name by which tasks exclude each other: two tasks with the same name must not run at once. It is the
// object's key, or "" for a scan.
func (t task) lock() string {
	if t.Kind == scanBucket {
		return ""
	}
	return t.Key
}

// report tells the laneSet the state of the lane.
func (l *lane) report(oldest time.Time) {
	l.mu.Lock()
	err := cmp.Or(l.roundErr, l.taskErr)
	l.mu.Unlock()
	l.setLane(l.id, laneState{oldest, err, l.isUnreachable})
}

// endRound records the error of a round. After a complete round, it forgets the attempts at the tasks that two rounds in
// a row have not seen. It also sets taskErr to the error of the oldest remaining task that has failed more than once.
func (l *lane) endRound(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.roundErr = err
	if err != nil {
		return
	}
	first := ""
	l.taskErr = nil
	for key, a := range l.attempts {
		if a.round < l.round-1 {
			delete(l.attempts, key)
		} else if a.failures > 1 && (first == "" || key.name < first) {
			first, l.taskErr = key.name, a.err
		}
	}
	l.round++
}

// isDue reports whether it is time for an attempt at a task. A new task is due at once, except that the writer of an open
// row gets journal.DoubtAge to close it. isDue also notes that the row still exists, so that endRound keeps its attempts.
func (l *lane) isDue(t task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.attempts[attemptKey{t.row.Name, t.row.At}]; a != nil {
		a.round = l.round
		return l.clock.Elapsed() >= a.due
	}
	if len(l.attempts) >= maxUnfinished {
		return false
	}
	return !t.Open || l.host.Clock.Now().Sub(t.row.At.Time()).Abs() >= journal.DoubtAge // the writer's clock may be ahead
}

// startAll groups tasks by key, and starts one worker for each key. It blocks while the lane has laneKeys workers. If the
// bucket's rules no longer have the destination, it passes the tasks to drop instead.
func (l *lane) startAll(ctx context.Context, tasks []task) error {
	if len(tasks) == 0 {
		return nil
	}
	if err := l.refresh(ctx, tasks[0].path()); err != nil {
		return err
	}
	if l.view.to == nil {
		return l.drop(ctx, tasks)
	}
	var keys []string
	byKey := map[string][]task{}
	for _, t := range tasks {
		if byKey[t.lock()] == nil {
			keys = append(keys, t.lock())
		}
		byKey[t.lock()] = append(byKey[t.lock()], t)
	}
	for _, key := range keys {
		if err := l.refresh(ctx, tasks[0].path()); err != nil || l.view.to == nil { // a destination that hangs is noticed here
			return err
		}
		v := l.view
		l.started++
		l.setBusy(key, true)
		l.workers.Go(func() error {
			defer l.setBusy(key, false)
			select {
			case l.slots <- struct{}{}:
				defer func() { <-l.slots }()
				panics.Run(l.host.Log, "the replication of a key", func() { l.work(ctx, v, byKey[key]) })
			case <-ctx.Done():
			}
			return nil
		})
	}
	return ctx.Err()
}

func (l *lane) setBusy(key string, busy bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy[key] = busy
	if !busy {
		delete(l.busy, key)
	}
}

// refresh reads the bucket's rules and opens the destination again, unless l.view is newer than maxViewAge. If the rules
// lack the destination, the new view has none, and absentSince records when that was first seen.
func (l *lane) refresh(ctx context.Context, bucket swift.Path) (err error) {
	if l.view != nil && l.clock.Elapsed()-l.view.read < maxViewAge {
		return nil
	}
	v := &view{read: l.clock.Elapsed()}
	if v.bucket, v.config, err = l.readRules(ctx, bucket); err != nil {
		return err
	}
	l.isUnreachable = false
	switch d := v.config.Destination(l.id); {
	case d == nil && l.absentSince < 0:
		l.absentSince = v.read
	case d == nil:
	case !l.target.Serves(bucket.Account):
		return errRemoved
	default:
		l.absentSince = -1
		if v.to, err = replica.Open(ctx, l.store, d.Bucket, replication.BucketID(bucket.Container, v.bucket.PutTimestamp)); err != nil {
			l.isUnreachable = true
			return err
		}
	}
	l.view = v
	return nil
}

// drop removes tasks whose destination is not in the bucket's rules, once it has been missing for cacheTime. It waits
// because new rules may not have reached all replicas of the container yet. A scan that has not begun gets scanPatience,
// because it is queued before its rules are stored.
func (l *lane) drop(ctx context.Context, tasks []task) error {
	var gone []rows.Row
	for _, t := range tasks {
		if absent := l.view.read - l.absentSince; absent >= scanPatience || absent >= cacheTime && (t.Kind != scanBucket || t.Key != "") {
			gone = append(gone, t.row)
		}
	}
	return l.queue.Remove(ctx, l.host.Clock.Now(), gone...)
}
