package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
)

// The kinds of small case, which are the values of CasesOption.
const (
	raceCases       = "races"      // requests overlap, and nothing fails
	pairwiseCases   = "pairwise"   // one client combines many features; see combinations.go
	requestCases    = "requests"   // sub-requests fail
	nodeCases       = "nodes"      // nodes and daemons fail
	diskCases       = "disks"      // a disk is slow, or fails its reads; see sick_disks.go
	operatorCases   = "operator"   // the operator changes rings or disks too quickly
	toolCases       = "tools"      // clients act on what they read, while all machines crash or all disks fill up; see tool_cases.go
	continuousCases = "continuous" // faults never pause, and package spec checks a strong policy; see continuous.go
	applyCases      = "apply"      // continuous cases, each with the administrator of apply.go
	iamCases        = "iam"        // a managed cluster runs only the workload of package iam
)

// Size of a small case. The model can then follow nearly every write.
const (
	maxWrites = 20
	maxFaults = 3
	maxCases  = 22 // in one run, other than those of tools
)

// caseSet is the plan of a run of small cases.
type caseSet struct {
	// batches holds the kinds of the cases. Those of a batch share one repair, which costs more than several cases.
	batches    [][]string
	only       int // the number of the only case to run, or 0
	operator   bool
	continuous bool
	applies    bool   // the administrator of apply.go works beside continuous cases
	mode       string // empty if each case draws its own
}

// nodes returns the least number of nodes. Three ring changes must be able to move all replicas.
func (s caseSet) nodes() int {
	if s.operator {
		return 2 * replicas
	}
	return 0
}

func (s caseSet) count() int { return len(slices.Concat(s.batches...)) }

func caseStream(n int) string { return fmt.Sprint("case ", n) }

// readCaseOptions plans the cases. Those with faults come first, because every bucket makes later repairs slower.
func (r *run) readCaseOptions() (err error) {
	w, s := r.world, &r.cases
	for _, name := range []string{OperatorOption, ShardingOption, OutagesOption} {
		if value, given := w.Options[name]; given && value != "none" {
			return fmt.Errorf("the option %s does not apply to small cases or to the mode %s; remove it", name, exhaustive)
		}
	}
	s.mode, r.task = w.Options[ModeOption], idle{r}
	kind := map[string]string{calm: raceCases, exhaustive: requestCases}[s.mode]
	continuous := r.drawsContinuous()
	r.consistency = stratified(w, "consistency", strong, strong, strong, skewed, mixed, eventual, eventual, eventual, eventual, eventual)
	if err := r.readDeployment(); err != nil {
		return err
	}
	if continuous {
		r.deployment, kind = manual, continuousCases
	} else if r.deployment != manual {
		kind, r.consistency = toolCases, strong
	} else if len(w.Options[ModeOption]+w.Options[ConsistencyOption]) == 0 && w.Stratified("operator's cases", 10) == 0 {
		kind = operatorCases
	}
	err = r.choice(CasesOption, &kind,
		raceCases, pairwiseCases, requestCases, nodeCases, diskCases, operatorCases, toolCases, continuousCases, applyCases, iamCases)
	if s.applies = kind == applyCases; s.applies {
		kind = continuousCases
	}
	s.operator, s.continuous = kind == operatorCases, kind == continuousCases
	if s.operator || s.continuous && !r.onlyStrong() {
		r.consistency = strong
	}
	err = errors.Join(err, r.choice(ConsistencyOption, &r.consistency, eventual, strong, skewed, mixed), r.readS3ACL(""))
	if err != nil {
		return err
	}
	if s.mode == calm && kind != raceCases && kind != pairwiseCases {
		return fmt.Errorf("the option %s is %s, which the mode %s rules out; remove one", CasesOption, kind, calm)
	}
	if s.operator && !r.onlyStrong() {
		return fmt.Errorf("the option %s is %s, after whose mistakes only strong policies promise anything; remove the option %s", CasesOption, kind, ConsistencyOption)
	}
	if s.continuous {
		if err := r.checkContinuousOptions(); err != nil {
			return err
		}
		s.applies = s.applies || w.Stratified("apply", 3) == 0
	}
	s.batches, r.mode = batches(w, kind, s.mode), budget
	r.watchesHealth, r.fuzzes = w.Options[HealthOption] == "on", w.Options[FuzzOption] == "on"
	if err := errors.Join(r.readEventsOption(), r.readReplicationOption()); err != nil {
		return err
	}
	if text, given := w.Options[CaseOption]; given {
		if s.only, _ = strconv.Atoi(text); s.only < 1 || s.only > s.count() { // it is 0 if the text is no number
			return fmt.Errorf("the option %s is %q; seed %d has the cases 1 to %d", CaseOption, text, w.Seed, s.count())
		}
	}
	return nil
}

// mayDrawTargets reports whether the seed may add event notifications or bucket replication to the run.
func (r *run) mayDrawTargets() bool {
	return !r.fuzzes && !r.watchesHealth && !r.onlyIAM() && !r.cases.continuous
}

// batches returns the cases of a run, all of one kind unless that is empty.
func batches(w *engine.World, kind, mode string) [][]string {
	faults := slices.Repeat([]string{requestCases, nodeCases, requestCases, nodeCases, requestCases}, 2)
	if w.Options[FeaturesOption] == "" && w.Stratified("sick disk", 2) == 0 {
		faults[len(faults)-1] = diskCases
	}
	switch {
	case kind == diskCases:
		return [][]string{{kind, kind, kind}}
	case kind == operatorCases, kind == continuousCases:
		return slices.Repeat([][]string{{kind}}, 3)
	case kind != "":
		return slices.Repeat([][]string{slices.Repeat([]string{kind}, 6)}, 2)
	case mode != "":
		return [][]string{faults}
	}
	all := [][]string{faults, append(slices.Repeat([]string{raceCases}, 11), stratified(w, "last case", raceCases, raceCases, pairwiseCases))}
	if w.Options[FeaturesOption]+w.Options[FuzzOption]+w.Options[HealthOption] == "" { // tools have no features, and no repair follows them
		all = append(all, []string{toolCases})
	}
	return all
}

// runCases runs the small cases on one cluster.
func (r *run) runCases(ctx context.Context) error {
	if r.world.Stratified("preemption", 4) == 0 {
		r.world.Preempt()
	}
	n := 0
	for i, batch := range r.cases.batches {
		for _, kind := range batch {
			n++
			selected := r.cases.only == 0 || r.cases.only == n
			if r.failed() || !selected || !r.world.Part(fmt.Sprintf("case %d (%s)", n, kind)) {
				continue
			}
			if err := r.runCase(ctx, n, kind); err != nil {
				return err
			}
		}
		if err := r.endBatch(ctx, i+1, batch[0]); err != nil {
			return err
		} else if err := r.repairQueues(ctx, i); err != nil {
			return err
		}
	}
	r.runTwoWay(ctx)
	switch r.drainQueues(ctx); {
	case r.failed():
	case r.fuzzes:
		return r.fuzz(ctx)
	case r.watchesHealth:
		return r.checkLossIsReported(ctx)
	}
	return nil
}

// smallCase is a script for one bucket, and what happens to the cluster meanwhile.
type smallCase struct {
	*bucket
	rng    *rand.Rand
	rounds []round
	events []caseEvent
	drawn  int   // events, including those that shrinking has removed
	busy   []int // the rounds during which one happens
}

// caseEvent happens before or during a round of a case.
type caseEvent struct {
	round  int // after the last one if there is no such round
	timing timing
	apply  func(context.Context) error
}

type timing int

const (
	beforeRound timing = iota
	duringRound
	inRace // it is a pass of a daemon, whose requests the scheduler orders with those of the round
)

// runCase draws a case and plays it. Its draws depend only on the seed and its number.
func (r *run) runCase(ctx context.Context, n int, kind string) error {
	name := caseStream(n) + r.variations[caseStream(n)]
	r.world.Reseed(name)
	defer r.world.Perturb(name)()
	switch kind {
	case toolCases:
		return r.runToolCase(ctx, n, name)
	case diskCases:
		return r.runDiskCase(ctx, n, name)
	case continuousCases:
		return r.runContinuousCase(ctx, name)
	}
	c := r.drawCase(ctx, n, name, kind)
	r.count(engine.Workload{Cases: 1})
	if kind == operatorCases {
		if err := r.addContract(ctx, name); err != nil {
			return err
		}
	}
	faults := r.faultsSoFar()
	for i := 0; i <= len(c.rounds) && !r.failed(); i++ {
		if err := c.playRound(ctx, i); err != nil {
			return err
		}
	}
	faulted := r.mode != calm && r.faultsSoFar() > faults
	if faulted && !c.unchecked {
		r.count(engine.Workload{FaultCases: 1})
	}
	if r.noteChange(); kind == operatorCases {
		return c.recover(ctx)
	} else if r.operator != nil { // its faults go on
		c.subscription.checkDelay()
		return nil
	}
	_, err := r.outages.undo(ctx, func(outage) bool { return true })
	if time.Sleep(recoveryTime); err == nil && faulted {
		c.readUnrepaired(ctx)
	}
	time.Sleep(suppressionTime)
	c.subscription.checkDelay()
	if r.checkIdleConnections(); faulted {
		r.checkAcknowledged(ctx)
		r.noteNoise() // so that the repair runs the replicators
	}
	return err
}

// readUnrepaired reads the bucket while its replicas may still differ.
func (c *smallCase) readUnrepaired(ctx context.Context) {
	if c.generator.cfg.Strong { // only there must a listing be exact by now
		c.send(ctx, reference.Op{Kind: reference.List})
	}
	if c.rng.IntN(3) == 0 {
		c.expectService(ctx, "the faults have ended")
	}
}

func (r *run) faultsSoFar() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, count := range r.report.Faults {
		n += count
	}
	return n
}

func (r *run) drawCase(ctx context.Context, n int, name, kind string) *smallCase {
	c := &smallCase{rng: r.world.Stream("events of " + name)}
	if r.mode = pick(c.rng, budget, beyond); r.cases.mode != "" {
		r.mode = r.cases.mode
	}
	features := r.features
	switch kind {
	case raceCases:
		r.mode = calm
		for features == nil {
			if drawn := r.drawFeatures(c.rng, false); !hasFeature(drawn, archive) { // it permits no races
				features = drawn
			}
		}
	case pairwiseCases:
		r.mode = calm
		if features == nil {
			features = drawManyFeatures(c.rng, pick(c.rng, symlinks+","+largeObjects, "objects", "objects"), r.s3ACL) // most features exclude those two
		}
	case nodeCases, operatorCases:
		if features == nil && c.rng.IntN(2) == 0 { // plain objects have the most exact checks
			features, _ = parseFeatures(pick(c.rng, conditions, conditions, swiftAPI, conditions+","+versioning))
		}
	}
	replicates := r.replicates(name)
	for replicates && r.features == nil && !allowReplication(features) {
		features = r.drawFeatures(c.rng, false)
	}
	c.bucket = r.addNamedBucket(fmt.Sprint("bucket", n), name, features)
	g := c.generator
	c.subscribe(name, g.cfg.Strong)
	if replicates && allowReplication(features) {
		c.addReplication(ctx, name, g.cfg.Strong)
	}
	switch {
	case r.operator != nil:
		c.drawManagedScript(kind)
	case kind == raceCases:
		c.rounds = g.smallScript(nil)
	case kind == pairwiseCases:
		c.rounds = append(g.drainQueue(), g.combinations(pairSet{})...)
	case kind == requestCases:
		g.probing = r.mode == exhaustive
		c.rounds = g.smallScript(messageFaults(r.mode))
		c.drawPasses(pick(c.rng, 0, 0, 1))
		c.drawPause()
	case kind == nodeCases:
		c.rounds = g.smallScript(pick(c.rng, nil, nil, messageFaults(r.mode)))
		c.drawNodeFaults()
	case c.rng.IntN(3) == 0:
		c.rounds = g.smallScript(nil)
		c.drawRebalance()
	default:
		c.rounds = g.smallScript(nil)
		c.drawMistakes()
	}
	if s := c.subscription; s != nil {
		aimAtQueues(s.rng, c.rounds, kind == requestCases || kind == nodeCases, s.Selecting)
	} else if s := c.replicated; s != nil {
		aimAtQueues(s.rng, c.rounds, kind == requestCases, func(string) int { return 1 })
	}
	return c
}

// smallScript draws the rounds of a small case: those that set up the bucket, and then episodes until it has enough writes.
func (g *generator) smallScript(faults []message.Fault) (rounds []round) {
	length := maxWrites
	if !g.racing {
		length = 4 + g.rng.IntN(7) // later writes would hide what a fault has done
	}
	if g.racing && len(g.queue) > 1 && g.oneIn(2) {
		rounds = g.racingSetUp()
	} else if !g.has(bucketOperations) {
		rounds = g.drainQueue()
	}
	for len(writesIn(rounds)) < length {
		rounds = append(rounds, g.anyEpisode(faults)...)
	}
	g.limitFaults(writesIn(rounds))
	return rounds
}

func writesIn(rounds []round) (writes []*step) {
	for _, rd := range rounds {
		for i := range rd {
			if !rd[i].Kind.Reads() {
				writes = append(writes, &rd[i])
			}
		}
	}
	return writes
}

// limitFaults removes the faults of all but maxFaults writes, chosen at random. Writes that are retried keep theirs.
func (g *generator) limitFaults(writes []*step) {
	faulty := slices.DeleteFunc(writes, func(s *step) bool { return !s.hasFault() || s.retried })
	g.rng.Shuffle(len(faulty), func(i, j int) { faulty[i], faulty[j] = faulty[j], faulty[i] })
	for _, s := range faulty[min(len(faulty), maxFaults):] {
		s.removeFaults()
	}
}

// anyEpisode draws the next few rounds of a small case.
func (g *generator) anyEpisode(faults []message.Fault) []round {
	switch n := g.rng.IntN(16); {
	case !g.isFree() || g.racing:
	case n%3 == 0 && g.cfg.Strong && g.has(bucketOperations):
		return g.tearDown(faults)
	case n < 6 && g.lossy && !g.probing:
		return g.diverge(faults)
	case n == 6:
		return g.unauthorized(faults)
	case n == 7:
		return g.refusedWrite(faults)
	case n < 10 && g.has(users):
		return g.probeRights()
	case n == 10 && g.steps > 6:
		return g.tearDown(faults)
	}
	return g.episode(faults)
}

// schedule adds an event to a case, and reports whether it will happen. It does not if shrinking has removed it.
//
// Its number and its round are taken in either case, so that removing one event changes neither the names nor the rounds of the others.
func (c *smallCase) schedule(round int, when timing, name string, apply func(context.Context) error) bool {
	c.drawn++
	if when != beforeRound {
		c.busy = append(c.busy, round)
	}
	if !c.run.world.Part(fmt.Sprintf("event %d, round %d: %s in %s", c.drawn, round+1, name, c.Name)) {
		return false
	}
	c.events = append(c.events, caseEvent{min(round, len(c.rounds)), when, apply})
	return true
}

// playRound applies the events of the i-th round, and plays it if there is one.
func (c *smallCase) playRound(ctx context.Context, i int) error {
	var beside sync.WaitGroup
	var pass func()
	errs := make([]error, len(c.events))
	for n, e := range c.events {
		if e.round != i {
			continue
		}
		switch apply := func() { errs[n] = e.apply(ctx) }; {
		case e.timing == duringRound:
			beside.Go(apply)
		case e.timing == inRace && i < len(c.rounds):
			pass = apply
		default:
			apply()
		}
	}
	if c.run.cases.operator {
		beside.Go(func() { c.run.sendBurst(ctx) })
	}
	if i < len(c.rounds) && pass != nil {
		c.playBeside(ctx, c.enabled(c.rounds[i]), pass)
	} else if i < len(c.rounds) {
		c.playRetries(ctx, c.enabled(c.rounds[i]))
	}
	beside.Wait()
	return errors.Join(errs...)
}

// endBatch repairs the cluster, and reads back the buckets of the cases since the last repair. kind is that of the first.
func (r *run) endBatch(ctx context.Context, n int, kind string) error {
	if len(r.buckets) == 0 || r.failed() {
		return nil
	}
	name := fmt.Sprint("repair ", n)
	oneIn := func(n int, what string) bool { return r.world.Stream(name+", "+what).IntN(n) == 0 }
	r.world.Reseed(name)
	defer r.world.Perturb(name)()
	defer r.retire()
	if r.phasesEnded, r.mode = n-1, budget; kind == raceCases || kind == pairwiseCases {
		r.mode = calm
	}
	if r.targets != nil {
		r.repairTargets(ctx)
	}
	var err error
	if oneIn(4, "single pass") {
		err = r.checkSinglePass(ctx, &phase{number: n})
	}
	err = errors.Join(err, r.probeHealth(ctx), r.repair(ctx, oneIn(4, "failures")), r.awaitHealth(ctx), r.checkNewAccounts(ctx))
	if err != nil || r.failed() {
		return err
	}
	if r.uses(mirror) {
		r.syncMirrors(ctx)
	}
	r.finishContract(ctx)
	for _, b := range r.buckets {
		if b.generator.exact || oneIn(8, b.Name) {
			b.readBack(ctx)
			b.probe(ctx)
		} else {
			b.readObjects(ctx)
		}
		b.subscription.checkEvents(ctx)
		b.replicated.checkCopies(ctx)
	}
	if oneIn(6, "days") || r.features != nil { // a run with the option is about these features
		return r.collectCases(ctx)
	}
	return nil
}

// collectCases lets days pass in which objects expire, lifecycle rules apply and unused parts are collected.
func (r *run) collectCases(ctx context.Context) error {
	due := func(b *bucket) bool {
		return slices.ContainsFunc([]string{multipart, lifecycle, expiry}, b.generator.has)
	}
	if !slices.ContainsFunc(r.buckets, due) || !r.world.Part(fmt.Sprintf("after repair %d, days pass", r.phasesEnded+1)) {
		return nil
	}
	if err := r.advance(ctx, 50*time.Hour); err != nil {
		return err
	}
	r.applyLifecycle(ctx, lifecyclePass{converged: true})
	r.collectParts(ctx, nil)
	err := r.converge(ctx)
	for _, b := range r.buckets {
		if due(b) && err == nil {
			b.readBackWithParts(ctx)
		}
	}
	return err
}
