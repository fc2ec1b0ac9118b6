package aio

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"apus/faults/doors"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/swift"
	"apus/impl/web"
)

// front wraps the handlers of a cluster's servers. It holds client requests to the proxy
// until startup is complete.
type front struct {
	memory     *memory.FS                 // nil: the cluster is on disk
	storedSize func(length uint64) uint64 // memory that an object of this length takes
	player     *doors.Player              // nil: there are no faults
	caCert     []byte                     // nil: the proxy has no generated certificate
	slots      int                        // concurrent client requests; 0: unlimited
	proxy      web.Handler
	started    chan struct{}
}

// wrap implements the Front hook of daemon.Group.
func (f *front) wrap(h *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
	server := strings.TrimSuffix(string(kind), "-server")
	if kind != daemon.ProxyServer {
		if f.player != nil {
			next = f.player.Door(h.Name, server, next)
		}
		return next
	}
	f.proxy = next
	if f.slots > 0 {
		next = limitConcurrency(f.slots, next)
	}
	if f.memory != nil {
		next = f.rejectWhenFull(next)
	}
	if f.player != nil {
		next = f.player.Door(h.Name, server, next)
	}
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		select {
		case <-f.started:
		case <-ctx.Done():
		}
		if req.SignedForS3() {
			req.Meta.AlwaysContinue = true // also when a fault or the memory limit responds in place of s3api
		}
		if resp := f.serveRoute(req); resp != nil {
			return resp
		}
		return next.Serve(ctx, req)
	})
}

// serveRoute serves the routes that only an all-in-one cluster has. It returns nil for other requests.
func (f *front) serveRoute(req *web.Request) *web.Response {
	switch {
	case req.Method != http.MethodGet && req.Method != http.MethodHead:
	case strings.HasPrefix(req.Path, minioHealth) && !req.ForS3():
		return web.Empty(http.StatusOK)
	case req.Path == caCertPath && f.caCert != nil && !req.ForS3():
		return web.Text(http.StatusOK, string(f.caCert), "application/x-pem-file")
	}
	return nil
}

// minioHealth is the path prefix that health checks written for MinIO request.
const minioHealth = "/minio/health/"

// caCertPath is where clients in other containers can download the generated CA certificate. No
// bucket name begins with an underscore.
const caCertPath = "/_apus/ca.crt"

// rejectWhenFull rejects uploads that do not fit in memory, keeping enough space free for
// deletions.
func (f *front) rejectWhenFull(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		st, err := f.memory.StatFS("/")
		if err != nil || req.Method != http.MethodPut && req.Method != http.MethodPost || strings.Contains(req.RawQuery, "delete") ||
			req.ContentLength > swift.DefaultLimits().MaxFileSize || // rejected by the proxy as too large
			f.awaitSpace(ctx, st.Total/memoryReserve+f.storedSize(uint64(max(req.ContentLength, 0)))) {
			return next.Serve(ctx, req)
		}
		why := fmt.Sprintf("The memory of this cluster is full: %d MiB, including all replicas or fragments. Delete some data, or raise --memory-limit (in Go, Config.MemoryLimit).", st.Total>>20)
		if strings.HasPrefix(req.Header.Get("Authorization"), "AWS") || strings.Contains(req.RawQuery, "X-Amz-Signature=") {
			return web.Text(http.StatusInsufficientStorage, `<?xml version="1.0" encoding="UTF-8"?>`+"\n<Error><Code>XMinioStorageFull</Code><Message>"+why+"</Message></Error>", "application/xml")
		}
		return web.Plain(http.StatusInsufficientStorage, "%s", why)
	})
}

// awaitSpace reports whether more than need bytes are free. It waits for up to a second, in which
// the collector can delete the parts of multipart objects that were just overwritten or deleted.
func (f *front) awaitSpace(ctx context.Context, need uint64) bool {
	for range 50 {
		if uint64(f.memory.Free()) > need {
			return true
		}
		if host.Sleep(ctx, 20*time.Millisecond) != nil {
			break
		}
	}
	return false
}

// memoryReserve is n where uploads must leave 1/n of the memory free.
const memoryReserve = 16
