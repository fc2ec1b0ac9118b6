package objectlock

import "net/http"

// The S3 ACL of a version is sysmeta, which changes only when the version is stored again. A locked version cannot be. Its new
// ACL is therefore mutable metadata, like its tags, and overrides the sysmeta in every response (format version 15).
const (
	// ACLPrefix begins the headers of a changed ACL.
	ACLPrefix = MetadataPrefix + "Acl-"
	// GrantsHeader overrides the grants, and PrivateHeader the mark of a private object.
	GrantsHeader  = ACLPrefix + "Grants"
	PrivateHeader = ACLPrefix + "Private"
	// removed overrides sysmeta with nothing. An empty header would not be stored.
	removed = "-"
)

// aclHeader is a sysmeta header and the one that overrides it.
type aclHeader struct{ sysmeta, override string }

func aclHeaders() [2]aclHeader {
	return [...]aclHeader{{"X-Object-Sysmeta-S3api-Acl", GrantsHeader}, {"X-Object-Sysmeta-S3api-Private", PrivateHeader}}
}

// HasChangedACL reports whether ChangeACL has been applied to an object.
func HasChangedACL(object http.Header) bool {
	return object[GrantsHeader] != nil || object[PrivateHeader] != nil
}

// ChangeACL sets the headers of a POST that replaces the metadata with ACLPrefix. change has the new sysmeta, in which
// an empty value removes a header.
func ChangeACL(post, object, change http.Header) {
	for _, h := range aclHeaders() {
		value := object.Get(h.sysmeta)
		if change[h.sysmeta] != nil {
			value = change.Get(h.sysmeta)
		}
		if value == "" {
			value = removed
		}
		post.Set(h.override, value)
	}
}

// ApplyACL gives the header of an object the sysmeta of its changed ACL, if it has one.
func ApplyACL(object http.Header) {
	for _, h := range aclHeaders() {
		switch value := object[h.override]; {
		case len(value) == 0:
		case value[0] == removed:
			delete(object, h.sysmeta)
		default:
			object[h.sysmeta] = value
		}
	}
}
