package check

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/impl/lib/ec"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/sim/model"
)

// DecodeFragments turns the records of erasure-coded fragments into records of the objects
// that they encode, so that all checks of replicas apply to them too. A fragment stands for
// the entire object if enough fragments of its write exist and it has the right index for its
// device. Leftover fragments of a superseded write are omitted.
func DecodeFragments(records []Record, policies *policy.Set, place Placement) []Record {
	writes := map[write][]*Record{}
	newest := map[ringKey]swift.Timestamp{}
	for i := range records {
		r := &records[i]
		at := ringKey{r.Ring(), r.Hash}
		if r.Timestamp.After(newest[at]) {
			newest[at] = r.Timestamp
		}
		if r.fragments != nil && r.Damage == "" {
			w := write{at, r.Timestamp}
			writes[w] = append(writes[w], r)
		}
	}
	gone := map[*Record]bool{}
	for w, of := range writes {
		c := ecLayout{policies.ByIndex(policyIndex(w.ring)).EC, place(w.ring, w.hash)}
		body, err := c.decode(of)
		for _, r := range of {
			switch {
			case errors.Is(err, errTooFew) && w.at.Before(newest[w.ringKey]):
				gone[r] = true
			case err != nil:
				r.Damage = err.Error()
			default:
				c.toObjectRecord(r, body)
			}
		}
	}
	out := make([]Record, 0, len(records))
	for i := range records {
		if r := &records[i]; !gone[r] {
			r.fragments = nil
			out = append(out, *r)
		}
	}
	return out
}

// write is one write of an object.
type write struct {
	ringKey
	at swift.Timestamp
}

// policyIndex returns the policy index in the name of an object ring.
func policyIndex(ring string) int {
	_, text, _ := strings.Cut(ring, "-")
	n, _ := strconv.Atoi(text) // 0 if the name has no index
	return n
}

// ecLayout is the erasure code of an object and its primary devices.
type ecLayout struct {
	*policy.EC
	primaries []model.Device
}

var errTooFew = errors.New("too few fragments are left")

func fragmentIndex(r *Record) int {
	n, err := strconv.Atoi(r.Metadata["X-Object-Sysmeta-Ec-Frag-Index"])
	if err != nil {
		return -1
	}
	return n
}

// decode reconstructs the object body from the fragments in records.
func (c ecLayout) decode(records []*Record) (body []byte, err error) {
	archives := map[int][]byte{}
	for _, r := range records {
		archives[fragmentIndex(r)] = r.fragments[0]
	}
	if len(archives) < c.Data {
		return nil, fmt.Errorf("%w: %d of %d", errTooFew, len(archives), c.Unique())
	}
	numbers := make([]int, 0, len(archives))
	for n := range archives {
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	for begin := int64(0); begin < int64(len(archives[numbers[0]])); begin += c.FragmentSize() {
		var segment [][]byte
		for _, n := range numbers {
			a := archives[n]
			if begin >= int64(len(a)) {
				return nil, fmt.Errorf("fragment %d ends at %d bytes, but other fragments are longer", n, len(a))
			}
			segment = append(segment, a[begin:min(begin+c.FragmentSize(), int64(len(a)))])
		}
		part, err := c.Code().Decode(nil, segment)
		if err != nil {
			return nil, fmt.Errorf("the segment at byte %d does not decode: %w", begin, err)
		}
		if err := c.verifyFragments(numbers, segment, part); err != nil {
			return nil, fmt.Errorf("the segment at byte %d: %w", begin, err)
		}
		body = append(body, part...)
	}
	return body, nil
}

// verifyFragments re-encodes a segment to check all its fragments, including those that were
// not needed to decode it: they may be needed later.
func (c ecLayout) verifyFragments(numbers []int, fragments [][]byte, segment []byte) error {
	right, err := c.Code().Encode(nil, segment)
	if err != nil {
		return err
	}
	for i, n := range numbers {
		if !bytes.Equal(fragments[i][ec.HeaderSize:], right[n][ec.HeaderSize:]) {
			return fmt.Errorf("fragment %d is inconsistent with the other fragments", n)
		}
	}
	return nil
}

// toObjectRecord turns the record of a fragment into that of its object.
func (c ecLayout) toObjectRecord(r *Record, body []byte) {
	sum := md5.Sum(body)
	r.Size, r.MD5 = int64(len(body)), hex.EncodeToString(sum[:])
	if r.ciphertext != nil {
		r.ciphertext = body
	}
	number, etag, size := fragmentIndex(r), r.Metadata["X-Object-Sysmeta-Ec-Etag"], r.Metadata["X-Object-Sysmeta-Ec-Content-Length"]
	at := slices.Index(c.primaries, r.Device)
	switch {
	case etag != r.MD5 || size != strconv.FormatInt(r.Size, 10):
		r.Damage = fmt.Sprintf("the fragment metadata describes an object of %s bytes with MD5 %s, but the fragments decode to %d bytes with MD5 %s", size, etag, r.Size, r.MD5)
	case at >= 0 && c.Index(at) != number:
		r.Damage = fmt.Sprintf("the fragment index is %d, expected %d", number, c.Index(at))
	}
	for name := range r.Metadata {
		if strings.HasPrefix(name, "X-Object-Sysmeta-Ec-") {
			delete(r.Metadata, name)
		}
	}
	r.Metadata["ETag"], r.Metadata["Content-Length"] = r.MD5, strconv.FormatInt(r.Size, 10)
}
