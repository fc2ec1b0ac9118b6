package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/ci/bench/load"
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
	rows     []load.Row        // as in options.rows
	large    [2]transfers      // of a plain and of a multipart object
}

// bench is one run.
type bench struct {
	options
	root  string
	ports *peer.Ports
	all   []*contender
	stops []func()
}

func (b *bench) stop() {
	for _, stop := range b.stops {
		stop()
	}
}

func (b *bench) flush() error { return peer.FS().SyncAll(b.root) }

// add adds a copy of e as a contender, if it is selected. pids are the processes that serve it.
func (b *bench) add(c contender, e load.Endpoint, pids func() []int) {
	e.Flush, e.LengthOnly, e.Retain = b.flush, true, 128<<20
	if pids != nil {
		e.CPU = func() time.Duration { return load.CPUTime(pids()...) }
	}
	if c.measure == nil {
		c.measure = e.Measure
	}
	c.endpoint, c.rows = &e, b.rows()
	if c.name == "peer" || b.selected(c.name) {
		b.all = append(b.all, &c)
	}
}

// start starts the selected contenders and stores the objects that the GETs read.
func (b *bench) start(ctx context.Context) error {
	b.ports = peer.NewPorts()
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
	return b.flush()
}

func (b *bench) startApus(ctx context.Context) error {
	bin, err := peer.Prebuilt(b.binary, b.root)
	if err != nil {
		return err
	}
	plan := load.Plan(filepath.Join(b.root, "cluster"), 4, 3)
	plan.Default = append(plan.Default, fmt.Sprint("keep_cache_size = ", 128<<20)) // nginx reads from the page cache too
	if b.profiles != "" {
		plan.Tune = func(l *layout.Cluster) { l.AuthFilters = []string{"xprofile", "tempauth"} }
	}
	c, err := peer.Up(ctx, bin, b.ports, plan)
	if err != nil {
		return err
	}
	b.stops = append(b.stops, c.Down)
	one, err := load.Login(c.Auth[0], "test:tester", "testing")
	if err != nil {
		return err
	}
	one.Objects = b.objects
	if err := one.Prepare(ctx, b.rows()); err != nil {
		return fmt.Errorf("%w\n%s", err, c.Logs())
	}
	proxy, separate, err := load.StartProxy(ctx, bin, b.ports, c, *one)
	if err != nil {
		return err
	}
	b.stops = append(b.stops, proxy.Kill)
	addBothAPIs := func(name string, e load.Endpoint, profiled map[string]string) {
		pids := func() []int { return append(c.PIDs(), proxy.PIDs()...) }
		b.add(contender{name: name + "-swift", profiled: profiled}, e, pids)
		s3 := e.WithS3(load.Credentials{AccessKey: "test:tester", SecretKey: "testing", Region: "us-east-1"})
		b.add(contender{name: name + "-s3", profiled: profiled}, *s3, pids)
	}
	addBothAPIs("one", *one, map[string]string{"node": one.Host})
	addBothAPIs("separate", *separate, map[string]string{"node": one.Host, "proxy": separate.Host})
	return nil
}

func (b *bench) startNginx(ctx context.Context) error {
	www := filepath.Join(b.root, "www")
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
func (b *bench) runNginx(ctx context.Context, name, inHTTP, inServer string) (d *peer.Daemon, host string, err error) {
	port, err := b.ports.Take()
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
		conf += "user root;\n" // the workers must be able to enter b.root
	}
	path := filepath.Join(b.root, name+".conf")
	if err := os.WriteFile(path, []byte(conf), 0o644); err != nil {
		return nil, "", err
	}
	if d, err = peer.Listening(ctx, path+".log", host, "/usr/sbin/nginx", "-p", b.root, "-e", "stderr", "-c", path); err != nil {
		return nil, "", err
	}
	b.stops = append(b.stops, d.Kill)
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
	b.stops = append(b.stops, func() {
		if err := e.Remove(context.WithoutCancel(ctx)); err != nil {
			fmt.Fprintf(os.Stderr, "bench-limit: removing the peer's bucket %s: %v\n", e.Container, err)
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
	if err := os.MkdirAll(b.profiles, 0o755); err != nil {
		return err
	}
	var group errgroup.Group
	for process, host := range c.profiled {
		name := strings.ReplaceAll(strings.ToLower(caseName(r)), " ", "-") + "." + c.name + "." + process + ".pprof"
		group.Go(func() error {
			return download(fmt.Sprintf("http://%s/__profile__/profile?seconds=%g", host, b.length.Seconds()), filepath.Join(b.profiles, name))
		})
	}
	r.MaxOps = 0 // the round must last as long as the profile
	group.Go(func() error {
		_, err := c.measure(ctx, r, b.length)
		return err
	})
	return group.Wait()
}

func download(url, file string) error {
	resp, err := http.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", url, resp.Status, body)
	}
	return os.WriteFile(file, body, 0o644)
}
