package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
)

// faults are those of one run of the command. They begin once it has made its plan.
type faults struct {
	rng *rand.Rand
	// oneIn says how many requests fail, half of them after they have taken effect. It is 0 if none does.
	oneIn int
	// kills reports that the command may be killed, and killsEarly that it is after at most three requests.
	kills, killsEarly bool
}

func drawFaults(rng *rand.Rand) faults {
	return faults{rng: rng, oneIn: pick(rng, 0, 5, 20), kills: rng.IntN(2) == 0}
}

func (f faults) String() string {
	text := "no request fails"
	if f.oneIn > 0 {
		text = fmt.Sprintf("one in %d requests fails", f.oneIn)
	}
	if f.kills {
		text += ", and it may be killed"
	}
	return text
}

// process is the connection of one run of the command to the cluster.
type process struct {
	workload *Workload
	kill     context.CancelFunc

	mu sync.Mutex // guards the rest, and the workload's counters
	faults
	changing bool // it has made its plan
	lifetime int  // the requests that it can still send, if it is to be killed
}

// fate is what happens to a request. Its text is the kind of the fault.
type fate string

const (
	delivered    fate = ""
	requestLost  fate = "request lost"
	responseLost fate = "response lost"
	killed       fate = "command killed"
)

func (p *process) beginChanges(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changing, p.lifetime = true, p.rng.IntN(2*n+1) // a change can take several requests
	if p.killsEarly {
		p.lifetime = 1 + p.rng.IntN(3)
	}
}

// next draws the proxy and the fate of a request.
func (p *process) next() (proxy string, _ fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workload.Requests++
	proxy = pick(p.rng, p.workload.site.Proxies...)
	p.lifetime--
	switch {
	case !p.changing:
	case p.kills && p.lifetime < 0:
		return proxy, killed
	case p.oneIn > 0 && p.rng.IntN(p.oneIn) == 0:
		return proxy, pick(p.rng, requestLost, responseLost)
	}
	return proxy, delivered
}

// RoundTrip implements http.RoundTripper.
func (p *process) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	site := p.workload.site
	proxy, fate := p.next()
	req = req.Clone(req.Context())
	req.URL.Host = proxy // req.Host stays, as behind a load balancer
	switch fate {
	case delivered:
		return site.HTTP.Transport.RoundTrip(req)
	case killed:
		p.kill()
	case responseLost:
		if resp, err := site.HTTP.Transport.RoundTrip(req); err == nil {
			_, _ = io.Copy(io.Discard, resp.Body) // the command does not learn the result
			_ = resp.Body.Close()
		}
	}
	site.Count(string(fate))
	return nil, errors.New(string(fate))
}
