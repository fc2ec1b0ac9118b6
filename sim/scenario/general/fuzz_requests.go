package general

import (
	"archive/tar"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	mimemultipart "mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"time"

	"apus/sim/cluster"
	"apus/sim/reference"
)

// arbitraryRequest is a request of the fuzzer.
type arbitraryRequest struct {
	user         reference.User
	s3           bool
	proxy        int
	method, path string
	query        url.Values
	header       http.Header
	body         string
}

func (a *arbitraryRequest) String() string {
	api := map[bool]string{false: "Swift", true: "S3"}[a.s3]
	return fmt.Sprintf("%s %s %s?%s as=%s %v body=%.100q", api, a.method, a.path, a.query.Encode(), a.user, a.header, a.body)
}

func (f *fuzzer) account() string {
	return pick(f.rng, cluster.Account, cluster.Account, strangerAccount)
}

// reference returns a container and an object. Most are in the shared container, which users can fill with
// references to the others.
func (f *fuzzer) reference() string {
	if f.rng.IntN(3) == 0 {
		return pick(f.rng, "vault/secret", "vault/secret", "vault/secret", "vault/", sharedContainer+"/../vault/secret", "vault%2Fsecret")
	}
	return sharedContainer + "/" + pick(f.rng, "a", "b", "b", "c", "c", "dir", "dir/", "dir/index", "index", "404error")
}

// draw returns a request that uses one feature properly, and up to two others at random.
func (f *fuzzer) draw() *arbitraryRequest {
	a := &arbitraryRequest{
		user:  pick(f.rng, reference.Guest, reference.Guest, reference.Guest, reference.Stranger, reference.Stranger, reference.Anonymous, reference.TempURL),
		proxy: f.rng.IntN(proxies), query: url.Values{}, header: http.Header{},
	}
	account, path := f.account(), f.reference()
	if a.user == reference.Stranger && f.rng.IntN(3) > 0 {
		account = strangerAccount
	}
	a.method, a.path = pick(f.rng, http.MethodGet, http.MethodGet, http.MethodHead, http.MethodPut), "/v1/"+account+"/"+path
	if a.user != reference.Anonymous || f.rng.IntN(3) == 0 {
		f.useFeature(a)
	}
	for range pick(f.rng, 0, 0, 1, 2) {
		f.addNoise(a)
	}
	switch {
	case a.user == reference.TempURL && a.header.Get("Content-Type") == "":
		f.signURL(a)
	case a.user == reference.Guest && account == cluster.Account && f.rng.IntN(5) == 0:
		a.s3, a.path = true, "/"+strings.TrimPrefix(strings.TrimPrefix(a.path, "/v1/"+account), "/")
		if from := a.header.Get("X-Copy-From"); from != "" {
			a.header.Set("X-Amz-Copy-Source", "/"+from)
		}
	}
	return a
}

// useFeature makes a request, which is for an object, use a feature or stay as it is.
func (f *fuzzer) useFeature(a *arbitraryRequest) {
	names := strings.SplitN(a.path, "/", 5)
	account, container := strings.Join(names[:3], "/"), strings.Join(names[:4], "/")
	refer := func(method, header, accountHeader string) {
		a.method = method
		if a.header.Set(header, f.reference()); f.rng.IntN(2) == 0 {
			a.header.Set(accountHeader, f.account())
		}
	}
	switch f.rng.IntN(20) {
	case 0, 1:
		refer(http.MethodPut, "X-Symlink-Target", "X-Symlink-Target-Account")
	case 2, 3:
		refer(http.MethodPut, "X-Copy-From", "X-Copy-From-Account")
	case 4:
		refer("COPY", "Destination", "Destination-Account")
	case 5:
		a.method = pick(f.rng, http.MethodPut, http.MethodPost)
		a.header.Set("X-Object-Manifest", pick(f.rng, "vault/", sharedContainer+"/", sharedContainer+"/a"))
	case 6:
		a.method, a.body = http.MethodPut, fmt.Sprintf(`[{"path": %q}, {"path": %q}]`, f.reference(), sharedContainer+"/a")
		a.query.Set("multipart-manifest", "put")
	case 7:
		a.method = http.MethodDelete
		a.query.Set(pick(f.rng, "multipart-manifest", "unused"), "delete")
	case 8:
		a.method, a.path, a.body = http.MethodPost, account, f.reference()+"\n"+f.reference()+"\n"
		a.query.Set("bulk-delete", "")
	case 9:
		a.method, a.path, a.body = http.MethodPut, pick(f.rng, account, container), archiveOf(f.reference())
		a.query.Set("extract-archive", "tar")
	case 10:
		f.postForm(a, container)
	case 11, 12:
		a.method, a.path = pick(f.rng, http.MethodGet, http.MethodGet, http.MethodPost, http.MethodPut, http.MethodOptions), pick(f.rng, account, container, container+"/")
	case 13:
		a.method, a.path = pick(f.rng, http.MethodPost, http.MethodPut), container
		a.header.Set(pick(f.rng, "X-Versions-Location", "X-History-Location", "X-Container-Meta-Web-Index", "X-Container-Meta-Web-Listings-Css"), pick(f.rng, "vault", "../vault/secret", "b"))
	case 14:
		a.method = pick(f.rng, http.MethodPost, http.MethodOptions)
	}
}

// addNoise adds a header or a parameter, whether or not it suits the request.
func (f *fuzzer) addNoise(a *arbitraryRequest) {
	if f.rng.IntN(2) == 0 {
		name, value, _ := strings.Cut(pick(f.rng,
			"symlink=get", "symlink=get", "multipart-manifest=get", "format=raw", "format=xml", "version-id=null", "versions=", "async=yes", "heartbeat=on",
			"part-number=2", "prefix=dir/", "delimiter=/", "limit=-1", "inline=", "filename=a\"b", "acl=",
		), "=")
		a.query.Set(name, value)
		return
	}
	name, value, _ := strings.Cut(pick(f.rng,
		"Range: bytes=1-30", "Range: bytes=-5,0-3", "Range: bytes=9999999-", "If-None-Match: *", "If-Match: other", "If-Modified-Since: Fri, 01 Jan 2100 00:00:00 GMT",
		"X-Newest: true", "X-Delete-After: 100000", "X-Fresh-Metadata: true", "X-Web-Mode: true", "Origin: http://example.com", "Accept: application/json",
		"X-Copy-From: vault/secret", "X-Symlink-Target-Etag: other", "X-Static-Large-Object: true", "X-Account-Meta-Changed: yes", "X-Container-Meta-Changed: yes",
		"X-Object-Sysmeta-Symlink-Target: vault/secret", "X-Backend-Allow-Reserved-Names: true", "X-Backend-Storage-Policy-Index: 7",
		"X-Container-Sync-Auth: "+syncRealm+" nonce 0123456789012345678901234567890123456789", "X-Container-Sync-Key: other",
	), ": ")
	a.header.Set(name, value)
}

// sign returns the signature of some lines with the key of the shared containers.
func sign(lines ...string) string {
	mac := hmac.New(sha256.New, []byte(containerKey))
	mac.Write([]byte(strings.Join(lines, "\n")))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

func (f *fuzzer) expires() string { return fmt.Sprint(f.endpoint.Now().Add(time.Hour).Unix()) }

func (f *fuzzer) signURL(a *arbitraryRequest) {
	path, _ := url.PathUnescape(a.path) // the paths are valid
	a.query.Set("temp_url_expires", f.expires())
	a.query.Set("temp_url_sig", sign(a.method, f.expires(), path))
}

// postForm makes a request a signed form upload.
func (f *fuzzer) postForm(a *arbitraryRequest, container string) {
	const maxSize, maxFiles = "1000", "1"
	var body strings.Builder
	form := mimemultipart.NewWriter(&body) // writing to a strings.Builder cannot fail
	_ = form.SetBoundary("boundary")
	a.user, a.method, a.path = reference.TempURL, http.MethodPost, container+"/"
	for _, field := range [][2]string{
		{"max_file_size", maxSize}, {"max_file_count", maxFiles}, {"expires", f.expires()}, {"signature", sign(a.path, "", maxSize, maxFiles, f.expires())},
	} {
		_ = form.WriteField(field[0], field[1])
	}
	file, _ := form.CreateFormFile("file", pick(f.rng, "b", "../vault/secret"))
	_, _ = file.Write([]byte("public"))
	_ = form.Close()
	a.header.Set("Content-Type", form.FormDataContentType())
	a.body = body.String()
}

// archiveOf returns a tar archive with one empty file.
func archiveOf(name string) string {
	var body strings.Builder
	w := tar.NewWriter(&body) // writing to a strings.Builder cannot fail
	_ = w.WriteHeader(&tar.Header{Name: strings.TrimSuffix(name, "/"), Mode: 0o644})
	_ = w.Close()
	return body.String()
}
