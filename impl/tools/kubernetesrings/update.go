package kubernetesrings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
	"apus/impl/tools/healthreport"
)

// ringUpdate is the next step of one ring.
type ringUpdate struct {
	kind          health.Kind
	port          int
	builder       *builder.Builder
	current, next *ring.Ring    // current is nil for a new ring
	locked        time.Duration // what is left of min_part_hours
	reconcile.Change
}

type updater struct {
	options
	host *host.Host
	api  *client
	out  io.Writer
}

// update publishes the next step of the rings, if there is one.
func (u *updater) update(ctx context.Context) error {
	stored, err := u.api.get(ctx)
	if err != nil {
		return err
	}
	if stored == nil && !u.create {
		return fmt.Errorf("the ConfigMap %s does not exist; restore it from a backup, or use --create for a cluster without data", u.configMap)
	}
	if stored == nil {
		if err := u.checkNewVolumes(ctx); err != nil {
			return err
		}
	}
	rings := []*ringUpdate{{kind: health.Accounts, port: 6202}, {kind: health.Containers, port: 6201}, {kind: health.Objects, port: 6200}}
	pods := 0
	for _, r := range rings {
		if err := u.plan(r, stored); err != nil {
			return fmt.Errorf("%s ring: %w", r.kind, err)
		}
		pods = max(pods, u.neededPods(r.builder))
	}
	rings = slices.DeleteFunc(rings, func(r *ringUpdate) bool { return r.Empty() })
	if len(rings) == 0 {
		fmt.Fprintf(u.out, "The rings are up to date and need %d pods.\n", pods)
		return nil
	}
	for _, r := range rings {
		if stored == nil {
			err = u.checkUnused(ctx, r)
		} else {
			err = u.checkReady(ctx, r, stored)
		}
		if err != nil {
			return err
		}
	}
	return u.publish(ctx, rings, stored, pods)
}

// plan loads or creates a ring's builder and applies the next step to it.
func (u *updater) plan(r *ringUpdate, stored *configMap) (err error) {
	if stored == nil {
		r.builder, err = builder.New(u.host.Clock.Now, u.partPower, float64(u.replicas), u.minPartHours)
	} else if r.builder, err = stored.builder(u.host.Clock, r.kind); err == nil {
		r.current, err = r.builder.Ring()
	}
	if err != nil {
		return err
	}
	if err := errors.Join(u.check(r.builder), r.builder.SetMinPartHours(u.minPartHours)); err != nil {
		return err
	}
	r.locked = time.Duration(r.builder.MinPartSecondsLeft()) * time.Second
	if r.Change, err = reconcile.Step(r.builder, u.targets(r.builder, r.port)); err != nil {
		return err
	}
	r.next, err = r.builder.Ring()
	return err
}

func (u *updater) query(ctx context.Context, kind health.Kind, r *ring.Ring) health.Ring {
	status := health.Ring{Name: health.RingName(kind, 0), Kind: kind, Ring: r}
	healthreport.QueryRing(ctx, u.host, &status)
	return status
}

// checkUnused refuses new rings for pods that are running, which they cannot do without rings.
// It cannot tell an unreachable pod with data from a new one, which checkNewVolumes protects.
func (u *updater) checkUnused(ctx context.Context, r *ringUpdate) error {
	status := u.query(ctx, r.kind, r.next)
	for _, d := range r.Added {
		if status.Disks[d.ID].Unusable != "" {
			continue
		}
		if stored, err := u.api.get(ctx); err == nil && stored != nil {
			return errConflict
		}
		return fmt.Errorf("the ConfigMap %s does not exist, but %s already runs with rings; restore the ConfigMap from a backup", u.configMap, d.IP)
	}
	return nil
}

// checkReady returns a reconcile.Wait unless the previous change is complete and the next one
// is safe.
func (u *updater) checkReady(ctx context.Context, r *ringUpdate, stored *configMap) error {
	changed, err := time.Parse(time.RFC3339, stored.Data[changedKey])
	if err != nil {
		return fmt.Errorf("the key %s of the ConfigMap %s: %w", changedKey, u.configMap, err)
	}
	now := u.host.Clock.Now()
	if left := max(r.locked, changed.Add(u.propagation).Sub(now)); left > 0 {
		return reconcile.Wait(fmt.Sprintf("the last change was too recent; %v remain", left.Round(time.Second)))
	}
	if len(r.Added) > 0 {
		status := u.query(ctx, r.kind, r.next)
		for _, d := range r.Added {
			if why := status.Disks[d.ID].Unusable; why != "" {
				return reconcile.Wait(fmt.Sprintf("the new pod %s is not ready: %s", d.IP, why))
			}
		}
	}
	if u.ignoreHealth && len(r.Removed) == 0 {
		return nil
	}
	status := u.query(ctx, r.kind, r.current)
	for id, disk := range status.Disks { // checkAsyncPendings covers them, subject to --ignore-health
		disk.AsyncPendings = health.AsyncPendings{}
		status.Disks[id] = disk
	}
	// The policy is not known here, so the check covers the partitions that have voters, in any ring.
	since := reconcile.Cutoff(changed, now)
	if err := reconcile.Settled(status, health.ConditionalWrites, since); err != nil {
		return err
	}
	if err := reconcile.Emptied(status, r.Removed, since); err != nil || r.kind != health.Objects || u.ignoreHealth {
		return err
	}
	for _, d := range r.Removed {
		if err := u.checkAsyncPendings(ctx, &d, changed.Add(u.propagation)); err != nil {
			return err
		}
	}
	return nil
}

// publish writes the changed rings, unless the ConfigMap has changed since it was read.
func (u *updater) publish(ctx context.Context, rings []*ringUpdate, stored *configMap, pods int) error {
	next := &configMap{
		Data:       map[string]string{changedKey: u.host.Clock.Now().UTC().Format(time.RFC3339), podsKey: strconv.Itoa(pods)},
		BinaryData: map[string][]byte{},
	}
	for _, r := range rings {
		if err := next.put(r.kind, r.builder, r.next); err != nil {
			return err
		}
	}
	if err := u.api.write(ctx, next, stored); err != nil {
		return err
	}
	for _, r := range rings {
		fmt.Fprintf(u.out, "%s ring: added %d devices, removed %d, reassigned %d replicas of partitions.\n", r.kind, len(r.Added), len(r.Removed), r.Moved)
	}
	fmt.Fprintf(u.out, "The rings now need %d pods.\n", pods)
	return nil
}
