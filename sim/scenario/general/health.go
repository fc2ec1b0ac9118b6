package general

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/tools/healthreport"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

var auditors = []daemon.Kind{daemon.AccountAuditor, daemon.ContainerAuditor, daemon.ObjectAuditor}

// inspectors returns the daemons whose records "apus health" adds up. They write nothing new.
func (r *run) inspectors() []daemon.Kind {
	return slices.Concat(auditors, r.objectRepairers(), []daemon.Kind{daemon.ContainerReplicator, daemon.AccountReplicator})
}

// healthTolerance exceeds the rounding of the times that "apus health" reports.
const healthTolerance = 2 * time.Second

// queryHealth lets the inspectors run and asks "apus health". If that reports a healthy cluster as
// of a time after the last write, the disks must agree.
func (r *run) queryHealth(ctx context.Context) (healthy bool, output string, err error) {
	time.Sleep(2 * healthTolerance)
	for _, kind := range r.inspectors() {
		r.checkedSweep(ctx, sweep{kind: kind})
	}
	code, output := r.cluster.RunTool(ctx, "proxy1", healthreport.Run, "--json")
	var reports []struct {
		AsOf int64 `json:"as_of"`
	}
	if err := json.Unmarshal([]byte(output), &reports); err != nil || len(reports) == 0 {
		return false, "", fmt.Errorf("apus health exited with %d and the invalid output %q", code, output)
	}
	if r.report.Checks++; code != 0 || time.Unix(reports[0].AsOf, 0).Before(r.changedAt.Add(healthTolerance)) {
		return code == 0, output, nil
	}
	_, problems, err := r.inspect(ctx)
	ofReplicas := func(v check.Violation) bool {
		return (v.Property == "healed objects" || v.Property == "healed databases") && v.Kind != "expired" && v.Kind != "unreaped"
	}
	if i := slices.IndexFunc(problems, ofReplicas); i >= 0 {
		r.violate("health/green", problems[i].Path, "apus health reports a healthy cluster, but %s: %s", problems[i].Path, problems[i].Text)
	}
	return true, output, err
}

// probeHealth queries the health of a cluster that may be damaged, in the runs that watch it.
func (r *run) probeHealth(ctx context.Context) (err error) {
	if r.watchesHealth {
		_, _, err = r.queryHealth(ctx)
	}
	return err
}

// awaitHealth checks that a cluster that has converged is soon reported as healthy.
func (r *run) awaitHealth(ctx context.Context) error {
	const maxQueries = 4
	for n := 1; r.watchesHealth; n++ {
		healthy, output, err := r.queryHealth(ctx)
		if healthy || err != nil {
			return err
		}
		if r.skipped >= harness.HealReclaimAge && r.outages.hasHad("database-rot") && strings.Contains(output, `"lost"`) {
			r.world.Mark("not checked further: a corrupt database may be the last copy of a deleted container")
			break
		}
		if n == maxQueries {
			r.violate("health/red", "", "the cluster has converged, but after %d more passes apus health reports %s", n, output)
			break
		}
	}
	return nil
}
