package clustercmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/health"
)

// This file has what a cluster needs to start on one disk, and to get redundancy later.

// startsOnOneDisk reports whether a new cluster gets one strongly consistent replica, given the number of its first machine's disks.
func (o initOptions) startsOnOneDisk(disks int, choseReplicas bool) bool {
	if choseReplicas {
		return o.replicas == 1 && o.machines <= 1 && disks == 1
	}
	return o.machines == 1 && disks < caspaxos.MinGroup
}

const noRedundancy = "only one copy of its data, which is lost with its disk; once there are three disks, run "

func (s *session) replicasCommand(f *pflag.FlagSet) action {
	policy := f.String("policy", "", "`name` of the storage policy (default: the default one)")
	return s.riskOptions(f).change("set-replicas", func(_ context.Context, v view, args []string) error {
		replicas, err := strconv.Atoi(args[0])
		if err != nil {
			return usagef("the number of replicas %q is not a whole number; use %d", args[0], caspaxos.MinGroup)
		} else if v.Format == 1 {
			return cluster.ErrFormat1
		}
		return v.SetReplicas(*policy, replicas)
	})
}

// addRedundancy warns of each policy that has one replica, or has yet to get more.
func (st *Status) addRedundancy(doc *cluster.Document) {
	sw, err := doc.Swift()
	if err != nil {
		return // the check of the data reports it
	}
	for _, r := range doc.Rings {
		kind, index := r.Server()
		if kind != health.Objects {
			continue
		}
		p, command := sw.Policies.ByIndex(index), cluster.RaiseCommand
		if p != sw.Policies.Default() {
			command += " --policy " + p.Name
		}
		if r.Replicas == 1 {
			st.Warnings = append(st.Warnings, fmt.Sprintf("the policy %s has "+noRedundancy+"%q", p.Name, command))
		} else if built, err := doc.Builders[r.Name].Ring(); err == nil && built.Replicas() < r.Replicas {
			st.Warnings = append(st.Warnings, fmt.Sprintf("the policy %s is still getting its replicas, and can lose data with one disk until then", p.Name))
		}
	}
}
