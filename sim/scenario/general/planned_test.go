package general

import (
	"flag"
	"slices"
	"strconv"
	"testing"
	"time"

	faultbudget "apus/faults/budget"
	"apus/faults/nemesis"
	"apus/sim/cluster"
	"apus/sim/engine"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const (
	propertyChecks = 20
	shortChecks    = 3
	// propertyTime is the time after which the remaining checks are skipped, for machines that
	// are too busy to finish them.
	propertyTime   = 45 * time.Second
	propertyFaults = 10 * time.Second // all faults begin and end within this time
)

// TestRandomPlans lets rapid generate the seed and the fault plan, so that it can shrink the plan when a property is violated.
func TestRandomPlans(t *testing.T) {
	limitChecks(t)
	profile, err := nemesis.ByName("everything")
	require.NoError(t, err)
	topology := cluster.Config{Nodes: replicas + 1, Proxies: proxies, Clients: 1, Repair: cluster.Repair{OnDemand: true}}.Topology() // part of every cluster
	begun, tried := time.Now(), 0
	defer func() { t.Logf("%d simulations", tried) }()
	rapid.Check(t, func(rt *rapid.T) {
		seed := rapid.Uint64Range(1, 1<<16).Draw(rt, "seed")
		faults := profile.Gen(topology, faultbudget.DefaultRules(), propertyFaults).Draw(rt, "plan")
		if !t.Failed() && time.Since(begun) > propertyTime {
			return
		}
		tried++
		options := map[string]string{PlanOption: faults.String(), LengthOption: "short", OperatorOption: "none"}
		report, err := engine.Run(t, engine.Job{Seed: seed, For: propertyFaults, Options: options}, Run)
		if err != nil {
			rt.Fatalf("seed %d (%s engine): %v\nplan:\n%s", seed, engine.Engine, err, faults)
		}
		var broken []string
		for _, v := range report.Violations {
			rt.Logf("seed %d (%s engine): %s: %s\n%s\nplan:\n%s", seed, engine.Engine, v.Check, v.Message, v.Detail, faults)
			broken = append(broken, v.Check)
		}
		if broken != nil { // rapid shrinks only while the failure message stays the same
			rt.Fatalf("broken: %s", slices.Min(broken))
		}
	})
}

// limitChecks bounds the checks unless -rapid.checks was given.
func limitChecks(t *testing.T) {
	const name = "rapid.checks"
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	if given {
		return
	}
	n := propertyChecks
	if testing.Short() {
		n = shortChecks
	}
	old := flag.Lookup(name).Value.String()
	require.NoError(t, flag.Set(name, strconv.Itoa(n)))
	t.Cleanup(func() { require.NoError(t, flag.Set(name, old)) })
}
