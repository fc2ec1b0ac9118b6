package message

import (
	"fmt"
	"math/rand/v2"

	"apus/impl/daemon"
)

// Noise is a fault of random requests to storage servers that belong to no trap.
type Noise struct {
	Server daemon.Kind // or "" for all
	OneIn  int
	Effect Effect // Fail, FailAfter, Unmounted, Truncate or Hold
	Seed   uint64

	rng  *rand.Rand
	hits int
}

func (n Noise) String() string {
	server := string(n.Server)
	if server == "" {
		server = "server"
	}
	return fmt.Sprintf("one in %d requests to each %s %s", n.OneIn, server, n.Effect)
}

// SetNoise starts a noise. The function that it returns ends it, and counts the requests that it has hit.
func (in *Injector) SetNoise(n Noise) (end func() int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	n.rng, in.noise = rand.New(rand.NewPCG(n.Seed, 0)), &n
	return func() int {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.noise = nil
		return n.hits
	}
}

// disturbs returns the effect of the noise on a request to a server, or "".
func (in *Injector) disturbs(ofDaemon bool, server daemon.Kind) Effect {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := in.noise
	if n == nil || !ofDaemon || n.Server != "" && n.Server != server || n.rng.IntN(n.OneIn) != 0 {
		return ""
	}
	n.hits++
	return n.Effect
}
