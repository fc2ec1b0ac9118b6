package e2e

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"mime"
	"mime/multipart"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	allinone "apus/cmd/aio"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
	"apus/sim/trial"
)

// noErrorLimit keeps the proxy reading from the node whose copy the test corrupts again and again.
const noErrorLimit = "error_suppression_limit = 1000000"

// awaitAllNodes makes a PUT return only when every copy is stored. An all-in-one cluster has this setting.
const awaitAllNodes = "post_quorum_timeout = 60"

func TestRangesOfCorruptCopyInSimulator(t *testing.T) {
	coded := &layout.EC{Type: "isa_l_rs_vand", Data: 2, Parity: 1, Segment: 1 << 17}
	for _, p := range []layout.Policy{{Name: "replicas", Replicas: 3}, {Name: "strong", Replicas: 3, Strong: true}, {Name: "coded", Replicas: 3, EC: coded}} {
		t.Run(p.Name, func(t *testing.T) {
			tune := func(l *layout.Cluster) {
				l.Policies, l.Proxy = []layout.Policy{p}, append(l.Proxy, noErrorLimit, awaitAllNodes)
			}
			trial.Run(t, 3, tune, func(t *testing.T, c *trial.Cluster) {
				readCorruptRanges(t, c.Nodes[0].FS(), "/srv/node", false, func(method, path, body string, header ...string) trial.Response {
					return c.Do(method, "/v1/a"+path, body, header...)
				})
			})
		})
	}
}

func TestRangesOfCorruptCopyOnDisk(t *testing.T) {
	for name, scheme := range map[string]string{"replicas": "", "coded": "2+1"} {
		t.Run(name, func(t *testing.T) {
			cfg := allinone.Config{Dir: t.TempDir(), Nodes: 3, ErasureCoding: scheme}
			c, err := allinone.Start(t.Context(), cfg)
			require.NoError(t, err)
			require.NoError(t, c.Close())
			conf := filepath.Join(cfg.Dir, "etc", "proxy-server.conf")
			text, err := os.ReadFile(conf)
			require.NoError(t, err)
			const section = "[app:proxy-server]\n"
			require.NoError(t, os.WriteFile(conf, []byte(strings.Replace(string(text), section, section+noErrorLimit+"\n", 1)), 0o600))
			c, err = allinone.Start(t.Context(), cfg)
			require.NoError(t, err)
			defer func() { require.NoError(t, c.Close()) }()

			send := func(method, url, body string, header ...string) trial.Response {
				req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
				require.NoError(t, err)
				for i := 0; i < len(header); i += 2 {
					req.Header.Set(header[i], header[i+1])
				}
				resp, err := c.Client().Do(req)
				require.NoError(t, err)
				defer resp.Body.Close()
				got, err := io.ReadAll(resp.Body)
				require.NoError(t, err, "%s with %q", method, header)
				return trial.Response{Status: resp.StatusCode, Header: resp.Header, Body: string(got)}
			}
			auth := send("GET", c.AuthURL, "", "X-Auth-User", c.SwiftUser, "X-Auth-Key", c.SwiftKey).Header
			readCorruptRanges(t, &real.FS{}, cfg.Dir, true, func(method, path, body string, header ...string) trial.Response {
				return send(method, auth.Get("X-Storage-Url")+path, body, append(header, "X-Auth-Token", auth.Get("X-Auth-Token"))...)
			})
		})
	}
}

// readCorruptRanges reads 1,000 random ranges of an object. For each, one copy below root has a flipped
// byte in or near the range. Every response must be complete and right. With segment, the object is also read as
// the segment of a large object.
func readCorruptRanges(t *testing.T, fsys host.FS, root string, segment bool, do func(method, path, body string, header ...string) trial.Response) {
	const size = 2<<20 + 300_001
	ranges := 1000
	if testing.Short() {
		ranges = 200
	}
	random := rand.NewChaCha8([32]byte{})
	rng, content := rand.New(random), make([]byte, size)
	_, _ = random.Read(content) // never fails
	require.Equal(t, http.StatusCreated, do("PUT", "/c", "").Status)
	require.Equal(t, http.StatusCreated, do("PUT", "/c/o", string(content)).Status)
	victim := newRottingFile(t, fsys, root)
	names := []string{"/c/o"}
	if segment {
		require.Equal(t, http.StatusCreated, do("PUT", "/c/large?multipart-manifest=put", `[{"path": "/c/o"}]`).Status)
		names = append(names, "/c/large")
	}

	for range ranges {
		start := rng.IntN(size)
		end := min(size, start+1+rng.IntN(1<<rng.IntN(22)))
		at := start + rng.IntN(end-start)
		if rng.IntN(20) == 0 {
			start, end = 0, size
		}
		spec, want := fmt.Sprintf("bytes=%d-%d", start, end-1), string(content[start:end])
		if end < size-100 && rng.IntN(5) == 0 {
			spec, want = spec+",-100", want+string(content[size-100:])
		} else if end < size-100 && rng.IntN(5) == 0 {
			spec, want = strings.Replace(spec, "=", "=-100,", 1), string(content[size-100:])+want
		}
		header := []string{"Range", spec, "X-Newest", fmt.Sprint(rng.IntN(5) == 0)}
		restore := victim.flip(t, float64(at)/size)
		resp := do("GET", names[rng.IntN(len(names))], "", header...)
		restore()
		require.Equal(t, http.StatusPartialContent, resp.Status, header)
		require.True(t, rangeBytes(t, resp) == want, "wrong bytes for %q", header)
	}
	t.Logf("the corrupt copy was quarantined %d times", victim.quarantines)
	require.Greater(t, victim.quarantines, ranges/10, "too few requests read the corrupt block")
}

// rangeBytes returns the concatenated ranges of a response.
func rangeBytes(t *testing.T, resp trial.Response) string {
	kind, params, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if kind != "multipart/byteranges" {
		return resp.Body
	}
	var all strings.Builder
	for parts := multipart.NewReader(strings.NewReader(resp.Body), params["boundary"]); ; {
		part, err := parts.NextPart()
		if err == io.EOF {
			return all.String()
		}
		require.NoError(t, err)
		_, err = io.Copy(&all, part)
		require.NoError(t, err)
	}
}

// rottingFile is a .data file that is put back whenever it has been quarantined.
type rottingFile struct {
	fs          host.FS
	name, spare string // two links of the file
	quarantines int
}

func newRottingFile(t *testing.T, fsys host.FS, root string) *rottingFile {
	name := findDataFile(fsys, root)
	require.NotEmpty(t, name, "no .data file below %s", root)
	device, _, _ := strings.Cut(name, "/objects")
	f := &rottingFile{fs: fsys, name: name, spare: path.Join(device, "spare")}
	require.NoError(t, fsys.Link(f.name, f.spare))
	return f
}

func findDataFile(fsys host.FS, dir string) string {
	entries, _ := fsys.ReadDir(dir) // a daemon may have removed it
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			name = findDataFile(fsys, name)
		}
		if strings.HasSuffix(name, ".data") {
			return name
		}
	}
	return ""
}

// flip inverts the byte at a fraction of the file's length, until restore is called.
func (r *rottingFile) flip(t *testing.T, fraction float64) (restore func()) {
	f, err := r.fs.OpenFile(r.name, host.ReadWrite, 0)
	for errors.Is(err, fs.ErrNotExist) {
		r.quarantines++
		require.NoError(t, r.fs.MkdirAll(path.Dir(r.name), 0o755))
		if err := r.fs.Link(r.spare, r.name); !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) { // a race with a daemon
			require.NoError(t, err)
		}
		f, err = r.fs.OpenFile(r.name, host.ReadWrite, 0)
	}
	require.NoError(t, err)
	info, err := f.Stat()
	require.NoError(t, err)
	invert := func() {
		b, at := make([]byte, 1), int64(fraction*float64(info.Size()))
		_, err := f.ReadAt(b, at)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{^b[0]}, at)
		require.NoError(t, err)
	}
	invert()
	return func() {
		invert()
		require.NoError(t, f.Close())
	}
}
