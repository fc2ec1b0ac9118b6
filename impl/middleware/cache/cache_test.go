package cache_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"testing"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/cache"
	"apus/impl/middleware/filtertest"
)

// fakeFS is a host.FS backed by a map of file contents.
type fakeFS struct {
	host.FS
	text map[string]string
}

type info struct{ fs.FileInfo }

func (info) IsDir() bool { return false }

func (f fakeFS) Stat(name string) (fs.FileInfo, error) {
	if _, ok := f.text[name]; ok {
		return info{}, nil
	}
	return nil, fs.ErrNotExist
}

func (f fakeFS) OpenFile(name string, _ int, _ fs.FileMode) (host.File, error) {
	text, ok := f.text[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return file{text: strings.NewReader(text)}, nil
}

type file struct {
	host.File
	text *strings.Reader
}

func (f file) Read(p []byte) (int, error) { return f.text.Read(p) }
func (file) Close() error                 { return nil }

// recordingNet is a host.Net that records the addresses dialed.
type recordingNet struct{ addrs *[]string }

func (recordingNet) Listen(string) (net.Listener, error) { return nil, errors.New("not here") }
func (d recordingNet) Dial(_ context.Context, addr string) (net.Conn, error) {
	*d.addrs = append(*d.addrs, addr)
	return nil, errors.New("connection refused")
}

func newHost(text map[string]string) (*host.Host, *[]string) {
	addrs := &[]string{}
	return &host.Host{FS: fakeFS{text: text}, Net: recordingNet{addrs}, Clock: filtertest.NewClock(1)}, addrs
}

func TestLocal(t *testing.T) {
	filtertest.TrackBodies(t)
	h, _ := newHost(nil)
	f, _ := filtertest.Filter(t, cache.New, h, "memcache_backend = local", nil)
	next := filtertest.NewNext(filtertest.Respond(200, "a"), filtertest.Respond(200, "b"))
	for range 2 {
		filtertest.Do(f(next), filtertest.Request("GET", "/"))
	}
	first, second := next.Requests()[0].Meta.Cache, next.Requests()[1].Meta.Cache
	if err := first.Set(context.Background(), "k", []byte("v"), 0); err != nil {
		t.Error(err)
	}
	if got, ok := second.Get(context.Background(), "k"); !ok || string(got) != "v" {
		t.Error("requests do not share the cache")
	}
}

func TestServers(t *testing.T) {
	for _, tt := range []struct {
		name, options string
		files         map[string]string
		want          string
	}{
		{"default", "", nil, "127.0.0.1:11211"},
		{"in the section", "memcache_servers = 10.0.0.1:1", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nmemcache_servers = 10.0.0.2:2"}, "10.0.0.1:1"},
		{"in memcache.conf", "", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nmemcache_servers = 10.0.0.2"}, "10.0.0.2:11211"},
		{"file not needed", "memcache_servers = 10.0.0.1:1\nmemcache_max_connections = 1", map[string]string{"/etc/swift/memcache.conf": "[memcache]\ntries = nonsense"}, "10.0.0.1:1"},
		{"old name", "memcache_servers = 10.0.0.1:1\nmax_connections = 1", map[string]string{"/etc/swift/memcache.conf": "nonsense"}, "10.0.0.1:1"},
		{"comments after the limits", "memcache_servers = 10.0.0.1:1\nmemcache_max_connections = 12 # each", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nmemcache_max_connections = 3 # each"}, "10.0.0.1:1"},
		{"negative limit", "memcache_max_connections = -1", nil, "127.0.0.1:11211"},
		{"in capitals", "", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nMemcache_Servers = 127.0.0.1:21140"}, "127.0.0.1:21140"},
		{"blank here", "memcache_servers =\nmemcache_max_connections =", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nmemcache_servers = 10.0.0.2:2"}, "10.0.0.2:2"},
		{"blank everywhere", "memcache_servers =", map[string]string{"/etc/swift/memcache.conf": "[memcache]\nmemcache_servers ="}, "127.0.0.1:11211"},
		{"in another directory", "swift_dir = /x", map[string]string{"/x/memcache.conf": "[memcache]\nmemcache_servers = [::1]:3"}, "[::1]:3"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			h, addrs := newHost(tt.files)
			h.Log = slog.New(slog.DiscardHandler)
			f, _ := filtertest.Filter(t, cache.New, h, tt.options, nil)
			next := filtertest.NewNext(filtertest.Respond(200, ""))
			filtertest.Do(f(next), filtertest.Request("GET", "/"))
			next.Last().Meta.Cache.Get(context.Background(), "k")
			if got := strings.Join(*addrs, ","); got != tt.want {
				t.Errorf("dialed %q, want %q", got, tt.want)
			}
		})
	}
}

// Ignored content in memcache.conf is logged, because the proxy would otherwise silently use a
// different cache.
func TestConfigWarnings(t *testing.T) {
	for _, tt := range []struct{ options, file, want string }{
		{"", "[memcache]\nmemcache_sevrers = 10.0.0.2:2", "line 2: [memcache] memcache_sevrers is not known; did you mean memcache_servers?"},
		{"", "[memcached]\nmemcache_servers = 10.0.0.2:2", "memcache.conf has no section [memcache], so the file is ignored"},
		{"memcache_servers = 10.0.0.1:1\ntries = 2", "[memcache]\nmemcache_servers = 10.0.0.2:2\ntries = 3\ntls_enabled = no\nitem_size_warning_threshold = 5", ""},
		{"", "", ""},
	} {
		h, _ := newHost(map[string]string{"/etc/swift/memcache.conf": tt.file})
		var log strings.Builder
		h.Log = slog.New(slog.NewTextHandler(&log, nil))
		filtertest.Filter(t, cache.New, h, tt.options, nil)
		if !strings.Contains(log.String(), tt.want) || (log.Len() > 0) != (tt.want != "") {
			t.Errorf("%q: %s", tt.file, log.String())
		}
	}
}

func TestBadOptions(t *testing.T) {
	for _, options := range []string{"memcache_backend = redis", "tls_enabled = yes\ntls_cafile = /none", "tls_enabled = yes\ntls_cafile = /empty", "tls_enabled = yes\ntls_certfile = /empty", "io_timeout = soon", "memcache_servers = ,"} {
		conf, err := config.Parse("[filter:x]\n"+options, "test.conf")
		if err != nil {
			t.Fatal(err)
		}
		h, _ := newHost(map[string]string{"/empty": ""})
		if _, err = cache.New(&middleware.Env{Host: h}, conf.Section("filter:x")); err == nil && conf.Err() == nil {
			t.Errorf("%s: accepted", options)
		}
	}
}
