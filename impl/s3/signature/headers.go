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

// checkUnsigned rejects a request with an unsigned header that is sensitive, or that the server
// merges with a signed one. Names are in lower case; those passed to hasSignedForm are folded.
func (r *request) checkUnsigned(isSigned, hasSignedForm func(name string) bool) *s3err.Error {
	first := ""
	for key := range r.sent {
		name := strings.ToLower(key)
		// A signature covers only the header that lookUp finds. Others can have the same lower case:
		// that of the Kelvin sign is "k".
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

// fold returns the name under which the server passes a header on.
func fold(name string) string { return strings.ReplaceAll(name, "_", "-") }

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

// lookUp finds the values of a header by its name in lower case.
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
