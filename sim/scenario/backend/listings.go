package backend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// playReplicatedRounds sends each write to all primaries while the sharders advance, beginning on replicas that agree. Without
// faults, the proxy must then list exactly the objects that exist, wherever their rows are, and no auditor may take one for dark data.
func (r *run) playReplicatedRounds(ctx context.Context, phase int) error {
	rounds := pick(r.world.Stream(fmt.Sprint("replicated rounds in phase ", phase)), 0, 0, 3, 6)
	for n := 1; n <= rounds && !r.failed(); n++ {
		rd := r.newRound(ctx, fmt.Sprintf("phase %d, replicated round %d", phase, n), false)
		if !r.world.Part(rd.title) {
			continue
		}
		if len(r.containers) == 0 {
			rd.addContainer(true)
		}
		rd.container = r.containers[0]
		for _, node := range rd.allNodes()[:pick(rd.rng, 0, 1, 2, len(rd.cluster.Nodes()))] {
			rd.runPass(node, pick(rd.rng, daemon.ContainerSharder, daemon.ContainerSharder, daemon.ContainerSharder, daemon.ContainerReplicator), nil)
		}
		for range pick(rd.rng, 2, 12, 12) {
			it := rd.drawListedItem()
			rd.sendToPrimaries(it, rd.newWrite(it, pick(rd.rng, http.MethodPut, map[bool]string{false: http.MethodPut, true: http.MethodDelete}[it.state().exists()])))
		}
		rd.checkListings()
		if rd.oneIn(4) && !r.failed() && rd.part("the auditors delete dark data") {
			rd.checkDarkData()
		}
		if err := errors.Join(append(rd.errs, ctx.Err())...); err != nil {
			return err
		}
	}
	return nil
}

// drawListedItem returns an item of the round's container, mostly a new one. Many of those share a directory.
func (rd *round) drawListedItem() *item {
	if len(rd.items) > 0 && rd.oneIn(4) {
		return pick(rd.rng, rd.items...)
	}
	it := rd.newItem(pick(rd.rng, listedItem, rowItem, rowItem, rowItem, rowItem))
	it.path.Object = pick(rd.rng, "", "", "a/", "a/b/", "a//", "b/é/", "m %/") + it.path.Object
	return it
}

// sendToPrimaries sends a write to all primaries of the object. Its row goes to all those of the root, or of the shard.
func (rd *round) sendToPrimaries(it *item, w *write) {
	w.toRoot, w.toAllOfShard, w.outcome = rd.oneIn(2), true, unknown
	result := acknowledged
	for _, node := range rd.primaries(it.ring(), it.path) {
		if it.isObject() {
			result = min(result, rd.sendObject(it, w, request{node: node, body: w.body}, false))
		}
	}
	for _, node := range rd.primaries("container", it.path) {
		result = min(result, rd.sendRow(it, w, node))
	}
	if w.outcome = result; result != acknowledged && !rd.failed() {
		rd.violate("model/unavailable", it, "a server refuses the %v, although there is no fault", w)
	}
}

// listingQuery holds the parameters of a container listing.
type listingQuery struct {
	prefix, delimiter, marker, endMarker string
	reverse                              bool
	limit                                int
}

func (q listingQuery) String() string {
	return url.Values{
		"format": {"json"}, "prefix": {q.prefix}, "delimiter": {q.delimiter}, "marker": {q.marker}, "end_marker": {q.endMarker},
		"reverse": {strconv.FormatBool(q.reverse)}, "limit": {strconv.Itoa(q.limit)},
	}.Encode()
}

// apply returns the objects and subdirectories that Swift lists for some sorted names.
func (q listingQuery) apply(names []string) (entries []string) {
	lower, upper := q.marker, q.endMarker
	if q.reverse {
		lower, upper = upper, lower
	}
	for _, name := range names {
		rest, ok := strings.CutPrefix(name, q.prefix)
		if !ok || name <= lower || upper != "" && name >= upper {
			continue
		}
		if dir, _, nested := strings.Cut(rest, q.delimiter); nested && q.delimiter != "" {
			name = q.prefix + dir + q.delimiter
		}
		if name != lower {
			entries = append(entries, name)
		}
	}
	if entries = slices.Compact(entries); q.reverse {
		slices.Reverse(entries)
	}
	return entries[:min(len(entries), q.limit)]
}

// drawQuery draws parameters that are mostly names of items, or their beginnings.
func (rd *round) drawQuery() listingQuery {
	name := func() string {
		whole := []rune(pick(rd.rng, rd.items...).path.Object)
		return pick(rd.rng, "", "", string(whole), string(whole[:rd.rng.IntN(len(whole))]))
	}
	return listingQuery{
		prefix: pick(rd.rng, "", name()), delimiter: pick(rd.rng, "", "", "/", "/", "b/", "é"), marker: name(), endMarker: pick(rd.rng, "", name()),
		reverse: rd.oneIn(2), limit: pick(rd.rng, 1+rd.rng.IntN(10), 1000),
	}
}

// checkListings lists the round's container through the proxy, which must also refuse to delete it unless it is empty.
func (rd *round) checkListings() {
	const queries = 8
	client, err := harness.Dial(rd.ctx, rd.cluster, 0)
	if rd.fail(err); err != nil {
		return
	}
	var names []string
	for _, it := range rd.items {
		if it.state().exists() {
			names = append(names, it.path.Object)
		}
	}
	slices.Sort(names)
	container := swift.QuotePath("/" + rd.container.path.Container)
	if len(names) > 0 {
		status, _, err := client.Do(rd.ctx, http.MethodDelete, container, "", nil)
		if rd.fail(err); status != http.StatusConflict {
			rd.violate("model/status", nil, "the proxy responds with %d to the deletion of %q, which has %d objects", status, rd.container.path, len(names))
		}
	}
	for n, q := 0, (listingQuery{limit: 1000}); n < queries && !rd.failed(); n, q = n+1, rd.drawQuery() {
		status, body, err := client.Do(rd.ctx, http.MethodGet, container+"?"+q.String(), "", nil)
		rd.fail(err)
		rd.report.Checks++
		rd.compareListing(q, status, body, q.apply(names))
	}
}

// compareListing reports a listing that differs from the expected one, with the history of an item that accounts for that.
func (rd *round) compareListing(q listingQuery, status int, body []byte, want []string) {
	var rows []struct{ Name, Subdir string }
	err := json.Unmarshal(body, &rows)
	var got []string
	for _, row := range rows {
		got = append(got, row.Name+row.Subdir)
	}
	if status == http.StatusOK && err == nil && slices.Equal(got, want) {
		return
	}
	var culprit *item
	if i := slices.IndexFunc(rd.items, func(it *item) bool {
		return slices.Contains(got, it.path.Object) != slices.Contains(want, it.path.Object)
	}); i >= 0 {
		culprit = rd.items[i]
	}
	rd.violate("model/listing", culprit, "the proxy responds to ?%v with %d and %q, not with %q", q, status, got, want)
}

// checkDarkData lets the auditors delete unlisted objects, of which there are none.
func (rd *round) checkDarkData() {
	time.Sleep(3 * time.Second) // longer than grace_age
	node := rd.anyNode()
	held := slices.DeleteFunc(slices.Clone(rd.items), func(it *item) bool { return !it.isObject() || !rd.hasData(it, node) || !it.state().exists() })
	rd.note(nil, "the object-auditor on %s deletes dark data", rd.name(node))
	noise := message.Noise{Server: daemon.ContainerServer, OneIn: pick(rd.rng, 1, 1, 2), Effect: pick(rd.rng, message.Fail, message.Truncate, message.Unmounted), Seed: rd.rng.Uint64()}
	if rd.oneIn(2) && rd.part("requests of the dark data watcher fail") {
		rd.note(nil, "%v", noise)
		defer rd.scheduler.SetNoise(noise)()
	}
	rd.fail(rd.pass(rd.ctx, node, daemon.ObjectAuditor, map[string]string{"watchers": "swift#dark_data", "action": "delete", "grace_age": "1"}, func(*host.Host, func()) {}))
	for _, it := range held {
		if rd.report.Checks++; !rd.hasData(it, node) && !it.corrupt && !rd.failed() {
			rd.violate("copies/removed", it, "the dark data watcher on %s has deleted it, although its container has its row", rd.name(node))
		}
	}
}
