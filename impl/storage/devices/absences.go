package devices

import (
	"sync"
	"time"

	"apus/impl/host"
)

// Absences remembers since when the devices of a ring have not responded. It is safe for concurrent use.
type Absences struct {
	since sync.Map // a host.Stopwatch for the ID of each absent device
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
