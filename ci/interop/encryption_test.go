package interop

import (
	"bytes"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
)

// marker occurs in every body and metadata value, and must not reach a disk.
const marker = "plaintext"

// encryptedObject is an object that both proxies must be able to read.
type encryptedObject struct {
	container, name, color string
	body                   []byte
}

// TestEncryption checks that the proxies of both implementations read what the other has
// encrypted: first on a Python Swift node, and then on the same disks under apus, with a second
// root secret and another version of key IDs.
func TestEncryption(t *testing.T) {
	b, dir := requireInterop(t)
	keymaster := []string{"encryption_root_secret = " + strings.Repeat("a", 44)}
	var objects []*encryptedObject
	for _, storage := range []peer.Implementation{peer.PythonSwift, peer.Apus} {
		t.Run(string(storage)+" storage", func(t *testing.T) {
			clients := startEncrypting(t, b, dir, storage, keymaster)
			for i, o := range objects { // the metadata gets the new secret, and the body keeps the old
				o.color = marker + " blå"
				clients[i%3%2].want(202, "POST", o.path(), nil, "X-Object-Meta-Color", o.color)
			}
			for i, writer := range clients {
				objects = append(objects, writeEncrypted(writer, fmt.Sprintf("%s-%d", storage, i))...)
			}
			for _, reader := range clients {
				checkEncrypted(reader, objects)
			}
		})
		keymaster = append(keymaster, "encryption_root_secret_2 = "+strings.Repeat("b", 44), "active_root_secret_id = 2", "meta_version_to_write = 3")
	}
	checkNoPlaintext(t, filepath.Join(dir, "srv"), objects)
}

// startEncrypting starts one node, and returns a client of each implementation's proxy.
func startEncrypting(t *testing.T, b *peer.Binaries, dir string, storage peer.Implementation, keymaster []string) (clients []*ecClient) {
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{storage}, Proxies: implementations[:], Replicas: 1,
		Tune: func(c *layout.Cluster) {
			peer.WaitForAllReplicas(c)
			c.Keymaster, c.Nodes[0].Devices = keymaster, []string{"a", "b", "c"}
			c.Policies = []layout.Policy{
				{Name: "replicated", Replicas: 1},
				{Name: "coded", Replicas: 3, EC: &layout.EC{Type: "liberasurecode_rs_vand", Data: 2, Parity: 1, Segment: 1 << 16}},
			}
		},
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		c.End(0, false)
		if c.Down(); t.Failed() {
			t.Log(c.Logs())
		}
	})
	for _, auth := range c.Auth {
		clients = append(clients, newECClient(t, auth))
	}
	return clients
}

func (o *encryptedObject) path() string {
	return "/" + url.PathEscape(o.container) + "/" + url.PathEscape(o.name)
}

func (o *encryptedObject) etag() string { return fmt.Sprintf("%x", md5.Sum(o.body)) }

// writeEncrypted writes an empty, a small and a streamed object to a new container of each policy.
func writeEncrypted(c *ecClient, prefix string) (objects []*encryptedObject) {
	for _, policy := range []string{"replicated", "coded"} {
		container := prefix + " é " + policy
		c.want(201, "PUT", "/"+url.PathEscape(container), nil, "X-Storage-Policy", policy)
		for i, name := range []string{"empty", "雪 😀", strings.Repeat("ü", 260)} {
			o := &encryptedObject{container, name, marker + " grün", bytes.Repeat([]byte(marker+prefix), []int{0, 3, 20_000}[i])}
			h, _ := c.want(201, "PUT", o.path(), o.body, "Etag", o.etag(), "X-Object-Meta-Color", o.color)
			require.Equal(c.t, o.etag(), h.Get("Etag"))
			objects = append(objects, o)
		}
	}
	return objects
}

func checkEncrypted(c *ecClient, objects []*encryptedObject) {
	type row struct{ Name, Hash string }
	for _, o := range objects {
		h, body := c.want(200, "GET", o.path(), nil, "If-Match", o.etag())
		require.True(c.t, bytes.Equal(body, o.body), o.path())
		require.Equal(c.t, []string{o.etag(), o.color}, []string{h.Get("Etag"), h.Get("X-Object-Meta-Color")}, o.path())
		c.want(304, "HEAD", o.path(), nil, "If-None-Match", o.etag())
		c.want(412, "GET", o.path(), nil, "If-Match", strings.Repeat("0", 32))

		var rows []row
		_, listing := c.want(200, "GET", "/"+url.PathEscape(o.container)+"?format=json", nil)
		require.NoError(c.t, json.Unmarshal(listing, &rows))
		require.Contains(c.t, rows, row{o.name, o.etag()})
		if len(o.body) == 0 {
			continue
		}
		_, body = c.want(206, "GET", o.path(), nil, "Range", "bytes=19-")
		require.True(c.t, bytes.Equal(body, o.body[19:]), o.path())
		_, body = c.want(206, "GET", o.path(), nil, "Range", "bytes=1-10,-17")
		require.Contains(c.t, string(body), "\r\n\r\n"+string(o.body[1:11])+"\r\n")
		require.Contains(c.t, string(body), "\r\n\r\n"+string(o.body[len(o.body)-17:])+"\r\n")
	}
}

// checkNoPlaintext searches all files and their extended attributes for bodies, metadata and ETags.
func checkNoPlaintext(t *testing.T, dir string, objects []*encryptedObject) {
	stored := command(t, "getfattr", "--recursive", "--dump", "--encoding=text", dir)
	require.Contains(t, stored, "X-Object-Sysmeta-Crypto-Body-Meta")
	require.NoError(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(name)
		stored += string(text)
		return err
	}))
	require.False(t, strings.Contains(stored, marker))
	for _, o := range objects {
		require.False(t, len(o.body) > 0 && strings.Contains(stored, o.etag()), o.path())
	}
}
