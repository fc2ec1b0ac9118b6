package harness

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"apus/impl/host"
)

// pipeNet connects to a server that responds "yes!" to every write.
type pipeNet struct{ host.Net }

func (pipeNet) Dial(context.Context, string) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		buf := make([]byte, 1000)
		for {
			if _, err := there.Read(buf); err != nil {
				return
			}
			if _, err := there.Write([]byte("yes!")); err != nil {
				return
			}
		}
	}()
	return here, nil
}

func TestTap(t *testing.T) {
	const request = "DELETE /d1/3/a/c/o HTTP/1.1\r\nX-Timestamp: 5\r\nX-Backend-Storage-Policy-Index: 1\r\n\r\n"
	tp := &Tap{Kinds: []string{"object-expirer"}, Now: func() time.Duration { return 7 }}
	if n := (pipeNet{}); tp.WrapNet("node1/object-server#1", n) != host.Net(n) {
		t.Error("a server is tapped")
	}
	for how, want := range map[string]string{"": "yes!", Respond503: "HTTP/1.1 503", ConnectionRefused: ""} {
		tp.SetFaults([]RequestFault{{Kind: "object-expirer", First: 1, Count: 1, Effect: how}})
		for i, want := range []string{"yes!", want} {
			c, err := tp.WrapNet("node1/object-expirer#1", pipeNet{}).Dial(t.Context(), "node2:1")
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.WriteString(c, request)
			if (err != nil) != (i == 1 && how == ConnectionRefused) {
				t.Errorf("%q: request %d: %v", how, i, err)
			}
			buf := make([]byte, 1000)
			n, _ := c.Read(buf)
			if got := string(buf[:min(n, len("HTTP/1.1 503"))]); got != want {
				t.Errorf("%q: request %d got response %q, want %q", how, i, got, want)
			}
			if err := c.Close(); err != nil && how == "" {
				t.Error(err)
			}
		}
	}
	all := tp.Requests(7)
	if r := all[0]; len(all) != 6 || r.Object() != "/a/c/o" || r.Timestamp != "5" || r.Policy != "1" || !r.IsWrite() || r.Addr != "node2:1" {
		t.Errorf("%d requests, the first %+v", len(all), r)
	}
}
