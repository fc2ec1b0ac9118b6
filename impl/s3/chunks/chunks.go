// Package chunks stores the S3 settings of buckets and objects, which can exceed the size limit of a header.
// A setting is split into the headers name, name-1 and so on.
package chunks

import (
	"net/http"
	"strconv"
	"strings"

	"apus/impl/s3/s3err"
)

const (
	size = 4000 // Swift's servers accept 8192
	// Max leaves space for other headers in the 64 KiB that those servers accept
	// per request. The largest tag set of an object fits.
	Max = 9
	// MaxLength is the length of the longest setting.
	MaxLength = size * Max
)

// Name returns the name of a setting's i-th header: name itself for 0, then name-1, name-2 and so on.
func Name(name string, i int) string {
	if i == 0 {
		return name
	}
	return name + "-" + strconv.Itoa(i)
}

// Set splits text into the headers name, name-1 and so on, and deletes from h the chunks that text does not need. It is
// for requests that replace all stored metadata, such as the PUT of an object.
func Set(h http.Header, name, text string) error {
	if len(text) > MaxLength {
		return s3err.NotImplemented.WithMessage("The value is too long to store: it has %d bytes, and the limit is %d.", len(text), MaxLength)
	}
	for i := range Max {
		n := min(len(text), size)
		if h.Del(Name(name, i)); n > 0 {
			h.Set(Name(name, i), text[:n])
		}
		text = text[n:]
	}
	return nil
}

// Replace is like Set, for requests that change only the headers they carry, such as the POST of a container. It sends
// each unused chunk as an empty header, which removes the chunks left from a longer value.
func Replace(h http.Header, name, text string) error {
	err := Set(h, name, text)
	for i := range Max {
		if h.Get(Name(name, i)) == "" {
			h.Set(Name(name, i), "")
		}
	}
	return err
}

// Join reassembles the text stored under name.
func Join(h http.Header, name string) string {
	if !HasKeyPrefix(h, name) {
		return ""
	}
	text := ""
	for i := range Max {
		text += h.Get(Name(name, i))
	}
	return text
}

// JoinSysmeta is like Join, for the sysmeta in cached container info.
func JoinSysmeta(sysmeta map[string]string, key string) string {
	if !HasKeyPrefix(sysmeta, key) {
		return ""
	}
	text := ""
	for i := range Max {
		text += sysmeta[Name(key, i)]
	}
	return text
}

// HasKeyPrefix reports whether some key of m begins with prefix, ignoring case. It detects an absent setting much more
// cheaply than building and looking up the name of each chunk.
func HasKeyPrefix[V any](m map[string]V, prefix string) bool {
	for key := range m {
		if len(key) >= len(prefix) && strings.EqualFold(key[:len(prefix)], prefix) {
			return true
		}
	}
	return false
}
