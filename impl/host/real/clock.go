//go:build !windows

package real

import "time"

func now() time.Time { return time.Now() }
