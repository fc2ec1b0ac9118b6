package s3api

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/s3/chunks"
	"apus/impl/s3/form"
	"apus/impl/s3/notification"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/web"
)

// isForm reports whether an unsigned request is a browser-based POST upload. The Swift API's
// forms go to paths that start with an API version.
func (c *call) isForm() bool {
	if c.client.Method != http.MethodPost || !form.Is(c.header.Get("Content-Type")) {
		return false
	}
	first, rest, _ := strings.Cut(strings.TrimPrefix(c.client.Path, "/"), "/")
	return !c.client.ValidVersion(first) && (first != "auth" || rest == "")
}

// formFields maps form fields to the object headers that they become. Fields that begin with
// x-amz-, including metadata, keep their names.
var formFields = map[string]string{
	"acl": "X-Amz-Acl", "cache-control": "Cache-Control", "content-type": "Content-Type", "content-disposition": "Content-Disposition",
	"content-encoding": "Content-Encoding", "content-md5": "Content-Md5", "content-language": "Content-Language", "expires": "Expires",
	"if-match": "If-Match", "if-none-match": "If-None-Match", "if-modified-since": "If-Modified-Since", "if-unmodified-since": "If-Unmodified-Since",
}

// formHandler serves browser-based POST uploads, whose signature and headers are fields of a form.
type formHandler struct {
	call      *call
	config    *bucketConfig
	acls      *aclStore
	auth      *authorizer
	sums      *checksummer
	writer    *objectWriter
	lifecycle *lifecycleHandler
}

// postObject serves PostObject. It reads the form up to the file, checks the fields against the form's POST policy, and
// has storeForm store the file. inHost is the bucket that the Host header names, or "".
func (h *formHandler) postObject(inHost string) (*web.Response, error) {
	c := h.call
	var err error
	if c.bucket, c.key, err = c.target(c.client, inHost); err != nil {
		return nil, err
	}
	if c.bucket == "" || c.key != "" {
		return nil, s3err.MethodNotAllowed.New("Method", http.MethodPost, "ResourceType", "OBJECT")
	}
	f, err := form.Read(c.header.Get("Content-Type"), c.client.Body)
	if err != nil {
		return nil, err
	}
	if c.key = f.Fields["key"]; c.key == "" {
		return nil, s3err.Argument("key", "", "Bucket POST must contain a field named 'key'.  If it is specified, please check the order of the fields.")
	}
	file := f.File
	sig, sigErr := signature.FromForm(f.Fields, c.signing)
	switch {
	case sigErr != nil:
		return nil, sigErr
	case sig == nil && c.anonymousAccount == "":
		return nil, s3err.AccessDenied.WithReason("anonymous")
	case sig == nil:
		sig = &signature.Signature{}
		c.setAnonymous()
	default:
		policy, err := form.ParsePolicy(f.Fields["policy"])
		if err != nil {
			return nil, err
		}
		if err := policy.Check(f.Fields, c.bucket, c.clock.Now()); err != nil {
			return nil, err
		}
		file, c.client.Proof = policy.File(file), sig.Proof()
	}
	c.accept(sig)
	c.query = c.client.Query()
	if err := c.checkInputs(&formRequest, ""); err != nil {
		return nil, err
	}
	return h.storeForm(f, file)
}

// isSignatureField reports whether an x-amz-* field belongs to the form's signature rather
// than standing for a header.
func isSignatureField(name string) bool {
	switch name {
	case "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-security-token", "x-amz-signature":
		return true
	}
	return false
}

// setHeader replaces the call's header by that of the equivalent PutObject, which it builds from the form's fields, and
// validates it. The code for PutObject can then serve the form too.
func (h *formHandler) setHeader(f *form.Form) error {
	c := h.call
	c.header = http.Header{}
	for name, value := range f.Fields {
		if to := formFields[name]; to != "" {
			if hasControl(value) {
				return s3err.Argument(name, swift.Quote(value, ""), "The field cannot contain control characters.")
			}
			c.header.Set(to, value)
		} else if strings.HasPrefix(name, "x-amz-") && !isSignatureField(name) {
			c.header.Set(name, value)
		}
	}
	c.header.Del("X-Amz-Content-Sha256") // it has no effect on a form, so it must not satisfy a bucket policy
	c.client.Sent = nil
	return cmp.Or(c.checkHeaders(&formContent), c.checkHeader())
}

// storeForm authorizes the form as a PutObject, stores file as the object, and returns the response that the form
// requests.
func (h *formHandler) storeForm(f *form.Form, file io.Reader) (*web.Response, error) {
	c := h.call
	if err := h.setHeader(f); err != nil {
		return nil, err
	}
	if err := c.checkNames(); err != nil {
		return nil, err
	}
	if text, ok := f.Fields["tagging"]; ok {
		list, err := tags.Parse([]byte(text), tags.MaxPerObject)
		if err != nil {
			return nil, err
		}
		h.auth.formTags = list
	}
	if err := h.auth.authorize(operation{permission: permWrite, action: "PutObject"}); err != nil {
		return nil, err
	}
	if err := h.acls.checkACLHeaders(false); err != nil {
		return nil, err
	}
	algorithm, err := h.sums.objectAlgorithm()
	if err != nil {
		return nil, err
	}
	// An error in the file, such as a size that the POST policy forbids, makes the sub-request fail. The recorder keeps
	// that error, so that the client gets it instead of Swift's.
	body := &errorRecorder{in: file}
	checked := &web.Request{Method: http.MethodPut, Header: c.header, Body: body, ContentLength: -1}
	var s3Err *s3err.Error
	if c.body, s3Err = payload.Wrap(checked, &signature.Signature{}, true); s3Err != nil {
		return nil, s3Err
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	nameEvent(r, notification.Post)
	c.setObjectHeaders(r)
	setDefaultContentType(r)
	if err := h.writer.setWriteOptions(r); err != nil {
		return nil, err
	}
	if err := chunks.Set(r.Header, objectTags, h.auth.formTags.Encode()); err != nil {
		return nil, err
	}
	r.Body, r.ContentLength = checked.Body, -1
	r.Header.Set(swift.BackendRequireEtag, "true")
	h.sums.setForWrite(r, algorithm)
	if err := h.config.noteMutableMeta(r); err != nil {
		return nil, err
	}
	resp, err := c.do(r)
	if body.err != nil {
		if err == nil {
			resp.Discard()
		}
		return nil, body.err
	}
	if err != nil {
		return nil, err
	}
	resp = h.writer.storedResponse(resp)
	h.lifecycle.addExpirationHeader(resp, r.Header, c.body.Size())
	return h.formResponse(f, resp)
}

// errorRecorder records an S3 error from reading the file of a form.
type errorRecorder struct {
	in  io.Reader
	err *s3err.Error
}

func (w *errorRecorder) Read(p []byte) (int, error) {
	n, err := w.in.Read(p)
	errors.As(err, &w.err)
	return n, err
}

type postResponse struct {
	XMLName  xml.Name `xml:"PostResponse"`
	Location string   `xml:"Location"`
	Bucket   string   `xml:"Bucket"`
	Key      string   `xml:"Key"`
	ETag     string   `xml:"ETag"`
}

// formResponse returns the response that the form requests: a redirect or a status.
func (h *formHandler) formResponse(f *form.Form, resp *web.Response) (*web.Response, error) {
	c := h.call
	etag := `"` + clientEtag(resp.Header) + `"`
	location := c.absoluteURL(strings.TrimSuffix(c.client.Path, "/") + "/" + url.PathEscape(c.key))
	resp.Status = http.StatusNoContent
	resp.Header.Set("Location", location)
	target := cmp.Or(f.Fields["success_action_redirect"], f.Fields["redirect"])
	if to, err := url.Parse(target); target != "" && err == nil && (to.Scheme == "http" || to.Scheme == "https") {
		separator := "?"
		if to.RawQuery != "" {
			separator = "&"
		}
		resp.Status, c.client.Meta.RelativeLocation = http.StatusSeeOther, false
		resp.Header.Set("Location", target+separator+"bucket="+url.QueryEscape(c.bucket)+"&key="+url.QueryEscape(c.key)+"&etag="+url.QueryEscape(etag))
		return resp, nil
	}
	switch status, _ := strconv.Atoi(f.Fields["success_action_status"]); status {
	case http.StatusOK:
		resp.Status = status
	case http.StatusCreated:
		resp.Discard()
		result, err := xmlResponse(postResponse{Location: location, Bucket: c.bucket, Key: c.key, ETag: etag})
		if err == nil {
			maps.Copy(result.Header, resp.Header)
			result.Status = status
		}
		return result, err
	}
	return resp, nil
}
