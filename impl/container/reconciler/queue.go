package reconciler

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/lib/panics"
	"apus/impl/swift"
)

// walk processes all entries of the queue. Those that cannot be listed are left for the next
// pass.
func (p *pass) walk(ctx context.Context) error {
	var g panics.Group
	g.SetLimit(p.concurrency)
	// The current hour's container may not be listed in its account yet.
	current := misplaced.Container(swift.TimestampOf(p.host.Clock.Now()))
	p.container(ctx, &g, current)
	var older []string // one container per hour
	for c, err := range p.client.Containers(ctx, misplaced.Account, internalclient.Listing{}) {
		if err != nil && internalclient.Status(err) != http.StatusNotFound && ctx.Err() == nil {
			p.host.Log.Error("Error listing containers in account "+misplaced.Account, "error", err.Error())
		}
		if err == nil && c.Name != current {
			older = append(older, c.Name)
		}
	}
	for _, name := range slices.Backward(older) {
		if ctx.Err() != nil {
			break
		}
		p.container(ctx, &g, name)
		p.stats.log(false)
	}
	return g.Wait()
}

// container schedules the entries of one queue container on g. It deletes the container if it
// is old and empty.
func (p *pass) container(ctx context.Context, g *panics.Group, name string) {
	found := false
	for row, err := range p.client.Objects(ctx, misplaced.Account, name, internalclient.Listing{}) {
		switch {
		case ctx.Err() != nil:
			return
		case internalclient.Status(err) == http.StatusNotFound:
		case err != nil:
			p.host.Log.Error("Error listing objects in container "+name, "error", err.Error())
			return
		default:
			found = true
			p.entry(ctx, g, name, row)
		}
	}
	seconds, err := strconv.ParseInt(name, 10, 64)
	if found || err != nil || !p.tooOld(time.Unix(seconds, 0)) {
		return
	}
	req := internalclient.Request(http.MethodDelete, swift.Path{Account: misplaced.Account, Container: name})
	if _, err := p.client.Send(ctx, req, internalclient.OK(404, 409, 412)); err != nil && ctx.Err() == nil {
		p.host.Log.Warn("cannot delete an empty queue container", "container", name, "error", err.Error())
	}
}

func (p *pass) tooOld(t time.Time) bool { return p.host.ConfirmsAge(t, p.reclaimAge) }

func (p *pass) entry(ctx context.Context, g *panics.Group, queue string, row internalclient.Object) {
	at, err := time.Parse("2006-01-02T15:04:05.999999", row.LastModified)
	var e misplaced.Entry
	if err == nil {
		e, err = misplaced.Parse(queue, broker.ObjectEntry{
			Name: row.Name, ContentType: row.ContentType, ETag: row.Hash, LastModified: swift.TimestampOf(at),
		})
	}
	if err != nil {
		p.stats.count(ctx, p.host.Log, slog.LevelError, "invalid_record", "invalid queue record", "queue", queue, "row", row.Name, "error", err.Error())
		return
	}
	if p.isAssigned(e) {
		g.Go(func() error {
			p.processEntry(ctx, e)
			return nil
		})
	}
}
