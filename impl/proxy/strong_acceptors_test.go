package proxy_test

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/impl/web"
)

// After a race, reads need every node that was sent a ballot. One with a failed disk still responds to queries.
func TestNodeThatRefusesTheBodyGetsNoBallot(t *testing.T) {
	a := strongScheme.start(t)
	a.assign(t, "object", 1, 0, 1, 2)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
	require.Equal(t, 201, a.do(t, "PUT", "/c/o", nil).status)
	var promises atomic.Int32
	a.intercept.Store(new(func(server string, req *web.Request) *web.Response {
		switch {
		case req.Method == "ACCEPT" && server == "object0":
			return web.NewResponse(500)
		case req.Method == "ACCEPT":
			time.Sleep(50 * time.Millisecond) // the refusal arrives first
		case req.Method == "VOTE":
			text, _ := io.ReadAll(req.Body)
			req.Body = io.NopCloser(bytes.NewReader(text))
			if r := (caspaxos.Request{}); json.Unmarshal(text, &r) == nil && r.Op == caspaxos.OpPromise {
				promises.Add(1)
				assert.Equal(t, []int{1, 2}, r.Acceptors)
			}
		}
		return nil
	}))
	require.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader("x"), swift.BackendIfMatch, "*").status)
	require.EqualValues(t, 2, promises.Load())
}
