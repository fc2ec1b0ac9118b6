package fanout

import (
	"fmt"
	"hash"
	"hash/crc32"
	"maps"
	"net/http"

	"apus/impl/lib/md5sum"
	"apus/impl/perturb"
	"apus/impl/swift"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksums computes swift.BackendObjChecksums for a replicated body. The methods of nil do nothing.
type checksums struct {
	md5      hash.Hash
	crc      uint32
	declared bool // the request has an ETag
}

// newChecksums returns nil if the nodes are to compute the MD5 of a body of this length.
func (f *Fanout) newChecksums(length int64) *checksums {
	if f.cfg.HashAbove <= 0 || length <= 0 {
		return nil
	}
	if large := length > f.cfg.HashAbove; large && perturb.PutHashedByNodes.Taken() || !large && !perturb.PutHashedByProxy.Taken() {
		return nil
	}
	return &checksums{md5: md5sum.New()}
}

// announce adds the header to the request for a node.
func (s *checksums) announce(h http.Header) {
	if s != nil {
		h.Set(swift.BackendObjChecksums, "yes")
		s.declared = h.Get("Etag") != ""
	}
}

// add appends p to the body. The CRC32C comes first, so that it also covers the time in which the MD5 is computed.
func (s *checksums) add(p []byte) {
	if s != nil {
		s.crc = crc32.Update(s.crc, castagnoli, p)
		_, _ = s.md5.Write(p) // hash writes cannot fail
	}
}

// footers returns the other footers with the checksums. The MD5 also becomes the expected ETag unless there is one,
// so that nodes which ignore the checksums verify the body too.
func (s *checksums) footers(others http.Header) http.Header {
	if s == nil {
		return others
	}
	etag := fmt.Sprintf("%x", s.md5.Sum(nil))
	h := http.Header{swift.BackendObjChecksums: {fmt.Sprintf("%s %08x", etag, s.crc)}}
	if maps.Copy(h, others); !s.declared && h.Get("Etag") == "" {
		h.Set("Etag", etag)
	}
	return h
}
