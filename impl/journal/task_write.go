package journal

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"apus/impl/replicate/replica"
	"apus/impl/s3/chunks"
	"apus/impl/s3/notification"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// This file has the part of a write that concerns replication.

// copyPart is a destination to which a write is replicated, and its task.
type copyPart struct {
	to replication.Destination
	task
}

// taskKind returns the task for the write, or "" if no such write is replicated.
func (w *write) taskKind() taskKind {
	switch method := w.req.Method; {
	case w.req.Meta.Replica, w.name == notification.Expire:
		return ""
	case method == http.MethodPost:
		return copyAttributes
	case method == http.MethodPut && w.version() != "":
		return copyRestored
	case method == http.MethodPut:
		return copyVersion
	case w.version() == "":
		return copyMarker
	}
	return ""
}

// chooseCopies adds the destinations that a configuration selects the write for. Their rows have a time in their names.
func (w *write) chooseCopies(c *replication.Config, begun swift.Timestamp) {
	if len(c.Destinations) == 0 {
		return
	}
	key, t := w.key.Object, task{Kind: w.taskKind(), Account: w.key.Account, Bucket: w.key.Container, Key: w.key.Object, Version: w.version(), Open: true}
	if w.name.Tags() {
		t.Attribute = replica.Tags
	} else if t.Kind == copyAttributes {
		t.Attribute = replica.Attribute(w.name)
	}
	for _, d := range c.Destinations {
		r := c.Rule(d.ID, key, chunks.Join(w.req.Header, objectlock.TagsPrefix))
		selected := map[taskKind]bool{
			copyVersion: r != nil, copyRestored: r != nil, copyMarker: r != nil && r.Markers,
			copyAttributes: c.Any(d.ID, func(r replication.Rule) bool { return r.Covers(key) }), // the tags at its creation have decided
		}
		if selected[t.Kind] && !slices.ContainsFunc(w.copies, func(p copyPart) bool { return p.to.ID == d.ID }) {
			t.row.Name = keyPrefix(d.ID, begun, key) + randomName()
			w.copies = append(w.copies, copyPart{d, t})
		}
	}
}

// prepareCopies chooses the destinations of a write that begins, and marks the version that it stores.
func (w *write) prepareCopies(c *replication.Config) {
	mark := replication.Mark{Replica: w.req.Meta.Replica}
	if len(c.Destinations) > 0 {
		var err error
		if mark.Begun, err = swift.ParseTimestamp(w.req.Header.Get("X-Timestamp")); err != nil { // attempts that share one must store the same metadata
			mark.Begun = swift.TimestampOf(w.host.Clock.Now())
		}
		w.chooseCopies(c, mark.Begun)
	}
	for _, p := range w.copies {
		mark.Destinations = append(mark.Destinations, p.to.ID)
	}
	if w.req.Method == http.MethodPut && !mark.Replica { // a copy does not share the changes of its source
		delete(w.req.Header, replication.TagsHistorySysmeta)
		delete(w.req.Header, replication.HoldHistorySysmeta)
		delete(w.req.Header, replication.HoldSiteSysmeta)
	}
	if delete(w.req.Header, replication.MarkSysmeta); w.req.Method == http.MethodPut && (mark.Replica || len(w.copies) > 0) { // a copy has its source's
		w.req.Header.Set(replication.MarkSysmeta, mark.String())
	}
}

// openCopies adds the open rows to a batch.
func (w *write) openCopies(b *batch) {
	for i := range w.copies {
		p := &w.copies[i]
		p.row = p.stored(p.row.Name, swift.NewTimestamp(max(swift.TimestampOf(w.host.Clock.Now()).Ticks(), p.row.At.Ticks()+2), 0))
		b.add(w.queue(p.to.Target), p.row)
	}
}

// closeCopies adds the done rows of a write that has taken effect with a response, or else the tombstones of its open rows.
func (w *write) closeCopies(b *batch, resp *web.Response) {
	for _, p := range w.copies {
		isOpen, now := !p.row.At.IsZero(), w.host.Clock.Now()
		if resp == nil || p.Kind == copyMarker && !isMarker(resp.Header) {
			if isOpen {
				b.add(w.queue(p.to.Target), p.row.Tombstone(now))
			}
			continue
		}
		if p.Open = false; p.Version == "" {
			p.Version = resp.Header.Get(versionHeader)
		}
		if !isOpen {
			p.row.At = swift.TimestampOf(now)
		}
		b.add(w.queue(p.to.Target), p.replacing())
	}
}

// QueueScans queues the scans for a bucket's existing objects. It must precede the storing of the configuration, without which they do nothing.
func (s *Service) QueueScans(ctx context.Context, bucket swift.Path, c *replication.Config) error {
	var b batch
	for _, d := range c.Destinations {
		if t := (task{Kind: scanBucket, Account: bucket.Account, Bucket: bucket.Container}); c.Scans(d.ID) {
			b.add(s.queue(d.Target), t.stored(scanPrefix(d.ID)+c.Scan.Normal(), swift.TimestampOf(s.host.Clock.Now())))
		}
	}
	return s.storeAll(ctx, b)
}

// queueCompleted queues the tasks of a version that an earlier attempt has stored, whose rows may still be open.
func (w *write) queueCompleted(ctx context.Context, c *replication.Config, id string) error {
	if len(c.Destinations) == 0 || w.req.Meta.Replica {
		return nil
	}
	v, _, err := w.sourceKey(w.key, w.bucket, c, "").version(ctx, cmp.Or(id, nullVersion))
	if v == nil {
		return err
	}
	var b batch
	for _, d := range c.Destinations {
		begun, t := v.mark.Begun, task{Kind: copyVersion, Account: w.key.Account, Bucket: w.key.Container, Key: w.key.Object, Version: id}
		if !v.mark.Has(d.ID) {
			begun = swift.Timestamp{}
		}
		if v.mark.Has(d.ID) || c.Rule(d.ID, t.Key, v.tags) != nil {
			b.add(w.queue(d.Target), t.stored(keyPrefix(d.ID, begun, t.Key)+randomName(), swift.TimestampOf(w.host.Clock.Now())))
		}
	}
	return w.storeAll(ctx, b)
}
