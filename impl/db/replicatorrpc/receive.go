package replicatorrpc

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// Headers for sending files without rsync. In the response to "rsync_then_merge", IDHeader has the
// new ID of the receiver's replica.
const (
	// AcceptHeader in a response to "sync" says that the server accepts files by REPLICATE. In a response to
	// "get_rows" and in an error, it says that the server knows the calls that apus has added.
	AcceptHeader = "X-Backend-Accept-Database"
	IDHeader     = "X-Backend-Database-Id"
)

// PartSuffix marks a partially received file. A killed server leaves such files behind.
const PartSuffix = ".part"

// syncEvery is the number of bytes between fsyncs of a received file, which keeps the last
// fsync within the sender's timeout.
const syncEvery = 32 << 20

// HasFile reports whether the body of a REPLICATE request is a database file, rather than a call in JSON.
func HasFile(req *web.Request) bool {
	_, isFile := req.Header[IDHeader]
	return isFile
}

// FileSize returns the size of the file in a request, or 0 if there is none or its length is
// not declared.
func FileSize(req *web.Request) int64 {
	if !HasFile(req) {
		return 0
	}
	return max(req.ContentLength, 0)
}

// receive stores a file in the device's tmp directory. The file gets its final name only once
// it is complete and durable.
func (s *Server) receive(device, id string, req *web.Request) (*web.Response, error) {
	const op = "replication.receive"
	if !isFileName(id) {
		return nil, swift.E(op, req.Path, swift.Invalid, fmt.Errorf("%s: %q is not the name of a file", IDHeader, id))
	}
	fsys, tmp := s.host.FS, path.Join(s.devices, device, "tmp")
	if err := fsys.MkdirAll(tmp, 0o755); err != nil {
		return nil, swift.E(op, tmp, swift.NoDevice, err)
	}
	name := path.Join(tmp, id)
	part := name + "." + rand.Text() + PartSuffix
	sum, err := s.write(part, req)
	if err == nil {
		err = fsys.Rename(part, name)
	}
	if err != nil {
		_ = fsys.Remove(part) // the first error matters
		if kind := swift.KindOf(err); kind != swift.Other {
			return nil, err
		}
		return nil, swift.E(op, name, swift.NoDevice, err)
	}
	resp := web.NewResponse(http.StatusCreated)
	resp.Header.Set("Etag", sum)
	return resp, nil
}

// write copies the body of a request into a new file, makes the file durable, and returns its MD5 in hexadecimal.
func (s *Server) write(name string, req *web.Request) (sum string, err error) {
	f, err := s.host.FS.OpenFile(name, host.ReadWrite|host.Create|host.Exclusive, 0o600)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if req.ContentLength > 0 {
		if err := f.Preallocate(req.ContentLength); err != nil && !errors.Is(err, host.ErrUnsupported) {
			return "", err
		}
	}
	hash := md5.New()
	for {
		_, err := io.CopyN(io.MultiWriter(f, hash), req.Body, syncEvery)
		if err != nil && err != io.EOF {
			return "", err
		}
		if serr := f.Sync(); serr != nil {
			return "", serr
		}
		if err == io.EOF {
			return hex.EncodeToString(hash.Sum(nil)), nil
		}
	}
}
