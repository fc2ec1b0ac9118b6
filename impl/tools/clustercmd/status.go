package clustercmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/storage/health"
	"apus/impl/tools/healthreport"
)

// Status is the output of "apus cluster status --json".
type Status struct {
	Version uint64 `json:"version"`
	// Healthy means that there are no Problems. Settled means that the reconciler has nothing left to do.
	Healthy  bool              `json:"healthy"`
	Settled  bool              `json:"settled"`
	Paused   bool              `json:"paused"`
	Released bool              `json:"released"`
	Waiting  string            `json:"waiting,omitempty"`
	Repair   string            `json:"self_repair,omitempty"`
	Progress *progress         `json:"progress,omitempty"`
	Upgrade  *upgrade          `json:"upgrade,omitempty"`
	Machines []machineStatus   `json:"machines"`
	Capacity []health.Capacity `json:"capacity"`
	Problems []string          `json:"problems"`
	Warnings []string          `json:"warnings"`
	// Increases lists the rings whose partition power is being raised.
	Increases []reconcile.Increase `json:"increases,omitempty"`
}

type machineStatus struct {
	Name    string        `json:"name"`
	Address string        `json:"address"`
	Region  int           `json:"region"`
	Zone    int           `json:"zone"`
	State   cluster.State `json:"state"`
	Up      bool          `json:"up"`
	// Role is "leader", "voter" or "".
	Role    string       `json:"role"`
	Release string       `json:"release"`
	Disks   []diskStatus `json:"disks"`
}

type diskStatus struct {
	Name   string        `json:"name"`
	State  cluster.State `json:"state"`
	Weight float64       `json:"weight"`
	reconcile.DiskReport
}

// progress describes a rebalance, in replicas of partitions.
type progress struct {
	Done  int `json:"done"`
	Total int `json:"total"`
	// Remaining is an estimate in seconds, or 0 while there is none.
	Remaining int64 `json:"remaining_seconds"`
}

// upgrade describes the next stage of the upgrade of a document of format 1.
type upgrade struct {
	Stage int `json:"stage"`
	// Awaits names the machines whose agents are down, lag, or cannot read the new format.
	Awaits []string `json:"awaits,omitempty"`
}

// drained is the state that status shows for a machine or disk that has handed off all its data.
const drained cluster.State = "drained"

const watchInterval = 3 * time.Second

func (s *session) statusCommand(f *pflag.FlagSet) action {
	asJSON := f.BoolP("json", "j", false, "print JSON; with --watch, one line for each update")
	verbose := f.BoolP("verbose", "v", false, "list every machine, disk and problem")
	watch := f.BoolP("watch", "w", false, "print the status again whenever it changes")
	wait := f.Duration("wait", 0, "wait for at most this long until the cluster is healthy and no change is in progress; exit with 1 if it is not")
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		last := ""
		for begun := host.StartStopwatch(); ; {
			st := s.gather(ctx, c)
			if ctx.Err() != nil {
				return map[bool]error{true: ctx.Err()}[*wait > 0]
			}
			ok := st.Healthy && st.Settled
			final := *wait > 0 && (ok || begun.Elapsed() >= *wait) || *wait <= 0 && !*watch
			if text := st.format(*asJSON, *watch, *verbose); text != last && (final || *watch) {
				if last = text; *watch && !*asJSON {
					s.printf("\n--- %s\n", s.host.Clock.Now().Format(time.TimeOnly))
				}
				s.printf("%s", text)
			}
			if final {
				return map[bool]error{true: errSilent}[*wait > 0 && !ok]
			}
			_ = host.Sleep(ctx, watchInterval) // the next turn notices the end of ctx
		}
	})
}

func (st *Status) format(asJSON, oneLine, verbose bool) string {
	if !asJSON {
		return st.text(verbose)
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	if !oneLine {
		e.SetIndent("", "  ")
	}
	_ = e.Encode(st) // its values are finite
	return b.String()
}

// gather asks the agents and the storage servers.
func (s *session) gather(ctx context.Context, c *agent.Client) *Status {
	st := &Status{Problems: []string{}, Warnings: []string{}, Capacity: []health.Capacity{}}
	doc := c.Installed
	r, err := c.Read(ctx, agent.Current)
	if err != nil {
		st.Problems = append(st.Problems, err.Error())
	} else if doc = r.Document; r.Freshness == agent.Stale && !doc.Released {
		st.Problems = append(st.Problems, staleWarning(r))
	}
	c.Installed = doc // it has the addresses for the next turn
	if err := c.CheckAddress(doc); err != nil {
		st.Problems = slices.Insert(st.Problems, 0, err.Error()) // it causes the others
	}
	statuses, failures := c.Statuses(ctx, doc)
	st.Version, st.Paused, st.Released = doc.Version, doc.Paused, doc.Released
	if st.Settled, err = reconcile.Idle(doc); err != nil {
		st.Problems = append(st.Problems, err.Error())
	}
	if len(failures) > 0 {
		if err := c.Explain(ctx, doc, statuses, failures); err != nil {
			st.Problems = append(st.Problems, err.Error())
		}
	}
	ifLost := adviseOnLosses(doc, statuses, s.host.Clock.Now())
	if st.addMachines(doc, statuses, failures, ifLost); !doc.Released {
		st.addRedundancy(doc)
		st.addRepair(doc, statuses, ifLost)
		st.addIncreases(doc, statuses)
	}
	if err := doc.CheckExpiry(s.host.Clock.Now()); err != nil && !doc.Released {
		st.Warnings = append(st.Warnings, err.Error())
	}
	if doc.Upgrading() && !doc.Released {
		st.Upgrade = &upgrade{doc.NextStage(), agent.AwaitedByUpgrade(doc, statuses)}
	} else if doc.LacksMetrics() {
		st.Warnings = append(st.Warnings, metricsAreOff+", and --disable ends this warning")
	}
	if self := c.Self(doc); self != nil && self.Fenced {
		st.Problems = append(st.Problems, "this machine is out, so the other servers refuse it until the cluster takes it back; run this command on another to check the data")
	} else if doc.Built() {
		age := time.Duration(0)
		for _, one := range statuses {
			age = max(age, one.RingsAge)
		}
		if data, err := s.dir.Health(ctx, s.host, doc, age, healthreport.QueryRing); err != nil {
			st.Problems = append(st.Problems, err.Error())
		} else {
			st.addData(doc, data, s.host.Clock.Now())
		}
	}
	if st.Healthy = len(st.Problems) == 0 && doc.Built(); st.Healthy && st.Settled {
		st.Repair = "" // the leader has not looked since the machine returned
	}
	return st
}

func (st *Status) addMachines(doc *cluster.Document, statuses map[string]agent.Status, failures map[string]error, ifLost map[string]string) {
	var leader agent.Status
	for _, n := range doc.Nodes {
		if s := statuses[n.Name]; s.Leader != 0 && s.Leader == n.ID {
			leader, st.Waiting, st.Repair = s, s.Waiting, s.Repair
		}
	}
	problem := func(format string, args ...any) { st.Problems = append(st.Problems, fmt.Sprintf(format, args...)) }
	for _, n := range doc.Nodes {
		s, up := statuses[n.Name]
		m := machineStatus{Name: n.Name, Address: n.IP, Region: n.Region, Zone: n.Zone, State: st.shown(n.State, n.Out), Up: up, Release: s.Release, Disks: []diskStatus{}}
		if slices.Contains(leader.Voters, n.ID) {
			m.Role = map[bool]string{true: "leader", false: "voter"}[n.ID == leader.ID]
		}
		switch {
		case n.State == cluster.Failed, n.Out && !up, doc.Released:
		case n.ID == 0:
			problem(`%s has not joined, or is locked out; run the command from "apus cluster token" on it%s`, n.IP, ifLost[n.Name])
		case !up:
			problem(`%s: its agent does not respond: %v; if the machine has a new address, run "apus cluster set-address" on it%s`,
				n.Name, rootCause(failures[n.Name]), ifLost[n.Name])
		case s.Reloading:
			st.Settled, st.Waiting = false, n.Name+": "+s.Problem
		case s.Problem != "":
			problem("%s: %s", n.Name, s.Problem)
		case s.Skew.Abs() > agent.MaxSkew:
			problem("%s: its clock differs by %v from this machine's; run NTP on every machine", n.Name, s.Skew.Round(time.Second))
		case s.Version < doc.Version:
			st.Settled = false
		}
		for _, d := range n.Disks {
			disk := diskStatus{d.Name, st.shown(d.State, d.Out), d.Weights[string(health.Objects)], s.Disks[d.Name]}
			if disk.Size = cmp.Or(disk.Size, d.Size); disk.Problem != "" && !d.Out {
				problem(`%s: %s; mount an empty disk there and run "apus cluster replace %s:%s"`, n.Name, disk.Problem, n.Name, d.Name)
			}
			m.Disks = append(m.Disks, disk)
		}
		st.Machines = append(st.Machines, m)
	}
	if leader.ID == 0 && !doc.Released {
		problem("the agents have no leader, so the cluster cannot be changed; the servers do not need one. " +
			`If most machines are lost, run "apus cluster recover"`)
	}
}

func (st *Status) shown(s cluster.State, isOut bool) cluster.State {
	switch {
	case isOut && s != cluster.Failed:
		return markedOut
	case s == cluster.Draining && st.Settled:
		return drained
	}
	return s
}

func (st *Status) addData(doc *cluster.Document, data *health.Cluster, now time.Time) {
	st.Capacity = data.Capacity()
	moving := 0
	for _, r := range data.Rings {
		if report := health.Evaluate(r, health.Cutoffs{Compared: reconcile.Cutoff(time.Time{}, now)}); !report.Healthy {
			p := report.Problems[0]
			st.Problems = append(st.Problems, fmt.Sprintf(`%s ring: %s/%s: %s; "apus health" has the details`, r.Name, p.Node, p.Device, p.Reason))
		}
		moving += reconcile.Moving(r)
	}
	for _, f := range data.Findings() {
		if text := strings.TrimPrefix(f.Ring+" ring: ", " ring: ") + f.Text; !f.Warning {
			st.Problems = append(st.Problems, text)
		} else if f.Kind != health.ProxyRingsDiffer { // an idle proxy reports nothing, but its agent does
			st.Warnings = append(st.Warnings, text)
		}
	}
	if p := doc.Progress; !p.Begun.IsZero() && p.Reassigned+p.Left > 0 {
		st.Progress = &progress{Done: max(p.Reassigned-moving, 0), Total: p.Reassigned + p.Left}
		if done := st.Progress.Done; done > 0 {
			st.Progress.Remaining = int64(now.Sub(p.Begun).Seconds() * float64(st.Progress.Total-done) / float64(done))
		}
	}
}
