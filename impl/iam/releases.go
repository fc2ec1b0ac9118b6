package iam

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"apus/impl/client/backend"
	"apus/impl/lib/panics"
	"apus/impl/s3/iamapi"
	"apus/impl/storage/health"
)

const (
	// maxServersAsked is the number of container servers that are asked which proxies they have seen.
	maxServersAsked = 8
	askTimeout      = 3 * time.Second
	maxNodeStatus   = 64 << 20
)

// RequireUpgrade returns an error, which says why, if a proxy of a release before format version 14 has been serving. No ring
// lists the proxies, so it asks container servers. One that does not respond proves nothing, and Python Swift's proxies are never seen.
func (s *Service) RequireUpgrade(ctx context.Context, why string) error {
	r, err := s.rings.Ring("container")
	if err != nil {
		return err
	}
	var addrs []string
	for _, d := range r.Devices() {
		if len(addrs) < maxServersAsked && !slices.Contains(addrs, d.Addr()) {
			addrs = append(addrs, d.Addr())
		}
	}
	client := backend.New(s.host.NodeNet(), backend.Config{ConnTimeout: askTimeout, NodeTimeout: askTimeout})
	defer client.Close()
	seen := make([][]health.Proxy, len(addrs))
	var g panics.Group
	for i, addr := range addrs {
		g.Go(func() error {
			resp, err := client.Do(ctx, &backend.Request{Method: http.MethodGet, Addr: addr, Path: "/recon/whole/container", RawQuery: health.PackedQuery, Header: http.Header{}})
			if err != nil {
				return err
			}
			var status struct{ Proxies []health.Proxy }
			text, err := resp.ReadAll(maxNodeStatus)
			if err == nil && json.Unmarshal(text, &status) == nil {
				seen[i] = status.Proxies
			}
			return err
		})
	}
	_ = g.Wait()                                               // see above
	if len(health.WithoutEvents(slices.Concat(seen...))) > 0 { // a tenant must not learn their addresses
		return iamapi.Errorf("OperationFailed", "Some proxies, or the storage nodes that they use, run an earlier release, %s. Finish the upgrade first; \"apus health\" names them.", why)
	}
	return nil
}
