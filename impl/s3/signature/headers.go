package signature

import (
	"strings"

	"apus/impl/s3/s3err"
	"apus/impl/web/http1"
)

const amzPrefix = "x-amz-"

// sensitive lists the prefixes of headers that must be signed. Otherwise the holder of a
// presigned URL could use it to copy anything that the signer may read, make the upload
// public, lock it, delete locked versions, or act as an import.
var sensitive = [...]string{
	"x-amz-copy", "x-amz-acl", "x-amz-grant", "x-amz-meta", "x-amz-bypass", "x-amz-object-", "x-amz-bucket-", "x-amz-tagging", "x-amz-apus-",
}

// checkUnsigned returns an error if the request has an unsigned header that must be signed. That is a sensitive header,
// or another spelling of a signed header, such as "content_md5" for "content-md5", which the server would merge with
// it.
//
// isSigned reports whether the signature covers a lower-case name. hasSignedForm reports whether it covers some
// spelling of a folded name. The error names the first such header in alphabetical order.
func (r *request) checkUnsigned(isSigned, hasSignedForm func(name string) bool) *s3err.Error {
	first := ""
	for key := range r.sent {
		name := strings.ToLower(key)
		// Skip a header that needs no signature, or that has one. If r.Sent is nil, no name has an underscore, so
		// nothing is merged. The last term is needed because a signature covers only the header that lookUp finds, and
		// another header can have the same name in lower case: the lower case of the Kelvin sign is "k".
		if !isSensitive(name) && (r.Sent == nil || !hasSignedForm(fold(name))) || isSigned(name) && http1.CanonicalName(name) == key {
			continue
		}
		if first == "" || name < first {
			first = name
		}
	}
	if first == "" {
		return nil
	}
	return s3err.AccessDenied.New("HeadersNotSigned", first).WithMessage("There were headers present in the request which were not signed")
}

// fold replaces underscores with hyphens, as the server does in header names before it passes a request to the filters.
func fold(name string) string { return strings.ReplaceAll(name, "_", "-") }

// isSensitive reports whether a header must always be signed; see sensitive. name is in lower case. The first test only
// saves time: "x-amz-acl" is the shortest of the prefixes.
func isSensitive(name string) bool {
	if len(name) < len("x-amz-acl") || name[0] != 'x' {
		return false
	}
	name = fold(name)
	for _, prefix := range sensitive {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// lookUp returns the values that the client has sent for a header, whose name must be in lower case. The HTTP server
// takes Host and Transfer-Encoding out of the headers, but clients can sign them, so lookUp restores their values.
func (r *request) lookUp(name string) ([]string, bool) {
	if name == "host" {
		if values, ok := r.sent["Host"]; ok {
			return values, true
		}
		return []string{r.Host}, true
	}
	if name == "transfer-encoding" { // the server removes it, and accepts no other value
		return []string{"chunked"}, true
	}
	values, ok := r.sent[http1.CanonicalName(name)]
	return values, ok && name == strings.ToLower(name)
}

// value returns the values of a header, joined with commas.
func (r *request) value(name string) string {
	values, _ := r.lookUp(name)
	return strings.Join(values, ",")
}
