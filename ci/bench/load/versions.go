package load

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// The methods in this file need an endpoint from WithS3.

// EnableVersioning enables versioning in the endpoint's bucket.
func (e *Endpoint) EnableVersioning() error {
	return e.Configure("versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
}

// Configure stores a setting of the endpoint's bucket.
func (e *Endpoint) Configure(subresource, document string) error {
	c := e.client()
	defer c.close()
	_, err := e.expect(c, "PUT", "?"+subresource+"=", "", [][]byte{[]byte(document)}, 200, nil)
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

// MeasureDeletion runs one round of DELETEs. The clients first store objects of r.Size bytes for the given time, which
// is not measured. After settle has returned, they delete them all. With versions, each key gets two versions,
// which are deleted by their IDs, the current one first.
func (e *Endpoint) MeasureDeletion(ctx context.Context, r Row, length time.Duration, versions bool, settle func() error) (Sample, error) {
	clients, closeAll := e.clients(r.Clients)
	defer closeAll()
	content, prefix := RandomBytes(r.Size), "deleted-"+rand.Text()[:8]
	current, earlier := make([][]string, r.Clients), make([][]string, r.Clients)
	store := func(c *client, key string, list *[]string) error {
		got, err := e.put(c, key, [][]byte{[]byte(key), content[len(key):]})
		if versions {
			key, err = key+"?versionId="+got.version, cmp.Or(err, Unless(got.version != "", "PUT %s: the response has no version ID", key))
		}
		*list = append(*list, key)
		return err
	}
	_, err := e.Repeat(ctx, r, length, func(i int, _ bool) (err error) {
		key := fmt.Sprint(prefix, "-", i, "-", len(current[i]))
		if versions {
			err = store(clients[i], key, &earlier[i])
		}
		return cmp.Or(err, store(clients[i], key, &current[i]))
	})
	if closeAll(); err == nil { // a server may close connections that are idle during settle
		err = settle()
	}
	if err != nil {
		return Sample{}, err
	}
	targets := slices.Concat(append(current, earlier...)...)
	r.MaxOps = len(targets) - r.Clients // each client's first DELETE is extra
	var taken atomic.Int64
	return e.Repeat(ctx, r, time.Hour, func(i int, _ bool) error { return e.delete(clients[i], targets[taken.Add(1)-1]) })
}

// MeasureSwaps runs one round in which the clients increment a counter in a new key, each with a GET and a PUT with
// If-Match. The rate and the CPU time are per successful swap, and the latencies per attempt. An attempt that gets
// 409, 412 or 503 counts as a retry. A counter that ends below the number of successes is an error.
func (e *Endpoint) MeasureSwaps(ctx context.Context, r Row, length time.Duration) (Sample, error) {
	clients, closeAll := e.clients(r.Clients)
	defer closeAll()
	key := "counter-" + rand.Text()[:8]
	if _, err := e.put(clients[0], key, counterBody(0)); err != nil {
		return Sample{}, err
	}
	var all, measured atomic.Int64
	s, err := e.Repeat(ctx, r, length, func(i int, first bool) error {
		value, got, err := e.readCounter(clients[i], key)
		if err == nil {
			got, err = e.expect(clients[i], "PUT", "/"+key, "If-Match: "+got.etag+"\r\n", counterBody(value+1), 200, nil)
		}
		if err == nil {
			if all.Add(1); !first {
				measured.Add(1)
			}
		} else if got.status == 409 || got.status == 412 || got.status == 503 {
			return nil
		}
		return err
	})
	if err != nil {
		return s, err
	}
	attempts, swaps := s.Ops, int(measured.Load())
	s.Ops, s.Retries, s.PerSec = swaps, attempts-swaps, s.PerSec*float64(swaps)/float64(attempts)
	s.CPU = s.CPU * time.Duration(attempts) / time.Duration(max(swaps, 1))
	value, _, err := e.readCounter(clients[0], key)
	return s, cmp.Or(err, Unless(value >= all.Load(), "lost update: the counter is %d after %d successful swaps", value, all.Load()))
}

const counterDigits = 16

func counterBody(value int64) [][]byte {
	return [][]byte{fmt.Appendf(nil, "%0*d", counterDigits, value)}
}

func (e *Endpoint) readCounter(c *client, key string) (value int64, got reply, err error) {
	var body []byte
	if got, err = e.expect(c, "GET", "/"+key, "", nil, 200, func(piece []byte) { body = append(body, piece...) }); err != nil {
		return 0, got, err
	}
	value, err = strconv.ParseInt(string(body), 10, 64)
	return value, got, Unless(err == nil && len(body) == counterDigits, "GET %s: %q is not a counter", key, body)
}
