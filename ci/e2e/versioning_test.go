package e2e

import (
	"cmp"
	"encoding/xml"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// versionedKey is the key "k" of a bucket in a strong policy.
type versionedKey struct {
	t            *testing.T
	a            *aio
	bucket, path string
}

func keyIn(t *testing.T, a *aio, bucket string) *versionedKey {
	return &versionedKey{t, a, "/" + bucket, "/" + bucket + "/k"}
}

func newKey(t *testing.T, a *aio, bucket string) *versionedKey {
	a.mustS3(t, "PUT", "/"+bucket, "", "")
	return keyIn(t, a, bucket)
}

// play runs steps: "on" and "off" enable and suspend versioning, "-" is a DELETE, and any other word the body of a PUT. It returns the last version ID.
func (k *versionedKey) play(steps string) (id string) {
	k.t.Helper()
	for step := range strings.FieldsSeq(steps) {
		if status, ok := map[string]string{"on": "Enabled", "off": "Suspended"}[step]; ok {
			k.a.mustS3(k.t, "PUT", k.bucket+"?versioning", "", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
			continue
		}
		method, body := "PUT", step
		if step == "-" {
			method, body = "DELETE", ""
		}
		status, h, text := k.a.s3Request(k.t, method, k.path, "", body)
		if id = cmp.Or(h.Get("X-Amz-Version-Id"), "null"); status/100 != 2 {
			k.t.Fatalf("step %s returned %d: %s", step, status, text)
		}
	}
	return id
}

func (k *versionedKey) remove(id string) {
	k.t.Helper()
	if status, _, text := k.a.s3Request(k.t, "DELETE", k.path+"?versionId="+id, "", ""); status != http.StatusNoContent {
		k.t.Fatalf("deleting version %s returned %d: %s", id, status, text)
	}
}

// want checks the bodies of the versions, newest first. A delete marker is "-", and the null version ends in "*".
func (k *versionedKey) want(history string) {
	k.t.Helper()
	var list struct {
		Entries []struct {
			XMLName xml.Name
			ID      string `xml:"VersionId"`
		} `xml:",any"`
	}
	if err := xml.Unmarshal([]byte(k.a.mustS3(k.t, "GET", k.bucket+"?versions", "", "")), &list); err != nil {
		k.t.Fatal(err)
	}
	var got []string
	for _, e := range list.Entries {
		body := "-"
		if e.XMLName.Local == "Version" {
			body = k.a.mustS3(k.t, "GET", k.path+"?versionId="+e.ID, "", "")
		} else if e.XMLName.Local != "DeleteMarker" {
			continue
		}
		got = append(got, body+map[bool]string{true: "*"}[e.ID == "null"])
	}
	if strings.Join(got, " ") != history {
		k.t.Fatalf("the versions are %q, want %q", got, history)
	}
	status, _, body := k.a.s3Request(k.t, "GET", k.path, "", "")
	if status == http.StatusNotFound {
		body = "-"
	}
	if current := strings.TrimSuffix(append(got, "-")[0], "*"); body != current {
		k.t.Fatalf("the object is %q, want %q", body, current)
	}
}

// begin sends a request except for the last byte of its body. The function that it returns sends that, and returns the status.
func begin(t *testing.T, req *http.Request) (finish func() int) {
	body, _ := io.ReadAll(req.Body) // it is in memory
	r, w := io.Pipe()
	req.Body, req.GetBody = r, nil
	req.Header.Set("Expect", "100-continue")
	status := make(chan int, 1)
	go func() {
		defer close(status)
		client := &http.Client{Transport: &http.Transport{ExpectContinueTimeout: time.Minute, DisableKeepAlives: true}}
		if resp, err := client.Do(req); err == nil {
			resp.Body.Close()
			status <- resp.StatusCode
		}
	}()
	t.Cleanup(func() { w.Close() })
	if _, err := w.Write(body[:len(body)-1]); err != nil {
		t.Fatalf("%s %s was refused with %d", req.Method, req.URL.Path, <-status)
	}
	return func() int {
		_, _ = w.Write(body[len(body)-1:]) // the status shows a failure
		w.Close()
		return <-status
	}
}

func (k *versionedKey) begin(body string) func() int {
	return begin(k.t, k.a.signed(k.t, "PUT", k.path, "", body))
}

func (k *versionedKey) finish(upload func() int, want int) {
	k.t.Helper()
	if status := upload(); status != want {
		k.t.Fatalf("the upload returned %d, want %d", status, want)
	}
}

// An upload that overlaps other writes to a versioned key is either refused or kept.
func TestOverlappingWritesToVersionedKey(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "aio")
	a := launch(t, exec.Command(bin(t, "apus"), "aio", dir, "--consistency", "strong", "--port", "0", "--json"), dir)
	s := login(t, a)
	for name, test := range map[string]func(*testing.T, *versionedKey){
		"enabling-between-uploads": func(_ *testing.T, k *versionedKey) {
			first := k.begin("first")
			k.play("on")
			second := k.begin("second")
			k.finish(first, http.StatusServiceUnavailable)
			k.finish(second, http.StatusOK)
			k.want("second")
		},
		"enabling-and-removal": func(_ *testing.T, k *versionedKey) {
			slow := k.begin("slow")
			k.remove(k.play("on removed"))
			k.finish(slow, http.StatusServiceUnavailable)
			k.want("")
		},
		"tags-during-archiving": func(t *testing.T, k *versionedKey) {
			a.mustS3(t, "PUT", k.path, "X-Amz-Tagging: state=old", "plain")
			k.play("on")
			slow := k.begin("slow")
			a.mustS3(t, "PUT", k.path+"?tagging&versionId=null", "", "<Tagging><TagSet><Tag><Key>state</Key><Value>new</Value></Tag></TagSet></Tagging>")
			k.finish(slow, http.StatusOK)
			k.want("slow plain*")
			if tags := a.mustS3(t, "GET", k.path+"?tagging&versionId=null", "", ""); !strings.Contains(tags, "<Value>new</Value>") {
				t.Errorf("the tags are %s", tags)
			}
		},
		"swift-upload-while-suspended": func(t *testing.T, k *versionedKey) {
			id := k.play("on removed off")
			req, _ := http.NewRequest("PUT", s.storage+k.path, strings.NewReader("slow")) // login has used the URL
			req.Header.Set("X-Auth-Token", s.token)
			slow := begin(t, req)
			s.want(t, http.StatusAccepted, "POST", k.path, "")
			k.remove(id)
			k.finish(slow, http.StatusCreated)
			k.want("slow*")
		},
		"overtaken-upload": func(_ *testing.T, k *versionedKey) {
			k.play("on")
			slow := k.begin("slow")
			k.play("fast -")
			k.finish(slow, http.StatusOK)
			k.want("slow - fast")
		},
		"id-zero": func(t *testing.T, k *versionedKey) {
			k.play("on kept")
			k.remove("0")
			s.want(t, http.StatusNotFound, "PUT", k.path+"?version-id=0", "")
			k.want("kept")
		},
		"null-version-through-swift": func(t *testing.T, k *versionedKey) {
			k.play("on old off null")
			if _, h, body := s.do(t, "GET", k.path+"?symlink=get", "", ""); body != "null" || h.Get("X-Object-Version-Id") != "null" {
				t.Errorf("the null version is %q with %v", body, h)
			}
		},
		"key-too-long-for-versions": func(_ *testing.T, k *versionedKey) {
			k.path += strings.Repeat("k", 1020)
			k.play("on off first second")
			k.want("second*")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newKey(t, a, name))
		})
	}
}

// The archive has keys that format version 12 wrote, without records; see makeOlder.
func TestOlderVersionedKeys(t *testing.T) {
	const archive = "testdata/versions/7d513ecf.tar.gz"
	keys := []struct{ bucket, older, had, steps, has string }{
		{"plain", "a on", "a*", "b", "b a*"},
		{"archived", "a on b -", "- b a*", "off c", "c* - b"},
		{"suspended", "on a off b", "b* a", "on c", "c b* a"},
		{"null-marker", "a on b off -", "-* b", "c on -", "- c* b"},
	}
	dir := filepath.Join(t.TempDir(), "aio")
	if _, program, ok := strings.Cut(*makeOlder, "="); ok {
		a := launch(t, exec.Command(program, "aio", dir, "--consistency", "strong", "--encrypt", "--port", "0", "--json"), dir)
		for _, key := range keys {
			newKey(t, a, key.bucket).play(key.older)
		}
		a.stop(t)
		pack(t, dir, archive)
		return
	}
	unpack(t, archive, dir)
	a := startAIO(t, dir)
	for _, key := range keys {
		t.Run(key.bucket, func(t *testing.T) {
			t.Parallel()
			k := keyIn(t, a, key.bucket)
			k.want(key.had)
			id := k.play(key.steps)
			k.want(key.has)
			k.remove(id)
			k.want(strings.SplitN(key.has, " ", 2)[1])
		})
	}
}
