package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
)

// The devices 0 to 2 hold partition 0, and so have links in partition 1, whose primaries are 1 to 3. Device 4 holds nothing.
func TestSurveyIgnoresNewLinks(t *testing.T) {
	for name, c := range map[string]struct {
		nextPower, device int
		older             bool
		itemsOfPeer       int64
		ignored           bool
	}{
		"a link on another device":            {nextPower: 2, ignored: true},
		"no increase":                         {},
		"after the increase":                  {nextPower: 1},
		"an older handoff":                    {nextPower: 2, older: true},
		"a new handoff":                       {nextPower: 2, device: 4},
		"a primary of an empty partition":     {nextPower: 2, device: 1, ignored: true},
		"a primary that lacks a peer's items": {nextPower: 2, device: 1, itemsOfPeer: 1},
	} {
		var devs []*ring.Device
		disks := map[int]DeviceStatus{}
		for i := range 5 {
			devs = append(devs, &ring.Device{ID: i, Weight: 1})
			disks[i] = DeviceStatus{Compared: &Record{SavedAt: now}, Audited: &Record{SavedAt: now}}
		}
		r := Ring{Kind: Objects, Ring: ring.New(devs, 1, [][]uint16{{0, 3}, {1, 1}, {2, 2}}).WithInfo(ring.Info{NextPartPower: c.nextPower})}
		own := disks[c.device].Compared
		own.Entries = map[uint32]Entry{1: {At: now - 7, Fresh: !c.older}}
		if c.itemsOfPeer > 0 {
			disks[2].Compared.Entries = map[uint32]Entry{1: {At: now - 9, Items: c.itemsOfPeer}}
		}
		r.Survey(func() { r.Disks = disks })
		require.Equal(t, c.ignored, Evaluate(r, Cutoffs{}).Healthy, name)
		require.Equal(t, c.ignored, len(own.Entries) == 0, name)
		require.Equal(t, c.ignored, own.SavedAt == now-7, "%s: the record vouches only for the time before the links", name)
	}
}
