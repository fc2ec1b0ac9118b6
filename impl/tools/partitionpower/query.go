package partitionpower

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/object/relinker"
	"apus/impl/web"
)

const (
	concurrency     = 64 // nodes queried concurrently
	connTimeout     = 3 * time.Second
	nodeTimeout     = 30 * time.Second
	maxResponseSize = 32 << 20
)

// node is what an object server or a proxy has reported.
type node struct {
	err      error             // the other fields are not valid
	rings    map[string]string // MD5 by path
	progress map[string]relinker.DeviceProgress
	// unusable has an entry for each device: the reason why the server cannot use it, or "".
	unusable map[string]string
	// ahead is an upper bound for how many seconds the node's clock is ahead of this machine's.
	ahead float64
}

// hasRing reports whether the node's ring file is identical to rg.
func (n *node) hasRing(rg *relinker.RingFile) bool {
	for name, sum := range n.rings {
		if path.Base(name) == rg.Policy.RingName()+".ring.gz" {
			return sum == rg.MD5
		}
	}
	return false
}

// queryNodes queries the proxies and the nodes of the rings, and returns them by address.
func queryNodes(ctx context.Context, h *host.Host, rings []*relinker.RingFile, proxies []string) map[string]*node {
	nodes := map[string]*node{}
	for _, addr := range proxies {
		nodes[addr] = &node{unusable: map[string]string{}}
	}
	for _, rg := range rings {
		for _, d := range rg.Devices() {
			if nodes[d.Addr()] == nil {
				nodes[d.Addr()] = &node{unusable: map[string]string{}}
			}
			nodes[d.Addr()].unusable[d.Device] = ""
		}
	}
	client := backend.New(h.NodeNet(), backend.Config{ConnTimeout: connTimeout, NodeTimeout: nodeTimeout})
	defer client.Close()
	var g errgroup.Group
	g.SetLimit(concurrency)
	for _, addr := range slices.Sorted(maps.Keys(nodes)) {
		g.Go(func() error {
			nodes[addr].err = nodes[addr].query(ctx, h.Clock, connection{client, addr})
			return nil
		})
	}
	_ = g.Wait() // the errors are in the nodes
	return nodes
}

func (n *node) query(ctx context.Context, clock host.Clock, c connection) error {
	if err := c.recon(ctx, "ringmd5", &n.rings); err != nil || len(n.unusable) == 0 {
		return err
	}
	sent := unixSeconds(clock.Now())
	if err := c.recon(ctx, "time", &n.ahead); err != nil {
		return err
	}
	n.ahead -= sent
	var cache struct {
		Devices map[string]relinker.DeviceProgress `json:"devices"`
	}
	if err := c.recon(ctx, "relinker", &cache); err != nil {
		return err
	}
	n.progress = cache.Devices
	// Unlike /recon/unmounted, a request for an object follows the server's mount_check.
	for _, device := range slices.Sorted(maps.Keys(n.unusable)) {
		resp, err := c.do(ctx, http.MethodHead, "/"+device+"/0/.partition-power/probe/probe")
		if err != nil {
			return err
		}
		resp.Discard()
		if resp.Status == http.StatusInsufficientStorage {
			n.unusable[device] = "not mounted, or failing"
		} else if resp.Status != http.StatusNotFound {
			n.unusable[device] = fmt.Sprintf("a request for it returned status %d", resp.Status)
		}
	}
	return nil
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }

// connection sends requests to one node.
type connection struct {
	client *backend.Client
	addr   string
}

func (c connection) do(ctx context.Context, method, path string) (*web.Response, error) {
	return c.client.Do(ctx, &backend.Request{Method: method, Addr: c.addr, Path: path, Header: http.Header{"User-Agent": {"apus partition-power"}}})
}

func (c connection) recon(ctx context.Context, resource string, result any) error {
	resp, err := c.do(ctx, http.MethodGet, "/recon/"+resource)
	if err != nil {
		return err
	}
	if !resp.OK() {
		resp.Discard()
		return fmt.Errorf("/recon/%s returned status %d; check that recon is in the server's pipeline", resource, resp.Status)
	}
	text, err := resp.ReadAll(maxResponseSize)
	if err == nil {
		err = json.Unmarshal(text, result)
	}
	if err != nil {
		return fmt.Errorf("cannot read /recon/%s: %w", resource, err)
	}
	return nil
}
