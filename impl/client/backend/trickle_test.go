package backend_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/swift"
)

// A node that sends one byte per second times out; otherwise a daemon could spend days on one
// response. A slow but steady node is read to the end, however long the reader pauses.
func TestTrickle(t *testing.T) {
	for _, c := range []struct {
		name  string
		piece int
		ok    bool
	}{{"a byte a second", 1, false}, {"steady", 16 << 10, true}} {
		for _, head := range []string{"Content-Length: 1000000\r\n", "Transfer-Encoding: chunked\r\n"} {
			script := func(p *peer) {
				p.head()
				p.writeLines("HTTP/1.1 200 OK", head, "")
				for sent := 0; sent < 1_000_000; sent += c.piece {
					n := min(c.piece, 1_000_000-sent)
					text := strings.Repeat("x", n)
					if strings.HasPrefix(head, "T") {
						text = chunk(text)
					}
					if _, err := io.WriteString(p, text); err != nil {
						return
					}
					time.Sleep(time.Second)
				}
				if strings.HasPrefix(head, "T") {
					p.writeLines(chunk(""))
				}
			}
			runRaw(t, backend.Config{NodeTimeout: 10 * time.Second}, func(r *raw) {
				start := time.Now()
				resp, err := r.client.Do(context.Background(), &backend.Request{Method: http.MethodGet, Addr: node, Path: "/"})
				require.NoError(r, err)
				n, err := io.Copy(io.Discard, resp.Body)
				require.NoError(r, resp.Body.Close())
				if c.ok {
					require.NoError(r, err, c.name)
					require.EqualValues(r, 1_000_000, n)
					return
				}
				require.True(r, swift.Is(err, swift.Unavailable), "%s: %v", c.name, err)
				require.Less(r, time.Since(start), 30*time.Second)
			}, script)
		}
	}
}

func TestEachRangeHasItsOwnTimeout(t *testing.T) {
	script := func(p *peer) {
		p.head()
		p.writeLines("HTTP/1.1 206 Partial Content", "Content-Length: 4\r\n", "")
		for range 4 {
			time.Sleep(9 * time.Second)
			_, _ = io.WriteString(p, "x") // the client may have given up
		}
	}
	for ranges, ok := range map[string]bool{"bytes=0-3": false, "bytes=0-0,1-1,2-2,3-3": true} {
		runRaw(t, backend.Config{NodeTimeout: 10 * time.Second}, func(r *raw) {
			resp, err := r.client.Do(context.Background(), &backend.Request{Method: http.MethodGet, Addr: node, Path: "/", Header: http.Header{"Range": {ranges}}})
			require.NoError(r, err)
			_, err = resp.ReadAll(100)
			require.Equal(r, ok, err == nil, "%s: %v", ranges, err)
			time.Sleep(time.Minute) // until the script has ended
		}, script)
	}
}

func chunk(text string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(text), text) }
