package slo

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// encodings returns text in each encoding that clients use for JSON.
func encodings(text string) map[string][]byte {
	all := map[string][]byte{"UTF-8": []byte(text), "UTF-8 with a mark": []byte("\uFEFF" + text)}
	for name, order := range map[string]binary.AppendByteOrder{"big": binary.BigEndian, "little": binary.LittleEndian} {
		for mark, text := range map[string]string{"": text, " with a mark": "\uFEFF" + text} {
			var two, four []byte
			for _, u := range utf16.Encode([]rune(text)) {
				two = order.AppendUint16(two, u)
			}
			for _, r := range text {
				four = order.AppendUint32(four, uint32(r))
			}
			all["UTF-16 "+name+mark], all["UTF-32 "+name+mark] = two, four
		}
	}
	return all
}

func putManifest(h web.Handler, text []byte) filtertest.Result {
	req := filtertest.Request("PUT", "/v1/a/c/o?multipart-manifest=put", "Content-Length", fmt.Sprint(len(text)))
	req.Body, req.ContentLength = strings.NewReader(string(text)), int64(len(text))
	return filtertest.Do(h, req)
}

func TestEncodings(t *testing.T) {
	s := newStore()
	h := s.filter(t, "")
	s.put("/seg/\U0001F600", "0123456789")
	for name, text := range encodings(`[{"path": "/seg/😀", "size_bytes": 10}]`) {
		got := putManifest(h, text)
		if strings.HasPrefix(name, "UTF-32") || name == "UTF-16 big" || name == "UTF-16 little" {
			if got.Status != 400 || !strings.Contains(got.Body, errEncoding.Error()) {
				t.Errorf("%s: %d %s, want an error that names the encoding", name, got.Status, got.Body)
			}
			continue
		}
		if got.Status != 201 {
			t.Errorf("%s: %d %s", name, got.Status, got.Body)
		}
	}
}

// A truncated or malformed manifest is rejected with 400, never with a 5xx.
func TestTruncatedManifests(t *testing.T) {
	s := newStore()
	h := s.filter(t, "")
	s.put("/seg/a", "0123456789")
	for name, text := range encodings(`[{"path": "/seg/a", "size_bytes": 10}, {"data": "aGVsbG8="}]`) {
		for n := range text {
			if got := putManifest(h, text[:n]); got.Status != 400 {
				t.Fatalf("%d bytes of %s: %d %s", n, name, got.Status, got.Body)
			}
		}
	}
	for _, text := range []string{"\xff", "\xff\xfe\x00", "\xff\xfe\x00\xd8", "\x00\x00\x00\x00", "\x00\x11\x00\x00", "[\x00]", "null", `"a"`, "1", "{}", "[1]", "[[]]"} {
		if got := putManifest(h, []byte(text)); got.Status != 400 {
			t.Errorf("%q: %d %s", text, got.Status, got.Body)
		}
	}
}
