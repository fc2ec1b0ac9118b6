package slo

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/lib/pyjson"
	"apus/impl/swift"
)

func md5Hex(b []byte) string {
	sum := md5.Sum(b)
	return hex.EncodeToString(sum[:])
}

// segment is one element of a manifest: inline data, or the byte range [from, to) of an object
// of size bytes.
type segment struct {
	name     string // "/container/object"; empty for inline data
	hash     string // ETag of the object
	size     int64
	from, to int64
	ranged   bool // only a range of the object is used
	nested   bool // the object is itself a large object
	data     []byte
}

// length returns the number of bytes that the segment contributes.
func (s *segment) length() int64 { return s.to - s.from }

// fingerprint returns the segment's input to the large object's ETag.
func (s *segment) fingerprint() string {
	switch {
	case s.data != nil:
		return md5Hex(s.data)
	case s.ranged:
		return s.hash + ":" + s.rangeText() + ";"
	}
	return s.hash
}

func (s *segment) rangeText() string { return fmt.Sprintf("%d-%d", s.from, s.to-1) }

// maxTotalSize is the size of the largest object whose manifest can be read.
const maxTotalSize int64 = math.MaxInt64 - 1

// overflows reports whether the segments add up to more than maxTotalSize, as nested large
// objects can.
func overflows(segments []segment) bool {
	var total int64
	for i := range segments {
		if segments[i].length() > maxTotalSize-total {
			return true
		}
		total += segments[i].length()
	}
	return false
}

// sizeAndETag returns the size and the ETag of a large object.
func sizeAndETag(segments []segment) (size int64, etag string) {
	sum := md5.New()
	for i := range segments {
		size += segments[i].length()
		_, _ = sum.Write([]byte(segments[i].fingerprint()))
	}
	return size, hex.EncodeToString(sum.Sum(nil))
}

// storedSegment is the JSON form of a segment that refers to an object.
type storedSegment struct {
	Name         string    `json:"name"`
	Bytes        looseInt  `json:"bytes"`
	Hash         string    `json:"hash"`
	ContentType  string    `json:"content_type"`
	LastModified string    `json:"last_modified"`
	Range        string    `json:"range,omitempty"`
	SubSLO       looseBool `json:"sub_slo,omitempty"`
}

// storedData is the JSON form of inline data. The bytes appear as base64.
type storedData struct {
	Data []byte `json:"data"`
}

// looseInt and looseBool also accept the strings that old versions of Swift stored.
type (
	looseInt  int64
	looseBool bool
)

func (i *looseInt) UnmarshalJSON(b []byte) error {
	n, err := strconv.ParseInt(string(bytes.Trim(b, `"`)), 10, 64)
	*i = looseInt(n)
	return err
}

func (t *looseBool) UnmarshalJSON(b []byte) error {
	*t = looseBool(config.Truth(string(bytes.Trim(b, `"`))))
	return nil
}

var errManifest = errors.New("stored manifest is corrupt")

// decodeManifest reads a stored manifest.
func decodeManifest(text []byte) ([]segment, error) {
	var items []struct {
		storedSegment
		Data *[]byte `json:"data"`
	}
	if err := json.Unmarshal(text, &items); err != nil {
		return nil, fmt.Errorf("%w: %w", errManifest, err)
	}
	segments := make([]segment, len(items))
	for i := range items {
		s := &segments[i]
		if items[i].Data != nil {
			s.data = append([]byte{}, *items[i].Data...)
			s.size, s.to = int64(len(s.data)), int64(len(s.data))
		} else if err := s.fromStored(&items[i].storedSegment); err != nil {
			return nil, fmt.Errorf("%w: segment %d: %w", errManifest, i, err)
		}
	}
	if overflows(segments) {
		return nil, fmt.Errorf("%w: total size overflows", errManifest)
	}
	return segments, nil
}

func (s *segment) fromStored(in *storedSegment) error {
	*s = segment{name: "/" + strings.TrimLeft(in.Name, "/"), hash: in.Hash, size: int64(in.Bytes), nested: bool(in.SubSLO)}
	if !strings.Contains(s.name[1:], "/") {
		return fmt.Errorf("%q is not an object path", in.Name)
	}
	if s.nested {
		// Old versions stored the manifest's own size, and the large object's
		// in the content type.
		_, text := swift.SplitSwiftBytes(in.ContentType)
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			s.size = n
		}
	}
	if s.size < 0 {
		return fmt.Errorf("invalid size %d", s.size)
	}
	s.to = s.size
	if in.Range == "" {
		return nil
	}
	first, last, _ := strings.Cut(in.Range, "-")
	from, err1 := strconv.ParseInt(first, 10, 64)
	end, err2 := strconv.ParseInt(last, 10, 64)
	if err1 != nil || err2 != nil || from < 0 || end < from || end >= s.size {
		return fmt.Errorf("invalid range %q for a segment of %d bytes", in.Range, s.size)
	}
	s.from, s.to, s.ranged = from, end+1, true
	return nil
}

// rawManifest converts a stored manifest to the format that a PUT accepts, with keys in
// alphabetical order.
func rawManifest(stored []byte) ([]byte, error) {
	var items []map[string]any
	dec := json.NewDecoder(bytes.NewReader(stored))
	dec.UseNumber()
	if err := dec.Decode(&items); err != nil {
		return nil, fmt.Errorf("%w: %w", errManifest, err)
	}
	for _, item := range items {
		if _, inline := item["data"]; inline {
			continue
		}
		item["path"], item["size_bytes"], item["etag"] = item["name"], item["bytes"], item["hash"]
		for _, key := range [...]string{"name", "bytes", "hash", "content_type", "last_modified", "sub_slo"} {
			delete(item, key)
		}
	}
	if items == nil {
		items = []map[string]any{}
	}
	return encodeManifest(items), nil
}

// encodeManifest encodes JSON as OpenStack Swift does, in ASCII with a space after commas and
// colons, so that equal manifests have equal ETags and lengths.
func encodeManifest(v any) []byte {
	text, err := pyjson.Format{Spaces: true, KeepDEL: true}.Marshal(v)
	if err != nil {
		panic(err) // a manifest holds only strings, integers and decoded JSON
	}
	return text
}

// decodeBase64 decodes strict base64, except that it tolerates excess padding.
func decodeBase64(s string) ([]byte, bool) {
	digits := strings.TrimRight(s, "=")
	if strings.ContainsAny(s, "\r\n") || (len(s)-len(digits)) < (4-len(digits)%4)%4 {
		return nil, false
	}
	b, err := base64.RawStdEncoding.DecodeString(digits)
	return b, err == nil
}
