package document

import (
	"bytes"
	"encoding/xml"
)

// Namespace is the XML namespace of S3's documents.
const Namespace = "http://s3.amazonaws.com/doc/2006-03-01/"

// Unmarshal is like xml.Unmarshal, for a client that reads a response into a type whose root is in [Namespace].
// It ignores the namespace of the root, because some stores send none or their own.
func Unmarshal(text []byte, doc any) error {
	d := xml.NewDecoder(bytes.NewReader(text))
	d.DefaultSpace = Namespace
	for {
		token, err := d.Token()
		if err != nil {
			return err
		}
		if root, ok := token.(xml.StartElement); ok {
			root.Name.Space = Namespace
			return d.DecodeElement(doc, &root)
		}
	}
}
