package s3api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// uploadChecksumSysmeta holds the checksum algorithm and type of an upload in progress, as
// "algorithm type".
const uploadChecksumSysmeta = objectSysmeta + "Checksum-Of-Upload"

// setUploadChecksum validates the checksum algorithm and type that CreateMultipartUpload requests, and adds them to r, the
// PUT of the upload's marker.
func (h *multipartHandler) setUploadChecksum(r *web.Request) error {
	algorithm, err := h.sums.requestedAlgorithm()
	if err != nil {
		return err
	}
	requested := h.call.header.Get(checksumTypeHeader)
	if algorithm == "" {
		if requested != "" {
			return s3err.InvalidRequest.WithMessage("The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.")
		}
		return nil
	}
	kind, ok := payload.KindOf(algorithm, requested)
	if !ok {
		return s3err.InvalidRequest.WithMessage("The %s checksum type cannot be used with the %s checksum algorithm.", requested, algorithm)
	}
	r.Header.Set(uploadChecksumSysmeta, algorithm+" "+kind)
	return nil
}

// echoUploadChecksum repeats the algorithm and type that the marker's PUT r stores in the response to
// CreateMultipartUpload.
func echoUploadChecksum(r *web.Request, resp *web.Response) {
	if algorithm, kind, ok := strings.Cut(r.Header.Get(uploadChecksumSysmeta), " "); ok {
		resp.Header.Set(checksumAlgorithmHeader, strings.ToUpper(algorithm))
		resp.Header.Set(checksumTypeHeader, kind)
	}
}

// partAlgorithm returns the algorithm with which to compute the checksum of a part that arrives without one, or "". For
// UploadPartCopy, ofSource is the algorithm of the source's checksum.
//
// With encryption, only an algorithm that the client has requested for the upload is used. The checksums of the parts
// yield the checksum of the whole object, which the upload's record would hold unencrypted.
func (s *checksummer) partAlgorithm(u *upload, ofSource string) string {
	algorithm, _, _ := strings.Cut(u.header.Get(uploadChecksumSysmeta), " ")
	if s.call.encrypts {
		return algorithm
	}
	return cmp.Or(algorithm, s.defaultAlgorithm(), ofSource)
}

// uploadChecksum is the checksum algorithm and type of an upload in a listing.
type uploadChecksum struct {
	Algorithm string `xml:"ChecksumAlgorithm,omitempty"`
	Type      string `xml:"ChecksumType,omitempty"`
}

// parseUploadChecksum parses the value of uploadChecksumSysmeta.
func parseUploadChecksum(text string) uploadChecksum {
	algorithm, kind, _ := strings.Cut(text, " ")
	return uploadChecksum{strings.ToUpper(algorithm), kind}
}

// addPartChecksums adds their checksums to listed parts. A part that has been deleted since it was
// listed gets none.
func (s *checksummer) addPartChecksums(rows []partRow, algorithm string) error {
	if algorithm == "" {
		return nil
	}
	head := func(row partRow) partResult {
		return s.headPart(manifestPart{Path: row.path, Etag: row.ETag}, algorithm)
	}
	for batch := range slices.Chunk(rows, headConcurrency) {
		for i, part := range heartbeat.Each(batch, head) {
			if part.err != nil && !hasErrorCode(part.err, s3err.InvalidPart) {
				return part.err
			}
			batch[i].Sum = partChecksumElements(algorithm, part.Sum)
		}
	}
	return nil
}

// expectedObject is the checksum and size that CompleteMultipartUpload declares for the
// object. They do not describe the request body.
type expectedObject struct{ sum, kind, size string }

// takeExpectedObject parses the headers of CompleteMultipartUpload that describe the whole object. It removes the
// x-amz-checksum-<algorithm> header from h, because that would otherwise be verified against the request body.
func takeExpectedObject(h http.Header) (p expectedObject, err error) {
	for name := range h {
		algorithm, ok := strings.CutPrefix(name, checksumHeaderPrefix)
		if !ok || name == checksumAlgorithmHeader || name == checksumTypeHeader {
			continue
		}
		if p.sum != "" {
			return p, s3err.InvalidRequest.WithMessage("Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.")
		}
		p.sum = strings.ToLower(algorithm) + "=" + h.Get(name)
		h.Del(name)
	}
	p.kind, p.size = h.Get(checksumTypeHeader), h.Get("X-Amz-Mp-Object-Size")
	return p, nil
}

// completedChecksum returns the checksum of the completed object as "algorithm=value", and the object's size. Both are
// zero if the object gets no checksum. It verifies the values that the client declares for the object and its parts, for
// which it may send a HEAD for each part.
func (h *completeHandler) completedChecksum(u *upload, pieces []manifestPart) (sum string, size int64, err error) {
	algorithm, kind, _ := strings.Cut(u.header.Get(uploadChecksumSysmeta), " ")
	want, value, _ := payload.SplitSum(h.expected.sum)
	// If the upload was created without an algorithm, use that of the declared checksum, or else the parts' default.
	if algorithm == "" && h.expected.sum != "" {
		kind, _ = payload.KindOf(want, h.expected.kind)
		if h.expected.kind == "" && kind == payload.Composite && !strings.Contains(value, "-") {
			want = "" // apparently a checksum of the body, which Amazon ignores too
		}
		algorithm = want
	}
	if algorithm == "" && h.expected.kind == "" {
		algorithm, kind = h.sums.partAlgorithm(u, ""), payload.FullObject
	}
	listsChecksums := slices.ContainsFunc(pieces, func(p manifestPart) bool { return p.claimedChecksums() != nil })
	if algorithm == "" && h.expected.size == "" && !listsChecksums {
		return "", 0, nil
	}
	parts, err := h.sums.headParts(pieces, algorithm)
	if err != nil {
		return "", 0, err
	}
	for _, p := range parts {
		size += p.Size
	}
	if v := h.expected.size; v != "" && v != strconv.FormatInt(size, 10) {
		return "", 0, s3err.InvalidRequest.WithMessage("The provided 'x-amz-mp-object-size' header value %s does not match what was computed: %d", v, size)
	}
	if algorithm != "" {
		sum = payload.Combine(algorithm, kind, parts)
	}
	switch {
	case h.expected.kind != "" && h.expected.kind != kind:
		return "", 0, s3err.InvalidRequest.WithMessage("The upload was created using the %s checksum mode. The complete request must use the same checksum mode.", kind)
	case want != "" && (want != algorithm || value != sum && value+"-"+strconv.Itoa(len(parts)) != sum): // minio-go omits the count
		return "", 0, s3err.BadDigest.WithMessage("The %s you specified did not match the calculated checksum.", strings.ToUpper(want))
	case sum == "":
		return "", 0, nil
	}
	return algorithm + "=" + sum, size, nil
}
