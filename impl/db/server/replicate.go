package server

import (
	"context"
	"io"
	"net/http"
	"strings"

	"apus/impl/db/replicatorrpc"
	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// Replicate handles a replication call for the database with the given hash. The body of req
// has not been read.
type Replicate func(ctx context.Context, device, partition, hash string, req *web.Request) (*web.Response, error)

// replicate returns the handler for REPLICATE /device/partition/hash.
func (b *Base) replicate(run Replicate) Method {
	return func(ctx context.Context, req *web.Request) *web.Response {
		t, errResp := Split(req, 3, 3)
		if errResp != nil {
			return errResp
		}
		if !isHash(t.Account) {
			return web.Plain(http.StatusBadRequest, "Invalid hash %q: must be 32 hexadecimal digits", t.Account)
		}
		priority := ballast.Upload
		if ballast.Enabled(b.Host.FS) && !replicatorrpc.HasFile(req) {
			// A row that only one replica has keeps its container from being deleted, but listings need not show it.
			priority = ballast.Metadata
		}
		if errResp := b.checkSpaceFor(t.Device, priority, replicatorrpc.FileSize(req)); errResp != nil {
			return errResp
		}
		if replicatorrpc.HasFile(req) {
			req.Body = &spaceCheckReader{from: req.Body, full: func() bool { return b.checkSpaceFor(t.Device, ballast.Upload, 0) != nil }}
		}
		resp, err := run(ctx, t.Device, t.Partition, t.Account, req)
		if err != nil {
			resp = b.Fail(req, err)
			// Without this header, the caller takes a 400 or 500 for the response of a server that does not know the call.
			resp.Header.Set(replicatorrpc.AcceptHeader, "yes")
		}
		return resp
	}
}

// spaceCheckInterval is the number of received bytes between checks of the device's free
// space.
const spaceCheckInterval = 16 << 20

// spaceCheckReader is a request body that fails once its device is full. A check in advance is
// not enough: the length may be undeclared, and other uploads run concurrently.
type spaceCheckReader struct {
	from      io.Reader
	full      func() bool
	unchecked int64 // bytes read since the last check
}

// Read implements io.Reader.
func (s *spaceCheckReader) Read(p []byte) (int, error) {
	n, err := s.from.Read(p)
	if s.unchecked += int64(n); s.unchecked >= spaceCheckInterval {
		s.unchecked = 0
		if s.full() {
			return n, swift.E("server.REPLICATE", "", swift.NoDevice, host.ErrNoSpace)
		}
	}
	return n, err
}

func isHash(s string) bool {
	return len(s) == 32 && strings.Trim(s, "0123456789abcdef") == ""
}

// ReadBody reads the entire body of a request. The caller must call release when it is done
// with it.
func (b *Base) ReadBody(req *web.Request) (body []byte, release func(), errResp *web.Response) {
	body, release, err := b.bodies.Read(req)
	if err != nil {
		return nil, release, b.Fail(req, err)
	}
	return body, release, nil
}
