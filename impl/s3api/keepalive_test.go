package s3api

import (
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestSlowCompleteRespondsWithinAMinuteAndContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldUntracked(t, "", "bucket")
		list, id := w.uploadParts("/bucket/key", nil, "part")
		w.before = func(req *web.Request) {
			if req.Method == http.MethodPut && req.Path == "/v1/a/bucket/key" {
				time.Sleep(55 * time.Second)
			}
		}
		filter := w.h
		w.h = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			ctx, disconnect := context.WithCancel(ctx)
			begun := time.Now()
			resp := filter.Serve(ctx, req)
			text, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			require.Less(t, time.Since(begun), time.Minute)
			require.Equal(t, "close", resp.Header.Get("Connection"))
			require.Contains(t, string(text), "<Code>ServiceUnavailable</Code>")
			disconnect()
			return resp
		})
		w.s3("POST", "/bucket/key?uploadId="+id, list)
		w.h, w.before = filter, nil
		w.wantObject("/bucket/key", "part")
		w.ok("POST", "/bucket/key?uploadId="+id, list)
	})
}
