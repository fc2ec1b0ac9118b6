package driver

import (
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/sim/reference"
)

func (c *call) metadataHeader() string {
	if c.op.Swift {
		return "X-Object-Meta-Step"
	}
	return "X-Amz-Meta-Step"
}

func quoted(etag string) string {
	if etag == "" || etag == "*" {
		return etag
	}
	return `"` + etag + `"`
}

func (c *call) conditions(r *request) *request {
	return r.set("If-Match", quoted(c.op.IfMatch)).set("If-None-Match", quoted(c.op.IfNoneMatch))
}

func (c *call) bypass(r *request) *request {
	if c.op.Bypass {
		r.set("X-Amz-Bypass-Governance-Retention", "true")
	}
	return r
}

// version returns a request for the version that the operation selects.
func (c *call) version(method string) *request {
	if c.op.Swift {
		return c.request(method, c.op.Key).param("version-id", c.op.VersionID)
	}
	return c.request(method, c.op.Key).param("versionId", cmp.Or(c.op.SentID, c.op.VersionID))
}

// typePrefix is followed by a step in the content type of an object, and sometimes by typeParameter, or by
// typeSuffix, which is Latin-1, and a character that is not.
const (
	typePrefix    = "text/x-step"
	typeParameter = ";charset=utf-8"
	typeSuffix    = "+é"
)

func (c *call) contentType() string {
	kind := fmt.Sprint(typePrefix, c.op.Step, vary(c, "type", "", typeParameter, typeSuffix, typeSuffix+"€"))
	if !c.op.Swift { // S3 accepts Swift's reserved parameters, which must have no effect
		kind += vary(c, "reserved parameter", "", "", "; swift_bytes=-9")
	}
	return kind
}

// write returns a request with the attributes of a new object.
func (c *call) write(method string) *request {
	op := c.op
	r := c.conditions(c.request(method, op.Key)).withACL(op.ACL).set(c.metadataHeader(), strconv.Itoa(op.Step))
	if op.SendsType() {
		r.set("Content-Type", c.contentType())
	}
	if c.Varied {
		r.set("Cache-Control", fmt.Sprint(cacheControl, op.Step))
	}
	if op.Tagged {
		r.set("X-Amz-Tagging", fmt.Sprint("step=", op.Step)).set("X-Amz-Tagging-Directive", "REPLACE")
	}
	if op.ExpiresAfter > 0 {
		r.set("X-Delete-After", fmt.Sprint(int(op.ExpiresAfter.Seconds())))
	}
	if op.Mode != "" {
		r.set("X-Amz-Object-Lock-Mode", op.Mode).set("X-Amz-Object-Lock-Retain-Until-Date", c.retainUntil())
	}
	if op.Hold {
		r.set("X-Amz-Object-Lock-Legal-Hold", "ON")
	}
	return r
}

func (c *call) retainUntil() string {
	until := c.op.RetainUntil(c.start)
	if c.op.RetainFor == reference.Forever {
		until = until.Add(time.Second - time.Microsecond)
	}
	return until.Format(time.RFC3339Nano)
}

// payloadHash is the header with the SHA-256 of a body.
const payloadHash = "X-Amz-Content-Sha256"

// upload sends a request with a body and its digests. If the operation is corrupt, one of them is wrong.
func (c *call) upload(r *request, body string) *response {
	op, wrong := c.op, ""
	checksum := op.Kind == reference.Put && op.Checksum != ""
	switch {
	case !op.Corrupt:
	case op.Swift || op.Kind != reference.Put && op.Kind != reference.UploadPart:
		wrong = "MD5"
	case checksum:
		wrong = vary(c, "digest", "MD5", "checksum", "checksum")
	default:
		wrong = vary(c, "digest", "MD5", "SHA-256")
	}
	digested := func(by string) string {
		if by == wrong {
			return body + "changed"
		}
		return body
	}
	switch sum := md5.Sum([]byte(digested("MD5"))); {
	case !op.Swift:
		r.set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	case op.Corrupt || op.Step%2 == 0 && !op.Alternate: // the sender of a stream does not know its digest
		r.set("Etag", fmt.Sprintf("%x", sum))
	}
	if wrong == "SHA-256" {
		r.set(payloadHash, fmt.Sprintf("%x", sha256.Sum256([]byte(digested(wrong)))))
	}
	if checksum && op.User != reference.Anonymous && vary(c, "trailer", false, true) {
		r.trailer = strings.ToLower(checksumHeader+op.Checksum) + ":" + reference.Sum(op.Checksum, digested("checksum"))
	} else if checksum {
		r.set(checksumHeader+op.Checksum, reference.Sum(op.Checksum, digested("checksum")))
	}
	r.chunked = op.Swift && op.Alternate
	return c.send(r.withBody(body))
}

func (c *call) put() reference.Result {
	return c.upload(c.write(http.MethodPut), reference.Generate(c.op.Step, c.op.Size).Text).Result
}

// locate returns the bucket and the key of a source.
func (c *call) locate(key string) string {
	if key == reference.Vault {
		return vaultBucket + "/" + vaultKey
	}
	return c.Name + "/" + key
}

func (c *call) copy() reference.Result {
	r := c.write(http.MethodPut)
	if c.op.Swift && c.op.User != reference.TempURL && vary(c, "verb", false, true) {
		r.method, r.path = "COPY", account+"/"+c.locate(c.op.Source)
		return c.send(r.set("Destination", escape(c.locate(c.op.Key)))).Result
	} else if c.op.Swift {
		return c.send(r.set("X-Copy-From", escape(c.locate(c.op.Source)))).Result
	}
	if c.op.DropTags {
		r.set("X-Amz-Tagging-Directive", "REPLACE")
	}
	if !c.op.KeepMetadata {
		r.set("X-Amz-Metadata-Directive", "REPLACE")
	}
	return c.copyS3(r.set("X-Amz-Checksum-Algorithm", c.op.Checksum))
}

func (c *call) copyS3(r *request) reference.Result {
	source := "/" + escape(c.locate(c.op.Source))
	if c.op.VersionID != "" {
		source += "?versionId=" + cmp.Or(c.op.SentID, c.op.VersionID)
	}
	resp := c.send(r.set("X-Amz-Copy-Source", source).set("X-Amz-Copy-Source-If-Match", quoted(c.op.SourceIfMatch)))
	return resp.withSum().withETagElement()
}

func (r *response) withETagElement() reference.Result {
	var doc struct{ ETag string }
	if r.decode(&doc) {
		r.Fields[reference.ETag] = unquote(doc.ETag)
	}
	return r.Result
}

func byteRange(unit string, r *reference.Range) string {
	if r == nil {
		return ""
	} else if r.Last == reference.ToEnd {
		return fmt.Sprintf("%s%d-", unit, r.First)
	}
	return fmt.Sprintf("%s%d-%d", unit, r.First, r.Last)
}

func (c *call) putSLO() reference.Result {
	type segment struct {
		Path  string `json:"path"`
		ETag  string `json:"etag"`
		Range string `json:"range,omitempty"`
	}
	var list []segment
	for _, s := range c.op.Segments {
		list = append(list, segment{"/" + c.locate(s.Key), s.ETag, byteRange("", s.Range)})
	}
	text, _ := json.Marshal(list) // strings always encode
	return c.send(c.write(http.MethodPut).param("multipart-manifest", "put").withBody(string(text))).Result
}

func (c *call) putDLO() reference.Result {
	return c.send(c.write(http.MethodPut).set("X-Object-Manifest", escape(c.locate(c.op.Source)))).Result
}

func (c *call) putSymlink() reference.Result {
	return c.send(c.write(http.MethodPut).set("X-Symlink-Target", escape(c.locate(c.op.Source))).set("X-Symlink-Target-Etag", c.op.SourceIfMatch)).Result
}

func (c *call) restore() reference.Result { return c.send(c.version(http.MethodPut)).Result }

func (c *call) post() reference.Result { return c.send(c.write(http.MethodPost)).Result }

func (c *call) get() reference.Result {
	r := c.conditions(c.version(http.MethodGet)).set("Range", byteRange("bytes=", c.op.Range)+byteRange(",", c.op.SecondRange))
	if !c.op.Swift {
		r.set("X-Amz-Checksum-Mode", "ENABLED")
	}
	if c.op.Kind == reference.Head {
		r.method = http.MethodHead
	}
	if c.op.Override {
		r.param("response-content-disposition", "inline")
	}
	if c.op.Newest {
		r.set("X-Newest", "true")
	}
	if c.op.Part > 0 {
		r.param(map[bool]string{false: "partNumber", true: "part-number"}[c.op.Swift], strconv.Itoa(c.op.Part))
	}
	c.varyConditions(r)
	resp := c.send(r)
	if !resp.OK() {
		return resp.Result
	}
	h := resp.header
	resp.Timestamp = h.Get("X-Timestamp")
	resp.Fields[reference.Length] = cmp.Or(h.Get("Content-Length"), strconv.Itoa(len(resp.text)))
	resp.Fields[reference.Metadata] = h.Get(c.metadataHeader())
	if step, ok := strings.CutPrefix(h.Get("Content-Type"), typePrefix); ok {
		for _, suffix := range []string{"€", typeSuffix, typeParameter} {
			step = strings.TrimSuffix(step, suffix)
		}
		resp.Fields[reference.Type] = step
	}
	if !c.op.Swift {
		until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")) // the zero time matches no retention
		resp.Fields[reference.Retention] = reference.FormatRetention(h.Get("X-Amz-Object-Lock-Mode"), until)
		resp.Fields[reference.LegalHold] = strconv.FormatBool(h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON")
	}
	if c.op.Kind == reference.Get {
		resp.readBody()
	}
	resp.readChecksum()
	c.checkHeaders(resp)
	return resp.Result
}

// readBody sets the body of the result. It joins several ranges.
func (r *response) readBody() {
	r.Body = &r.text
	kind, params, _ := mime.ParseMediaType(r.header.Get("Content-Type")) // an invalid type has no ranges
	if kind != "multipart/byteranges" {
		return
	}
	var joined strings.Builder
	parts := multipart.NewReader(strings.NewReader(r.text), params["boundary"])
	part, err := parts.NextPart()
	for ; err == nil; part, err = parts.NextPart() {
		_, _ = io.Copy(&joined, part) // the next call returns the error
	}
	if r.text = joined.String(); r.Truncated {
		r.text = "" // its end may be a piece of a boundary
		delete(r.Fields, reference.Length)
		return
	}
	if r.Fields[reference.Length] = strconv.Itoa(len(r.text)); err != io.EOF {
		r.malformed()
	}
}

func (c *call) delete() reference.Result {
	return c.send(c.bypass(c.conditions(c.version(http.MethodDelete)))).Result
}

// deleteMany returns the result of each deletion of a batch.
func (c *call) deleteMany() []reference.Result {
	quiet := vary(c, "quiet", "", "", "true")
	body := "<Delete>" + element("Quiet", quiet)
	for _, d := range c.op.Batch {
		body += "<Object>" + element("Key", d.Key) + element("VersionId", cmp.Or(d.SentID, d.VersionID)) + element("ETag", quoted(d.IfMatch)) + "</Object>"
	}
	resp := c.upload(c.bypass(c.request(http.MethodPost, "").subresource("delete")), body+"</Delete>")
	type entry struct{ Key, VersionId, DeleteMarkerVersionId, Code string }
	var doc struct{ Deleted, Error []entry }
	var results []reference.Result
	for _, d := range c.op.Batch {
		if doc.Deleted, doc.Error = nil, nil; !resp.decode(&doc) {
			results = append(results, resp.Result)
			continue
		}
		same := func(e entry) bool { return e.Key == d.Key && e.VersionId == cmp.Or(d.SentID, d.VersionID) }
		r := reference.Result{Status: reference.Malformed, Code: "NotReported"}
		if i := slices.IndexFunc(doc.Error, same); i >= 0 {
			r = reference.Result{Status: statusOf(doc.Error[i].Code), Code: doc.Error[i].Code}
		} else if i := slices.IndexFunc(doc.Deleted, same); i >= 0 {
			r = reference.Result{Status: http.StatusOK, Fields: map[reference.Field]string{reference.VersionID: doc.Deleted[i].DeleteMarkerVersionId}}
		} else if quiet != "" {
			r = reference.Result{Status: http.StatusOK}
		}
		results = append(results, r)
	}
	return results
}

// element returns an XML element with text, or nothing if the text is empty.
func element(name, text string) string {
	if text == "" {
		return ""
	}
	return nest(html.EscapeString(text), name)
}

// nest wraps XML in elements, the outermost first.
func nest(inner string, names ...string) string {
	for _, name := range slices.Backward(names) {
		inner = "<" + name + ">" + inner + "</" + name + ">"
	}
	return inner
}

func tagging(step int) string {
	return nest(element("Key", "step")+element("Value", strconv.Itoa(step)), "Tagging", "TagSet", "Tag")
}

func (c *call) putTags() reference.Result {
	if !c.op.Tagged {
		return c.send(c.version(http.MethodDelete).subresource("tagging")).Result
	}
	return c.upload(c.version(http.MethodPut).subresource("tagging"), tagging(c.op.Step)).Result
}

func (c *call) getTags() reference.Result {
	return c.send(c.version(http.MethodGet).subresource("tagging")).withTags()
}

func (r *response) withTags() reference.Result {
	var doc struct {
		Values []string `xml:"TagSet>Tag>Value"`
	}
	if r.decode(&doc) {
		r.Fields[reference.Value] = strings.Join(doc.Values, ",")
	}
	return r.Result
}

func (c *call) putRetention() reference.Result {
	body := nest("", "Retention")
	if c.op.Mode != "" {
		body = nest(element("Mode", c.op.Mode)+element("RetainUntilDate", c.retainUntil()), "Retention")
	}
	return c.upload(c.bypass(c.version(http.MethodPut).subresource("retention")), body).Result
}

func (c *call) putHold() reference.Result {
	state := map[bool]string{true: "ON", false: "OFF"}[c.op.Hold]
	return c.upload(c.version(http.MethodPut).subresource("legal-hold"), nest(state, "LegalHold", "Status")).Result
}
