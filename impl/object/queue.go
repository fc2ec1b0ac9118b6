package object

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/queue/expiry"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// queueType is the content type of a row in the expirer's queue.
const queueType = "text/plain"

// enqueueWait is how long a write waits for the queue's container servers before it commits. It is well
// below the proxy's post_quorum_timeout, so that a stalled one does not delay a replica beyond the client's response.
const enqueueWait = 100 * time.Millisecond

// A write adds the row for its expiration time before it takes effect, and removes the row for the
// previous time afterwards, whereas Swift's PUT does both afterwards. A failure in between leaves an extra
// row, which the expirer discards. Only the nodes that the proxy has assigned a queue update add the row,
// and replication changes no rows.

// enqueue adds the row for deleteAt to the expirer's queue, unless that is zero. md is the metadata of the
// body that will expire. It returns an error response if the row was neither delivered nor saved in async_pending.
func (c *call) enqueue(md diskfile.Metadata, deleteAt int64) *web.Response {
	if deleteAt == 0 || c.boolHeader(swift.BackendReplication) {
		return nil
	}
	if err := c.s.sendOrSave(c.enqueueUpdates(md, deleteAt)); err != nil {
		return c.errorResponse(err)
	}
	return nil
}

// sendOrSave sends one row to the container servers in list, and saves it in async_pending unless all have
// responded within enqueueWait. Slow updates continue, so that the row need not wait for the object-updater.
func (s *Server) sendOrSave(list []update) error {
	if len(list) == 0 || list[0].host == "" {
		return s.send(list)
	}
	results := make(chan error, len(list))
	for _, u := range list {
		ctx, cancel := context.WithCancel(s.updates.ctx)
		if s.updates.add() > maxBackgroundUpdates {
			defer cancel()
		}
		go func() {
			defer s.updates.done()
			defer cancel()
			results <- u.deliver(ctx)
		}()
	}
	timer := time.NewTimer(enqueueWait)
	defer timer.Stop()
	for range list {
		select {
		case err := <-results:
			if err != nil {
				return err
			}
		case <-timer.C:
			pending := list[0]
			pending.host = ""
			return s.send([]update{pending})
		}
	}
	return nil
}

// queueUpdate returns an update with the fields that all queue updates share.
func (c *call) queueUpdate(op string, deleteAt int64) update {
	u := update{
		s: c.s, dev: c.dev, policy: c.policy, op: op, mustWait: true, header: c.updateHeader(),
		object: swift.Path{
			Account:   c.s.cfg.queue.Account,
			Container: c.s.cfg.queue.Container(deleteAt, c.s.swift.Hasher.Hash(c.obj.Path)),
			Object:    expiry.Row(deleteAt, c.obj.Path),
		},
		txn: c.txn(),
	}
	u.header.Set(swift.BackendStoragePolicyIndex, "0") // Swift's internal accounts always use policy 0
	u.header.Set("X-Timestamp", c.time.Internal())
	return u
}

// enqueueUpdates returns updates for the container servers in X-Delete-At-Host. If the header is
// absent, other object servers update the queue. If it names no usable server, the row goes to
// async_pending.
func (c *call) enqueueUpdates(md diskfile.Metadata, deleteAt int64) []update {
	if _, named := c.Header["X-Delete-At-Host"]; !named {
		return nil
	}
	u := c.queueUpdate(http.MethodPut, deleteAt)
	u.object.Container = c.queueContainer(u.object.Container)
	u.header.Set("X-Size", "0")
	u.header.Set("X-Etag", swift.EmptyMD5)
	u.header.Set("X-Content-Type", queueType+";swift_expirer_bytes="+md[diskfile.KeyContentLength])
	u.header.Set("X-Content-Type-Timestamp", md[diskfile.KeyTimestamp])
	u.part = strings.TrimSpace(c.Header.Get("X-Delete-At-Partition"))
	hosts, devices := splitTrim(c.Header.Get("X-Delete-At-Host")), splitTrim(c.Header.Get("X-Delete-At-Device"))
	var list []update
	for i := range min(len(hosts), len(devices)) {
		if hosts[i] != "" && devices[i] != "" && u.part != "" {
			one := u
			one.host, one.device = hosts[i], devices[i]
			list = append(list, one)
		}
	}
	if list == nil {
		return []update{u}
	}
	return list
}

// queueContainer returns the container that the proxy specified, because the host, partition
// and device headers refer to it. It returns guess if the proxy specified no valid one.
func (c *call) queueContainer(guess string) string {
	v := strings.TrimSpace(c.Header.Get("X-Delete-At-Container"))
	n, err := strconv.ParseInt(v, 10, 64)
	switch {
	case v == "":
		c.log(slog.LevelWarn, "X-Delete-At-Container is missing; guessing the expirer's container", slog.String("guess", guess))
		return guess
	case err != nil:
		c.log(slog.LevelWarn, "X-Delete-At-Container is not a number; guessing the expirer's container",
			slog.String("value", v), slog.String("guess", guess))
		return guess
	case expiry.FormatTime(n) != guess:
		c.log(slog.LevelDebug, "unexpected X-Delete-At-Container; check that all nodes have the same expirer settings",
			slog.String("value", v), slog.String("expected", guess))
	}
	return expiry.FormatTime(n)
}

// dequeueUpdates returns the update that removes the row for oldDeleteAt through async_pending, unless
// the time is unchanged or the proxy assigned the removal to other object servers. Zero means no expiration.
func (c *call) dequeueUpdates(oldDeleteAt, newDeleteAt int64) []update {
	if oldDeleteAt == 0 || oldDeleteAt == newDeleteAt || c.boolHeader(swift.BackendReplication) {
		return nil
	}
	if v := c.Header.Get(swift.BackendCleanExpiringObjectQueue); v != "" && !config.Truth(v) {
		return nil
	}
	return []update{c.queueUpdate(http.MethodDelete, oldDeleteAt)}
}
