package payload

import (
	"encoding/base64"
	"testing"
	"testing/quick"
)

// The combined CRC of the parts equals the CRC of their concatenation.
func TestCombineFullObject(t *testing.T) {
	sum := func(algorithm string, data []byte) string {
		h := algorithms[algorithm]()
		h.Write(data)
		return base64.StdEncoding.EncodeToString(h.Sum(nil))
	}
	for algorithm := range polynomials {
		err := quick.Check(func(a, b, c []byte) bool {
			whole := append(append(append([]byte{}, a...), b...), c...)
			var parts []Part
			for _, piece := range [][]byte{a, b, c} {
				parts = append(parts, Part{sum(algorithm, piece), int64(len(piece))})
			}
			return Combine(algorithm, FullObject, parts) == sum(algorithm, whole)
		}, nil)
		if err != nil {
			t.Errorf("%s: %v", algorithm, err)
		}
	}
}

// The sums are Amazon's for 1024 letters and for three parts of 5 MiB.
func TestCombineComposite(t *testing.T) {
	one := Part{"arcu6553sHVAiX4MjW0j7I7vD4w6R+Gz9Ok0Q9lTa+0=", 1024}
	for _, c := range []struct {
		want  string
		parts []Part
	}{
		{"Ok6Cs5b96ux6+MWQkJO7UBT5sKPBeXBLwvj/hK89smg=-1", []Part{one}},
		{"uWBwpe1dxI4Vw8Gf0X9ynOdw/SS6VBzfWm9giiv1sf4=-3", []Part{
			{Sum: "275VF5loJr1YYawit0XSHREhkFXYkkPKGuoK0x9VKxI="}, {Sum: "mrHwOfjTL5Zwfj74F05HOQGLdUb7E5szdCbxgUSq6NM="},
			{Sum: "Vw7oB/nKQ5xWb3hNgbyfkvDiivl+U+/Dft48nfJfDow="},
		}},
		{"", []Part{one, {Size: 5}}},
		{"", []Part{{Sum: "bad"}}},
	} {
		if got := Combine("sha256", Composite, c.parts); got != c.want {
			t.Errorf("%v: %s, want %s", c.parts, got, c.want)
		}
	}
}

func TestKindOf(t *testing.T) {
	for _, c := range []struct {
		algorithm, requested, kind string
		ok                         bool
	}{
		{"crc32", "", Composite, true}, {"crc32", FullObject, FullObject, true}, {"sha256", "", Composite, true},
		{"crc64nvme", "", FullObject, true}, {"crc64nvme", Composite, Composite, false}, {"sha1", FullObject, FullObject, false},
		{"md4", "", "", false}, {"crc32c", "ODD", "ODD", false},
	} {
		if kind, ok := KindOf(c.algorithm, c.requested); kind != c.kind || ok != c.ok {
			t.Errorf("%s %s: %s %v", c.algorithm, c.requested, kind, ok)
		}
	}
}
