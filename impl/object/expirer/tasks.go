package expirer

import (
	"context"
	"crypto/md5"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
)

// task is a row of the queue.
type task struct {
	container, row string
	written        swift.Timestamp // data timestamp when the row was created
	at             swift.Timestamp // expiration time
	object         swift.Path
	async          bool // delete regardless of the object's X-Delete-At
}

// maxExamples is how many unexpected container names are logged.
const maxExamples = 4

// tasks yields the rows that are due and assigned to this process. It stores a fatal error in
// failed; an unreadable container is only logged.
func (p *pass) tasks(ctx context.Context, failed *error) iter.Seq[task] {
	return func(yield func(task) bool) {
		unusual, examples := 0, []string{}
		defer func() {
			if unusual > 0 {
				p.host.Log.Info(fmt.Sprintf("processing %d unexpected task containers (e.g. %s)", unusual, strings.Join(examples, " ")))
			}
		}()
		for c, err := range p.client.Containers(ctx, p.queue.Account, internalclient.Listing{}) {
			if err != nil {
				if *failed = err; internalclient.Status(err) == 404 {
					*failed = nil
				}
				return
			}
			second, err := strconv.ParseInt(c.Name, 10, 64)
			if err != nil {
				p.host.Log.Error("skipping invalid task container: " + p.queue.Account + "/" + c.Name)
				continue
			}
			if second > p.host.Clock.Now().Unix() {
				return
			}
			if !p.queue.IsExpectedContainer(second) {
				if unusual++; len(examples) < maxExamples {
					examples = append(examples, c.Name)
				}
			}
			if !p.container(ctx, c.Name, yield) {
				return
			}
		}
	}
}

// container yields one container's rows, and deletes the container if it is empty. It returns
// false if iteration should stop.
func (p *pass) container(ctx context.Context, name string, yield func(task) bool) bool {
	empty := true
	for o, err := range p.client.Objects(ctx, p.queue.Account, name, internalclient.Listing{}) {
		if err != nil {
			if internalclient.Status(err) != 404 && ctx.Err() == nil {
				p.host.Log.Error(fmt.Sprintf("Unexpected response while listing objects in container %s %s: %v", p.queue.Account, name, err))
			}
			return ctx.Err() == nil
		}
		empty = false
		t, err := parseTask(name, o)
		if err != nil {
			p.host.Log.Error("Unexpected error handling task "+o.Name, "error", err)
			p.events.Tick("", "tasks.parse_errors")
			continue
		}
		now := swift.TimestampOf(p.host.Clock.Now())
		if t.at.After(now) {
			return true // all following rows are later still
		}
		if p.isAssigned(t) && p.delayElapsed(t, now) && !yield(t) {
			return false
		}
	}
	if empty {
		req := internalclient.Request("DELETE", swift.Path{Account: p.queue.Account, Container: name})
		if _, err := p.client.Send(ctx, req, internalclient.OK(404, 409)); err != nil && ctx.Err() == nil {
			p.host.Log.Error(fmt.Sprintf("Exception while deleting container %s %s %v", p.queue.Account, name, err))
		}
	}
	return ctx.Err() == nil
}

// listingTimeLayout parses last_modified in a listing, including its fraction of a second.
const listingTimeLayout = "2006-01-02T15:04:05"

// parseTask parses a row of the queue.
func parseTask(container string, o internalclient.Object) (task, error) {
	t := task{container: container, row: o.Name, async: mediaType(o.ContentType) == expiry.AsyncDeleteType}
	written, err := time.Parse(listingTimeLayout, o.LastModified)
	if err != nil {
		return t, err
	}
	t.written = swift.TimestampOf(written)
	t.at, t.object, err = expiry.ParseRow(o.Name)
	return t, err
}

func mediaType(contentType string) string {
	t, _, _ := strings.Cut(contentType, ";")
	return strings.TrimSpace(t)
}

// isAssigned reports whether the task is assigned to this process.
func (p *pass) isAssigned(t task) bool {
	if shard(t.container+"/"+t.row, p.processes) == p.process {
		return true
	}
	p.events.Tick("", "tasks.skipped")
	return false
}

// shard uses upstream's hash, so that apus and Python Swift expirers can share the work.
func shard(name string, processes int64) (n int64) {
	for _, b := range md5.Sum([]byte(name)) {
		n = (n*256 + int64(b)) % processes
	}
	return n
}

// delayElapsed reports whether the task's delay_reaping time has passed.
func (p *pass) delayElapsed(t task, now swift.Timestamp) bool {
	delay := p.delays.forContainer(t.object.Parent())
	if !t.async && now.Ticks()-t.at.Ticks() < int64(delay.Seconds()*swift.TicksPerSecond) {
		p.events.Tick("", "tasks.delayed")
		return false
	}
	p.events.Tick("", "tasks.assigned")
	return true
}

// interleave reorders tasks round-robin by container, buffering at most limit+1 at a time, so
// that no container receives all its deletions at once.
func interleave(tasks iter.Seq[task], limit int) iter.Seq[task] {
	return func(yield func(task) bool) {
		waiting, n := map[string][]task{}, 0
		for t := range tasks {
			key := t.object.Parent().String()
			waiting[key] = append(waiting[key], t)
			if n++; n > limit {
				if !drainRoundRobin(waiting, yield) {
					return
				}
				n = 0
			}
		}
		drainRoundRobin(waiting, yield)
	}
}

// drainRoundRobin empties waiting, yielding one task of each container in turn.
func drainRoundRobin(waiting map[string][]task, yield func(task) bool) bool {
	keys := make([]string, 0, len(waiting))
	for key := range waiting {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for len(keys) > 0 {
		for _, key := range keys {
			next := waiting[key][0]
			waiting[key] = waiting[key][1:]
			if !yield(next) {
				return false
			}
		}
		keys = slices.DeleteFunc(keys, func(key string) bool { return len(waiting[key]) == 0 })
	}
	clear(waiting)
	return true
}
