package internalclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/swift"
)

// Rings finds rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Rows removes container rows that have no object, such as the entries of Swift's internal
// queues. It contacts the container servers directly, over the replication network.
type Rows struct {
	hasher swift.Hasher
	rings  Rings
	client *backend.Client
	agent  string
}

// Swift's timeouts for these container server requests.
const (
	rowConnTimeout = 5 * time.Second
	rowNodeTimeout = 15 * time.Second
)

// NewRows returns a Rows that connects on demand. The caller must close it.
func NewRows(n host.Net, hasher swift.Hasher, rings Rings, agent string) *Rows {
	return &Rows{hasher, rings, backend.New(n, backend.Config{ConnTimeout: rowConnTimeout, NodeTimeout: rowNodeTimeout}), agent}
}

// Close closes the idle connections.
func (r *Rows) Close() { r.client.Close() }

// Delete removes a row that is not newer than at. Success on one server is enough, because
// replication spreads the deletion. If all servers fail, their errors are joined.
func (r *Rows) Delete(ctx context.Context, row swift.Path, at swift.Timestamp) error {
	containers, err := r.rings.Ring("container")
	if err != nil {
		return err
	}
	part := containers.Partition(r.hasher.Hash(row.Parent()))
	nodes := containers.Primaries(part)
	errs := make([]error, len(nodes))
	var wg panics.WaitGroup
	for i, dev := range nodes {
		wg.Go(func() {
			errs[i] = r.deleteOn(ctx, dev.ReplicationAddr(), "/"+dev.Device+"/"+strconv.FormatUint(uint64(part), 10)+row.String(), at)
		})
	}
	wg.Wait()
	for _, err := range errs {
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("cannot remove row %s from any container server: %w", row, errors.Join(errs...))
}

func (r *Rows) deleteOn(ctx context.Context, addr, path string, at swift.Timestamp) error {
	resp, err := r.client.Do(ctx, &backend.Request{
		Method: http.MethodDelete, Addr: addr, Path: path,
		Header: http.Header{"X-Timestamp": {at.Internal()}, "User-Agent": {r.agent}},
	})
	if err != nil {
		return err
	}
	defer resp.Discard()
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return fmt.Errorf("%s responded with status %d", addr, resp.Status)
	}
	return nil
}
