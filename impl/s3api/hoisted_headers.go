package s3api

import (
	"strings"

	"apus/impl/s3/payload"
	"apus/impl/web"
	"apus/impl/web/http1"
)

// restoreHoistedHeaders turns the x-amz-* parameters of a presigned URL back into headers.
// SDKs hoist the signer's headers, such as a lock or an ACL, into the query because another
// party sends the request. Signature version 4 signs all parameters.
func (c *call) restoreHoistedHeaders() {
	if c.sig.Version != 4 || !c.sig.Presigned {
		return
	}
	for _, p := range web.ParseQuery(c.client.RawQuery) {
		name := strings.ToLower(p.Name)
		if !c.isHoisted(name, p.Value) {
			continue
		}
		name = http1.CanonicalName(name)
		c.header[name] = []string{p.Value}
		if c.client.Sent != nil {
			c.client.Sent[name] = []string{p.Value}
		}
	}
}

// isHoisted reports whether a parameter of a presigned URL stands for a header. Version 2 of the SDK for
// JavaScript also hoists some standard headers, which those of the request override.
func (c *call) isHoisted(name, value string) bool {
	switch name {
	case "cache-control", "content-disposition", "content-encoding", "content-language", "content-md5", "content-type":
		return c.header.Get(name) == "" && !hasControl(value)
	}
	return strings.HasPrefix(name, "x-amz-") && !onlyInURL(name, value)
}

// onlyInURL reports whether a parameter describes the signature, or a body that the signer did
// not know. SDKs then add the checksum of an empty body, which Amazon ignores.
func onlyInURL(name, value string) bool {
	switch name {
	case "x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-expires", "x-amz-signedheaders", "x-amz-signature",
		"x-amz-security-token", "x-amz-content-sha256", "x-amz-decoded-content-length", "x-amz-trailer", "x-amz-user-agent":
		return true
	}
	if algorithm, ok := strings.CutPrefix(name, "x-amz-checksum-"); ok {
		return payload.IsEmptyChecksum(algorithm, value)
	}
	return strings.HasPrefix(name, "x-amz-sdk-")
}
