package signature_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
)

// Messages that clients match on.
const (
	needsDate = "AccessDenied: AWS authentication requires a valid Date or x-amz-date header"
	denied    = "AccessDenied: Access Denied."
	skewed    = "RequestTimeTooSkewed: The difference between the request time and the current time is too large."
	notSigned = "AccessDenied: There were headers present in the request which were not signed"
	threePart = "AuthorizationHeaderMalformed: The authorization header is malformed; the authorization header requires three components: Credential, SignedHeaders, and Signature."
	mismatch  = "SignatureDoesNotMatch: The request signature we calculated does not match the signature you provided. Check your key and signing method."
	argument  = "InvalidArgument: Invalid Argument."
	malformed = "AuthorizationHeaderMalformed: The authorization header is malformed; "
	query     = "AuthorizationQueryParametersError: "
	param     = query + "Error parsing the X-Amz-Credential parameter; "
)

const (
	credential = "Credential=test/20130524/us-east-1/s3/aws4_request"
	authV4     = "AWS4-HMAC-SHA256 " + credential + ",SignedHeaders=host;x-amz-date,Signature=x"
)

func fieldOf(f *s3err.Error, name string) string {
	for _, x := range f.Fields {
		if x.Name == name {
			return x.Value
		}
	}
	return ""
}

func checkRead(t *testing.T, req *web.Request, set signature.Settings, want string) (*signature.Signature, *s3err.Error) {
	t.Helper()
	s, f := signature.Read(req, "", set, day(24))
	got := ""
	if f != nil {
		got = f.Error()
	}
	if got != want || (s == nil) != (f != nil) {
		t.Errorf("%v, %q, want %q", s != nil, got, want)
	}
	return s, f
}

func TestHeaderV4(t *testing.T) {
	const sum, date = "X-Amz-Content-Sha256", "X-Amz-Date"
	with := func(old, new string) string { return strings.Replace(authV4, old, new, 1) }
	for _, c := range []struct {
		name, auth string
		header     []string
		want       string
	}{
		{"valid", authV4, nil, ""},
		{"blanks", strings.ReplaceAll(authV4, ",", ", "), nil, ""},
		{"no date", authV4, []string{date, "-"}, needsDate},
		{"Date instead", with("x-amz-date", "date"), []string{date, "-", "Date", "Fri, 24 May 2013 00:00:00 GMT"}, ""},
		{"Date with a zone", with("x-amz-date", "date"), []string{date, "-", "Date", "Fri, 24 May 2013 02:00:00 +0200"}, ""},
		{"both, one late", authV4, []string{"Date", "Fri, 24 May 2012 00:00:00 GMT"}, ""},
		{"mangled date", authV4, []string{date, "20130524T000000"}, needsDate},
		{"date before all dates", authV4, []string{date, "00160523T054055Z"}, needsDate},
		{"Date before all dates", authV4, []string{date, "-", "Date", "Tue, 07 Jul 999 21:53:04 GMT"}, needsDate},
		{"Date at the end of the world", authV4, []string{date, "-", "Date", "Tue, 07 Jul 9999 21:53:04 GMT"}, skewed},
		{"nearly late", authV4, []string{date, "20130524T001500Z"}, ""},
		{"late", authV4, []string{date, "20130524T001501Z"}, skewed},
		{"early", authV4, []string{date, "20130523T234459Z"}, skewed},

		{"no credential", with(credential, ""), nil, denied},
		{"short credential", with("/aws4_request", ""), nil, denied},
		{"credential without a key", with("test/", "/"), nil, denied},
		{"no signature", with("=x", "="), nil, denied},
		{"no signed headers", with("host;x-amz-date", ""), nil, threePart},
		{"other day", with("20130524", "20130523"), nil, `AuthorizationHeaderMalformed: Invalid credential date "20130523". This date is not the same as X-Amz-Date: "20130524".`},
		{"other region", with("east", "west"), nil, malformed + "the region 'us-west-1' is wrong; expecting 'us-east-1'"},
		{"region in capitals", with("us-east", "US-East"), nil, malformed + "the region 'US-East-1' is wrong; expecting 'us-east-1'"},
		{"other service", with("/s3/", "/S3/"), nil, malformed + `incorrect service "S3". This endpoint belongs to "s3".`},
		{"other terminal", with("aws4_r", "AWS4_r"), nil, malformed + `incorrect terminal "AWS4_request". This endpoint uses "aws4_request".`},
		{"another scheme", "AWS4-ECDSA-P256-SHA256 x", nil, "NotImplemented: The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256."},
		{"unknown scheme", "Basic x", []string{date, "2013-05-24T00:00:00"}, denied},

		{"no hash", authV4, []string{sum, "-"}, "InvalidRequest: Missing required header for this request: x-amz-content-sha256"},
		{"short hash", authV4, []string{sum, strings.Repeat("0", 63)}, "InvalidArgument: " + hashes},
		{"hash with another letter", authV4, []string{sum, strings.Repeat("0", 63) + "x"}, "InvalidArgument: " + hashes},
		{"unsigned in small letters", authV4, []string{sum, "unsigned-payload"}, "InvalidArgument: " + hashes},
		{"hash in capitals", authV4, []string{sum, strings.Repeat("A", 64)}, ""},
		{"chunked without length", authV4, []string{sum, "STREAMING-UNSIGNED-PAYLOAD-TRAILER"}, "MissingContentLength: You must provide the Content-Length HTTP header."},
		{"chunked with invalid length", authV4, []string{sum, "STREAMING-UNSIGNED-PAYLOAD-TRAILER", signature.LengthHeader, "not an int"}, "MissingContentLength: You must provide the Content-Length HTTP header."},
		{"chunked with negative length", authV4, []string{sum, "STREAMING-UNSIGNED-PAYLOAD-TRAILER", signature.LengthHeader, "-1"}, argument},
		{"chunked with ECDSA signatures", authV4, []string{sum, "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", signature.LengthHeader, "1"}, "NotImplemented: Don't know how to validate STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD streams"},

		{"header that is missing", with("host;", "host;range;"), nil, mismatch},
		{"signed header in capitals", with("host;", "Host;"), nil, mismatch},
		{"harmless header", authV4, []string{"X-Amz-Storage-Class", "STANDARD"}, ""},
		{"signed ACL", with("host;", "host;x-amz-acl;"), []string{"X-Amz-Acl", "private"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			req := filtertest.Request("PUT", "/b/o", date, "20130524T000000Z", sum, signature.Unsigned, "Authorization", c.auth)
			for i := 0; i < len(c.header); i += 2 {
				if req.Header.Set(c.header[i], c.header[i+1]); c.header[i+1] == "-" {
					req.Header.Del(c.header[i])
				}
			}
			_, f := checkRead(t, req, settings, c.want)
			if f != nil && strings.Contains(c.want, "the region") && fieldOf(f, "Region") != "us-east-1" {
				t.Errorf("the error does not name the correct region: %v", f.Fields)
			}
		})
	}
}

const hashes = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, STREAMING-AWS4-HMAC-SHA256-PAYLOAD, " +
	"STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value."

// The holder of a signed request cannot change its effect by adding headers, in any spelling
// that Swift treats as equivalent.
func TestHeadersThatMustBeSigned(t *testing.T) {
	urlV4 := "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test/20130524/us-east-1/s3/aws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=x"
	signs := map[string]func() *web.Request{
		"V4": func() *web.Request {
			return filtertest.Request("PUT", "/b/o", "X-Amz-Date", "20130524T000000Z", "X-Amz-Content-Sha256", signature.Unsigned, "Authorization", authV4)
		},
		"V4 URL": func() *web.Request { return filtertest.Request("PUT", "/b/o?"+urlV4) },
		"V2 URL": func() *web.Request {
			return filtertest.Request("PUT", "/b/o?AWSAccessKeyId=test&Signature=x&Expires=1369353660")
		},
	}
	for name, request := range signs {
		for _, header := range []string{
			"X-Amz-Copy-Source", "X-Amz-Copy-Source-Range", "X-Amz-Metadata-Directive", "X-Amz-Acl", "X-Amz-Grant-Read", "X-Amz-Meta-Injected",
			"X_amz_copy_source", "X-Amz_acl", "X-Amz-Tagging", "X-Amz-Apus-Import", "X-Amz-Object-Lock-Mode", "X-Amz-Bucket-Object-Lock-Enabled",
			"X-Amz-Bypass-Governance-Retention",
		} {
			req := request()
			real := strings.ReplaceAll(header, "_", "-")
			req.Sent = req.Header.Clone()
			req.Sent[header] = []string{"x"}
			req.Header.Set(real, "x")
			want := notSigned
			if name == "V2 URL" && strings.HasPrefix(header, "X-Amz-") {
				want = "" // version 2 signs them all
			}
			if _, f := checkRead(t, req, settings, want); f != nil && fieldOf(f, "HeadersNotSigned") != strings.ToLower(header) {
				t.Errorf("%s, %s: %v", name, header, f.Fields)
			}
		}
	}
}

// Unicode maps U+212A to "k" and U+0130 to "i", but the signature covers only the ASCII name.
func TestNonASCIIVariantOfSignedHeader(t *testing.T) {
	for _, params := range []string{
		"X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-" + credential + "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host%3Bx-amz-meta-kind&X-Amz-Signature=x",
		"AWSAccessKeyId=test&Signature=x&Expires=1369353660",
	} {
		for name, want := range map[string]string{"Kind": "", "\u212aind": notSigned, "K\u0130nd": notSigned} {
			req := filtertest.Request("PUT", "/b/o?"+params, "X-Amz-Meta-Kind", "x")
			req.Header["X-Amz-Meta-"+name] = []string{"x"}
			checkRead(t, req, settings, want)
		}
	}
}

func TestURLV4(t *testing.T) {
	const right = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test/20130524/us-east-1/s3/aws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=x"
	const weeks = query + "X-Amz-Expires must be less than a week (in seconds); that is, the given X-Amz-Expires must be less than 604800 seconds"
	for _, c := range []struct{ name, old, new, want string }{
		{"valid", "", "", ""},
		{"expired", "T000000Z", "T000100Z", ""},
		{"ahead by the allowed skew", "T000000Z", "T001500Z", ""},
		{"in the future", "T000000Z", "T001501Z", "AccessDenied: Request is not yet valid"},
		{"a second too old", "20130524T000000Z", "20130523T235859Z", "AccessDenied: Request has expired"},
		{"no expiry", "X-Amz-Expires", "x", denied},
		{"non-numeric expiry", "=60", "=soon", query + "X-Amz-Expires should be a number"},
		{"overflowing expiry", "=60", "=99999999999999999999", query + "X-Amz-Expires should be a number"},
		{"negative expiry", "=60", "=-1", query + "X-Amz-Expires must be non-negative"},
		{"a week", "=60", "=604800", ""},
		{"more than a week", "=60", "=604801", weeks},
		{"mangled date", "T000000Z", "T0000", needsDate},
		{"no date", "X-Amz-Date", "x", needsDate},
		{"other algorithm", "HMAC", "ECDSA", argument},
		{"no algorithm", "X-Amz-Algorithm", "x", argument},
		{"no signature", "=x", "=", denied},
		{"no signed headers", "X-Amz-SignedHeaders", "x", threePart},
		{"empty signed headers", "=host", "=", mismatch},
		{"short credential", "/aws4_request", "", denied},
		{"other day", "test/20130524", "test/20130523", query + `Invalid credential date "20130523". This date is not the same as X-Amz-Date: "20130524".`},
		{"other region", "east", "west", param + "the region 'us-west-1' is wrong; expecting 'us-east-1'"},
		{"other service", "/s3/", "/S3/", param + `incorrect service "S3". This endpoint belongs to "s3".`},
		{"other terminal", "aws4_r", "AWS4_r", param + `incorrect terminal "AWS4_request". This endpoint uses "aws4_request".`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, _ := checkRead(t, filtertest.Request("GET", "/b/o?"+strings.Replace(right, c.old, c.new, 1)), settings, c.want)
			if s != nil && (!s.Presigned || s.AccessKey != "test" || s.Version != 4 || s.Time.Year() != 2013) {
				t.Errorf("%+v", s)
			}
		})
	}
}

func TestV2(t *testing.T) {
	const expires = "1369353660" // in a minute
	for _, c := range []struct {
		name, target string
		header       []string
		want         string
	}{
		{"valid", "/", []string{"Authorization", "AWS test:tester:x", "Date", "Fri, 24 May 2013 00:00:00 GMT"}, ""},
		{"no date", "/", []string{"Authorization", "AWS test:x"}, needsDate},
		{"late", "/", []string{"Authorization", "AWS test:x", "Date", "Fri, 24 May 2013 00:15:01 GMT"}, skewed},
		{"late, but not by Amazon's date", "/", []string{"Authorization", "AWS test:x", "Date", "Fri, 24 May 2012 00:00:00 GMT", "X-Amz-Date", "Fri, 24 May 2013 00:00:00 GMT"}, ""},
		{"late by Amazon's date", "/", []string{"Authorization", "AWS test:x", "Date", "Fri, 24 May 2013 00:00:00 GMT", "X-Amz-Date", "Fri, 24 May 2012 00:00:00 GMT"}, skewed},
		{"no signature", "/", []string{"Authorization", "AWS test", "Date", "Fri, 24 May 2013 00:00:00 GMT"}, denied},
		{"URL", "/?AWSAccessKeyId=test&Signature=x&Expires=" + expires, nil, ""},
		{"URL without a signature", "/?AWSAccessKeyId=test&Expires=" + expires, nil, denied},
		{"URL without a key", "/?AWSAccessKeyId=&Signature=x&Expires=" + expires, nil, denied},
		{"URL without an expiry", "/?AWSAccessKeyId=test&Signature=x", nil, denied},
		{"URL with a non-numeric expiry", "/?AWSAccessKeyId=test&Signature=x&Expires=nan", nil, denied},
		{"URL that has expired", "/?AWSAccessKeyId=test&Signature=x&Expires=1369353599", nil, "AccessDenied: Request has expired"},
		{"URL with milliseconds", "/?AWSAccessKeyId=test&Signature=x&Expires=1369353660000", nil, "AccessDenied: Invalid date (should be seconds since epoch): 1369353660000"},
		{"URL with a chunked body", "/?AWSAccessKeyId=test&Signature=x&Expires=" + expires, []string{"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"}, "MissingContentLength: You must provide the Content-Length HTTP header."},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, _ := checkRead(t, filtertest.Request("GET", c.target, c.header...), settings, c.want)
			if s != nil && (s.Version != 2 || !strings.HasPrefix(s.AccessKey, "test") || s.Presigned != (c.header == nil)) {
				t.Errorf("%+v", s)
			}
		})
	}
}

// An unsigned date cannot refresh an old version 2 request.
func TestUnsignedDate(t *testing.T) {
	signtest.Receive(t, "GET / HTTP/1.1\r\nHost: h\r\nAuthorization: AWS test:x\r\nDate: Fri, 24 May 2012 00:00:00 GMT\r\nx_amz_date: Fri, 24 May 2013 00:00:00 GMT\r\n\r\n",
		func(req *web.Request) { checkRead(t, req, settings, skewed) })
}

func TestNoSignature(t *testing.T) {
	s, f := signature.Read(filtertest.Request("GET", "/v1/a?prefix=x", "X-Auth-Token", "t"), "", settings, day(24))
	if s != nil || f != nil {
		t.Errorf("%v %v", s, f)
	}
}

// Some clients write every region in lower case, and sign that.
func TestRegionInLowerCase(t *testing.T) {
	client := signtest.Example()
	for region, want := range map[string]bool{"US-East-1": true, "us-east-1": true, "us-EAST-1": false} {
		client.Region = region
		req := filtertest.Request("GET", "/b")
		client.Sign(req)
		s, f := signature.Read(req, "", signature.Settings{Region: "US-East-1", Skew: time.Minute}, client.Now)
		if (f == nil) != want || f == nil && !s.Proof().Check(client.Secret) {
			t.Errorf("%s: %v", region, f)
		}
	}
}

func TestMismatch(t *testing.T) {
	client := signtest.Example()
	req := filtertest.Request("GET", "/b")
	signed := client.Sign(req)
	s, f := signature.Read(req, "", settings, client.Now)
	if f != nil || s.Proof().Check("wrong") || s.Verified() {
		t.Fatal("a wrong secret passed", f)
	}
	f = s.Mismatch()
	if f.Error() != mismatch || f.Status != 403 || fieldOf(f, "AWSAccessKeyId") != client.Key || fieldOf(f, "SignatureProvided") != signed ||
		!strings.HasPrefix(fieldOf(f, "StringToSign"), "AWS4-HMAC-SHA256\n20130524T000000Z\n20130524/us-east-1/s3/aws4_request\n") ||
		!strings.HasPrefix(fieldOf(f, "StringToSignBytes"), "41 57 53 34 2d ") ||
		!strings.HasPrefix(fieldOf(f, "CanonicalRequest"), "GET\n/b\n\n") || !strings.HasPrefix(fieldOf(f, "CanonicalRequestBytes"), "47 45 54 0a ") {
		t.Errorf("%v %v", f, f.Fields)
	}
	if !s.Proof().Check(client.Secret) || !s.Verified() {
		t.Error("the right secret did not pass")
	}
}

// Sub-requests may verify the same signature concurrently.
func TestConcurrentChecks(t *testing.T) {
	client := signtest.Example()
	req := filtertest.Request("GET", "/b")
	client.Sign(req)
	s, f := signature.Read(req, "", settings, client.Now)
	if f != nil {
		t.Fatal(f)
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if !s.Proof().Check(client.Secret) || !s.Verified() {
				t.Error("refused")
			}
		})
	}
	all.Wait()
}

// The server joins the values of names that differ only in underscores, so an unsigned one would
// change a signed header.
func TestUnsignedVariantOfSignedHeader(t *testing.T) {
	const v4 = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-" + credential + "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60&X-Amz-Signature=x&X-Amz-SignedHeaders=host%3B"
	const v2 = "AWSAccessKeyId=test&Signature=x&Expires=1369353660"
	for _, c := range []struct{ params, headers, want string }{
		{v4 + "if-match", "If-Match: a\r\nIf_Match: b", notSigned},
		{v4 + "if_match", "If-Match: a\r\nIf_Match: b", notSigned},
		{v4 + "if-match%3Bif_match", "If-Match: a\r\nIf_Match: b", ""},
		{v4 + "if-match", "If-Match: a\r\nX_Other: b", ""},
		{v2, "Content-MD5: a\r\nContent_MD5: b", notSigned},
		{v2, "x_amz_storage_class: b", notSigned},
		{v2, "x-amz-meta-a_b: c\r\nX_Other: b", ""},
		{v2, "Content-Type: a\r\nContent_Type: b", ""}, // the server drops it
	} {
		signtest.Receive(t, "PUT /b/o?"+c.params+" HTTP/1.1\r\nHost: h\r\n"+c.headers+"\r\n\r\n",
			func(req *web.Request) { checkRead(t, req, settings, c.want) })
	}
}
