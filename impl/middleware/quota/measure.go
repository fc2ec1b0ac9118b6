package quota

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archive"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

const source = "QUOTA" // identifies sub-requests in logs

// BucketOf returns the bucket whose quota an upload to a container counts toward: the container itself, unless it holds
// the parts of multipart uploads.
func BucketOf(container string) string {
	if bucket, role := objectlock.BucketOf(container); role == objectlock.Parts {
		return bucket
	}
	return container
}

// Meter reads the usage in one account from the servers, without caches.
type Meter struct {
	// Proxy is the proxy app. The versioning filter would add the bytes of versions to those of their container.
	Proxy   web.Handler
	Client  *web.Request // whose upload needs the result
	Account string
	// ListingLimit is the cluster's account_listing_limit. Only Totals needs it.
	ListingLimit int
	// OnePolicy means that Totals are those of the storage policy of the buckets.
	OnePolicy bool
}

// request returns a sub-request that does not change what filters have looked up for the client's request.
func (m Meter) request(method, container string) *web.Request {
	req, meta := m.Client.PreAuthorized(method, "", source), m.Client.Meta
	req.Meta = &web.Meta{TxnID: meta.TxnID, Log: meta.Log, Start: meta.Start, Events: meta.Events, Cache: meta.Cache, APIVersions: meta.APIVersions}
	version, _, _ := m.Client.Swift()
	req.SetSwift(version, swift.Path{Account: m.Account, Container: container})
	req.Header.Set(swift.BackendAllowReservedNames, "true")
	return req
}

// container reads a container, which need not exist.
func (m Meter) container(ctx context.Context, name string) (*info.ContainerInfo, error) {
	req := m.request(http.MethodHead, name)
	resp := m.Proxy.Serve(ctx, req)
	resp.Discard()
	if resp.Status >= http.StatusInternalServerError {
		m.Client.Meta.Failures.Add(req.Meta.Failures.Load())
		return nil, fmt.Errorf("HEAD of container %q: status %d", name, resp.Status)
	}
	return info.ContainerOf(resp), nil
}

// containers returns the usage of each container with data of a bucket: its own, and those with its versions and parts.
func (m Meter) containers(ctx context.Context, bucket string, own *info.ContainerInfo) (map[string]Usage, error) {
	usage := map[string]Usage{bucket: {own.Bytes, own.ObjectCount}}
	parts := bucket + multipart.ContainerSuffix
	for _, name := range slices.Compact([]string{own.VersionsContainer(), parts, parts + own.Sysmeta[multipart.LockedSuffixKey]}) {
		if name == "" {
			continue
		}
		c, err := m.container(ctx, name)
		if err != nil {
			return nil, err
		}
		usage[name] = Usage{c.Bytes, c.ObjectCount}
	}
	return usage, nil
}

// containersWithArchive is like containers, and adds the archive of legacy versioning, which an upload to the bucket fills too.
func (m Meter) containersWithArchive(ctx context.Context, bucket string) (map[string]Usage, error) {
	own, err := m.container(ctx, bucket)
	if err != nil {
		return nil, err
	}
	usage, err := m.containers(ctx, bucket, own)
	name := archive.ContainerOf(cmp.Or(own.Sysmeta["versions-location"], own.Versions))
	if err != nil || name == "" {
		return usage, err
	}
	c, err := m.container(ctx, name)
	if err != nil {
		return nil, err
	}
	if !m.OnePolicy || c.PolicyIndex == own.PolicyIndex {
		usage[name] = Usage{c.Bytes, c.ObjectCount}
	}
	return usage, nil
}

// Bucket returns the bytes of a bucket's objects, versions and parts, and the number of its current objects.
func (m Meter) Bucket(ctx context.Context, bucket string) (Usage, error) {
	own, err := m.container(ctx, bucket)
	if err != nil {
		return Usage{}, err
	}
	containers, err := m.containers(ctx, bucket, own)
	total := Usage{Objects: containers[bucket].Objects}
	for _, c := range containers {
		total.Bytes += c.Bytes
	}
	return total, err
}

// The size of the page of the account's listing that Totals reads.
const (
	maxRows     = 1000
	maxRowBytes = 8 << 10
)

func (m Meter) pageSize() int { return min(maxRows, m.ListingLimit) }

// Totals returns the usage that the account reports in the headers with a prefix, such as "X-Account-".
//
// An account learns the usage of its containers minutes late. For the given buckets, Totals therefore replaces what
// it has heard by their present usage, as far as they are on the first page of its listing.
func (m Meter) Totals(ctx context.Context, prefix string, buckets []string) (Usage, error) {
	header, rows, err := m.listAccount(ctx)
	if err != nil {
		return Usage{}, err
	}
	var total Usage
	total.Bytes, _ = strconv.ParseInt(header.Get(prefix+"Bytes-Used"), 10, 64) // a policy without containers has no headers
	total.Objects, _ = strconv.ParseInt(header.Get(prefix+"Object-Count"), 10, 64)
	heard := map[string]Usage{}
	for _, r := range rows {
		heard[r.Name] = Usage{r.Bytes, r.Count}
	}
	type result struct {
		containers map[string]Usage
		err        error
	}
	for _, r := range heartbeat.Each(buckets, func(bucket string) (r result) {
		r.containers, r.err = m.containersWithArchive(ctx, bucket)
		return r
	}) {
		if r.err != nil {
			return Usage{}, r.err
		}
		for name, present := range r.containers {
			if len(rows) < m.pageSize() || name <= rows[len(rows)-1].Name {
				total, heard[name] = total.Plus(present.Minus(heard[name])), present
			}
		}
	}
	return total, nil
}

// accountRow is a container in the listing of an account.
type accountRow struct {
	Name         string
	Bytes, Count int64
}

// listAccount returns the account's totals and the first of the rows whose sums they are.
func (m Meter) listAccount(ctx context.Context) (http.Header, []accountRow, error) {
	req := m.request(http.MethodGet, "")
	req.SetQuery(url.Values{"format": {"json"}, "limit": {strconv.Itoa(m.pageSize())}})
	resp := m.Proxy.Serve(ctx, req)
	text, err := resp.ReadAll(maxRows * maxRowBytes)
	if !resp.OK() {
		m.Client.Meta.Failures.Add(req.Meta.Failures.Load())
		return nil, nil, fmt.Errorf("listing of the account: status %d", resp.Status)
	}
	var rows []accountRow
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &rows)
	}
	return resp.Header, rows, err
}
