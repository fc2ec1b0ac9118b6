package segments

import (
	"net/http"

	"apus/impl/client/info"
	"apus/impl/web"
)

// To Swift, a large object with a segment that the client may not read is broken: the response is 409, or ends at that segment.
// An S3 client would take either for a fault and try again. It gets 403, before the first byte.

// maxChecked bounds the segments that are authorized before the response begins.
const maxChecked = 10_000

// isS3 reports whether the client uses the S3 API.
func (f *Fetcher) isS3() bool { return f.req.Meta.S3Versioning }

func isDenial(resp *web.Response) bool {
	return resp.Status == http.StatusUnauthorized || resp.Status == http.StatusForbidden
}

// checkAccess returns an error if the client may not read one of the pieces. It leaves all other faults to the stream.
func (f *Fetcher) checkAccess(pieces Source) error {
	for range maxChecked {
		p, err := pieces.Next()
		switch {
		case f.denied: // a nested manifest
			return err
		case err != nil:
			return nil
		case p.Data == nil && f.isDenied(p.Name):
			f.denied = true
			return Conflict(p.Name, "the client may not read the segment")
		}
	}
	return nil
}

// isDenied reports whether the proxy would refuse the request for a segment, without sending it.
func (f *Fetcher) isDenied(name string) bool {
	req := f.request(name)
	if on := req.Target(); on.Part && on.SameKey(f.req.Target()) { // the parts of an object are its data
		return false
	}
	denial := req.Denial(f.ctx)
	if denial == nil {
		return false
	}
	denial.Discard()
	_, path, _ := req.Swift()
	container := info.Container(f.ctx, f.next, req, path.Account, path.Container)
	if container.Status >= http.StatusInternalServerError {
		return false
	}
	req.ACL = container.ReadACL
	if denial = req.Denial(f.ctx); denial == nil {
		return false
	}
	denial.Discard()
	return isDenial(denial)
}
