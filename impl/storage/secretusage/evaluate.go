package secretusage

import (
	"fmt"
	"slices"
	"time"
)

// Device is a device of a ring, with what its node reported.
type Device struct {
	Name string // for messages
	DeviceStatus
	// Skew is what to add to the node's times to get the caller's.
	Skew time.Duration
	// WantRings is the RingSum of the caller's rings.
	WantRings string
}

// Question asks whether a secret can be removed.
type Question struct {
	Secret string
	// Switched is the time since which nothing encrypts with the secret.
	Switched time.Time
	// Settle is the longest time for which a copy can be in transit between two devices.
	Settle time.Duration
}

// Obstacle is a reason why a secret cannot be removed yet.
type Obstacle struct {
	Where  string `json:"where,omitempty"`
	Reason string `json:"reason"`
}

// Obstacles returns why the secret must be kept. If it returns none, the secret can be removed.
//
// One pass over every device is not enough: a copy can move from a device that is yet to be
// scanned to one that has been. While the rings stay the same, copies move only towards primaries
// and stay there. So every device needs a second pass, which must begin after the first passes of
// all devices have ended and the copies then in transit have arrived.
func (q Question) Obstacles(devices []Device) (obstacles []Obstacle) {
	if len(devices) == 0 {
		return []Obstacle{{Reason: "the rings have no devices"}}
	}
	var settled time.Time
	for _, d := range devices {
		if reason := q.firstRound(d); reason != "" {
			obstacles = append(obstacles, Obstacle{d.Name, reason})
		} else if t := q.cleanPasses(d)[0].End.Add(d.Skew + q.Settle); t.After(settled) {
			settled = t
		}
	}
	if len(obstacles) > 0 {
		return obstacles
	}
	again := "needs a second scan, started after " + settled.Add(time.Second).UTC().Format(time.RFC3339)
	for _, d := range devices {
		if clean := q.cleanPasses(d); len(clean) < 2 || clean[len(clean)-1].Start.Add(d.Skew).Before(settled) {
			obstacles = append(obstacles, Obstacle{d.Name, again})
		}
	}
	return obstacles
}

// firstRound returns why the device has no pass that shows the secret to be unused, or "".
func (q Question) firstRound(d Device) string {
	switch {
	case d.Unusable != "":
		return d.Unusable
	case d.Current != nil && slices.Contains(d.Current.Found, q.Secret):
		return "an unfinished pass has found the secret; let it finish, or run it again"
	case d.Current != nil && d.Current.Tally.Errors > 0:
		return "an unfinished pass has had errors"
	case d.Last == nil:
		return "has not been scanned completely"
	case d.Last.Errors > 0:
		return fmt.Sprintf("its last pass had %d errors; correct them and scan again", d.Last.Errors)
	case d.Last.Secrets[q.Secret].Total() > 0:
		return "still has data that needs the secret; rewrap it"
	case d.Rings != d.WantRings || len(d.History) == 0:
		return "was scanned with other rings than these; distribute the rings and scan again"
	case slices.Contains(d.History[len(d.History)-1].Found, q.Secret):
		return "its last pass still found the secret; scan again"
	case len(q.cleanPasses(d)) == 0:
		return "its last pass began before " + q.Switched.UTC().Format(time.RFC3339) + ", when the secret may still have been active; scan again"
	}
	return ""
}

// cleanPasses returns the device's latest passes that began after the switch and did not find the secret.
func (q Question) cleanPasses(d Device) []Pass {
	for i, p := range slices.Backward(d.History) {
		if slices.Contains(p.Found, q.Secret) || p.Start.Add(d.Skew).Before(q.Switched) {
			return d.History[i+1:]
		}
	}
	return d.History
}
