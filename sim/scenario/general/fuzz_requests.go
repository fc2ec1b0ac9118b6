package general

import (
	"archive/tar"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"math"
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
	readLimit    int64 // the client disconnects after so many bytes of the response
}

func (a *arbitraryRequest) String() string {
	api := map[bool]string{false: "Swift", true: "S3"}[a.s3]
	return fmt.Sprintf("%s %s %s?%s as=%s %v body=%.100q", api, a.method, a.path, a.query.Encode(), a.user, a.header, a.body)
}

func (f *fuzzer) account() string {
	return pick(f.rng, cluster.Account, cluster.Account, strangerAccount)
}

// sharedObject returns a name in the shared container, which users can fill with references to other objects.
func (f *fuzzer) sharedObject() string {
	return sharedContainer + "/" + pick(f.rng, "a", "b", "b", "c", "c", "dir", "dir/", "dir/index", "index", "404error", "manifest", "manifest", "link")
}

// reference returns a container and an object, half of the time in the target.
func (f *fuzzer) reference() string {
	private := pick(f.rng, "vault/secret", "vault/secret", "vault/secret", "vault/secret", "vault/", sharedContainer+"/../vault/secret", "vault%2Fsecret")
	return pick(f.rng, strings.Replace(private, "vault", f.target, 1), f.sharedObject())
}

func (f *fuzzer) newRequest(user reference.User, method, path string) *arbitraryRequest {
	return &arbitraryRequest{
		user: user, proxy: f.rng.IntN(proxies), method: method, path: path, query: url.Values{}, header: http.Header{},
		readLimit: pick[int64](f.rng, math.MaxInt64, math.MaxInt64, 100),
	}
}

// draw returns a request that uses one feature properly and up to two others at random. If it writes, reads
// of its object follow.
func (f *fuzzer) draw() []*arbitraryRequest {
	user, account := pick(f.rng, f.users...), f.account()
	if user == reference.Owner {
		account = cluster.Account
	} else if user == reference.Stranger && f.rng.IntN(3) > 0 {
		account = strangerAccount
	}
	path := "/v1/" + account + "/" + pick(f.rng, f.sharedObject(), f.sharedObject(), f.reference())
	a := f.newRequest(user, pick(f.rng, http.MethodGet, http.MethodHead, http.MethodPut), path)
	pick(f.rng, f.features...)(f, a)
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
	if a.method != http.MethodPut && a.method != http.MethodPost || user == reference.Owner {
		return []*arbitraryRequest{a}
	}
	signed := f.newRequest(reference.TempURL, http.MethodGet, path)
	f.signURL(signed)
	return []*arbitraryRequest{a, signed, f.newRequest(pick(f.rng, reference.Guest, reference.Anonymous), http.MethodGet, path)}
}

// A fuzzFeature makes a request for an object use a feature.
type fuzzFeature func(*fuzzer, *arbitraryRequest)

func fuzzFeatures() []fuzzFeature {
	return []fuzzFeature{
		func(*fuzzer, *arbitraryRequest) {},
		referring(http.MethodPut, "X-Symlink-Target"), referring(http.MethodPut, "X-Copy-From"), referring("COPY", "Destination"),
		(*fuzzer).putManifest, (*fuzzer).deleteObjects, (*fuzzer).extractArchive, (*fuzzer).postForm, (*fuzzer).onParent, (*fuzzer).sync,
	}
}

// referring returns the feature whose header names another object, sometimes in another account.
func referring(method, header string) fuzzFeature {
	return func(f *fuzzer, a *arbitraryRequest) {
		a.method = method
		if a.header.Set(header, f.reference()); f.rng.IntN(3) == 0 {
			a.header.Set(header+"-Account", f.account())
		}
	}
}

// parents returns the paths of the account and the container of a request for an object.
func (a *arbitraryRequest) parents() (account, container string) {
	names := strings.SplitN(a.path, "/", 5)
	return strings.Join(names[:3], "/"), strings.Join(names[:4], "/")
}

func (f *fuzzer) putManifest(a *arbitraryRequest) {
	if f.rng.IntN(2) == 0 {
		a.method = pick(f.rng, http.MethodPut, http.MethodPost)
		a.header.Set("X-Object-Manifest", pick(f.rng, "vault/s", "vault/h", "vault/", sharedContainer+"/d", sharedContainer+"/a"))
		return
	}
	a.method, a.body = http.MethodPut, fmt.Sprintf(`[{"path": %q}, {"path": %q}]`, f.reference(), sharedContainer+"/a")
	a.query.Set("multipart-manifest", "put")
}

func (f *fuzzer) deleteObjects(a *arbitraryRequest) {
	switch a.method = http.MethodDelete; f.rng.IntN(3) {
	case 0:
		if f.rng.IntN(4) > 0 {
			a.path = "/v1/" + cluster.Account + "/" + sharedContainer + "/manifest"
		}
		a.query.Set("multipart-manifest", "delete")
		a.query.Set("async", pick(f.rng, "yes", "yes", "no"))
	case 1:
		a.path, _ = a.parents()
		a.method, a.body = http.MethodPost, f.reference()+"\n"+f.reference()+"\n"
		a.query.Set("bulk-delete", "")
	}
}

func (f *fuzzer) extractArchive(a *arbitraryRequest) {
	account, container := a.parents()
	a.method, a.path, a.body = http.MethodPut, pick(f.rng, account, container), archiveOf(f.reference())
	a.query.Set("extract-archive", "tar")
}

// onParent makes a request read or change the account or the container.
func (f *fuzzer) onParent(a *arbitraryRequest) {
	account, container := a.parents()
	a.method = pick(f.rng, http.MethodGet, http.MethodPost, http.MethodPost, http.MethodPut, http.MethodOptions)
	if a.path = pick(f.rng, account, container, container, container+"/"); a.path == container {
		name := pick(f.rng, "X-Versions-Location", "X-History-Location", "X-Container-Meta-Web-Index", "X-Container-Meta-Web-Listings-Css")
		a.header.Set(name, pick(f.rng, "vault", "../vault/secret", "b"))
	}
	if a.user == reference.Guest {
		for _, name := range ownerHeaders() {
			a.header.Set(pick(f.rng, name, removal(name)), "nobody")
		}
	}
}

// sync makes a request look like one of container sync, without the keys.
func (f *fuzzer) sync(a *arbitraryRequest) {
	a.header.Set("X-Timestamp", fmt.Sprint(f.endpoint.Now().Unix()))
	a.header.Set(pick(f.rng, "X-Container-Sync-Auth", "X-Container-Sync-Key"), fmt.Sprintf("%s nonce %040x", syncRealm, f.rng.Uint64())) // an owner may store it as the key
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
func (f *fuzzer) postForm(a *arbitraryRequest) {
	const maxSize, maxFiles = "1000", "1"
	_, container := a.parents()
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
