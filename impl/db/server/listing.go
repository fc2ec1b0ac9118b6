package server

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/lib/pyjson"
	"apus/impl/swift"
	"apus/impl/web"
)

// Param returns a query parameter, which must be UTF-8. If it is repeated, the last value
// wins.
func Param(req *web.Request, name string) (value string, present bool, errResp *web.Response) {
	all := req.Query()[name]
	if len(all) == 0 {
		return "", false, nil
	}
	value = all[len(all)-1]
	if !utf8.ValidString(value) {
		return "", true, web.Plain(http.StatusBadRequest, "%q parameter not valid UTF-8", name)
	}
	return value, true, nil
}

// ListOptions parses the parameters of a listing. It rejects a limit above maxLimit.
func ListOptions(req *web.Request, maxLimit int) (broker.ListOptions, *web.Response) {
	var o broker.ListOptions
	var limit, reverse, path string
	var hasPath bool
	for _, p := range []struct {
		name    string
		value   *string
		present *bool
	}{
		{"limit", &limit, nil}, {"marker", &o.Marker, nil}, {"end_marker", &o.EndMarker, nil}, {"prefix", &o.Prefix, nil},
		{"delimiter", &o.Delimiter, nil}, {"reverse", &reverse, nil}, {"path", &path, &hasPath},
	} {
		v, present, errResp := Param(req, p.name)
		if errResp != nil {
			return o, errResp
		}
		*p.value = v
		if p.present != nil {
			*p.present = present
		}
	}
	if hasPath {
		o.Path = &path
	}
	o.Reverse = config.Truth(reverse)
	o.AllowReserved = config.Truth(req.Header.Get(swift.BackendAllowReservedNames))
	o.Limit = maxLimit
	if limit != "" && strings.Trim(limit, "0123456789") == "" {
		n, err := strconv.Atoi(limit)
		if err != nil || n > maxLimit {
			return o, web.HTML(http.StatusPreconditionFailed, fmt.Sprintf("Maximum limit is %d", maxLimit))
		}
		o.Limit = n
	}
	return o, nil
}

// formats lists the content types of listings, the default first.
var formats = []string{"text/plain", "application/json", "application/xml", "text/xml"}

// Format returns the content type for a listing, from the format parameter or else the Accept
// header.
func Format(req *web.Request) (string, *web.Response) {
	format, _, errResp := Param(req, "format")
	if errResp != nil {
		return "", errResp
	}
	switch strings.ToLower(format) {
	case "":
	case "json":
		return "application/json", nil
	case "xml":
		return "application/xml", nil
	default:
		return "text/plain", nil
	}
	chosen, err := web.Acceptable(req.Header.Get("Accept"), formats...)
	switch {
	case err != nil:
		return "", web.HTML(http.StatusBadRequest, "Invalid Accept header")
	case chosen == "":
		return "", web.NewResponse(http.StatusNotAcceptable)
	}
	return chosen, nil
}

// ReadRequest is a parsed GET or HEAD of an account or container.
type ReadRequest struct {
	Target
	Format string
	List   broker.ListOptions // of a GET
}

// ParseReadRequest parses a GET or HEAD whose path has minParts to maxParts segments, and
// checks the device. A listing may have at most limit entries.
func (b *Base) ParseReadRequest(req *web.Request, minParts, maxParts, limit int) (q ReadRequest, errResp *web.Response) {
	if q.Target, errResp = Split(req, minParts, maxParts); errResp != nil {
		return q, errResp
	}
	if req.Method == http.MethodGet {
		if q.List, errResp = ListOptions(req, limit); errResp != nil {
			return q, errResp
		}
	}
	if q.Format, errResp = Format(req); errResp != nil {
		return q, errResp
	}
	return q, b.CheckDevice(q.Device)
}

// Listing builds the body of a listing in one of the formats. Call Entry or Subdir for every
// entry.
type Listing struct {
	format string
	b      []byte
	count  int
	open   string // ends the root tag in XML, before the first entry
	close  string
	kind   string // element of an entry in XML
}

// listingBuffers pools the buffers of sent listings. Buffers above maxPooledSize are dropped,
// so a listing of very long names does not pin memory.
var listingBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 64<<10); return &b }}

const maxPooledSize = 8 << 20

// NewListing starts a listing of the account or container name. root and kind are the XML
// element names of the listing and of an entry.
func NewListing(format, root, name, kind string) *Listing {
	l := &Listing{format: format, kind: kind, b: Buffer()}
	switch {
	case l.isJSON():
		l.b, l.close = append(l.b, '['), "]"
	case l.isXML():
		l.b = append(l.b, `<?xml version="1.0" encoding="UTF-8"?>`+"\n"...)
		l.b = append(appendAttribute(append(l.b, "<"+root+` name="`...), name), '"')
		l.open, l.close = ">", "</"+root+">"
		if root == "account" {
			l.open = ">\n"
		}
	}
	return l
}

func (l *Listing) isJSON() bool { return strings.HasSuffix(l.format, "/json") }
func (l *Listing) isXML() bool  { return strings.HasSuffix(l.format, "/xml") }

// Field is one property of an entry. Text is used if Number is nil.
type Field struct {
	Name   string
	Text   []byte
	Number *int64
}

// Entry adds an entry. Plain text shows only its name.
func (l *Listing) Entry(name []byte, fields []Field) {
	switch {
	case l.isJSON():
		l.comma()
		l.b = append(l.b, '{')
		for i, f := range fields {
			if i > 0 {
				l.b = append(l.b, ", "...)
			}
			l.b = append(append(append(l.b, '"'), f.Name...), `": `...)
			if f.Number != nil {
				l.b = strconv.AppendInt(l.b, *f.Number, 10)
			} else {
				l.b = pyjson.AppendListingString(l.b, f.Text)
			}
		}
		l.b = append(l.b, '}')
	case l.isXML():
		l.openXML()
		l.b = append(l.b, "<"+l.kind+">"...)
		for _, f := range fields {
			text := string(f.Text)
			if f.Number != nil {
				text = strconv.FormatInt(*f.Number, 10)
			}
			l.b = appendElement(l.b, f.Name, text)
		}
		l.b = append(l.b, "</"+l.kind+">"...)
		l.endXML()
	default:
		l.b = append(append(l.b, name...), '\n')
	}
	l.count++
}

// Subdir adds a group of names.
func (l *Listing) Subdir(name []byte) {
	switch {
	case l.isJSON():
		l.comma()
		l.b = append(pyjson.AppendListingString(append(l.b, `{"subdir": `...), name), '}')
	case l.isXML():
		l.openXML()
		l.b = append(appendAttribute(append(l.b, `<subdir name="`...), string(name)), '"')
		if l.kind == "object" {
			l.b = append(appendElement(append(l.b, '>'), "name", string(name)), "</subdir>"...)
		} else {
			l.b = append(l.b, " />"...)
		}
		l.endXML()
	default:
		l.b = append(append(l.b, name...), '\n')
	}
	l.count++
}

func (l *Listing) comma() {
	if l.count > 0 {
		l.b = append(l.b, ", "...)
	}
}

// openXML ends the first tag before the first entry.
func (l *Listing) openXML() {
	if l.count == 0 {
		l.b = append(l.b, l.open...)
	}
}

// endXML breaks the line after the entries of an account, as upstream does.
func (l *Listing) endXML() {
	if l.kind == "container" {
		l.b = append(l.b, '\n')
	}
}

// body is the response body of a listing. Closing it returns its buffer to the pool.
type body struct {
	bytes.Reader
	buf *[]byte
}

func (b *body) Close() error {
	b.Reset(nil)
	if b.buf != nil && cap(*b.buf) <= maxPooledSize {
		listingBuffers.Put(b.buf)
	}
	b.buf = nil
	return nil
}

// Response returns the listing as a response, with status 204 if the body is empty. No entries
// may be added afterwards.
func (l *Listing) Response(h http.Header) *web.Response {
	switch {
	case l.count > 0 || !l.isXML():
		l.b = append(l.b, l.close...)
	case l.kind == "container": // the account's line break makes it not empty
		l.b = append(append(l.b, l.open...), l.close...)
	default:
		l.b = append(l.b, " />"...)
	}
	h.Set("Content-Type", l.format+"; charset=utf-8")
	status := http.StatusOK
	if len(l.b) == 0 {
		status = http.StatusNoContent
	}
	return BufferResponse(status, h, l.b)
}

// Buffer returns an empty buffer for a listing.
func Buffer() []byte { return (*listingBuffers.Get().(*[]byte))[:0] }

// BufferResponse returns a response with the body b, which [Buffer] reuses once the body is closed.
func BufferResponse(status int, h http.Header, b []byte) *web.Response {
	return &web.Response{Status: status, Header: h, Body: web.Track("listing", &body{*bytes.NewReader(b), &b}), ContentLength: int64(len(b))}
}

// Text and attributes escape differently, as upstream's library writes them.
var (
	xmlTextEscapes      = strings.NewReplacer(xmlEscapes()...)
	xmlAttributeEscapes = strings.NewReplacer(xmlEscapes(`"`, "&quot;", "\n", "&#10;", "\t", "&#09;")...)
	// xmlNonCharacters is separate so that the other replacers work on single bytes, which is
	// faster.
	xmlNonCharacters = strings.NewReplacer("\uFFFE", unprintable, "\uFFFF", unprintable)
)

// unprintable replaces characters that XML cannot represent, even escaped.
const unprintable = "\uFFFD"

// xmlEscapes returns replacer pairs for single bytes, starting with those in more.
func xmlEscapes(more ...string) []string {
	pairs := append(more, "&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#13;") // a bare \r is read as a newline
	for c := range byte(' ') {
		if c != '\n' && c != '\t' && c != '\r' {
			pairs = append(pairs, string([]byte{c}), unprintable)
		}
	}
	return pairs
}

func escapeXML(escapes *strings.Replacer, s string) string {
	if strings.Contains(s, "\xef\xbf") { // the common prefix of both non-characters
		s = xmlNonCharacters.Replace(s)
	}
	return escapes.Replace(s)
}

// appendElement appends <name>text</name>, or <name /> without text.
func appendElement(b []byte, name, text string) []byte {
	b = append(append(b, '<'), name...)
	if text == "" {
		return append(b, " />"...)
	}
	b = append(append(b, '>'), escapeXML(xmlTextEscapes, text)...)
	return append(append(append(b, "</"...), name...), '>')
}

func appendAttribute(b []byte, s string) []byte {
	return append(b, escapeXML(xmlAttributeEscapes, s)...)
}
