// Package form parses the forms of browser-based S3 uploads (POST Object), and the policies
// that restrict them.
//
// A form is multipart/form-data. All fields precede the file, which is returned unread. A
// policy is a JSON document with an expiration and conditions on the fields; its signer
// authorizes anyone to submit a matching form.
package form

import (
	"io"
	"mime"
	"mime/multipart"
	"strings"

	"apus/impl/s3/s3err"
)

const (
	// maxFieldBytes limits the total size of the fields before the file.
	maxFieldBytes = 20 << 10
	maxFieldCount = 100
	// maxPreamble limits everything before the file, including boundaries and part headers.
	maxPreamble = 128 << 10
)

// Form is a parsed upload form.
type Form struct {
	// Fields is keyed by lower-case field name.
	Fields map[string]string
	File   io.Reader
}

// Is reports whether contentType is that of a form.
func Is(contentType string) bool {
	kind, _, err := mime.ParseMediaType(contentType)
	return err == nil && kind == "multipart/form-data"
}

// Read reads the fields of a form, and stops at the start of the file's data, which the caller reads from Form.File. It
// replaces ${filename} in the fields. It returns MaxPostPreDataLengthExceeded if what precedes the file exceeds a
// limit.
func Read(contentType string, body io.Reader) (*Form, error) {
	_, params, err := mime.ParseMediaType(contentType)
	if err != nil || params["boundary"] == "" {
		return nil, s3err.MalformedPOSTRequest.New()
	}
	f := &Form{Fields: map[string]string{}}
	head := &preambleLimiter{in: body, left: maxPreamble}
	parts := multipart.NewReader(head, params["boundary"])
	left := int64(maxFieldBytes)
	for range maxFieldCount {
		part, err := parts.NextRawPart()
		if head.left <= 0 {
			break
		}
		if err != nil {
			return nil, s3err.IncorrectNumberOfFiles.New()
		}
		name := strings.ToLower(part.FormName())
		if name == "" {
			return nil, s3err.MalformedPOSTRequest.New()
		}
		if name == "file" {
			f.File, head.inFile = part, true
			if !f.expandFilename(part.FileName(), left) {
				break
			}
			return f, nil
		}
		value, err := io.ReadAll(io.LimitReader(part, left+1))
		if err != nil {
			return nil, s3err.MalformedPOSTRequest.New()
		}
		if left -= int64(len(name) + len(value)); left < 0 {
			break
		}
		f.Fields[name] = string(value)
	}
	return nil, s3err.MaxPostPreDataLengthExceeded.New()
}

// expandFilename replaces ${filename} in all fields by the last element of path. It returns false
// if the fields would grow by more than left bytes.
func (f *Form) expandFilename(path string, left int64) bool {
	const variable = "${filename}"
	filename := path[strings.LastIndexAny(path, `/\`)+1:]
	for name, value := range f.Fields {
		if left -= int64(strings.Count(value, variable)) * int64(len(filename)-len(variable)); left < 0 {
			return false
		}
		f.Fields[name] = strings.ReplaceAll(value, variable, filename)
	}
	return true
}

// preambleLimiter limits the bytes read before the file, but not the file itself.
type preambleLimiter struct {
	in     io.Reader
	left   int64
	inFile bool
}

func (b *preambleLimiter) Read(p []byte) (int, error) {
	if b.inFile {
		return b.in.Read(p)
	}
	if b.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := b.in.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}
