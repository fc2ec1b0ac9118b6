// Package s3err defines the errors of the S3 API: a table of codes with their statuses and
// messages, and the XML error document.
package s3err

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/web"
)

// Code names an error of the S3 API.
type Code string

// Error is an S3 error as it is reported to a client.
type Error struct {
	Code    Code
	Status  int
	Message string
	// Fields are additional elements after the message, which identify the error's subject.
	Fields []Field
	// Reason distinguishes the causes of one code. It appears only in logs and metrics.
	Reason string
	// Header holds additional response headers.
	Header http.Header
}

// Field is an element of the document: <Name>Value</Name>.
type Field struct{ Name, Value string }

var _ error = (*Error)(nil)

// New returns an error with the status and default message of its code. fields are pairs of
// name and value.
func (c Code) New(fields ...string) *Error {
	info, ok := table[c]
	if !ok {
		panic("s3err: unknown code: " + string(c))
	}
	e := &Error{Code: info.wireCode(c), Status: info.status, Message: info.text}
	return e.With(fields...)
}

// With adds fields, which are pairs of name and value, and returns e.
func (e *Error) With(fields ...string) *Error {
	for i := 0; i+1 < len(fields); i += 2 {
		e.Fields = append(e.Fields, Field{fields[i], fields[i+1]})
	}
	return e
}

// WithMessage returns an error with a custom message.
func (c Code) WithMessage(format string, args ...any) *Error {
	return c.New().WithMessage(format, args...)
}

// WithReason returns an error with a reason for logs and metrics.
func (c Code) WithReason(reason string) *Error {
	e := c.New()
	e.Reason = reason
	return e
}

// WithMessage replaces the message and returns e.
func (e *Error) WithMessage(format string, args ...any) *Error {
	e.Message = fmt.Sprintf(format, args...)
	return e
}

// Argument returns the error for a parameter or header with an invalid value.
func Argument(name, value, format string, args ...any) *Error {
	return InvalidArgument.New("ArgumentName", name, "ArgumentValue", value).WithMessage(format, args...)
}

func (e *Error) Error() string { return string(e.Code) + ": " + e.Message }

// Summary returns the code and the reason, for logs and metrics.
func (e *Error) Summary() string {
	if e.Reason == "" {
		return string(e.Code)
	}
	return string(e.Code) + "." + strings.ReplaceAll(e.Reason, " ", "_")
}

// Response returns the HTTP response for the error. id is the request ID. After RequestTimeout it closes the
// connection.
func (e *Error) Response(id string) *web.Response {
	resp := web.Text(e.Status, string(e.Document(id)), "application/xml")
	maps.Copy(resp.Header, e.Header)
	if e.Code == RequestTimeout {
		resp.Header.Set("Connection", "close")
	}
	return resp
}

// Document returns the error as XML.
func (e *Error) Document(id string) []byte {
	var b bytes.Buffer
	b.WriteString("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error>")
	writeElement(&b, "Code", string(e.Code))
	writeElement(&b, "Message", e.Message)
	if id != "" {
		writeElement(&b, "RequestId", id)
	}
	for _, f := range e.Fields {
		writeElement(&b, f.Name, f.Value)
	}
	if id != "" {
		writeElement(&b, "HostId", id) // the value of x-amz-id-2
	}
	b.WriteString("</Error>")
	return b.Bytes()
}

// writeElement writes an element with escaped text. A value that XML cannot represent is
// replaced by a placeholder.
func writeElement(b *bytes.Buffer, name, value string) {
	if !validXMLText(value) {
		value = "(invalid string)"
	}
	b.WriteString("<" + name + ">" + escape(value) + "</" + name + ">")
}

// escape escapes text for XML. Unlike xml.EscapeText, it leaves quotes and line feeds alone, because clients search the
// raw document for certain messages.
func escape(s string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\r", "&#13;").Replace(s)
}

// validXMLText reports whether XML 1.0 can represent s.
func validXMLText(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool {
		return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xfffe || r == 0xffff
	})
}

// codeInfo is the table entry of a code.
type codeInfo struct {
	status int
	text   string
	alias  Code // the code sent to clients, if different
}

// wireCode returns the code that clients see for c, whose table entry is a.
func (a codeInfo) wireCode(c Code) Code {
	if a.alias != "" {
		return a.alias
	}
	return c
}

// PartArgument returns the error for a part number outside the valid range.
func PartArgument(value string, limit int64) *Error {
	return Argument("partNumber", value, "Part number must be an integer between 1 and %s, inclusive", strconv.FormatInt(limit, 10))
}

// TooLarge returns the error for an upload above a limit. size is negative if it is unknown.
func TooLarge(size, limit int64) *Error {
	e := EntityTooLarge.New("ProposedSize", strconv.FormatInt(size, 10), "MaxSizeAllowed", strconv.FormatInt(limit, 10))
	if size < 0 {
		e.Fields = e.Fields[1:]
	}
	return e
}

// TooSmall returns the error for an upload or a part below a limit.
func TooSmall(size, limit int64) *Error {
	return EntityTooSmall.New("ProposedSize", strconv.FormatInt(size, 10), "MinSizeAllowed", strconv.FormatInt(limit, 10))
}
