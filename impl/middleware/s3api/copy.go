package s3api

import (
	"encoding/xml"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/config"
	"apus/impl/middleware/s3api/fault"
	"apus/impl/swift"
	"apus/impl/web"
)

// origin is the object that a client wants copied.
type origin struct {
	bucket, key string
	query       url.Values // with its version, if he names one
	size        int64
	large       bool
	header      http.Header
}

// source reads what the client says of the source of a copy.
func (c *call) source() (*origin, error) {
	path, rawQuery, _ := strings.Cut(c.header.Get(copySource), "?")
	o := &origin{query: url.Values{}}
	o.bucket, o.key, _ = strings.Cut(strings.TrimPrefix(swift.Unquote(path), "/"), "/")
	for _, p := range web.ParseQuery(rawQuery) {
		if p.Name != "versionId" || o.query.Has("version-id") {
			return nil, fault.Argument("X-Amz-Copy-Source", c.header.Get(copySource), "Unsupported copy source parameter.")
		}
		o.query.Set("version-id", p.Value)
	}
	return o, nil
}

// origin finds the source of a copy and judges the client's conditions on it.
func (c *call) origin() (*origin, error) {
	o, err := c.source()
	if err != nil {
		return nil, err
	}
	r := c.request(http.MethodHead, o.bucket, o.key)
	r.SetQuery(o.query)
	for _, name := range web.ConditionHeaders {
		if v, ok := c.header["X-Amz-Copy-Source-"+name]; ok {
			r.Header[name] = v
		}
	}
	judgeByS3Etag(r)
	if err := c.mayRead(o); err != nil {
		return nil, err
	}
	resp, err := c.do(r)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	if resp.Status == http.StatusNotModified {
		return nil, fault.PreconditionFailed.New()
	}
	o.header, o.size, o.large = resp.Header, resp.ContentLength, config.Truth(resp.Header.Get(largeObject))
	return o, nil
}

// from makes r a copy of the object.
func (o *origin) from(r *web.Request) {
	r.Header.Set("X-Copy-From", swift.QuotePath(o.bucket+"/"+o.key))
	r.Header.Set("Content-Length", "0")
	r.SetQuery(o.query)
	if o.large {
		// The copy is one object, whose ETag is not that of an upload in parts.
		r.Header.Set(etagSysmeta, "")
		r.Header.Set(oldEtagSysmeta, "")
		r.Header.Set(uploadIDSysmeta, "")
	}
}

type copyResult struct {
	XMLName      xml.Name
	LastModified string `xml:"LastModified"`
	ETag         string `xml:"ETag"`
}

// copied is the answer to a copy that was made.
func copied(resp *web.Response, name string) (*web.Response, error) {
	resp.Discard()
	at, _ := web.ParseDate(resp.Header.Get("Last-Modified"))
	answer, err := reply(copyResult{
		XMLName: xml.Name{Space: namespace, Local: name}, LastModified: wholeSeconds(at), ETag: `"` + clientEtag(resp.Header) + `"`,
	})
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"X-Object-Version-Id", "X-Copied-From-Version-Id", "X-Backend-Storage-Policy-Index"} {
		if v, ok := resp.Header[name]; ok {
			answer.Header[name] = v
		}
	}
	return answer, nil
}

// copyObject stores a copy, with the source's metadata or new ones.
func (c *call) copyObject() (*web.Response, error) {
	if v := c.header.Get(copyRange); v != "" {
		return nil, fault.Argument("x-amz-copy-source-range", v, "Illegal copy header")
	}
	if v := c.header.Get("Range"); v != "" {
		return nil, fault.Argument("Range", v, "RANGE is not supported in Copy!")
	}
	o, err := c.origin()
	if err != nil {
		return nil, err
	}
	replaced := c.header.Get(metaDirective) == "REPLACE"
	if !replaced && o.bucket == c.bucket && o.key == c.key && len(o.query) == 0 {
		return nil, fault.InvalidRequest.Saying("This copy request is illegal because it is trying to copy an object to itself " +
			"without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	r := c.request(http.MethodPut, c.bucket, c.key)
	if replaced {
		c.describe(r)
		r.Header.Set("X-Fresh-Metadata", "true")
		if r.Header.Get("Content-Type") == "" {
			r.Header.Set("Content-Type", "binary/octet-stream")
		}
	}
	o.from(r)
	for _, name := range [...]string{retentionMeta, holdMeta} { // the source's lock is its own
		if o.header.Get(name) != "" {
			r.Header.Set(name, "")
		}
	}
	if err := c.tagCopy(r, o, replaced); err != nil {
		return nil, err
	}
	if err := c.sumCopy(r, o, true); err != nil {
		return nil, err
	}
	if err := c.terms(r); err != nil {
		return nil, err
	}
	resp, err := c.do(r)
	if err != nil {
		return nil, err
	}
	if err := c.keepsMeta(r); err != nil {
		resp.Discard()
		return nil, err
	}
	return copied(resp, "CopyObjectResult")
}
