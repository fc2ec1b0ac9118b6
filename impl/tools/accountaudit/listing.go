package accountaudit

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

// maxPage is the size limit of a listing response: 10000 rows, whose names may be escaped.
const maxPage = 256 << 20

// row is an object or a container in a listing. For containers only Name is used.
type row struct {
	Name     string `json:"name"`
	Hash     string `json:"hash"`
	Modified string `json:"last_modified"`
}

// replica is one node's listing of an account or a container.
type replica struct {
	node   *ring.Device
	header http.Header // of the first page; nil if there was none
	rows   []row
	shards []swift.Path

	// The status of the last response, and the error that ended the listing, if any.
	status int
	err    error
}

// listReplicas fetches the complete listing from every replica of an account or a container.
func (a *auditor) listReplicas(ctx context.Context, kind string, p swift.Path) []replica {
	r, err := a.rings.Ring(kind)
	if err != nil {
		return nil // Run has already loaded the ring
	}
	part := r.Partition(a.conf.Hasher.Hash(p))
	var all []replica
	for _, node := range r.Primaries(part) {
		one := a.list(ctx, node, part, p)
		if one.err == nil && shardingState(one.header).HasShards() {
			one.shards, one.err = a.listShards(ctx, node, part, p)
		}
		all = append(all, one)
	}
	return all
}

func shardingState(h http.Header) broker.DBState {
	return broker.DBState(h.Get(swift.BackendShardingState))
}

// listShards returns the shards of one replica that have rows or take updates.
func (a *auditor) listShards(ctx context.Context, node *ring.Device, part uint32, p swift.Path) (shards []swift.Path, err error) {
	const query = "format=json&states=created,cleaved,active,sharding,shrinking"
	resp, err := a.client.Do(ctx, request(http.MethodGet, node, part, p, query, http.Header{swift.BackendRecordType: {"shard"}}))
	if err != nil {
		return nil, err
	}
	if !resp.OK() {
		resp.Discard()
		return nil, fmt.Errorf("status %d", resp.Status)
	}
	ranges, err := readPage(resp)
	for _, r := range ranges {
		shards = append(shards, broker.ShardRange{Name: r.Name}.Path())
	}
	return shards, err
}

func (a *auditor) list(ctx context.Context, node *ring.Device, part uint32, p swift.Path) replica {
	r := replica{node: node}
	for marker := ""; ; marker = r.rows[len(r.rows)-1].Name {
		resp, err := a.client.Do(ctx, request(http.MethodGet, node, part, p, "format=json&marker="+url.QueryEscape(marker), http.Header{}))
		if err != nil {
			r.err = err
			return r
		}
		if r.status = resp.Status; !resp.OK() {
			resp.Discard()
			return r
		}
		rows, err := readPage(resp)
		if err != nil {
			r.err = err
			return r
		}
		if r.header == nil {
			r.header = resp.Header
		}
		if len(rows) == 0 {
			return r
		}
		r.rows = append(r.rows, rows...)
	}
}

// readPage reads and parses one listing response. An empty body has no rows.
func readPage(resp *web.Response) (rows []row, err error) {
	text, err := resp.ReadAll(maxPage)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	return rows, json.Unmarshal(text, &rows)
}

func request(method string, node *ring.Device, part uint32, p swift.Path, query string, header http.Header) *backend.Request {
	header.Set("User-Agent", "swift-account-audit")
	return &backend.Request{
		Method: method, Addr: node.Addr(), Path: fmt.Sprintf("/%s/%d%s", node.Device, part, p), RawQuery: query, Header: header,
	}
}

func intHeader(h http.Header, name string) int {
	n, _ := strconv.Atoi(h.Get(name))
	return n
}
