package harness

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
)

// Locate returns the partition of a path in a ring, and the port of its servers.
func Locate(c *cluster.Cluster, ring string, p swift.Path) (partition uint32, port int) {
	switch ring {
	case "account":
		p = swift.Path{Account: p.Account}
	case "container":
		p.Object = ""
	}
	server, _, _ := strings.Cut(ring, "-")
	return c.Ring(ring).Partition(c.Hasher().Hash(p)), layout.DefaultPorts().Of(server)
}

// SendToPrimaries sends a backend request to the primary nodes of a path, or only to those whose
// indexes are in on. The header "body" is sent as the request body.
func SendToPrimaries(ctx context.Context, c *cluster.Cluster, method, ring string, of swift.Path, h Header, on ...int) (failed error) {
	part, port := Locate(c, ring, of)
	for i, dev := range c.Ring(ring).Primaries(part) {
		if len(on) > 0 && !slices.Contains(on, i) {
			continue
		}
		url := fmt.Sprintf("http://%s:%d/%s/%d%s", dev.IP, port, dev.Device, part, swift.QuotePath(of.String()))
		if err := BackendRequest(ctx, c, method, url, h); err != nil {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// BackendRequest sends a request directly to a storage node, with the header "body" as its
// body. Any status but 2xx, or 404 for a DELETE, is an error.
func BackendRequest(ctx context.Context, c *cluster.Cluster, method, url string, h Header) error {
	body := h["body"]
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	for k, v := range h {
		if k != "body" {
			req.Header.Set(k, v)
		}
	}
	resp, err := BackendClient(c).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 && (method != http.MethodDelete || resp.StatusCode != http.StatusNotFound) {
		err = fmt.Errorf("%s %s %v returned %s: %s", method, url, h, resp.Status, text)
	}
	return err
}

// UnreachableAddr is an address on which no server listens.
const UnreachableAddr = "10.0.0.1:6299"

// ObjectRing returns the name of the object ring of a storage policy.
func ObjectRing(policy int) string {
	if policy == 0 {
		return "object"
	}
	return fmt.Sprint("object-", policy)
}

// PolicyHeader returns the backend headers for a storage policy index and a timestamp.
func PolicyHeader(policy int, at swift.Timestamp) Header {
	return Header{"X-Backend-Storage-Policy-Index": strconv.Itoa(policy), "X-Timestamp": at.Internal()}
}

// ETagOf returns the MD5 of body in hexadecimal.
func ETagOf(body string) string {
	sum := md5.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

// BackendClient returns an HTTP client for storage nodes that keeps no idle connections.
func BackendClient(c *cluster.Cluster) *http.Client {
	n := c.Client(0)
	return &http.Client{Transport: &http.Transport{
		DialContext:       func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) },
		DisableKeepAlives: true,
	}}
}

// BootTimeout is how long a server may take to respond again after a crash.
const BootTimeout = time.Minute

// RingFor returns the kind of ring that places a path: account, container or object.
func RingFor(p swift.Path) string {
	switch {
	case p.Container == "":
		return "account"
	case p.Object == "":
		return "container"
	}
	return "object"
}
