package replicate

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"apus/impl/journal"
	"apus/impl/replicate/replica"
	"apus/impl/s3/chunks"
	"apus/impl/s3/notification"
	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// These are the swift.BackendEvent of the POSTs that change a lock. Such a write is replicated, but gives no event.
const (
	Retention = notification.Name(replica.Retention)
	Hold      = notification.Name(replica.Hold)
)

// Write records the tasks of one write. The journaling filter calls Prepare before it passes the request on, Open before
// anything is stored, and Close at the end. It is not safe for concurrent use.
type Write struct {
	*journal.Change
	service *Service
	planned []plannedTask
}

// plannedTask is a destination to which a write is replicated, and its task.
type plannedTask struct {
	to replication.Destination
	task
}

// NewWrite returns a write without destinations.
func (s *Service) NewWrite(c *journal.Change) Write { return Write{Change: c, service: s} }

// IsEmpty reports whether the write has no destinations.
func (w *Write) IsEmpty() bool { return len(w.planned) == 0 }

// taskKind returns the kind of task that the write needs. It returns "" for the writes that are not replicated: those of
// replicas, expirations, and deletions of a specific version.
func (w *Write) taskKind() taskKind {
	switch method := w.Request.Method; {
	case w.Request.Meta.Replica, w.Name == notification.Expire:
		return ""
	case method == http.MethodPost:
		return copyAttributes
	case method == http.MethodPut && w.Version() != "":
		return copyRestored
	case method == http.MethodPut:
		return copyVersion
	case w.Version() == "":
		return copyMarker
	}
	return ""
}

// choose plans a task for each destination whose rules select the write, unless the destination has one already. begun
// becomes part of the names of their rows; see keyPrefix.
func (w *Write) choose(c *replication.Config, begun swift.Timestamp) {
	if len(c.Destinations) == 0 {
		return
	}
	key, t := w.Key.Object, task{Kind: w.taskKind(), Account: w.Key.Account, Bucket: w.Key.Container, Key: w.Key.Object, Version: w.Version(), Open: true}
	if w.Name.Tags() {
		t.Attribute = replica.Tags
	} else if t.Kind == copyAttributes {
		t.Attribute = replica.Attribute(w.Name)
	}
	for _, d := range c.Destinations {
		r := c.Rule(d.ID, key, chunks.Join(w.Request.Header, objectlock.TagsPrefix))
		selected := map[taskKind]bool{
			copyVersion: r != nil, copyRestored: r != nil, copyMarker: r != nil && r.Markers,
			copyAttributes: c.Any(d.ID, func(r replication.Rule) bool { return r.Covers(key) }), // the tags at its creation have decided
		}
		if selected[t.Kind] && !slices.ContainsFunc(w.planned, func(p plannedTask) bool { return p.to.ID == d.ID }) {
			t.row.Name = keyPrefix(d.ID, begun, key) + journal.RandomName()
			w.planned = append(w.planned, plannedTask{d, t})
		}
	}
}

// Prepare chooses the destinations of a write before it begins. For a PUT, it adds a replication.Mark to the request's
// sysmeta, by which the version's rows can be found later. It also removes the replication sysmeta that a server-side
// copy has inherited from its source.
func (w *Write) Prepare(c *replication.Config) {
	mark := replication.Mark{Replica: w.Request.Meta.Replica}
	if len(c.Destinations) > 0 {
		var err error
		if mark.Begun, err = swift.ParseTimestamp(w.Request.Header.Get("X-Timestamp")); err != nil { // attempts that share one must store the same metadata
			mark.Begun = swift.TimestampOf(w.service.host.Clock.Now())
		}
		w.choose(c, mark.Begun)
	}
	for _, p := range w.planned {
		mark.Destinations = append(mark.Destinations, p.to.ID)
	}
	if w.Request.Method == http.MethodPut && !mark.Replica { // a copy does not share the changes of its source
		delete(w.Request.Header, replication.TagsHistorySysmeta)
		delete(w.Request.Header, replication.HoldHistorySysmeta)
		delete(w.Request.Header, replication.HoldSiteSysmeta)
	}
	delete(w.Request.Header, replication.MarkSysmeta) // a copy has its source's
	if w.Request.Method == http.MethodPut && (mark.Replica || len(w.planned) > 0) {
		w.Request.Header.Set(replication.MarkSysmeta, mark.String())
	}
}

// Open adds an open row for each destination to a batch. If it is called again, the new rows are at least two ticks newer
// than the old ones, so that they survive a consumer's removal of those.
func (w *Write) Open(b *journal.Batch) {
	for i := range w.planned {
		p := &w.planned[i]
		p.row = p.stored(p.row.Name, swift.NewTimestamp(max(swift.TimestampOf(w.service.host.Clock.Now()).Ticks(), p.row.At.Ticks()+2), 0))
		b.Add(w.service.journal.Queue(p.to.Target), p.row)
	}
}

// MayHaveOutlastedScan reports whether the write has taken so long that a new rule may have been stored meanwhile, and
// that rule's scan of the existing objects may have passed the key already. Neither would then replicate the write, so
// the caller must read the rules again for Close.
func (w *Write) MayHaveOutlastedScan() bool {
	return w.Bucket.VersionsContainer() != "" && w.service.host.Clock.Now().Sub(w.Request.Meta.Start) > maxViewAge
}

// Close adds the closed rows of a write that has taken effect to a batch. latest holds the rules that the bucket has at the
// end of the write.
func (w *Write) Close(b *journal.Batch, resp *web.Response, latest *replication.Config) {
	w.choose(latest, swift.Timestamp{})
	for _, p := range w.planned {
		if p.Kind == copyMarker && !journal.IsMarker(resp.Header) {
			w.removeOpenRow(b, p)
			continue
		}
		p.Open = false
		p.Version = cmp.Or(p.Version, resp.Header.Get(journal.VersionIDHeader))
		if p.row.At.IsZero() { // it has no open row
			p.row.At = swift.TimestampOf(w.service.host.Clock.Now())
		}
		b.Add(w.service.journal.Queue(p.to.Target), p.replacing())
	}
}

// Abort adds the tombstones of the open rows to a batch. It takes the place of Close for a write that was refused.
func (w *Write) Abort(b *journal.Batch) {
	for _, p := range w.planned {
		w.removeOpenRow(b, p)
	}
}

func (w *Write) removeOpenRow(b *journal.Batch, p plannedTask) {
	if !p.row.At.IsZero() {
		b.Add(w.service.journal.Queue(p.to.Target), p.row.Tombstone(w.service.host.Clock.Now()))
	}
}

// QueueCompleted serves a repeated CompleteMultipartUpload that writes nothing, because an earlier attempt has stored the
// version id. That attempt may have left its rows open, but an acknowledged write must have closed rows. So
// QueueCompleted queues a closed task for each destination of the version.
func (w *Write) QueueCompleted(ctx context.Context, c *replication.Config, id string) error {
	if len(c.Destinations) == 0 || w.Request.Meta.Replica {
		return nil
	}
	v, _, err := w.service.sourceKey(w.Key, w.Bucket, c, "").version(ctx, cmp.Or(id, journal.NullVersion))
	if v == nil {
		return err
	}
	var b journal.Batch
	for _, d := range c.Destinations {
		begun, t := v.mark.Begun, task{Kind: copyVersion, Account: w.Key.Account, Bucket: w.Key.Container, Key: w.Key.Object, Version: id}
		if !v.mark.Has(d.ID) {
			begun = swift.Timestamp{}
		}
		if v.mark.Has(d.ID) || c.Rule(d.ID, t.Key, v.tags) != nil {
			b.Add(w.service.journal.Queue(d.Target), t.stored(keyPrefix(d.ID, begun, t.Key)+journal.RandomName(), swift.TimestampOf(w.service.host.Clock.Now())))
		}
	}
	return b.Submit(ctx)
}
