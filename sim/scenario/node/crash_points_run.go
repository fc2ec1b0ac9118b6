package node

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// scriptRun is one run of the script.
type scriptRun struct {
	start   time.Time
	clients map[subject]*serverClient

	mu  sync.Mutex
	ops []scriptOp
}

type scriptOp struct {
	subject subject
	op      *model.NodeOp
	update  updateMode
	busy    bool // in progress
}

// nodePort returns the port of the server for a subject.
func nodePort(s subject) string {
	switch s {
	case ofObjects:
		return ":6200"
	case ofAccounts:
		return ":6202"
	}
	return ":6201"
}

func newScriptRun(c *cluster.Cluster, start time.Time) *scriptRun {
	p := &scriptRun{start: start, clients: map[subject]*serverClient{}}
	node := c.Nodes()[0]
	for _, s := range []subject{ofObjects, ofRows, ofContainers, ofAccounts} {
		p.clients[s] = &serverClient{
			subject: s, net: c.Client(0), addr: node.IP + nodePort(s), device: node.Devices[0], start: start,
			partition: func(path swift.Path) uint32 { return c.Ring("object").Partition(c.Hasher().Hash(path)) },
			header: func(h http.Header, o *model.NodeOp) {
				update := p.updateMode(o)
				if s != ofObjects || update == noUpdate {
					return
				}
				updateHeaders(c, h, o)
				if update == updateUnreachable {
					h.Set("X-Container-Host", harness.UnreachableAddr)
					if o.DeleteAt != 0 {
						h.Set("X-Delete-At-Host", harness.UnreachableAddr)
					}
				}
			},
		}
	}
	return p
}

// perform sends the steps in order, concurrent ones together. A pause before each step gives
// every sequential request its own instant.
func (p *scriptRun) perform(ctx context.Context, steps []scriptStep) {
	for len(steps) > 0 {
		n := 1
		for n < len(steps) && steps[n].concurrent {
			n++
		}
		if steps[0].afterCheckpoint {
			time.Sleep(checkpointDelay)
		}
		var wg sync.WaitGroup
		for _, s := range steps[:n] {
			wg.Go(func() { p.send(ctx, s) })
		}
		wg.Wait()
		steps = steps[n:]
	}
}

func (p *scriptRun) send(ctx context.Context, s scriptStep) {
	const tries = 3
	for range tries {
		time.Sleep(time.Millisecond)
		o := s.op
		n := p.begin(s, &o)
		p.clients[s.subject].send(ctx, &o)
		p.end(n)
		if !s.required || o.Status/100 == 2 {
			break
		}
	}
}

// begin records a request and returns its number.
func (p *scriptRun) begin(s scriptStep, o *model.NodeOp) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	o.ID = len(p.ops)
	p.ops = append(p.ops, scriptOp{s.subject, o, s.update, true})
	return o.ID
}

func (p *scriptRun) end(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ops[n].busy = false
}

// updateMode returns the container update mode of a request in progress.
func (p *scriptRun) updateMode(o *model.NodeOp) updateMode {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ops[o.ID].update
}

// markDiskFailure records that the disk fails during the requests in progress.
func (p *scriptRun) markDiskFailure() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.ops {
		if o.busy {
			o.op.Hindered = true
		}
	}
}

// requests returns the requests sent so far, including those in progress.
func (p *scriptRun) requests() []scriptOp {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.ops)
}

// crashedAt returns the history of requests as a crash at the given time leaves it: those in
// progress have no response.
func (p *scriptRun) crashedAt(requests []scriptOp, at time.Duration) *scriptRun {
	q := &scriptRun{start: p.start, clients: p.clients, ops: requests}
	for i := range q.ops {
		if o := q.ops[i].op; q.ops[i].busy {
			q.ops[i].busy, q.ops[i].op = false, &model.NodeOp{
				ID: o.ID, Kind: o.Kind, Name: o.Name, Timestamp: o.Timestamp, Value: o.Value, Type: o.Type,
				DeleteAt: o.DeleteAt, IfNone: o.IfNone, Start: o.Start, End: at, Err: "the power was cut",
			}
		}
	}
	return q
}

// checkHistory checks the operations on each subject against its model.
func (p *scriptRun) checkHistory(crashes []model.Crash) (found []check.Violation, checks, undecided int) {
	for _, s := range []subject{ofObjects, ofRows, ofContainers, ofAccounts} {
		h := &model.NodeHistory{Crashes: crashes}
		for _, o := range p.ops {
			if o.subject == s {
				h.Ops = append(h.Ops, o.op)
			}
		}
		var v check.Verdict
		switch s {
		case ofObjects:
			v = check.ObjectNode(h, check.DefaultLimits())
		case ofRows:
			v = check.ContainerNode(h, false, check.DefaultLimits())
		default:
			v = check.DatabaseNode(h, check.DefaultLimits())
		}
		found = append(found, v.Violations...)
		checks, undecided = checks+v.Checked, undecided+v.Undecided
	}
	return found, checks, undecided
}

// checkMetadata checks that the container's metadata comes from the newest acknowledged POST,
// or from a later one with an unknown outcome.
func (p *scriptRun) checkMetadata() string {
	may := map[model.ValueID]bool{0: true}
	for _, o := range p.ops {
		switch {
		case o.op.Kind == model.DBPost && o.op.Status/100 == 2:
			may = map[model.ValueID]bool{o.op.Value: true}
		case o.op.Kind == model.DBPost:
			may[o.op.Value] = true
		case o.op.Kind == model.DBHead && o.op.Name == nodeContainer && o.op.Status/100 == 2 && !may[o.op.SeenPost]:
			return "the metadata is not from the last acknowledged POST or a later one: " + o.op.String()
		}
	}
	return ""
}

// checkListing compares the last listing with the objects whose last write with a container
// update was acknowledged.
func (p *scriptRun) checkListing() string {
	last := map[model.Name]*model.NodeOp{}
	var names []model.Name
	listed := map[model.Name]bool{}
	for _, o := range p.ops {
		switch {
		case o.update != noUpdate:
			if last[o.op.Name] == nil {
				names = append(names, o.op.Name)
			}
			last[o.op.Name] = o.op
		case o.op.Kind == model.RowList && o.op.Status/100 == 2:
			clear(listed)
			for _, r := range o.op.Rows {
				listed[r.Name] = true
			}
		}
	}
	for _, n := range names {
		if o := last[n]; o.Status/100 == 2 && listed[n] != (o.Kind != model.NodeDelete) {
			return fmt.Sprintf("the listing is wrong (object listed: %v) after %s", listed[n], o)
		}
	}
	return ""
}

// checkReads describes the first read from index from on that returned neither 2xx nor 404.
func (p *scriptRun) checkReads(from int) string {
	for _, o := range p.ops[from:] {
		if o.op.Kind.Reads() && o.op.Status/100 != 2 && o.op.Status != http.StatusNotFound {
			return "read failed: " + o.op.String()
		}
	}
	return ""
}
