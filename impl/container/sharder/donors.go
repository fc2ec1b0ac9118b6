package sharder

import (
	"context"
	"net/http"
	"net/url"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// createMissingDonors creates the containers of ranges that a repair has moved from the state found
// to shrinking. Listings require a donor, and only its own sharder can mark it shrunk.
//
// An empty container must not hide one that has rows. So a range is skipped if its usage has ever been
// updated, which cleaving does, or if any primary or handoff responds with anything but 404.
func (v *visit) createMissingDonors(ctx context.Context) {
	for _, r := range v.shards(broker.ShardShrinking) {
		if r.MetaTimestamp != r.Timestamp {
			continue
		}
		probe := v.send(ctx, request{
			method: http.MethodGet, to: r.Path(), handoffs: true,
			query: url.Values{"format": {"json"}}, header: http.Header{swift.BackendOverrideDeleted: {"true"}},
		})
		switch {
		case probe.absent:
			if v.createShard(ctx, r) {
				v.log.Info("Created the container of a shrinking range", "shard", swift.QuotePath(r.Name))
			}
		case len(probe.bodies) == 0 && ctx.Err() == nil:
			v.warnPeriodically("Cannot determine whether the container of a shrinking range exists", "error", probe.err.Error())
		}
	}
}
