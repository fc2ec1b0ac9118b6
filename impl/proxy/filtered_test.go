package proxy_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/multipart"
	"apus/impl/swift"
	"apus/impl/web"
)

// listingCost counts the container listings that pass to the proxy app, and their rows.
type listingCost struct {
	next           web.Handler
	requests, rows int
}

func (c *listingCost) Serve(ctx context.Context, req *web.Request) *web.Response {
	resp := c.next.Serve(ctx, req)
	if _, p, _ := req.Swift(); req.Method == http.MethodGet && p.IsContainer() {
		text, _ := resp.ReadAll(1 << 24)
		c.requests, c.rows = c.requests+1, c.rows+strings.Count(string(text), "{")
		resp.Body = web.Slice(text)
	}
	return resp
}

// of returns the requests and rows that f costs.
func (c *listingCost) of(f func()) [2]int {
	c.requests, c.rows = 0, 0
	f()
	return [2]int{c.requests, c.rows}
}

// addRows gives each replica the rows of empty objects.
func addRows(t *testing.T, replicas []replica, names []string) {
	rows := []map[string]any{}
	for _, name := range names {
		rows = append(rows, map[string]any{
			"name": name, "created_at": stamp(2), "size": 0, "etag": swift.EmptyMD5, "content_type": "a/b", "deleted": 0, "storage_policy_index": 0,
		})
	}
	body, err := json.Marshal(rows)
	require.NoError(t, err)
	for _, r := range replicas {
		require.Equal(t, 202, r.send(t, "UPDATE", "", string(body), "X-Timestamp", stamp(1), swift.BackendAllowReservedNames, "true").status)
	}
}

func newLister(cost *listingCost, maxPage int) multipart.Lister {
	newRequest := func(method string, p swift.Path) *web.Request { return web.NewRequest(method, "/v1"+p.String()) }
	return multipart.Lister{Store: &multipart.Store{Proxy: cost, NewRequest: newRequest}, MaxPage: maxPage}
}

// In every other round a replica lacks rows, so that the filter is ignored.
func TestUploadsAreListedByKey(t *testing.T) {
	a := start(t)
	for seed := range uint64(4) {
		rnd, container := rand.New(rand.NewPCG(seed, 0)), swift.Path{Account: "AUTH_test", Container: fmt.Sprint("b", seed, "+segments")}
		var uploads []multipart.Entry
		var names []string
		for i := range 60 {
			e := multipart.Entry{Key: "a" + randomName(rnd, 4), ID: fmt.Sprint([]string{"M", "Z", "b"}[rnd.IntN(3)], i)}
			if names = append(names, e.Key+"/"+e.ID+"/1"); i%5 != 0 { // the others have been completed
				uploads, names = append(uploads, e), append(names, e.Key+"/"+e.ID)
			}
		}
		slices.SortFunc(uploads, func(a, b multipart.Entry) int { return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.ID, b.ID)) })
		addRows(t, a.container(t, "/"+container.Container)[:3-seed%2], names)
		for range 40 {
			from := uploads[rnd.IntN(len(uploads))]
			q := multipart.UploadQuery{
				Prefix: []string{"", "a" + randomName(rnd, 1)}[rnd.IntN(2)], Delimiter: []string{"", "", "/", "-", "/M"}[rnd.IntN(5)],
				KeyMarker: []string{"", from.Key, from.Key}[rnd.IntN(3)], IDMarker: []string{"", from.ID}[rnd.IntN(2)], Limit: 1 + rnd.IntN(12),
			}
			got, err := newLister(&listingCost{next: a.proxy}, 2+rnd.IntN(8)).Uploads(t.Context(), []swift.Path{container}, q)
			require.NoError(t, err)
			for i := range got {
				got[i].Row = multipart.Row{}
			}
			require.Equal(t, expectedUploads(uploads, q), got, "seed %d: %+v", seed, q)
		}
	}
}

func expectedUploads(sorted []multipart.Entry, q multipart.UploadQuery) (want []multipart.Entry) {
	for _, e := range sorted {
		rest, ok := strings.CutPrefix(e.Key, q.Prefix)
		if before, _, grouped := strings.Cut(rest, q.Delimiter); grouped && q.Delimiter != "" {
			e = multipart.Entry{Key: q.Prefix + before + q.Delimiter}
		}
		after := e.Key > q.KeyMarker || e.Key == q.KeyMarker && q.IDMarker != "" && e.ID > q.IDMarker
		if ok && after && len(want) < q.Limit && !slices.Contains(want, e) {
			want = append(want, e)
		}
	}
	return want
}

func TestPagesOfPartsAndUploadsCostTheSameAtAnySize(t *testing.T) {
	a := start(t)
	cost := &listingCost{next: a.proxy}
	lister := newLister(cost, 10000)
	costs := func(n int) (all [][2]int) {
		u := multipart.Upload{Account: "AUTH_test", Bucket: fmt.Sprint("b", n), Container: fmt.Sprint("b", n, "+segments"), Key: "é", ID: "id"}
		var names []string
		for i := 1; i <= n; i++ {
			names = append(names, u.PartName(int64(i)), fmt.Sprintf("dir/%04d/id", i), fmt.Sprintf("same/id%04d", i), fmt.Sprintf("completed%d/id/1", i))
		}
		addRows(t, a.container(t, "/"+u.Container)[:3], append(names, u.ImmutablePartName(5), u.PartName(9000)))
		for marker, want := range [][]int64{{1, 2, 3, 4, 5, 5, 6, 7, 8, 9, 10, 11}, {int64(n), 9000}} {
			var numbers []int64
			c := cost.of(func() {
				parts, err := lister.PartsAfter(t.Context(), u, int64(marker*(n-1)), 11)
				require.NoError(t, err)
				for _, p := range parts {
					numbers = append(numbers, p.Number)
				}
			})
			require.ElementsMatch(t, want, numbers)
			all = append(all, c)
		}
		for _, q := range []multipart.UploadQuery{{}, {Delimiter: "/"}, {KeyMarker: "same", IDMarker: fmt.Sprintf("id%04d", n-20)}} {
			q.Limit = 11
			all = append(all, cost.of(func() {
				entries, err := lister.Uploads(t.Context(), []swift.Path{u.Path("")}, q)
				require.NoError(t, err)
				require.Len(t, entries, q.Limit)
			}))
		}
		return all
	}
	require.Equal(t, costs(100), costs(600))
}

func TestListingIsFilteredByParameter(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")[:3]
	for _, r := range rs {
		r.write(t, "PUT", "/by-type", 2, "X-Content-Type", "a/b;p=1;swift_bytes=5")
		r.write(t, "PUT", "/by-hash", 2, "X-Size", "0", "X-Etag", "encrypted; swift_meta=x")
		r.write(t, "PUT", "/large", 2, "X-Etag", "e; slo_etag=x")
		r.write(t, "PUT", "/empty", 2, "X-Size", "0")
	}
	list := func() (names []string) {
		req := filtertest.Request("GET", "/v1/AUTH_test/c?format=json", majority...)
		swift.ListingFilter{Parameter: ";p="}.SetHeader(req.Header)
		var rows []multipart.Row
		require.NoError(t, json.Unmarshal([]byte(filtertest.Do(a.proxy, req).Body), &rows))
		for _, row := range rows {
			names = append(names, row.Name)
		}
		return names
	}
	require.Equal(t, []string{"by-hash", "by-type"}, list())
	rs[1].write(t, "DELETE", "/by-type", 3)
	rs[2].write(t, "PUT", "/missed", 3, "X-Content-Type", "a/b;p=2")
	require.Subset(t, list(), []string{"by-hash", "missed"})
	require.NotContains(t, list(), "by-type")
}
