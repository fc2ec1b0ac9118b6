package devices

import (
	"sync"
	"time"

	"apus/impl/host"
)

// Absences remembers since when the devices of a ring have not responded. It is safe for concurrent use.
type Absences struct {
	since  sync.Map // a host.Stopwatch for the ID of each absent device
	probed sync.Map // likewise, since its last probe has failed
}

// Note records the outcome of a request to a device.
func (a *Absences) Note(id int, responded bool) {
	if responded {
		a.since.Delete(id)
	} else {
		a.since.LoadOrStore(id, host.StartStopwatch())
	}
}

// Duration returns the time since the first request that has failed after the last response, or 0 if there is none.
func (a *Absences) Duration(id int) time.Duration {
	if since, absent := a.since.Load(id); absent {
		return since.(host.Stopwatch).Elapsed()
	}
	return 0
}

// probeValidity is how long a failed probe stands for further ones, each of which would wait for a timeout.
const probeValidity = 500 * time.Millisecond

// Probe returns the result of responds, or false at once if that has just been its result for the device.
func (a *Absences) Probe(id int, responds func() bool) bool {
	if since, failed := a.probed.Load(id); failed && since.(host.Stopwatch).Elapsed() < probeValidity {
		return false
	}
	if responds() {
		return true
	}
	a.probed.Store(id, host.StartStopwatch())
	return false
}
