package limit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"apus/ci/bench/load"
	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// contender is a server, or the disk, with its results.
type contender struct {
	name     string
	only     load.Operation // the only operation that it supports; empty if it supports both
	measure  func(context.Context, load.Row, time.Duration) (load.Sample, error)
	endpoint *load.Endpoint
	profiled map[string]string // the address that serves each apus process's profiles, by process name
	rounds   []load.Samples    // by row of options.rows
	large    [2]transfers      // of a plain and of a multipart object
}

func (c *contender) String() string { return c.name }

// bench is one run.
type bench struct {
	*load.Run
	options
	all []*contender
}

// add adds a copy of e as a contender, if it is selected. pids are the processes that serve it.
func (b *bench) add(c contender, e load.Endpoint, pids func() []int) {
	e.Flush, e.LengthOnly, e.Retain = b.Sync, true, 128<<20
	if pids != nil {
		e.CPU = func() time.Duration { return load.CPUTime(pids()...) }
	}
	if c.measure == nil {
		c.measure = e.Measure
	}
	c.endpoint = &e
	if c.name == "peer" || b.selected(c.name) {
		b.all = append(b.all, &c)
	}
}

// start starts the selected contenders and stores the objects that the GETs read.
func (b *bench) start(ctx context.Context) error {
	if b.selected("one-swift", "one-s3", "separate-swift", "separate-s3") {
		if err := b.startApus(ctx); err != nil {
			return err
		}
	}
	if b.selected("nginx", "nginx-proxy") {
		if err := b.startNginx(ctx); err != nil {
			return err
		}
	}
	b.add(contender{name: "disk", only: load.Put, measure: b.measureDisk}, load.Endpoint{}, nil)
	if b.peer != "" {
		if err := b.preparePeer(ctx); err != nil {
			return fmt.Errorf("--peer %s: %w", b.peer, err)
		}
	}
	return b.Sync()
}

func (b *bench) startApus(ctx context.Context) error {
	plan := b.Plan("cluster", peer.Apus, 4, 3)
	plan.Default = append(plan.Default, fmt.Sprint("keep_cache_size = ", 128<<20)) // nginx reads from the page cache too
	if b.profiles != "" {
		plan.Tune = func(l *layout.Cluster) { l.AuthFilters = []string{"xprofile", "tempauth"} }
	}
	c, err := b.Up(ctx, plan)
	if err != nil {
		return err
	}
	c.Objects = b.objects
	if err := c.Prepare(ctx, b.rows()); err != nil {
		return err
	}
	one, separate := *c.Endpoint, *c.Endpoint
	proxy, err := b.startProxy(ctx, c, &separate)
	if err != nil {
		return err
	}
	b.Defer(proxy.Kill)
	addBothAPIs := func(name string, e load.Endpoint, profiled map[string]string) {
		pids := func() []int { return append(c.PIDs(), proxy.PIDs()...) }
		b.add(contender{name: name + "-swift", profiled: profiled}, e, pids)
		s3 := e.WithS3(load.Credentials{AccessKey: load.User, SecretKey: load.Key, Region: "us-east-1"})
		b.add(contender{name: name + "-s3", profiled: profiled}, *s3, pids)
	}
	addBothAPIs("one", one, map[string]string{"node": one.Host})
	addBothAPIs("separate", separate, map[string]string{"node": one.Host, "proxy": separate.Host})
	return nil
}

// startProxy starts a copy of c's proxy in its own process, and directs e to it.
func (b *bench) startProxy(ctx context.Context, c load.Cluster, e *load.Endpoint) (*harness.Process, error) {
	first := c.Layout.Proxies[0]
	text, err := os.ReadFile(filepath.Join(first.ConfDir, "proxy-server.conf"))
	if err != nil {
		return nil, err
	}
	port, err := harness.ReservePort()
	if err != nil {
		return nil, err
	}
	conf := filepath.Join(c.Dir, "separate-proxy.conf")
	changed := strings.Replace(string(text), fmt.Sprint("bind_port = ", first.Port), fmt.Sprint("bind_port = ", port), 1)
	if err := os.WriteFile(conf, []byte(changed), 0o600); err != nil {
		return nil, err
	}
	e.Host = fmt.Sprintf("%s:%d", first.IP, port)
	return c.Programs.Serve(ctx, peer.Apus, "proxy-server", first.SwiftDir, conf, conf+".log", e.Host)
}

func (b *bench) startNginx(ctx context.Context) error {
	www := filepath.Join(b.Dir, "www")
	e := load.Endpoint{Objects: b.objects}
	err := e.PrepareWith(b.rows(), func(path string, body []byte) error {
		if err := os.MkdirAll(filepath.Join(www, filepath.Dir(path)), 0o755); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(www, path), body, 0o644)
	})
	if err != nil {
		return err
	}
	origin, host, err := b.runNginx(ctx, "nginx", "", fmt.Sprintf("root %q; sendfile on; tcp_nopush on;", www))
	if err != nil {
		return err
	}
	e.Host = host
	b.add(contender{name: "nginx", only: load.Get}, e, origin.PIDs)
	proxy, host, err := b.runNginx(ctx, "nginx-proxy",
		fmt.Sprintf("upstream origin { server %s; keepalive %d; keepalive_requests 1000000000; }", host, b.clients),
		`location / { proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_buffering off;
			proxy_buffer_size 256k; proxy_buffers 4 256k; }`)
	if err != nil {
		return err
	}
	e.Host = host
	b.add(contender{name: "nginx-proxy", only: load.Get}, e, func() []int { return append(origin.PIDs(), proxy.PIDs()...) })
	return nil
}

// runNginx starts an nginx with a worker per CPU and additional directives in its http and
// server blocks.
func (b *bench) runNginx(ctx context.Context, name, inHTTP, inServer string) (d *harness.Process, host string, err error) {
	port, err := harness.ReservePort()
	if err != nil {
		return nil, "", err
	}
	host = fmt.Sprintf("127.0.0.1:%d", port)
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		inHTTP += fmt.Sprintf(" %s_temp_path %s-temp;", kind, name) // the defaults are writable only by root
	}
	conf := fmt.Sprintf(`daemon off; pid %s.pid; worker_processes %d; events { worker_connections 4096; }
http { access_log off; keepalive_requests 1000000000; %s server { listen %s reuseport; %s } }
`, name, runtime.NumCPU(), inHTTP, host, inServer)
	if os.Getuid() == 0 {
		conf += "user root;\n" // the workers must be able to enter b.Dir
	}
	path := filepath.Join(b.Dir, name+".conf")
	if err := os.WriteFile(path, []byte(conf), 0o644); err != nil {
		return nil, "", err
	}
	if d, err = harness.StartServer(ctx, path+".log", host, "/usr/sbin/nginx", "-p", b.Dir, "-e", "stderr", "-c", path); err != nil {
		return nil, "", err
	}
	b.Defer(d.Kill)
	return d, host, nil
}

func (b *bench) preparePeer(ctx context.Context) error {
	host, err := b.peerHost()
	if err != nil {
		return err
	}
	e := &load.Endpoint{Host: host, S3: &b.peerKeys, Objects: b.objects, Container: "bench-limit-" + strings.ToLower(rand.Text()[:8])}
	if err := e.Prepare(ctx, b.rows()); err != nil {
		return err
	}
	b.Defer(func() {
		if err := e.Remove(context.WithoutCancel(ctx)); err != nil {
			b.Logf("removing the peer's bucket %s: %v", e.Container, err)
		}
	})
	b.add(contender{name: "peer"}, *e, nil)
	return nil
}

// profile runs an unmeasured round while it saves a CPU profile of each of c's processes.
func (b *bench) profile(ctx context.Context, c *contender, r load.Row) error {
	if b.profiles == "" || c.profiled == nil {
		return nil
	}
	hosts := map[string]string{}
	for process, host := range c.profiled {
		hosts[filepath.Join(b.profiles, strings.ReplaceAll(strings.ToLower(caseName(r)), " ", "-")+"."+c.name+"."+process+".pprof")] = host
	}
	saved := make(chan error, 1)
	go func() { saved <- load.Profile(hosts, b.Length) }()
	r.MaxOps = 0 // the round must last as long as the profile
	_, err := c.measure(ctx, r, b.Length)
	return errors.Join(err, <-saved)
}
