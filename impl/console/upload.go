package console

import (
	"encoding/xml"
	"net/http"

	"apus/impl/web"
)

// These routes pass the script's uploads on. Each responds with the one value that the script needs.

func plain(text string, err error) (*web.Response, error) {
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, text, "text/plain; charset=utf-8"), nil
}

// uploadRequest sends a request for the key and the multipart upload in the parameters.
func (v *visit) uploadRequest(r s3Request, doc any) (http.Header, error) {
	if err := v.requireKey(); err != nil {
		return nil, err
	} else if v.param("upload") == "" && r.method != http.MethodPut && r.subresource == "" {
		return nil, refusal(http.StatusBadRequest, "The address names no upload.")
	}
	r.bucket, r.key, r.query = v.param("bucket"), v.param("key"), append(r.query, "uploadId", v.param("upload"))
	r.header = []string{"Content-Type", v.req.Header.Get("X-Object-Type")}
	return v.s3(r, doc)
}

// upload stores an object or a part, and returns its ETag.
func (v *visit) upload() (*web.Response, error) {
	if v.req.ContentLength < 0 {
		return nil, refusal(http.StatusLengthRequired, "An upload needs a length.")
	}
	h, err := v.uploadRequest(s3Request{method: http.MethodPut, query: []string{"partNumber", v.param("part")}, stream: v.req.Body, length: v.req.ContentLength}, nil)
	return plain(h.Get("Etag"), err)
}

func (v *visit) startUpload() (*web.Response, error) {
	var doc struct {
		ID string `xml:"UploadId"`
	}
	_, err := v.uploadRequest(s3Request{method: http.MethodPost, subresource: "uploads"}, &doc)
	return plain(doc.ID, err)
}

func (v *visit) completeUpload() (*web.Response, error) {
	type part struct {
		PartNumber int
		ETag       string
	}
	var doc struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []part
	}
	for i, etag := range v.params["etag"] {
		doc.Part = append(doc.Part, part{i + 1, etag})
	}
	text, err := xml.Marshal(doc)
	if err == nil {
		_, err = v.uploadRequest(s3Request{method: http.MethodPost, document: string(text)}, nil)
	}
	return plain("", err)
}

func (v *visit) abortUpload() (*web.Response, error) {
	_, err := v.uploadRequest(s3Request{method: http.MethodDelete}, nil)
	return plain("", err)
}
