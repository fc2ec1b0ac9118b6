package form_test

import (
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"apus/impl/s3/form"
	"apus/impl/s3/s3err"
)

const kind = `multipart/form-data; boundary=x`

// encode builds a form from name-value pairs; the file comes last.
func encode(file string, fields ...string) string {
	var b strings.Builder
	for i := 0; i < len(fields); i += 2 {
		b.WriteString("--x\r\nContent-Disposition: form-data; name=\"" + fields[i] + "\"\r\n\r\n" + fields[i+1] + "\r\n")
	}
	return b.String() + "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a b\"\r\n\r\n" + file + "\r\n--x--\r\n"
}

func code(err error) string {
	if f, ok := errors.AsType[*s3err.Error](err); ok {
		return string(f.Code)
	}
	return ""
}

func TestRead(t *testing.T) {
	f, err := form.Read(kind, strings.NewReader(encode("data", "Key", "up/${filename}", "acl", "private")))
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(f.File)
	if string(data) != "data" || err != nil || f.Fields["key"] != "up/a b" || f.Fields["acl"] != "private" {
		t.Errorf("%v %q %v", f.Fields, data, err)
	}
	for body, want := range map[string]string{
		"":                "IncorrectNumberOfFilesInPostRequest",
		"--x\r\nnonsense": "IncorrectNumberOfFilesInPostRequest",
		encode("", "a", strings.Repeat("b", 21<<10)):                                       "MaxPostPreDataLengthExceededError",
		strings.Repeat("--x\r\n\r\n\r\n", 1<<20):                                           "MalformedPOSTRequest", // fields without a name
		strings.Repeat("--x\r\nContent-Disposition: form-data; name=a\r\n\r\n\r\n", 1<<10): "MaxPostPreDataLengthExceededError",
		"--x\r\n" + strings.Repeat("a: "+strings.Repeat("b", 200)+"\r\n", 1<<13):           "MaxPostPreDataLengthExceededError",
	} {
		if _, err := form.Read(kind, strings.NewReader(body)); code(err) != want {
			t.Errorf("%.40q: %v, want %s", body, err, want)
		}
	}
}

const now = 1_800_000_000

func policy(t *testing.T, text string) (*form.Policy, error) {
	t.Helper()
	return form.ParsePolicy(base64.StdEncoding.EncodeToString([]byte(text)))
}

func TestPolicy(t *testing.T) {
	p, err := policy(t, `{"expiration":"2027-01-15T08:00:01Z","conditions":[{"bUcKeT":"b"},["StArTs-WiTh","$KeY","up/"],["eq","$acl","private"],["content-length-range",2,4]]}`)
	if err != nil {
		t.Fatal(err)
	}
	good := func() map[string]string {
		return map[string]string{"key": "up/x", "acl": "private", "policy": "…", "signature": "…", "x-ignore-me": "1"}
	}
	if err := p.Check(good(), "b", time.Unix(now, 0)); err != nil {
		t.Error(err)
	}
	for name, bad := range map[string]func() error{
		"late":   func() error { return p.Check(good(), "b", time.Unix(now+1, 0)) },
		"bucket": func() error { return p.Check(good(), "c", time.Unix(now, 0)) },
		"key":    func() error { f := good(); f["key"] = "x"; return p.Check(f, "b", time.Unix(now, 0)) },
		"acl":    func() error { f := good(); delete(f, "acl"); return p.Check(f, "b", time.Unix(now, 0)) },
		"extra":  func() error { f := good(); f["x-amz-meta-a"] = "x"; return p.Check(f, "b", time.Unix(now, 0)) },
	} {
		if err := bad(); code(err) != "AccessDenied" {
			t.Errorf("%s: %v", name, err)
		}
	}
	for data, want := range map[string]string{"a": "EntityTooSmall", "ab": "", "abcd": "", "abcde": "EntityTooLarge"} {
		if _, err := io.ReadAll(p.File(strings.NewReader(data))); code(err) != want {
			t.Errorf("%s: %v, want %s", data, err, want)
		}
	}
}

// A policy without a bucket condition would open all of its signer's buckets.
func TestPolicyWithoutBucket(t *testing.T) {
	p, err := policy(t, `{"expiration":"2027-01-15T08:00:01Z","conditions":[["starts-with","$key",""]]}`)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Check(map[string]string{"key": "x"}, "b", time.Unix(now, 0)); code(err) != "AccessDenied" {
		t.Error(err)
	}
}

// The limits on fields do not apply to the file.
func TestLargeFile(t *testing.T) {
	f, err := form.Read(kind, strings.NewReader(encode(strings.Repeat("d", 1<<20), "key", "k")))
	if err != nil {
		t.Fatal(err)
	}
	if data, err := io.ReadAll(f.File); len(data) != 1<<20 || err != nil {
		t.Errorf("%d bytes, %v", len(data), err)
	}
}

func TestBadPolicy(t *testing.T) {
	const begin = `{"expiration":"2027-01-15T08:00:01Z","conditions":`
	for _, text := range []string{
		"", "[]", "{}", `{"expiration":"soon","conditions":[]}`, `{"EXPIRATION":"2027-01-15T08:00:01Z","conditions":[]}`,
		`{"expiration":"2027-01-15T08:00:01Z"}`, `{"expiration":"2027-01-15T08:00:01Z","CONDITIONS":[]}`,
		begin + `[{}]}`, begin + `[["eq","key","x"]]}`, begin + `[["like","$key","x"]]}`,
		begin + `[["content-length-range",0]]}`, begin + `[["content-length-range",-1,0]]}`, begin + `[["content-length-range","a","b"]]}`,
	} {
		if _, err := policy(t, text); code(err) != "InvalidPolicyDocument" {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(encode("data", "key", "x"))
	f.Add("--x\r\n\r\n")
	f.Fuzz(func(t *testing.T, body string) {
		if got, err := form.Read(kind, strings.NewReader(body)); err == nil && got.File == nil {
			t.Error("a form without a file")
		}
	})
}

func TestEveryItemOfAContentTypeMustMatch(t *testing.T) {
	p, err := policy(t, `{"expiration":"2100-01-01T00:00:00Z","conditions":[{"bucket":"b"},["starts-with","$Content-Type","image/"]]}`)
	if err != nil {
		t.Fatal(err)
	}
	for value, allowed := range map[string]bool{
		"image/png": true, "image/png, image/gif": true, "image/png, text/html": false, "image/png;a=b,text/html": false, "text/html,image/png": false,
	} {
		if err := p.Check(map[string]string{"content-type": value}, "b", time.Unix(now, 0)); (err == nil) != allowed {
			t.Errorf("%q: %v", value, err)
		}
	}
}

func TestEverySizeRangeMustHold(t *testing.T) {
	p, err := policy(t, `{"expiration":"2100-01-01T00:00:00Z","conditions":[["content-length-range",2,4],["content-length-range",0,1e30]]}`)
	if err != nil || p.MinSize != 2 || p.MaxSize != 4 {
		t.Errorf("%+v %v", p, err)
	}
}

func TestSizeRangeInStrings(t *testing.T) {
	const doc = `{"expiration":"2027-01-15T08:00:01Z","conditions":[["content-length-range",`
	if p, err := policy(t, doc+`"2","4"]]}`); err != nil || p.MinSize != 2 || p.MaxSize != 4 {
		t.Errorf("%+v, %v", p, err)
	}
	for _, bounds := range []string{`"0","NaN"`, `"-1","4"`, `"","4"`, `"4","2"`, `0,null`} {
		if _, err := policy(t, doc+bounds+`]]}`); code(err) != "InvalidPolicyDocument" {
			t.Errorf("%s: %v", bounds, err)
		}
	}
}

func TestFilenameVariable(t *testing.T) {
	read := func(filename string, fields ...string) (*form.Form, error) {
		return form.Read(kind, strings.NewReader(strings.Replace(encode("", fields...), "a b", filename, 1)))
	}
	for filename, want := range map[string]string{"f.txt": "f.txt", "dir/f.txt": "f.txt", `C:\My Files\f.txt`: "f.txt", "": ""} {
		f, err := read(filename, "key", "up/${filename}", "x-amz-meta-name", "${filename}")
		if err != nil || f.Fields["key"] != "up/"+want || f.Fields["x-amz-meta-name"] != want {
			t.Errorf("%s: %v, %v", filename, f, err)
		}
	}
	_, err := read(strings.Repeat("f", 1<<10), "key", strings.Repeat("${filename}", 1<<10))
	if code(err) != "MaxPostPreDataLengthExceededError" {
		t.Errorf("expansion beyond the limit: %v", err)
	}
}
