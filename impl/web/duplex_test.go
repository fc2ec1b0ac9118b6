package web_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"apus/impl/web"
)

// echo responds to a duplex request with the first bytes of its body and then, if rest is set,
// streams the remainder.
func echo(t *testing.T, rest bool) web.HandlerFunc {
	return func(_ ctx, req *web.Request) *web.Response {
		if req.Method == http.MethodGet {
			return web.Empty(http.StatusNoContent)
		}
		first := make([]byte, 5)
		if _, err := io.ReadFull(req.Body, first); err != nil {
			t.Error(err)
		}
		body := io.Reader(strings.NewReader(string(first)))
		if rest {
			body = io.MultiReader(body, req.Body)
		}
		return &web.Response{
			Status: http.StatusOK, Header: http.Header{}, ContentLength: -1, Duplex: true,
			Body: web.Track("echo", io.NopCloser(body)),
		}
	}
}

// A client that expects "100 Continue" gets it, and can then send while it receives.
func TestDuplex(t *testing.T) {
	withServerConn(t, echo(t, true), func(t *testing.T, c net.Conn) {
		in := bufio.NewReader(c)
		send(t, c, "PUT /v1/a HTTP/1.1", "Host: h", "Content-Length: 400005", "Expect: 100-continue", "", "")
		if line, err := in.ReadString('\n'); err != nil || !strings.Contains(line, "100 Continue") {
			t.Fatal(line, err)
		}
		_, _ = in.ReadString('\n')
		send(t, c, "first")
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode != 200 {
			t.Fatal(resp, err)
		}
		got := make([]byte, 5)
		if _, err := io.ReadFull(resp.Body, got); err != nil || string(got) != "first" {
			t.Fatalf("%q %v", got, err)
		}
		// More than the server would drain is still to come.
		send(t, c, strings.Repeat("x", 400_000))
		all, err := io.ReadAll(resp.Body)
		if err != nil || len(all) != 400_000 {
			t.Fatalf("%d bytes, %v", len(all), err)
		}
	})
}

// A short unread remainder does not prevent reuse of the connection.
func TestDuplexLeavesRest(t *testing.T) {
	withServerConn(t, echo(t, false), func(t *testing.T, c net.Conn) {
		in := bufio.NewReader(c)
		send(t, c, "PUT /v1/a HTTP/1.1", "Host: h", "Content-Length: 9", "", "firstrest")
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		if all, err := io.ReadAll(resp.Body); err != nil || string(all) != "first" {
			t.Errorf("%q %v", all, err)
		}
		checkConnReusable(t, c, in)
	})
}

func checkConnReusable(t *testing.T, c net.Conn, in *bufio.Reader) {
	t.Helper()
	send(t, c, "GET /v1/a HTTP/1.1", "Host: h", "", "")
	if resp, err := http.ReadResponse(in, nil); err != nil || resp.StatusCode != http.StatusNoContent {
		t.Errorf("the connection cannot be reused: %v %v", resp, err)
	}
}

// A client that breaks off its request must not see a complete response.
func TestDuplexBroken(t *testing.T) {
	h := echo(t, true)
	quiet := func(c ctx, req *web.Request) *web.Response {
		resp := h(c, req)
		inner := resp.Body
		resp.Body = web.WrapBody(errorsAsEOF{inner}, inner)
		return resp
	}
	withServerConn(t, quiet, func(t *testing.T, c net.Conn) {
		in := bufio.NewReader(c)
		send(t, c, "PUT /v1/a HTTP/1.1", "Host: h", "Transfer-Encoding: chunked", "", "5", "first", "nonsense", "")
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		if all, err := io.ReadAll(resp.Body); err == nil {
			t.Errorf("%q looks complete", all)
		}
	})
}

// errorsAsEOF turns every error into io.EOF.
type errorsAsEOF struct{ io.Reader }

func (q errorsAsEOF) Read(p []byte) (int, error) {
	n, err := q.Reader.Read(p)
	if err != nil {
		err = io.EOF
	}
	return n, err
}

// The next range may take long to verify, and the proxy would time out waiting for a full buffer.
func TestEachRangeIsSentAtOnce(t *testing.T) {
	body, ranges := io.Pipe()
	withServerConn(t, func(ctx, *web.Request) *web.Response {
		return &web.Response{Status: http.StatusPartialContent, Header: http.Header{}, ContentLength: 10, Body: web.Track("ranges", body)}
	}, func(t *testing.T, c net.Conn) {
		defer ranges.Close()
		send(t, c, "GET /v1/a HTTP/1.1", "Host: h", "", "")
		_, _ = io.WriteString(ranges, "first") // the read below fails too
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(io.LimitReader(resp.Body, 5)); err != nil || string(got) != "first" {
			t.Errorf("%q %v", got, err)
		}
	})
}
