package daemon_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// Without block checksums, a corrupt byte early in a large object is detected only after most of it
// has been sent. That download must be aborted, and the next one must be correct. A small object is
// verified before any of it is sent.
func TestCorruptDataIsNeverServedAsComplete(t *testing.T) {
	for _, p := range []layout.Policy{
		{Name: "copies", Replicas: 3},
		{Name: "coded", Replicas: 3, EC: &layout.EC{Type: "isa_l_rs_vand", Data: 2, Parity: 1, Segment: 1 << 19}},
	} {
		for _, tc := range []struct {
			size      int
			checksums bool
			breaks    int
		}{{500_000, false, 0}, {5_000_000, false, 1}, {5_000_000, true, 0}} {
			t.Run(fmt.Sprint(p.Name, " ", tc), func(t *testing.T) {
				tune := func(c *layout.Cluster) {
					c.Policies, c.Object = []layout.Policy{p}, append(c.Object, fmt.Sprint("block_checksums = ", tc.checksums))
				}
				trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
					body := strings.Repeat("0123456789", tc.size/10)
					c.Must("PUT", "/v1/AUTH_a/c", "")
					c.Must("PUT", "/v1/AUTH_a/c/o", body)
					time.Sleep(time.Minute)
					dir := corruptObject(t, c, c.Nodes[0])
					client := backend.New(c.Proxy.Host("client").Net, backend.Config{})
					defer client.Close()
					broken := 0
					for try, exists := 0, true; exists; try++ {
						require.Less(t, try, 200, "the corrupt copy is never read")
						_, err := c.Nodes[0].FS().Stat(dir)
						exists = err == nil
						resp, err := client.Do(t.Context(), &backend.Request{
							Method: "GET", Addr: c.Proxy.IP + ":8080", Path: "/v1/AUTH_a/c/o", Header: http.Header{},
						})
						require.NoError(t, err)
						got, err := io.ReadAll(resp.Body)
						resp.Abandon()
						if err != nil {
							broken++
						} else if string(got) != body {
							t.Fatal("the download completed with wrong bytes")
						}
					}
					require.Equal(t, tc.breaks, broken)
				})
			})
		}
	}
}

// A download that leaves a file with block checksums must not trust one without them.
func TestResumeOnFileWithoutBlockChecksums(t *testing.T) {
	tune := func(c *layout.Cluster) {
		c.Proxy = append(c.Proxy, "sorting_method = affinity", "read_affinity = r1z1=1, r1z2=2")
	}
	trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
		body := strings.Repeat("0123456789", 500_000)
		c.Must("PUT", "/v1/AUTH_a/c", "")
		c.Must("PUT", "/v1/AUTH_a/c/o", body)
		time.Sleep(time.Minute)
		var dirs []string
		for i, m := range c.Nodes[:2] {
			f, dir := openObjectFile(t, c, m)
			_, err := f.WriteAt([]byte("X"), int64(i+1)*2_000_000)
			require.NoError(t, err)
			if dirs = append(dirs, dir); i == 1 {
				require.NoError(t, f.RemoveXattr("user.swift.metadata_crc32c"))
			}
			require.NoError(t, f.Close())
		}
		require.True(t, c.Must("GET", "/v1/AUTH_a/c/o", "").Body == body, "wrong bytes")
		for i, dir := range dirs {
			_, err := c.Nodes[i].FS().Stat(dir)
			require.Error(t, err, "the copy on node %d was not read", i)
		}
	})
}

func TestDownloadResumesAfterCorruptBlock(t *testing.T) {
	body := string(randomText(1_500_000))
	for _, ranges := range []string{"", "0-1400000,5-9", "0-1400000,1-1,1400001-1400001,1400002-1400002,1400003-1400003,1400004-1400004,1400005-1400005,1400006-1400006,1400007-"} {
		for _, hedged := range []bool{false, true} {
			tune := func(c *layout.Cluster) {
				c.Proxy = append(c.Proxy, fmt.Sprint("concurrent_gets = ", hedged), "concurrency_timeout = 0")
			}
			trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
				c.Must("PUT", "/v1/AUTH_a/c", "")
				c.Must("PUT", "/v1/AUTH_a/c/o", body)
				f, dir := openObjectFile(t, c, c.Nodes[0])
				_, err := f.WriteAt([]byte("!"), 1_200_000)
				require.NoError(t, errors.Join(err, f.Close()))
				for try := 0; err == nil; try++ {
					require.Less(t, try, 200, "the corrupt copy is never read")
					got := c.Must("GET", "/v1/AUTH_a/c/o", "", "Range", "bytes="+ranges).Body
					require.True(t, strings.Contains(got, body[:1_400_001]), "ranges %q, hedged %t: wrong bytes", ranges, hedged)
					_, err = c.Nodes[0].FS().Stat(dir)
				}
			})
		}
	}
}

// randomText returns n letters.
func randomText(n int) []byte {
	text, rng := make([]byte, n), rand.New(rand.NewPCG(1, 1))
	for i := range text {
		text[i] = 'a' + byte(rng.IntN(26))
	}
	return text
}

// corruptObject changes a byte of a node's copy of the object, and returns its directory.
func corruptObject(t *testing.T, c *trial.Cluster, m *trial.Machine) string {
	f, dir := openObjectFile(t, c, m)
	_, err := f.WriteAt([]byte("X"), 200)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	return dir
}

// openObjectFile opens a node's copy of the object for writing, and also returns its directory.
func openObjectFile(t *testing.T, c *trial.Cluster, m *trial.Machine) (host.File, string) {
	hash := c.Swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: "o"})
	dir := path.Join("/srv/node/d1/objects", fmt.Sprint(c.Rings["object"].Partition(hash)), hash.Suffix(), hash.String())
	files, err := m.FS().ReadDir(dir)
	require.NoError(t, err)
	f, err := m.FS().OpenFile(path.Join(dir, files[0].Name()), host.ReadWrite, 0)
	require.NoError(t, err)
	return f, dir
}
