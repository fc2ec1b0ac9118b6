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
	"apus/impl/host"
)

const (
	// accountDir is where Kubernetes mounts a pod's service account.
	accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

	requestTimeout     = 30 * time.Second
	maxAccountFileSize = 64 << 10
	maxResponseSize    = 4 << 20 // a ConfigMap holds at most 1 MiB, which is sent in base64
)

const errConflict = postponed("another run has changed the rings meanwhile")

// client reads and writes one ConfigMap through the Kubernetes API.
type client struct {
	fs         host.FS
	transport  *http.Transport
	collection string // the URL of the namespace's ConfigMaps
	name       string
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
	c.collection = "https://" + addr + "/api/v1/namespaces/" + url.PathEscape(namespace) + "/configmaps"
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

// get returns the ConfigMap, or nil if it does not exist.
func (c *client) get(ctx context.Context) (*configMap, error) {
	status, body, err := c.send(ctx, http.MethodGet, "/"+url.PathEscape(c.name), "", nil)
	switch {
	case err != nil || status == http.StatusNotFound:
		return nil, err
	case status != http.StatusOK:
		return nil, c.refused("read", status, body)
	}
	var m configMap
	if err := json.Unmarshal(body, &m); err != nil || m.Metadata.ResourceVersion == "" {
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
	status, body, err := c.send(ctx, method, path, contentType, request)
	switch {
	case err != nil || status/100 == 2:
		return err
	case status == http.StatusConflict:
		return errConflict
	}
	return c.refused("write", status, body)
}

func (c *client) refused(verb string, status int, body []byte) error {
	var reason struct{ Message string }
	_ = json.Unmarshal(body, &reason) // the status alone is reported then
	return fmt.Errorf("cannot %s the ConfigMap %s: the API server responded %d %q", verb, c.name, status, reason.Message)
}

func (c *client) send(ctx context.Context, method, path, contentType string, request []byte) (status int, body []byte, err error) {
	token, err := c.accountFile("token") // Kubernetes rotates it
	if err != nil {
		return 0, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, c.collection+path, bytes.NewReader(request))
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
