package driver

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash"
	"maps"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/conformance/target"
	"apus/sim/reference"
)

// usesBrowserUpload reports whether a PutObject is sent as the equivalent PostObject.
func (c *call) usesBrowserUpload(r *request) bool {
	op := c.op
	suits := op.Kind == reference.Put && !op.Swift && op.ACL != reference.GuestRead && op.IfMatch+op.IfNoneMatch+r.trailer+r.header.Get(payloadHash) == ""
	return suits && vary(c, "browser", false, false, false, false, true, op.User == reference.Forger)
}

// browserUpload is the form of a PostObject request, and its policy.
type browserUpload struct {
	fields     map[string]string
	conditions map[string]any // by field
	expires    time.Time
	user       target.User
}

// postObject turns the PUT req into a signed form, and returns its body.
func (c *call) postObject(req *http.Request, r *request, user *target.User) (body string) {
	c.form = true
	u := &browserUpload{
		fields:  map[string]string{"key": c.op.Key, "success_action_status": "200"},
		expires: c.Now().Add(10 * time.Minute), user: *user,
	}
	for name := range req.Header {
		if name != "X-Trans-Id-Extra" {
			u.addHeader(name, req.Header.Get(name), c.op.Step)
			req.Header.Del(name)
		}
	}
	v4 := vary(c, "signature", true, true, false)
	if now := c.Now().UTC(); v4 {
		u.fields["x-amz-algorithm"], u.fields["x-amz-date"] = "AWS4-HMAC-SHA256", now.Format("20060102T150405Z")
		u.fields["x-amz-credential"] = user.Name + "/" + now.Format("20060102") + "/us-east-1/s3/aws4_request"
	}
	size := len(r.body)
	u.conditions = map[string]any{"bucket": map[string]string{"bucket": c.Name}, "size": []any{"content-length-range", size, size}}
	for name, value := range u.fields {
		u.conditions[name] = vary[any](c, name, map[string]string{name: value}, []string{"eq", "$" + name, value}, []string{"starts-with", "$" + name, value[:1]})
	}
	if c.op.User == reference.Forger {
		c.forgeForm(u)
	} else if c.op.Corrupt && c.op.Checksum == "" && vary(c, "size", false, true) { // the size is wrong instead of the digest
		delete(u.fields, "content-md5")
		delete(u.conditions, "content-md5")
		if u.conditions["size"] = []any{"content-length-range", size + 1, size + 2}; size > 0 && vary(c, "bound", false, true) {
			u.conditions["size"] = []any{"content-length-range", 0, size - 1}
		}
	}
	u.sign(v4)
	req.Method, req.URL.Path, req.URL.RawPath = http.MethodPost, "/"+c.Name, ""
	return u.encode(req.Header, r.body)
}

// addHeader adds the field that corresponds to a header of PutObject.
func (u *browserUpload) addHeader(name, value string, step int) {
	switch name {
	case "X-Amz-Tagging-Directive":
	case "X-Amz-Acl":
		u.fields["acl"] = value
	case "X-Amz-Tagging":
		u.fields["tagging"] = tagging(step)
	default:
		u.fields[strings.ToLower(name)] = value
	}
}

// forgeForm makes the signature or the policy unsuitable for the form.
func (c *call) forgeForm(u *browserUpload) {
	switch vary(c, "forgery", "secret", "time", "bucket", "key", "prefix", "field", "type") {
	case "secret":
		u.user.Key = users[reference.Guest].Key
	case "time":
		u.expires = c.Now().Add(-time.Minute)
	case "bucket":
		u.conditions["bucket"] = map[string]string{"bucket": c.Name[:len(c.Name)-1]}
	case "key":
		u.conditions["key"] = []string{"eq", "$key", c.op.Key[:len(c.op.Key)-1]}
	case "prefix":
		u.conditions["key"] = []string{"starts-with", "$key", c.op.Key + "/"}
	case "field":
		u.fields["x-amz-meta-added"] = "after signing"
	case "type": // browsers use the last type of a list
		u.conditions["content-type"] = []string{"starts-with", "$content-type", typePrefix}
		u.fields["content-type"] += ",text/html"
	}
}

func (u *browserUpload) sign(v4 bool) {
	var conditions []any
	for _, name := range slices.Sorted(maps.Keys(u.conditions)) {
		conditions = append(conditions, u.conditions[name])
	}
	text, _ := json.Marshal(map[string]any{"expiration": u.expires.UTC().Format(time.RFC3339), "conditions": conditions}) // strings and numbers always encode
	policy := base64.StdEncoding.EncodeToString(text)
	if u.fields["policy"] = policy; !v4 {
		u.fields["awsaccesskeyid"], u.fields["signature"] = u.user.Name, base64.StdEncoding.EncodeToString(mac(sha1.New, []byte(u.user.Key), policy))
		return
	}
	key := []byte("AWS4" + u.user.Key)
	for _, text := range append(strings.Split(u.fields["x-amz-credential"], "/")[1:], policy) {
		key = mac(sha256.New, key, text)
	}
	u.fields["x-amz-signature"] = fmt.Sprintf("%x", key)
}

func mac(algorithm func() hash.Hash, key []byte, text string) []byte {
	h := hmac.New(algorithm, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// encode returns the form with a file, and sets its content type in h.
func (u *browserUpload) encode(h http.Header, file string) string {
	var body strings.Builder // it does not fail
	w := multipart.NewWriter(&body)
	_ = w.SetBoundary("boundary-of-the-form")
	for _, name := range slices.Sorted(maps.Keys(u.fields)) {
		_ = w.WriteField(name, u.fields[name])
	}
	part, _ := w.CreateFormFile("file", "name")
	_, _ = part.Write([]byte(file))
	_ = w.Close()
	h.Set("Content-Type", w.FormDataContentType())
	return body.String()
}
