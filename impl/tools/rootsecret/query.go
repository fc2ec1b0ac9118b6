package rootsecret

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/proxy"
	"apus/impl/storage/secretusage"
)

const (
	concurrency     = 64 // servers queried at a time
	requestTimeout  = 30 * time.Second
	maxResponseSize = 64 << 20
	// signatureLifetime allows for a proxy whose clock is ahead.
	signatureLifetime = 10 * time.Minute
)

// client queries proxies and storage servers.
type client struct {
	host      *host.Host
	transport *http.Transport
}

func newClient(h *host.Host, n host.Net) *client {
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) }
	return &client{h, &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// get decodes a JSON resource. hint explains a refusal. Errors do not quote the URL.
func (c *client) get(ctx context.Context, target, hint string, result any) (http.Header, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return nil, errors.New("has an invalid address")
	}
	req.Header.Set("User-Agent", "apus root-secret")
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("does not respond: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		if resp.StatusCode >= http.StatusInternalServerError {
			hint = "see its log"
		}
		return nil, fmt.Errorf("responded with status %d; %s", resp.StatusCode, hint)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize)).Decode(result); err != nil {
		return nil, fmt.Errorf("sent an unreadable response: %w", err)
	}
	return resp.Header, nil
}

// proxyState is what a proxy reported. Since is by the local clock.
type proxyState struct {
	name string
	middleware.Keymaster
	err error
}

// proxies queries proxies with the admin_key in a configuration file.
func (c *client) proxies(ctx context.Context, urls []string, keyFile string) ([]proxyState, error) {
	if len(urls) == 0 {
		return nil, nil
	}
	key, err := readAdminKey(c.host.FS, keyFile)
	if err != nil {
		return nil, err
	}
	states := make([]proxyState, len(urls))
	bases := make([]string, len(urls))
	for i, text := range urls {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			return nil, fmt.Errorf("--proxy %q is not a URL such as http://10.0.0.1:8080", text)
		}
		bases[i] = u.Scheme + "://" + u.Host
	}
	inParallel(len(bases), func(i int) {
		states[i].name = "proxy " + bases[i]
		states[i].Keymaster, states[i].err = c.proxy(ctx, bases[i], key)
	})
	return states, nil
}

func readAdminKey(fsys host.FS, name string) (string, error) {
	file, err := config.Load(fsys, name)
	if err != nil {
		return "", fmt.Errorf("--proxy needs the proxies' admin_key; name their configuration with --proxy-config: %w", err)
	}
	_, app, err := file.Pipeline()
	if err != nil {
		return "", err
	}
	key := app.Options.String("admin_key", "")
	if key == "" {
		return "", fmt.Errorf("--proxy needs admin_key in %s and on every proxy; set it, or use --switched-at instead", name)
	}
	return key, nil
}

func (c *client) proxy(ctx context.Context, base, key string) (middleware.Keymaster, error) {
	expires := c.host.Clock.Now().Add(signatureLifetime).Unix()
	target := fmt.Sprintf("%s/info?swiftinfo_sig=%s&swiftinfo_expires=%d", base, proxy.InfoSignature(key, http.MethodGet, expires), expires)
	var info struct {
		Admin struct {
			Keymaster *middleware.Keymaster `json:"keymaster"`
		} `json:"admin"`
	}
	h, err := c.get(ctx, target, "check its admin_key, expose_info and clock", &info)
	if err != nil {
		return middleware.Keymaster{}, err
	}
	now, err := http.ParseTime(h.Get("Date"))
	i := info.Admin.Keymaster
	if err != nil || i == nil {
		return middleware.Keymaster{}, errors.New("does not report its root secrets; for a Python Swift proxy, use --switched-at instead")
	}
	i.Since = i.Since.Add(c.host.Clock.Now().Sub(now)) // Date is rounded down, so this is never too early
	return *i, nil
}

// node is an object or container server and its devices in the rings.
type node struct {
	server  secretusage.Server
	addr    string
	rings   string
	devices []string
}

// devices returns the state of every device in the container and object rings of dir.
func (c *client) devices(ctx context.Context, dir string) ([]secretusage.Device, error) {
	if err := nodetls.AttachDir(c.host, dir); err != nil {
		return nil, err
	}
	c = newClient(c.host, c.host.NodeNet())
	defer c.close()
	nodes, err := readNodes(c.host.FS, dir)
	if err != nil {
		return nil, err
	}
	byNode := make([][]secretusage.Device, len(nodes))
	inParallel(len(nodes), func(i int) { byNode[i] = c.node(ctx, nodes[i]) })
	return slices.Concat(byNode...), nil
}

func (c *client) node(ctx context.Context, n *node) (devices []secretusage.Device) {
	var status secretusage.NodeStatus
	_, err := c.get(ctx, "http://"+n.addr+"/recon/root_secrets/"+string(n.server), "it must run apus, with recon in its pipeline", &status)
	skew := c.host.Clock.Now().Sub(status.Now)
	for _, name := range n.devices {
		d, ok := status.Devices[name]
		if err != nil {
			d = secretusage.DeviceStatus{Unusable: "its server " + err.Error()}
		} else if !ok {
			d.Unusable = "its node has no such device"
		}
		devices = append(devices, secretusage.Device{Name: fmt.Sprintf("%s/%s (%ss)", n.addr, name, n.server), DeviceStatus: d, Skew: skew, WantRings: n.rings})
	}
	return devices
}

func readNodes(fsys host.FS, dir string) (nodes []*node, err error) {
	file, err := config.Load(fsys, path.Join(dir, "swift.conf"))
	if err != nil {
		return nil, err
	}
	common, err := config.ReadSwift(file)
	if err != nil {
		return nil, err
	}
	rings := common.Policies.Rings(fsys, dir)
	for _, server := range []secretusage.Server{secretusage.Object, secretusage.Container} {
		sum, err := server.RingSum(fsys, dir, common.Policies)
		if err != nil {
			return nil, err
		}
		byAddr := map[string]*node{}
		for _, name := range server.Rings(common.Policies) {
			r, err := rings.Ring(name)
			if err != nil {
				return nil, err
			}
			for _, d := range r.Devices() {
				n := byAddr[d.Addr()]
				if n == nil {
					n = &node{server: server, addr: d.Addr(), rings: sum}
					byAddr[n.addr], nodes = n, append(nodes, n)
				}
				if !slices.Contains(n.devices, d.Device) {
					n.devices = append(n.devices, d.Device)
				}
			}
		}
	}
	return nodes, nil
}

func inParallel(n int, do func(i int)) {
	var g errgroup.Group
	g.SetLimit(concurrency)
	for i := range n {
		g.Go(func() error { do(i); return nil })
	}
	_ = g.Wait() // the functions return no errors
}
