package partitionpower_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
	"apus/impl/tools"
	"apus/impl/tools/layout"
	"apus/impl/tools/objectrelinker"
	"apus/impl/tools/partitionpower"
	"apus/sim/trial"
)

func call(t *testing.T, m *trial.Machine, tool tools.Tool, line string, wantCode int, wantText string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	code := tool(t.Context(), m.Host("apus"), strings.Fields(line), tools.Std{Dir: "/", Out: &out, Err: &errOut})
	require.Equal(t, wantCode, code, "%s\n%s%s", line, &out, &errOut)
	require.Contains(t, out.String()+errOut.String(), wantText)
	return out.String()
}

// withPower returns r at another stage of an increase.
func withPower(r *ring.Ring, power, next int) *ring.Ring {
	rows := make([][]uint16, r.Replicas())
	for replica := range rows {
		for part := range uint32(1 << power) {
			rows[replica] = append(rows[replica], uint16(r.Assigned(replica, part>>(power-r.PartPower())).ID))
		}
	}
	return ring.New(r.Slots(), uint(power), rows).WithInfo(ring.Info{NextPartPower: next})
}

// An operator takes a cluster through an increase with the two commands.
func TestIncrease(t *testing.T) {
	trial.Run(t, 3, func(c *layout.Cluster) { c.PartPower = 3 }, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/AUTH_a/c", "")
		for i := range 10 {
			c.Must("PUT", fmt.Sprint("/v1/AUTH_a/c/o", i), "body")
		}
		const conf = " /etc/swift/object-server.conf"
		relinker := objectrelinker.Command(func(string, string) error { return nil })
		status := func(code int, text string) {
			t.Helper()
			call(t, c.Proxy, partitionpower.Run, "--proxies-checked", code, text)
		}
		deploy := func(power, next int, to ...*trial.Machine) {
			for _, m := range to {
				require.NoError(t, withPower(c.Rings["object"], power, next).Save(m.FS(), "/etc/swift/object.ring.gz"))
			}
			time.Sleep(time.Minute)
		}
		status(0, "prepare_increase_partition_power")
		call(t, c.Nodes[0], relinker, "relink", 2, "no policy")
		for _, s := range []struct {
			power      int
			step, next string
		}{{3, "relink", "builder increase_partition_power"}, {4, "cleanup", "finish_increase_partition_power"}} {
			deploy(s.power, 4, c.Proxy, c.Nodes[0], c.Nodes[1])
			status(1, "distribute the newest ring")
			deploy(s.power, 4, c.Nodes[2])
			call(t, c.Proxy, partitionpower.Run, "", 1, "--proxies-checked")
			call(t, c.Nodes[0], relinker, s.step+conf+" -p 99", 1, "--partition 99")
			call(t, c.Nodes[0], relinker, s.step+conf+" -p 15", 0, "") // only the new power has it
			status(3, "unfinished: 0 of")
			for _, m := range c.Nodes {
				status(3, "swift-object-relinker "+s.step)
				call(t, m, relinker, s.step+conf+" --policy 0 --workers 1", 0, "")
			}
			status(0, s.next)
			for i := range 10 {
				c.Must("GET", fmt.Sprint("/v1/AUTH_a/c/o", i), "")
			}
		}
		var got struct{ Policies []struct{ Safe bool } }
		require.NoError(t, json.Unmarshal([]byte(call(t, c.Proxy, partitionpower.Run, "--json --proxies-checked", 0, `"cleaned up"`)), &got))
		require.True(t, got.Policies[0].Safe)

		for line, text := range map[string]string{
			"": "relink or cleanup", "relink --policy x": "--policy", "relink -p -1": "--partition",
			"relink --workers x": "workers", "relink --files-per-second -1": "files_per_second",
		} {
			call(t, c.Nodes[0], relinker, line, 2, text)
		}
		call(t, c.Nodes[0], relinker, "cleanup /etc/swift/swift.conf", 1, "no section [object-relinker]")
		call(t, c.Nodes[0], relinker, "cleanup --device absent --logfile /log", 1, "did not finish")
		call(t, c.Nodes[0], relinker, "cleanup --debug", 0, "0 hash dirs processed")
		call(t, c.Proxy, partitionpower.Run, "--proxy nowhere", 2, "HOST:PORT")
	})
}
