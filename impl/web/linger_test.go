package web_test

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// halfClosing gives connections a CloseWrite, without which the server does not linger.
type halfClosing struct{ net.Listener }

func (l halfClosing) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return halfClosingConn{c}, err
}

type halfClosingConn struct{ net.Conn }

func (halfClosingConn) CloseWrite() error { return nil }

// After refusing an upload, the server keeps reading from a slow client, but not forever.
func TestLingerLastsWhileClientSends(t *testing.T) {
	for pause, want := range map[time.Duration]int{700 * time.Millisecond: 43, 3 * time.Second: 0} {
		synctest.Test(t, func(t *testing.T) {
			ln, done := filtertest.NewPipe(), make(chan error, 1)
			refuse := web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return filtertest.Response(403, "no") })
			run, stop := context.WithCancel(t.Context())
			go func() {
				done <- web.NewServer(refuse, web.ServerConfig{Clock: filtertest.NewClock(1)}).Serve(run, halfClosing{ln})
			}()
			c, err := ln.Dial(run)
			require.NoError(t, err)
			go func() { _, _ = io.Copy(io.Discard, c) }()
			_, err = io.WriteString(c, "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 9000000\r\n\r\n")
			accepted := -1
			for ; err == nil; accepted++ {
				time.Sleep(pause)
				_, err = io.WriteString(c, "x")
			}
			require.Equal(t, want, accepted, "bytes read with pauses of %v", pause)
			require.NoError(t, c.Close())
			stop()
			require.NoError(t, <-done)
		})
	}
}
