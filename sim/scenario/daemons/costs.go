package daemons

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Timing of Costs.
const (
	costsPassInterval = time.Minute     // between passes of each daemon
	costsDrainTime    = 5 * time.Second // after each phase, for asynchronous work to finish and connections to close
)

// Costs runs one kind of work after another and compares the cost of each with [costsTable]:
// connections, requests, bytes, disk operations and log lines. It finds bugs that leave the
// responses correct but make them more expensive. Only the scheduling is random.
func Costs(ctx context.Context, w *engine.World) (*engine.Report, error) {
	bounds, err := parseCosts(costsTable)
	if err != nil {
		return nil, err
	}
	s := &costsRun{world: w, bounds: bounds, report: &engine.Report{Faults: map[string]int{}, Artifacts: map[string][]byte{}}}
	return harness.RunCluster(ctx, w, s.clusterConfig(), s.report, func(c *cluster.Cluster) (err error) {
		s.c = c
		if err := c.StopRepair(); err != nil {
			return err
		}
		if s.client, err = harness.Dial(ctx, c, 0); err != nil {
			return err
		}
		s.client.HTTP.Transport.(*http.Transport).DisableKeepAlives = false
		defer s.client.HTTP.CloseIdleConnections()
		err = s.run(ctx)
		s.report.Artifacts["costs.txt"] = []byte(formatCosts(s.measured))
		return err
	})
}

// costsRun is the state of Costs.
type costsRun struct {
	world      *engine.World
	c          *cluster.Cluster
	client     *harness.Client
	report     *engine.Report
	bounds     []phaseCosts[bound]
	measured   []phaseCosts[int64]
	faultyNode string                      // has its own rows in the table; may be empty
	undo       func(context.Context) error // ends the fault on faultyNode
	mu         struct {
		sync.Mutex
		requests, lines map[string]int64 // by machine and kind of daemon
		warnings        []string
	}
}

// clusterConfig describes a cluster with production options, except for the intervals of its daemons.
func (s *costsRun) clusterConfig() cluster.Config {
	s.mu.requests, s.mu.lines = map[string]int64{}, map[string]int64{}
	return cluster.Config{
		Clients: 1, PartPower: 3, UpdaterInterval: costsPassInterval, Disk: disk.Config{Latency: harness.SSDLatency},
		Repair: cluster.Repair{
			Interval: costsPassInterval, Options: map[daemon.Kind][]string{
				daemon.ContainerSync: {harness.SyncHostsOption},
				daemon.ObjectExpirer: {
					fmt.Sprint("s3_parts_interval = ", costsPassInterval.Seconds()),
					"s3_parts_sweep_interval = 1e9", // the daily sweep starts at a random time, so it would add to an arbitrary phase
				},
			},
		},
		Tune: func(l *layout.Cluster) {
			l.Cache = true
			l.Container = append(l.Container, harness.SyncHostsOption)
			l.Default = append(l.Default, "shunt_inbound_x_timestamp = no") // container-sync without realms needs it
		},
		Events: func(machine string) *event.Sink {
			return &event.Sink{Request: func(e event.Request) {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.mu.requests[machine+"/"+e.Server]++
			}}
		},
		Logged: s.logged,
	}
}

func (s *costsRun) logged(machine string, kind daemon.Kind, level slog.Level, message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.lines[machine+"/"+string(kind)]++
	// All daemons get the same options, and some warn about the ones that they do not use.
	unused := strings.HasSuffix(message, "is not known to this daemon") || strings.Contains(message, "reclaim_age is ignored here")
	if level >= slog.LevelWarn && !unused {
		s.mu.warnings = append(s.mu.warnings, fmt.Sprintf("%s on %s: %s", kind, machine, message))
	}
}

// begin resets the counts of requests and log lines, and returns the other costs so far.
func (s *costsRun) begin() map[string]costRow[int64] {
	s.mu.Lock()
	s.mu.requests, s.mu.lines, s.mu.warnings = map[string]int64{}, map[string]int64{}, nil
	s.mu.Unlock()
	return s.spent()
}

// run runs all phases.
func (s *costsRun) run(ctx context.Context) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	for _, p := range s.phases() {
		if !s.world.Part("everything from " + p.name + " on") {
			return nil
		}
		if p.before != nil {
			if err := p.before(ctx); err != nil {
				return fmt.Errorf("before %s: %w", p.name, err)
			}
		}
		s.world.Note(cluster.NoteStep, "costs: "+p.name)
		time.Sleep(costsDrainTime)
		s.awaitIdle()
		begun := s.begin()
		if err := p.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		time.Sleep(costsDrainTime)
		s.checkPhase(p, begun, s.spent())
	}
	return nil
}

// awaitIdle waits until no daemon is in the middle of a pass, so that each phase contains only
// complete passes.
func (s *costsRun) awaitIdle() {
	for last := s.spent(); ; {
		time.Sleep(time.Second / 4)
		now := s.spent()
		if maps.Equal(last, now) {
			return
		}
		last = now
	}
}

// spent returns the costs so far, by kind of daemon.
func (s *costsRun) spent() map[string]costRow[int64] {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]costRow[int64]{}
	for _, d := range s.c.Spent() {
		kind := string(d.Kind)
		if kind == "" {
			kind = "client"
		}
		if d.Machine == s.faultyNode {
			kind += "*"
		}
		f, name := all[kind], d.Machine+"/"+string(d.Kind)
		one := costRow[int64]{
			costDials: d.Net.Dials, costSent: d.Net.Sent,
			costOpens: d.Disk.Calls(disk.OpOpen | disk.OpCreate), costReads: d.Disk.Calls(disk.OpRead),
			costWrites:  d.Disk.Calls(disk.OpWrite | disk.OpTruncate | disk.OpPreallocate | disk.OpSetXattr),
			costNames:   d.Disk.Calls(disk.OpMkdir | disk.OpRemove | disk.OpRename | disk.OpLink),
			costSyncs:   d.Disk.Calls(disk.OpSync | disk.OpSyncDir | disk.OpSyncAll),
			costLookups: d.Disk.Calls(disk.OpReadDir | disk.OpStat | disk.OpStatFS | disk.OpGetXattr),
			costLoaded:  d.Disk.Read, costStored: d.Disk.Written, costRequests: s.mu.requests[name], costLines: s.mu.lines[name],
		}
		for i, n := range one {
			f[i] += n
		}
		all[kind] = f
	}
	return all
}

// checkPhase compares the costs of a phase with its budget.
func (s *costsRun) checkPhase(p phase, begun, ended map[string]costRow[int64]) {
	got := phaseCosts[int64]{name: p.name, doc: p.doc, byDaemon: map[string]costRow[int64]{}}
	for kind, f := range ended {
		for i, n := range begun[kind] {
			f[i] -= n
		}
		if f != (costRow[int64]{}) {
			got.byDaemon[kind] = f
		}
	}
	s.measured = append(s.measured, got)
	s.mu.Lock()
	warnings := s.mu.warnings
	s.mu.Unlock()
	if len(warnings) > 0 && !p.faulty {
		s.violate(p, "%d warnings were logged although no fault was injected, such as %q", len(warnings), warnings[0])
	}
	s.report.Checks++
	for _, text := range compareCosts(s.bounds, got) {
		s.violate(p, "%s", text)
	}
}

func (s *costsRun) violate(p phase, format string, args ...any) {
	s.report.Violations = append(s.report.Violations, engine.Violation{
		Check: "costs/" + p.name, Message: p.doc + ": " + fmt.Sprintf(format, args...),
	})
}
