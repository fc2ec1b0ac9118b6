package s3api

import (
	"encoding/xml"
	"net/http"

	"apus/impl/lib/atrest"
	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Server-side encryption with S3-managed keys (SSE-S3) is the encryption filter. It encrypts all new
// data or none, so neither a request nor a bucket can choose. This file only reports what it does, and
// refuses requests for anything else.
const (
	sseHeader = "X-Amz-Server-Side-Encryption"
	sseS3     = "AES256"
	sseKMS    = "aws:kms"

	// uploadEncryptionSysmeta marks an upload that was created with sseHeader.
	uploadEncryptionSysmeta = objectSysmeta + "Encryption"
)

// checkEncryptionHeaders refuses a request for encryption that would not take place.
func (c *call) checkEncryptionHeaders() error {
	algorithm := c.header.Get(sseHeader)
	switch {
	case algorithm != sseKMS && c.header.Get(sseHeader+"-Aws-Kms-Key-Id")+c.header.Get(sseHeader+"-Context") != "":
		return s3err.Argument("x-amz-server-side-encryption", algorithm, "A KMS key or encryption context requires the encryption method aws:kms.")
	case algorithm == "":
		return nil
	case algorithm != sseS3 && algorithm != sseKMS:
		return s3err.Argument("x-amz-server-side-encryption", algorithm, "The encryption method specified is not supported")
	case c.encrypts && isRead(c.client.Method):
		return s3err.Argument("x-amz-server-side-encryption", algorithm, "x-amz-server-side-encryption header is not supported for this operation.")
	}
	return c.requireEncryption(algorithm)
}

// requireEncryption returns an error unless new data is encrypted as algorithm says.
func (c *call) requireEncryption(algorithm string) error {
	switch {
	case !c.encrypts:
		return s3err.NotImplemented.WithMessage("Server-side encryption is not supported.")
	case algorithm != sseS3:
		return s3err.NotImplemented.WithMessage("Server-side encryption with KMS keys is not supported; use %s.", sseS3)
	}
	return nil
}

// checkUploadEncryption refuses a write to an upload that has asked for encryption, unless this proxy
// encrypts. Another proxy may have created the upload.
func (c *call) checkUploadEncryption(u *upload) error {
	if algorithm := u.header.Get(uploadEncryptionSysmeta); algorithm != "" {
		return c.requireEncryption(algorithm)
	}
	return nil
}

// reportEncryption adds sseHeader to a response about data that is encrypted.
func reportEncryption(resp *web.Response, encrypted bool) {
	if encrypted {
		resp.Header.Set(sseHeader, sseS3)
	}
}

// isEncrypted reports whether the data of the object in a response to GET or HEAD is encrypted. Nothing
// is known about the segments of a dynamic large object. An empty object has no cipher, but also no
// plaintext, so it is reported as its PUT was.
func (c *call) isEncrypted(resp *web.Response) bool {
	if resp.Header.Get("X-Object-Manifest") != "" {
		return false
	}
	return resp.Header.Get(atrest.CipherHeader) == atrest.Cipher || c.encrypts && resp.OK() && objectSize(resp) == 0
}

type encryptionConfiguration struct {
	XMLName   xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ServerSideEncryptionConfiguration"`
	Algorithm string   `xml:"Rule>ApplyServerSideEncryptionByDefault>SSEAlgorithm"`
	BucketKey bool     `xml:"Rule>BucketKeyEnabled"`
}

// encryptionHandler serves the bucket encryption operations. It stores no setting, which would
// become false when an operator disables encryption.
type encryptionHandler struct {
	call *call
}

func (h *encryptionHandler) getBucketEncryption() (*web.Response, error) {
	if err := h.call.checkBucket(); err != nil {
		return nil, err
	}
	if !h.call.encrypts {
		return nil, s3err.ServerSideEncryptionNotFound.New("BucketName", h.call.bucket)
	}
	return xmlResponse(encryptionConfiguration{Algorithm: sseS3})
}

// putBucketEncryption accepts the configuration that is in effect. Bucket keys concern only KMS.
func (h *encryptionHandler) putBucketEncryption() (*web.Response, error) {
	if err := h.call.checkBucket(); err != nil {
		return nil, err
	}
	text, err := h.call.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	doc, err := document.Parse(text, "ServerSideEncryptionConfiguration")
	if err != nil {
		return nil, err
	}
	algorithm, err := defaultAlgorithm(doc)
	if err == nil {
		err = h.call.requireEncryption(algorithm)
	}
	if err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// defaultAlgorithm returns the algorithm that an encryption configuration asks for.
func defaultAlgorithm(doc *document.Element) (string, error) {
	const byDefault, blocked = "ApplyServerSideEncryptionByDefault", "BlockedEncryptionTypes"
	rule := doc.Child("Rule")
	if rule == nil || rule.Child(byDefault) == nil {
		return "", s3err.MalformedXML.New()
	}
	settings := rule.Child(byDefault)
	algorithm := settings.TrimmedValue("SSEAlgorithm")
	switch types := rule.Child(blocked); {
	case algorithm != sseS3 && algorithm != sseKMS && algorithm != sseKMS+":dsse":
		return "", s3err.MalformedXML.New()
	case algorithm == sseS3 && settings.TrimmedValue("KMSMasterKeyID") != "":
		return "", s3err.Argument(byDefault, algorithm, "A KMSMasterKeyID is not applicable if the default SSE algorithm is not aws:kms.")
	case types != nil && types.TrimmedValue("EncryptionType") == "NONE":
		return "", s3err.NotImplemented.WithMessage("%s", noCustomerKeys)
	case types != nil && len(types.Children) > 0 && types.TrimmedValue("EncryptionType") != "SSE-C":
		return "", s3err.MalformedXML.New()
	}
	return algorithm, nil
}

// deleteBucketEncryption resets the configuration to the default, which is the only one.
func (h *encryptionHandler) deleteBucketEncryption() (*web.Response, error) {
	if err := h.call.checkBucket(); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusNoContent), nil
}
