package web

import "sync"

// s3Claim is the s3api filter's claim to a client's request.
type s3Claim struct {
	path   string // a filter that rewrites the path ends the claim
	decide func() bool
	once   sync.Once
	holds  bool
}

// ClaimForS3 declares that the path names an S3 bucket or key if decide returns true, in which case
// the caller must not pass the request on to the Swift API. decide may be slow: it is called at
// most once, and only if the path also looks like another route. Sub-requests inherit no claim.
func (r *Request) ClaimForS3(decide func() bool) {
	r.claim = &s3Claim{path: r.Path, decide: decide}
}

func (r *Request) claimed() bool {
	c := r.claim
	if c == nil || c.path != r.Path {
		return false
	}
	c.once.Do(func() { c.holds = c.decide() })
	return c.holds
}

// ForS3 reports whether the path names an S3 bucket or key. A filter that serves a route of its own
// asks this after the path has matched, and passes such a request on. Nothing is verified, so the
// result must never skip a restriction.
func (r *Request) ForS3() bool { return r.SignedForS3() || r.claimed() }
