package load

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// The methods in this file need an endpoint from WithS3.

// EnableVersioning enables versioning in the endpoint's bucket.
func (e *Endpoint) EnableVersioning() error {
	c := e.client()
	defer c.close()
	const document = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	_, err := e.expect(c, "PUT", "?versioning=", "", [][]byte{[]byte(document)}, 200, nil)
	return err
}

// AddVersions writes n small versions of a key, and returns the ID of the last.
func (e *Endpoint) AddVersions(ctx context.Context, key string, n int) (id string, err error) {
	c := e.client()
	defer c.close()
	for i := 0; i < n && err == nil; i++ {
		if err = ctx.Err(); err == nil {
			id, err = e.putVersion(c, key)
		}
	}
	return id, err
}

func (e *Endpoint) putVersion(c *client, key string) (id string, err error) {
	r, err := e.put(c, key, [][]byte{[]byte(time.Now().String())})
	if err == nil && r.version == "" {
		err = fmt.Errorf("PUT %s: the response has no version ID", key)
	}
	return r.version, err
}

// MeasureRemoval runs one round in which the clients delete the current versions of r.MaxOps keys, each of which has an earlier one.
func (e *Endpoint) MeasureRemoval(ctx context.Context, r Row, prefix string) (Sample, error) {
	clients, closeAll := e.clients(r.Clients)
	defer closeAll()
	targets := make([]string, r.MaxOps+r.Clients)
	err := forEach(ctx, clients, len(targets), func(_ *client, i int) error {
		key := fmt.Sprint(prefix, i)
		id, err := e.AddVersions(ctx, key, 2)
		targets[i] = key + "?versionId=" + id
		return err
	})
	if err != nil {
		return Sample{}, err
	}
	var taken atomic.Int64
	return e.Repeat(ctx, r, time.Minute, func(i int, _ bool) error { return e.delete(clients[i], targets[taken.Add(1)-1]) })
}

// MeasureHistory runs one round in which one client adds a version to a key and deletes it again.
func (e *Endpoint) MeasureHistory(ctx context.Context, key string, length time.Duration) (Sample, error) {
	c := e.client()
	defer c.close()
	return e.Repeat(ctx, Row{Clients: 1}, length, func(int, bool) error {
		id, err := e.putVersion(c, key)
		if err != nil {
			return err
		}
		return e.delete(c, key+"?versionId="+id)
	})
}
