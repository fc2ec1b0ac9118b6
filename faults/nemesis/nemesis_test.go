package nemesis

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/plan"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

func topology() budget.Topology {
	procs := []string{"account", "container", "object", "container-updater", "object-updater"}
	t := budget.Topology{
		{Name: "proxy1", Processes: []string{"proxy"}}, {Name: "proxy2", Processes: []string{"proxy"}},
		{Name: "client1", Client: true}, {Name: "keystone", Service: true},
	}
	for i, name := range []string{"node1", "node2", "node3", "node4"} {
		t = append(t, budget.Node{Name: name, Zone: i + 1, Devices: []string{"d1", "d2"}, Processes: procs})
	}
	return t
}

func TestProfiles(t *testing.T) {
	const length = 5 * time.Minute
	kinds := map[string]int{}
	for _, p := range Profiles() {
		t.Run(p.Name, func(t *testing.T) {
			total := 0
			for seed := range uint64(40) {
				got := p.Draw(rand.New(rand.NewPCG(seed, 1)), topology(), budget.DefaultRules(), length)
				again := p.Draw(rand.New(rand.NewPCG(seed, 1)), topology(), budget.DefaultRules(), length)
				if d := cmp.Diff(got, again); d != "" {
					t.Fatalf("two plans from one seed differ: %s", d)
				}
				if err := got.Validate(catalog.Vocabulary{}); err != nil {
					t.Fatal(err)
				}
				if over := budget.Check(got, topology(), budget.DefaultRules()); over != nil {
					t.Fatalf("over budget: %v", over)
				}
				if got.End() > length {
					t.Fatalf("ends at %v", got.End())
				}
				back, err := plan.Parse(got.String())
				if err != nil || !cmp.Equal(got, back) {
					t.Fatalf("does not read back: %v\n%s", err, got)
				}
				for _, e := range got {
					kinds[e.Kind]++
				}
				total += len(got)
			}
			if (total == 0) != (p.Name == "calm") {
				t.Errorf("%d events", total)
			}
		})
	}
	everything, err := ByName("everything")
	if err != nil {
		t.Fatal(err)
	}
	for kind := range everything.Weights {
		if kinds[kind] == 0 {
			t.Errorf("%s is never generated", kind)
		}
	}
	if _, err := ByName("chaos"); err == nil {
		t.Error("an unknown profile is found")
	}
}

func TestGen(t *testing.T) {
	p, err := ByName("everything")
	if err != nil {
		t.Fatal(err)
	}
	gen := p.Gen(topology(), budget.DefaultRules(), time.Minute)
	rapid.Check(t, func(rt *rapid.T) {
		got := gen.Draw(rt, "plan")
		if err := got.Validate(catalog.Vocabulary{}); err != nil {
			rt.Fatal(err)
		}
		if over := budget.Check(got, topology(), budget.DefaultRules()); over != nil {
			rt.Fatal(over)
		}
	})
}

// Variations stay within the budget and the length, even if the plan was made for a larger
// cluster, and differ from it in a few faults.
func TestVary(t *testing.T) {
	const length = time.Minute
	rules := budget.DefaultRules()
	everything, err := ByName("everything")
	if err != nil {
		t.Fatal(err)
	}
	smaller := topology()[1:]
	smaller[len(smaller)-1].Devices = []string{"d1"}
	var same, kept, total int
	for seed := range uint64(200) {
		rng := func() *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }
		from := everything.Draw(rng(), topology(), rules, length)
		before := from.String()
		got := Vary(rng(), from, smaller, rules, length)
		if from.String() != before {
			t.Fatal("the plan itself has changed")
		}
		if d := cmp.Diff(got, Vary(rng(), from, smaller, rules, length)); d != "" {
			t.Fatalf("two variations of one seed differ: %s", d)
		}
		if over := budget.Check(got, smaller, rules); over != nil {
			t.Fatalf("over budget: %v", over)
		}
		if got.End() > length {
			t.Fatalf("ends at %v:\n%s", got.End(), got)
		}
		got = Vary(rng(), from, topology(), rules, length)
		if got.String() == before {
			same++
		}
		total += len(from)
		for _, e := range from {
			if slices.ContainsFunc(got, e.Equal) {
				kept++
			}
		}
	}
	if same > 20 {
		t.Errorf("%d of 200 variations change nothing", same)
	}
	if kept < total/2 {
		t.Errorf("%d of %d events are kept", kept, total)
	}
	if len(Vary(rand.New(rand.NewPCG(1, 1)), nil, topology(), rules, length)) == 0 {
		t.Error("varying an empty plan adds no events")
	}
}

// A rolling restart reaches every machine with daemons, and is within the budget.
func TestRolling(t *testing.T) {
	rules := budget.DefaultRules()
	for seed := range uint64(20) {
		got := Rolling(rand.New(rand.NewPCG(seed, 1)), topology(), rules, time.Minute)
		if over := budget.Check(got, topology(), rules); over != nil {
			t.Fatalf("over budget: %v", over)
		}
		restarted := map[string]bool{}
		for _, e := range got {
			restarted[e.Target] = e.Kind == "restart"
		}
		for _, n := range topology() {
			if restarted[n.Name] == (n.Client || n.Service) {
				t.Errorf("%s: restarted %t", n.Name, restarted[n.Name])
			}
		}
	}
	lone := topology()[1:]
	for _, e := range Rolling(rand.New(rand.NewPCG(1, 1)), lone, rules, 0) {
		if e.Target == "proxy2" {
			t.Error("the only proxy is restarted")
		}
	}
}
