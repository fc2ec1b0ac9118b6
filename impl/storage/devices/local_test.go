package devices

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/ring"
)

type machineNet struct {
	host.Net
	ips []string
}

func (m machineNet) Addresses() ([]string, error) { return m.ips, nil }

func TestLocal(t *testing.T) {
	devs := []*ring.Device{
		{ID: 0, IP: "10.0.0.1", Port: 6201, ReplicationIP: "10.1.0.1", ReplicationPort: 6301},
		nil,
		{ID: 2, IP: "10.0.0.1", Port: 6201},
		{ID: 3, IP: "10.0.0.2", Port: 6201, ReplicationIP: "10.0.0.2", ReplicationPort: 6201},
		{ID: 4, IP: "fd00::1", Port: 6201, ReplicationIP: "FD00:0:0:0::1", ReplicationPort: 6201},
		{ID: 5, IP: "node5", Port: 6201, ReplicationIP: "node5", ReplicationPort: 6201},
	}
	r := ring.New(devs, 0, [][]uint16{{0}})
	for _, c := range []struct {
		options string
		port    int
		ips     []string
		want    []int
	}{
		{"bind_ip = 10.0.0.1", 6201, nil, []int{2}},
		{"bind_ip = 10.1.0.1\nbind_port = 6301", 6201, nil, []int{0}},
		{"bind_ip = 10.1.0.1", 0, nil, []int{0}},
		{"", 6201, []string{"127.0.0.1", "10.0.0.2", "fd00::1"}, []int{3, 4}},
		{"bind_ip = ::", 6201, []string{"10.0.0.2"}, []int{3}},
		{"bind_ip = 0.0.0.0\nring_ip = node5", 6201, []string{"10.0.0.2"}, []int{5}},
		{"bind_ip = 10.9.9.9", 6201, nil, nil},
	} {
		conf, err := config.Parse("[x]\n"+c.options+"\n", "x.conf")
		require.NoError(t, err)
		found, err := ReadMachine(conf.Section("x"), c.port).Local(machineNet{ips: c.ips}, r)
		require.Equal(t, c.want == nil, err != nil, "node5 does not resolve, which matters only if nothing is found: %v", err)
		var ids []int
		for _, d := range found {
			ids = append(ids, d.ID)
		}
		require.Equal(t, c.want, ids, c.options)
	}
	conf, err := config.Parse("[x]\n", "x.conf")
	require.NoError(t, err)
	_, err = ReadMachine(conf.Section("x"), 1).Local(nil, r)
	require.ErrorContains(t, err, "ring_ip")
}

// namedNet resolves the names in its map.
type namedNet struct {
	machineNet
	names map[string][]string
}

func (n namedNet) LookupHost(_ context.Context, name string) ([]string, error) {
	if ips := n.names[name]; ips != nil {
		return ips, nil
	}
	return nil, errors.New("no such host")
}

func readMachine(t *testing.T, options string) Machine {
	conf, err := config.Parse("[x]\n"+options+"\n", "x.conf")
	require.NoError(t, err)
	return ReadMachine(conf.Section("x"), 6200)
}

func TestHostNames(t *testing.T) {
	devs := []*ring.Device{
		{ID: 0, IP: "gone.example", Port: 6200, Device: "d"},
		{ID: 1, IP: "a.example", Port: 6200, Device: "d"},
		{ID: 2, IP: "b.example", Port: 6200, ReplicationIP: "b-repl.example", ReplicationPort: 6200, Device: "d"},
		{ID: 3, IP: "10.0.0.3", Port: 6200, Device: "d"},
		{ID: 4, IP: "a.example", Port: 6300, Device: "d"},
	}
	r := ring.New(devs, 0, [][]uint16{{0}})
	n := namedNet{machineNet{ips: []string{"127.0.0.1", "10.0.0.1"}}, map[string][]string{
		"a.example": {"fd00::1", "10.0.0.1"}, "b.example": {"10.0.0.2"}, "b-repl.example": {"10.1.0.2"}, "c.example": {"10.0.0.3"},
	}}
	for options, want := range map[string]int{
		"": 1, "bind_ip =": 1, "bind_ip = 10.0.0.1": 1, "bind_ip = FD00:0::1": 1, "bind_ip = 10.1.0.2": 2, "bind_ip = c.example": 3,
		"ring_ip = gone.example": 0,
	} {
		found, err := readMachine(t, options).Local(n, r)
		require.NoError(t, err, options)
		require.Equal(t, []*ring.Device{devs[want]}, found, options)
	}
	found, err := readMachine(t, "bind_ip = 10.0.0.2").Served(n, r)
	require.NoError(t, err)
	require.Equal(t, devs[2:3], found)

	_, err = readMachine(t, "bind_ip = 10.9.9.9").Local(n, r)
	require.ErrorContains(t, err, "cannot resolve gone.example")

	m := readMachine(t, "")
	require.True(t, m.MayBeAlias(n, devs[1], devs[4:]))
	require.True(t, m.MayBeAlias(n, devs[1], devs[:1]), "a name that does not resolve may be this machine")
	require.False(t, m.MayBeAlias(n, devs[1], devs[1:4]))
}

func TestHostNamesFollowChangesAndSurviveOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := ring.New([]*ring.Device{{IP: "a.example", Port: 6200}}, 0, [][]uint16{{0}})
		n, m := namedNet{names: map[string][]string{}}, readMachine(t, "bind_ip = 10.0.0.1")
		for _, step := range []struct {
			ips   []string
			local int
		}{{nil, 0}, {[]string{"10.0.0.1"}, 1}, {nil, 1}, {[]string{"10.0.0.2"}, 0}} {
			n.names["a.example"] = step.ips
			found, _ := m.Local(n, r)
			require.Len(t, found, step.local, step.ips)
			time.Sleep(lookupLifetime)
		}
	})
}

// lookupFunc is a name service.
type lookupFunc struct {
	machineNet
	lookup func(name string) ([]string, error)
}

func (n lookupFunc) LookupHost(_ context.Context, name string) ([]string, error) {
	return n.lookup(name)
}

// A machine that inherits the address of a deleted one must not keep claiming its devices.
func TestDeletedNameLosesItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := ring.New([]*ring.Device{{IP: "a.example", Port: 6200}, {ID: 1, IP: "deleted.example", Port: 6200}}, 0, [][]uint16{{0}})
		stale := true
		n, m := lookupFunc{lookup: func(name string) ([]string, error) {
			if name == "deleted.example" && !stale {
				return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
			}
			return []string{"10.0.0.1"}, nil
		}}, readMachine(t, "bind_ip = 10.0.0.1")
		found, err := m.Local(n, r)
		require.NoError(t, err)
		require.Len(t, found, 2)
		stale = false
		time.Sleep(lookupLifetime)
		found, err = m.Local(n, r)
		require.NoError(t, err)
		require.Equal(t, r.Devices()[:1], found)
	})
}

// Daemons check devices once per container or partition, which must not cost a timeout each.
func TestFailedLookupsAreCachedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lookups := 0
		n, m := lookupFunc{lookup: func(string) ([]string, error) {
			if lookups++; lookups == 1 {
				return nil, errors.New("timeout")
			}
			return []string{"10.0.0.1"}, nil
		}}, readMachine(t, "bind_ip = 10.0.0.1")
		d := &ring.Device{IP: "a.example", Port: 6200}
		for range 3 {
			_, err := m.Has(n, d)
			require.ErrorContains(t, err, "cannot resolve a.example: timeout")
		}
		time.Sleep(failureLifetime)
		local, err := m.Has(n, d)
		require.NoError(t, err)
		require.True(t, local)
	})
}

func TestUnresolvedRingIPIsReported(t *testing.T) {
	r := ring.New([]*ring.Device{{IP: "10.0.0.1", Port: 6200}}, 0, [][]uint16{{0}})
	_, err := readMachine(t, "ring_ip = a.example").Local(namedNet{}, r)
	require.ErrorContains(t, err, "cannot resolve a.example")
}
