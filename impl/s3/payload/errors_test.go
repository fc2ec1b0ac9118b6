package payload_test

import (
	"strconv"
	"strings"
	"testing"

	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature/signtest"
)

const data = "0123456789abcdef0123456789ABCDEF"

// Messages that clients match on.
const (
	ended     = "IncompleteBody: The request body terminated unexpectedly"
	malformed = "MalformedTrailerError: The request contained trailing data that was not well-formed or did not conform to our published schema."
	mismatch  = "SignatureDoesNotMatch: The request signature we calculated does not match the signature you provided. Check your key and signing method."
	several   = "InvalidRequest: Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed."
	noTrailer = "InvalidRequest: The value specified in the x-amz-trailer header is not supported"
)

func errorText(f *s3err.Error) string {
	if f == nil {
		return ""
	}
	return f.Error()
}

func field(f *s3err.Error, name string) string {
	for _, x := range f.Fields {
		if x.Name == name {
			return x.Value
		}
	}
	return ""
}

// frame returns one unsigned chunk.
func frame(s string) string { return strconv.FormatInt(int64(len(s)), 16) + "\r\n" + s + "\r\n" }

func TestUnsignedFrames(t *testing.T) {
	right, wrong := "x-amz-checksum-crc32: "+crc(data), "x-amz-checksum-crc32: "+crc("other")
	start := frame(data) + "0\r\n"
	for _, c := range []struct{ name, body, trailer, want string }{
		{"valid", start + "\r\n", "", ""},
		{"no empty line", start, "", ""},
		{"trailing junk", start + "\r\njunk", "", ""},
		{"blanks around the size", "20 ;x=y\r\n" + data + "\r\n0\r\n\r\n", "", ""},
		{"not chunked", data, "", ended},
		{"nothing", "", "", ended},
		{"cut in the data", "20\r\n" + data[:31], "", ended},
		{"cut after the data", "20\r\n" + data, "", ended},
		{"cut in the separator", "20\r\n" + data + "\r", "", ended},
		{"no last chunk", frame(data), "", ended},
		{"cut in the last line", start + "\r", "", ended},
		{"no carriage returns", "20\n" + data + "\n0\n\n", "", ended},
		{"no line feeds", "20\r" + data + "\r0\r\r", "", ended},
		{"no separator", "20\r\n" + data + "0\r\n\r\n", "", ended},
		{"negative size", "-20\r\n" + data + "\r\n0\r\n\r\n", "", ended},
		{"huge size", "fffffffffffffffff\r\n" + data, "", ended},
		{"endless head", strings.Repeat("0", 1<<20), "", ended},
		{"endless parameter", "20;" + strings.Repeat("x", 1<<20), "", ended},
		{"too much", frame(data+data) + "0\r\n\r\n", "", "IncompleteBody: 32 of 64"},
		{"too much in another chunk", frame(strings.Repeat("x", 32)) + frame("y"), "", "InvalidChunkSizeError: 2 after 32"},
		{"too little", frame(data[:4]) + frame("") + frame(data[4:]) + frame(""), "", "IncompleteBody: 32 of 4"},
		{"small chunks", frame(data[:4]) + frame(data[4:]) + frame(""), "", "InvalidChunkSizeError: 2 after 4"},

		{"checksum", start + right + "\r\n\r\n", "crc32", ""},
		{"checksum and no empty line", start + right + "\r\n", "crc32", ""},
		{"checksum and junk", start + right + "\r\n\r\nbonus: trailer\r\n", "crc32", ""},
		{"the second checksum wins", start + wrong + "\r\n" + right + "\r\n", "crc32", ""},
		{"the second checksum wins, wrong", start + right + "\r\n" + wrong + "\r\n", "crc32", "BadDigest: The CRC32 you specified did not match the calculated checksum."},
		{"wrong checksum", start + wrong + "\r\n", "crc32", "BadDigest: The CRC32 you specified did not match the calculated checksum."},
		{"no checksum", start + "x-amz-checksum-crc32: not-base-64\r\n", "crc32", "InvalidRequest: Value for x-amz-checksum-crc32 trailing header is invalid."},
		{"short checksum", start + "x-amz-checksum-crc32: AAAA\r\n", "crc32", "InvalidRequest: Value for x-amz-checksum-crc32 trailing header is invalid."},
		{"declared but missing", start + "\r\n", "crc32", malformed},
		{"an empty line first", start + "\r\n" + right + "\r\n", "crc32", malformed},
		{"other than declared", start + right + "\r\n", "crc32c", malformed},
		{"one more than declared", start + right + "\r\nbonus: trailer\r\n", "crc32", malformed},
		{"endless trailers", start + strings.Repeat(right+"\r\n", 1000), "crc32", malformed},
		{"endless trailer", start + right + strings.Repeat("\n", 1<<20), "crc32", ended},
		{"trailer without an end", start + right, "crc32", ended},
		{"trailer without carriage return", start + right + "\n", "crc32", ended},
		{"trailer without line feed", start + right + "\r", "crc32", ended},
		{"not declared", start + right + "\r\n", "", ended},
	} {
		t.Run(c.name, func(t *testing.T) {
			header := []string{"X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "32"}
			if c.trailer != "" {
				header = append(header, "X-Amz-Trailer", "x-amz-checksum-"+c.trailer)
			}
			req, sig, _ := put(t, c.body, header...)
			got, f := readPayload(t, req, sig)
			check(t, got, f, c.want)
		})
	}
}

// check compares an error with want, in a short form for errors with numbers, and verifies
// that a corrupt body was not returned in full.
func check(t *testing.T, got string, f *s3err.Error, want string) {
	t.Helper()
	text := errorText(f)
	if f != nil && field(f, "NumberBytesExpected") != "" {
		text = string(f.Code) + ": " + field(f, "NumberBytesExpected") + " of " + field(f, "NumberBytesProvided")
	}
	if f != nil && f.Code == s3err.InvalidChunkSize {
		text = string(f.Code) + ": " + field(f, "Chunk") + " after " + field(f, "BadChunkSize")
	}
	if text != want {
		t.Errorf("%q, want %q", text, want)
	}
	if want == "" && got != data || want != "" && len(got) >= len(data) {
		t.Errorf("a reader got %q", got)
	}
}

func TestSignedFrames(t *testing.T) {
	const plain, trailing = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
	sum := "x-amz-checksum-crc32:" + crc(data)
	replace := func(old, new string) func(string) string {
		return func(s string) string { return strings.Replace(s, old, new, 1) }
	}
	for _, c := range []struct {
		name, form string
		chunk      string // that is signed
		change     func(string) string
		want       string
	}{
		{"valid", plain, data, nil, ""},
		{"blanks", plain, data, replace("20;chunk-signature=", "20 ; chunk-signature = "), ""},
		{"other data", plain, data, replace("012", "021"), mismatch},
		{"no signature", plain, data, func(string) string { return frame(data) + frame("") }, ended},
		{"empty signature", plain, data, func(string) string { return "20;chunk-signature=\r\n" + data + "\r\n" }, ended},
		{"invalid signature", plain, data, func(string) string { return "20;chunk-signature=invalid\r\n" + data + "\r\n" }, mismatch},
		{"a parameter before", plain, data, replace(";", ";extra=param;"), mismatch},
		{"a parameter after", plain, data, replace("\r\n", ";extra=param\r\n"), ended},
		{"no last chunk", plain, data, func(s string) string { return s[:strings.Index(s, "\r\n0;")+2] }, ended},
		{"wrong last signature", plain, data, func(s string) string { return s[:len(s)-6] + "xx\r\n\r\n" }, mismatch},
		{"the first signature again", plain, data, func(s string) string { return s[:strings.Index(s, "\r\n0;")+2] + "0" + s[2:83] + "\r\n\r\n" }, mismatch},

		{"trailers", trailing, data, nil, ""},
		{"trailers without signature", trailing, data, func(s string) string { return s[:strings.Index(s, "x-amz-trailer-s")] }, ended},
		{"another trailer than signed", trailing, data, replace(sum, "x-amz-checksum-crc32:"+crc("other")), mismatch},
		{"wrong trailer, signed", trailing, data, replace("signature:", "signature:0"), mismatch},
		{"a signature alone", trailing, data, replace(sum+"\r\n", ""), malformed},
	} {
		t.Run(c.name, func(t *testing.T) {
			header, trailers := []string{"X-Amz-Content-Sha256", c.form, "X-Amz-Decoded-Content-Length", "32"}, []string(nil)
			if c.form == trailing {
				header, trailers = append(header, "X-Amz-Trailer", "x-amz-checksum-crc32"), []string{sum}
			}
			req, sig, seed := put(t, "", header...)
			body := client.Chunks(seed, []string{c.chunk}, trailers...)
			if c.change != nil {
				body = c.change(body)
			}
			req.Body = strings.NewReader(body)
			got, f := readPayload(t, req, sig)
			check(t, got, f, c.want)
			if f != nil && c.want == mismatch && !strings.HasPrefix(field(f, "StringToSign"), "AWS4-HMAC-SHA256-") {
				t.Errorf("the string to sign is the request's, not the chunk's: %v", f.Fields)
			}
		})
	}
}

// A client that declares signed trailers but sends none.
func TestSignatureOfNoTrailers(t *testing.T) {
	req, sig, seed := put(t, "", "X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "32")
	req.Body = strings.NewReader(client.Chunks(seed, []string{data}, ""))
	got, f := readPayload(t, req, sig)
	check(t, got, f, ended)
}

// Chunk signatures cannot be verified without the secret.
func TestSignedChunksWithoutSecret(t *testing.T) {
	req, _, seed := put(t, "", "X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "X-Amz-Decoded-Content-Length", "32")
	req.Body = strings.NewReader(client.Chunks(seed, []string{data}))
	sig := unverifiedSignature(t, req)
	got, f := readPayload(t, req, sig)
	check(t, got, f, "NotImplemented: Transferring payloads in multiple chunks using aws-chunked is not supported.")
}

func TestPlainBodies(t *testing.T) {
	const sha = "XAmzContentSHA256Mismatch: The provided 'x-amz-content-sha256' header does not match what was computed."
	const sum, sdk, trailer = "X-Amz-Content-Sha256", "X-Amz-Sdk-Checksum-Algorithm", "X-Amz-Trailer"
	for _, c := range []struct {
		name   string
		header []string
		want   string
	}{
		{"nothing declared", nil, ""},
		{"hash", []string{sum, signtest.Sum(data)}, ""},
		{"hash in capitals", []string{sum, strings.ToUpper(signtest.Sum(data))}, ""},
		{"wrong hash", []string{sum, signtest.Sum("")}, sha},
		{"wrong hash and checksum", []string{sum, signtest.Sum(""), "X-Amz-Checksum-Crc32", crc("")}, sha},
		{"MD5", []string{"Content-Md5", md5Of(data)}, ""},
		{"no MD5", []string{"Content-Md5", "invalid"}, "InvalidDigest: The Content-MD5 you specified was invalid."},
		{"half an MD5", []string{"Content-Md5", "AAAA"}, "InvalidDigest: The Content-MD5 you specified was invalid."},
		{"crc32", []string{"X-Amz-Checksum-Crc32", crc(data), sdk, "CRC32"}, ""},
		{"crc32c", []string{"X-Amz-Checksum-Crc32c", "LuRVXg=="}, "BadDigest: The CRC32C you specified did not match the calculated checksum."},
		{"crc64nvme", []string{"X-Amz-Checksum-Crc64nvme", "AAAAAAAAAAA="}, "BadDigest: The CRC64NVME you specified did not match the calculated checksum."},
		{"sha1", []string{"X-Amz-Checksum-Sha1", "2jmj7l5rSw0yVb/vlWAYkK/YBwk="}, "BadDigest: The SHA1 you specified did not match the calculated checksum."},
		{"sha256", []string{sum, signtest.Sum(data), "X-Amz-Checksum-Sha256", "47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU="}, "BadDigest: The SHA256 you specified did not match the calculated checksum."},
		{"type and algorithm", []string{"X-Amz-Checksum-Type", "COMPOSITE", "X-Amz-Checksum-Algorithm", "crc32"}, ""},
		{"unknown", []string{"X-Amz-Checksum-Bad", crc(data)}, "InvalidRequest: The algorithm type you specified in x-amz-checksum- header is invalid."},
		{"invalid", []string{"X-Amz-Checksum-Crc32", "bad"}, "InvalidRequest: Value for x-amz-checksum-crc32 header is invalid."},
		{"two", []string{"X-Amz-Checksum-Crc32", crc(data), "X-Amz-Checksum-Crc32c", crc(data), sdk, "sha256"}, several},
		{"another announced", []string{"X-Amz-Checksum-Crc32", crc(data), sdk, "crc32c"}, "InvalidRequest: Value for x-amz-sdk-checksum-algorithm header is invalid."},
		{"announced only", []string{sdk, "crc32"}, "InvalidRequest: x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found."},
		{"trailer without frames", []string{trailer, "x-amz-checksum-crc32"}, malformed},
		{"two trailers", []string{trailer, "x-amz-checksum-crc32, x-amz-checksum-crc32"}, several},
		{"header and trailer", []string{"X-Amz-Checksum-Crc32", crc(data), trailer, "x-amz-checksum-crc32"}, "InvalidRequest: Expecting a single x-amz-checksum- header"},
		{"other trailer", []string{trailer, "x-amz-content-sha256"}, noTrailer},
		{"trailer after a comma", []string{trailer, ",x-amz-checksum-crc32"}, noTrailer},
		{"trailer and a blank one", []string{trailer, "x-amz-checksum-crc32, ,"}, noTrailer},
		{"trailer and commas", []string{trailer, "x-amz-checksum-crc32,,"}, malformed},
	} {
		t.Run(c.name, func(t *testing.T) {
			req, sig, _ := put(t, data, c.header...)
			got, f := readPayload(t, req, sig)
			check(t, got, f, c.want)
		})
	}
}

// Published checksums: the check values of the CRC catalogue, and the output of sha1sum and
// sha256sum.
func TestAlgorithms(t *testing.T) {
	for name, value := range map[string]string{
		"crc32": "y/Q5Jg==", "crc32c": "4waSgw==", "crc64nvme": "rosUhgp5mIg=",
		"sha1": "98O8HYCOBHMq32eZZczDTKeuNEE=", "sha256": "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU=",
	} {
		req, sig, _ := put(t, "123456789", "X-Amz-Checksum-"+name, value)
		if got, f := readPayload(t, req, sig); f != nil || got != "123456789" {
			t.Errorf("%s: %q, %v", name, got, f)
		}
	}
}

func TestEmptyBodies(t *testing.T) {
	req, sig, _ := put(t, "", "X-Amz-Content-Sha256", signtest.Sum("x"))
	if _, f := payload.Wrap(req, sig, true); errorText(f) == "" || field(f, "S3ComputedContentSHA256") != signtest.Sum("") || field(f, "ClientComputedContentSHA256") != signtest.Sum("x") {
		t.Errorf("%v", f)
	}
	for body, want := range map[string]string{"0\r\n\r\n": "", "": ended, frame("x"): "IncompleteBody: You did not provide the number of bytes specified by the Content-Length HTTP header"} {
		req, sig, _ := put(t, body, "X-Amz-Content-Sha256", "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "X-Amz-Decoded-Content-Length", "0")
		if got, f := readPayload(t, req, sig); got != "" || errorText(f) != want {
			t.Errorf("%q: %q, %v", body, got, f)
		}
	}
}
