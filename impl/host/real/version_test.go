//go:build linux && !portable

package real

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestIsSettled(t *testing.T) {
	now := time.Unix(1000, 5e8)
	for name, c := range map[string]struct {
		ctime unix.Timespec
		want  bool
	}{
		"old":              {unix.Timespec{Sec: 1000, Nsec: 1e8}, true},
		"within a tick":    {unix.Timespec{Sec: 1000, Nsec: 49e7}, false},
		"in the future":    {unix.Timespec{Sec: 2000, Nsec: 1}, false},
		"in whole seconds": {unix.Timespec{Sec: 1000}, false},
	} {
		if got := isSettled(c.ctime, now); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
