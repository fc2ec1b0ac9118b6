package health

import (
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

// scanTimeout is how long one device may take for its status. Clients wait 30 seconds for a node, and
// a device with many partitions may need nearly all of them.
const scanTimeout = 28 * time.Second

// Scanner reads the status of a node's devices. One that hangs must not hide the others, whose status decides whether its
// data can be rebuilt. The zero value is ready, and it is safe for concurrent use.
type Scanner struct {
	overdue sync.Map // by device name, a channel that is closed when the scan that has timed out ends
}

// unlessHung returns the result of scan, or the status of a device that hangs. It starts no further scan of such a device,
// because each would block another thread.
func (s *Scanner) unlessHung(h *host.Host, device string, scan func() *DeviceStatus) *DeviceStatus {
	hung := &DeviceStatus{Unusable: "the device does not respond"}
	if ended, isOverdue := s.overdue.Load(device); isOverdue {
		select {
		case <-ended.(chan struct{}):
			s.overdue.CompareAndDelete(device, ended)
		default:
			return hung
		}
	}
	result, ended := &DeviceStatus{Unusable: "its status cannot be read; see the server's log"}, make(chan struct{})
	go func() {
		defer close(ended)
		panics.Run(h.Log, "the scan of a device", func() { result = scan() })
	}()
	timeout := time.NewTimer(scanTimeout)
	defer timeout.Stop()
	select {
	case <-ended:
		return result
	case <-timeout.C:
		s.overdue.Store(device, ended)
		return hung
	}
}
