package general

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"apus/impl/event"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	simnet "apus/sim/net"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
	"apus/sim/scenario/managed"
)

// DeploymentOption selects what small cases run on.
const DeploymentOption = "deployment"

// The deployments.
const (
	manual         = "manual"      // a cluster with drawn options, whose daemons run when the scenario says so
	singleNode     = "single-node" // the default of the container image, whose daemons run at their own intervals
	managedCluster = "managed"     // what "apus cluster init" creates; see managed.go
)

// readDeployment decides on the deployment of small cases. Most options imply a manual one.
func (r *run) readDeployment() error {
	options := r.world.Options
	drawn := stratified(r.world, "deployment", managedCluster, singleNode, manual)
	forClusters := slices.DeleteFunc(slices.Sorted(maps.Keys(options)), func(name string) bool {
		neutral := []string{DeploymentOption, ChangeOption, LengthOption, CaseOption, EventsOption, ReplicationOption, VaryOption, engine.PartsOption}
		if options[DeploymentOption] == managedCluster {
			neutral = append(neutral, FeaturesOption)
		}
		return slices.Contains(neutral, name) || name == CasesOption && (options[name] == toolCases || r.onlyIAM())
	})
	switch {
	case options[ChangeOption] != "", r.onlyIAM():
		r.deployment = managedCluster
	case len(forClusters) > 0:
	case options[CaseOption]+options[CasesOption] != "" && drawn == managedCluster:
	default:
		r.deployment = drawn
	}
	err := errors.Join(r.choice(DeploymentOption, &r.deployment, manual, singleNode, managedCluster), r.choice(ChangeOption, new(string), managed.Changes()...))
	if r.deployment == managedCluster { // its cases depend on the operator's pace
		forClusters = append(forClusters, slices.DeleteFunc([]string{CaseOption, CasesOption}, func(name string) bool {
			return options[name] == "" || name == CasesOption && r.onlyIAM()
		})...)
	} else if r.onlyIAM() {
		forClusters = []string{CasesOption}
	} else if options[ChangeOption] != "" {
		forClusters = []string{ChangeOption}
	} else if r.deployment == manual {
		return err
	}
	if len(forClusters) > 0 {
		return fmt.Errorf("the option %s is %s, which rules out %s=%s; remove one", DeploymentOption, r.deployment, forClusters[0], options[forClusters[0]])
	}
	return err
}

// singleNodeConfig returns the single node of the container image. Only its disk is drawn.
func (r *run) singleNodeConfig() cluster.Config {
	r.model = reference.Config{MinPartSize: minPartSize, ImmutableParts: true, DefaultChecksum: reference.CRC64NVME}
	rng := r.world.Stream("cluster")
	total, _ := r.capacity()
	return cluster.Config{
		Nodes: 1, Replicas: 1, Clients: 1, Net: simnet.Config{Buffer: netBuffer}, Group: r.scheduler.Install, Repair: cluster.Repair{FromLayout: true},
		Disk: disk.Config{Size: total.Bytes, Inodes: total.Inodes, Latency: pick(rng, disk.Latency{}, harness.SSDLatency), XattrLimit: pick(rng, 0, 4000)}, // XFS or ext4
		Events: func(machine string) *event.Sink {
			return &event.Sink{Quarantine: func(e event.Quarantine) { r.checkQuarantine(machine, e) }}
		},
		Tune: func(l *layout.Cluster) {
			layout.AllInOne{Nodes: 1, Strong: true}.Configure(l)
			l.IAMSecret, l.Default, l.Nodes[0].Mounts = l.FernetKey, []string{"log_level = WARNING"}, false
			l.Filters["s3api"] = append(l.Filters["s3api"], clientOptions()...)
			addUsers(l)
			r.policies = l.Policies[:1]
		},
	}
}
