package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
	"apus/impl/web"
)

// corruptingReader flips a bit in one byte.
type corruptingReader struct {
	io.Reader
	skip int
}

func (r *corruptingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.skip >= 0 && r.skip < n {
		p[r.skip] ^= 1
	}
	r.skip -= n
	return n, err
}

// uploadFaults describes how many of the three object servers that receive an upload are affected.
type uploadFaults struct {
	corrupted int // the first ones receive a wrong byte
	earlier   int // the last ones ignore the proxy's checksums, like Python Swift
}

// inject applies the faults to the next upload. It returns the number of requests that announce checksums.
func (f uploadFaults) inject(a *aio) *atomic.Int32 {
	var uploads, announced atomic.Int32
	intercept := func(server string, req *web.Request) *web.Response {
		if !strings.HasPrefix(server, "object") || req.Header.Get("Expect") == "" {
			return nil
		}
		if req.Header.Get(swift.BackendObjChecksums) != "" {
			announced.Add(1)
		}
		n := int(uploads.Add(1))
		if n <= f.corrupted {
			req.Body = &corruptingReader{Reader: req.Body, skip: streamedSize / 2}
		}
		if n > 3-f.earlier {
			req.Header.Del(swift.BackendObjChecksums)
		}
		return nil
	}
	a.intercept.Store(&intercept)
	return &announced
}

// replicas returns how many object servers have the object. Each must have its exact body and ETag.
func (p putPath) replicas(t *testing.T, a *aio) (n int) {
	objects, err := a.rings.Ring("object")
	require.NoError(t, err)
	path := swift.Path{Account: "AUTH_test", Container: p.container, Object: p.name}
	part := objects.Partition(swiftConf(t).Hasher.Hash(path))
	for i := range objects.Devices() {
		resp := a.servers[fmt.Sprint("object", i)].Serve(t.Context(), web.NewRequest(http.MethodGet, fmt.Sprintf("/sda/%d%s", part, path)))
		body, err := resp.ReadAll(1 << 20)
		require.NoError(t, err)
		if resp.Status != http.StatusNotFound {
			require.True(t, string(body) == p.body(), "status %d", resp.Status)
			require.Equal(t, p.etag(), web.BareETag(resp.Header.Get("Etag")))
			n++
		}
	}
	return n
}

func TestUploadsAreVerifiedFromProxyToDisk(t *testing.T) {
	a := startWithContainers(t)
	right := putPath{size: streamedSize}.etag()
	for i, tc := range []struct {
		faults           uploadFaults
		etag             string
		status, replicas int
	}{
		{uploadFaults{}, "", 201, 3},
		{uploadFaults{}, `"` + strings.ToUpper(right) + `"`, 201, 3},
		{uploadFaults{}, swift.EmptyMD5, 422, 0},
		{uploadFaults{corrupted: 1}, "", 201, 2},
		{uploadFaults{corrupted: 2}, "", 503, 1},
		{uploadFaults{corrupted: 3}, "", 503, 0},
		{uploadFaults{corrupted: 3}, right, 503, 0},
		{uploadFaults{earlier: 1}, "", 201, 3},
		{uploadFaults{earlier: 2}, swift.EmptyMD5, 422, 0},
		{uploadFaults{corrupted: 1, earlier: 3}, "", 201, 2},
		{uploadFaults{corrupted: 3, earlier: 3}, "", 422, 0},
	} {
		for kind, header := range map[string][]string{"plain": nil, "conditional": {swift.BackendIfNoneMatch, "*"}} {
			t.Run(fmt.Sprintf("%s %+v", kind, tc), func(t *testing.T) {
				p := putPath{name: fmt.Sprint(kind, i), container: "c", size: streamedSize}
				announced := tc.faults.inject(a)
				r := a.do(t, "PUT", p.path(), strings.NewReader(p.body()), append(header, "Etag", tc.etag)...)
				require.Equal(t, tc.status, r.status)
				if r.status == 201 {
					require.Equal(t, right, web.BareETag(r.header.Get("Etag")))
				}
				require.Equal(t, tc.replicas, p.replicas(t, a))
				require.EqualValues(t, 3, announced.Load())
			})
		}
	}
}

func TestRefusedUploadDoesNotWaitForAHungNode(t *testing.T) {
	a := strongScheme.start(t, "post_quorum_timeout = 0.1", "node_timeout = 600")
	a.assign(t, "object", 1, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	responded := make(chan struct{})
	defer close(responded)
	a.intercept.Store(new(func(server string, req *web.Request) *web.Response {
		if server == "object0" && req.Method == "PUT" {
			select {
			case <-responded:
			case <-time.After(20 * time.Second):
				t.Error("the client is still waiting")
			}
		}
		return nil
	}))
	require.Equal(t, 422, a.do(t, "PUT", "/c/o", strings.NewReader("data"), "Etag", md5Of("other")).status)
}
