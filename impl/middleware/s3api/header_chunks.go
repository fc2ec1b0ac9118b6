package s3api

import (
	"net/http"
	"strconv"
	"strings"

	"apus/impl/middleware/s3api/s3err"
)

// An S3 setting of a bucket or object can exceed the header size limit. It is split into
// chunks, stored in the headers name, name-1 and so on.
const (
	headerChunkSize = 4000 // Swift's servers accept 8192
	// maxHeaderChunks leaves space for other headers in the 64 KiB that those servers accept
	// per request. The largest tag set of an object fits.
	maxHeaderChunks = 9
)

func headerChunkName(name string, i int) string {
	if i == 0 {
		return name
	}
	return name + "-" + strconv.Itoa(i)
}

// setHeaderChunks stores text in headers, for requests that replace all metadata.
func setHeaderChunks(h http.Header, name, text string) error {
	if len(text) > headerChunkSize*maxHeaderChunks {
		return s3err.NotImplemented.WithMessage("The value is too long to store: it has %d bytes, and the limit is %d.", len(text), headerChunkSize*maxHeaderChunks)
	}
	for i := range maxHeaderChunks {
		n := min(len(text), headerChunkSize)
		if h.Del(headerChunkName(name, i)); n > 0 {
			h.Set(headerChunkName(name, i), text[:n])
		}
		text = text[n:]
	}
	return nil
}

// replaceHeaderChunks is like setHeaderChunks, for requests that change only the headers they
// carry. Empty headers remove leftover chunks.
func replaceHeaderChunks(h http.Header, name, text string) error {
	err := setHeaderChunks(h, name, text)
	for i := range maxHeaderChunks {
		if h.Get(headerChunkName(name, i)) == "" {
			h.Set(headerChunkName(name, i), "")
		}
	}
	return err
}

// joinHeaderChunks reassembles the text stored under name.
func joinHeaderChunks(h http.Header, name string) string {
	if !hasKeyPrefix(h, name) {
		return ""
	}
	text := ""
	for i := range maxHeaderChunks {
		text += h.Get(headerChunkName(name, i))
	}
	return text
}

// joinSysmetaChunks is like joinHeaderChunks, for the sysmeta in cached container info.
func joinSysmetaChunks(sysmeta map[string]string, key string) string {
	if !hasKeyPrefix(sysmeta, key) {
		return ""
	}
	text := ""
	for i := range maxHeaderChunks {
		text += sysmeta[headerChunkName(key, i)]
	}
	return text
}

// hasKeyPrefix ignores case. It is much cheaper than building the name of each chunk of an absent setting.
func hasKeyPrefix[V any](m map[string]V, prefix string) bool {
	for key := range m {
		if len(key) >= len(prefix) && strings.EqualFold(key[:len(prefix)], prefix) {
			return true
		}
	}
	return false
}
