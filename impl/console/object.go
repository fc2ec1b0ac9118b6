package console

import (
	"bytes"
	"cmp"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"apus/impl/client/s3"
	"apus/impl/daemon"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/lock"
	"apus/impl/s3/tags"
	"apus/impl/swift"
	"apus/impl/web"
)

type objectData struct {
	Bucket, Key, Version string
	Name, Folder         string
	// Exists is false if the key is deleted, and only has versions.
	Exists      bool
	Size        int64
	Type, ETag  string
	Modified    time.Time
	Metadata    []tags.Tag
	Preview     string // "image", "audio", "video", "text" or ""
	Text        string
	Truncated   bool
	Tags        tags.List
	TagsProblem error
	Versions    []entry
	Older       string // the address of the next page of versions
	Endpoint    string

	Lockable, LegalHold bool
	Mode                string
	RetainUntil         time.Time
}

// requireKey refuses a request without a key, which S3 would apply to the bucket.
func (v *visit) requireKey() error {
	if v.param("key") == "" {
		return refusal(http.StatusBadRequest, "The address names no object.")
	}
	return nil
}

func (v *visit) objectLink(version string) string {
	return link("/object", "bucket", v.param("bucket"), "key", v.param("key"), "version", version)
}

func (v *visit) objectPage() (*web.Response, error) {
	if err := v.requireKey(); err != nil {
		return nil, err
	}
	d := objectData{Bucket: v.param("bucket"), Key: v.param("key"), Version: v.param("version"), Endpoint: v.publicEndpoint()}
	d.Folder = d.Key[:strings.LastIndexByte(d.Key, '/')+1]
	d.Name = cmp.Or(d.Key[len(d.Folder):], d.Key)
	v.readVersions(&d)
	v.forecast(bucketARN+d.Bucket+"/"+d.Key, false,
		"s3:PutObject s3:DeleteObject s3:DeleteObjectVersion s3:PutObjectTagging s3:PutObjectVersionTagging s3:PutObjectLegalHold s3:PutObjectRetention")
	h, err := v.s3(v.subject(http.MethodHead, ""), nil)
	if err != nil {
		switch status := describe(err).Status; {
		case status == http.StatusNotFound && d.Versions != nil && d.Version == "":
			return v.page("object", "buckets", d.Name, d)
		case status == http.StatusNotFound:
			err = refusal(status, "The object does not exist.")
		}
		return nil, err
	}
	d.describe(h)
	var tagging tags.Document
	_, d.TagsProblem = v.s3(v.subject(http.MethodGet, "tagging"), &tagging)
	var locking lock.Configuration
	_ = v.setting("object-lock", &locking) // the object's own headers show a lock too
	d.Tags, d.Lockable = tagging.Tags.Tags, locking.Enabled != "" || d.Mode != "" || d.LegalHold
	if d.Preview == "" && d.Size > 0 {
		v.readText(&d)
	}
	return v.page("object", "buckets", d.Name, d)
}

// readVersions adds the versions of a key, if its bucket has had versioning and the user may list them.
func (v *visit) readVersions(d *objectData) {
	query := []string{"prefix", d.Key}
	if after := v.param("after"); after != "" {
		query = append(query, "key-marker", d.Key, "version-id-marker", after)
	}
	l, _ := v.list(true, pageSize/4, query...)
	d.Versions = slices.DeleteFunc(l.Entries, func(e entry) bool { return e.Key != d.Key })
	if len(d.Versions) == 0 || len(d.Versions) == 1 && d.Versions[0].isUnversioned() {
		d.Versions = nil
	} else if l.NextKeyMarker == d.Key {
		d.Older = v.objectLink(d.Version) + "&after=" + url.QueryEscape(l.NextVersionIDMarker)
	}
}

func (d *objectData) describe(h http.Header) {
	d.Exists, d.Type, d.ETag, d.Preview = true, h.Get("Content-Type"), web.BareETag(h.Get("Etag")), mediaKind(h.Get("Content-Type"))
	d.Modified, _ = http.ParseTime(h.Get("Last-Modified")) // missing or malformed headers are not shown
	d.Size, _ = strconv.ParseInt(h.Get("Content-Length"), 10, 64)
	d.RetainUntil, _ = time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date"))
	d.Mode, d.LegalHold = h.Get("X-Amz-Object-Lock-Mode"), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
	for _, header := range slices.Sorted(maps.Keys(h)) {
		if name, ok := strings.CutPrefix(strings.ToLower(header), "x-amz-meta-"); ok {
			d.Metadata = append(d.Metadata, tags.Tag{Key: name, Value: strings.Join(h[header], ",")})
		}
	}
}

// mediaKind returns the element that shows a type, or "" if the type can have a script or needs a plug-in.
func mediaKind(contentType string) string {
	switch name, _, _ := mime.ParseMediaType(contentType); name {
	case "image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "audio/mpeg", "audio/ogg", "audio/wav", "audio/flac", "video/mp4", "video/webm":
		kind, _, _ := strings.Cut(name, "/")
		return kind
	}
	return ""
}

// readText adds the beginning of an object, if that is text.
func (v *visit) readText(d *objectData) {
	const maxPreview = 64 << 10
	r := v.subject(http.MethodGet, "")
	r.header = []string{"Range", "bytes=0-" + strconv.Itoa(maxPreview-1)}
	resp, err := v.open(r)
	if err != nil {
		return
	}
	text, err := resp.ReadAll(maxPreview)
	for i := 0; i < utf8.UTFMax && d.Size > maxPreview && !utf8.Valid(text); i++ { // the range can end within a character
		text = text[:len(text)-1]
	}
	if err == nil && utf8.Valid(text) && !bytes.ContainsRune(text, 0) {
		d.Preview, d.Text, d.Truncated = "text", string(text), d.Size > maxPreview
	}
}

// content streams an object. None of its stored headers reaches the browser.
func (v *visit) content() (*web.Response, error) {
	if err := v.requireKey(); err != nil {
		return nil, err
	}
	r := v.subject(v.req.Method, "")
	if !strings.Contains(v.req.Header.Get("Range"), ",") && v.req.Header.Get("If-Range") == "" {
		r.header = []string{"Range", v.req.Header.Get("Range")}
	}
	resp, err := v.open(r)
	if err != nil {
		return nil, err
	}
	stored := resp.Header
	name := cmp.Or(r.key[strings.LastIndexByte(r.key, '/')+1:], "download")
	resp.Header = http.Header{
		"Content-Type": {"application/octet-stream"}, "Content-Disposition": {"attachment; filename*=UTF-8''" + swift.Quote(name, "")},
		"Content-Security-Policy": {contentPolicy}, "Accept-Ranges": {"bytes"},
	}
	if span := stored.Get("Content-Range"); span != "" {
		resp.Header.Set("Content-Range", span)
	}
	if mediaType, _, _ := mime.ParseMediaType(stored.Get("Content-Type")); v.param("inline") != "" && mediaKind(mediaType) != "" {
		resp.Header.Set("Content-Type", mediaType)
		resp.Header.Del("Content-Disposition")
	}
	return resp, nil
}

// publicEndpoint returns the address at which the browser probably reaches the S3 API.
func (v *visit) publicEndpoint() string {
	name := (&url.URL{Host: v.req.Host}).Hostname()
	return cmp.Or(v.endpoint, scheme(v.req.TLS)+net.JoinHostPort(name, strconv.Itoa(v.env.Port())))
}

func (v *visit) share() (*web.Response, error) {
	const week = 7 * 24 * time.Hour
	endpoint := strings.TrimSuffix(strings.TrimSpace(v.param("endpoint")), "/")
	life, err := time.ParseDuration(v.param("life"))
	if err != nil || life < time.Second || life > week || !daemon.IsServerURL(endpoint) {
		return nil, refusal(http.StatusBadRequest, "A link lasts for at most a week, and the endpoint is a URL such as https://s3.example.com.")
	} else if err := v.requireKey(); err != nil {
		return nil, err
	} else if parts := strings.Split(v.param("key"), "/"); slices.Contains(parts, ".") || slices.Contains(parts, "..") {
		return nil, refusal(http.StatusBadRequest, `Browsers remove "." and ".." from addresses, so a link to this key would not work.`)
	}
	end := v.now().Add(life)
	if own := v.session.keys.Expiration; !own.IsZero() && own.Before(end) {
		end = own
	}
	r := v.subject(http.MethodGet, "")
	r.query = append(r.query, "X-Amz-Expires", strconv.Itoa(int(life.Seconds())))
	req, err := r.build(endpoint)
	if err != nil {
		return nil, err
	}
	signed, _, err := s3.NewSigner().PresignHTTP(v.ctx, v.credentials(), req, unsigned, "s3", v.region, v.now())
	if err != nil {
		return nil, err
	}
	v.session.tell(notice{Link: signed, Text: "Anyone with this link can download the object until " + end.UTC().Format("2006-01-02 15:04 UTC") + ", or until your key is revoked."})
	return v.redirect(v.objectLink(v.param("version"))), nil
}

// restoreVersion copies a version, so that it becomes the current one and the others stay.
func (v *visit) restoreVersion() (*web.Response, error) {
	if err := v.requireKey(); err != nil {
		return nil, err
	}
	var settings bucketconfig.Versioning
	if _ = v.setting("versioning", &settings); settings.Status != "Enabled" { // the copy can then replace the null version
		null := s3Request{method: http.MethodHead, bucket: v.param("bucket"), key: v.param("key"), query: []string{"versionId", "null"}}
		if _, err := v.s3(null, nil); err == nil || describe(err).Status != http.StatusNotFound {
			return nil, refusal(http.StatusConflict, "Unless versioning is on, restoring this version could destroy another. Check the bucket's settings.")
		}
	}
	source := swift.QuotePath("/"+v.param("bucket")+"/"+v.param("key")) + "?versionId=" + url.QueryEscape(v.param("version"))
	_, err := v.s3(s3Request{method: http.MethodPut, bucket: v.param("bucket"), key: v.param("key"), header: []string{"X-Amz-Copy-Source", source}}, nil)
	return v.done(err, v.objectLink(""), "The version has been restored, as a new version.")
}

func (v *visit) deleteVersion() (*web.Response, error) {
	if err := v.requireKey(); err != nil || v.param("version") == "" {
		return nil, cmp.Or(err, refusal(http.StatusBadRequest, "The address names no version."))
	} else if _, err := v.s3(v.subject(http.MethodDelete, ""), nil); err != nil {
		return nil, err
	}
	key, next := v.param("key"), v.objectLink("")
	if l, err := v.list(true, 1, "prefix", key); err != nil || len(l.Entries) == 0 || l.Entries[0].Key != key {
		next = link("/browse", "bucket", v.param("bucket"), "prefix", key[:strings.LastIndexByte(key, '/')+1])
	}
	return v.done(nil, next, "The version has been deleted.")
}

// change replaces a setting of an object.
func (v *visit) change(subresource string, doc any, text string) (*web.Response, error) {
	if err := v.requireKey(); err != nil {
		return nil, err
	}
	return v.done(v.put(subresource, doc), v.objectLink(v.param("version")), text)
}

func (v *visit) setTags() (*web.Response, error) {
	var list tags.List
	for i, key := range v.params["tag"] {
		if values := v.params["value"]; key != "" && i < len(values) {
			list = append(list, tags.Tag{Key: key, Value: values[i]})
		}
	}
	return v.change("tagging", list.Document(), "The tags have been saved.")
}

func (v *visit) setLegalHold() (*web.Response, error) {
	return v.change("legal-hold", lock.LegalHold{Status: v.param("status")}, "The legal hold is "+strings.ToLower(v.param("status"))+".")
}

func (v *visit) setRetention() (*web.Response, error) {
	until, err := time.Parse(time.DateOnly, v.param("until"))
	if err != nil {
		return nil, refusal(http.StatusBadRequest, "The retention needs a date, such as 2030-01-31.")
	}
	return v.change("retention", lock.Retention{Mode: v.param("mode"), Until: until.Format(time.RFC3339)}, "The retention has been set.")
}
