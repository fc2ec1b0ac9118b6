package load

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReceive(t *testing.T) {
	for text, want := range map[string]string{
		"HTTP/1.1 200 OK\r\nDate: x\r\ncontent-length:3\r\n\r\nabc":                 "abc",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\n": "ab",
		"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab":                            "error",
		"HTTP/1.1 200 OK\r\nContent-Length: -3\r\n\r\n":                             "error",
		"HTTP/1.1 200 OK\r\nDate: x\r\n\r\n":                                        "error",
		"220 hello, this is mail\r\n\r\n":                                           "error",
	} {
		c, got := client{in: bufio.NewReader(iotest.OneByteReader(strings.NewReader(text)))}, ""
		if _, _, err := c.receive(func(piece []byte) { got += string(piece) }); err != nil {
			got = "error"
		}
		require.Equal(t, want, got, text)
	}
}

func TestSwapsCountRetriesAndDetectLostUpdates(t *testing.T) {
	for refusal, want := range map[int]string{412: "", 503: "", 500: "status 500", 200: "lost update"} {
		var stored atomic.Value
		var puts atomic.Int64
		e := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == "GET" {
				_, _ = w.Write(stored.Load().([]byte))
			} else if body, _ := io.ReadAll(r.Body); puts.Add(1) == 4 {
				w.WriteHeader(refusal)
			} else {
				stored.Store(body)
			}
		}).WithS3(Credentials{})
		s, err := e.MeasureSwaps(t.Context(), Row{Clients: 1, MaxOps: 5}, time.Hour)
		if want != "" {
			require.ErrorContains(t, err, want)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, []int{4, 1}, []int{s.Ops, s.Retries})
	}
}
