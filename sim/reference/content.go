package reference

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// Content is the data of an object or a part.
type Content struct{ Text, MD5 string }

// NewContent returns the content with the given text.
func NewContent(text string) Content {
	sum := md5.Sum([]byte(text))
	return Content{text, hex.EncodeToString(sum[:])}
}

// String identifies the content briefly.
func (c Content) String() string { return fmt.Sprintf("%d:%.8s", len(c.Text), c.MD5) }

// Watermark ends each line of generated content.
const Watermark = "~plaintext\n"

// Generate returns the content that a step writes. Each line names the step and its own offset.
func Generate(step, size int) Content {
	return cachedContent(strconv.Itoa(step)+" "+strconv.Itoa(size), func() string {
		text, prefix := make([]byte, 0, size+32), fmt.Sprintf("#%d@", step)
		for len(text) < size {
			text = append(strconv.AppendInt(append(text, prefix...), int64(len(text)), 10), Watermark...)
		}
		return string(text[:size])
	})
}

// piece is a content, or a range of it.
type piece struct {
	Content
	*Range
}

func (p piece) text() string {
	if p.Range == nil {
		return p.Text
	}
	return p.Range.of(p.Text)
}

// joinPieces returns the concatenation of some pieces.
func joinPieces(pieces ...piece) Content {
	var key string
	texts := make([]string, len(pieces))
	for i, p := range pieces {
		key, texts[i] = key+p.MD5+p.Range.String(), p.text()
	}
	return cachedContent(key, func() string { return strings.Join(texts, "") })
}

// contents caches the contents that every path through a rule needs again.
var contents struct {
	sync.Mutex
	cache map[string]Content
	bytes int
}

const maxCachedBytes = 32 << 20

func cachedContent(key string, text func() string) Content {
	contents.Lock()
	defer contents.Unlock()
	if c, ok := contents.cache[key]; ok {
		return c
	}
	if contents.cache == nil || contents.bytes > maxCachedBytes {
		contents.cache, contents.bytes = map[string]Content{}, 0
	}
	c := NewContent(text())
	contents.cache[key], contents.bytes = c, contents.bytes+len(c.Text)
	return c
}
