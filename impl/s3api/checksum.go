package s3api

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// A checksum is stored with the object as "algorithm=value size". A ranged copy
// through the Swift API or a Python proxy inherits all sysmeta; the size then reveals that the
// checksum belongs to different data. Earlier releases stored some trailing checksums as
// mutable metadata, which is still read.
const (
	checksumSysmeta = atrest.PlainChecksumHeader
	oldChecksumMeta = mutableMeta + "Checksum"

	checksumHeaderPrefix    = "X-Amz-Checksum-" // followed by the algorithm
	checksumAlgorithmHeader = "X-Amz-Checksum-Algorithm"
	checksumTypeHeader      = "X-Amz-Checksum-Type"
)

// storedChecksum returns the checksum stored for an object of this size as "algorithm=value", or "" if there is none. It
// ignores the checksum of a dynamic large object, which describes the manifest and not the data.
func storedChecksum(h http.Header, size int64) string {
	sum, of, _ := strings.Cut(cmp.Or(h.Get(oldChecksumMeta), h.Get(checksumSysmeta)), " ")
	if of != strconv.FormatInt(size, 10) || h.Get("X-Object-Manifest") != "" {
		return ""
	}
	return sum
}

// encodeChecksum returns the stored form of a checksum.
func encodeChecksum(sum string, size int64) string { return sum + " " + strconv.FormatInt(size, 10) }

// objectSize returns the full size of the object in resp, which may hold only a range.
func objectSize(resp *web.Response) int64 {
	_, total, partial := strings.Cut(resp.Header.Get("Content-Range"), "/")
	if n, err := strconv.ParseInt(total, 10, 64); partial && err == nil {
		return n
	}
	return resp.ContentLength
}

// checksummer stores the x-amz-checksum-* values of objects and parts, and reads them back.
type checksummer struct {
	call *call
}

// defaultAlgorithm returns the algorithm for an object whose writer names none, or "".
func (s *checksummer) defaultAlgorithm() string {
	if s.call.defaultChecksum {
		return "crc64nvme"
	}
	return ""
}

// checksumOf returns the checksum of body as "algorithm=value", or "" while it is unknown.
func checksumOf(body *payload.Payload) string {
	name, value := body.Checksum()
	if value == "" {
		return ""
	}
	return name[len(checksumHeaderPrefix):] + "=" + value
}

// setForWrite makes the PUT r store the checksum of the client's body. If the client sends none,
// it is computed with algorithm, unless that is "".
func (s *checksummer) setForWrite(r *web.Request, algorithm string) {
	s.call.body.EnsureChecksum(algorithm)
	storeChecksum(r, s.call.body)
}

// storeChecksum makes the PUT r store the checksum of body. It uses a footer if the checksum or
// the size is known only after the body.
func storeChecksum(r *web.Request, body *payload.Payload) {
	switch sum := checksumOf(body); {
	case sum != "" && r.ContentLength >= 0:
		r.Header.Set(checksumSysmeta, encodeChecksum(sum, r.ContentLength))
	case body.HasChecksum():
		r.Footers = func(footers http.Header) error {
			footers.Set(checksumSysmeta, encodeChecksum(checksumOf(body), body.Size()))
			return nil
		}
	}
}

// requestedAlgorithm returns x-amz-checksum-algorithm in lower case, or "".
func (s *checksummer) requestedAlgorithm() (string, error) {
	v := s.call.header.Get(checksumAlgorithmHeader)
	if v != "" && !payload.Supported(strings.ToLower(v)) {
		return "", s3err.InvalidRequest.WithMessage("The checksum algorithm %s is not supported. Use one of %s.", v, payload.AlgorithmNames())
	}
	return strings.ToLower(v), nil
}

// objectAlgorithm returns the algorithm for an object that is uploaded in one piece without a checksum, or "".
func (s *checksummer) objectAlgorithm() (string, error) {
	algorithm, err := s.requestedAlgorithm()
	return cmp.Or(algorithm, s.defaultAlgorithm()), err
}

// checksumAlgorithm returns the algorithm of the source's checksum, or "".
func (o *sourceObject) checksumAlgorithm() string {
	algorithm, _, _ := payload.SplitSum(storedChecksum(o.header, o.size))
	return algorithm
}

// inheritChecksum gives r, a copy of size bytes, the checksum of its source if that has the
// algorithm and describes the same data. It returns that checksum, or "". The copy of a multipart
// object is a plain object, so it cannot inherit a composite checksum.
func (o *sourceObject) inheritChecksum(r *web.Request, algorithm string, size int64) string {
	r.Header.Set(checksumSysmeta, "")
	r.Header.Set(oldChecksumMeta, "")
	sum := storedChecksum(o.header, o.size)
	if have, _, kind := payload.SplitSum(sum); sum == "" || have != algorithm || kind == payload.Composite || size != o.size {
		return ""
	}
	r.Header.Set(checksumSysmeta, encodeChecksum(sum, size))
	return sum
}

// addToResponse adds the checksum to a response if the client requests it and reads the entire
// object or one part.
func (s *checksummer) addToResponse(resp *web.Response) error {
	sum := storedChecksum(resp.Header, objectSize(resp))
	algorithm, value, kind := payload.SplitSum(sum)
	part, _ := strconv.Atoi(s.call.query.Get("partNumber"))
	switch {
	case sum == "" || !strings.EqualFold(s.call.header.Get("X-Amz-Checksum-Mode"), "ENABLED"):
		return nil
	case part > 0 && config.Truth(resp.Header.Get(largeObject)):
		path := swift.Unquote(resp.Header.Get(swift.BackendSloPartPath))
		if path == "" { // a 304, or inline data
			return nil
		}
		parts, err := s.headParts([]manifestPart{{Path: path, Etag: resp.Header.Get(swift.BackendSloPartEtag)}}, algorithm)
		if err != nil || parts[0].Sum == "" {
			return err
		}
		value = parts[0].Sum
	case part == 0 && resp.Status != http.StatusOK:
		return nil
	}
	resp.Header.Set(checksumHeaderPrefix+algorithm, value)
	resp.Header.Set(checksumTypeHeader, kind)
	return nil
}

// checksumElement is a checksum in an XML document. The element name identifies the algorithm.
type checksumElement struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

func checksumElementName(algorithm string) string { return "Checksum" + strings.ToUpper(algorithm) }

// checksumElements returns the elements for the checksum's value and type, or nil if sum is
// empty.
func checksumElements(sum string) []checksumElement {
	if sum == "" {
		return nil
	}
	algorithm, value, kind := payload.SplitSum(sum)
	return []checksumElement{
		{xml.Name{Space: namespace, Local: checksumElementName(algorithm)}, value}, {xml.Name{Space: namespace, Local: "ChecksumType"}, kind},
	}
}

// partChecksumElements is like checksumElements for a part, whose checksum has no type.
func partChecksumElements(algorithm, value string) []checksumElement {
	if value == "" {
		return nil
	}
	return checksumElements(algorithm + "=" + value)[:1]
}

// headConcurrency is the number of parts that headParts requests at once.
const headConcurrency = 8

// partResult is a part's size and checksum, or the error from validating it.
type partResult struct {
	payload.Part
	err error
}

// headParts fetches the sizes and checksums of parts.
func (s *checksummer) headParts(pieces []manifestPart, algorithm string) ([]payload.Part, error) {
	parts := make([]payload.Part, 0, len(pieces))
	for len(pieces) > 0 {
		batch := pieces[:min(len(pieces), headConcurrency)]
		pieces = pieces[len(batch):]
		for _, l := range heartbeat.Each(batch, func(p manifestPart) partResult { return s.headPart(p, algorithm) }) {
			if l.err != nil {
				return nil, l.err
			}
			parts = append(parts, l.Part)
		}
	}
	return parts, nil
}

// headPart returns the size of a part, and its checksum if that has the given algorithm. The result has InvalidPart if
// the part is missing, or if the client has listed a checksum that differs from the stored one.
func (s *checksummer) headPart(p manifestPart, algorithm string) partResult {
	container, name, _ := strings.Cut(strings.TrimPrefix(p.Path, "/"), "/")
	matches := func(resp *web.Response) bool { return web.BareETag(resp.Header.Get("Etag")) == web.BareETag(p.Etag) }
	resp, err := s.call.do(s.call.request(http.MethodHead, container, name))
	if err == nil && !matches(resp) { // this replica may have an earlier attempt
		resp.Discard()
		r := s.call.request(http.MethodHead, container, name)
		r.Header.Set("X-Newest", "true")
		resp, err = s.call.do(r)
	}
	if hasErrorCode(err, s3err.NoSuchKey) {
		return partResult{err: p.invalid()}
	}
	if err != nil {
		return partResult{err: err}
	}
	resp.Discard()
	l := partResult{Size: resp.ContentLength}
	have, value, _ := payload.SplitSum(storedChecksum(resp.Header, l.Size))
	if value == "" || !matches(resp) { // Python proxies store no checksums, and the slo filter compares the ETags
		return l
	}
	if have == algorithm {
		l.Sum = value
	}
	for _, claimed := range p.claimedChecksums() {
		if claimed.Name != checksumElementName(have) || strings.TrimSpace(claimed.Text) != value {
			return partResult{err: p.invalid()}
		}
	}
	return l
}
