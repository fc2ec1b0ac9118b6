package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/tools"
)

var (
	tokenPattern = regexp.MustCompile(`apus1-\S+`)
	// inDoubt matches the errors that are not refusals. The last three are those of "join".
	inDoubt = regexp.MustCompile(regexp.QuoteMeta(agent.ErrInDoubt.Error()) + "|cannot reach|the cluster lists this machine now|this machine has joined")
	// historyLine matches the version, the machine and the change in the output of "history".
	historyLine = regexp.MustCompile(`(?m)^(\d+) +\S+ +(\S+) +(.*)$`)
)

// tool runs "apus cluster" on a machine. The exit code is negative if the machine has lost power.
func (o *Operator) tool(ctx context.Context, m *machine, line string, more ...string) (code int, output string) {
	if m.down {
		return tools.ExitError, "the machine is down"
	}
	o.commands++
	o.unlocked(func() {
		code, output = o.cluster.ClusterCommand(ctx, m.index, append(strings.Fields(line), more...)...)
	})
	if code == tools.ExitUsage {
		o.fail("usage", "%s: %s", line, output)
	}
	return code, output
}

// noted is like tool, and adds the command and its result to the histories of the buckets.
func (o *Operator) noted(ctx context.Context, m *machine, line string, more ...string) (code int, output string) {
	code, output = o.tool(ctx, m, line, more...)
	result := ""
	if code != tools.ExitOK {
		result = ": " + lastLine(output)
	}
	o.note("%s# apus cluster %s → %d%s", m.name, tokenPattern.ReplaceAllString(line, "TOKEN"), code, result)
	return code, output
}

func lastLine(output string) string {
	output = strings.TrimSpace(output)
	return output[strings.LastIndex(output, "\n")+1:]
}

// require runs a command that must succeed, because nothing has failed yet.
func (o *Operator) require(ctx context.Context, m *machine, line string, more ...string) string {
	if o.failed() {
		return ""
	}
	code, output := o.noted(ctx, m, line, more...)
	if code != tools.ExitOK {
		o.fail("init", "%s: %s", line, output)
	}
	o.history.unchecked = o.history.length()
	return output
}

// command runs a command that the history calls what, and checks its result against the history.
func (o *Operator) command(ctx context.Context, m *machine, what, line string) (ok bool, output string) {
	if m == nil {
		return false, ""
	}
	e, before, version := entry{m.name, what}, o.history.length(), o.history.latest().Version
	o.history.possible[e]++
	code, output := o.noted(ctx, m, line)
	switch {
	case code == tools.ExitOK:
		if !slices.ContainsFunc(o.history.docs[before:], func(d *document) bool { return d.entry() == e }) {
			o.fail("lost change", "%q has succeeded on %s, and is not in the history", what, m.name)
		}
	case code > 0 && !inDoubt.MatchString(output):
		o.history.possible[e]--
	case what != "join" && o.isDenied(ctx, m, e, version):
		o.world.Mark("managed: the history lacks a command that was in doubt")
		o.history.possible[e]--
	default:
		o.world.Mark("managed: a command is in doubt")
	}
	return code == tools.ExitOK, output
}

// isDenied reports whether "history" shows, without a warning, that a change has not been made since a version.
func (o *Operator) isDenied(ctx context.Context, m *machine, e entry, since uint64) bool {
	code, output := o.noted(ctx, m, "history")
	if code != tools.ExitOK || strings.Contains(strings.ToLower(output), "warning") {
		return false
	}
	return !slices.ContainsFunc(historyLine.FindAllStringSubmatch(output, -1), func(fields []string) bool {
		version, _ := strconv.ParseUint(fields[1], 10, 64) // the pattern matches only digits
		return version > since && entry{fields[2], fields[3]} == e
	})
}

// anyMember returns a member that is up and not among some machines, or nil.
func (o *Operator) anyMember(rng *rand.Rand, except ...*machine) *machine {
	all := slices.DeleteFunc(o.running(), func(m *machine) bool { return slices.Contains(except, m) })
	if len(all) == 0 {
		return nil
	}
	return pick(rng, all...)
}

// confirm runs a command that shows a plan, on any member.
func (o *Operator) confirm(ctx context.Context, rng *rand.Rand, what string, options ...string) (ok bool, output string) {
	return o.command(ctx, o.anyMember(rng), what, strings.Join(append([]string{what, "--yes"}, options...), " "))
}

// insist repeats a command that shows a plan until it has taken effect, as long as the agents have faults.
func (o *Operator) insist(ctx context.Context, rng *rand.Rand, what string, options ...string) {
	o.insistOn(ctx, rng, what, strings.Join(append([]string{what, "--yes"}, options...), " "))
}

// insistOn is like insist for any command line, which the history calls what.
func (o *Operator) insistOn(ctx context.Context, rng *rand.Rand, what, line string) {
	const maxAttempts = 6
	before := o.history.length()
	for range maxAttempts {
		o.command(ctx, o.anyMember(rng), what, line)
		if o.failed() || slices.ContainsFunc(o.history.docs[before:], func(d *document) bool { return d.entry().what == what }) {
			return
		}
		o.sleep(2 * pollInterval)
	}
	o.world.Mark("managed: a change is refused")
}

// makeSmallChanges is a second operator, who makes changes that move no data until done is set.
func (o *Operator) makeSmallChanges(ctx context.Context, done *bool) {
	for !*done && !o.failed() {
		o.smallChanges++
		part := fmt.Sprint("small change ", o.smallChanges)
		rng := o.world.Stream(part)
		if o.await(between(rng, time.Second, 30*time.Second), func() bool { return *done }) || !o.world.Part(part) {
			continue
		}
		var other func()
		if rng.IntN(2) == 0 { // both propose the same version
			other = o.beside(func() { o.command(ctx, o.anyMember(rng), "token", "token") })
		}
		if o.makeSmallChange(ctx, rng, o.anyMember(rng)); other != nil {
			other()
		}
	}
}

// beside starts a task, and returns a function that waits for it.
func (o *Operator) beside(do func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		o.mu.Lock()
		defer o.mu.Unlock()
		do()
	}()
	return func() { o.unlocked(func() { <-done }) }
}

func (o *Operator) makeSmallChange(ctx context.Context, rng *rand.Rand, on *machine) {
	switch rng.IntN(16) {
	case 0:
		o.setOption(ctx, rng, on)
	case 3:
		line := pick(rng, fmt.Sprint("prometheus --enable --port ", 9100+rng.IntN(2)), "prometheus --disable")
		o.command(ctx, on, line, line)
	case 1, 2:
		o.command(ctx, on, "pause", "pause") // see repairs
	default:
		o.command(ctx, on, "token", "token")
	}
}

// setOption changes an option that clients do not notice, which makes all servers reload.
func (o *Operator) setOption(ctx context.Context, rng *rand.Rand, on *machine) {
	server := pick(rng, "proxy", "object", "container") + "-server"
	o.command(ctx, on, fmt.Sprintf("set %s [DEFAULT] backlog", server), fmt.Sprintf("set %s DEFAULT backlog=%d", server, 1000+rng.IntN(4000)))
}

// drivesToJoin returns the paths of a machine's disks. One that joins again names only those that the cluster has.
func (o *Operator) drivesToJoin(m *machine) (paths string) {
	known := o.history.length() > 0 && o.node(m) != nil
	for _, d := range m.drives {
		if !known || o.specOf(m, d) != nil {
			paths += " " + d.path()
		}
	}
	return paths
}

// join makes a machine a member, after it has erased any obsolete agent.
func (o *Operator) join(ctx context.Context, rng *rand.Rand, m *machine) {
	if o.hasAgent(m) {
		o.withdraw(m)
		o.noted(ctx, m, "reset --force --keep-files")
	}
	_, output := o.command(ctx, o.anyMember(rng), "token", "token")
	if token := tokenPattern.FindString(output); token != "" && !o.hasAgent(m) {
		o.renewIdentity(m, o.history.recoveries())
		o.command(ctx, m, "join", "join --yes --replace-config --address "+m.ip+" "+token+o.drivesToJoin(m))
	}
}

func (o *Operator) renewIdentity(m *machine, recovery int) {
	m.joins++
	m.identity = identity{m.joins, recovery}
}

// repair runs one of the commands that the cluster needs from its operator, and reports whether there was any.
func (o *Operator) repair(ctx context.Context, rng *rand.Rand) bool {
	var all []func()
	if doc := o.history.latest(); doc.StepInterval != stepInterval || doc.Paused {
		all = append(all, func() {
			o.command(ctx, o.anyMember(rng), "resume", fmt.Sprint("resume --step-interval ", stepInterval))
		})
	}
	var lost []string
	for _, m := range o.machines {
		switch n := o.node(m); {
		case m.dead && n != nil && n.State != cluster.Failed:
			lost = append(lost, n.Name)
		case o.shouldJoin(m):
			all = append(all, func() { o.join(ctx, rng, m) })
		}
	}
	if len(lost) > 0 {
		all = append(all, func() { o.giveUp(ctx, rng, lost) })
	}
	if len(all) > 0 && !o.failed() {
		pick(rng, all...)()
	}
	return len(all) > 0
}

func (o *Operator) shouldJoin(m *machine) bool {
	switch {
	case !m.wanted, m.dead, m.down, m.excluded:
		return false
	case m.leaving && o.node(m) == nil:
		return false
	}
	return !o.isMember(m)
}

// giveUp removes machines that are lost. As the manual says, it first adds others if too few are left.
func (o *Operator) giveUp(ctx context.Context, rng *rand.Rand, names []string) {
	what := "remove --failed " + strings.Join(names, " ")
	switch {
	case len(o.active()) >= o.neededMachines() && o.givingUp:
		o.confirm(ctx, rng, what, "--accept-risk")
	case len(o.active()) >= o.neededMachines():
		o.confirm(ctx, rng, what)
	case len(o.selected(o.shouldJoin)) == 0 && len(o.spares()) > 0:
		o.spares()[0].wanted = true
	}
}
