package document_test

import (
	"fmt"
	"strings"
	"testing"

	"apus/impl/s3/document"
)

func TestParse(t *testing.T) {
	e, err := document.Parse([]byte(`<?xml version="1.0"?>
<!-- said -->
<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/" xmlns:x="u"><Quiet> true </Quiet>
<Object><Key> a &lt;&#x41;</Key></Object><Object><Key>b</Key></Object></Delete>`), "Delete")
	if err != nil {
		t.Fatal(err)
	}
	objects := e.All("Object")
	if key, ok := objects[0].Value("Key"); e.TrimmedValue("Quiet") != "true" || len(objects) != 2 || key != " a <A" || !ok {
		t.Errorf("%+v", objects[0])
	}
	if e.Child("Object") != nil || e.Attr != nil {
		t.Errorf("%+v", objects[0])
	}
}

func TestUndeclaredContent(t *testing.T) {
	for inner, want := range map[string]string{
		`<Grant><Grantee xmlns:x="u" x:type="Group"><URI>u</URI></Grantee></Grant>`: "",
		`<Grant type="Group"/>`:                         "Grant cannot have attributes",
		`<Grant>READ</Grant>`:                           "Grant cannot have text",
		`<Grant><Until/></Grant>`:                       "Grant cannot have the element Until",
		`<Grant><Permission><ID/></Permission></Grant>`: "Permission cannot have the element ID",
	} {
		_, err := document.Parse([]byte("<AccessControlPolicy><AccessControlList>"+inner+"</AccessControlList></AccessControlPolicy>"), "AccessControlPolicy")
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", inner, err)
		}
	}
}

// Declared entities are never resolved or expanded.
func TestEntities(t *testing.T) {
	e, err := document.Parse([]byte(`<!DOCTYPE x [<!ENTITY a "aaaa"><!ENTITY e SYSTEM "file:///etc/passwd">]><AccessControlPolicy><Owner><ID>b&a;&e;</ID></Owner></AccessControlPolicy>`), "AccessControlPolicy")
	if err != nil || e.Child("Owner").TrimmedValue("ID") != "b" {
		t.Errorf("%+v %v", e, err)
	}
}

func TestLimits(t *testing.T) {
	distinct := func(format string, n int) (text string) {
		for i := range n {
			text += fmt.Sprintf(format, i)
		}
		return text
	}
	const object = "\n  <Object xmlns='x'>\n <Key>k</Key>\n <VersionId>1</VersionId>\n <ETag>e</ETag>\n <Size>1</Size>\n <LastModifiedTime>t</LastModifiedTime>\n </Object>"
	for name, c := range map[string]struct {
		inner string
		ok    bool
	}{
		"the longest list":     {strings.Repeat(object, 10_000), true},
		"text cut by comments": {"<Quiet>" + strings.Repeat("b<!---->", 1000) + "</Quiet>", true},
		"too many elements":    {strings.Repeat("<Object/>", 70_000), false},
		"too many comments":    {strings.Repeat("<!---->", 400_000), false},
		"unknown elements":     {distinct("<a%d/>", 33), false},
		"too many attributes":  {"<a" + distinct(" a%d=''", 9) + "/>", false},
		"long text":            {strings.Repeat("a", 33<<10), false},
		"long text in pieces":  {strings.Repeat(strings.Repeat("a", 1<<10)+"<!---->", 33), false},
		"long name":            {"<" + strings.Repeat("a", 33<<10) + "/>", false},
		"a late document type": {"<!DOCTYPE x>", false},
	} {
		if _, err := document.ParseList([]byte("<Delete>"+c.inner+"</Delete>"), "Delete", 10_000); (err == nil) != c.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRefused(t *testing.T) {
	for _, text := range []string{
		"", "text", "<Other/>", "<Delete>", "<Delete/><Delete/>", "<Delete></Other>", "<Delete/>text<",
		`<!DOCTYPE x [<!ENTITY e SYSTEM "file:///etc/passwd">]><Delete>&e;</Delete>`,
		`<!DOCTYPE x><Delete>&x;</Delete>`, "<Delete>&e;</Delete>", "<Delete>\x01</Delete>",
		strings.Repeat("<Delete>", 17) + strings.Repeat("</Delete>", 17),
	} {
		if e, err := document.Parse([]byte(text), "Delete"); err == nil {
			t.Errorf("%q: %+v", text, e)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"<a/>", "<a b='c'>d<e/></a>", "<a>&lt;</a>", "<!DOCTYPE a><a/>", "<a xmlns='b'/>"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if e, err := document.Parse([]byte(text), "a"); err == nil && e.Name != "a" {
			t.Errorf("%q: %+v", text, e)
		}
	})
}
