package grants_test

import (
	"encoding/xml"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"apus/impl/s3/grants"
)

func TestCannedAndStored(t *testing.T) {
	for _, c := range []struct {
		canned, user string
		may          map[grants.Permission]bool
	}{
		{"private", "me", map[grants.Permission]bool{"READ": true, "WRITE": true, "READ_ACP": true, "WRITE_ACP": true}},
		{"private", "you", nil},
		{"public-read", "you", map[grants.Permission]bool{"READ": true}},
		{"public-read-write", "you", map[grants.Permission]bool{"READ": true, "WRITE": true}},
		{"authenticated-read", "you", map[grants.Permission]bool{"READ": true}},
		{"bucket-owner-read", "bucket", map[grants.Permission]bool{"READ": true}},
		{"bucket-owner-full-control", "bucket", map[grants.Permission]bool{"READ": true, "WRITE": true, "READ_ACP": true, "WRITE_ACP": true}},
		{"log-delivery-write", "a:.log_delivery", map[grants.Permission]bool{"WRITE": true, "READ_ACP": true}},
		{"log-delivery-write", "a:b", nil},
	} {
		list, ok := grants.Canned(c.canned, "bucket", "me")
		if !ok {
			t.Fatal(c.canned)
		}
		stored, err := grants.Decode(list.Encode())
		if err != nil || !reflect.DeepEqual(stored, list) {
			t.Errorf("%s: %s read as %+v, %v", c.canned, list.Encode(), stored, err)
		}
		for _, p := range []grants.Permission{"READ", "WRITE", "READ_ACP", "WRITE_ACP"} {
			if got := list.Allows(c.user, p, false); got != c.may[p] {
				t.Errorf("%s: %s may %s: %v", c.canned, c.user, p, got)
			}
		}
	}
	if _, ok := grants.Canned("open", "", ""); ok {
		t.Error("an unknown canned ACL was accepted")
	}
}

// The stored form is compatible with Python Swift's s3api in both directions.
func TestStoredForm(t *testing.T) {
	const stored = `{"Owner":"test:tester","Grant":[{"Permission":"READ","Grantee":"AllUsers"},{"Permission":"FULL_CONTROL","Grantee":"test:tester"}]}`
	list, err := grants.Decode(stored)
	if err != nil || list.Encode() != stored || !list.Allows("x", "READ", false) {
		t.Errorf("%+v %v %s", list, err, list.Encode())
	}
	none, err := grants.Decode("")
	if err != nil || none.Allows("x", "READ", false) || !none.Allows("x", "READ", true) || none.Encode() != `{"Owner":"","Grant":[]}` {
		t.Errorf("%+v %v", none, err)
	}
}

func TestDocument(t *testing.T) {
	list, _ := grants.Canned("public-read", "", "a<b")
	text, err := xml.Marshal(list.Document())
	if err != nil {
		t.Fatal(err)
	}
	back, err := grants.Parse(text)
	if err != nil || !reflect.DeepEqual(back, list) {
		t.Errorf("%s: %+v %v", text, back, err)
	}
	for _, text := range []string{
		"", "<AccessControlPolicy/>", "<AccessControlPolicy><Owner><ID>a</ID></Owner></AccessControlPolicy>",
		`<AccessControlPolicy><Owner><ID>a</ID></Owner><AccessControlList><Grant><Permission>ALL</Permission><Grantee xsi:type="CanonicalUser"><ID>b</ID></Grantee></Grant></AccessControlList></AccessControlPolicy>`,
		`<AccessControlPolicy><Owner><ID>a</ID></Owner><AccessControlList><Grant><Permission>READ</Permission><Grantee><ID>b</ID></Grantee></Grant></AccessControlList></AccessControlPolicy>`,
	} {
		if l, err := grants.Parse([]byte(text)); err == nil {
			t.Errorf("%s: %+v", text, l)
		}
	}
}

func TestFromHeader(t *testing.T) {
	for _, c := range []struct {
		name, value string
		want        *grants.List
		fails       bool
	}{
		{"X-Other", "x", nil, false},
		{"X-Amz-Acl", "private", &grants.List{Owner: "me", Grants: []grants.Grant{{"FULL_CONTROL", "me"}}}, false},
		{"X-Amz-Acl", "open", nil, true},
		{"X-Amz-Grant-Read", `id="a", uri="http://acs.amazonaws.com/groups/global/AllUsers"`,
			&grants.List{Owner: "me", Grants: []grants.Grant{{"READ", "a"}, {"READ", "AllUsers"}}}, false},
		{"X-Amz-Grant-Write-Acp", `id=a`, &grants.List{Owner: "me", Grants: []grants.Grant{{"WRITE_ACP", "a"}}}, false},
		{"X-Amz-Grant-Read", `uri="http://else"`, nil, true},
		{"X-Amz-Grant-Read", `emailAddress="a@b"`, nil, true},
		{"X-Amz-Grant-Read", `a`, nil, true},
	} {
		h := http.Header{}
		h.Set(c.name, c.value)
		got, err := grants.FromHeader(h, "bucket", "me")
		if (err != nil) != c.fails || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %s: %+v %v", c.name, c.value, got, err)
		}
	}
}

// Names are stored as ASCII, as Python's json module does.
func TestEncodeNonASCIINames(t *testing.T) {
	list, _ := grants.Canned("private", "é😀", "é😀")
	text := list.Encode()
	if want := `{"Owner":"\u00e9\ud83d\ude00","Grant":[{"Permission":"FULL_CONTROL","Grantee":"\u00e9\ud83d\ude00"}]}`; text != want {
		t.Errorf("%s, want %s", text, want)
	}
	if back, err := grants.Decode(text); err != nil || !back.OwnedBy("é😀", false) {
		t.Errorf("%v, %v", back, err)
	}
}

// Accounts have no email addresses, so no address resolves to a grantee.
func TestGrantsByEmail(t *testing.T) {
	_, byHeader := grants.FromHeader(http.Header{"X-Amz-Grant-Read": {`emailAddress="a@b"`}}, "bucket", "me")
	_, byDocument := grants.Parse([]byte(`<AccessControlPolicy><Owner><ID>me</ID></Owner><AccessControlList><Grant>
		<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="AmazonCustomerByEmail"><EmailAddress>a@b</EmailAddress></Grantee>
		<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`))
	for name, err := range map[string]error{"header": byHeader, "document": byDocument} {
		if err == nil || !strings.HasPrefix(err.Error(), "UnresolvableGrantByEmailAddress: ") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestQuotedGrantees(t *testing.T) {
	for header, want := range map[string][]string{
		`id="a:b,id=c:d"`:         {"a:b,id=c:d"},
		`id="a:b", id='c,d',id=e`: {"a:b", "c,d", "e"},
		`id="a:b'"`:               {"a:b'"},
		`id=o'hara,id=o'neill`:    {"o'hara", "o'neill"},
	} {
		list, err := grants.FromHeader(http.Header{"X-Amz-Grant-Read": {header}}, "bucket", "me")
		if err != nil {
			t.Fatal(header, err)
		}
		var got []string
		for _, g := range list.Grants {
			got = append(got, g.Grantee)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q", header, got)
		}
	}
}
