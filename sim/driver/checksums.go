package driver

import (
	"cmp"
	"strings"

	"apus/sim/reference"
)

// checksumHeader is followed by the name of an algorithm.
const checksumHeader = "X-Amz-Checksum-"

// readChecksum records the algorithm of the response's checksum, and verifies a complete body.
func (r *response) readChecksum() {
	for _, algorithm := range reference.Algorithms() {
		sum := r.header.Get(checksumHeader + algorithm)
		if sum == "" {
			continue
		}
		r.Fields[reference.Checksum] += algorithm
		if r.Body != nil && !r.Truncated && sum != reference.Sum(algorithm, r.text) {
			r.Status, r.Code = reference.Malformed, "ChecksumMismatch"
		}
	}
}

// withSum records the checksum in the header or the XML of the response to a write.
func (r *response) withSum() *response {
	for _, algorithm := range reference.Algorithms() {
		_, rest, _ := strings.Cut(r.text, "<Checksum"+algorithm)
		_, rest, _ = strings.Cut(rest, ">")
		inXML, _, _ := strings.Cut(rest, "<")
		if sum := cmp.Or(inXML, r.header.Get(checksumHeader+algorithm)); sum != "" {
			r.Fields[reference.Checksum], r.Fields[reference.Value] = algorithm, sum
		}
	}
	return r
}
