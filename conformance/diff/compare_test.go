package diff

import (
	"bufio"
	"context"
	"net"
	"reflect"
	"strings"
	"testing"
)

func newResponse(status int, body string, headers ...string) *Response {
	a := &Response{Status: status, Body: body}
	for i := 0; i < len(headers); i += 2 {
		a.Header = append(a.Header, Header{headers[i], headers[i+1]})
	}
	return a
}

func TestCompare(t *testing.T) {
	object := &Request{Method: "GET", Target: "/v1/a/c/o"}
	for _, tt := range []struct {
		name string
		r    *Request
		a, b *Response
		want []Difference
	}{
		{"equal", object, newResponse(200, "x", "Etag", "1"), newResponse(200, "x", "Etag", "1"), nil},
		{"status hides the rest", object, newResponse(200, "x"), newResponse(404, "y", "A", "b"), []Difference{{"status", "200", "404"}}},
		{"body", object, newResponse(200, "x"), newResponse(200, "y"), []Difference{{"body", "x", "y"}}},
		{"only in B", object, newResponse(200, ""), newResponse(200, "", "Etag", "1"), []Difference{{"header etag", "", "1"}}},
		{"empty is not absent", object, newResponse(200, ""), newResponse(200, "", "Etag", ""), []Difference{{"header etag", "", `""`}}},
		{"case", object, newResponse(200, "", "etag", "1"), newResponse(200, "", "Etag", "1"), []Difference{{"case etag", "etag", "Etag"}}},
		{"twice", object, newResponse(200, "", "A", "1", "A", "2"), newResponse(200, "", "A", "1"), []Difference{{"header a", "1\n2", "1"}}},
		{"order", object, newResponse(200, "", "A", "1", "B", "2"), newResponse(200, "", "B", "2", "A", "1"), nil},
		{"dates", object, newResponse(200, "", "Date", "Thu, 26 Nov 2026 00:06:09 GMT"), newResponse(200, "", "Date", "Fri, 27 Nov 2026 10:06:09 GMT"), nil},
		{"form of dates", object, newResponse(200, "", "Date", "Thu, 26 Nov 2026 00:06:09 GMT"), newResponse(200, "", "Date", "Thu, 26 Nov 2026 00:06:09 UTC"),
			[]Difference{{"header date", "<date>", "Thu, 26 Nov 2026 00:06:09 UTC"}}},
		{"old dates matter", object, newResponse(200, "", "Expires", "Thu, 01 Dec 1994 16:00:00 GMT"), newResponse(200, "", "Expires", "Thu, 01 Dec 1995 16:00:00 GMT"),
			[]Difference{{"header expires", "Thu, 01 Dec 1994 16:00:00 GMT", "Thu, 01 Dec 1995 16:00:00 GMT"}}},
		{"near expiry", object, newResponse(200, "", "X-Delete-At", "1800000000"), newResponse(200, "", "X-Delete-At", "1800000002"), nil},
		{"other expiry", object, newResponse(200, "", "X-Delete-At", "1800000000"), newResponse(200, "", "X-Delete-At", "1800000100"),
			[]Difference{{"header x-delete-at", "1800000000", "1800000100"}}},
		{"versions by number", object, newResponse(200, "1795653235.51119", "X-Object-Version-Id", "1795653235.51119"),
			newResponse(200, "1795653239.00000", "X-Object-Version-Id", "1795653239.00000"), nil},
		{"JSON", object, newResponse(200, `{"b":1,"a":"\u00fc"}`, "Content-Type", "application/json"), newResponse(200, `{"a": "ü", "b": 1}`, "Content-Type", "application/json"), nil},
		{"JSON lists have an order", object, newResponse(200, `[1,2]`, "Content-Type", "application/json"), newResponse(200, `[2,1]`, "Content-Type", "application/json"),
			[]Difference{{"body", "[\n 1,\n 2\n]", "[\n 2,\n 1\n]"}}},
		{"sets", object, newResponse(200, "", "Allow", "GET, HEAD", "Access-Control-Allow-Headers", "a, b"), newResponse(200, "", "Allow", "HEAD,GET", "Access-Control-Allow-Headers", "b, a"), nil},
		{"other sets", object, newResponse(200, "", "Allow", "GET, HEAD"), newResponse(200, "", "Allow", "HEAD, PUT"), []Difference{{"header allow", "GET, HEAD", "HEAD, PUT"}}},
		{"boundaries", object, newResponse(206, "--0c9c33624866a82c767838ebb0de2d24\r\n", "Content-Type", "multipart/byteranges;boundary=0c9c33624866a82c767838ebb0de2d24"),
			newResponse(206, "--624122598ef245522f3000cc1a7a2b4b\r\n", "Content-Type", "multipart/byteranges;boundary=624122598ef245522f3000cc1a7a2b4b"), nil},
		{"ETag of manifests", object, newResponse(200, "[]", "Content-Type", "application/json; charset=utf-8", "X-Static-Large-Object", "True", "Etag", "0c9c33624866a82c767838ebb0de2d24"),
			newResponse(200, "[]", "Content-Type", "application/json; charset=utf-8", "X-Static-Large-Object", "True", "Etag", "624122598ef245522f3000cc1a7a2b4b"), nil},
		{"ETag of JSON", object, newResponse(200, "[]", "Content-Type", "application/json; charset=utf-8", "Etag", "0c9c33624866a82c767838ebb0de2d24"),
			newResponse(200, "[]", "Content-Type", "application/json; charset=utf-8", "Etag", "624122598ef245522f3000cc1a7a2b4b"),
			[]Difference{{"header etag", "0c9c33624866a82c767838ebb0de2d24", "624122598ef245522f3000cc1a7a2b4b"}}},
		{"devices", object, newResponse(200, `["http://127.0.0.1:44995/d1/176/AUTH_test"]`, "Content-Type", "application/json"),
			newResponse(200, `["http://10.0.0.2:6202/sdb/2170/AUTH_test"]`, "Content-Type", "application/json"), nil},
		{"number of devices", object, newResponse(200, `["http://127.0.0.1:44995/d1/176/a"]`, "Content-Type", "application/json"),
			newResponse(200, `["http://10.0.0.2:6202/d1/1/a","http://10.0.0.3:6202/d2/1/a"]`, "Content-Type", "application/json"),
			[]Difference{{"body", "[\n \"<device>/a\"\n]", "[\n \"<device>/a\",\n \"<device>/a\"\n]"}}},
		{"length of HEAD", &Request{Method: "HEAD", Target: "/v1/a/c/o"}, newResponse(200, "", "Content-Length", "5"), newResponse(200, "", "Content-Length", "6"),
			[]Difference{{"header content-length", "5", "6"}}},
		{"usage of accounts", &Request{Method: "GET", Target: "/v1/a"}, newResponse(200, `[{"bytes":5,"count":1,"name":"c"}]`, "Content-Type", "application/json", "X-Account-Bytes-Used", "5"),
			newResponse(200, `[{"bytes":0,"count":0,"name":"c"}]`, "Content-Type", "application/json", "X-Account-Bytes-Used", "0"), nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var left, right normalizer
			if got := compare(tt.r, left.response(tt.a), right.response(tt.b)); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("%+v, want %+v", got, tt.want)
			}
		})
	}
}

// TestRejectedVersion checks that a version ID that only one endpoint includes in an error
// response does not affect the numbering of later versions.
func TestRejectedVersion(t *testing.T) {
	var left, right normalizer
	left.response(newResponse(400, ""))
	right.response(newResponse(400, "", "X-Object-Version-Id", "1795653235.51119"))
	a := left.response(newResponse(404, "", "X-Object-Version-Id", "1795653239.00001"))
	b := right.response(newResponse(404, "", "X-Object-Version-Id", "1795653239.00002"))
	if got := compare(&Request{Method: "DELETE", Target: "/v1/a/c/o"}, a, b); len(got) != 0 {
		t.Errorf("%+v", got)
	}
	b = right.response(newResponse(412, "", "X-Object-Version-Id", "1795653235.51119"))
	if v := b.Get("X-Object-Version-Id"); v != "<refused version>" {
		t.Errorf("named again: %s", v)
	}
}

func TestDropSharedState(t *testing.T) {
	for _, tt := range []struct {
		name string
		s    Sequence
		r    Request
		want string
	}{
		{"account", Sequence{}, Request{Method: "GET", Target: "/v1/{acct}?limit=1"}, ""},
		{"own account", Sequence{Private: true}, Request{Method: "GET", Target: "/v1/{acct}"}, "x"},
		{"account by host", Sequence{}, Request{Method: "GET", Target: "/", Host: "{acct}.example.net"}, ""},
		{"container by host", Sequence{}, Request{Method: "GET", Target: "/", Host: "{c0}.{acct}.example.net"}, "x"},
		{"object by host", Sequence{}, Request{Method: "GET", Target: "/c/o", Host: "{acct}.example.net"}, "x"},
		{"container", Sequence{}, Request{Method: "GET", Target: "/v1/{acct}/{c0}"}, "x"},
		{"shared container", Sequence{Shared: true}, Request{Method: "GET", Target: "/v1/{acct}/{c0}"}, ""},
		{"shared container with the sequence's prefix", Sequence{Shared: true}, Request{Method: "GET", Target: "/v1/{acct}/{c0}?prefix={p}"}, "x"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := newResponse(200, "x")
			if dropSharedState(&tt.s, &tt.r, a); a.Body != tt.want {
				t.Errorf("%q, want %q", a.Body, tt.want)
			}
		})
	}
}

func TestExpand(t *testing.T) {
	n := &placeholders{account: "AUTH_x", containers: "d-1-", now: 1000, versions: []string{"1.1", "2.2"}}
	for _, tt := range []struct{ text, want string }{
		{"plain", "plain"}, {"/v1/{acct}/{c0}/{p}o", "/v1/AUTH_x/d-1-0/o"}, {"{now+60} {now-60}", "1060 940"},
		{"{version} {version1}", "2.2 1.1"}, {"{etag}", "0"}, {`{"json": "{c1}"}`, `{"json": "d-1-1"}`},
		{"{sign:sha1:GET:60:/v1/{acct}/{c0}/o:key}", sign("sha1", "key", "GET\n60\n/v1/AUTH_x/d-1-0/o")},
	} {
		if got := n.expand(tt.text); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.text, got, tt.want)
		}
	}
	n.record(&Request{Target: "/v1/a/c/o"}, newResponse(200, "", "X-Object-Version-Id", "3.3", "Etag", `"abc"`))
	n.record(&Request{Target: "/v1/a/c/o?version-id=4.4"}, newResponse(401, "", "X-Object-Version-Id", "4.4"))
	if got := n.expand("{version} {etag}"); got != "3.3 abc" {
		t.Error(got)
	}
}

func TestKnownDifferences(t *testing.T) {
	server := newResponse(400, "<html>", "Content-Type", "text/html; charset=UTF-8")
	fromPipeline := newResponse(400, "x", "Content-Type", "text/plain", "X-Trans-Id", "<txid>")
	status := Difference{"status", "400", "201"}
	for _, tt := range []struct {
		name string
		r    Request
		d    Difference
		a, b *Response
		want string
	}{
		{"a version that was not written", Request{Method: "PUT", Target: "/v1/a/c/o", Header: []Header{{"If-None-Match", "*"}}}, Difference{"header etag", "", "e"},
			newResponse(412, ""), newResponse(412, "", "Etag", "e"), "unwritten-version"},
		{"a version that was written", Request{Method: "PUT", Target: "/v1/a/c/o", Header: []Header{{"If-None-Match", "*"}}}, Difference{"header etag", "f", "e"},
			newResponse(412, "", "Etag", "f"), newResponse(412, "", "Etag", "e"), ""},
		{"a version of an invalid link", Request{Method: "PUT", Target: "/v1/a/c/o", Header: []Header{{"If-None-Match", "*"}}}, status,
			newResponse(412, ""), newResponse(400, "Non-integer X-Delete-At", "X-Object-Version-Id", "<version0>"), "unwritten-version"},
		{"an error before a version is written", Request{Method: "PUT", Target: "/v1/a/c/o", Header: []Header{{"If-None-Match", "*"}}}, status,
			newResponse(412, ""), newResponse(400, "Metadata name too long"), ""},
		{"header name that is not a token", Request{Method: "PUT", Target: "/v1/a", Header: []Header{{"X-(A)", "x"}}}, status, server, newResponse(201, ""), "malformed-head"},
		{"space in the target", Request{Method: "PUT", Target: "/v1/a b"}, status, server, newResponse(201, ""), "malformed-head"},
		{"bytes in a name", Request{Method: "PUT", Target: "/v1/a", Header: []Header{{"X-\xc3\xbc", "x"}}}, status, server, newResponse(201, ""), ""},
		{"good request", Request{Method: "PUT", Target: "/v1/a%2", Header: []Header{{"X-A", "\xc3\xbc"}}}, status, server, newResponse(201, ""), ""},
		{"rejected by the pipeline", Request{Method: "PUT", Target: "/v1/a b"}, status, fromPipeline, newResponse(201, ""), ""},
		{"lowered name", Request{Method: "PUT", Target: "/v1/a/c", Header: []Header{{"x-container-meta-\xc3\xbc", "x"}}}, Difference{"status", "201", "400"},
			newResponse(201, ""), newResponse(400, "Metadata must be valid UTF-8"), "names-lowered"},
		{"name unaffected by lowercasing", Request{Method: "PUT", Target: "/v1/a/c", Header: []Header{{"x-container-meta-\xe2\x82\xac", "\xc3\xbc"}}}, Difference{"status", "201", "400"},
			newResponse(201, ""), newResponse(400, "Metadata must be valid UTF-8"), ""},
		{"Python Swift crashes", Request{Method: "PUT", Target: "/v1/a"}, Difference{"status", "404", "500"}, newResponse(404, ""), newResponse(500, "An error occurred"), "crash"},
		{"apus crashes", Request{Method: "PUT", Target: "/v1/a"}, Difference{"status", "500", "404"}, newResponse(500, ""), newResponse(404, ""), ""},
		{"order of failures", Request{Method: "POST", Target: "/v1/a?bulk-delete"}, Difference{"body", "", ""}, newResponse(200, "x, 1\ny, 2\n"), newResponse(200, "y, 2\nx, 1\n"), "bulk-order"},
		{"other failures", Request{Method: "POST", Target: "/v1/a?bulk-delete"}, Difference{"body", "", ""}, newResponse(200, "x, 1\ny, 2\n"), newResponse(200, "y, 2\nx, 2\n"), ""},
		{"null version in history mode, with another error", Request{Method: "DELETE", Target: "/v1/a/c/o?version-id=null"}, Difference{"status", "400", "412"},
			newResponse(400, "Bad X-If-Delete-At header value"), newResponse(412, ""), "history-null"},
		{"containers deleted by an unauthorized user", Request{Method: "POST", Target: "/v1/a?bulk-delete", User: Guest}, Difference{"body", "", ""},
			newResponse(200, "Errors:\nc, 403 Forbidden\n"), newResponse(200, "Errors:\nc, 409 Conflict\n"), "rights-before-versions"},
		{"a container and its object deleted by an unauthorized user", Request{Method: "POST", Target: "/v1/a?bulk-delete", User: Guest}, Difference{"body", "", ""},
			newResponse(200, "c/o, 403 Forbidden\n/c/, 403 Forbidden\n"), newResponse(200, "/c/, 409 Conflict\nc/o, 403 Forbidden\n"), "rights-before-versions"},
		{"a container not found for an unauthorized user", Request{Method: "POST", Target: "/v1/a?bulk-delete", User: Guest}, Difference{"body", "", ""},
			newResponse(200, "c/o, 403 Forbidden\n/c/, 403 Forbidden\n"), newResponse(200, "c/o, 403 Forbidden\n/c/, 404 Not Found\n"), ""},
		{"containers not deleted for their owner", Request{Method: "POST", Target: "/v1/a?bulk-delete", User: Owner}, Difference{"body", "", ""},
			newResponse(200, "Errors:\nc, 403 Forbidden\n"), newResponse(200, "Errors:\nc, 409 Conflict\n"), ""},
		{"deleted twice", Request{Method: "DELETE", Target: "/v1/a/c/o?multipart-manifest=delete"}, Difference{"body", "", ""},
			newResponse(200, "Number Deleted: 3\nNumber Not Found: 0\nErrors:\n"), newResponse(200, "Number Deleted: 2\nNumber Not Found: 1\nErrors:\n"), "deleted-twice"},
		{"body of an empty link", Request{Method: "PUT", Target: "/v1/a/c/o", Body: "x", Header: []Header{{"X-Symlink-Target", ""}}}, Difference{"status", "400", "412"},
			newResponse(400, "Symlink requests require a zero byte body"), newResponse(412, "X-Symlink-Target header must be"), "versioned-link-body"},
		{"body of a link with another error", Request{Method: "PUT", Target: "/v1/a/c/o", Body: "x", Header: []Header{{"X-Symlink-Target", "c/o"}}}, Difference{"body", "", ""},
			newResponse(400, "Symlink requests require a zero byte body"), newResponse(400, "Invalid Content-Type"), "versioned-link-body"},
		{"a null byte in a realm", Request{Method: "PUT", Target: "/v1/AUTH_%00"}, Difference{"header www-authenticate", "Swift realm=\"AUTH_%00\"", "Swift realm=\"AUTH_\x00\""},
			newResponse(401, ""), newResponse(401, ""), "realm-quoted"},
		{"bytes in a realm", Request{Method: "PUT", Target: "/v1/AUTH_%C3%A9%25"}, Difference{"header www-authenticate", "Swift realm=\"AUTH_%C3%A9%25\"", "Swift realm=\"AUTH_é%\""},
			newResponse(401, ""), newResponse(401, ""), "realm-quoted"},
		{"another realm", Request{Method: "PUT", Target: "/v1/AUTH_%00"}, Difference{"header www-authenticate", "Swift realm=\"AUTH_a\"", "Swift realm=\"AUTH_\x00\""},
			newResponse(401, ""), newResponse(401, ""), ""},
		{"a copy as a link", Request{Method: "COPY", Target: "/v1/a/c/o", Header: []Header{{"Destination", "c/d"}, {"X-Symlink-Target", "c/o"}}}, Difference{"status", "400", "201"},
			newResponse(400, "Symlink requests require a zero byte body"), newResponse(201, ""), "versioned-link-body"},
		{"body of a link from an unauthorized user", Request{Method: "PUT", Target: "/v1/a/c/o", Body: "x", Header: []Header{{"X-Symlink-Target", "c/o"}}}, Difference{"status", "400", "403"},
			newResponse(400, "Symlink requests require a zero byte body"), newResponse(403, ""), ""},
		{"body of a plain object", Request{Method: "PUT", Target: "/v1/a/c/o", Body: "x"}, Difference{"status", "400", "412"},
			newResponse(400, "Symlink requests require a zero byte body"), newResponse(412, "x"), ""},
		{"date of an earlier write", Request{Method: "GET", Target: "/v1/a/c/o", Header: []Header{{"If-Modified-Since", "{lastmod}"}}}, Difference{"status", "304", "200"}, newResponse(304, ""), newResponse(200, ""), "same-second"},
		{"unrelated date", Request{Method: "GET", Target: "/v1/a/c/o", Header: []Header{{"If-Modified-Since", "x"}}}, Difference{"status", "304", "200"}, newResponse(304, ""), newResponse(200, ""), ""},
		{"non-matching If-Range", Request{Method: "GET", Target: "/v1/a/c/o", Header: []Header{{"Range", "bytes=1-"}, {"If-Range", "x"}}}, Difference{"status", "200", "206"},
			newResponse(200, "ab"), newResponse(206, "b"), "if-range"},
		{"Range without If-Range", Request{Method: "GET", Target: "/v1/a/c/o", Header: []Header{{"Range", "bytes=1-"}}}, Difference{"status", "200", "206"},
			newResponse(200, "ab"), newResponse(206, "b"), ""},
		{"deleted once", Request{Method: "POST", Target: "/v1/a?bulk-delete", Body: "c/a\nc/b\n\n"}, Difference{"body", "", ""},
			newResponse(200, "Number Deleted: 2\nNumber Not Found: 0\nErrors:\n"), newResponse(200, "Number Deleted: 1\nNumber Not Found: 1\nErrors:\n"), ""},
		{"deleted twice in XML", Request{Method: "POST", Target: "/v1/a?bulk-delete", Body: "c/a\r\n/c/a"}, Difference{"body", "", ""},
			newResponse(200, "<number_deleted>1</number_deleted><number_not_found>1</number_not_found>"), newResponse(200, "<number_deleted>2</number_deleted><number_not_found>0</number_not_found>"), "deleted-twice"},
		{"deleted less", Request{Method: "DELETE", Target: "/v1/a/c/o?multipart-manifest=delete"}, Difference{"body", "", ""},
			newResponse(200, "Number Deleted: 3\nNumber Not Found: 0\nErrors:\n"), newResponse(200, "Number Deleted: 2\nNumber Not Found: 0\nErrors:\n"), ""},
		{"a quota that only Swift enforces", Request{Method: "PUT", Target: "/v1/a/c/o", Feature: "quota"}, Difference{"status", "201", "413"}, newResponse(201, ""), newResponse(413, "Upload exceeds quota."), ""},
		{"a false condition", Request{Method: "PUT", Target: "/v1/a/c/o", Header: []Header{{"If-Match", "x"}}}, Difference{"status", "412", "201"}, newResponse(412, ""), newResponse(201, ""), "write-conditions"},
		{"a condition of a copy", Request{Method: "COPY", Target: "/v1/a/c/o", Header: []Header{{"If-Match", "x"}}}, Difference{"status", "412", "201"}, newResponse(412, ""), newResponse(201, ""), ""},
		{"quota of versions", Request{Method: "PUT", Target: "/v1/a/c/o", Feature: "versions"}, Difference{"status", "413", "201"}, newResponse(413, "Upload exceeds quota."), newResponse(201, ""), "present-usage"},
		{"two Expires", Request{Method: "GET", Target: "/v1/a/c/o?temp_url_sig=x"}, Difference{"header expires", "<date>", "x\n<date>"}, newResponse(200, ""), newResponse(200, ""), "two-expires"},
		{"different versions", Request{Method: "GET", Target: "/info"}, Difference{"body", "", ""}, newResponse(200, `{"swift": {"version": "1", "x": 1}}`), newResponse(200, `{"swift":{"x":1,"version":"2"},"s3api":{}}`), "info-version"},
		{"other limits", Request{Method: "GET", Target: "/info"}, Difference{"body", "", ""}, newResponse(200, `{"swift": {"version": "1", "x": 1}}`), newResponse(200, `{"swift":{"x":2,"version":"2"}}`), ""},
		{"another Expires", Request{Method: "GET", Target: "/v1/a/c/o?temp_url_sig=x"}, Difference{"header expires", "<date>", "x"}, newResponse(200, ""), newResponse(200, ""), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := explain(KnownDifferences(), &tt.r, tt.d, tt.a, tt.b); got != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
	for _, e := range KnownDifferences() {
		if e.Name == "" || len(e.Reason) < 20 || e.match == nil {
			t.Errorf("%+v", e)
		}
	}
}

// Matching responses hide diverging states only if an unauthorized user tried to enable
// versioning.
func TestDivergesSilently(t *testing.T) {
	enable := []Header{{"X-Versions-Enabled", "true"}}
	for _, tt := range []struct {
		name string
		r    Request
		a, b int
		want bool
	}{
		{"refused", Request{Method: "PUT", Target: "/v1/a/c", Header: enable}, 403, 403, true},
		{"refused by POST", Request{Method: "POST", Target: "/v1/a/c", Header: enable}, 401, 401, true},
		{"granted", Request{Method: "PUT", Target: "/v1/a/c", Header: enable}, 201, 201, false},
		{"refused otherwise", Request{Method: "PUT", Target: "/v1/a/c", Header: enable}, 400, 400, false},
		{"refused differently", Request{Method: "PUT", Target: "/v1/a/c", Header: enable}, 401, 403, false},
		{"disabling", Request{Method: "PUT", Target: "/v1/a/c", Header: []Header{{"X-Versions-Enabled", "false"}}}, 403, 403, false},
		{"of an object", Request{Method: "PUT", Target: "/v1/a/c/o", Header: enable}, 403, 403, false},
		{"another request", Request{Method: "DELETE", Target: "/v1/a/c", Header: enable}, 403, 403, false},
	} {
		if got := divergesSilently(&tt.r, &Response{Status: tt.a}, &Response{Status: tt.b}); got != tt.want {
			t.Errorf("%s: %v", tt.name, got)
		}
	}
}

// TestRawClient runs the client against a peer that sends canned responses.
func TestRawClient(t *testing.T) {
	for _, tt := range []struct {
		name, reply string
		r           Request
		want        Response
	}{
		{"length", "HTTP/1.1 200 OK\r\nx-Odd: a\r\nContent-Length: 2\r\n\r\nab", Request{Method: "GET"},
			Response{Status: 200, Reason: "OK", Header: []Header{{"x-Odd", "a"}, {"Content-Length", "2"}}, Body: "ab"}},
		{"chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n", Request{Method: "GET"},
			Response{Status: 200, Reason: "OK", Header: []Header{{"Transfer-Encoding", "chunked"}}, Body: "abc"}},
		{"HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n", Request{Method: "HEAD"},
			Response{Status: 200, Reason: "OK", Header: []Header{{"Content-Length", "2"}}}},
		{"100 Continue", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n", Request{Method: "PUT", Body: "x", Header: []Header{{"Expect", "100-continue"}}},
			Response{Status: 201, Reason: "Created", Interim: 100, Header: []Header{{"Content-Length", "0"}}}},
		{"late 100 Continue", "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n", Request{Method: "PUT", Body: "x", Header: []Header{{"Expect", "100-continue"}, {"X-Late", "x"}}},
			Response{Status: 201, Reason: "Created", Interim: 100, Header: []Header{{"Content-Length", "0"}}}},
		{"refused at once", "HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n", Request{Method: "PUT", Body: "x", Header: []Header{{"Expect", "100-continue"}}},
			Response{Status: 401, Reason: "No", Header: []Header{{"Content-Length", "0"}}}},
		{"truncated", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nab", Request{Method: "GET"},
			Response{Status: 200, Reason: "OK", Header: []Header{{"Content-Length", "5"}}, Body: "ab", Failure: "connection closed"}},
		{"bad chunk", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", Request{Method: "GET"},
			Response{Status: 200, Reason: "OK", Header: []Header{{"Transfer-Encoding", "chunked"}}, Failure: `invalid chunk size "zz"`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := &rawClient{dial: func(context.Context, string) (net.Conn, error) {
				here, there := net.Pipe()
				go func() {
					r := bufio.NewReader(there)
					for line := "x"; line != "\r\n"; {
						line, _ = r.ReadString('\n')
					}
					if tt.r.Get("X-Late") != "" {
						_, _ = r.ReadByte() // the body
					}
					go r.Discard(1 << 20)
					_, _ = there.Write([]byte(tt.reply))
					there.Close()
				}()
				return here, nil
			}}
			defer w.close()
			tt.r.Target = "/v1/a"
			if got := w.do(context.Background(), &tt.r, "h", "t"); !reflect.DeepEqual(*got, tt.want) {
				t.Errorf("%+v, want %+v", *got, tt.want)
			}
		})
	}
}

func TestHead(t *testing.T) {
	r := &Request{Method: "PUT", Target: "/v1/a", Body: "abc", Chunked: true, Header: []Header{{"x-MiXed", "v"}}}
	want := "PUT /v1/a HTTP/1.1\r\nHost: h\r\nX-Auth-Token: t\r\nx-MiXed: v\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n"
	if got := head(r, "h", "t") + payload(r); got != want {
		t.Errorf("%q", got)
	}
	r = &Request{Method: "PUT", Target: "/", Header: []Header{{"Content-Length", "x"}}}
	if got := head(r, "h", ""); strings.Count(got, "Content-Length") != 1 {
		t.Errorf("%q", got)
	}
}
