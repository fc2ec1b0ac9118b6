package interop

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"

	"apus/ci/interop/peer"
	"apus/conformance/target"
	"apus/impl/tools/layout"
)

// useErasureCoding configures a single 4+2 erasure-coded policy, on nodes with two devices
// each.
func useErasureCoding(c *layout.Cluster) {
	c.Policies = []layout.Policy{{Name: "coded", Replicas: 6}}
	c.Swift = []string{ // appended to the policy's section
		"policy_type = erasure_coding", "ec_type = liberasurecode_rs_vand", "ec_num_data_fragments = 4", "ec_num_parity_fragments = 2",
		"ec_object_segment_size = 65536",
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Devices = []string{n.Devices[0] + "a", n.Devices[0] + "b"}
	}
}

// TestErasureCodedClusters checks that proxies of both implementations share erasure-coded
// objects on Python Swift's storage servers: each reads the other's objects, even after the
// loss of a node that holds two fragments of each.
func TestErasureCodedClusters(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	theirs := peer.PythonSwift
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{theirs, theirs, theirs, theirs}, Proxies: []peer.Implementation{peer.Apus, theirs}, Replicas: 3,
		Tune: func(l *layout.Cluster) {
			useErasureCoding(l)
			peer.WaitForAllReplicas(l)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	var clients []*ecClient
	for _, auth := range c.Auth {
		clients = append(clients, newECClient(t, auth))
	}
	clients[0].want(201, "PUT", "/c", nil)
	shared := func(t *testing.T) {
		for i, writer := range clients {
			for _, size := range []int{0, 1, 65535, 65536, 65537, 1 << 20, 1<<20 + 5} {
				checkSharedObject(t, writer, clients, fmt.Sprintf("/c/%d-%d", i, size), size)
			}
		}
	}
	t.Run("all nodes", shared)
	t.Run("conformance", func(t *testing.T) { runConformance(t, peer.Apus, c.Auth[0], "condition-*,range-*") })
	c.End(3, true)
	t.Run("without a node", shared)
}

// checkSharedObject writes an object through one proxy, reads it through all of them, and
// repeats the reads after a POST and a DELETE.
func checkSharedObject(t *testing.T, writer *ecClient, readers []*ecClient, path string, size int) {
	body := make([]byte, size)
	for i := range body {
		body[i] = byte(rand.Uint32())
	}
	etag := fmt.Sprintf("%x", md5.Sum(body))
	if h, _ := writer.want(201, "PUT", path, body, "X-Object-Meta-A", "b"); h.Get("Etag") != etag {
		t.Errorf("%s: Etag %q, want %q", path, h.Get("Etag"), etag)
	}
	for _, r := range readers {
		h, got := r.want(200, "GET", path, nil)
		if !bytes.Equal(got, body) || h.Get("Etag") != etag || h.Get("X-Object-Meta-A") != "b" {
			t.Errorf("%s: %d bytes of %d, header %v", path, len(got), size, h)
		}
		if h, _ := r.want(200, "HEAD", path, nil); h.Get("Content-Length") != fmt.Sprint(size) || h.Get("Etag") != etag {
			t.Errorf("HEAD %s: %v", path, h)
		}
		r.want(304, "GET", path, nil, "If-None-Match", etag)
		r.want(412, "GET", path, nil, "If-Match", "other")
		r.want(416, "GET", path, nil, "Range", fmt.Sprintf("bytes=%d-", size))
		if size < 2 {
			continue
		}
		if _, got := r.want(206, "GET", path, nil, "Range", fmt.Sprintf("bytes=%d-%d", size/3, size-2)); !bytes.Equal(got, body[size/3:size-1]) {
			t.Errorf("%s: a range has %d bytes", path, len(got))
		}
		if _, got := r.want(206, "GET", path, nil, "Range", "bytes=-70000"); !bytes.Equal(got, body[max(size-70000, 0):]) {
			t.Errorf("%s: a suffix range has %d bytes", path, len(got))
		}
		r.want(206, "GET", path, nil, "Range", "bytes=0-1,5-6")
	}
	writer.want(202, "POST", path, nil, "X-Object-Meta-A", "c")
	for _, r := range readers {
		if h, _ := r.want(200, "GET", path, nil); h.Get("X-Object-Meta-A") != "c" {
			t.Errorf("%s: %v after POST", path, h)
		}
	}
	writer.want(204, "DELETE", path, nil)
	for _, r := range readers {
		r.want(404, "GET", path, nil)
	}
}

// ecClient is a client of one proxy.
type ecClient struct {
	t          *testing.T
	url, token string
}

func newECClient(t *testing.T, auth string) *ecClient {
	to := &target.Target{AuthURL: auth, Client: target.NewClient(), Owner: target.User{Name: "test:tester", Key: "testing"}}
	if err := to.Authenticate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &ecClient{t, to.Owner.Storage.String(), to.Owner.Token}
}

// want sends a request and expects a status.
func (c *ecClient) want(status int, method, path string, body []byte, header ...string) (http.Header, []byte) {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, bytes.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("X-Auth-Token", c.token)
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status {
		c.t.Errorf("%s %s %v: %d, want %d (%v)", method, path, header, resp.StatusCode, status, err)
	}
	return resp.Header, got
}
