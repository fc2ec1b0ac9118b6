package proxy_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// majority holds the headers that info.RequireMajority sets.
var majority = []string{"X-Newest", "true", info.MajorityHeader, "true"}

// replica is one storage server's copy of a path below the account.
type replica struct {
	a            *aio
	server, path string
}

// replicas returns the three primaries of a path, and then its handoff.
func (a *aio) replicas(t testing.TB, path string) []replica {
	p, err := swift.ParsePath("/AUTH_test" + path)
	require.NoError(t, err)
	kind := []string{"account", "container", "object"}[min(strings.Count(path, "/"), 2)]
	r, err := a.rings.Ring(kind)
	require.NoError(t, err)
	part := r.Partition(swiftConf(t).Hasher.Hash(p))
	var out []replica
	for _, d := range slices.AppendSeq(slices.Clone(r.Primaries(part)), r.Handoffs(part)) {
		out = append(out, replica{a, fmt.Sprint(kind, d.ID), fmt.Sprintf("/sda/%d%s", part, p)})
	}
	return out
}

// send makes a request directly to the server. rest is appended to the path.
func (r replica) send(t testing.TB, method, rest, body string, header ...string) reply {
	rest, query, _ := strings.Cut(rest, "?")
	req := web.NewRequest(method, r.path+rest)
	req.RawQuery, req.Body, req.ContentLength = query, strings.NewReader(body), int64(len(body))
	req.Header.Set("Content-Length", fmt.Sprint(len(body)))
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp := r.a.servers[r.server].Serve(t.Context(), req)
	text, err := resp.ReadAll(1 << 20)
	require.NoError(t, err)
	return reply{resp.Status, resp.Header, string(text)}
}

// write calls send with the timestamp at and requires success.
func (r replica) write(t testing.TB, method, rest string, at int, header ...string) {
	got := r.send(t, method, rest, "", append([]string{"X-Timestamp", stamp(at), "X-Size", "1", "X-Etag", "e", "X-Content-Type", "a/b"}, header...)...)
	require.Less(t, got.status, 300, "%s %s: %s", method, rest, got.body)
}

// epoch is recent, so that tombstones are not reclaimed.
var epoch = int(time.Now().Unix()) - 3600

func stamp(at int) string { return fmt.Sprintf("%010d.00000", epoch+at) }

// setDown makes these servers, and no others, fail every request.
func (a *aio) setDown(replicas ...replica) { a.emulatePython(false, replicas...) }

// emulatePython is like setDown. If python is set, it also strips the apus-specific request
// headers, so that the remaining servers behave like Python Swift's.
func (a *aio) emulatePython(python bool, down ...replica) {
	f := func(server string, req *web.Request) *web.Response {
		if slices.ContainsFunc(down, func(r replica) bool { return r.server == server }) {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		if python {
			for _, name := range []string{merge.StateHeader, merge.PageHeader, merge.AcceptPagesHeader, info.MajorityHeader, merge.ReserveToCreate, merge.ReserveToDelete, merge.CancelDeletion} {
				req.Header.Del(name)
			}
		}
		return nil
	}
	a.intercept.Store(&f)
}

// container creates a container on its primaries with an old timestamp.
func (a *aio) container(t testing.TB, path string, header ...string) []replica {
	require.Equal(t, 204, a.do(t, "POST", "", nil).status) // creates the account
	rs := a.replicas(t, path)
	for _, r := range rs[:3] {
		r.write(t, "PUT", "", 1, header...)
	}
	return rs
}

func randomName(rnd *rand.Rand, longest int) string {
	var name string
	for range rnd.IntN(longest + 1) {
		name += []string{"a", "b", "/", "-", "é", "\U0010FFFF"}[rnd.IntN(6)]
	}
	return name
}

// randomUpdate is a PUT, POST or DELETE of an object as its container receives it.
func randomUpdate(rnd *rand.Rand, at int, put map[string]int) map[string]any {
	name := "a" + randomName(rnd, 4)
	row := map[string]any{"name": name, "storage_policy_index": 0, "deleted": 0}
	switch kind := rnd.IntN(5); {
	case kind < 2:
		delete(put, name)
		row["created_at"], row["deleted"], row["size"], row["etag"], row["content_type"] = stamp(at), 1, 0, "noetag", "application/deleted"
		return row
	case kind == 2 && put[name] > 0:
		row["meta_timestamp"], row["ctype_timestamp"] = stamp(at), stamp(at)
	default:
		put[name] = at
	}
	row["created_at"], row["size"], row["etag"] = stamp(put[name]), put[name], fmt.Sprint("etag", put[name])
	row["content_type"] = fmt.Sprintf("type/%d;swift_bytes=%d", at, 1000*put[name])
	return row
}

func randomQuery(rnd *rand.Rand) string {
	q := url.Values{"format": {"json"}}
	for _, p := range [][2]string{
		{"prefix", "a" + randomName(rnd, 1)}, {"marker", "a" + randomName(rnd, 3)}, {"end_marker", "a" + randomName(rnd, 3)},
		{"delimiter", []string{"/", "-", "b/"}[rnd.IntN(3)]}, {"limit", fmt.Sprint(rnd.IntN(20))}, {"reverse", "true"},
	} {
		if rnd.IntN(5) < 2 {
			q.Set(p[0], p[1])
		}
	}
	if rnd.IntN(6) == 0 {
		q.Set("path", []string{"", "a", "a/", "ab"}[rnd.IntN(4)])
	}
	return q.Encode()
}

// Each update reaches a majority of the replicas, and one database that has all of them is the reference.
func TestMajorityListingEqualsMergedDatabase(t *testing.T) {
	a := start(t)
	for seed := range uint64(6) {
		rnd, name := rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("/c", seed)
		rs, reference := a.container(t, name), a.container(t, name+"-merged")[0]
		var updates [4][]map[string]any
		put := map[string]int{}
		for at := 2; at < 10<<seed; at++ {
			row, missed := randomUpdate(rnd, at, put), rnd.IntN(3)
			for i := range updates {
				if i != missed {
					updates[i] = append(updates[i], row)
				}
			}
		}
		for i, r := range []replica{rs[0], rs[1], rs[2], reference} {
			body, err := json.Marshal(updates[i])
			require.NoError(t, err)
			require.Equal(t, 202, r.send(t, "UPDATE", "", string(body), "X-Timestamp", stamp(1)).status)
		}
		for range 60 {
			query, down := randomQuery(rnd), rs[rnd.IntN(4)]
			a.setDown(down)
			got := a.do(t, "GET", name+"?"+query, nil, majority...)
			require.Equal(t, 200, got.status, "seed %d: %s", seed, query)
			require.JSONEq(t, reference.send(t, "GET", "?"+query, "").body, got.body, "seed %d: %s", seed, query)
		}
		a.setDown()
	}
}

// The replicas of a busy queue always differ, and its history must not slow its consumer.
func TestMajorityListingSkipsLeadingTombstones(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	var tombstones []map[string]any
	for i := range 2000 {
		tombstones = append(tombstones, map[string]any{
			"name": fmt.Sprintf("%04d", i), "created_at": stamp(2), "size": 0, "content_type": "", "etag": "", "deleted": 1, "storage_policy_index": 0,
		})
	}
	body, err := json.Marshal(tombstones)
	require.NoError(t, err)
	for _, r := range rs[:3] {
		require.Equal(t, 202, r.send(t, "UPDATE", "", string(body), "X-Timestamp", stamp(1)).status)
	}
	rs[0].write(t, "PUT", "/2000", 3)
	var pages atomic.Int32
	a.intercept.Store(new(func(_ string, req *web.Request) *web.Response {
		if req.Header.Get(merge.StateHeader) != "" {
			pages.Add(1)
		}
		return nil
	}))
	require.Contains(t, a.do(t, "GET", "/c?limit=10", nil, majority...).body, `"2000"`)
	require.EqualValues(t, 3, pages.Load(), "one from each replica")
}

func TestMajorityListingProbesSubdirectories(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	for i, r := range rs[:2] { // each replica has deleted the only object that the other lists
		r.write(t, "PUT", fmt.Sprint("/dir/", i), 2)
		r.write(t, "DELETE", fmt.Sprint("/dir/", 1-i), 3)
	}
	a.setDown(rs[2])
	require.Equal(t, "[]", a.do(t, "GET", "/c?delimiter=/", nil, majority...).body)
}

// While a node is down, the row of an acknowledged PUT may reach only one container replica.
func TestMajorityListingFindsRowOfOneReplica(t *testing.T) {
	a := start(t)
	a.container(t, "/c")[0].write(t, "PUT", "/lone", 2)
	for range 20 {
		require.Contains(t, a.do(t, "GET", "/c", nil, majority...).body, `"lone"`)
	}
}

func TestMajorityListingOfPythonServers(t *testing.T) {
	a := start(t)
	rs, objects := a.container(t, "/c"), a.replicas(t, "/c/new")
	for _, r := range rs[:2] {
		r.write(t, "PUT", "/deleted", 2)
	}
	rs[0].write(t, "PUT", "/new", 3)
	for _, r := range objects[:2] {
		r.write(t, "PUT", "", 3, "Content-Type", "a/b")
	}
	for _, down := range rs[1:] {
		a.emulatePython(true, down)
		got := a.do(t, "GET", "/c", nil, majority...).body
		require.Contains(t, got, `"new"`)
		require.Equal(t, down == rs[2], strings.Contains(got, `"deleted"`), "listed only if no replica disputes it")
	}
	a.emulatePython(true, rs[1], objects[0], objects[1])
	require.Equal(t, 503, a.do(t, "GET", "/c", nil, majority...).status)
	require.Equal(t, 200, a.do(t, "GET", "/c", nil).status)
}

func TestHeadMergesMetadata(t *testing.T) {
	a := start(t)
	for _, c := range []struct {
		prefix   string
		path     string
		replicas []replica
	}{{"X-Container-Meta-", "/c", a.container(t, "/c")}, {"X-Account-Meta-", "", a.replicas(t, "")}} {
		rs := c.replicas
		rs[0].write(t, "POST", "", 2, c.prefix+"Removed", "x", c.prefix+"Changed", "old")
		rs[1].write(t, "POST", "", 3, c.prefix+"Removed", "", c.prefix+"Changed", "new")
		rs[0].write(t, "POST", "", 4, c.prefix+"Added", "y")
		a.setDown(rs[2])
		h := a.do(t, "HEAD", c.path, nil).header
		require.Equal(t, []string{"", "new", "y", ""},
			[]string{h.Get(c.prefix + "Removed"), h.Get(c.prefix + "Changed"), h.Get(c.prefix + "Added"), h.Get(info.Unconfirmed)})

		a.setDown(rs[1], rs[2])
		got := a.do(t, "HEAD", c.path, nil)
		require.Equal(t, 204, got.status)
		require.NotEmpty(t, got.header.Get(info.Unconfirmed))
		require.Equal(t, 503, a.do(t, "HEAD", c.path, nil, majority...).status)
		a.setDown()
	}
}

func TestMajorityReadsConfirmMissingAccount(t *testing.T) {
	a := start(t, "rebalance_missing_suppression_count = 0")
	a.container(t, "/c")
	accounts, err := a.rings.Ring("account")
	require.NoError(t, err)
	a.rings.set("account", rotatedRing(accounts.Devices()[:4], 4))
	halfResponds := func(server string, _ *web.Request) *web.Response {
		switch {
		case server == "account0", server == "account1":
			return web.NewResponse(404)
		case strings.HasPrefix(server, "account"):
			return web.NewResponse(503)
		}
		return nil
	}
	a.intercept.Store(&halfResponds)
	got := a.do(t, "HEAD", "/c", nil)
	require.Equal(t, 404, got.status)
	require.NotEmpty(t, got.header.Get(info.Unconfirmed))
	require.Equal(t, 503, a.do(t, "HEAD", "/c", nil, majority...).status)
	require.Equal(t, 503, a.do(t, "HEAD", "/c/o", nil, majority...).status, "its storage policy is unknown")
}

func TestDeletionDuringHeadRemovesNoSettings(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	rs[0].write(t, "POST", "", 2, "X-Container-Meta-A", "x")
	rs[1].write(t, "POST", "", 2, "X-Container-Meta-A", "x")
	rs[2].write(t, "POST", "", 3, "X-Container-Meta-B", "y")
	rs[1].write(t, "POST", "", 3, "X-Container-Meta-C", "z")
	deletes := func(server string, req *web.Request) *web.Response {
		if server == rs[0].server && req.Header.Get(merge.StateHeader) != "" {
			rs[0].send(t, "DELETE", "", "", "X-Timestamp", stamp(4))
		}
		return nil
	}
	a.intercept.Store(&deletes)
	got := a.do(t, "HEAD", "/c", nil)
	require.Equal(t, 204, got.status)
	require.Equal(t, "x", got.header.Get("X-Container-Meta-A"))
}

func TestStaleReplicaOfDeletedContainer(t *testing.T) {
	a := start(t)
	for path, c := range map[string]struct {
		header []string
		put    int
	}{"/plain": {nil, 201}, "/configured": {[]string{"X-Container-Sysmeta-Owner", "x"}, 404}} {
		rs := a.container(t, path, c.header...)
		rs[0].write(t, "PUT", "/o", 2)
		for _, r := range rs[1:3] {
			r.write(t, "DELETE", "/o", 3)
			r.write(t, "DELETE", "", 4)
		}
		for _, down := range rs[1:] {
			a.setDown(down)
			require.Equal(t, 404, a.do(t, "HEAD", path, nil).status)
			require.Equal(t, 404, a.do(t, "GET", path, nil, majority...).status)
		}
		a.do(t, "DELETE", path, nil) // clears the cache
		require.Equal(t, c.put, a.do(t, "PUT", path+"/new", strings.NewReader("x")).status, path)
	}
}

func TestMajorityReadOfObject(t *testing.T) {
	a := start(t)
	a.container(t, "/c")
	rs := a.replicas(t, "/c/o")
	put := func(r replica, at int, body string) {
		require.Equal(t, 201, r.send(t, "PUT", "", body, "X-Timestamp", stamp(at), "Content-Type", "of/"+body,
			"X-Object-Sysmeta-Of", body, "X-Object-Meta-Of-Put", body).status)
	}
	get := func(header ...string) reply { return a.do(t, "GET", "/c/o", nil, append(header, majority...)...) }
	put(rs[0], 2, "old")
	put(rs[1], 3, "new")
	rs[0].write(t, "POST", "", 100, "X-Object-Meta-Of-Post", "x")
	got := get()
	require.Equal(t, []string{"new", "new", "of/new", "x", "", stamp(100), stamp(3)}, []string{
		got.body, got.header.Get("X-Object-Sysmeta-Of"), got.header.Get("Content-Type"), got.header.Get("X-Object-Meta-Of-Post"),
		got.header.Get("X-Object-Meta-Of-Put"), got.header.Get("X-Backend-Timestamp"), got.header.Get("X-Backend-Data-Timestamp"),
	})
	between := web.FormatDate(time.Unix(int64(epoch+50), 0))
	require.Equal(t, 412, get("If-Unmodified-Since", between).status)
	require.Equal(t, 200, get("If-Modified-Since", between).status)
	require.Equal(t, 304, get("If-None-Match", got.header.Get("Etag"), "Range", "bytes=9-").status)
	require.Equal(t, "ew", get("If-Match", got.header.Get("Etag"), "Range", "bytes=1-").body)

	rs[1].write(t, "POST", "", 101, "X-Delete-At", fmt.Sprint(epoch+200), "Content-Type", "of/post")
	require.Equal(t, 404, get().status, "expired")
	rs[0].write(t, "POST", "", 102)
	require.Equal(t, "of/post", get().header.Get("Content-Type"), "a later POST has removed the expiry and kept the type")

	put(rs[3], 103, "handoff")
	require.Equal(t, "handoff", get().body)
	a.setDown(rs[0], rs[1])
	require.Equal(t, 503, get().status, "a handoff does not count toward the majority")
	a.setDown(rs[0])
	rs[1].write(t, "DELETE", "", 104)
	got = get()
	require.Equal(t, 404, got.status)
	require.Equal(t, stamp(104), got.header.Get("X-Backend-Timestamp"))
	require.Equal(t, 412, get("If-Match", "*").status)
}

// With one of three nodes down there is no handoff to take over that node's container update.
func TestVersionIsListedByMajority(t *testing.T) {
	const versions, reserved = "/\x00versions\x00c", "X-Backend-Allow-Reserved-Names"
	a := start(t)
	rs := a.container(t, versions, reserved, "true")
	for i, down := range rs[:3] {
		name := fmt.Sprint("\x00version", i)
		objects := a.replicas(t, versions+"/"+name)
		a.setDown(down, objects[0], objects[3])
		require.Equal(t, 201, a.do(t, "PUT", swift.QuotePath(versions+"/"+name), strings.NewReader("x"), reserved, "true").status)
		for _, r := range rs[:3] {
			if r != down {
				require.Contains(t, r.send(t, "GET", "?format=json", "", reserved, "true").body, name[1:])
			}
		}
	}
}

func TestMajorityReadReportsUnavailablePrimary(t *testing.T) {
	a := start(t)
	a.container(t, "/c")
	require.Empty(t, a.do(t, "HEAD", "/c/o", nil, majority...).header.Get(info.Incomplete))
	a.setDown(a.replicas(t, "/c/o")[0])
	got := a.do(t, "HEAD", "/c/o", nil, majority...)
	require.Equal(t, 404, got.status)
	require.NotEmpty(t, got.header.Get(info.Incomplete))
}

// A row that a stable listing has shown survives the failure of the only replica that had it.
func TestStableListingWritesRowsBack(t *testing.T) {
	a := start(t)
	stable := append([]string{info.StableRowsHeader, "true"}, majority...)
	rs := a.container(t, "/c")
	rs[0].write(t, "PUT", "/o", 2)
	a.setDown(rs[2])
	require.Equal(t, "o", listedNames(t, a.do(t, "GET", "/c?format=json", nil, stable...)))
	a.setDown(rs[0])
	require.Equal(t, "o", listedNames(t, a.do(t, "GET", "/c?format=json", nil, majority...)))

	rs[0].write(t, "PUT", "/p", 3)
	f := func(_ string, req *web.Request) *web.Response {
		if req.Method == quorum.MethodImport {
			return web.NewResponse(http.StatusInsufficientStorage)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 503, a.do(t, "GET", "/c?format=json&prefix=p", nil, stable...).status)
	require.Equal(t, "o", listedNames(t, a.do(t, "GET", "/c?format=json&prefix=o", nil, stable...)), "a majority has this row")

	a.emulatePython(true)
	require.Equal(t, "o", listedNames(t, a.do(t, "GET", "/c?format=json&prefix=o", nil, stable...)))
}

func TestStableListingAtEachStageOfSharding(t *testing.T) {
	for name, prepare := range shardingStages() {
		t.Run(name, func(t *testing.T) {
			s := startStages(t)
			prepare(t, s)
			got := s.do(t, "GET", "/root", nil, append([]string{info.StableRowsHeader, "true"}, majority...)...)
			require.Equal(t, "a b y z", listedNames(t, got))
		})
	}
}

// The primaries respond with a complete page, a partial page and the listing of a Python server.
func TestStableListingWithPartialPageAndPythonServer(t *testing.T) {
	for _, rangesFail := range []bool{false, true} {
		t.Run(fmt.Sprint("shard ranges fail: ", rangesFail), func(t *testing.T) {
			a := start(t)
			rs := a.container(t, "/c")
			rs[0].write(t, "PUT", "/o", 2)
			f := func(server string, req *web.Request) *web.Response {
				switch {
				case server == rs[1].server && req.Header.Get(merge.PageHeader) != "":
					resp := a.servers[server].Serve(t.Context(), req)
					resp.Header.Set(merge.PartialPageHeader, "true")
					return resp
				case server == rs[2].server && rangesFail && req.Header.Get(swift.BackendRecordType) == "shard":
					return web.NewResponse(http.StatusServiceUnavailable)
				case server == rs[2].server:
					req.Header.Del(merge.PageHeader)
					req.Header.Del(merge.AcceptPagesHeader)
				}
				return nil
			}
			a.intercept.Store(&f)
			got := a.do(t, "GET", "/c?format=json", nil, append([]string{info.StableRowsHeader, "true"}, majority...)...)
			require.Equal(t, "o", listedNames(t, got))
			require.Contains(t, rs[1].send(t, "GET", "?format=json", "").body, `"o"`, "the row is written back")
		})
	}
}

// The expirer and the part collector drop their task after a 404.
func TestObjectDeleteNeedsMajorityForMissingContainer(t *testing.T) {
	for down, want := range []int{404, 404, 503} {
		a := start(t, "recheck_container_existence = 3600")
		rs := a.container(t, "/c")[:3]
		for _, r := range rs {
			r.write(t, "DELETE", "", 2)
		}
		for _, r := range rs[:down] { // they may have created the container again
			a.stops[r.server]()
		}
		require.Equal(t, want, a.do(t, "DELETE", "/c/o", nil).status, "%d primaries are down", down)
		require.Equal(t, 404, a.do(t, "PUT", "/c/o", strings.NewReader("x")).status)
		require.Equal(t, 404, a.do(t, "POST", "/c/o", nil).status)
		unexpected := func(server string, req *web.Request) *web.Response {
			t.Errorf("%s gets %s %s although the container info is cached", server, req.Method, req.Path)
			return nil
		}
		a.intercept.Store(&unexpected)
		require.Equal(t, want, a.do(t, "DELETE", "/c/o", nil).status, "%d primaries are down, and the info is cached", down)
	}
}

func TestObjectDeleteInMissingAccount(t *testing.T) {
	require.Equal(t, 404, start(t).do(t, "DELETE", "/c/o", nil).status)
}
