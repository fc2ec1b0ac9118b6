package ssync

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// Exported holds the sub-requests that replicate one object.
type Exported struct {
	Body   io.ReadCloser
	Length int64
	// Omitted, if not nil, is the metadata of a fragment whose data belongs at Offset in Body.
	Omitted diskfile.Metadata
	Offset  int
}

func exportedBytes(b []byte) *Exported {
	return &Exported{Body: io.NopCloser(bytes.NewReader(b)), Length: int64(len(b))}
}

// Export exports an object without data that is not newer than has. fragment is the receiver's fragment
// index, or "" for a replica.
func Export(o *diskfile.Object, has swift.Timestamp, fragment string) (*Exported, error) {
	f, err := o.Open(diskfile.OpenOptions{Expired: true})
	var head, tail []byte
	var m *diskfile.Missing
	switch {
	case errors.As(err, &m):
		if !m.Timestamp.IsZero() {
			head = AppendRequest(nil, http.MethodDelete, o.Path, diskfile.Metadata{diskfile.KeyTimestamp: m.Timestamp.Internal()}, -1)
		}
		return exportedBytes(head), nil
	case err != nil:
		return nil, err
	case f.MetaMetadata != nil && f.Timestamp() != f.DataTimestamp:
		tail = AppendRequest(nil, http.MethodPost, o.Path, f.MetaMetadata, -1)
	}
	if !f.DataTimestamp.After(has) {
		f.Close()
		return exportedBytes(tail), nil
	}
	if fragment != "" && f.DataMetadata[diskfile.KeyFragIndex] != fragment {
		f.Close()
		md := f.DataMetadata.ForFragment(fragment)
		head = AppendRequest(nil, http.MethodPut, o.Path, md, f.Size)
		x := exportedBytes(append(head, tail...))
		x.Omitted, x.Offset = md, len(head)
		return x, nil
	}
	head = AppendRequest(nil, http.MethodPut, o.Path, f.DataMetadata, f.Size)
	body, err := f.Body(diskfile.BodyOptions{})
	if err != nil {
		return nil, err
	}
	all := io.MultiReader(bytes.NewReader(head), body, bytes.NewReader(tail))
	return &Exported{Body: web.WrapBody(all, body), Length: int64(len(head)+len(tail)) + f.Size}, nil
}

// maxImportLine exceeds the longest line of metadata.
const maxImportLine = 256 << 10

// Import applies the result of Export, which is the body of req. It takes no locks and no SSYNC slot.
func (r *Receiver) Import(ctx context.Context, req *web.Request) error {
	in, x := bufio.NewReaderSize(req.Body, maxImportLine), &exchange{Receiver: r, req: req}
	readLine := func() ([]byte, error) {
		line, err := in.ReadSlice('\n')
		return bytes.TrimRight(line, lineEnd), err
	}
	for {
		first, err := readLine()
		if err == io.EOF && len(first) == 0 {
			return nil
		} else if err != nil {
			return err
		}
		head, err := ReadRequest(first, readLine)
		if err != nil {
			return err
		}
		content := io.LimitReader(in, head.Length)
		resp := r.Apply(ctx, x.request(head, content))
		if resp.Discard(); !succeeded(head.Method, resp.Status) && resp.Status != http.StatusNotFound { // a POST may meet a tombstone
			return fmt.Errorf("%s %s: status %d", head.Method, swift.QuotePath(head.Path), resp.Status)
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return err
		}
	}
}
