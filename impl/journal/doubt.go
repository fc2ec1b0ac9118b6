package journal

import (
	"time"
)

// A doubt is an open row whose writer has not closed it. A consumer looks at the key to learn whether the write has
// taken effect. It looks several times, because a write on a minority of the replicas can take effect late.
const (
	// DoubtAge is the age at which an open row is first looked at. Any age is safe, but the target gets a slower write twice.
	DoubtAge = 10 * time.Second
	// CompleteLooks is how many looks in a row must reach all primaries before a doubt ends. They take six minutes, in
	// which a request that was on its way has ended, and a replica that was down has been replicated.
	CompleteLooks = 6

	maxLookInterval = 2 * time.Minute
)

// LookInterval returns how long a consumer waits before it reads the key of a doubt again, given the number of looks so
// far. The interval doubles from DoubtAge up to maxLookInterval.
func LookInterval(looks int) time.Duration { return min(DoubtAge<<min(looks, 8), maxLookInterval) }
