package services

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/ci/openstack"
	"apus/impl/client/barbican"
	api "apus/impl/client/keystone"
	"apus/impl/client/kmip"
	"apus/impl/client/tlsconfig"
	"apus/sim/barbican/barbicantest"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
	"apus/sim/kmip/kmiptest"
	"apus/sim/pki"
)

func randomKey(size int) []byte {
	key := make([]byte, size)
	rand.Read(key)
	return key
}

func TestKMIP(t *testing.T) {
	openstack.Require(t)
	dir, port, ca := t.TempDir(), freePort(t), pki.NewCA("ca")
	key, err := rsa.GenerateKey(rand.Reader, 2048) // with RSA, PyKMIP accepts none of Go's default cipher suites
	require.NoError(t, err)
	owner := ca.Client("swift")
	for name, id := range map[string]*pki.Identity{"ca": ca, "server": ca.ServerWithKey("another-name", key), "client": owner} {
		writeFile(t, dir, name+".crt", id.CertPEM())
		writeFile(t, dir, name+".key", id.KeyPEM())
	}
	script := func(args ...string) []string {
		return append(python(t, "pykmip.py", dir, port), args...)
	}
	server := harness.Serve(t, "127.0.0.1:"+port, script("serve")...)
	addKey := func(key kmip.Key) string {
		return command(t, script("add-key", fmt.Sprint(uint32(key.Algorithm)), hex.EncodeToString(key.Material))...)
	}

	t.Run("contract", func(t *testing.T) {
		s := kmiptest.Service{
			Net: openstack.Host().Net, Addr: "127.0.0.1:" + port,
			Owner: owner.TLS(ca), Other: ca.Client("nova").TLS(ca), Foreign: pki.NewCA("ca").Client("swift").TLS(ca),
			AddKey: addKey, AddSecretData: func() string { return command(t, script("add-secret-data")...) },
		}
		for _, client := range []*tls.Config{s.Owner, s.Other, s.Foreign} {
			client.Time = time.Now
			tlsconfig.IgnoreHostName(client)
		}
		kmiptest.Run(t, s)
	})
	t.Run("keymaster", func(t *testing.T) {
		options := fmt.Sprintf("host = 127.0.0.1\nport = %s\ncertfile = %[2]s/client.crt\nkeyfile = %[2]s/client.key\nca_certs = %[2]s/ca.crt\n"+
			"username = swift\npassword = %s\n", port, dir, keyServerPassword)
		testKeymaster(t, "kmip_keymaster", options, server, map[string]string{
			"":    addKey(kmip.Key{Algorithm: kmip.AES, Material: randomKey(32)}),
			"new": addKey(kmip.Key{Algorithm: kmip.AES, Material: randomKey(32)}),
		})
	})
}

const keyServerPassword = "key-server-password"

func TestBarbican(t *testing.T) {
	identity, port := openstack.SharedKeystone(t), freePort(t)
	validator := identity.AddUser(keystone.User{Name: "barbican", Project: "service", Roles: []string{"admin"}})
	server := harness.Serve(t, "127.0.0.1:"+port, python(t, "serve_barbican.py", t.TempDir(), port, identity.URL(), validator.Name, validator.Password, validator.Project)...)
	endpoint := "http://127.0.0.1:" + port
	identity.AddEndpoint(barbican.ServiceType, "RegionTwo", endpoint)

	// call returns the URL of the secret that a response names.
	call := func(u keystone.User, method, url string, body any) string {
		resp, err := keystonetest.Client(t, openstack.Host(), u.Options(identity.URL())).Do(t.Context(), api.Request{Method: method, URL: url, Body: body})
		require.NoError(t, err)
		var refs struct {
			Secret string `json:"secret_ref"`
			Order  string `json:"order_ref"`
		}
		require.NoError(t, resp.Decode(&refs), "%s", resp.Body)
		return cmp.Or(refs.Secret, refs.Order)
	}
	store := func(owner keystone.User, secret barbican.Secret, contentType string) string {
		fields := map[string]any{"secret_type": secret.Type}
		if secret.Algorithm != "" {
			fields["algorithm"], fields["bit_length"] = secret.Algorithm, secret.Bits
		}
		if secret.Payload != nil {
			fields["payload"], fields["payload_content_type"] = string(secret.Payload), contentType
		}
		if secret.Payload != nil && contentType != "text/plain" {
			fields["payload"], fields["payload_content_encoding"] = base64.StdEncoding.EncodeToString(secret.Payload), "base64"
		}
		return filepath.Base(call(owner, http.MethodPost, endpoint+"/v1/secrets", fields))
	}

	t.Run("contract", func(t *testing.T) { barbicantest.Run(t, openstack.Host(), identity, "RegionTwo", store) })
	t.Run("keymaster", func(t *testing.T) {
		u := identity.AddUser(keystone.User{Name: "swift", Password: keyServerPassword, Project: "service", Roles: []string{"admin"}})
		order := call(u, http.MethodPost, endpoint+"/v1/orders", map[string]any{ // as swift-operator does
			"type": "key", "meta": map[string]any{"name": "swift", "algorithm": "aes", "bit_length": 256, "mode": "ctr"},
		})
		options := "username = swift\npassword = " + u.Password + "\nproject_name = service\nauth_endpoint = " + strings.TrimSuffix(identity.URL(), "/v3") +
			"\nproject_domain_name = Default\nuser_domain_name = Default\nbarbican_region_name = RegionTwo\n"
		text := []byte(base64.StdEncoding.EncodeToString(randomKey(32)) + "é")
		testKeymaster(t, "kms_keymaster", options, server, map[string]string{
			"":       call(u, http.MethodGet, order, nil),
			"binary": store(u, barbican.Secret{Type: "symmetric", Algorithm: "AES", Bits: 256, Payload: randomKey(80)}, "application/octet-stream"),
			"text":   store(u, barbican.Secret{Type: "symmetric", Algorithm: "aes", Bits: 256, Payload: text}, "text/plain"),
		})
	})
}

// testKeymaster has apus and Python Swift encrypt an object with each of the keys, which are given
// by root secret ID, and has the other decrypt it. It then ends the key server.
func testKeymaster(t *testing.T, name, options string, server *harness.Process, keys map[string]string) {
	c := startCluster(t)
	for id, key := range keys {
		options += strings.TrimSuffix("key_id_"+id, "_") + " = " + key + "\n"
	}
	filters := "cache " + name + " encryption"
	var section string
	var proxies [2]*proxy
	for id := range keys {
		path := writeFile(t, t.TempDir(), "keymaster.conf", []byte("["+name+"]\n"+options+"active_root_secret_id = "+id+"\n"))
		section = fmt.Sprintf("[filter:%s]\nuse = egg:swift#%[1]s\nkeymaster_config_path = %s\n", name, path)
		proxies = [2]*proxy{c.startProxy(t, peer.Apus, filters, section), c.startProxy(t, peer.PythonSwift, filters, section)}
		proxies[0].do(201, "PUT /v1/a/c"+id, "")
		for i, writer := range proxies {
			object := fmt.Sprintf("/v1/a/c%s/%d", id, i)
			writer.do(201, "PUT "+object, "plaintext body", "X-Object-Meta-Color", "plaintext color")
			header, body := proxies[1-i].do(200, "GET "+object, "")
			require.Equal(t, []string{"plaintext body", "plaintext color"}, []string{body, header.Get("X-Object-Meta-Color")}, "secret %q", id)
		}
	}
	require.NoError(t, filepath.WalkDir(c.Layout.Nodes[0].DeviceDir, func(name string, d fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".data" {
			content, err := os.ReadFile(name)
			require.NoError(t, err)
			require.False(t, bytes.Contains(content, []byte("plaintext")), name)
		}
		return err
	}))

	server.Kill()
	_, body := proxies[0].do(200, "GET /v1/a/c/1", "")
	require.Equal(t, "plaintext body", body)
	args := append(c.bin.Command(peer.Apus, "", "proxy-server"), c.writeProxyConf(t, freePort(t), filters, section))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
	require.ErrorContains(t, err, "exit status")
	require.Contains(t, string(out), name+": cannot load the root secrets")
	require.NotContains(t, string(out)+proxies[0].log(), keyServerPassword)
}
