package s3api

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// hostBucket returns the bucket in a Host of the form bucket.domain, or "" for any other host.
func (s *settings) hostBucket(host string) string {
	host, _, _ = strings.CutLast(host, ":")
	isHost := func(d string) bool { return strings.EqualFold(d[1:], host) }
	if slices.ContainsFunc(s.domains, isHost) { // one domain may be below another
		return ""
	}
	for _, d := range s.domains {
		if n := len(host) - len(d); n >= 0 && strings.EqualFold(host[n:], d) {
			return host[:n]
		}
	}
	return ""
}

// target splits the path of a request into bucket and key. Both may be empty.
func (s *settings) target(req *web.Request, bucketInHost string) (bucket, key string, err error) {
	if _, err := url.PathUnescape(req.RawPath); err != nil || !validName(req.Path) {
		return "", "", s3err.InvalidURI.New("URI", req.RawPath)
	}
	path := strings.TrimPrefix(req.Path, "/")
	if bucketInHost != "" {
		bucket, key = bucketInHost, path
	} else {
		bucket, key, _ = strings.Cut(path, "/")
	}
	if bucket == "" && key != "" {
		return "", "", s3err.InvalidURI.New("URI", req.RawPath)
	}
	if bucket != "" && !validBucket(bucket, s.compliantNames) {
		return "", "", s3err.InvalidBucketName.New("BucketName", bucket)
	}
	return bucket, key, nil
}

// validBucket reports whether name is a valid bucket name. Compliant names must be usable in a
// domain name; the legacy rules also allow longer names, capitals and underscores.
func validBucket(name string, compliant bool) bool {
	longest := 255
	if compliant {
		longest = 63
	}
	if len(name) < 3 || len(name) > longest || !alphanumeric(rune(name[0])) || strings.HasSuffix(name, ".") {
		return false
	}
	if a, err := netip.ParseAddr(name); err == nil && a.Is4() {
		return false
	}
	if compliant && (!alphanumeric(rune(name[len(name)-1])) || strings.Contains(name, "..") ||
		strings.Contains(name, ".-") || strings.Contains(name, "-.")) {
		return false
	}
	return !strings.ContainsFunc(name, func(r rune) bool {
		upper := r >= 'A' && r <= 'Z' || r == '_'
		return !alphanumeric(r) && r != '-' && r != '.' && !upper || compliant && upper
	})
}

// alphanumeric reports whether r is an ASCII letter or digit. It accepts capitals; validBucket
// checks for those separately.
func alphanumeric(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r >= 'A' && r <= 'Z'
}

// checkNewBucketName rejects names under which other filters would intercept the bucket's
// browser uploads, which have no signature in a header or the query. Existing buckets with
// such names work for signed requests.
func (h *bucketHandler) checkNewBucketName() error {
	c := h.call
	if c.bucket == "healthcheck" || c.client.ValidVersion(c.bucket) {
		return s3err.InvalidBucketName.New("BucketName", c.bucket).WithMessage("The specified bucket name is reserved for another route of this server.")
	}
	return nil
}
