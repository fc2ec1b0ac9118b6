package driver

import (
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/sim/reference"
)

// authenticate adds the credentials of the operation's user to req, and returns the body to send.
func (c *call) authenticate(req *http.Request, r *request) (body string) {
	switch user := users[c.op.User]; {
	case c.op.User == reference.TempURL:
		c.signURL(req, req.Method, req.URL.Path, time.Hour)
	case c.op.User == reference.Forger && c.op.Swift:
		c.forgeSwift(req)
	case c.op.User == reference.Forger && c.usesBrowserUpload(r):
		return c.postObject(req, r, users[reference.Owner])
	case c.op.User == reference.Forger:
		return c.forgeS3(req, r)
	case user == nil:
	case c.usesBrowserUpload(r):
		return c.postObject(req, r, user)
	case c.op.Swift:
		if token := c.tokens[c.op.User]; token != "" {
			req.Header.Set("X-Auth-Token", token)
		}
	case c.isDelegated():
		return c.signer(r, c.delegate).Sign(req, r.body)
	case c.op.Alternate && c.op.User == reference.Guest:
		return c.signer(r, &target.User{Name: strings.TrimPrefix(user.Name, "test:"), Key: user.Key}).Sign(req, r.body)
	default:
		return c.signer(r, user).Sign(req, r.body)
	}
	return r.body
}

// signer chooses among the signatures that suit a request.
func (c *call) signer(r *request, user *target.User) s3.Signer {
	forms := []s3.Signature{s3.UnsignedPayload, s3.SignedPayload}
	basic := slices.Contains([]reference.Kind{reference.Put, reference.Get, reference.Head, reference.Delete, reference.Copy}, c.op.Kind)
	switch {
	case r.trailer != "":
		return s3.Signer{Signature: vary(c, "signature", s3.SignedChunks, s3.UnsignedChunks), User: user, At: c.Now(), Trailer: r.trailer}
	case r.header.Get(payloadHash) != "":
	case (c.op.Kind == reference.Put || c.op.Kind == reference.UploadPart && c.op.Source == "") && vary(c, "chunks", false, false, true):
		forms = []s3.Signature{s3.SignedChunks}
	case basic:
		forms = append(forms, s3.PresignedV4, s3.HeaderV2, s3.PresignedV2)
	default:
		forms = append(forms, s3.PresignedV4)
	}
	return s3.Signer{Signature: vary(c, "signature", forms...), User: user, At: c.Now()}
}

// forgeS3 signs as the owner, but with a wrong key, too long ago, or for another request.
func (c *call) forgeS3(req *http.Request, r *request) (body string) {
	signer, method, path := c.signer(r, users[reference.Owner]), req.Method, req.URL.Path
	defer func() { req.Method, req.URL.Path = method, path }()
	switch vary(c, "forgery", "key", "time", "method", "path", "header") {
	case "key":
		signer.User = &target.User{Name: signer.User.Name, Key: users[reference.Guest].Key}
	case "time":
		signer.At = signer.At.Add(-20 * time.Minute)
	case "method":
		req.Method = map[bool]string{false: http.MethodGet, true: http.MethodHead}[method == http.MethodGet]
	case "path":
		req.URL.Path += "x"
	case "header":
		defer req.Header.Set("X-Amz-Meta-Added", "after signing")
	}
	return signer.Sign(req, r.body)
}

// forgeSwift sends a token that is no longer valid, a TempURL that has expired or is for another request, or
// the wrong credentials of container sync.
func (c *call) forgeSwift(req *http.Request) {
	forgery := "token"
	if slices.Contains([]reference.Kind{reference.Put, reference.Get, reference.Delete, reference.Post}, c.op.Kind) {
		forgery = vary(c, "forgery", "token", "time", "method", "path", "prefix", "sync key", "sync signature")
	}
	switch forgery {
	case "token":
		token := c.tokens[reference.Owner] + "0"
		if c.first.token != "" && c.Now().Sub(c.first.at) > tokenLife {
			token = c.first.token
		}
		req.Header.Set("X-Auth-Token", token)
	case "time":
		c.signURL(req, req.Method, req.URL.Path, -time.Minute)
	case "method":
		c.signURL(req, http.MethodHead, req.URL.Path, time.Hour)
	case "path":
		c.signURL(req, req.Method, account+"/"+c.Name+"/other", time.Hour)
	case "prefix":
		c.signURL(req, req.Method, "prefix:"+account+"/"+c.Name+"/other", time.Hour)
		req.URL.RawQuery += "&temp_url_prefix=other"
	case "sync key":
		req.Header.Set("X-Timestamp", fmt.Sprint(c.Now().Unix()))
		req.Header.Set("X-Container-Sync-Key", vary(c, "sync key", "", syncKey[1:]))
	case "sync signature":
		req.Header.Set("X-Timestamp", fmt.Sprint(c.Now().Unix()))
		req.Header.Set("X-Container-Sync-Auth", fmt.Sprintf("realm nonce %x", mac(sha1.New, []byte(syncKey), req.URL.Path)))
	}
}

// tokenLife exceeds the default of tempauth.
const tokenLife = 24*time.Hour + time.Minute

// signURL makes req a TempURL with the signature for a method and a path.
func (c *call) signURL(req *http.Request, method, path string, valid time.Duration) {
	expires := c.Now().Add(valid).Unix()
	signature := mac(sha256.New, []byte(tempURLKey), fmt.Sprintf("%s\n%d\n%s", method, expires, path))
	req.URL.RawQuery = strings.TrimPrefix(fmt.Sprintf("%s&temp_url_sig=%x&temp_url_expires=%d", req.URL.RawQuery, signature, expires), "&")
}
