package interop

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/interop/peer"
	"apus/impl/ring"
)

// TestRelinkerStateFiles has one implementation process a single partition in each step, and the
// other finish the step from its state file.
func TestRelinkerStateFiles(t *testing.T) {
	skipIfShort(t)
	for _, pair := range [][2]peer.Implementation{{peer.Apus, peer.PythonSwift}, {peer.PythonSwift, peer.Apus}} {
		b, dir := requireInterop(t)
		etc, device := filepath.Join(dir, "etc"), filepath.Join(dir, "node", "d1")
		write := func(name, text string) {
			require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
			require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		}
		// file returns the path of the i-th of four objects, each in its own partition at power 2.
		file := func(i, power int) string {
			return filepath.Join(device, fmt.Sprintf("objects/%d/abc/%xf%027dabc/1500000000.00000.data", (4*i+3)>>(4-power), 4*i+3, 0))
		}
		conf := filepath.Join(etc, "object-server.conf")
		write(filepath.Join(etc, "swift.conf"), "[swift-hash]\nswift_hash_path_suffix = interop\n")
		write(conf, fmt.Sprintf("[object-relinker]\nswift_dir = %s\ndevices = %s/node\nmount_check = false\nrecon_cache_path = %[2]s\n", etc, dir))
		for i := range 4 {
			write(file(i, 2), "body")
		}
		command(t, b.Path("apus"), "label", "--accept", "--swift-dir", etc, device) // the files have no metadata
		for _, step := range []struct {
			name  string
			power int
		}{{"relink", 2}, {"cleanup", 3}} {
			r := ring.New([]*ring.Device{{IP: "127.0.0.1", Port: 6200, Device: "d1", Weight: 1}}, uint(step.power), [][]uint16{make([]uint16, 1<<step.power)})
			require.NoError(t, r.WithInfo(ring.Info{NextPartPower: 3}).Save(peer.FS(), filepath.Join(etc, "object.ring.gz")))
			for i, args := range [][]string{{"--partition", "3"}, nil} {
				code, out, errOut := runTool(t, b, pair[i], dir, append([]string{"object-relinker", step.name, conf}, args...)...)
				require.Zero(t, code, "%v %s: %s%s", pair[i], step.name, out, errOut)
				text, err := os.ReadFile(filepath.Join(dir, "relinker.recon"))
				require.NoError(t, err)
				var cache struct {
					Devices map[string]struct {
						Done  int `json:"parts_done"`
						Total int `json:"total_parts"`
						Stats map[string]int
					}
				}
				require.NoError(t, json.Unmarshal(text, &cache))
				require.Equal(t, 1+2*i, cache.Devices["d1"].Stats["hash_dirs"], "%v %s: %s", pair[i], step.name, text)
				require.Equal(t, []int{1, cache.Devices["d1"].Total}[i], cache.Devices["d1"].Done, "%v %s: %s", pair[i], step.name, text)
			}
		}
		left, err := filepath.Glob(filepath.Join(device, "objects/*/*/*/*"))
		require.NoError(t, err)
		require.Equal(t, []string{file(0, 3), file(1, 3), file(2, 3), file(3, 3)}, left)
	}
}
