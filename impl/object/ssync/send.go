package ssync

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"apus/impl/assert"
	"apus/impl/rare"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// send sends the wanted parts of an object in its current state. An error ends the exchange.
// An object that is found unreadable before any of it has been sent is skipped without an
// error.
func (w *session) send(c *conn, it *item) error {
	o := w.Device.ObjectByHash(w.Policy, w.Partition, it.Hash)
	if it.Data.IsZero() {
		w.sendOrphaned(c, it, o)
		return nil
	}
	f, err := o.Open(diskfile.OpenOptions{Expired: true, Prefs: w.choice()})
	var m *diskfile.Missing
	switch {
	case errors.As(err, &m):
		w.sendTombstone(c, it, o, m)
		return nil
	case err != nil:
		w.logUnsent(it, err)
		return nil
	}
	data := it.want&WantData != 0 || f.DataTimestamp.After(it.Data) // newer data is sent even if unrequested, since the metadata is useless without it
	rare.SsyncOvertaken.HitIf(f.DataTimestamp.After(it.Data))
	it.Deleted, it.Data, it.Meta, it.ContentType = false, f.DataTimestamp, f.DataTimestamp, f.DataTimestamp
	it.Unconfirmed = f.Durable() != f.DataTimestamp
	if !data {
		f.Close()
	} else if err := w.sendBody(c, it, o, f); err != nil || !it.proved {
		return err
	}
	it.proved = true
	if it.want&WantMeta != 0 && f.MetaMetadata != nil && f.Timestamp() != f.DataTimestamp {
		_, _ = c.out.Write(AppendRequest(c.out.AvailableBuffer(), http.MethodPost, o.Path, f.MetaMetadata, -1)) // Flush reports errors
		it.Meta, it.ContentType = f.Timestamp(), f.ContentTypeTimestamp()
	}
	return nil
}

// sendOrphaned sends orphaned metadata, unless the receiver has no data for it either. It makes
// one POST, because Python Swift counts the 409 of a second one as a failure of the exchange.
func (w *session) sendOrphaned(c *conn, it *item, o *diskfile.Object) {
	if it.want&WantData != 0 {
		return
	}
	md, err := o.OrphanedMetadata(it.Offer)
	if err != nil {
		w.logUnsent(it, err)
		return
	}
	_, _ = c.out.Write(AppendRequest(c.out.AvailableBuffer(), http.MethodPost, o.Path, md, -1)) // Flush reports errors
	it.proved = true
}

// sendTombstone sends a DELETE with the tombstone's timestamp.
func (w *session) sendTombstone(c *conn, it *item, o *diskfile.Object, m *diskfile.Missing) {
	if err := o.FindPackedName(); err != nil {
		w.logUnsent(it, err)
		return
	}
	if m.Timestamp.IsZero() || !o.Path.IsObject() {
		w.logUnsent(it, m)
		return
	}
	md := diskfile.Metadata{diskfile.KeyTimestamp: m.Timestamp.Internal()}
	_, _ = c.out.Write(AppendRequest(c.out.AvailableBuffer(), http.MethodDelete, o.Path, md, -1)) // Flush reports errors
	rare.SsyncDeleted.HitIf(!it.Deleted)
	it.Deleted, it.Data, it.Meta, it.ContentType = true, m.Timestamp, m.Timestamp, m.Timestamp
	it.proved = true
}

// sendBody sends the body with the metadata of its PUT, and closes f.
func (w *session) sendBody(c *conn, it *item, o *diskfile.Object, f *diskfile.File) error {
	b, err := w.content(f)
	if err != nil {
		w.logUnsent(it, err)
		return nil
	}
	defer b.Body.Close()
	md, size := b.Metadata, b.Size
	if it.Unconfirmed {
		md = md.Clone()
		md[swift.BackendNoCommit] = "True"
	}
	if err := assert.Check(f.Durable() == f.DataTimestamp || md[swift.BackendNoCommit] != "", "replication does not make a fragment durable that is not"); err != nil {
		return err
	}
	if _, err := c.out.Write(AppendRequest(c.out.AvailableBuffer(), http.MethodPut, o.Path, md, size)); err != nil {
		return err
	}
	n, err := io.Copy(c.out, b.Body)
	w.result.Bytes += n
	if err == nil && n != size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		// The receiver would read the following bytes as the rest of the body.
		return swift.E("ssync.Send", o.Dir, swift.Other, fmt.Errorf("after %d bytes of %d: %w", n, size, err))
	}
	it.proved = true
	return nil
}
