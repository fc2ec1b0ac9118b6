package message

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/web"
)

// Noise is a fault of random requests to storage servers, by default of those of daemons.
type Noise struct {
	Server daemon.Kind // or "" for all
	Path   string      // if set, only requests whose path contains it
	Query  string      // likewise for the query
	Method string      // if set, only requests with it
	Spared string      // a machine whose servers it does not hit
	// Clients hits the requests of clients instead.
	Clients bool
	OneIn   int
	// Lasting hits the same accounts, containers and objects every time and on all replicas.
	Lasting bool
	Effect  Effect
	Seed    uint64

	rng  *rand.Rand
	hits int
}

func (n Noise) String() string {
	server := string(n.Server)
	if server == "" {
		server = "server"
	}
	if n.Path+n.Query != "" {
		server += fmt.Sprintf(" for %q", n.Path+n.Query)
	}
	if n.Spared != "" {
		server += " except on " + n.Spared
	}
	request := strings.TrimSpace(n.Method + " request")
	if n.Lasting {
		return fmt.Sprintf("for one in %d paths, every %s to each %s %s", n.OneIn, request, server, n.Effect)
	}
	return fmt.Sprintf("one in %d %ss to each %s %s", n.OneIn, request, server, n.Effect)
}

// matches reports whether a request is of the kind that the noise hits.
func (n *Noise) matches(machine string, server daemon.Kind, req *web.Request) bool {
	at := cmp.Or(n.Server, server) == server && (n.Spared == "" || n.Spared != machine)
	named := strings.Contains(req.Path, n.Path) && strings.Contains(req.RawQuery, n.Query)
	return at && named && cmp.Or(n.Method, req.Method) == req.Method
}

// selects reports whether the noise hits a request for a path, which begins with a device and a partition.
func (n *Noise) selects(path string) bool {
	if !n.Lasting {
		return n.rng.IntN(n.OneIn) == 0
	}
	names := strings.SplitN(path, "/", 4)
	sum := md5.Sum(fmt.Append(nil, n.Seed, names[len(names)-1]))
	return int(sum[0])%n.OneIn == 0
}

// SetNoise starts a noise. The function that it returns ends it, and counts the requests that it has hit.
func (s *Scheduler) SetNoise(n Noise) (end func() int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n.rng, s.noises = rand.New(rand.NewPCG(n.Seed, 0)), append(s.noises, &n)
	return func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.noises = slices.DeleteFunc(s.noises, func(other *Noise) bool { return other == &n })
		return n.hits
	}
}

// Noisy reports whether a noise has been started and not ended.
func (s *Scheduler) Noisy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.noises) > 0
}

// disturbs returns the effect of the noise on a request to a server.
func (s *Scheduler) disturbs(ofDaemon bool, machine string, server daemon.Kind, req *web.Request) Effect {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.noises {
		if n.Clients != ofDaemon && n.matches(machine, server, req) && n.selects(req.Path) {
			n.hits++
			return n.Effect
		}
	}
	return Deliver
}
