package signature_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/signature"
	"apus/impl/s3/signature/signtest"
)

func escapedMAC(h func() hash.Hash, text string) string {
	m := hmac.New(h, []byte("secret"))
	m.Write([]byte(text))
	return url.QueryEscape(base64.StdEncoding.EncodeToString(m.Sum(nil)))
}

func TestHeadersInURLOfVersion2(t *testing.T) {
	const plain, acl = "\n\n1369353660\n", "x-amz-acl:private\n"
	for _, c := range []struct {
		name, query, signed string
		header              []string
		valid               bool
	}{
		{"an ACL", "x-amz-acl=private", plain + acl, nil, true},
		{"also as a header", "x-amz-acl=private", plain + acl, []string{"X-Amz-Acl", "private"}, true},
		{"a token", "x-amz-security-token=t", plain + "x-amz-security-token:t\n", nil, true},
		{"a token that is not signed", "X-Amz-Security-Token=t&x-amz-acl=private", plain + acl, nil, true},
		{"metadata", "X-Amz-Meta-A=b+%C3%A9&x-amz-acl=private", plain + acl + "x-amz-meta-a:b é\n", nil, true},
		{"type and MD5", "content-type=a%2Fb&content-md5=m", "m\na/b\n1369353660\n", nil, true},
		{"an added ACL", "x-amz-acl=public-read", plain, nil, false},
		{"a removed ACL", "", plain + acl, nil, false},
		{"another ACL as a header", "x-amz-acl=private", plain + acl, []string{"X-Amz-Acl", "public-read"}, false},
		{"another type as a header", "content-type=a%2Fb", "\na/b\n1369353660\n", []string{"Content-Type", "text/html"}, false},
		{"a second ACL", "x-amz-acl=private&X-AMZ-ACL=public-read", plain + acl, nil, false},
		{"two headers in a value", "x-amz-acl=private%0Ax-amz-tagging:a", plain + acl + "x-amz-tagging:a\n", nil, false},
		{"a value in a name", "x-amz-tagging:a=b", plain + "x-amz-tagging:a:b\n", nil, false},
	} {
		req := filtertest.Request("PUT", "/b/o?AWSAccessKeyId=k&Expires=1369353660&Signature="+escapedMAC(sha1.New, "PUT\n"+c.signed+"/b/o")+"&"+c.query, c.header...)
		s, f := signature.Read(req, "", settings, day(24))
		if !assert.Equal(t, c.valid, f == nil && s.Proof().Check("secret"), "%s: %v", c.name, f) || !c.valid {
			continue
		}
		assert.False(t, s.Proof().Check("other"), c.name)
		for name := range req.Query() {
			if strings.Contains(name, "-") {
				assert.Equal(t, req.Query().Get(name), req.Header.Get(name), "%s: the header %s takes effect", c.name, name)
			}
		}
		assert.Equal(t, req.Header.Get("X-Amz-Security-Token"), s.Proof().SessionToken, c.name)
	}
}

func TestQueryProtocolInURLOfVersion4(t *testing.T) {
	for _, c := range []struct {
		name, service, added, body string
		day                        int
		valid                      bool
	}{
		{"STS", "sts", "", "", 24, true},
		{"IAM", "iam", "", "", 24, true},
		{"S3", "s3", "", "", 24, false},
		{"expired", "sts", "", "", 25, false},
		{"an added parameter", "iam", "&UserName=u", "", 24, false},
		{"an added body", "iam", "", "UserName=u", 24, false},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://host/?Action=GetUser&X-Amz-Expires=60", nil)
		require.NoError(t, err)
		keys := aws.Credentials{AccessKeyID: "k", SecretAccessKey: "secret", SessionToken: "t"}
		signed, _, err := v4.NewSigner().PresignHTTP(t.Context(), keys, r, signtest.Sum(""), c.service, "any", day(24))
		require.NoError(t, err)
		req := filtertest.Request("POST", strings.TrimPrefix(signed, "http://host")+c.added, "Host", "host")
		s, _ := signature.ReadQueryProtocol(req, []byte(c.body), settings, day(c.day))
		assert.Equal(t, c.valid, s != nil && s.Proof().Check("secret") && s.Proof().SessionToken == "t", c.name)
	}
}

func TestQueryProtocolOfVersion2(t *testing.T) {
	const now, front = "&Timestamp=2013-05-24T00%3A00%3A00Z", "AWSAccessKeyId=k&Action=GetUser&"
	const back = "Path=%2Fa%20~%2F&SecurityToken=t&SignatureMethod=HmacSHA256&SignatureVersion=2"
	for _, c := range []struct {
		name, signed, added string
		valid               bool
	}{
		{"a timestamp", front + back + now, "", true},
		{"a timestamp without a zone", front + back + strings.TrimSuffix(now, "Z"), "", true},
		{"an expiry", front + "Expires=2013-05-24T00%3A01%3A00Z&" + back, "", true},
		{"SHA-1", front + strings.Replace(back, "256", "1", 1) + now, "", true},
		{"an added parameter", front + back + now, "&UserName=u", false},
		{"a repeated parameter", front + back + now, "&Action=DeleteUser", false},
		{"an old timestamp", front + back + strings.Replace(now, "24", "23", 1), "", false},
		{"expired", front + "Expires=2013-05-23T23%3A59%3A00Z&" + back, "", false},
		{"no time", front + back, "", false},
		{"version 1", front + strings.Replace(back, "Version=2", "Version=1", 1) + now, "", false},
		{"another method", front + strings.Replace(back, "SHA256", "MD5", 1) + now, "", false},
	} {
		h := map[bool]func() hash.Hash{true: sha1.New, false: sha256.New}[c.name == "SHA-1"]
		params := "Signature=" + escapedMAC(h, "POST\nhost:80\n/\n"+c.signed) + "&" + c.signed + c.added
		for target, body := range map[string]string{"/": params, "/?" + params: ""} {
			req := filtertest.Request("POST", target)
			req.Host = "Host:80"
			s, _ := signature.ReadQueryProtocol(req, []byte(body), settings, day(24))
			assert.Equal(t, c.valid, s != nil && s.Proof().Check("secret") && s.Proof().SessionToken == "t", c.name)
			assert.False(t, s != nil && s.Proof().Check("other"), c.name)
		}
	}
}
