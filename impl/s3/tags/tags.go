// Package tags implements S3 bucket and object tags: their validation, the XML and header
// forms in which clients send them, and the stored form, which is a query string:
// "key=value&key=value".
package tags

import (
	"encoding/xml"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"apus/impl/s3/document"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// Limits on the number of tags, and on their length in UTF-16 code units.
const (
	MaxPerObject = 10
	MaxPerBucket = 50
	maxKey       = 128
	maxValue     = 256
)

// Tag is a name with a value, which may be empty.
type Tag struct {
	Key   string `xml:"Key"`
	Value string `xml:"Value"`
}

// List is a set of tags, sorted by key.
type List []Tag

// Parse parses a Tagging document with at most limit tags.
func Parse(text []byte, limit int) (List, error) {
	doc, err := document.Parse(text, "Tagging")
	if err != nil {
		return nil, err
	}
	set := doc.Child("TagSet")
	if set == nil {
		return nil, s3err.MalformedXML.New()
	}
	return Read(set.Children, limit)
}

// Read parses elements that each have a Key and a Value.
func Read(elements []*document.Element, limit int) (List, error) {
	var list List
	for _, e := range elements {
		key, ok := e.Value("Key")
		value, has := e.Value("Value")
		if !ok || !has {
			return nil, s3err.MalformedXML.New()
		}
		list = append(list, Tag{key, value})
	}
	return list.validated(limit)
}

// FromHeader parses and validates the tags of an object in x-amz-tagging, which is a query string such as "a=1&b=2".
func FromHeader(value string) (List, error) {
	list, keys := Decode(value), map[string]bool{}
	for _, t := range list {
		keys[t.Key] = true
	}
	if text, err := url.QueryUnescape(value); err != nil || !utf8.ValidString(text) || len(keys) < len(list) {
		return nil, s3err.Argument("x-amz-tagging", value,
			"The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.")
	}
	return list.validated(MaxPerObject)
}

// validated validates the tags and returns them sorted.
func (l List) validated(limit int) (List, error) {
	if len(l) > limit {
		return nil, s3err.InvalidTag.WithMessage("At most %d tags are allowed, but there are %d.", limit, len(l))
	}
	slices.SortFunc(l, func(a, b Tag) int { return strings.Compare(a.Key, b.Key) })
	for i, t := range l {
		switch {
		case t.Key == "" || utf16Len(t.Key) > maxKey || !validChars(t.Key):
			return nil, s3err.InvalidTag.New("TagKey", t.Key).WithMessage("The TagKey you have provided is invalid")
		case utf16Len(t.Value) > maxValue || !validChars(t.Value):
			return nil, s3err.InvalidTag.New("TagKey", t.Key, "TagValue", t.Value).WithMessage("The TagValue you have provided is invalid")
		case strings.HasPrefix(strings.ToLower(t.Key), "aws:"):
			return nil, s3err.InvalidTag.New("TagKey", t.Key).WithMessage("System tags cannot be added/updated by requester")
		case i > 0 && l[i-1].Key == t.Key:
			return nil, s3err.InvalidTag.New("TagKey", t.Key).WithMessage("Cannot provide multiple Tags with the same key")
		}
	}
	return l, nil
}

func utf16Len(s string) int { return len(utf16.Encode([]rune(s))) }

// validChars reports whether s has only characters that Amazon allows in tags.
func validChars(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsNumber(r) && !unicode.Is(unicode.Z, r) && !strings.ContainsRune("_.:/=+-@", r)
	})
}

// Encode returns the stored form, which is "" for an empty list.
func (l List) Encode() string {
	params := make([]web.Param, 0, len(l))
	for _, t := range l {
		params = append(params, web.Param{Name: t.Key, Value: t.Value})
	}
	return web.EncodeQuery(params)
}

// Decode parses the output of Encode.
func Decode(text string) List {
	var list List
	for _, p := range web.ParseQuery(text) {
		list = append(list, Tag{p.Name, p.Value})
	}
	return list
}

// Document is the XML form of a List.
type Document struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Tagging"`
	Tags    tagSet   `xml:"TagSet"`
}

// tagSet is encoded even when it is empty.
type tagSet struct {
	Tags List `xml:"Tag"`
}

// Document returns the XML form of the list.
func (l List) Document() Document { return Document{Tags: tagSet{l}} }

// Has reports whether the list contains all tags of other.
func (l List) Has(other List) bool {
	return !slices.ContainsFunc(other, func(t Tag) bool { return !slices.Contains(l, t) })
}
