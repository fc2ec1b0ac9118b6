package rootsecret_test

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/internalclient"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/layout"
	"apus/impl/tools/rootsecret"
	"apus/sim/trial"
)

// proxyConf has no gatekeeper, so that an internal client can use it too.
const proxyConf = `[DEFAULT]
bind_ip = 10.0.1.1
bind_port = 8080
[pipeline:main]
pipeline = egg:swift#listing_formats egg:swift#copy egg:swift#slo versions egg:swift#symlink keymaster egg:swift#encryption proxy-server
[filter:versions]
use = egg:swift#versioned_writes
allow_object_versioning = true
[filter:keymaster]
use = egg:swift#keymaster
keymaster_config_path = /etc/swift/keymaster.conf
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
admin_key = key
`

func keymasterConf(active string, ids ...string) string {
	text := "[keymaster]\nactive_root_secret_id = " + active + "\n"
	for _, id := range ids {
		text += fmt.Sprintf("encryption_root_secret_%s = %s\n", id, base64.StdEncoding.EncodeToString([]byte(strings.Repeat(id, 11))))
	}
	return text
}

func setSecrets(c *trial.Cluster, active string, ids ...string) {
	c.Proxy.Stop(daemon.ProxyServer)
	c.Proxy.Write("/etc/swift/proxy-server.conf", proxyConf)
	c.Proxy.Write("/etc/swift/keymaster.conf", keymasterConf(active, ids...))
	c.Proxy.Start(daemon.ProxyServer)
	c.Must("GET", "/info", "") // replaces the connection to the old process
}

func run(t *testing.T, m *trial.Machine, args string) (code int, output string) {
	var out strings.Builder
	code = rootsecret.Command(nil)(t.Context(), m.Host("root-secret"), strings.Fields(args), tools.Std{Dir: "/", Out: &out, Err: &out})
	return code, out.String()
}

func expect(t *testing.T, m *trial.Machine, args string, wantCode int, want string) {
	t.Helper()
	code, out := run(t, m, args)
	require.Contains(t, out, want)
	require.Equal(t, wantCode, code, out)
}

// clientView returns the responses to reads, listings and conditional requests.
func clientView(c *trial.Cluster, objects []string) map[string]trial.Response {
	view := map[string]trial.Response{}
	get := func(target string, header ...string) trial.Response {
		resp := c.Do("GET", "/v1/a/"+target, "", append(header, "X-Newest", "true")...)
		maps.DeleteFunc(resp.Header, func(name string, _ []string) bool {
			return strings.Contains(target, "format=json") || strings.HasPrefix(name, "X-Backend-") ||
				name == "Date" || name == "X-Trans-Id" || name == "X-Openstack-Request-Id"
		})
		view[fmt.Sprint(target, header)] = resp
		return resp
	}
	for _, listing := range []string{"c?format=json", "ec?format=json", "versioned?format=json&versions"} {
		get(listing)
	}
	for _, o := range objects {
		etag := get(o).Header.Get("Etag")
		get(o, "If-None-Match", etag)
		get(o, "If-Match", etag, "Range", "bytes=1-2")
		get(o, "If-Match", "other")
	}
	return view
}

// startLoad overwrites, updates, reads and deletes objects until stop is called.
func startLoad(t *testing.T, c *trial.Cluster) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 0; host.Sleep(ctx, 5*time.Millisecond) == nil; i++ {
			target, body := fmt.Sprint("/v1/a/load/", i%loadObjects), "body"
			switch i % 3 {
			case 0:
				assert.Equal(t, http.StatusAccepted, c.Do("POST", target, "", "X-Object-Meta-N", "1").Status)
			case 1:
				assert.Equal(t, http.StatusNoContent, c.Do("DELETE", target, "").Status)
				assert.Equal(t, http.StatusCreated, c.Do("PUT", target, body).Status)
			}
			assert.Equal(t, body, c.Do("GET", target, "").Body)
		}
	})
	return func() { cancel(); wg.Wait() }
}

const loadObjects = 10

func requireConditionalWrites(t *testing.T, c *trial.Cluster) {
	client, _, end, err := daemon.CommandClient(t.Context(), c.Proxy.Host("client"), "/etc/swift/proxy-server.conf", "test", 1)
	require.NoError(t, err)
	defer end(t.Context())
	for i := range loadObjects {
		put := func(etag string) error {
			req := internalclient.Request("PUT", swift.Path{Account: "a", Container: "load", Object: fmt.Sprint("if", i)})
			req.Header.Set("Content-Length", "0")
			req.Header.Set(swift.BackendIfMatch, etag)
			_, err := client.Send(t.Context(), req, internalclient.OK())
			return err
		}
		require.Equal(t, http.StatusPreconditionFailed, internalclient.Status(put(swift.EmptyMD5)))
		require.NoError(t, put(fmt.Sprintf("%x", md5.Sum([]byte("body")))))
	}
}

func TestRetireSecret(t *testing.T) {
	withEC := func(l *layout.Cluster) {
		l.PartPower, l.Policies = 2, []layout.Policy{
			{Name: "gold", Replicas: 3}, {Name: "ec", Replicas: 3, EC: &layout.EC{Type: "isa_l_rs_vand", Data: 2, Parity: 1, Segment: 64}},
		}
	}
	trial.Run(t, 4, withEC, func(t *testing.T, c *trial.Cluster) {
		const status, rewrap = "status --secret old --proxy http://10.0.1.1:8080", "rewrap --secret old --keymaster /run/keymaster.conf"
		everywhere := func(args string) {
			time.Sleep(3 * time.Second) // the write-ahead logs are checkpointed
			for _, m := range c.Nodes {
				expect(t, m, args, 0, " 0 errors")
			}
		}
		setSecrets(c, "old", "old")
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/load", "")
		c.Must("PUT", "/v1/a/ec", "", "X-Storage-Policy", "ec")
		c.Must("PUT", "/v1/a/versioned", "", "X-Versions-Enabled", "true")
		objects := []string{"c/o", "c/posted", "c/日本", "ec/o", "versioned/o", "versioned/o"}
		put := func(objects ...string) {
			for i, o := range objects {
				c.Must("PUT", "/v1/a/"+o, strings.Repeat(o, 50+i), "X-Object-Meta-Name", o)
			}
		}
		put(objects...)
		for i := range loadObjects {
			c.Must("PUT", fmt.Sprint("/v1/a/load/", i), "body")
			c.Must("PUT", fmt.Sprint("/v1/a/load/if", i), "body")
		}
		c.Must("POST", "/v1/a/c/o", "", "X-Object-Meta-Posted", "under the old secret")
		c.Must("PUT", "/v1/a/c/empty", "", "X-Object-Meta-Empty", "yes")
		c.Must("PUT", "/v1/a/c/link", "", "X-Symlink-Target", "c/o")
		c.Must("PUT", "/v1/a/c/large?multipart-manifest=put", `[{"path": "c/o"}, {"path": "ec/o"}]`)
		late, servers := c.Nodes[0], []daemon.Kind{daemon.ContainerServer, daemon.ObjectServer}
		late.Stop(servers...)
		missed := []string{"c/missed1", "c/missed2", "c/missed3", "ec/missed1", "ec/missed2", "ec/missed3"}
		put(missed...)
		late.Start(servers...)
		objects = append(append(objects, missed...), "c/empty", "c/link", "c/link?symlink=get", "c/large", "c/copy")
		expect(t, c.Proxy, status, 1, "still encrypts with the secret")

		setSecrets(c, "new", "old", "new")
		c.Must("POST", "/v1/a/c/posted", "", "X-Object-Meta-Posted", "under the new secret")
		c.Must("PUT", "/v1/a/c/copy", "", "X-Copy-From", "c/o")
		expect(t, c.Proxy, status, 1, "has not been scanned")
		_, fingerprints := run(t, c.Proxy, "fingerprint")
		require.Regexp(t, `^[0-9a-f]{32} root secret "new" \(active\)\n`, fingerprints)
		for _, m := range c.Nodes {
			m.Write("/run/keymaster.conf", keymasterConf("new", "old", "new"))
			expect(t, m, "scan --secret old --list", 1, `.data "/a/`)
		}
		expect(t, c.Proxy, status, 1, "rewrap it")

		time.Sleep(3 * time.Second)
		expect(t, late, rewrap+" --fingerprint "+fingerprints[:32], 0, "Rewrapped")
		requireConditionalWrites(t, c) // the replicas now have different MACs
		// Replication copies old values to the node that has already been rewrapped.
		for _, kind := range []daemon.Kind{daemon.ObjectReplicator, daemon.ObjectReconstructor, daemon.ContainerReplicator} {
			for _, m := range c.Nodes {
				m.Once(t.Context(), kind, fmt.Sprintf("[%s]\nbind_ip = %s\n", kind, m.IP), nil)
			}
		}
		want := clientView(c, objects)
		expect(t, late, "scan --secret old", 1, "old")

		stop := startLoad(t, c)
		for _, m := range c.Nodes {
			code, out := run(t, m, rewrap)
			require.Less(t, code, 2, out)
		}
		stop()
		everywhere(rewrap) // for the updates that POSTs sent meanwhile
		everywhere("scan")
		expect(t, c.Proxy, status, 1, "needs a second scan")
		time.Sleep(30 * time.Minute)
		everywhere("scan --secret old")
		expect(t, c.Proxy, status, 0, "It can be removed")
		expect(t, c.Proxy, status+" --json", 0, `"removable": true`)
		expect(t, c.Proxy, "status --secret odl --proxy http://10.0.1.1:8080", 1, "check its spelling")
		expect(t, c.Proxy, status+" --proxy http://10.0.1.1:8081", 1, "does not respond")
		late.Stop(daemon.ContainerServer)
		expect(t, c.Proxy, status, 1, "10.0.0.1:6201/d1 (containers)")
		late.Start(daemon.ContainerServer)

		setSecrets(c, "new", "new")
		expect(t, c.Proxy, status, 1, "may still have been active") // the proxy has been restarted
		expect(t, c.Proxy, status+" --switched-at 1999-01-01T00:00:00Z", 0, "It can be removed")
		for _, m := range c.Nodes {
			m.Once(t.Context(), daemon.ObjectUpdater, "[object-updater]\n", nil)
		}
		for _, down := range c.Nodes { // so that every replica is read
			down.Stop(servers...)
			require.Equal(t, want, clientView(c, objects), "without %s", down.Name)
			down.Start(servers...)
			time.Sleep(2 * time.Minute) // until the proxy no longer error-limits it
		}
		for key, resp := range want {
			require.Less(t, resp.Status, http.StatusInternalServerError, key)
			require.NotEqual(t, http.StatusNotFound, resp.Status, key)
		}
		late.ReplaceDisk()
		expect(t, c.Proxy, status+" --switched-at 1999-01-01T00:00:00Z", 1, "has not been scanned")
	})
}

func TestRewrapWarnsAboutRsync(t *testing.T) {
	trial.Run(t, 1, nil, func(t *testing.T, c *trial.Cluster) {
		const rewrap, warning = "rewrap --secret old --keymaster /run/keymaster.conf", "object-server-2.conf has sync_method = rsync"
		m := c.Nodes[0]
		m.Write("/run/keymaster.conf", keymasterConf("new", "old", "new"))
		for _, test := range []struct {
			conf, args string
			warns      bool
		}{
			{"[object-replicator]\nsync_method = rsync\n", rewrap, true},
			{"[DEFAULT]\nsync_method = rsync\n[object-replicator]\n", rewrap, true},
			{"[object-replicator]\nsync_method = rsync\n", "scan", false},
			{"[object-replicator]\n", rewrap, false},
			{"[DEFAULT]\nsync_method = rsync\n[object-auditor]\n", rewrap, false},
		} {
			m.Write("/etc/swift/object-server-2.conf", test.conf)
			code, out := run(t, m, test.args)
			require.Zero(t, code, out)
			require.Equal(t, test.warns, strings.Contains(out, warning), "%v: %s", test, out)
		}
	})
}

func TestUsageErrors(t *testing.T) {
	trial.Run(t, 1, nil, func(t *testing.T, c *trial.Cluster) {
		for args, want := range map[string]string{
			"":                                       "must be scan, rewrap",
			"rewrap --keymaster /k":                  "name one secret",
			"scan --secret= ":                        "name one secret",
			"scan --secret a --default-secret":       "name one secret",
			"rewrap --default-secret":                "needs --keymaster",
			"rewrap --default-secret --keymaster /k": "/k",
			"scan --list":                            "--list needs",
			"scan --concurrency 0":                   "at least 1",
			"scan --rows-per-second NaN":             "must not be negative",
			"scan --keymaster /k":                    "unknown flag",
			"scan":                                   "run this on a storage node",
			"status --secret a":                      "name every proxy",
			"status --secret a --switched-at today":  "is not a time",
			"status --secret a --settle -1s":         "must not be negative",
			"status --secret a --proxy http://p":     "needs admin_key",
			"status --secret a /a /b":                "unexpected argument",
			"fingerprint":                            "configures no keymaster",
		} {
			expect(t, c.Proxy, args, 2, want)
		}
		expect(t, c.Proxy, "status --help", 0, "Usage: apus root-secret")
	})
}
