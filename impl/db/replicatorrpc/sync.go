package replicatorrpc

import (
	"context"
	"encoding/json"
	"math"
	"net/http"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/impl/web"
)

// sync adopts the newer metadata, timestamps and policy of the caller's replica, and responds
// with the previous local state, including the sync point for that replica. Every step is
// idempotent, since a caller retries after an error.
func (s *Server) sync(ctx context.Context, d Database, c *store.Container, call Sync) (*web.Response, error) {
	info, err := d.ReplicationInfo(ctx)
	if err != nil {
		return nil, err
	}
	if c != nil && call.policyWins(info) {
		if info, err = s.adoptPolicy(ctx, c, call); err != nil {
			return nil, err
		}
	}
	if call.Unreadable != "" {
		s.host.Log.Error("Unable to decode remote metadata", "metadata", call.Unreadable, "remote_id", call.ID)
	}
	if len(call.Metadata) > 0 {
		if err := d.UpdateMetadata(ctx, call.Metadata, nil); err != nil {
			return nil, err
		}
	}
	point, err := d.Sync(ctx, call.ID, true) // also makes info durable
	if err != nil {
		return nil, err
	}
	// The caller's creation time is merged only if this replica already has all the caller's rows. The health check
	// takes an old creation time as evidence that the rows of a quarantined database have been restored.
	created := info.CreatedAt
	if call.Hash == info.Hash || point >= call.Point {
		created = call.CreatedAt
	}
	if info.CreatedAt != created || info.PutTimestamp != call.PutTimestamp || info.DeleteTimestamp != call.DeleteTimestamp {
		if err := d.MergeTimestamps(ctx, timestampOrZero(created), timestampOrZero(call.PutTimestamp), timestampOrZero(call.DeleteTimestamp)); err != nil {
			return nil, err
		}
	}
	// Equal hashes mean equal rows, so the sync point can advance without a transfer.
	if call.Hash == info.Hash && point < call.Point {
		point = call.Point
		if err := d.MergeSyncs(ctx, []broker.SyncPoint{{RemoteID: call.ID, SyncPoint: point}}, true); err != nil {
			return nil, err
		}
	}
	if c != nil && call.contradictsDeletion(info) {
		// The caller's report makes the account list the container again, and a handoff is removed
		// before it can correct that. The container-updater must therefore repeat the local report.
		if err := c.Update(ctx, func(x *broker.ContainerTx) error { return x.SetReported(&broker.ContainerInfo{}) }); err != nil {
			return nil, err
		}
	}
	info.Point = &point
	text, err := json.Marshal(info)
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, string(text), "text/html; charset=UTF-8"), nil
}

// Adopt merges the metadata, timestamps and policy of another replica into the container c, as a "sync" call would. It
// records no sync point, because it receives none of that replica's rows.
func (s *Server) Adopt(ctx context.Context, c *store.Container, other Sync) error {
	// These values keep sync from concluding that c has the other replica's rows.
	other.Point, other.Hash = math.MaxInt64, ""
	resp, err := s.sync(ctx, c, c, other)
	if err == nil {
		resp.Discard()
	}
	return err
}

// policyWins serves replicas of a container that disagree about its storage policy. It reports whether the caller's
// policy should replace the local one, which info describes. broker.ComparePolicy has the rules.
func (s Sync) policyWins(info *broker.ReplicationInfo) bool {
	if s.Policy == nil || info.ContainerReplication == nil || s.Policy.Index == info.Policy {
		return false
	}
	ours, theirs := info.PolicyState(), broker.PolicyState{
		PutTimestamp: s.PutTimestamp, DeleteTimestamp: s.DeleteTimestamp,
		StatusChangedAt: s.Policy.StatusChangedAt, Count: s.Policy.Count,
	}
	order := broker.ComparePolicy(ours, theirs)
	assert.That(order == -broker.ComparePolicy(theirs, ours), "two replicas agree on whose storage policy wins", ours, theirs)
	return order > 0
}

// contradictsDeletion reports whether the caller counts objects in a container that the local replica
// has reported to the account as deleted.
func (s Sync) contradictsDeletion(info *broker.ReplicationInfo) bool {
	return s.Policy != nil && s.Policy.Count > 0 && info.ContainerReplication != nil && info.Count == 0 &&
		timestampOrZero(info.ReportedDeleteTimestamp).After(timestampOrZero(info.PutTimestamp))
}

// adoptPolicy gives the container the caller's policy.
func (s *Server) adoptPolicy(ctx context.Context, c *store.Container, call Sync) (*broker.ReplicationInfo, error) {
	rare.PolicyAdopted.Hit()
	if err := AdoptPolicy(ctx, c, call.Policy.Index, timestampOrZero(call.Policy.StatusChangedAt)); err != nil {
		return nil, err
	}
	return c.ReplicationInfo(ctx)
}

// AdoptPolicy gives a container the policy of another replica, whose status changed at since.
// The container's existing objects become misplaced, so all of its rows must be checked again
// for the reconciler's queue.
func AdoptPolicy(ctx context.Context, c *store.Container, policy int, since swift.Timestamp) error {
	return c.Update(ctx, func(x *broker.ContainerTx) error {
		if err := x.AdoptPolicy(policy, since); err != nil {
			return err
		}
		return x.RequeueMisplaced()
	})
}

// timestampOrZero parses a timestamp that Parse has validated.
func timestampOrZero(text string) swift.Timestamp {
	t, err := swift.ParseTimestamp(text)
	if err != nil {
		return swift.Timestamp{}
	}
	return t
}
