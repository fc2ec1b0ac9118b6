package payload

import (
	"encoding/base64"
	"io"
	"maps"
	"slices"
	"strings"

	"apus/impl/s3/s3err"
)

// Supported reports whether algorithm is the lower-case name of a checksum algorithm.
func Supported(algorithm string) bool { return algorithms[algorithm] != nil }

// AlgorithmNames lists the supported algorithms, for error messages.
func AlgorithmNames() string {
	return strings.ToUpper(strings.Join(slices.Sorted(maps.Keys(algorithms)), ", "))
}

// IsEmptyChecksum reports whether value is the checksum of no data.
func IsEmptyChecksum(algorithm, value string) bool {
	return Supported(algorithm) && value == base64.StdEncoding.EncodeToString(algorithms[algorithm]().Sum(nil))
}

// Unverified returns a Payload for data that has nothing to verify, such as the source of a copy.
func Unverified(data io.Reader, length int64) *Payload { return &Payload{in: data, left: length} }

// EnsureChecksum makes p compute a checksum with the algorithm, which Checksum returns at the end of the body. It does
// nothing if p has a checksum already, or if the algorithm is not supported. It must be called before Read.
func (p *Payload) EnsureChecksum(algorithm string) {
	if p.HasChecksum() || !Supported(algorithm) {
		return
	}
	p.sum.name, p.sumHash = checksumPrefix+algorithm, p.addHash(algorithms[algorithm]())
	finish := func() *s3err.Error {
		p.sum.value = base64.StdEncoding.EncodeToString(p.sumHash.Sum(nil))
		return nil
	}
	if p.left == 0 { // an empty body may never be read
		finish()
	}
	p.checks = append(p.checks, finish)
}
