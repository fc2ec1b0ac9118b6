package partitionpower

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/object/relinker"
	"apus/impl/policy"
	"apus/impl/ring"
)

// Any flaw in the evidence keeps the increase from being the safe next step.
func TestEvidence(t *testing.T) {
	const done = `{"policies": {"0": {"step": "relink", "part_power": 1, "next_part_power": 2, "parts_done": 2, "total_parts": 2,
		"start_time": 1100.5, "total_time": 0, "stats": {"errors": 0}}}}`
	for _, tt := range []struct {
		name, old, new string // an edit of the device's entry
		change         func(*node, *options)
		stage          stage
		code           int
	}{
		{"done by Swift", "", "", nil, relinked, exitSafe},
		{"done by apus, whatever the clock", `"start_time": 1100.5`, `"ring_md5": "a"`, nil, relinked, exitSafe},
		{"another ring", `"step"`, `"ring_md5": "b", "step"`, nil, ringLoaded, exitRelinker},
		{"before the ring", "1100.5", "900", nil, ringLoaded, exitRelinker},
		{"before the ring, on a fast clock", "", "", func(n *node, _ *options) { n.ahead = 200 }, ringLoaded, exitRelinker},
		{"another policy", `"0"`, `"1"`, nil, ringLoaded, exitRelinker},
		{"another step", "relink", "cleanup", nil, ringLoaded, exitRelinker},
		{"an earlier increase", `1, "next_part_power": 2`, `0, "next_part_power": 1`, nil, ringLoaded, exitRelinker},
		{"some partitions", `"parts_done": 2`, `"parts_done": 1`, nil, unfinished, exitRelinker},
		{"still running", `"total_time": 0,`, "", nil, unfinished, exitRelinker},
		{"was unmounted", `"errors": 0`, `"unmounted": 1`, nil, ringLoaded, exitRelinker},
		{"errors", `"errors": 0`, `"errors": 1`, nil, failed, exitUnsafe},
		{"unlistable", `"errors": 0`, `"unlistable_partitions": 1`, nil, failed, exitUnsafe},
		{"is unmounted", "", "", func(n *node, _ *options) { n.unusable = map[string]string{"d1": "gone"} }, unusable, exitUnsafe},
		{"down", "", "", func(n *node, _ *options) { n.err = errors.New("refused") }, unreachable, exitUnsafe},
		{"no ring", "", "", func(n *node, _ *options) { n.rings = nil }, otherRing, exitUnsafe},
		{"unknown proxies", "", "", func(_ *node, o *options) { o.proxiesChecked = false }, relinked, exitUnsafe},
		{"stale proxy", "", "", func(_ *node, o *options) { o.proxies = []string{"proxy:80"} }, relinked, exitUnsafe},
	} {
		r := ring.New([]*ring.Device{{IP: "10.0.0.1", Port: 6200, Device: "d1"}}, 1, [][]uint16{{0, 0}}).WithInfo(ring.Info{NextPartPower: 2})
		rg := &relinker.RingFile{Ring: r, Policy: &policy.Policy{}, MD5: "a", Modified: time.Unix(1000, 0)}
		n, o := &node{rings: map[string]string{"/etc/swift/object.ring.gz": "a"}}, &options{proxiesChecked: true}
		require.NoError(t, json.Unmarshal([]byte(`{"d1": `+strings.Replace(done, tt.old, tt.new, 1)+"}"), &n.progress))
		if tt.change != nil {
			tt.change(n, o)
		}
		got := o.evaluate(rg, map[string]*node{"10.0.0.1:6200": n, "proxy:80": {rings: map[string]string{"object.ring.gz": "b"}}})
		require.Equal(t, tt.stage, got.Devices[0].Stage, tt.name)
		require.Equal(t, tt.code, exitCode([]report{got}), tt.name)
	}
}

// A safe builder step comes with the remedy for what recon cannot confirm.
func TestUnverified(t *testing.T) {
	for _, tt := range []struct {
		next            int
		step, md5, want string
	}{
		{2, "relink", "a", "before every proxy had the prepared ring, delete relink.objects.json"},
		{1, "cleanup", "", "Swift's relinker may have trusted"},
		{1, "cleanup", "a", "before every proxy had this ring, delete relink.objects.json"},
		{0, "cleanup", "", ""},
	} {
		r := ring.New([]*ring.Device{{IP: "10.0.0.1", Port: 6200, Device: "d1"}}, 1, [][]uint16{{0, 0}}).WithInfo(ring.Info{NextPartPower: tt.next})
		rg := &relinker.RingFile{Ring: r, Policy: &policy.Policy{}, MD5: "a"}
		n := &node{rings: map[string]string{"object.ring.gz": "a"}}
		require.NoError(t, json.Unmarshal(fmt.Appendf(nil, `{"d1": {"policies": {"0": {"step": %q, "ring_md5": %q, "part_power": 1,
			"next_part_power": %d, "total_time": 0}}}}`, tt.step, tt.md5, tt.next), &n.progress))
		var out strings.Builder
		require.NoError(t, printReports(&out, []report{(&options{proxiesChecked: true}).evaluate(rg, map[string]*node{"10.0.0.1:6200": n})}))
		require.Contains(t, out.String(), tt.want)
		require.Equal(t, tt.want != "", strings.Contains(out.String(), "Not checked"), out.String())
	}
}
