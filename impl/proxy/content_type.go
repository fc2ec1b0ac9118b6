package proxy

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"path"
	"strings"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// setContentType guesses the content type from the object name if the request has no
// Content-Type or sets X-Detect-Content-Type.
func (c *call) setContentType() {
	h := c.req.Header
	detect := isTrue(h.Get("X-Detect-Content-Type"))
	if detect || h.Get("Content-Type") == "" {
		h.Set("Content-Type", c.types.guess(c.path.Object))
	}
	if detect {
		h.Del("X-Detect-Content-Type")
	}
}

// mimeTypes maps extensions to the content types in the local mime.types files. They take
// precedence over contentTypes.
type mimeTypes map[string]string

func (m mimeTypes) lookup(ext string) (string, bool) {
	ext = strings.ToLower(ext)
	if t, ok := m[ext]; ok {
		return t, true
	}
	t, ok := contentTypes[ext]
	return t, ok
}

// guess returns the content type for an object name. For a compressed file it returns the type
// of the uncompressed content.
func (m mimeTypes) guess(name string) string {
	base, ext := splitExt(name)
	if compression, ok := packedArchives[strings.ToLower(ext)]; ok {
		base, ext = base+".tar", compression
	}
	switch ext {
	case ".gz", ".bz2", ".xz", ".Z", ".br":
		_, ext = splitExt(base)
	}
	if t, ok := m.lookup(ext); ok {
		return t
	}
	return "application/octet-stream"
}

// packedArchives maps the short extensions of compressed tar archives to their compression
// extension.
var packedArchives = map[string]string{
	".tgz": ".gz", ".taz": ".gz", ".tz": ".gz", ".tbz2": ".bz2", ".txz": ".xz",
}

// splitExt splits name before its last dot. Leading dots of the base name do not start an
// extension.
func splitExt(name string) (base, ext string) {
	file := strings.TrimLeft(name[strings.LastIndexByte(name, '/')+1:], ".")
	i := strings.LastIndexByte(file, '.')
	if i < 0 {
		return name, ""
	}
	return name[:len(name)-len(file)+i], file[i:]
}

// mimeFiles are the system and web server files that Python's mimetypes module reads. Later
// files take precedence.
var mimeFiles = [...]string{
	"/etc/mime.types", "/etc/httpd/mime.types", "/etc/httpd/conf/mime.types", "/etc/apache/mime.types", "/etc/apache2/mime.types",
	"/usr/local/etc/httpd/conf/mime.types", "/usr/local/lib/netscape/mime.types", "/usr/local/etc/mime.types",
}

const mimeTypesLimit = 1 << 20

// readMimeTypes loads the readable mimeFiles and then <swift_dir>/mime.types, which takes
// precedence if it exists.
func readMimeTypes(fsys host.FS, dir string) (mimeTypes, error) {
	m := mimeTypes{}
	for _, name := range mimeFiles {
		text, _ := host.ReadRawText(fsys, name, mimeTypesLimit) // these files are optional, and in any encoding
		m.add(string(text))
	}
	text, err := host.ReadText(fsys, path.Join(dir, "mime.types"), mimeTypesLimit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	m.add(string(text))
	return m, nil
}

// add parses lines that hold a type followed by its extensions. A word that starts with "#"
// begins a comment.
func (m mimeTypes) add(text string) {
	for line := range strings.Lines(text) {
		kind := ""
		for word := range strings.FieldsSeq(line) {
			if word[0] == '#' {
				break
			}
			if kind == "" {
				kind = word
				continue
			}
			m["."+word] = kind
		}
	}
}

// checkContentType keeps clients from setting the parameters that Swift reserves, through any filter. As in Swift, a
// client's own PUT is refused. Other writes succeed without them, since S3 accepts any content type.
func (c *call) checkContentType() *web.Response {
	h := c.req.Header
	if h.Get(swift.BackendContentTypeOverridden) != "" {
		delete(h, swift.BackendContentTypeOverridden)
		return nil
	}
	allowed := swift.WithoutReservedParameters(h.Get("Content-Type"))
	if allowed == h.Get("Content-Type") {
		return nil
	}
	if c.req.Method == http.MethodPut && c.req.Source == "" && !c.req.Meta.S3Versioning {
		return web.HTML(http.StatusBadRequest, "Invalid Content-Type, swift_* is not a valid parameter name.")
	}
	h.Set("Content-Type", cmp.Or(allowed, "application/octet-stream"))
	return nil
}
