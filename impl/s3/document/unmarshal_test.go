package document

import (
	"encoding/xml"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnmarshalIgnoresTheNamespace(t *testing.T) {
	for text, want := range map[string]string{
		`<A xmlns="` + Namespace + `"><B>text</B></A>`: "text",
		xml.Header + `<A><B>text</B></A>`:              "text",
		`<A xmlns="urn:other"><B>text</B></A>`:         "text",
		`<Other><B>text</B></Other>`:                   "",
		`<A><B>`:                                       "",
		``:                                             "",
	} {
		var doc struct {
			XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ A"`
			B       string
		}
		err := Unmarshal([]byte(text), &doc)
		require.Equal(t, want == "", err != nil, text)
		require.Equal(t, want, doc.B, text)
	}
}
