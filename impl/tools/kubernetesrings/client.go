package kubernetesrings

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
)

const (
	// accountDir is where Kubernetes mounts a pod's service account.
	accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

	requestTimeout     = 30 * time.Second
	maxAccountFileSize = 64 << 10
	maxResponseSize    = 4 << 20 // a ConfigMap holds at most 1 MiB, which is sent in base64
)

const errConflict = reconcile.Wait("another run has changed the rings meanwhile")

// client uses the Kubernetes API in the pod's namespace.
type client struct {
	fs              host.FS
	transport       *http.Transport
	addr, namespace string
	name            string // of the ConfigMap
}

func newClient(h *host.Host, addr, name string) (*client, error) {
	c := &client{fs: h.FS, name: name}
	namespace, err := c.accountFile("namespace")
	if err != nil {
		return nil, err
	}
	trust, err := tlsconfig.Load(h, tlsconfig.Files{CA: accountDir + "/ca.crt"})
	if err != nil {
		return nil, err
	}
	c.addr, c.namespace = addr, namespace
	c.transport = &http.Transport{
		TLSClientConfig: trust, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return h.Net.Dial(ctx, addr) },
	}
	return c, nil
}

func (c *client) accountFile(name string) (string, error) {
	text, err := host.ReadFile(c.fs, accountDir+"/"+name, maxAccountFileSize)
	if err != nil {
		return "", fmt.Errorf("%w; run this command in a pod that has a service account", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// url returns the URL of a resource of an API group, such as "pods" of "api/v1".
func (c *client) url(group, resource string) string {
	return "https://" + c.addr + "/" + group + "/namespaces/" + url.PathEscape(c.namespace) + "/" + resource
}

// read decodes an object into v. It reports whether the object exists.
func (c *client) read(ctx context.Context, group, kind, name string, v any) (found bool, err error) {
	status, body, err := c.send(ctx, http.MethodGet, c.url(group, kind+"/"+url.PathEscape(name)), "", nil)
	switch {
	case err != nil || status == http.StatusNotFound:
		return false, err
	case status != http.StatusOK:
		return false, refused("read "+kind+"/"+name, status, body)
	}
	if err := json.Unmarshal(body, v); err != nil {
		return false, fmt.Errorf("the API server's response is not %s/%s: %w", kind, name, err)
	}
	return true, nil
}

// get returns the ConfigMap, or nil if it does not exist.
func (c *client) get(ctx context.Context) (*configMap, error) {
	var m configMap
	if found, err := c.read(ctx, "api/v1", "configmaps", c.name, &m); !found {
		return nil, err
	}
	if m.Metadata.ResourceVersion == "" {
		return nil, fmt.Errorf("the API server's response is not the ConfigMap %s", c.name)
	}
	return &m, nil
}

// write creates the ConfigMap if old is nil. Otherwise it merges the keys of m into it, on the
// condition that it is still at the version of old.
func (c *client) write(ctx context.Context, m, old *configMap) error {
	m.APIVersion, m.Kind, m.Metadata.Name = "v1", "ConfigMap", c.name
	method, path, contentType := http.MethodPost, "", "application/json"
	if old != nil {
		method, path, contentType = http.MethodPatch, "/"+url.PathEscape(c.name), "application/merge-patch+json"
		m.Metadata.ResourceVersion = old.Metadata.ResourceVersion
	}
	request, err := json.Marshal(m)
	if err != nil {
		return err
	}
	status, body, err := c.send(ctx, method, c.url("api/v1", "configmaps"+path), contentType, request)
	switch {
	case err != nil || status/100 == 2:
		return err
	case status == http.StatusConflict:
		return errConflict
	}
	return refused("write configmaps/"+c.name, status, body)
}

func refused(action string, status int, body []byte) error {
	var reason struct{ Message string }
	_ = json.Unmarshal(body, &reason) // the status alone is reported then
	return fmt.Errorf("cannot %s: the API server responded %d %q", action, status, reason.Message)
}

func (c *client) send(ctx context.Context, method, target, contentType string, request []byte) (status int, body []byte, err error) {
	token, err := c.accountFile("token") // Kubernetes rotates it
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(request))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Accept", "application/json")
	req.Header.Set("User-Agent", "apus")
	if contentType != "" {
		req.Header.Set("Content-Type", contentType)
	}
	resp, err := c.transport.RoundTrip(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	}
	if err != nil {
		return 0, nil, fmt.Errorf("%s %s: %w", method, req.URL, err)
	}
	return resp.StatusCode, body, nil
}
