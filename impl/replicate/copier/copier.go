// Package copier copies one version of an object between apus and any S3 store, with its metadata, tags, lock and ETag. It holds no
// more of it in memory than a connection's buffer.
//
// An ETag is also the check of a copy. That of a plain object is sent as Content-MD5. That of a multipart object follows from the
// parts, which keep their sizes. Any other is stored as it is, and the copy then has only the protection of the connections.
package copier

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/client/s3"
	"apus/impl/s3/imports"
)

const (
	// maxPut and minPart are Amazon's limits.
	maxPut  = 5 << 30
	minPart = 5 << 20
	// An object whose parts are unknown is copied in at most maxRanges parts of at least minRange bytes.
	minRange  = 64 << 20
	maxRanges = 1000
	// abortTimeout limits the cleanup after a failure.
	abortTimeout = 5 * time.Second
	// LockMargin is how long a retention must still last to be copied. A store refuses one that has ended on its way.
	LockMargin = time.Minute
)

var (
	plainETag     = regexp.MustCompile(`^[0-9a-f]{32}$`)
	multipartETag = regexp.MustCompile(`^[0-9a-f]{32}-[0-9]+$`)
)

// ErrChanged means that the source no longer has the version as it was listed.
var ErrChanged = errors.New("the source does not have a version as it lists it")

// ErrMismatch means that the source has sent other bytes than its ETag describes.
var ErrMismatch = errors.New("the content does not match its ETag, and may be damaged at the source")

// Job is the copy of one version.
type Job struct {
	From, To *s3.Bucket
	Version  s3.Version
	// Header is added to the request that creates the object.
	Header http.Header
	// Metadata is added to that of the object.
	Metadata http.Header
	// Foreign reports that the destination cannot be given an ETag.
	Foreign bool
	// Unchecked copies a version whose content contradicts its ETag, for a store whose ETags only look like checksums.
	Unchecked bool
	// Progress is called with the number of bytes after each read.
	Progress func(int)
}

// Copy copies a version, which must not be a delete marker. It keeps the source's layout, one PUT or the same parts, so
// that the destination computes the same ETag. Where that is impossible, it uploads ranges of its own choice. verified
// reports that the ETag has confirmed the content. After an error, the destination may or may not have the version.
func (j Job) Copy(ctx context.Context) (verified bool, err error) {
	switch v := j.Version; {
	case multipartETag.MatchString(v.ETag):
		verified, err = j.inParts(ctx, j.partsOfSource, true)
	case v.Size <= maxPut && (plainETag.MatchString(v.ETag) || !imports.IsETag(v.ETag)):
		verified, err = j.whole(ctx)
	default:
		err = errNeedsRanges
	}
	if errors.Is(err, errNeedsRanges) || errors.Is(err, ErrMismatch) && j.Unchecked {
		verified, err = j.inParts(ctx, j.ranges, false)
	}
	return verified, err
}

// errNeedsRanges means that the destination cannot arrive at the source's ETag by itself.
var errNeedsRanges = errors.New("the ETag does not follow from the content")

// AreChecksums reports whether the ETags of objects depend only on their content.
func AreChecksums(objects ...*s3.Object) bool {
	return !slices.ContainsFunc(objects, func(o *s3.Object) bool { return o.KMS || !plainETag.MatchString(o.ETag) })
}

// IsGone reports whether the read of a version has failed because that is deleted, or replaced by a null delete marker.
func IsGone(err error) bool {
	return s3.Status(err) == http.StatusNotFound && !s3.HasCode(err, "NoSuchBucket") || s3.Status(err) == http.StatusMethodNotAllowed
}

// open starts a GET of the version, or of one of its parts or ranges. It returns ErrChanged if the source no longer has
// the version with the expected ETag. Reads from the body are reported to j.Progress.
func (j Job) open(ctx context.Context, p s3.Piece) (*s3.Object, io.ReadCloser, error) {
	o, body, err := j.From.Get(ctx, j.Version, p)
	switch status := s3.Status(err); {
	case status == http.StatusPreconditionFailed, IsGone(err):
		return nil, nil, ErrChanged
	case err != nil:
		return nil, nil, err
	case o.ETag != j.Version.ETag && p.Part == 0: // the store has ignored the condition
		body.Close()
		return nil, nil, ErrChanged
	}
	return o, counted{body, j.Progress}, nil
}

// header returns the request header that gives the copy the metadata, tags and lock of o, and j.Metadata. It reads the
// tags from the source, and omits a retention that ends within LockMargin.
func (j Job) header(ctx context.Context, o *s3.Object) (h http.Header, err error) {
	var tags url.Values
	if o.HasTags {
		if tags, err = j.From.Tags(ctx, j.Version); IsGone(err) {
			return nil, ErrChanged
		}
	}
	h = o.WriteHeader(s3.Lock{Retention: o.Lock.At(j.To.Clock.Now().Add(LockMargin)), Hold: o.Lock.Hold}, tags)
	maps.Copy(h, j.Metadata)
	return h, err
}

// whole copies the version with a single PUT. If the ETag is an MD5, it is sent as Content-MD5, so that the destination
// verifies the content. The ETag of an object that is encrypted with KMS only looks like an MD5, which gives
// errNeedsRanges.
func (j Job) whole(ctx context.Context) (verified bool, err error) {
	o, body, err := j.open(ctx, s3.Piece{})
	if err != nil {
		return false, err
	}
	defer body.Close() // only read from
	if verified = plainETag.MatchString(o.ETag); verified && o.KMS {
		return false, errNeedsRanges
	} else if o.Size >= 0 && o.Size != j.Version.Size {
		return false, ErrChanged
	}
	h, err := j.header(ctx, o)
	if err != nil {
		return false, err
	}
	if maps.Copy(h, j.Header); verified {
		sum, _ := hex.DecodeString(o.ETag) // it has matched
		h.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum))
	}
	if err = j.To.Put(ctx, o.Key, h, body, j.Version.Size); s3.HasCode(err, "BadDigest") {
		return false, ErrMismatch
	}
	return verified, err
}

// opener opens the part with a number, which begins at an offset.
type opener func(ctx context.Context, number int, offset int64) (*s3.Object, io.ReadCloser, error)

// partsOfSource is the opener that reads the source's own parts by number, so that the copy gets the same multipart ETag.
// It returns errNeedsRanges if the source cannot serve parts, or if the size of a part is outside S3's limits.
func (j Job) partsOfSource(ctx context.Context, number int, offset int64) (*s3.Object, io.ReadCloser, error) {
	o, body, err := j.open(ctx, s3.Piece{Part: number})
	if status := s3.Status(err); status == http.StatusBadRequest || status == http.StatusRequestedRangeNotSatisfiable || status == http.StatusNotImplemented {
		return nil, nil, errNeedsRanges
	} else if err != nil {
		return nil, nil, err
	}
	isLast := offset+o.Size == j.Version.Size
	if fits := o.Size >= minPart && offset+o.Size < j.Version.Size; o.Size > maxPut || !isLast && !fits {
		body.Close()
		return nil, nil, errNeedsRanges
	}
	return o, body, nil
}

// ranges is the opener for a version whose own parts cannot be used. It reads byte ranges of minRange, or larger ones if
// there would be more than maxRanges.
func (j Job) ranges(ctx context.Context, _ int, offset int64) (*s3.Object, io.ReadCloser, error) {
	size := j.Version.Size
	length := min(max(minRange, size/maxRanges+1), size-offset)
	piece := s3.Piece{Offset: offset, Length: length}
	if length == size {
		piece = s3.Piece{}
	}
	o, body, err := j.open(ctx, piece)
	if err == nil && o.Size >= 0 && o.Size != length {
		body.Close()
		return nil, nil, fmt.Errorf("the source has sent %d bytes for a range of %d", o.Size, length)
	} else if err == nil {
		o.Size = length
	}
	return o, body, err
}

// inParts copies the version as a multipart upload, which it aborts after a failure. asSource reports that open returns
// the source's own parts, so that a different ETag indicates damaged content (ErrMismatch). If the ETag differs for
// another reason, a destination that is not Foreign is told to store the source's ETag.
func (j Job) inParts(ctx context.Context, open opener, asSource bool) (verified bool, err error) {
	t := &transfer{Job: j, open: open}
	defer func() {
		if err != nil && t.upload != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
			defer cancel()
			_ = t.upload.Abort(ctx) // otherwise the caller's next run does
		}
	}()
	for more := true; more; more = t.offset < j.Version.Size {
		if err := s3.Retry(ctx, func() error { return t.copyPart(ctx) }); err != nil {
			return false, err
		}
	}
	h := j.Header.Clone()
	verified = etagOfParts(t.upload.ETags) == j.Version.ETag
	sameParts := asSource && strings.HasSuffix(j.Version.ETag, fmt.Sprint("-", t.parts))
	if areChecksums := !t.hasKMS && !j.Unchecked && !t.upload.KMS; !verified && sameParts && areChecksums {
		return false, ErrMismatch
	} else if !verified && !j.Foreign && imports.IsETag(j.Version.ETag) {
		h.Set(imports.ETagHeader, j.Version.ETag)
	}
	return verified, t.upload.Complete(ctx, h)
}

// transfer is a copy in parts.
type transfer struct {
	Job
	open   opener
	upload *s3.Upload // nil until the first part has been opened
	parts  int
	offset int64
	hasKMS bool
}

// copyPart copies the next part. The first call also creates the upload, whose metadata comes from the source's response.
// After an error, it can be called again for the same part.
func (t *transfer) copyPart(ctx context.Context) error {
	o, body, err := t.open(ctx, t.parts+1, t.offset)
	if err != nil {
		return err
	}
	defer body.Close() // only read from
	if t.upload == nil {
		t.hasKMS = o.KMS
		h, err := t.header(ctx, o)
		if err != nil {
			return err
		} else if t.upload, err = t.To.CreateUpload(ctx, o.Key, h); err != nil {
			return err
		}
	}
	if err = t.upload.Add(ctx, body, o.Size); err == nil {
		t.parts, t.offset = t.parts+1, t.offset+o.Size
	}
	return err
}

// etagOfParts returns S3's ETag for a multipart object: the MD5 of the parts' MD5s, a hyphen, and the number of parts.
func etagOfParts(etags []string) string {
	sum := md5.New()
	for _, etag := range etags {
		raw, _ := hex.DecodeString(etag) // the result then matches nothing
		sum.Write(raw)
	}
	return fmt.Sprintf("%x-%d", sum.Sum(nil), len(etags))
}

type counted struct {
	io.ReadCloser
	progress func(int)
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.progress(n)
	return n, err
}
