package interop

import (
	"archive/tar"
	"bufio"
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/cmd/filterhost"
	"apus/impl/tools/layout"
)

const filterHostConf = `[DEFAULT]
bind_ip = 127.0.0.1
bind_port = %d
swift_dir = %s
%s
[pipeline:main]
pipeline = sample apus
[filter:sample]
paste.filter_factory = filters:filter_factory
stamp = stamped
[app:apus]
paste.app_factory = apus_filter_host:app_factory
backend_port = %d
`

// hostedFilters is apus-filter-host with the filters of filters.py, in front of an apus cluster.
type hostedFilters struct {
	addr, token string
	cluster     *peer.Cluster
	host        *harness.Process
}

const hostedContainer = "/v1/AUTH_test/bucket"

func startFilterHost(t *testing.T) *hostedFilters {
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{peer.Apus}, Proxies: []peer.Implementation{peer.Apus}, Replicas: 1,
		OneProcess: true, SeparateProxy: true,
		Tune: func(l *layout.Cluster) {
			l.Proxy = []string{"require_proxy_protocol = true"}
			peer.WaitForAllReplicas(l)
			l.Filters = map[string][]string{"bulk": {"yield_frequency = 0.000001"}}
		},
	})
	require.NoError(t, err)
	t.Cleanup(c.Down)
	port := harness.Port(t)
	filters, err := os.ReadFile("filters.py")
	require.NoError(t, err)
	proxy := c.Layout.Proxies[0]
	for name, text := range map[string]string{
		filterhost.Name: filterhost.Program, "filters.py": string(filters), // Python imports from the program's directory
		"filter-host.conf": fmt.Sprintf(filterHostConf, port, proxy.SwiftDir, strings.Join(peer.Common(), "\n"), proxy.Port),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700))
	}
	f := &hostedFilters{addr: fmt.Sprint("127.0.0.1:", port), cluster: c}
	f.host, err = harness.StartServer(t.Context(), filepath.Join(dir, "log", "host.log"), f.addr,
		filepath.Join(dir, filterhost.Name), filepath.Join(dir, "filter-host.conf"), "-v")
	require.NoError(t, err)
	t.Cleanup(func() {
		f.host.Kill()
		if t.Failed() {
			t.Log(f.host.Tail(), c.Logs())
		}
	})
	login, _ := f.dial(t).do(200, "GET /auth/v1.0", "", "X-Auth-User: test:tester", "X-Auth-Key: testing")
	require.Equal(t, "http://"+f.addr+"/v1/AUTH_test", login.Get("X-Storage-Url"))
	f.token = login.Get("X-Auth-Token")
	f.dial(t).do(201, "PUT "+hostedContainer, "", "X-Container-Meta-Temp-Url-Key: key")
	return f
}

// rawClient sends requests exactly as written, on one connection.
type rawClient struct {
	t *testing.T
	net.Conn
	in          *bufio.Reader
	host, token string
}

// dial connects from 127.0.0.9, to tell the client's address from the host's.
func (f *hostedFilters) dial(t *testing.T) *rawClient {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}}).Dial("tcp", f.addr)
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	return &rawClient{t, conn, bufio.NewReader(conn), f.addr, f.token}
}

func (c *rawClient) write(text string) {
	_, err := io.WriteString(c, text)
	require.NoError(c.t, err)
}

// begin sends the head of a request.
func (c *rawClient) begin(line string, header ...string) {
	if c.token != "" {
		header = append(header, "X-Auth-Token: "+c.token)
	}
	c.write(line + " HTTP/1.1\r\n" + strings.Join(append(header, "Host: "+c.host), "\r\n") + "\r\n\r\n")
}

// head reads the head of a response, which must have the status.
func (c *rawClient) head(status int, method string) *http.Response {
	c.t.Helper()
	resp, err := http.ReadResponse(c.in, &http.Request{Method: method})
	require.NoError(c.t, err)
	require.Equal(c.t, status, resp.StatusCode)
	return resp
}

func (c *rawClient) do(status int, line, body string, header ...string) (http.Header, string) {
	c.t.Helper()
	c.begin(line, append(header, fmt.Sprint("Content-Length: ", len(body)))...)
	c.write(body)
	resp := c.head(status, strings.Fields(line)[0])
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return resp.Header, string(text)
}

// awaitConnections waits until the host holds n connections to the proxy.
func (f *hostedFilters) awaitConnections(t *testing.T, n int) {
	t.Helper()
	remote := fmt.Sprintf("0100007F:%04X", f.cluster.Layout.Proxies[0].Port)
	require.Eventually(t, func() bool {
		table, err := os.ReadFile("/proc/net/tcp")
		found := 0
		for line := range strings.Lines(string(table)) {
			if cells := strings.Fields(line); cells[2] == remote && cells[9] != "0" { // a closed socket has no inode
				found++
			}
		}
		return err == nil && found == n
	}, 10*time.Second, 10*time.Millisecond, "expected %d connections", n)
}

func TestFilterHost(t *testing.T) {
	skipIfShort(t)
	f := startFilterHost(t)
	t.Run("transparency", f.checkTransparency)
	t.Run("signatures", f.checkSignatures)
	t.Run("uploads", f.checkUploads)
	t.Run("full duplex", f.checkFullDuplex)
	t.Run("disconnects", f.checkDisconnects)
	t.Run("helpers", f.checkHelpers)
	t.Run("unsupported filters", f.checkUnsupported)
	f.awaitConnections(t, 0)
	t.Run("proxy failure", f.checkProxyFailure)
}

// Responses without a body leave the connection usable.
func (f *hostedFilters) checkTransparency(t *testing.T) {
	const object = hostedContainer + "/%C3%A4%20%25"
	c := f.dial(t)
	put, _ := c.do(201, "PUT "+object, "body", "X-Object-Sysmeta-Note: dropped")
	require.Equal(t, "stamped", put.Get("X-Stamp"))
	require.Len(t, put.Values("X-Trans-Id"), 1)
	c.do(304, "GET "+object, "", "If-None-Match: "+put.Get("Etag"))
	c.do(204, "HEAD "+hostedContainer, "")
	c.do(404, "HEAD "+object+"x", "")
	_, listing := c.do(200, "GET "+hostedContainer+"?prefix=%C3%A4", "")
	require.Equal(t, "ä %\n", listing)
	c.do(400, "GET http://"+f.addr+object, "")

	c.do(202, "POST "+object, "", "X-Object-Meta-Ü: ß", "X-Object-Meta-Z: last")
	c.begin("GET "+object, "Range: bytes=1-2", "Connection: close")
	raw, err := io.ReadAll(c.in) // net/http rejects the non-ASCII name
	require.NoError(t, err)
	require.Regexp(t, "(?s)^HTTP/1.1 206 .*\r\n\r\nod$", string(raw))
	require.Contains(t, string(raw), "X-Object-Meta-Ü: ß\r\n")
	require.Contains(t, string(raw), "X-Object-Meta-Z: last\r\n")
}

func (f *hostedFilters) checkSignatures(t *testing.T) {
	s3 := s3User{t, "http://" + f.addr, "test:tester", "testing"}
	const key = "/bucket/a%20b%2B%3D~/%C3%A4//x"
	s3.must("PUT", key, "signed", "X-Amz-Meta-Under_score: x", "Expect: 100-continue")
	require.Equal(t, "signed", s3.must("GET", key+"?response-content-type=a%2Fb", "").body)
	require.Equal(t, "6", s3.must("HEAD", key, "").header.Get("Content-Length"))

	const object = hostedContainer + "/a b+=~/ä//x"
	c := f.dial(t)
	c.token = ""
	date, v2 := time.Now().UTC().Format(http.TimeFormat), hmac.New(sha1.New, []byte("testing"))
	fmt.Fprintf(v2, "PUT\n\n\n%s\n/bucket/%%65mpty", date)
	c.begin("PUT /bucket/%65mpty", "Content-Length: 0", "Expect: 100-continue", "Date: "+date,
		"Authorization: AWS test:tester:"+base64.StdEncoding.EncodeToString(v2.Sum(nil)))
	c.head(100, "PUT") // S3 clients expect it even without a body
	c.head(200, "PUT")

	for ip, status := range map[string]int{"127.0.0.9": 200, "127.0.0.1": 401} {
		expires := time.Now().Add(time.Hour).Unix()
		mac := hmac.New(sha256.New, []byte("key"))
		fmt.Fprintf(mac, "ip=%s\nGET\n%d\n%s", ip, expires, object)
		c.do(status, fmt.Sprintf("GET %s?temp_url_sig=%x&temp_url_expires=%d&temp_url_ip_range=%s",
			(&url.URL{Path: object}).EscapedPath(), mac.Sum(nil), expires, ip), "")
	}
}

func (f *hostedFilters) checkUploads(t *testing.T) {
	const object = hostedContainer + "/upload"
	c := f.dial(t)
	c.begin("PUT "+object, "Transfer-Encoding: chunked", "Expect: 100-continue")
	c.head(100, "PUT")
	c.write("3\r\none\r\n3\r\ntwo\r\n0\r\n\r\n")
	c.head(201, "PUT")
	_, body := c.do(200, "GET "+object, "")
	require.Equal(t, "onetwo", body)

	large := strings.Repeat("x", 1<<20)
	c.do(404, "PUT /v1/AUTH_test/absent/o", large)
	c.do(422, "PUT "+object, large, "X-Sample: reject")
	_, body = c.do(200, "GET "+object, "")
	require.Equal(t, "onetwo", body)

	c.token = "invalid"
	c.begin("PUT "+object, "Content-Length: 5", "Expect: 100-continue")
	c.head(401, "PUT")
}

// The response to a bulk upload begins while the client is still sending.
func (f *hostedFilters) checkFullDuplex(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for i := range 4 {
		require.NoError(t, w.WriteHeader(&tar.Header{Name: fmt.Sprint("file", i), Size: 200_000}))
		_, err := w.Write(make([]byte, 200_000))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	c := f.dial(t)
	c.begin("PUT "+hostedContainer+"?extract-archive=tar", fmt.Sprint("Content-Length: ", archive.Len()))
	c.write(string(archive.Next(600_000)))
	resp := c.head(200, "PUT")
	c.write(archive.String())
	report, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(report), "Number Files Created: 4")
}

// largeObject does not fit into the sockets' buffers.
const largeObject, largeSize = hostedContainer + "/large", 32 << 20

func (f *hostedFilters) checkDisconnects(t *testing.T) {
	f.dial(t).do(201, "PUT "+largeObject, strings.Repeat("x", largeSize))
	for _, sample := range []string{"none", "careless"} {
		c := f.dial(t)
		c.begin("GET "+largeObject, "X-Sample: "+sample)
		c.head(200, "GET")
		f.awaitConnections(t, 1)
		c.Close()
		f.awaitConnections(t, 0)
	}
	for _, part := range [][2]string{
		{"Content-Length: 9", "part"}, {"Transfer-Encoding: chunked", "9\r\npart"}, {"Transfer-Encoding: chunked", "4\r\npart\r\n"},
	} {
		c := f.dial(t)
		c.begin("PUT "+hostedContainer+"/aborted", part[0])
		c.write(part[1])
		f.awaitConnections(t, 1)
		c.Close()
		f.awaitConnections(t, 0)
		f.dial(t).do(404, "HEAD "+hostedContainer+"/aborted", "")
	}
}

func (f *hostedFilters) checkHelpers(t *testing.T) {
	c := f.dial(t)
	c.do(201, "PUT /v1/AUTH_test/alias/%C3%A4%3F", "x", "X-Sample: rewrite", "X-Object-Meta-Dropped: x")
	h, _ := c.do(200, "HEAD "+hostedContainer+"/%C3%A4%3F", "")
	require.Equal(t, "by filter", h.Get("X-Object-Meta-Added"))
	require.NotContains(t, h, "X-Object-Meta-Dropped")

	_, body := c.do(200, "GET "+hostedContainer+"/sub", "", "X-Sample: subrequest")
	require.Equal(t, "by filter", body)

	c.do(201, "PUT /v1/AUTH_test/info", "", "X-Container-Meta-Color: red", "X-Versions-Location: old")
	c.token = ""
	_, body = c.do(200, "GET /v1/AUTH_test/info/o", "", "X-Sample: info")
	require.Equal(t, "204 red old", body)
	_, body = c.do(200, "GET /v1/AUTH_test/absent/o", "", "X-Sample: info")
	require.Equal(t, "404 None None", body)
	h, _ = c.do(204, "HEAD /v1/AUTH_test/info", "", "X-Sample: preauthorized")
	require.NotContains(t, h, "X-Container-Sysmeta-Versions-Location")
}

// What cannot be passed on fails the request, and the log says why.
func (f *hostedFilters) checkUnsupported(t *testing.T) {
	const object = hostedContainer + "/refused"
	c := f.dial(t)
	for sample, logged := range map[string]string{
		"authorize": "a filter set swift.authorize", "preauthorized": "pre-authorized request",
		"sysmeta": "a filter set HTTP_X_OBJECT_SYSMETA_NOTE", "footers": "a filter set swift.callback.update_footers",
	} {
		_, body := c.do(500, "PUT "+object, "x", "X-Sample: "+sample)
		require.Equal(t, "An error occurred", body)
		log, err := os.ReadFile(f.host.Log)
		require.NoError(t, err)
		require.Contains(t, string(log), logged)
	}
	c.do(400, "PUT "+object, "x", "X-Sample: split")
	c.do(404, "HEAD "+object, "")
}

func (f *hostedFilters) checkProxyFailure(t *testing.T) {
	c := f.dial(t)
	c.begin("GET " + largeObject)
	resp := c.head(200, "GET")
	f.cluster.Proxies[0].Kill()
	_, err := io.Copy(io.Discard, resp.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	f.dial(t).do(503, "GET "+largeObject, "")
}
