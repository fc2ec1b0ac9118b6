package object

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/lib/pickle"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// maxFooter bounds the metadata that may follow a body, in bytes.
const maxFooter = 1 << 20

// upload is the body of a PUT as the proxy sends it: either plain, or a series of MIME
// documents. The first document is the object. The second holds metadata that the proxy knows
// only after the body, such as the MD5 of the ciphertext. The third, which the proxy sends
// once this node has reported that it is ready, commits the PUT.
type upload struct {
	c          *call
	object     io.Reader
	docs       *multipart.Reader // nil for a plain body
	boundary   string
	footer     bool // a metadata document follows
	checksums  bool // it has swift.BackendObjChecksums
	multiphase bool // a commit document follows
	body       *errorRecorder
}

// errorRecorder records a body's read error, because the MIME parser replaces it with an error
// of its own.
type errorRecorder struct {
	io.Reader
	err error
}

func (w *errorRecorder) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && err != io.EOF {
		w.err = err
	}
	return n, err
}

// uploadError returns an error that describes a problem with the proxy's MIME documents.
func uploadError(kind swift.Kind, reason string) error {
	return swift.E("object.PUT", "", kind, errors.New(reason))
}

// openUpload locates the object in the request body. It sends a 100 Continue that lists the
// supported documents; otherwise the proxy would not send them. size is the object's declared
// size, or -1.
func (c *call) openUpload(size int64) (*upload, error) {
	u := &upload{c: c, object: c.Body, footer: c.boolHeader(swift.BackendObjMetadataFooter), multiphase: c.boolHeader(swift.BackendObjMultiphaseCommit)}
	if !u.footer && !u.multiphase {
		return u, nil
	}
	u.checksums = u.footer && c.boolHeader(swift.BackendObjChecksums)
	if u.boundary = c.Header.Get(swift.BackendObjMultipartMimeBoundary); u.boundary == "" {
		return nil, uploadError(swift.Invalid, "no MIME boundary")
	}
	if c.Phases != nil {
		c.Phases.Continue(u.continueHeader())
	}
	u.body = &errorRecorder{Reader: c.Body}
	in := bufio.NewReaderSize(u.body, mimeBuffer(size))
	preamble := backend.MIMEBody{Boundary: u.boundary}.Preamble()
	if start, _ := in.Peek(len(preamble)); size > 0 && bytes.Equal(start, preamble) {
		// The MIME parser reads 4 KiB at a time, so the declared bytes bypass it. It then sees an
		// empty document, unless the size is wrong.
		_, _ = in.Discard(len(preamble)) // they are buffered
		u.docs = multipart.NewReader(io.MultiReader(bytes.NewReader(preamble), in), u.boundary)
		u.object = io.MultiReader(io.LimitReader(in, size), &nextDocument{docs: u.docs})
		return u, nil
	}
	u.docs = multipart.NewReader(in, u.boundary)
	p, err := u.docs.NextRawPart()
	if err != nil {
		return nil, u.parseError("couldn't find object MIME doc")
	}
	u.object = p
	return u, nil
}

// mimeBuffer returns the size of the read buffer for the MIME body of an object of this size. Only
// the data of an object of unknown size passes through it.
func mimeBuffer(size int64) int {
	if size < 0 {
		return 64 << 10
	}
	return 512
}

// nextDocument reads the next MIME document. It does not open it before the first Read.
type nextDocument struct {
	docs *multipart.Reader
	part *multipart.Part
}

func (d *nextDocument) Read(p []byte) (n int, err error) {
	if d.part == nil {
		if d.part, err = d.docs.NextRawPart(); err != nil {
			return 0, err
		}
	}
	return d.part.Read(p)
}

// continueHeader returns the header of each 100 Continue response.
func (u *upload) continueHeader() http.Header {
	h := http.Header{}
	if u.multiphase {
		h.Set("X-Obj-Multiphase-Commit", "yes")
	}
	if u.footer {
		h.Set("X-Obj-Metadata-Footer", "yes")
	}
	return h
}

// parseError returns the connection's read error if there was one, and otherwise an error with
// the given reason.
func (u *upload) parseError(reason string) error {
	if u.body.err != nil {
		return u.body.err
	}
	return uploadError(swift.Invalid, reason)
}

// footers returns the metadata that follows the object, with names in title case, or nil if
// there is none. The object must have been read.
func (u *upload) footers() (diskfile.Metadata, error) {
	if !u.footer {
		return nil, nil
	}
	p, err := u.docs.NextRawPart()
	if err != nil {
		return nil, u.parseError("couldn't find footer MIME doc")
	}
	content, err := io.ReadAll(io.LimitReader(p, maxFooter+1))
	switch {
	case err != nil:
		return nil, u.parseError("couldn't find the end of footer MIME doc")
	case len(content) > maxFooter:
		return nil, uploadError(swift.Invalid, fmt.Sprintf("footer is larger than %d bytes", maxFooter))
	}
	return parseFooter(p.Header.Get("Content-MD5"), content)
}

// parseFooter parses a JSON metadata document and verifies it against the MD5 sum.
func parseFooter(sum string, content []byte) (diskfile.Metadata, error) {
	got := md5.Sum(content)
	switch {
	case sum == "":
		return nil, uploadError(swift.Invalid, "no Content-MD5 in footer")
	case sum != hex.EncodeToString(got[:]):
		return nil, uploadError(swift.Unprocessable, "footer MD5 mismatch")
	}
	var values map[string]any
	if err := json.Unmarshal(content, &values); err != nil || values == nil {
		return nil, uploadError(swift.Invalid, "invalid JSON for footer doc")
	}
	footers := make(diskfile.Metadata, len(values))
	for _, k := range slices.Sorted(maps.Keys(values)) {
		switch v := values[k].(type) {
		case string: // one code point per byte, as Python stores headers
			footers[swift.Title(pickle.ToRaw(k))] = pickle.ToRaw(v)
		case nil:
		case float64, bool:
			footers[swift.Title(pickle.ToRaw(k))] = fmt.Sprint(v)
		default:
			return nil, uploadError(swift.Invalid, "invalid JSON for footer doc")
		}
	}
	return footers, nil
}

// acceptChecksums verifies the written body against the footer swift.BackendObjChecksums, and gives it its ETag.
func acceptChecksums(w *diskfile.Writer, footer string) error {
	md5Text, crcText, _ := strings.Cut(footer, " ")
	sum, md5Err := hex.DecodeString(md5Text)
	crc, crcErr := strconv.ParseUint(crcText, 16, 32)
	if md5Err != nil || crcErr != nil || len(sum) != md5.Size {
		return uploadError(swift.Invalid, "no valid checksums in footer")
	}
	return w.AcceptETag(hex.EncodeToString(sum), uint32(crc))
}

// finish reads the rest of the request, so that the object is stored only after the proxy has
// sent everything, including the commit document of a multiphase PUT.
func (u *upload) finish() error {
	if u.docs == nil {
		return nil
	}
	if u.multiphase {
		if err := u.readCommit(); err != nil {
			return err
		}
	}
	for {
		p, err := u.docs.NextRawPart()
		if err != nil {
			break // no more documents, or the remainder is not a document
		}
		if _, err = io.Copy(io.Discard, p); err != nil {
			return u.parseError("broken MIME doc")
		}
	}
	return u.drain()
}

// drain reads the body to its end so that the connection can be reused.
func (u *upload) drain() error {
	if _, err := io.Copy(io.Discard, u.body); err != nil {
		return u.parseError("broken MIME doc")
	}
	return nil
}

// readCommit requests and reads the proxy's commit document.
func (u *upload) readCommit() error {
	if u.c.Phases == nil {
		return uploadError(swift.NotImplemented, "the connection cannot carry a second body")
	}
	if err := u.drain(); err != nil {
		return err
	}
	second, err := u.c.Phases.Next(u.continueHeader())
	if err != nil {
		return err
	}
	u.body = &errorRecorder{Reader: second}
	// The boundary before this document was the end of the first body.
	u.docs = multipart.NewReader(io.MultiReader(strings.NewReader("--"+u.boundary+"\r\n"), u.body), u.boundary)
	p, err := u.docs.NextRawPart()
	if err != nil {
		return u.parseError("couldn't find PUT commit MIME doc")
	}
	if p.Header.Get("X-Document") != "put commit" {
		return uploadError(swift.Other, "the proxy did not commit the PUT")
	}
	if _, err = io.Copy(io.Discard, p); err != nil {
		return u.parseError("couldn't find the end of PUT commit MIME doc")
	}
	return nil
}
