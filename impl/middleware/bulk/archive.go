package bulk

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/flate"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"apus/impl/swift"
)

// archives maps each value of extract-archive to its decompressor.
var archives = map[string]func(io.Reader) (io.Reader, error){
	"tar":     func(r io.Reader) (io.Reader, error) { return r, nil },
	"tar.bz2": func(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil },
	"tar.gz": func(r io.Reader) (io.Reader, error) {
		z, err := gzip.NewReader(r)
		if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
			err = gzip.ErrHeader // too short for a gzip header
		}
		return z, err
	},
}

// archive reads a request body as a tar archive.
type archive struct {
	tar    *tar.Reader
	plain  *interruptible // the decompressed input of tar
	body   *source
	global map[string]string // pax records that apply to all later files
}

// source wraps the request body. Reads fail once the request is canceled, so that a small
// archive that expands endlessly also stops.
type source struct {
	ctx  context.Context
	body io.Reader
	err  error // error reading the body, as opposed to parsing it
}

// checkErr returns an error once the request is canceled or a read has failed.
func (s *source) checkErr() error {
	if err := s.ctx.Err(); err != nil && s.err == nil {
		s.err = swift.E("bulk.Read", "", swift.ClientGone, err)
	}
	return s.err
}

func (s *source) Read(p []byte) (int, error) {
	if err := s.checkErr(); err != nil {
		return 0, err
	}
	n, err := s.body.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

func openArchive(ctx context.Context, body io.Reader, open func(io.Reader) (io.Reader, error)) (*archive, error) {
	a := &archive{body: &source{ctx: ctx, body: body}, global: map[string]string{}}
	a.plain = &interruptible{body: a.body}
	in := bufio.NewReaderSize(a.body, 64<<10)
	_, peekErr := in.Peek(1)
	plain, err := open(in)
	switch {
	case err != nil:
		return a, err
	case peekErr == io.EOF:
		return a, errEmpty
	}
	a.plain.r = plain
	a.tar = tar.NewReader(a.plain)
	return a, nil
}

// interruptible reads decompressed data. It fails once the request is canceled, even if the
// decompressor could produce more output from buffered input.
type interruptible struct {
	body      *source
	r         io.Reader
	n         int64
	inHeaders bool // tar is reading file headers
	// authorize, if set, is called once before more than maxUnauthorizedBytes are unpacked.
	authorize func() error
	denial    error
}

func (i *interruptible) Read(p []byte) (int, error) {
	if err := i.body.checkErr(); err != nil {
		return 0, err
	}
	if i.authorize != nil && i.n > maxUnauthorizedBytes {
		i.denial, i.authorize = i.authorize(), nil
	}
	if i.denial != nil {
		return 0, i.denial
	}
	var n int
	var err error
	if i.inHeaders && len(p) == blockSize {
		n, err = io.ReadFull(i.r, p)
		zeroNegativeTime(p[:n])
	} else {
		n, err = i.r.Read(p)
	}
	i.n += int64(n)
	return n, err
}

const blockSize = 512

// zeroNegativeTime replaces a negative mtime in a tar header with zero. archive/tar would
// reject it, and the mtime is not used for the object. The checksum is adjusted so that it
// stays valid or invalid, as it was.
func zeroNegativeTime(header []byte) {
	if len(header) < blockSize {
		return
	}
	mtime, sum := header[136:148], header[148:156]
	if !bytes.HasPrefix(bytes.TrimLeft(mtime, " "), []byte("-")) {
		return
	}
	total, err := strconv.ParseInt(string(bytes.Trim(sum, " \x00")), 8, 64)
	if err != nil {
		return
	}
	for i, c := range mtime {
		total += '0' - int64(c)
		mtime[i] = '0'
	}
	copy(sum, fmt.Sprintf("%06o\x00 ", total))
}

// file is a regular file in an archive; its content is read from the archive.
type file struct {
	name string
	size int64
	pax  map[string]string
}

// next returns the next regular file, nil for any other entry, and io.EOF after the last
// entry.
func (a *archive) next() (*file, error) {
	a.plain.inHeaders = true
	h, err := a.tar.Next()
	a.plain.inHeaders = false
	if err == io.EOF {
		return nil, a.finish()
	}
	if err != nil && !errors.Is(err, tar.ErrInsecurePath) {
		return nil, err
	}
	switch h.Typeflag {
	case tar.TypeXGlobalHeader:
		return nil, a.addGlobalRecords(h.PAXRecords)
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		return &file{h.Name, h.Size, h.PAXRecords}, nil
	}
	return nil, nil
}

// maxPadding limits how much trailing data is read to verify the last checksum. By default tar
// pads to 10 KiB.
const maxPadding = 1 << 20

// finish returns io.EOF, unless the archive is truncated within a block or its compressed data
// is damaged. Any other trailing data is ignored.
func (a *archive) finish() error {
	if a.plain.n%blockSize != 0 {
		return io.ErrUnexpectedEOF
	}
	_, err := io.CopyN(io.Discard, a.plain, maxPadding)
	if isDamaged(err) && !errors.Is(err, errAfterBzip2) {
		return err
	}
	return io.EOF
}

// errAfterBzip2 is the error of package bzip2 for other data after a complete, verified stream.
const errAfterBzip2 = bzip2.StructuralError("bad magic value in continuation file")

// isDamaged reports whether a decompressor has found invalid data or a wrong checksum.
func isDamaged(err error) bool {
	var bad bzip2.StructuralError
	var corrupt flate.CorruptInputError
	return errors.Is(err, gzip.ErrChecksum) || errors.As(err, &bad) || errors.As(err, &corrupt)
}

// maxGlobal limits the total size of global pax records. More could not be sent as headers
// anyway.
const maxGlobal = 64 << 10

func (a *archive) addGlobalRecords(records map[string]string) error {
	for k, v := range records {
		if paxHeader(k) != "" {
			a.global[k] = v
		}
	}
	total := 0
	for k, v := range a.global {
		total += len(k) + len(v)
	}
	if total > maxGlobal {
		return errors.New("too many extended attributes")
	}
	return nil
}

// headers returns the object headers for a file's extended attributes. ok is false if they are
// not valid as headers.
func (a *archive) headers(f *file) (headers map[string]string, ok bool) {
	headers = map[string]string{}
	for _, records := range [...]map[string]string{a.global, f.pax} {
		for k, v := range records {
			name := paxHeader(k)
			if name == "" {
				continue
			}
			if !validName(name) || strings.ContainsFunc(v, isControl) {
				return nil, false
			}
			headers[name] = v
		}
	}
	return headers, true
}

// paxHeader returns the header name for a pax record of GNU tar or libarchive, or "" if the
// record does not map to a header.
func paxHeader(key string) string {
	rest, ok := strings.CutPrefix(key, "SCHILY.xattr.user.")
	if !ok {
		rest, ok = strings.CutPrefix(key, "LIBARCHIVE.xattr.user.")
	}
	meta, isMeta := strings.CutPrefix(rest, "meta.")
	switch {
	case ok && rest == "mime_type":
		return "Content-Type"
	case ok && isMeta:
		return "X-Object-Meta-" + meta
	}
	return ""
}

// validName reports whether s is a valid header name.
func validName(s string) bool {
	for i := range len(s) {
		c := s[i]
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		if !letter && strings.IndexByte("!#$%&'*+-.^_`|~", c) < 0 {
			return false
		}
	}
	return true
}

func isControl(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }

var errEmpty = errors.New("empty file")

// errorMessage describes an archive error in the wording that clients know from Swift.
func (a *archive) errorMessage(err error) string {
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF) && a.plain.n < blockSize:
		return "truncated header"
	case errors.Is(err, io.ErrUnexpectedEOF):
		return "unexpected end of data"
	case errors.Is(err, gzip.ErrHeader):
		return "not a gzip file"
	case isDamaged(err):
		return "invalid compressed data"
	case errors.Is(err, tar.ErrHeader):
		return "invalid header"
	}
	return err.Error()
}
