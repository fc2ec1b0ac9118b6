package interop

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"apus/impl/lib/ec"
)

// ecSizes returns the numbers of data and parity fragments to try. Each type uses those that
// it supports.
func ecSizes(name string) [][2]int {
	if !strings.HasPrefix(name, "flat_xor") {
		return [][2]int{{1, 1}, {2, 1}, {4, 2}, {10, 4}, {7, 5}, {5, 11}, {15, 9}, {20, 11}}
	}
	var all [][2]int
	for data := 3; data <= 20; data++ {
		all = append(all, [2]int{data, 3}, [2]int{data, 5}, [2]int{data, 6})
	}
	return all
}

// TestErasureCodes exchanges fragments with PyECLib: both implementations produce identical
// fragments, and each decodes and reconstructs from the other's.
func TestErasureCodes(t *testing.T) {
	skipIfShort(t)
	p := newECPeer(t)
	known, _ := p.must(ecQuery{Op: "types"})
	t.Logf("liberasurecode %s", known.Version)
	random := rand.New(rand.NewPCG(1, 2))
	for _, name := range ec.Types() {
		if !slices.Contains(known.Types, name) {
			t.Logf("%s: not in this PyECLib", name)
			continue
		}
		t.Run(name, func(t *testing.T) {
			p.t = t
			codes, segments := 0, 0
			for _, size := range ecSizes(name) {
				cfg := ec.Config{Type: name, Data: size[0], Parity: size[1], Checksum: codes%2 == 1}
				x := newECExchange(p, cfg)
				if x == nil {
					continue
				}
				codes++
				for _, n := range segmentSizes(x.code, random) {
					x.exchange(randomBytes(random, n), random)
					segments++
				}
			}
			if codes < 5 {
				t.Errorf("only %d codes", codes)
			}
			t.Logf("%d codes, %d segments", codes, segments)
		})
	}
}

func randomBytes(random *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// segmentSizes returns sizes around a step in the fragment length, and some random ones.
func segmentSizes(c *ec.Code, random *rand.Rand) []int {
	row := 1
	for first := c.FragmentSize(1); c.FragmentSize(int64(row+1)) == first; {
		row++
	}
	return []int{0, 1, row - 1, row, row + 1, 2 * row, random.IntN(10000), random.IntN(1 << 18), 1 << 20}
}

// ecExchange is one erasure code in both implementations.
type ecExchange struct {
	peer *ecPeer
	cfg  ec.Config
	code *ec.Code
}

// newECExchange returns nil if the code is not supported, on which both implementations must
// agree.
func newECExchange(p *ecPeer, cfg ec.Config) *ecExchange {
	p.t.Helper()
	c, err := ec.New(cfg)
	theirs, _ := p.try(newECQuery("new", cfg))
	if (err == nil) != (theirs.Error == "") {
		p.t.Fatalf("%s: apus returned %v, PyECLib returned %q", cfg, err, theirs.Error)
	}
	if err != nil {
		return nil
	}
	return &ecExchange{p, cfg, c}
}

func (x *ecExchange) exchange(segment []byte, random *rand.Rand) {
	t := x.peer.t
	t.Helper()
	what := fmt.Sprintf("%s, %d bytes", x.cfg, len(segment))
	_, theirs := x.peer.must(newECQuery("encode", x.cfg), segment)
	ours, err := x.code.Encode(nil, segment)
	if err != nil {
		t.Fatal(err)
	}
	for i := range theirs {
		if !bytes.Equal(ours[i], theirs[i]) {
			t.Fatalf("%s: fragment %d differs:\napus    %x\nPyECLib %x", what, i, ours[i][:min(len(ours[i]), 100)], theirs[i][:min(len(theirs[i]), 100)])
		}
	}
	some := survivors(x.cfg, theirs, random)
	got, err := x.code.Decode(nil, some)
	if err != nil || !bytes.Equal(got, segment) {
		t.Fatalf("%s: apus decodes PyECLib's fragments incorrectly: %v", what, err)
	}
	if _, back := x.peer.must(newECQuery("decode", x.cfg), some...); !bytes.Equal(back[0], segment) {
		t.Fatalf("%s: PyECLib decodes apus's fragments incorrectly", what)
	}
	x.rebuild(what, theirs, some)
	x.metadata(theirs[random.IntN(len(theirs))])
}

// metadata checks that both implementations parse a fragment header identically.
func (x *ecExchange) metadata(fragment []byte) {
	t := x.peer.t
	t.Helper()
	theirs, _ := x.peer.must(newECQuery("metadata", x.cfg), fragment)
	ours, err := ec.ParseHeader(fragment)
	if err != nil {
		t.Fatal(err)
	}
	got := ecMetadata{Index: ours.Index, Size: ours.Payload, Segment: ours.Segment, ChecksumType: "none", BackendVersion: ours.BackendVersion}
	if ours.HasChecksum {
		got.ChecksumType = "crc32"
	}
	if got != theirs.Metadata {
		t.Fatalf("%s: apus read %+v, PyECLib read %+v", x.cfg, got, theirs.Metadata)
	}
}

// rebuild checks that both implementations reconstruct a missing fragment.
func (x *ecExchange) rebuild(what string, all, some [][]byte) {
	t := x.peer.t
	t.Helper()
	missing := slices.IndexFunc(all, func(f []byte) bool {
		return !slices.ContainsFunc(some, func(s []byte) bool { return bytes.Equal(s, f) })
	})
	got, err := x.code.Reconstruct(nil, some, missing)
	if err != nil || !bytes.Equal(got, all[missing]) {
		t.Fatalf("%s: apus reconstructs fragment %d incorrectly: %v", what, missing, err)
	}
	q := newECQuery("reconstruct", x.cfg)
	q.Index = missing
	if _, theirs := x.peer.must(q, some...); !bytes.Equal(theirs[0], all[missing]) {
		t.Fatalf("%s: PyECLib reconstructs fragment %d incorrectly", what, missing)
	}
}

// survivors returns the fragments in random order, less as many as PyECLib can tolerate
// losing.
func survivors(c ec.Config, all [][]byte, random *rand.Rand) [][]byte {
	lost := c.Parity
	switch c.Type {
	case "flat_xor_hd_3":
		lost = 2
	case "flat_xor_hd_4":
		lost = 3
	case "isa_l_rs_vand":
		lost = min(lost, 4)
	}
	some := slices.Clone(all)
	random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[lost:]
}

// TestLegacyChecksums exchanges fragments with the checksums of old versions.
func TestLegacyChecksums(t *testing.T) {
	p := newECPeer(t)
	random := rand.New(rand.NewPCG(5, 6))
	for _, value := range []string{"1", "0", "yes", ""} {
		p.must(ecQuery{Op: "legacy", Value: value})
		cfg := ec.Config{Type: "liberasurecode_rs_vand", Data: 4, Parity: 2, Checksum: true, LegacyCRC: value != "" && value != "0"}
		x := newECExchange(p, cfg)
		for range 20 {
			x.exchange(randomBytes(random, 100), random)
		}
	}
}

// TestDamagedHeaders corrupts single header bytes. Both implementations must reject the same
// fragments.
func TestDamagedHeaders(t *testing.T) {
	p := newECPeer(t)
	x := newECExchange(p, ec.Config{Type: "isa_l_rs_vand", Data: 4, Parity: 2})
	all, err := x.code.Encode(nil, []byte("a segment"))
	if err != nil {
		t.Fatal(err)
	}
	for at := range ec.HeaderSize {
		f := bytes.Clone(all[1])
		f[at] ^= 0x40
		_, ours := ec.ParseHeader(f)
		if theirs, _ := p.try(newECQuery("metadata", x.cfg), f); (ours == nil) != (theirs.Error == "") {
			t.Errorf("byte %d: apus returned %v, PyECLib returned %q", at, ours, theirs.Error)
		}
	}
}

// TestGoldenFragments verifies the hashes that impl/lib/ec is tested against with PyECLib's
// fragments. Debian 12 has no isa_l_rs_vand_inv; its hashes come from liberasurecode 1.8.0.
func TestGoldenFragments(t *testing.T) {
	p := newECPeer(t)
	known, _ := p.must(ecQuery{Op: "types"})
	text, err := os.ReadFile("../../impl/lib/ec/testdata/fragments.txt")
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	for line := range strings.Lines(string(text)) {
		var cfg ec.Config
		var length int
		var want string
		if _, err := fmt.Sscan(line, &cfg.Type, &cfg.Data, &cfg.Parity, &length, &want); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if !slices.Contains(known.Types, cfg.Type) {
			continue
		}
		segment := make([]byte, length)
		for i := range segment {
			segment[i] = byte(uint32(i+1) * 2654435761 >> 24)
		}
		_, fragments := p.must(newECQuery("encode", cfg), segment)
		if got := fmt.Sprintf("%x", sha256.Sum256(slices.Concat(fragments...))); got != want {
			t.Errorf("%s, %d bytes: got %s, want %s", cfg, length, got, want)
		}
		compared++
	}
	if t.Logf("%d lines compared", compared); compared < 200 {
		t.Errorf("only %d", compared)
	}
}
