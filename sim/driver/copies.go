package driver

import (
	"context"
	"fmt"
	"net/http"

	"apus/sim/reference"
)

// CopyForm is a way to copy an object.
type CopyForm string

// The forms.
const (
	S3Copy    CopyForm = "CopyObject"
	SwiftCopy CopyForm = "COPY"
	FreshCopy CopyForm = "COPY with X-Fresh-Metadata"
	// ManifestCopy copies a manifest as such. The parts of a multipart upload are then never collected.
	ManifestCopy CopyForm = "COPY with multipart-manifest=get"
	// SymlinkCopy copies a symlink as such. As in Swift, it fails for the link to a current version.
	SymlinkCopy CopyForm = "COPY with symlink=get"
)

// CompareCopy copies an object to another bucket, and returns an error unless the copy has the same content, has
// no lock and can be deleted, and the original survives that. It returns nil if there is no object or it
// expires. Nothing may change the object meanwhile.
func (b *Bucket) CompareCopy(ctx context.Context, key string, form CopyForm) error {
	from := &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: reference.Get, Key: key, Swift: form != S3Copy}}
	source := from.send(from.request(http.MethodGet, key))
	if source.Status != http.StatusOK || source.Truncated || source.header.Get("X-Delete-At") != "" {
		return nil
	}
	name := "copy of " + b.Name + "/" + key
	to := &call{Bucket: b.Bucket(vaultBucket, ""), ctx: ctx, op: &reference.Op{Kind: reference.Copy, Key: name, Swift: form != S3Copy}}
	if resp := to.send(to.copyRequest(b.Name+"/"+key, form)); !resp.OK() {
		return fmt.Errorf("%s of %q to another bucket gets %v: %.200s", form, key, resp.Result, resp.text)
	}
	to.op = &reference.Op{Kind: reference.Get, Key: name}
	if h := to.send(to.request(http.MethodHead, name)).header; h.Get("X-Amz-Object-Lock-Mode")+h.Get("X-Amz-Object-Lock-Legal-Hold") != "" {
		return fmt.Errorf("after %s of %q to a bucket without Object Lock, the copy has the header %v", form, key, h)
	}
	to.op.Swift = true
	if resp := to.send(to.request(http.MethodGet, name)); resp.Status != http.StatusOK || resp.text != source.text {
		return fmt.Errorf("after %s of %q to another bucket, the copy has the status %d and %d bytes that begin with %.20q, not %d and %.20q",
			form, key, resp.Status, len(resp.text), resp.text, len(source.text), source.text)
	}
	if resp := to.send(to.request(http.MethodDelete, name)); !resp.OK() {
		return fmt.Errorf("after %s of %q to another bucket, the deletion of the copy gets %v", form, key, resp.Result)
	}
	if resp := from.send(from.request(http.MethodGet, key)); resp.Status != http.StatusOK || resp.text != source.text {
		return fmt.Errorf("after %s of %q and the deletion of the copy, the original has the status %d and %d of %d bytes", form, key, resp.Status, len(resp.text), len(source.text))
	}
	return nil
}

func (c *call) copyRequest(source string, form CopyForm) *request {
	r := c.request(http.MethodPut, c.op.Key)
	switch form {
	case S3Copy:
		return r.set("X-Amz-Copy-Source", "/"+escape(source))
	case FreshCopy:
		r.set("X-Fresh-Metadata", "true")
	case ManifestCopy:
		r.param("multipart-manifest", "get")
	case SymlinkCopy:
		r.param("symlink", "get")
	}
	return r.set("X-Copy-From", escape(source))
}
