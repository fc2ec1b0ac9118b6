package expirer

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/host"
	"apus/impl/queue/registry"
	"apus/impl/swift"
)

// S3 buckets can have lifecycle rules, which delete objects that have no expiration time of
// their own. The s3api filter implements the rules; a pass sends it one request per bucket.

// HasLifecycles reports whether s3_lifecycle_interval enables lifecycle passes.
func (x *Expirer) HasLifecycles() bool { return x.lifecycleInterval > 0 }

// EnableLifecycles applies lifecycle rules every s3_lifecycle_interval, through a client whose
// pipeline includes s3api. Call it before the first pass.
func (x *Expirer) EnableLifecycles(client *internalclient.Client) { x.lifecycles = client }

// tryLifecycle calls lifecycle and logs its error, since the daemon keeps running.
func (x *Expirer) tryLifecycle(ctx context.Context) error {
	err := x.lifecycle(ctx)
	if err != nil && ctx.Err() == nil {
		x.host.Log.Error("cannot apply lifecycle rules", "error", err)
	}
	return err
}

// lifecycle makes a pass over the buckets.
func (x *Expirer) lifecycle(ctx context.Context) error {
	var checked time.Time // when the clock was last found to be right
	sinceCheck := host.StartStopwatch()
	for o, err := range x.lifecycles.Objects(ctx, registry.Account, registry.Container, internalclient.Listing{}) {
		if internalclient.Status(err) == http.StatusNotFound {
			return nil // no bucket has rules
		}
		if err != nil {
			return err
		}
		if shard(o.Name, x.processes) != x.process {
			continue
		}
		now := x.host.Clock.Now().Round(0)                              // without the monotonic reading, which never jumps
		if now.After(checked.Add(sinceCheck.Elapsed() + time.Minute)) { // at first, and after a jump
			checked, sinceCheck = now, host.StartStopwatch()
			if err := x.checkClock(ctx); err != nil {
				return err
			}
		}
		if err := x.applyLifecycle(ctx, o); err != nil && ctx.Err() == nil {
			x.host.Log.Error("cannot apply the lifecycle rules of "+o.Name+"; retrying in the next pass", "error", err)
		}
	}
	return ctx.Err()
}

// applyLifecycle applies the rules of the bucket that an entry of the registry names.
func (x *Expirer) applyLifecycle(ctx context.Context, entry internalclient.Object) error {
	path, ok := registry.Bucket(entry.Name)
	if !ok {
		return fmt.Errorf("%q is not a valid bucket entry", entry.Name)
	}
	req := internalclient.Request(http.MethodPost, path)
	req.Header.Set(registry.Header, "yes")
	resp, err := x.lifecycles.Do(ctx, req, nil)
	if err != nil {
		return err
	}
	text, err := resp.ReadAll(1 << 10)
	if err != nil {
		return err
	}
	var done registry.PassResult
	if err := json.Unmarshal(text, &done); err != nil {
		return err
	}
	if done.NoRules {
		return x.unregister(ctx, path, entry)
	}
	x.host.Log.Info(fmt.Sprintf("Lifecycle rules of %s removed %d objects, %d versions and %d uploads; %d errors",
		entry.Name, done.Objects, done.Versions, done.Uploads, done.Errors))
	return nil
}

// unregister removes the entry of a bucket without rules once it is older than reclaim_age. Until then,
// replication may spread the rules of a request that has failed. The tombstone loses to any later entry.
func (x *Expirer) unregister(ctx context.Context, bucket swift.Path, entry internalclient.Object) error {
	written, err := time.Parse(listingTimeLayout, entry.LastModified)
	now := x.host.Clock.Now()
	if err != nil || now.Sub(written) < x.reclaimAge {
		return err
	}
	req := internalclient.Request(http.MethodDelete, registry.EntryPath(bucket))
	req.Header.Set("X-Timestamp", swift.TombstoneAfter(swift.TimestampOf(written), now).Internal())
	_, err = x.lifecycles.Send(ctx, req, internalclient.OK(http.StatusNotFound, http.StatusConflict))
	return err
}
