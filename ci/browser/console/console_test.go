package console

import (
	"archive/zip"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

func TestEverydayUse(t *testing.T) {
	c := start(t, "--memory", "--bucket", "private")
	p := c.open()
	p.login("minioadmin", "minioadmin")

	p.click("[data-open=create]")
	p.do(chromedp.KeyEvent("Not A Name\r"))
	p.see("dialog[open] .error", "lower-case letters")
	p.fill("[name=bucket]", "photos")
	p.submit("[name=versioning]", primary)
	p.see("#listing", "Nothing here yet")

	file, content := filepath.Join(t.TempDir(), "large.bin"), make([]byte, 100<<20)
	_, _ = rand.Read(content)
	require.NoError(t, os.WriteFile(file, content, 0o600))
	p.do(chromedp.SetUploadFiles(chromedp.CSS("#files"), []string{file}))
	p.see("#uploads", "Uploaded")
	p.see("#listing", "100.0 MiB")
	p.do(chromedp.SetUploadFiles(chromedp.CSS("#files"), []string{file}))
	p.click("#confirm[open] button:not([value=yes])")
	p.see("#uploads", "Skipped")
	p.submit("td .item")
	p.see("dl", "-7") // the ETag of seven parts
	p.submit("[data-open=share]", primary)
	status, body := get(t, eval[string](p, "document.querySelector('.copy input').value"))
	require.Equal(t, 200, status)
	assert.Equal(t, sha256.Sum256(content), sha256.Sum256([]byte(body)))

	c.put("/photos/note.txt", "first")
	c.put("/photos/note.txt", "second")
	p.visit("/object", "bucket", "photos", "key", "note.txt")
	p.see(".preview", "second")
	p.submit(".restore")
	p.see(".preview", "first")
	p.submit(".title .danger", confirm)
	assert.Equal(t, []string{"large.bin"}, p.names())
	p.submit("a.switch")
	p.submit("tr:has(.badge) .item")
	p.submit(".restore")
	p.see(".preview", "first")

	p.visit("/settings", "bucket", "photos")
	for _, want := range []int{200, 403} {
		p.submit(map[int]string{200: "#publish", 403: "#unpublish"}[want], confirm)
		p.see("#access .badge", map[int]string{200: "Public", 403: "Private"}[want])
		status, _ = get(t, c.Endpoint+"/photos/note.txt")
		assert.Equal(t, want, status)
	}

	p.visit("/users")
	p.click("[data-open=create]")
	p.fill("[name=name]", "ann")
	p.fill("[name=buckets]", "photos")
	p.submit(primary)
	keys := eval[[]string](p, "[...document.querySelectorAll('.copy input')].map(e => e.value)")
	ann := c.open()
	ann.login(keys[0], keys[1])
	assert.Equal(t, []string{"photos"}, ann.names())
	assert.Equal(t, 1, eval[int](ann, "document.querySelectorAll('.side nav a').length"))
	ann.visit("/browse", "bucket", "private")
	ann.see("main", "is not authorized")
	p.submit("#toggle")
	ann.visit("/")
	ann.see("main", "Your session has ended")
}

func TestFileManager(t *testing.T) {
	c := start(t, "--memory", "--nodes", "1", "--bucket", "data")
	c.s3("PUT", "/data", "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	key, err := c.iam().AddUser(t.Context(), iamclient.NewUser{Name: "ann", Buckets: []string{"data/home/ann/"}})
	require.NoError(t, err)
	ann, dir, downloads := c.open(), filepath.Join(t.TempDir(), "trip"), t.TempDir()
	ann.login(key.AccessKeyID, key.SecretAccessKey)
	ann.see(".path", "ann")
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"a.txt": {Data: []byte("a")}, "day 2/b.txt": {Data: []byte("b")}}))
	ann.do(chromedp.SetUploadFiles(chromedp.CSS("#directory"), []string{dir}), saveDownloads(downloads))
	ann.see("#listing", "trip/")
	ann.submit("td .item")
	require.Equal(t, []string{"day 2/", "a.txt"}, ann.names())
	ann.click("[name=folders]")
	ann.see("#zip", "Download selected")
	ann.click("#zip")
	var archive *zip.ReadCloser
	require.Eventually(t, func() bool { archive, err = zip.OpenReader(filepath.Join(downloads, "trip.zip")); return err == nil }, time.Minute, 50*time.Millisecond)
	defer archive.Close()
	require.Len(t, archive.File, 1)
	assert.Equal(t, "day 2/b.txt", archive.File[0].Name)
	ann.visit("/settings", "bucket", "data")
	assert.Zero(t, eval[int](ann, "document.querySelectorAll('main .card button').length"))

	p := c.open()
	p.login("minioadmin", "minioadmin")
	p.visit("/groups")
	p.click("[data-open=create]")
	p.fill("[name=GroupName]", "staff")
	p.submit(primary)
	p.submit("td .item")
	p.click("[data-open=member]")
	p.fill("[name=UserName]", "ann")
	p.submit(primary)
	p.click("[data-open=inline]")
	p.fill("[name=PolicyName]", "own-keys")
	p.fill("[name=PolicyDocument]", ownKeys)
	p.submit(primary)
	ann.visit("/keys")
	ann.submit("[data-open=key]", primary)
	ann.see(".banner", "Copy the secret key")
	p.visit("/roles")
	p.click("[data-open=create]")
	p.fill("[name=RoleName]", "job")
	p.submit(primary)
	p.submit("td .item")
	p.submit("#trust button")
	p.submit(".title .danger", confirm)
	p.see("main", "No roles yet")

	p.visit("/settings", "bucket", "data")
	p.click("[data-open=empty]")
	p.do(chromedp.KeyEvent("wrong\r"))
	p.see("dialog[open] .error", "type the name")
	p.fill("[name=confirm]", "data")
	p.submit("#empty .solid")
	p.see(".banner", "has been emptied")
	p.submit("#remove", confirm)
	p.see("main", "No buckets yet")
}

const ownKeys = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:*AccessKey*","Resource":"arn:aws:iam::*:user/${aws:username}"}}`

// zeros is an endless body.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// The archive has five symlinks to one object of 1 GiB, and so needs ZIP64.
func TestLargeZIPTakesBoundedMemory(t *testing.T) {
	c := start(t, t.TempDir(), "--nodes", "1", "--bucket", "data")
	jar, _ := cookiejar.New(nil)
	client := &http.Client{Jar: jar}
	do := func(method, address string, body io.Reader, headers ...string) *http.Response {
		req, err := http.NewRequestWithContext(t.Context(), method, address, body)
		require.NoError(t, err)
		for pair := range slices.Chunk(headers, 2) {
			req.Header.Set(pair[0], pair[1])
		}
		resp, err := client.Do(req)
		require.NoError(t, err)
		t.Cleanup(func() { _ = resp.Body.Close() })
		require.Less(t, resp.StatusCode, 300, address)
		return resp
	}
	token := do("GET", c.Endpoint+"/auth/v1.0", nil, "X-Auth-User", "test:tester", "X-Auth-Key", "testing").Header.Get("X-Auth-Token")
	do("PUT", c.Endpoint+"/v1/AUTH_test/data/large", io.LimitReader(zeros{}, 1<<30), "X-Auth-Token", token)
	for i := range 5 {
		do("PUT", fmt.Sprint(c.Endpoint, "/v1/AUTH_test/data/links/", i), nil, "X-Auth-Token", token, "X-Symlink-Target", "data/large")
	}
	do("POST", c.Console+"/login?access_key=minioadmin&secret_key=minioadmin", nil)
	before := c.peakMemory()
	n, err := io.Copy(io.Discard, do("GET", c.Console+"/zip?bucket=data&prefix=links/", nil).Body)
	require.NoError(t, err)
	assert.InEpsilon(t, 5<<30, n, 0.001)
	t.Logf("%d bytes raise the peak memory from %d to %d MiB", n, before>>20, c.peakMemory()>>20)
	assert.Less(t, c.peakMemory()-before, int64(64<<20))
}

func TestHealthChangesWhenANodeStops(t *testing.T) {
	c := start(t, "--memory", "--bucket", "data")
	p, other := c.open(), c.open()
	p.login("minioadmin", "minioadmin")
	p.visit("/cluster")
	p.await("document.querySelector('#health:not(.bad)')")
	other.login("minioadmin", "minioadmin")
	other.visit("/requests")
	other.submit("#node2")
	p.see("#health", "Degraded") // without a reload
	p.see("#problems", "node2:d2")
	c.put("/data/key", "it still works")
	other.see("#requests", "PUT /data/key")
	other.submit("#node2")
	p.see(".tiles", "4 of 4")

	other.submit("[value=rough]")
	for i := range 100 {
		c.s3("GET", fmt.Sprint("/data/", i), "", "")
	}
	other.see("#requests", "An injected fault")
}

func TestHostileNames(t *testing.T) {
	c := start(t, "--memory", "--nodes", "1", "--bucket", "data")
	p := c.open()
	p.login("minioadmin", "minioadmin")
	const page = `<script>alert(1)</script><svg xmlns="http://www.w3.org/2000/svg" onload="alert(2)"/>`
	for name, shown := range map[string]string{
		`<img src=x onerror=alert(3)>`: "", `"double" 'single' & ampersand`: "", "a+b %41 #?=;": "", " spaces  ": "", "日本語 😀": "",
		"line\nfeed": "line␊feed", "cr\r\nlf\x01": "cr␍␊lf␁", "\u202egnp.exe": "⟨U+202E⟩gnp.exe", "..": "",
	} {
		if shown == "" {
			shown = name
		}
		key := name + "/" + name
		c.put("/data/"+key, page, "Content-Type", "text/html", "X-Amz-Meta-Note", page)
		p.visit("/browse", "bucket", "data")
		require.Equal(t, []string{shown + "/"}, p.names())
		p.submit("td .item")
		require.Equal(t, []string{shown}, p.names())
		eval[bool](p, `{const d = new DataTransfer(); d.items.add(new File(["new"], %q)); document.dispatchEvent(new DragEvent("drop", {dataTransfer: d}))}`, name+"2")
		p.await("document.querySelectorAll('td .item').length === 2")
		_, body := c.s3("GET", "/data/"+key+"2", "", "")
		require.Equal(t, "new", body, "%q", name)
		p.submit("td .item")
		require.Equal(t, page, eval[string](p, "document.querySelector('.preview pre').textContent"))
		p.see("dl", page)
		p.submit(".title .danger", confirm)
		p.submit("#all", "#delete", confirm)
		p.see("#listing", "Nothing here yet")
	}
}

// A page that the S3 endpoint serves is on the same site, so the browser sends the cookie with its requests.
func TestStoredPageCannotUseTheSession(t *testing.T) {
	c := start(t, "--memory", "--nodes", "1", "--bucket", "site:download", "--bucket", "victim")
	p := c.open()
	p.login("minioadmin", "minioadmin")
	c.put("/site/form.html", `<form method="post" action="`+c.Console+`/bucket/delete?bucket=victim"></form><script>document.forms[0].submit()</script>`, "Content-Type", "text/html")
	_ = chromedp.Do(p.ctx, chromedp.Navigate(c.Endpoint+"/site/form.html")) // the form can interrupt it
	p.see("main", "another origin")
	status, _ := c.s3("HEAD", "/victim", "", "")
	assert.Equal(t, 200, status)
}

func TestSingleSignOn(t *testing.T) {
	dir := t.TempDir()
	c := start(t, dir, "--nodes", "1", "--bucket", "data")
	idp := httptest.NewUnstartedServer(nil)
	issuer := "http://" + idp.Listener.Addr().String()
	clients := map[string]*storage.Client{}
	idp.Config.Handler = exampleop.SetupServer(issuer, storage.NewStorageWithClients(storage.NewUserStore(issuer), clients), slog.New(slog.DiscardHandler), false)
	for _, call := range [][]string{
		{"CreateOpenIDConnectProvider", "Url", issuer, "ClientIDList.member.1", "console"},
		{"CreateRole", "RoleName", "staff", "AssumeRolePolicyDocument", fmt.Sprintf(`{"Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",
			"Principal":{"Federated":%q},"Condition":{"StringEquals":{"%s:sub":"id1"}}}}`, issuer, iamapi.ProviderName(issuer))},
		{"AttachRolePolicy", "RoleName", "staff", "PolicyArn", iamapi.PolicyARN("read-only")},
	} {
		_, err := c.iam().Call(t.Context(), call[0], call[1:]...)
		require.NoError(t, err)
	}
	c.stop()
	conf, err := os.OpenFile(filepath.Join(dir, "etc/proxy-server.conf"), os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	fmt.Fprintf(conf, "[console]\noidc_issuer = %s\noidc_client_id = console\noidc_client_secret = secret\noidc_role_arn = arn:aws:iam::test:role/staff\n", issuer)
	require.NoError(t, conf.Close())
	c = start(t, dir)
	clients["console"] = storage.WebClient("console", "secret", c.Console+"/oidc/callback")
	idp.Start()
	defer idp.Close()

	for user, want := range map[string]string{"test-user@127.0.0.1": "data", "test-user2": "is not authorized"} {
		p := c.open()
		p.screenshot("login")
		p.submit("#oidc")
		p.fill("#username", user)
		p.fill("#password", "verysecure")
		p.submit("button")
		p.see("main", want)
	}
}
