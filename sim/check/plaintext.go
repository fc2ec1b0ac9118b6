package check

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"apus/sim/model"
)

// Plaintext inspects everything that is written to the disks of a cluster that encrypts, whether
// or not it is ever synced. The zero value is ready for concurrent use.
type Plaintext struct {
	mu struct {
		sync.Mutex
		found map[string]string // the first file, by kind of violation
		// words holds the first file of each hexadecimal word that may be an MD5 or a metadata value.
		words map[string]string
		// linked holds the ETags of symlink targets, which Swift's format does not encrypt.
		linked map[string]bool
	}
}

const (
	valueDigits = 16 // of a model.ValueID
	md5Digits   = 32
	// labelReach is how far before a word its header name may begin. Long metadata is split over
	// several attributes, so the name of a word near the start of a write may be missing.
	labelReach = 64
	// minUniqueSize is the size below which a body may equal the ciphertext of another by chance.
	minUniqueSize = 8
)

// Written inspects the bytes of one write to a file or to one of its extended attributes.
func (p *Plaintext) Written(file string, data []byte) {
	if strings.HasSuffix(file, ".pending") {
		var decoded []byte
		for record := range bytes.SplitSeq(data, []byte(":")) {
			decoded, _ = base64.StdEncoding.AppendDecode(decoded, record) // a torn record is decoded as far as it goes
		}
		data = decoded
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.found == nil {
		p.mu.found, p.mu.words, p.mu.linked = map[string]string{}, map[string]string{}, map[string]bool{}
	}
	if hasContent(data) {
		keepFirst(p.mu.found, "body", file)
	}
	if bytes.Contains(data, []byte("X-Object-Meta-")) {
		keepFirst(p.mu.found, "metadata", file)
	}
	for i := 0; i < len(data); i += valueDigits {
		from, to := i, i
		for to < len(data) && isHex(data[to]) {
			to++
		}
		for to > i && from > 0 && isHex(data[from-1]) {
			from--
		}
		p.addWordLocked(file, data[max(from-labelReach, 0):from], data[from:to])
		i = max(i, to-valueDigits+1)
	}
}

// addWordLocked records a run of hexadecimal digits. Binary formats have no separators, so a
// few digits at either end may belong to the neighbouring fields.
func (p *Plaintext) addWordLocked(file string, before, run []byte) {
	size := valueDigits
	if len(run) >= md5Digits {
		size = md5Digits
	}
	for ; len(run) >= size; run = run[1:] {
		switch word := string(run[:size]); {
		case bytes.Contains(before, []byte("Symlink-Target-Etag")):
			p.mu.linked[word] = true
		case len(before) == labelReach:
			keepFirst(p.mu.words, word, file)
		}
	}
}

func keepFirst(m map[string]string, key, value string) {
	if _, ok := m[key]; !ok {
		m[key] = value
	}
}

func isHex(c byte) bool { return c-'0' < 10 || c-'a' < 6 }

// hasContent reports whether data has a piece of a model.Content. Its ID repeats every 16 bytes.
func hasContent(data []byte) bool {
	for i := 0; i+20 <= len(data); i += 4 {
		if word := binary.LittleEndian.Uint32(data[i:]); word != 0 && word == binary.LittleEndian.Uint32(data[i+16:]) {
			if _, _, ok := model.Recognize(data[max(i-4, 0):]); ok {
				return true
			}
		}
	}
	return false
}

// Violations reports each kind of plaintext of the history that was written: "body", "metadata"
// and "etag".
func (p *Plaintext) Violations(h *model.History) (out []Violation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	found := map[string]string{}
	maps.Copy(found, p.mu.found)
	for _, o := range h.Ops {
		v := h.Values[o.Req.Value]
		if file, ok := p.mu.words[o.Req.Value.String()]; ok && o.Kind == model.ObjectPost {
			keepFirst(found, "metadata", fmt.Sprintf("%s (from %s)", file, o))
		}
		if file, ok := p.mu.words[v.ETag]; ok && o.Kind == model.ObjectPut && v.Size >= minUniqueSize && !p.mu.linked[v.ETag] {
			keepFirst(found, "etag", fmt.Sprintf("%s (%s, from %s)", file, v.ETag, o))
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(found)) {
		out = append(out, Violation{Property: "plaintext", Kind: kind, Text: "an object's " + kind + " was written unencrypted to " + found[kind]})
	}
	return out
}
