package s3api

import (
	"net/http"

	"apus/impl/s3/payload"
	"apus/impl/swift"
	"apus/impl/web"
)

// objectWriter has the steps that PutObject, CopyObject, UploadPart and POST uploads share.
type objectWriter struct {
	call  *call
	acls  *aclStore
	sums  *checksummer
	locks *lockHandler
}

// setWriteOptions adds the storage class, the object lock, the client's conditions and the ACL
// to the write r.
func (w *objectWriter) setWriteOptions(r *web.Request) error {
	w.call.setStorageClass(r)
	for _, set := range [...]func(*web.Request) error{w.locks.setObjectLock, w.call.setWriteConditions, w.acls.applyCannedACL, w.acls.setObjectGrants} {
		if err := set(r); err != nil {
			return err
		}
	}
	return nil
}

// store writes the client's body and stores its checksum with it; see setForWrite.
func (w *objectWriter) store(r *web.Request, algorithm string) (*web.Response, error) {
	w.attachBody(r)
	w.sums.setForWrite(r, algorithm)
	return w.call.do(r)
}

// storedResponse returns the response for a stored body, including its checksum.
func (w *objectWriter) storedResponse(resp *web.Response) *web.Response {
	resp = stripBody(resp, http.StatusOK)
	reportEncryption(resp, w.call.encrypts)
	if name, value := w.call.body.Checksum(); name != "" {
		resp.Header.Set(name, value)
		if !w.call.query.Has("uploadId") {
			resp.Header.Set(checksumTypeHeader, payload.FullObject)
		}
	}
	return resp
}

// attachBody gives r the client's body.
func (w *objectWriter) attachBody(r *web.Request) {
	c := w.call
	r.Body, r.ContentLength = c.client.Body, c.client.ContentLength
	r.Header.Set(swift.BackendRequireEtag, "true")
	for _, name := range [...]string{"Content-Length", "Transfer-Encoding", "Expect"} {
		if v, ok := c.header[name]; ok {
			r.Header[name] = v
		}
	}
}
