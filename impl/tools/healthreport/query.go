package healthreport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/health"
)

// load loads the policies and rings of a directory.
func load(h *host.Host, dir string) (*health.Cluster, error) {
	sw, err := loadConfig(h, path.Join(dir, "swift.conf"))
	if err == nil {
		_, err = nodetls.Attach(h, sw.NodeTLS)
	}
	if err != nil {
		return nil, err
	}
	store := sw.Policies.Rings(h.FS, dir)
	c := &health.Cluster{Policies: sw.Policies}
	add := func(kind health.Kind, index int, ec *policy.EC) error {
		name := health.RingName(kind, index)
		r, err := store.Ring(name)
		one := health.Ring{Name: name, Kind: kind, Policy: index, EC: ec, Ring: r}
		if info, err := h.FS.Stat(path.Join(dir, name+".ring.gz")); err == nil {
			one.Age = h.Clock.Now().Sub(info.ModTime())
		}
		c.Rings = append(c.Rings, one)
		return err
	}
	err = errors.Join(add(health.Accounts, 0, nil), add(health.Containers, 0, nil))
	for _, p := range sw.Policies.All() {
		err = errors.Join(err, add(health.Objects, p.Index, p.EC))
	}
	return c, err
}

const (
	userAgent       = "apus health"
	concurrency     = 64 // nodes queried concurrently
	connTimeout     = 3 * time.Second
	nodeTimeout     = 30 * time.Second
	maxResponseSize = 512 << 20
	// A node with many partitions may need all of nodeTimeout for its status. Probes tell it from one that hangs.
	probeInterval = 3 * time.Second
	probeTimeout  = 5 * time.Second
)

// QueryRing queries each node of a ring and stores the results in r.
func QueryRing(ctx context.Context, h *host.Host, r *health.Ring) {
	queryRing(ctx, h, r, health.PackedQuery)
}

// queryRingUncached is like QueryRing, but makes the nodes read all their ballots files, as a repair of voters requires.
func queryRingUncached(ctx context.Context, h *host.Host, r *health.Ring) { queryRing(ctx, h, r, "") }

func queryRing(ctx context.Context, h *host.Host, r *health.Ring, query string) {
	client := backend.New(h.NodeNet(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout})
	defer client.Close()
	r.Survey(func() { queryNodes(ctx, h, client, r, query) })
	findGoodCopies(ctx, client, r)
}

func queryNodes(ctx context.Context, h *host.Host, client *backend.Client, r *health.Ring, query string) {
	var nodes []string
	devicesByNode := map[string][]*ring.Device{}
	for _, d := range r.Ring.Devices() {
		if devicesByNode[d.Addr()] == nil {
			nodes = append(nodes, d.Addr())
		}
		devicesByNode[d.Addr()] = append(devicesByNode[d.Addr()], d)
	}
	responses, errs := make([]health.NodeStatus, len(nodes)), make([]error, len(nodes))
	var g errgroup.Group
	g.SetLimit(concurrency)
	for i, addr := range nodes {
		g.Go(func() error {
			errs[i] = queryStatus(ctx, client, addr, r.Name, query, &responses[i])
			responses[i].Shift(float64(h.Clock.Now().UnixMicro()) / 1e6)
			if errs[i] == nil {
				errs[i] = responses[i].Unpack()
			}
			return nil
		})
	}
	_ = g.Wait() // errors are collected in errs
	r.Disks, r.Nodes = map[int]health.DeviceStatus{}, map[string]health.NodeStatus{}
	for i, addr := range nodes {
		if errs[i] == nil {
			r.Nodes[addr] = responses[i]
		}
		for _, d := range devicesByNode[addr] {
			disk, ok := responses[i].Devices[d.Device]
			switch {
			case errs[i] != nil:
				disk = health.DeviceStatus{Unusable: errs[i].Error()}
			case !ok:
				disk = health.DeviceStatus{Unusable: "the node has no such device"}
			case disk.Unusable == "" && disk.Voters == nil: // a repair must not take it for a device without voters
				disk = health.DeviceStatus{Unusable: "the node's response is incomplete"}
			}
			r.Disks[d.ID] = disk
		}
	}
}

// queryStatus is queryNode, but gives up as soon as the node does not respond to a probe.
func queryStatus(ctx context.Context, client *backend.Client, addr, ringName, query string, status *health.NodeStatus) error {
	g, ctx := errgroup.WithContext(ctx)
	probing, stop := context.WithCancel(ctx)
	g.Go(func() error {
		defer stop()
		return queryNode(ctx, client, addr, ringName, query, status)
	})
	g.Go(func() error {
		for host.Sleep(probing, probeInterval) == nil {
			resp, err := client.Do(probing, &backend.Request{
				Method: http.MethodGet, Addr: addr, Path: "/healthcheck", Header: http.Header{"User-Agent": {userAgent}}, NodeTimeout: probeTimeout,
			})
			if err == nil {
				resp.Discard() // any status will do
			} else if probing.Err() == nil {
				return noResponse(err)
			}
		}
		return nil
	})
	return g.Wait()
}

func noResponse(err error) error { return fmt.Errorf("the node does not respond: %w", rootCause(err)) }

// queryNode fetches one recon resource from a node. Its errors are worded for operators.
func queryNode(ctx context.Context, client *backend.Client, addr, resource, query string, result any) error {
	h := http.Header{}
	h.Set("User-Agent", userAgent)
	resp, err := client.Do(ctx, &backend.Request{Method: http.MethodGet, Addr: addr, Path: "/recon/whole/" + resource, RawQuery: query, Header: h})
	if err != nil {
		return noResponse(err)
	}
	if !resp.OK() {
		resp.Discard()
		if resp.Status == http.StatusNotFound || resp.Status == http.StatusBadRequest || resp.Status == http.StatusPreconditionFailed {
			return fmt.Errorf("the node does not support /recon/whole (%d): it does not run apus, or its pipeline has no recon", resp.Status)
		}
		return fmt.Errorf("the node returned status %d; see its log for the cause", resp.Status)
	}
	text, err := resp.ReadAll(maxResponseSize)
	if err == nil {
		err = json.Unmarshal(text, result)
	}
	if err != nil {
		return fmt.Errorf("cannot read the node's response: %w", rootCause(err))
	}
	return nil
}

// rootCause returns the innermost error. The wrapping errors only name the request, which the
// report line already identifies.
func rootCause(err error) error {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err
		}
		err = inner
	}
}
