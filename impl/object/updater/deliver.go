package updater

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/object"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// nodeResult is one container server's response to an update.
type nodeResult struct {
	ok       bool
	missing  bool   // the server has no such container
	redirect string // the shard that the server redirected to
	since    swift.Timestamp
}

// deliver sends u to the primaries that have not accepted it, and records the results in u.
func (p *pass) deliver(ctx context.Context, pol *policy.Policy, u *diskfile.Update) outcome {
	r, err := p.rings.Ring("container")
	if err != nil {
		p.log(ctx, slog.LevelError, "no container ring", slog.Any("error", err))
		return outcome{}
	}
	where := destination(u)
	part := r.Partition(p.swift.Hasher.Hash(where))
	header := p.header(pol, u)
	var nodes []*ring.Device
	for _, dev := range r.Primaries(part) {
		if !slices.Contains(u.Successes, dev.ID) {
			nodes = append(nodes, dev)
		}
	}
	rare.UpdateRest.HitIf(len(u.Successes) > 0)
	results := make([]nodeResult, len(nodes))
	var wg panics.WaitGroup
	for i, dev := range nodes {
		wg.Go(func() {
			results[i] = p.send(ctx, &backend.Request{
				Method: u.Op, Addr: dev.ReplicationAddr(), Header: header.Clone(),
				Path: "/" + dev.Device + "/" + strconv.FormatUint(uint64(part), 10) + where.String() + "/" + u.Object,
			})
		})
	}
	wg.Wait()
	out := recordResults(u, nodes, results)
	assert.That(!out.redirected || len(u.Successes) == 0, "a redirected update is sent to every primary of its new container")
	lacking := slices.ContainsFunc(r.Primaries(part), func(d *ring.Device) bool { return !slices.Contains(u.Successes, d.ID) })
	if assert.Check(!out.done || !lacking, "an update is removed only once every primary has accepted it") != nil {
		return outcome{}
	}
	return out
}

// destination returns the container that u is sent to, which is a shard if one was named.
func destination(u *diskfile.Update) swift.Path {
	if a, c, ok := strings.Cut(u.ContainerPath, "/"); ok {
		return swift.Path{Account: a, Container: c}
	}
	return swift.Path{Account: u.Account, Container: u.Container}
}

// recordResults applies the nodes' responses to u. It does no I/O.
func recordResults(u *diskfile.Update, nodes []*ring.Device, results []nodeResult) outcome {
	done, missing := true, 0
	var latest nodeResult
	for i, a := range results {
		if a.ok {
			u.Successes = append(u.Successes, nodes[i].ID)
			continue
		}
		if done = false; a.missing {
			missing++
		}
		if a.redirect != "" && (latest.redirect == "" || a.since.After(latest.since)) {
			latest = a
		}
	}
	if !done && latest.redirect != "" {
		follow(u, latest.redirect)
		return outcome{redirected: true}
	}
	if u.ContainerPath != "" && len(u.Successes) == 0 && !done && missing == len(results) {
		// The shard has been replaced and reclaimed. The root knows its successor.
		u.ContainerPath, u.Redirects = "", nil
		return outcome{redirected: true}
	}
	return outcome{done: done}
}

func (p *pass) header(pol *policy.Policy, u *diskfile.Update) http.Header {
	h := http.Header{}
	h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(pol.Index))
	h.Set(swift.BackendAcceptRedirect, "true")
	h.Set(swift.BackendAcceptQuotedLocation, "true")
	for k, v := range u.Headers {
		h.Set(k, v)
	}
	h.Set("User-Agent", "object-updater "+p.host.Name)
	return h
}

func (p *pass) send(ctx context.Context, req *backend.Request) nodeResult {
	watch, status := host.StartStopwatch(), http.StatusInternalServerError // Swift counts a missing response as 500
	defer func() {
		p.events.EmitTiming(event.Timing{Name: "updater.timing.status." + strconv.Itoa(status), Duration: watch.Elapsed()})
	}()
	resp, err := p.client.Do(ctx, req)
	if err != nil {
		p.log(ctx, slog.LevelWarn, "cannot send an update to a container server", slog.Any("error", err))
		return nodeResult{}
	}
	defer resp.Discard()
	status = resp.Status
	if resp.OK() {
		return nodeResult{ok: true}
	}
	p.log(ctx, slog.LevelDebug, "container server rejected an update",
		slog.String("node", req.Addr), slog.String("path", req.Path), slog.Int("status", resp.Status))
	if resp.Status == http.StatusMovedPermanently {
		if target, since, ok := object.Redirect(resp.Header); ok {
			return nodeResult{redirect: target, since: since}
		}
	}
	return nodeResult{missing: resp.Status == http.StatusNotFound}
}
