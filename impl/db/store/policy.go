package store

import (
	"context"

	"apus/impl/db/broker"
)

// PolicyStats lists the policies that have or had objects, by index.
func (c *Container) PolicyStats(ctx context.Context) ([]broker.ObjectStat, error) {
	var out []broker.ObjectStat
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { out, err = x.PolicyStats(); return err })
	return out, err
}

// HasMultiplePolicies reports whether objects were put in several policies.
func (c *Container) HasMultiplePolicies(ctx context.Context) (bool, error) {
	stats, err := c.PolicyStats(ctx)
	return len(stats) > 1, err
}

// MisplacedSince reads up to count misplaced rows after the ROWID start.
func (c *Container) MisplacedSince(ctx context.Context, start int64, count int) ([]broker.MisplacedObject, error) {
	var out []broker.MisplacedObject
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { out, err = x.MisplacedSince(start, count); return err })
	return out, err
}

// ReconcilerSync returns the ROWID up to which misplaced rows have been queued for the
// reconciler, initially -1.
func (c *Container) ReconcilerSync(ctx context.Context) (int64, error) {
	point := int64(-1)
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { point, err = x.ReconcilerSync(); return err })
	return point, err
}

// SetReconcilerSync sets the value that ReconcilerSync returns.
func (c *Container) SetReconcilerSync(ctx context.Context, point int64) error {
	return c.Update(ctx, func(x *broker.ContainerTx) error {
		return x.Bookkeep(func() error { return x.SetReconcilerSync(point) })
	})
}

// SetContainerSyncPoints records the progress of container sync. A nil point is left
// unchanged.
func (c *Container) SetContainerSyncPoints(ctx context.Context, point1, point2 *int64) error {
	return c.Update(ctx, func(x *broker.ContainerTx) error { return x.SetSomeSyncPoints(point1, point2) })
}
