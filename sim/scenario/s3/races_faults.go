package s3

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// raceFaults injects faults into the backend requests of a run of Races.
type raceFaults struct {
	scheduler message.Scheduler

	mu    sync.Mutex
	fault senderFault // may be nil
}

// senderFault decides how long a request of a process is delayed, or whether it is refused.
type senderFault func(process string, r harness.TappedRequest) (delay time.Duration, refusal error)

var errRefused = errors.New("connection reset by the test")

// wrapNet makes the requests of the proxies subject to the fault.
func (f *raceFaults) wrapNet(process string, n host.Net) host.Net {
	if !strings.HasPrefix(process, "proxy") {
		return n
	}
	return harness.Tap(n, func(r harness.TappedRequest) (err error) {
		var delay time.Duration
		f.mu.Lock()
		if f.fault != nil {
			delay, err = f.fault(process, r)
		}
		f.mu.Unlock()
		time.Sleep(delay)
		return err
	})
}

func (f *raceFaults) set(fault senderFault) (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fault = fault
	return func() { f.set(nil) }
}

// impair starts a random fault of the proxies' backend requests.
func (f *raceFaults) impair(rng *rand.Rand, c *cluster.Cluster) (end func()) {
	proxy := fmt.Sprintf("proxy%d/", 1+rng.IntN(len(c.ProxyAddrs())))
	switch rng.IntN(3) {
	case 0:
		return f.failReads(rng.Uint64())
	case 1:
		return f.set(lateWrites(rng, proxy, c.Nodes()[rng.IntN(len(c.Nodes()))].IP))
	}
	return f.set(cutOff(proxy, rng.IntN(64)))
}

// failReads makes all replicas of a third of the objects respond to reads with 503.
func (f *raceFaults) failReads(seed uint64) (end func()) {
	fail := func(method string) func() int {
		return f.scheduler.SetNoise(message.Noise{Server: daemon.ObjectServer, Method: method, OneIn: 3, Lasting: true, Effect: message.Fail, Seed: seed})
	}
	gets, heads := fail(http.MethodGet), fail(http.MethodHead)
	return func() { gets(); heads() }
}

// lateWrites delays most writes to all replicas, so that other requests assume that the
// writing proxy has died. One proxy also cannot reach one node.
func lateWrites(rng *rand.Rand, proxy, nodeIP string) senderFault {
	delays := map[string]time.Duration{} // by sender and timestamp
	return func(process string, r harness.TappedRequest) (time.Duration, error) {
		switch {
		case strings.HasPrefix(process, proxy) && strings.HasPrefix(r.Addr, nodeIP+":"):
			return 0, errRefused
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			return 0, nil
		}
		write := process + r.Timestamp
		if _, drawn := delays[write]; !drawn {
			delays[write] = time.Duration(min(1, rng.IntN(4))) * harness.RequestDelay
		}
		return delays[write], nil
	}
}

// cutOff lets only the first requests of a proxy through. To the storage nodes it is as if the proxy
// had been killed in the middle of an operation.
func cutOff(proxy string, requests int) senderFault {
	return func(process string, _ harness.TappedRequest) (time.Duration, error) {
		if strings.HasPrefix(process, proxy) {
			if requests--; requests < 0 {
				return 0, errRefused
			}
		}
		return 0, nil
	}
}
