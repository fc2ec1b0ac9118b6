package interop

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// TestContainerSync runs container-sync of each implementation against proxies of each. There
// is one storage node of each implementation, so each daemon also reads the sync lists and
// databases that the other's container server wrote.
func TestContainerSync(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	realms := filepath.Join(dir, "etc", "container-sync-realms.conf")
	write := func(name, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(realms, "[DEFAULT]\nmtime_check_interval = 1\n") // reloaded once the ports are known
	proxies := implementations[:]
	c, err := peer.Up(t.Context(), b, peer.Plan{Dir: dir, Storage: []peer.Implementation{peer.Apus, peer.PythonSwift}, Proxies: proxies, Replicas: 2, Tune: peer.WaitForAllReplicas})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	text := "[DEFAULT]\nmtime_check_interval = 1\n[LAB]\nkey = realm\n"
	for i, m := range proxies {
		text += fmt.Sprintf("cluster_%s = %s/v1/\n", m, strings.TrimSuffix(c.Auth[i], "/auth/v1.0"))
	}
	write(realms, text)
	inner := filepath.Join(dir, "etc", "inner.conf")
	write(inner, "[DEFAULT]\nswift_dir = "+filepath.Join(dir, "etc")+"\n[pipeline:main]\npipeline = catch_errors symlink proxy-server\n"+
		"[filter:catch_errors]\nuse = egg:swift#catch_errors\n[filter:symlink]\nuse = egg:swift#symlink\n[app:proxy-server]\nuse = egg:swift#proxy\n"+patientProxy)
	time.Sleep(2 * time.Second)
	for _, sender := range implementations {
		for i, receiver := range proxies {
			t.Run(fmt.Sprintf("%s to %s", sender, receiver), func(t *testing.T) {
				u := login(t, c.Auth[i])
				name := fmt.Sprintf("%s-%s", sender, receiver)
				u.must(t, "PUT", name+"-to", "", "X-Container-Sync-Key: user")
				u.must(t, "PUT", name, "", "X-Container-Sync-Key: user", "X-Container-Sync-To: //lab/"+string(receiver)+"/AUTH_test/"+name+"-to")
				u.must(t, "PUT", name+"/text é?x", "content", "X-Object-Meta-Color: blue", "Content-Type: text/x")
				u.must(t, "PUT", name+"/empty", "")
				u.must(t, "PUT", name+"/link", "", "X-Symlink-Target: "+name+"/empty")
				u.must(t, "PUT", name+"/gone", "content")
				u.must(t, "DELETE", name+"/gone", "")
				time.Sleep(2 * time.Second) // until all processes see the rows
				for range 2 {
					for _, n := range c.Layout.Nodes {
						syncOnce(t, b, sender, n, inner)
					}
				}
				if here, there := u.list(t, name), u.list(t, name+"-to"); here != there || strings.Count(here, "\n") != 3 {
					t.Errorf("source:\n%sdestination:\n%s", here, there)
				}
				if got := u.must(t, "GET", name+"-to/text é?x", "").Header.Get("X-Object-Meta-Color"); got != "blue" {
					t.Errorf("the color is %q", got)
				}
			})
		}
	}
}

// syncOnce runs one container-sync pass of implementation m on a node.
func syncOnce(t *testing.T, b *peer.Binaries, m peer.Implementation, n layout.Node, inner string) {
	t.Helper()
	server, err := os.ReadFile(filepath.Join(n.ConfDir, "container-server.conf"))
	if err != nil {
		t.Fatal(err)
	}
	conf := filepath.Join(n.ConfDir, "container-sync.conf")
	text := string(server) + "\n[container-sync]\ninternal_client_conf_path = " + inner + "\n"
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := append(b.Command(m, n.SwiftDir, "container-sync"), conf, "once")
	if m == peer.PythonSwift {
		args = append(args, "-v")
	}
	out := command(t, args...)
	if bad := regexp.MustCompile(`(?i)traceback|ERROR Syncing|[1-9]\d* failed`).FindString(out); bad != "" {
		t.Errorf("%s on %s logged %q:\n%s", m, n.Name, bad, clip(out))
	}
}

// owner is an account owner authenticated at a proxy.
type owner struct{ url, token string }

func login(t *testing.T, auth string) owner {
	t.Helper()
	resp := owner{}.do(t, "GET", auth, "", "X-Auth-User: test:tester", "X-Auth-Key: testing")
	resp.Body.Close()
	return owner{resp.Header.Get("X-Storage-Url"), resp.Header.Get("X-Auth-Token")}
}

func (o owner) do(t *testing.T, method, url, body string, header ...string) *http.Response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range append(header, "X-Auth-Token: "+o.token) {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Set(name, value)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// must sends a request for container/object and requires a 2xx response, whose body it
// buffers.
func (o owner) must(t *testing.T, method, target, body string, header ...string) *http.Response {
	t.Helper()
	path, query, _ := strings.Cut(target, "?format")
	escaped := strings.NewReplacer("%", "%25", "?", "%3F", " ", "%20").Replace(path)
	if query != "" {
		escaped += "?format" + query
	}
	resp := o.do(t, method, o.url+"/"+escaped, body, header...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 != 2 {
		t.Fatalf("%s %s: %d %s, %v", method, target, resp.StatusCode, text, err)
	}
	resp.Body = io.NopCloser(strings.NewReader(string(text)))
	return resp
}

// list returns the listing of a container, one line per object.
func (o owner) list(t *testing.T, container string) string {
	t.Helper()
	var rows []struct {
		Name, Hash   string
		LastModified string `json:"last_modified"`
		ContentType  string `json:"content_type"`
	}
	if err := json.NewDecoder(o.must(t, "GET", container+"?format=json", "").Body).Decode(&rows); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, r := range rows {
		fmt.Fprintln(&b, r.Name, r.Hash, r.LastModified, r.ContentType)
	}
	return b.String()
}
