package replicate

import (
	"context"

	"apus/impl/journal"
	"apus/impl/queue/rows"
)

// consumer performs the tasks of one target.
type consumer struct {
	*Service
	runner *journal.Runner
	target journal.Target
	queue  *journal.Queue
}

// NewConsumer returns the consumer for a target that is an S3 store.
func (s *Service) NewConsumer(r *journal.Runner) journal.Consumer {
	return &consumer{Service: s, runner: r, target: r.Target, queue: r.Queue}
}

// Workers implements journal.Consumer.
func (c *consumer) Workers() (all []func(context.Context), closeAll func(), err error) {
	if c.localS3 == nil {
		return nil, nil, errNoS3
	}
	return []func(context.Context){c.runLanes}, func() {}, nil
}

// Reaches implements journal.Consumer. It reports whether this proxy can open the destination that the holder of the
// lease has reported as unreachable. The status has only the destination's ID, so Reaches takes the bucket from a queued
// task.
func (c *consumer) Reaches(ctx context.Context, status journal.Status) bool {
	id := status.Unreachable
	page, err := c.queue.List(ctx, rows.Range{Prefix: id + "/", Limit: 1})
	if err != nil {
		return false
	}
	tasks, err := tasksOf(page)
	if err != nil || len(tasks) == 0 {
		return false
	}
	bucket, rules, err := c.readRules(ctx, tasks[0].path())
	if err != nil {
		return false
	}
	d := rules.Destination(id)
	return d != nil && c.CheckDestination(ctx, tasks[0].path(), bucket, *d) == nil
}
