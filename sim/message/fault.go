package message

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/daemon"
	"apus/impl/web"
)

// Fault selects sub-requests of a client's request, and says what happens to them.
type Fault struct {
	Effect Effect
	// Index selects a sub-request, counted from 0. The requests to the replicas of one item count as one.
	Index int
	// Replicas is the number of storage servers at which it is hit. If it is 0, the fault acts between filters.
	Replicas int
	Extent   Extent

	// Writes counts only the sub-requests that are neither GET nor HEAD.
	Writes bool
	// Lookups counts only the lookups of accounts and containers. It needs a fault that acts between filters.
	Lookups bool
	// Server, if set, counts only the sub-requests to that kind of storage server.
	Server daemon.Kind
	// Method, if set, counts only the sub-requests with that method.
	Method string
	// Account, if set, counts only the sub-requests to storage servers for that account.
	Account string
	// Spared, if set, is a machine that the fault does not hit.
	Spared string
}

// Numbers of replicas that include the handoffs.
const (
	All       = 99
	AllButOne = 98
)

// Extent is how long a fault lasts.
type Extent string

// The extents.
const (
	Once    Extent = ""
	Repeats Extent = ", as do its repetitions"
	Rest    Extent = ", as do all later ones there"
)

// Miss returns the fault by which some replicas miss all writes of a request, on one kind of server or on all.
func Miss(replicas int, server daemon.Kind) Fault {
	return Fault{Effect: Fail, Replicas: replicas, Extent: Rest, Writes: true, Server: server}
}

func (f Fault) String() string {
	where := map[int]string{0: "between filters", 1: "on one replica", All: "on all replicas", AllButOne: "on all replicas but one"}[f.Replicas]
	if where = cmp.Or(where, fmt.Sprintf("on %d replicas", f.Replicas)); f.Spared != "" {
		where += " other than " + f.Spared
	}
	if f.Account != "" {
		where = "for " + f.Account + " " + where
	}
	what := "sub-request"
	if f.Writes {
		what = "writing sub-request"
	}
	if f.Lookups {
		what = "lookup"
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s %d %s %s%s", f.Server, cmp.Or(f.Method, what), f.Index, where, f.Effect, f.Extent))
}

const multiphaseCommit = "X-Backend-Obj-Multiphase-Commit"

func writes(req *web.Request) bool {
	return req.Method != http.MethodGet && req.Method != http.MethodHead && req.Method != http.MethodOptions
}

// counts reports whether a sub-request counts towards the index.
func (f Fault) counts(req *web.Request) bool {
	switch {
	case f.Lookups:
		return info.IsLookup(req)
	case f.Method != "" && req.Method != f.Method:
		return false
	case f.Account != "" && !strings.Contains(req.Path, "/"+f.Account+"/"):
		return false
	case f.Effect == Truncate || f.Effect == Abandon: // no other response has a body
		return req.Method == http.MethodGet
	case f.Effect == FailLate:
		return req.Method == http.MethodPut
	case f.Effect == NoCommit:
		return req.Header.Get(multiphaseCommit) != ""
	}
	return !f.Writes || writes(req)
}

// counter finds the sub-requests that a fault selects.
type counter struct {
	Fault
	target   string         // the first sub-request that the fault has hit
	machines []string       // those at which it has hit one
	seen     []*web.Request // between filters
	fanOuts  []string       // in order of their first arrival
	arrivals map[string]int // by fan-out, and by machine and request
}

// selects reports whether the fault applies to the sub-request with an index.
func (c *counter) selects(index int, target string) bool {
	lasts := c.Extent == Rest || c.Extent == Repeats && target == c.target
	if index != c.Index && (index < c.Index || !lasts) {
		return false
	}
	c.target = cmp.Or(c.target, target)
	return true
}

// betweenFilters counts a sub-request unless it has passed an outer filter already, and reports whether it is hit.
func (c *counter) betweenFilters(req *web.Request) bool {
	if c.Replicas > 0 || slices.Contains(c.seen, req) || !c.counts(req) {
		return false
	}
	c.seen = append(c.seen, req)
	return c.selects(len(c.seen)-1, req.Method+" "+req.Path)
}

// atServer counts a sub-request, and reports whether it is hit. The n-th time that each machine gets a request is one fan-out.
func (c *counter) atServer(s server, req *web.Request) bool {
	concerned := c.Replicas > 0 && c.Spared != s.machine && cmp.Or(c.Server, s.kind) == s.kind
	if !concerned || !c.counts(req) {
		return false
	}
	target := s.describe(req)
	c.arrivals[s.machine+target]++
	fanOut := fmt.Sprint(c.arrivals[s.machine+target], target)
	if c.arrivals[fanOut]++; c.arrivals[fanOut] == 1 {
		c.fanOuts = append(c.fanOuts, fanOut)
	}
	index := slices.Index(c.fanOuts, fanOut)
	if c.Extent == Rest && slices.Contains(c.machines, s.machine) {
		return true
	}
	if !c.selectsReplica(s, req, c.arrivals[fanOut]) || !c.selects(index, target) {
		return false
	}
	c.machines = append(c.machines, s.machine)
	return true
}

// selectsReplica reports whether the fault applies to the n-th server that a fan-out reaches.
func (c *counter) selectsReplica(s server, req *web.Request, n int) bool {
	missesWrite := c.Extent == Rest && c.Writes || c.Effect == FailLate
	switch {
	case c.Replicas == AllButOne:
		return n > 1
	case c.Extent == Rest && len(c.machines) >= c.Replicas:
		return false
	case c.Replicas == 1 && missesWrite && s.IsReadFirst != nil:
		return s.IsReadFirst(s.machine, s.kind, req)
	}
	return n <= c.Replicas
}
