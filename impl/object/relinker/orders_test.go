package relinker

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
)

// follow runs a Follower until the end of the test.
func (n *node) follow(options string) {
	file, err := config.Parse("[object-relinker]\n"+options, "object-server.conf")
	require.NoError(n.t, err)
	h := n.host("follower")
	f := Follower{FS: h.FS, Log: h.Log, SwiftDir: "/etc/swift", New: func() (*Relinker, error) { return New(h, n.swift, file.Section(Section), nil) }}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { f.Run(ctx) })
	n.t.Cleanup(func() { cancel(); wg.Wait() })
}

// order writes an order for the present ring.
func (n *node) order(next int) Order {
	rg, err := LoadRing(n.fs, "/etc/swift", n.policy)
	require.NoError(n.t, err)
	o := Order{Policy: n.policy.Index, RingMD5: rg.MD5, PartPower: rg.PartPower(), NextPartPower: next, Devices: []string{"d1"}}
	text, err := json.Marshal([]Order{o})
	require.NoError(n.t, err)
	require.NoError(n.t, host.ReplaceFile(n.fs, "/etc/swift/"+OrdersFile, text))
	return o
}

func (n *node) finishes(o Order) bool {
	time.Sleep(5 * time.Minute)
	return o.Progress(n.fs, device).Finished
}

func TestFollowerRunsOnlyOnOrders(t *testing.T) {
	forPolicies(t, func(t *testing.T, n *node) {
		n.populate(20)
		n.follow("")
		stale := n.order(power + 1)
		n.setRing(power, power+1)
		require.False(t, n.finishes(stale))
		n.requireOnlyAt(power)

		relink := n.order(power + 1)
		require.True(t, n.finishes(relink))
		n.setRing(power+1, power+1)
		require.True(t, n.finishes(relink))
		n.requireAt(power)
		n.requireAt(power + 1)
		require.True(t, n.finishes(n.order(power+1)))
		n.requireOnlyAt(power + 1)
	})
}

func TestEmptyDeviceFinishesItsOrder(t *testing.T) {
	forPolicies(t, func(t *testing.T, n *node) {
		n.follow("")
		n.setRing(power, power+1)
		require.True(t, n.finishes(n.order(power+1)))
	})
}

func TestWithdrawnOrderStopsAndResumes(t *testing.T) {
	forPolicies(t, func(t *testing.T, n *node) {
		n.populate(40)
		n.follow("files_per_second = 0.2")
		n.setRing(power, power+1)
		o := n.order(power + 1)
		for o.Progress(n.fs, device).Done == 0 {
			time.Sleep(time.Second)
		}
		require.NoError(t, n.fs.Remove("/etc/swift/"+OrdersFile))
		require.False(t, n.finishes(o))
		require.True(t, n.finishes(n.order(power+1)))
		n.requireAt(power + 1)
	})
}

// A device catches up from any power, also while the next increase is prepared. An old order does not undo that.
func TestDeviceThatHasMissedIncreases(t *testing.T) {
	for name, next := range map[string]int{"finished": 0, "prepared": power + 4, "increased": power + 3} {
		inBubble(t, name, func(t *testing.T) {
			n := newNode(t, 0, 1)
			n.populate(30)
			n.follow("")
			n.setRing(power+3, next)
			require.True(t, n.finishes(n.order(power+3)))
			n.requireOnlyAt(power + 3)

			n.setRing(power+1, power+1)
			require.False(t, n.finishes(n.order(power+1)))
			n.requireOnlyAt(power + 3)
		})
	}
}
