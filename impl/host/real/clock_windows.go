package real

import (
	"time"

	"golang.org/x/sys/windows"
)

// now reads the precise clock. That of package time stands still for up to 16 ms, in which two writes
// of a key would get the same timestamp.
func now() time.Time {
	var t windows.Filetime
	windows.GetSystemTimePreciseAsFileTime(&t)
	return time.Unix(0, t.Nanoseconds())
}
