package general

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"apus/sim/engine"
	"apus/sim/scenario/backend"
	"apus/sim/scenario/harness"
)

// Options that override what the seed chooses.
const (
	FeaturesOption    = "features" // comma-separated names, for every bucket
	ModeOption        = "mode"
	OperatorOption    = "operator" // the operator's task, or comma-separated tasks of which the seed draws one
	ShardingOption    = "sharding" // whether that task is sharding
	ConsistencyOption = "consistency"
	OutagesOption     = "outages" // how the storage nodes fail
	PolicyOption      = "policy"  // "coded" puts every bucket in the erasure-coded policy
	CodeOption        = "code"    // the erasure code
	HealthOption      = "health"  // whether the operator queries "apus health"
	FuzzOption        = "fuzz"    // whether users send arbitrary requests at the end
	S3ACLOption       = "s3_acl"  // whether S3 grants control access
	LengthOption      = "length"  // "short" reduces a run to its last phase, and "small" makes it a series of small cases
	CasesOption       = "cases"   // the kind of all small cases
	CaseOption        = "case"    // the number of the only small case to run
	// VaryOption is a list of numbers, each of which redraws one script or the faults of one phase.
	VaryOption = "vary"
)

// choosesBackend reports whether a run has the mode backend. That is left to the seed if no option implies a mode.
func choosesBackend(w *engine.World) (bool, error) {
	var forBackend, forClients []string
	for _, name := range slices.Sorted(maps.Keys(w.Options)) {
		switch {
		case name == backend.SubjectOption, name == backend.RingsOption, name == backend.FaultsOption, name == ModeOption && w.Options[name] == backendMode:
			forBackend = append(forBackend, name+"="+w.Options[name])
		case name != VaryOption && name != engine.PartsOption:
			forClients = append(forClients, name+"="+w.Options[name])
		}
	}
	if forBackend == nil && forClients == nil {
		return drawsBackend(w), nil
	}
	if forBackend != nil && forClients != nil {
		return false, engine.Usage(fmt.Errorf("the options %s and %s rule each other out, because only the first suits the mode %s", forBackend[0], forClients[0], backendMode))
	}
	return forBackend != nil, nil
}

// drawsBackend gives two seeds in three to the mode backend, whose runs take a seventh of the time.
func drawsBackend(w *engine.World) bool { return !w.Split("clients", 3) }

func (r *run) readOptions() error { return engine.Usage(r.readMode()) }

// readMode decides on the mode and the length of the run, and on what depends on them.
func (r *run) readMode() error {
	options := r.world.Options
	r.mode = stratified(r.world, "mode", calm, calm, budget, budget, budget, budget, beyond, beyond, beyond, beyond, beyond, beyond)
	if options[OutagesOption] != "" {
		r.mode = beyond
	}
	length, policy := "full", ""
	if options[ModeOption] == exhaustive {
		length = "small"
	}
	err := errors.Join(
		r.choice(OutagesOption, &r.outageKind, ofNodes, absence, blackouts, ofSpace),
		r.choice(PolicyOption, &policy, "any", "coded"),
		r.choice(CodeOption, &r.codeName, slices.Sorted(maps.Keys(codes))...),
		r.choice(LengthOption, &length, "full", "short", "small"),
		r.choice(ModeOption, &r.mode, calm, budget, beyond, exhaustive, backendMode),
		r.choice(FuzzOption, new(string), "on", "off"), r.choice(HealthOption, new(string), "on", "off"),
		r.choice(MistakesOption, new(string), "on", "off"), harness.CheckEncryptionOptions(r.world),
	)
	r.short, r.small, r.onlyCoded = length == "short", length == "small" || length == "full" && r.mode == exhaustive, policy == "coded"
	if list, given := options[FeaturesOption]; given && err == nil {
		r.features, err = parseFeatures(list)
	}
	switch err = errors.Join(err, r.checkReadOnlyOption(), r.readPlanOptions()); {
	case err != nil:
		return err
	case options[HealthOption] == "on" && options[FuzzOption] == "on": // the fuzzer leaves work for the daemons
		return fmt.Errorf("the options %s and %s are both on; turn one off", HealthOption, FuzzOption)
	case r.small:
		return r.readCaseOptions()
	case options[CaseOption]+options[CasesOption] != "":
		return fmt.Errorf("the options %s and %s apply only to small cases; set the option %s to small", CaseOption, CasesOption, LengthOption)
	case options[EventsOption] != "":
		return fmt.Errorf("the option %s applies only to small cases; set the option %s to small", EventsOption, LengthOption)
	case options[ReplicationOption] != "":
		return fmt.Errorf("the option %s applies only to small cases; set the option %s to small", ReplicationOption, LengthOption)
	case options[DeploymentOption]+options[ChangeOption] != "":
		return fmt.Errorf("the options %s and %s apply only to small cases; set the option %s to small", DeploymentOption, ChangeOption, LengthOption)
	case r.outageKind != "" && r.mode != beyond && (r.mode != budget || r.outageKind == ofSpace):
		return fmt.Errorf("the option %s is %s, which the mode %s rules out; set the option %s to %s", OutagesOption, r.outageKind, r.mode, ModeOption, beyond)
	case r.short && (r.mode == exhaustive || options[FuzzOption] == "on"):
		return fmt.Errorf("the option %s is short, which rules out %s=%s and %s=on; remove one", LengthOption, ModeOption, exhaustive, FuzzOption)
	}
	return r.readTask()
}

// readTask decides on the operator's task in a long run, and on what depends on it.
func (r *run) readTask() error {
	names, err := r.taskNames()
	if err != nil {
		return err
	}
	name, named := stratified(r.world, "operator", names...), len(names) == 1
	r.consistency = stratified(r.world, "consistency", strong, skewed, mixed, eventual, eventual, eventual, eventual, eventual, eventual, eventual, eventual, eventual)
	if name == "sharding" && r.world.Stream("strong shards").IntN(3) == 0 { // a listing then has a quorum for each shard
		r.consistency = strong
	}
	if r.plan != nil {
		r.consistency = r.plan.suitedConsistency(r.consistency)
	}
	if named && name == "policy" {
		r.consistency = eventual
	}
	health, fuzzing := r.world.Options[HealthOption], r.world.Options[FuzzOption]
	err = r.choice(ConsistencyOption, &r.consistency, eventual, strong, skewed, mixed)
	impossible := name == "rotation" && r.world.Options[harness.EncryptionOption] == "off" || name == "policy" && r.consistency != eventual
	switch err = errors.Join(err, r.readS3ACL(name)); {
	case err != nil:
		return err
	case impossible && named:
		return fmt.Errorf("the option %s is %s, which the options %s and %s rule out; remove one", OperatorOption, name, ConsistencyOption, harness.EncryptionOption)
	case impossible:
		name = "none"
	}
	if name == "keystone" && r.consistency == skewed { // its checks of expiry need right clocks
		r.consistency = strong
	}
	r.task = tasks[name](idle{r})
	r.watchesHealth = !r.short && (r.world.Stratified("health", 10) == 0 || name == "disk" && r.world.Stream("health").IntN(2) == 0)
	r.watchesHealth = health == "on" || health == "" && fuzzing != "on" && r.watchesHealth
	r.fuzzes = fuzzing == "on" || fuzzing == "" && !r.watchesHealth && r.world.Stratified("fuzzing", 3) == 0
	r.rotSpreads = !r.fuzzes && r.world.Stream("rot spreads").IntN(3) == 0
	r.world.Mark("operator: " + name)
	return r.checkPlan(name)
}

// taskNames returns the operator's tasks of which the seed draws one. Some appear more than once.
func (r *run) taskNames() ([]string, error) {
	const usual = "policy,policy,disk,disk,disk,ring,ring,sharding,sharding,sharding,rotation,rotation,relink,account,keystone,keystone"
	list, given := r.world.Options[OperatorOption]
	if !given {
		list = usual
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if tasks[name] == nil {
			return nil, fmt.Errorf("the option %s has %q; use one of %s", OperatorOption, name, strings.Join(slices.Sorted(maps.Keys(tasks)), ", "))
		}
	}
	var shards string
	if err := r.choice(ShardingOption, &shards, "on", "off"); err != nil {
		return nil, err
	}
	switch shards {
	case "on":
		if given && list != "sharding" {
			return nil, fmt.Errorf("the option %s is %s, but %s=on makes sharding the operator's task; remove one",
				OperatorOption, list, ShardingOption)
		}
		return []string{"sharding"}, nil
	case "off":
		if list == "sharding" {
			return nil, fmt.Errorf("the option %s is sharding, but %s is off; remove one", OperatorOption, ShardingOption)
		}
		for i, name := range names {
			if name == "sharding" {
				names[i] = "none"
			}
		}
	}
	return names, nil
}

// stratified is like pick, but consecutive seeds get every value; see [engine.World.Stratified].
func stratified[T any](w *engine.World, name string, from ...T) T {
	return from[w.Stratified(name, len(from))]
}

// readS3ACL decides whether the cluster has the option s3_acl, given the features and the operator's task.
func (r *run) readS3ACL(task string) error {
	needed := hasFeature(r.features, grants)
	value := "off"
	if possible := task != "keystone" && r.deployment == manual; needed || possible && r.world.Stratified("s3_acl", 5) == 0 {
		value = "on"
	}
	err := r.choice(S3ACLOption, &value, "on", "off")
	if r.s3ACL = value == "on"; needed && value == "off" {
		return fmt.Errorf("the option %s is off, but the feature %s needs it; remove one", S3ACLOption, grants)
	}
	return err
}

// choice replaces a value by that of an option, if it is given.
func (r *run) choice(option string, value *string, valid ...string) error {
	given, ok := r.world.Options[option]
	if ok && !slices.Contains(valid, given) {
		return fmt.Errorf("the option %s is %q; use one of %s", option, given, strings.Join(valid, ", "))
	} else if ok {
		*value = given
	}
	return nil
}

const planStream = "fault plan"

func scriptStream(bucket, phase int) string { return fmt.Sprintf("script %d, phase %d", bucket, phase) }
func faultsStream(phase int) string         { return fmt.Sprint("phase ", phase) }

func (r *run) readVariations() error {
	r.variations = map[string]string{}
	for text := range strings.FieldsFuncSeq(r.world.Options[VaryOption], func(c rune) bool { return c == ',' }) {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return engine.Usage(fmt.Errorf("the option %s has %q; use numbers, separated by commas", VaryOption, text))
		}
		rng := rand.New(rand.NewPCG(n, 0))
		phase, bucket := 1+rng.IntN(phases), rng.IntN(buckets)
		if r.short {
			phase = phases
		}
		if r.short && r.plan == nil {
			bucket = 0
		}
		if r.small {
			r.variations[caseStream(1+rng.IntN(r.cases.count()))] = " " + text
			continue
		}
		streams := []string{faultsStream(phase), scriptStream(bucket, phase)}
		if r.plan != nil {
			streams = append(streams, planStream)
		}
		r.variations[pick(rng, streams...)] = " " + text
	}
	return nil
}

// stream returns a random stream that VaryOption can replace.
func (r *run) stream(name string) *rand.Rand { return r.world.Stream(name + r.variations[name]) }
