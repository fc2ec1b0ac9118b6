package fanout

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

type addresses []string

func (a addresses) Addresses() ([]string, error) { return a, nil }

// nearestNodes returns the nodes of a partition on the devices 0 to 3. Device 4 is a handoff in the zone of device 1.
func nearestNodes(f *Fanout) *Nodes {
	var devs []*ring.Device
	for id, at := range [][2]int{{1, 1}, {1, 2}, {1, 1}, {2, 1}, {1, 2}} {
		devs = append(devs, &ring.Device{ID: id, Region: at[0], Zone: at[1], IP: fmt.Sprint("fd00::", id+1), Port: 6200, Device: "d"})
	}
	n := f.NodesFor(ring.New(devs, 0, [][]uint16{{0}, {1}, {2}, {3}}), 0, NodeOptions{Preferences: &Preferences{Sorting: Nearest}})
	n.Server = ServerObject
	return n
}

func TestNearestFirst(t *testing.T) {
	for _, c := range []struct {
		name, own string
		load      int64 // of device 0
		want      string
	}{
		{"machine, zone, region", "fd00::1", 0, "^0213$"},
		{"a machine without a replica", "fd00::5", 0, "^1(02|20)3$"},
		{"a busy machine", "fd00::1", loadPerDistance - 1, "^0213$"},
		{"a machine that hangs", "fd00::1", loadPerDistance + 1, "^2013$"},
		{"a proxy without disks", "fd00::9", 1, "^...0$"},
	} {
		f := New(nil, Config{Machine: addresses{"::1", c.own}}, nil)
		f.loads.counter(&ring.Device{IP: "fd00::1", Port: 6200}).Store(c.load)
		for range 20 {
			got := ""
			for _, node := range nearestNodes(f).mu.first {
				got += fmt.Sprint(node.ID)
			}
			require.Regexp(t, c.want, got, c.name)
		}
	}
}

func TestObjectServersUpdateTheirOwnMachine(t *testing.T) {
	var headers []http.Header
	for _, server := range []string{"[fd00::4]:6201", "[fd00::9]:6201", "[fd00::1]:6201,[fd00::2]:6201", "[fd00::3]:6201"} {
		headers = append(headers, http.Header{"X-Container-Host": {server}})
	}
	for range 20 {
		n := nearestNodes(New(nil, Config{}, nil))
		for i, h := range n.pair(headers) {
			require.Equal(t, headers[[]int{2, 1, 3, 0}[n.mu.first[i].ID]], h)
		}
	}
}
