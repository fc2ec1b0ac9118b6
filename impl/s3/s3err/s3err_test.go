package s3err_test

import (
	"encoding/xml"
	"io"
	"testing"

	"apus/impl/s3/s3err"
)

// document is the error document as a client parses it.
type document struct {
	XMLName                           xml.Name `xml:"Error"`
	Code, Message, RequestID, Key     string
	Id                                string `xml:"RequestId"`
	ArgumentName, ArgumentValue, Host string
}

func read(t *testing.T, e *s3err.Error) document {
	t.Helper()
	resp := e.Response("tx1")
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.Status != e.Status || resp.Header.Get("Content-Type") != "application/xml" {
		t.Fatalf("%v %d %v", err, resp.Status, resp.Header)
	}
	var d document
	if err := xml.Unmarshal(text, &d); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return d
}

func TestDocument(t *testing.T) {
	d := read(t, s3err.NoSuchKey.New("Key", "a<b>&\"c'"))
	if d.Code != "NoSuchKey" || d.Id != "tx1" || d.Key != "a<b>&\"c'" || d.Message == "" {
		t.Errorf("%+v", d)
	}
	if d := read(t, s3err.Argument("max-keys", "\x00\xff", "no %d", 7)); d.ArgumentValue != "(invalid string)" || d.Message != "no 7" {
		t.Errorf("%+v", d)
	}
	if d := read(t, s3err.VersionedBucketNotEmpty.New()); d.Code != "BucketNotEmpty" {
		t.Errorf("%+v", d)
	}
}

func TestSummary(t *testing.T) {
	e := s3err.AccessDenied.WithReason("clock is late")
	if e.Summary() != "AccessDenied.clock_is_late" || s3err.InvalidTag.New().Summary() != "InvalidTag" {
		t.Error(e.Summary())
	}
}
