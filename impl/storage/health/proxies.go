package health

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

// ProxyHeader holds a proxy's description of itself, which it adds to some of its requests. No ring lists
// the proxies, so they are known only to the storage servers that have received one. The value is a query
// string with "port", "risk", "events", "target" and, for the version of each ring, "ring.NAME".
const ProxyHeader = "X-Backend-Proxy-Status"

// Proxy describes a proxy at the time of one of its requests.
type Proxy struct {
	Addr  string           `json:"addr"`
	Age   float64          `json:"age"`   // of the request, in seconds
	Rings map[string]int64 `json:"rings"` // versions, by name
	// Risks describes the settings that weaken strong consistency.
	Risks []string `json:"risks,omitempty"`
	// Hash is the request's swift.BackendHash.
	Hash string `json:"hash,omitempty"`
	// Events is set by every proxy. Release 0.5 refuses new targets and IAM groups while a proxy lacks it.
	Events  bool     `json:"events,omitempty"`
	Targets []Target `json:"targets,omitempty"`
}

func (p Proxy) age() time.Duration { return time.Duration(p.Age * float64(time.Second)) }

// Header returns the value of ProxyHeader for a proxy that listens on a port.
func (p Proxy) Header(port int64) string {
	q := url.Values{"port": {strconv.FormatInt(port, 10)}, "risk": p.Risks, "target": encodeTargets(p.Targets)}
	if p.Events {
		q.Set("events", "1")
	}
	for name, version := range p.Rings {
		q.Set("ring."+name, strconv.FormatInt(version, 10))
	}
	return q.Encode()
}

const (
	proxyRetention = time.Hour
	maxProxies     = 4096
)

// Proxies remembers the last ProxyHeader of each proxy. It is safe for concurrent use.
type Proxies struct {
	mu     sync.Mutex
	byAddr map[string]notedProxy
}

type notedProxy struct {
	Proxy
	since host.Stopwatch
}

// Note records the ProxyHeader of a request from a remote address, if it has a valid one.
func (ps *Proxies) Note(remote string, h http.Header) {
	if h[ProxyHeader] == nil {
		return
	}
	q, err := url.ParseQuery(h.Get(ProxyHeader))
	port, portErr := strconv.ParseUint(q.Get("port"), 10, 16)
	if err != nil || portErr != nil {
		return
	}
	if ip, _, err := net.SplitHostPort(remote); err == nil {
		remote = ip
	}
	p := Proxy{Addr: net.JoinHostPort(remote, strconv.FormatUint(port, 10)), Rings: map[string]int64{}, Risks: q["risk"]}
	p.Hash, p.Events, p.Targets = h.Get(swift.BackendHash), q.Has("events"), decodeTargets(q["target"])
	for key := range q {
		name, isRing := strings.CutPrefix(key, "ring.")
		if version, err := strconv.ParseInt(q.Get(key), 10, 64); isRing && err == nil {
			p.Rings[name] = version
		}
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.byAddr == nil || len(ps.byAddr) >= maxProxies { // those that still run are soon known again
		ps.byAddr = map[string]notedProxy{}
	}
	ps.byAddr[p.Addr] = notedProxy{p, host.StartStopwatch()}
}

// Recent returns the proxies that were noted within the last hour, sorted by address.
func (ps *Proxies) Recent() (out []Proxy) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, addr := range slices.Sorted(maps.Keys(ps.byAddr)) {
		if p := ps.byAddr[addr]; p.since.Elapsed() < proxyRetention {
			p.Age = p.since.Elapsed().Seconds()
			out = append(out, p.Proxy)
		}
	}
	return out
}

// proxies returns the newest description of each proxy that any node has, sorted by address.
func (c *Cluster) proxies() (all []Proxy) {
	for _, r := range c.Rings {
		for _, addr := range slices.Sorted(maps.Keys(r.Nodes)) {
			all = append(all, r.Nodes[addr].Proxies...)
		}
	}
	slices.SortStableFunc(all, func(a, b Proxy) int { return cmp.Or(cmp.Compare(a.Addr, b.Addr), cmp.Compare(a.Age, b.Age)) })
	return slices.CompactFunc(all, func(a, b Proxy) bool { return a.Addr == b.Addr })
}

// hashFindings reports each proxy that storage servers refuse because of its hash prefix or suffix.
func (c *Cluster) hashFindings(proxies []Proxy) (out []Finding) {
	for _, p := range proxies {
		var refusing []string
		for _, r := range c.Rings {
			for addr, node := range r.Nodes {
				if p.Hash != "" && node.Hash != "" && node.Hash != p.Hash {
					refusing = append(refusing, addr)
				}
			}
		}
		if slices.Sort(refusing); len(refusing) > 0 {
			out = append(out, Finding{
				Kind: ProxyHashDiffers, Warning: p.age() > proxyTimeout, Nodes: slices.Compact(refusing),
				Text: fmt.Sprintf("storage servers refuse the proxy %s (seen %v ago), which has another swift_hash_path_prefix or swift_hash_path_suffix",
					p.Addr, p.age().Round(time.Second)),
				Remedy: "Copy the cluster's swift.conf to the machine that is wrong, and restart its daemons. Quotes are part of a value. " +
					"The proxy reports the change with its next request.",
			})
		}
	}
	return out
}
