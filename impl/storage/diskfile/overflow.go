package diskfile

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"apus/impl/host"
)

// overflowXattr locates metadata that did not fit into extended attributes and is stored in
// the file itself: "<offset> <length>" in decimal.
const overflowXattr = "user.swift.metadata_at"

// maxMetadata is the longest pickle that is read back.
const maxMetadata = xattrChunk * xattrChunks

// overflow is the location of metadata within a file.
type overflow struct{ offset, length int64 }

func (o overflow) String() string { return fmt.Sprintf("%d %d", o.offset, o.length) }

func parseOverflow(s string) (overflow, error) {
	a, b, _ := strings.Cut(s, " ")
	offset, err := strconv.ParseInt(a, 10, 64)
	length, lerr := strconv.ParseInt(b, 10, 64)
	o := overflow{offset, length}
	if err != nil || lerr != nil || offset < 0 || length < 1 || length > maxMetadata || s != o.String() {
		return overflow{}, fmt.Errorf("%s is %q, not an offset and a length of at most %d bytes", overflowXattr, s, maxMetadata)
	}
	return o, nil
}

// writeOverflow appends raw to the file at offset size and records its location. It removes
// any metadata attributes that were already set.
func writeOverflow(f host.File, raw []byte, size int64) error {
	if err := removeChunks(f, 0); err != nil {
		return err
	}
	if _, err := f.WriteAt(raw, size); err != nil {
		return err
	}
	return f.SetXattr(overflowXattr, []byte(overflow{size, int64(len(raw))}.String()))
}

// readOverflow reads the metadata that writeOverflow wrote, or returns nil if the file has
// none. errOverflow means that the metadata is lost; other errors mean that it could not be
// read.
func readOverflow(f host.File) ([]byte, overflow, error) {
	location, err := f.GetXattr(overflowXattr)
	if errors.Is(err, host.ErrNoXattr) {
		return nil, overflow{}, nil
	}
	if err != nil {
		return nil, overflow{}, err
	}
	at, err := parseOverflow(string(location))
	if err != nil {
		return nil, overflow{}, fmt.Errorf("%w: %w", errOverflow, err)
	}
	raw := make([]byte, at.length)
	n, err := f.ReadAt(raw, at.offset)
	if n == len(raw) {
		return raw, at, nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: the file holds %d of %d bytes at %d", errOverflow, n, at.length, at.offset)
	}
	return nil, overflow{}, err
}

// errOverflow means that metadata stored in the file itself is corrupt or truncated.
var errOverflow = errors.New("corrupt metadata after the body")
