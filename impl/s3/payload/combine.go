package payload

import (
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"
)

// Part is the checksum and size of a multipart upload part.
type Part struct {
	Sum  string // base64; "" if the client sent none
	Size int64
}

// Checksum types of multipart objects.
const (
	Composite  = "COMPOSITE"   // the checksum of the parts' checksums
	FullObject = "FULL_OBJECT" // the checksum of the entire data
)

// polynomials holds the CRC polynomials, with the highest power in the lowest bit.
var polynomials = map[string]uint64{
	"crc32": 0xedb88320, "crc32c": 0x82f63b78, "crc64nvme": 0x9a6c9329ac4bc9b5,
}

// KindOf returns the checksum type of a multipart upload, Composite or FullObject. requested is the type that the
// client has asked for, or "" for the algorithm's default. ok is false if the algorithm is unknown or does not support
// the type: only CRCs can be FullObject, and crc64nvme cannot be Composite.
func KindOf(algorithm, requested string) (kind string, ok bool) {
	_, crc := polynomials[algorithm]
	switch {
	case !Supported(algorithm):
		return "", false
	case requested == "" && algorithm == "crc64nvme":
		return FullObject, true
	case requested == "":
		return Composite, true
	case requested == FullObject:
		return requested, crc
	}
	return requested, requested == Composite && algorithm != "crc64nvme"
}

// Combine computes the checksum of a multipart object from those of its parts, or returns "" if a part has none. A
// Composite checksum is the hash of the parts' checksums, followed by their number, as in "<base64>-3". A FullObject
// checksum is the CRC of all the data, which can be computed from the CRCs and sizes of the parts.
func Combine(algorithm, kind string, parts []Part) string {
	sums := make([][]byte, 0, len(parts))
	for _, p := range parts {
		raw := checksum{name: checksumPrefix + algorithm, value: p.Sum}.raw()
		if raw == nil {
			return ""
		}
		sums = append(sums, raw)
	}
	if kind == Composite {
		h := algorithms[algorithm]()
		for _, s := range sums {
			_, _ = h.Write(s) // hash writes cannot fail
		}
		return base64.StdEncoding.EncodeToString(h.Sum(nil)) + "-" + strconv.Itoa(len(parts))
	}
	var crc uint64
	for i, s := range sums {
		crc = shift(polynomials[algorithm], crc, parts[i].Size) ^ decodeBigEndian(s)
	}
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], crc)
	return base64.StdEncoding.EncodeToString(b[8-algorithms[algorithm]().Size():])
}

func decodeBigEndian(b []byte) (n uint64) {
	for _, c := range b {
		n = n<<8 | uint64(c)
	}
	return n
}

// matrix is a linear map on the bits of a CRC; column i is the image of bit i.
type matrix [64]uint64

// times multiplies the matrix by the bit vector v, with XOR as the addition.
func (m *matrix) times(v uint64) (sum uint64) {
	for i := 0; v != 0; i, v = i+1, v>>1 {
		if v&1 != 0 {
			sum ^= m[i]
		}
	}
	return sum
}

// shift advances a CRC register over n zero bytes. It serves to join CRCs, as zlib's crc32_combine does: the CRC of A
// followed by B is shift(polynomial, crc(A), len(B)) ^ crc(B). It takes O(log n) steps, because it starts with the
// matrix for one zero bit and squares it repeatedly.
func shift(polynomial, crc uint64, n int64) uint64 {
	m := matrix{polynomial}
	for i := 1; i < len(m); i++ {
		m[i] = 1 << (i - 1)
	}
	for bits := n * 8; bits > 0; bits >>= 1 {
		if bits&1 != 0 {
			crc = m.times(crc)
		}
		var square matrix
		for i := range m {
			square[i] = m.times(m[i])
		}
		m = square
	}
	return crc
}

// SplitSum splits a stored checksum "algorithm=value". The value of a composite checksum ends
// in the number of parts.
func SplitSum(text string) (algorithm, value, kind string) {
	algorithm, value, _ = strings.Cut(text, "=")
	if strings.Contains(value, "-") {
		return algorithm, value, Composite
	}
	return algorithm, value, FullObject
}
