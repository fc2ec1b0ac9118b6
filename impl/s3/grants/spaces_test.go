package grants

import (
	"testing"

	"apus/impl/s3/document"
)

func TestIDsKeepUnicodeSpaces(t *testing.T) {
	const id = "test:user\u00a0"
	if got, err := parseGrantee(" id=" + id + " "); got != id || err != nil {
		t.Errorf("in a header: %q, %v", got, err)
	}
	grant := &document.Element{Name: "Grant", Children: []*document.Element{
		{Name: "Grantee", Attr: map[string]string{"type": "CanonicalUser"}, Children: []*document.Element{{Name: "ID", Text: "\n " + id + "\n"}}},
		{Name: "Permission", Text: "READ"},
	}}
	if got, err := parseGrant(grant); got.Grantee != id || err != nil {
		t.Errorf("in a document: %q, %v", got.Grantee, err)
	}
}
