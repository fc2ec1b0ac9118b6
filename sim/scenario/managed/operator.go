package managed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/clustercmd"
)

const stepInterval = 20 * time.Second

// change identifies the entries of the history that a command makes.
type change struct{ by, what string }

var (
	tokenPattern = regexp.MustCompile(`apus1-\S+`)
	// inDoubt matches the errors that are not refusals. The last three are those of "join".
	inDoubt = regexp.MustCompile(regexp.QuoteMeta(agent.ErrInDoubt.Error()) + "|cannot reach|the cluster lists this machine now|this machine has joined")
)

// tool runs "apus cluster" on a machine. The exit code is negative if the process was killed.
func (r *run) tool(m *machine, line string) (code int, output string) {
	var out strings.Builder
	if !r.execute(m, "command", func(ctx context.Context, h *host.Host) {
		code = clustercmd.Command(m)(ctx, h, strings.Fields(line), tools.Std{Dir: "/", In: strings.NewReader(""), Out: &out, Err: &out})
	}) {
		code = -1
	}
	return code, out.String()
}

// command runs a command that the history calls what, and checks that a success is in the history.
func (r *run) command(m *machine, what, line string) (output string) {
	if m.off {
		return ""
	}
	c, before := change{m.name, what}, len(r.docs)
	r.world.Milestone("command", m.name, line)
	code, output := r.tool(m, line)
	r.world.Milestone("exit", m.name, what, code, output[strings.LastIndex(strings.TrimSpace(output), "\n")+1:])
	r.report.Requests++
	switch {
	case code == tools.ExitUsage:
		r.fail("usage", "%s: %s", line, output)
	case code == tools.ExitOK:
		r.world.Mark("managed: " + strings.Fields(what)[0])
		if r.possible[c]++; !slices.ContainsFunc(r.docs[before:], func(d *cluster.Document) bool { return changeOf(d) == c }) {
			r.fail("lost change", "%q has succeeded on %s, and is not in the history", what, m.name)
		}
	case code < 0, inDoubt.MatchString(output):
		r.world.Mark("managed: a command is in doubt")
		r.possible[c]++
	}
	return output
}

// change runs a command that shows a plan, on any member.
func (r *run) change(rng *rand.Rand, what string, options ...string) string {
	options = append(options, "--yes", pick(rng, "", "--accept-risk", "--accept-risk"))
	return r.command(pick(rng, r.members()...), what, what+" "+strings.Join(options, " "))
}

// found creates the cluster, and reports whether its first agent runs.
func (r *run) found(rng *rand.Rand) bool {
	m := r.machines[0]
	code, output := r.tool(m, fmt.Sprint("init --address ", m.ip, " --part-power ", 2+rng.IntN(4), r.drivesToJoin(m)))
	if r.sleep(2 * time.Second); code != tools.ExitOK || len(r.docs) == 0 {
		r.fail("init", "the cluster has not started: %s", output)
	}
	return !r.failed()
}

// drivesToJoin returns the paths of a machine's disks. One that joins again names only those that the cluster has.
func (r *run) drivesToJoin(m *machine) (paths string) {
	known := len(r.docs) > 0 && slices.ContainsFunc(r.latest().Nodes, func(n cluster.Node) bool { return n.IP == m.ip })
	for _, d := range m.drives {
		if !d.broken && (!known || specOf(r.latest(), d) != nil) {
			paths += " " + d.path()
		}
	}
	return paths
}

// operate runs a random command.
func (r *run) operate(rng *rand.Rand) {
	on, m := pick(rng, r.members()...), pick(rng, r.members()...)
	target, kinds := pick(rng, m.name, m.name+":"+pick(rng, m.drives...).name), 14
	if !r.latest().Built() { // no plan would keep the operator from removing too much
		if kinds = 6; on != m && rng.IntN(3) == 0 { // a mistake, which must not cost the agents their quorum
			r.command(on, "lock-out "+m.name, "lock-out --yes "+m.name)
		}
	}
	switch rng.IntN(kinds) {
	case 0:
		r.command(on, "token", "token")
	case 1:
		r.command(on, "set proxy-server [app:proxy-server] node_timeout", fmt.Sprint("set proxy-server app:proxy-server node_timeout=", 5+rng.IntN(50)))
	case 2:
		r.command(on, "pause", "pause")
		r.sleep(between(rng, 0, 20*time.Second))
		r.command(on, "resume", "resume")
	case 3:
		what := pick(rng, "resume", "resume --force")
		r.command(on, what, what)
	case 4:
		r.change(rng, "add-disk "+m.name+":"+r.mountDrive(rng, m, r.unique("d")))
	case 5:
		pick(rng, r.machines...).wanted = true
	case 6, 7:
		r.change(rng, "drain "+target)
	case 8:
		r.change(rng, "undrain "+target)
	case 9, 10, 11:
		// Of fewer than three agents only one votes, so the cluster would not survive the loss of a machine.
		staying := slices.DeleteFunc(r.members(), func(o *machine) bool { return o.leaving || o == m })
		if target != m.name || len(staying) >= 3 {
			m.leaving = m.leaving || target == m.name
			r.change(rng, "remove "+target)
		}
	case 12:
		r.change(rng, fmt.Sprint("set-weight ", target, " ", pick(rng, 10, 100, 300, 1000)))
	case 13:
		r.change(rng, "add-policy "+r.unique("policy"), pick(rng, "--replicas 3", "--replicas 4 --eventual", "--erasure-coding 2+1", "--erasure-coding 2+2"))
	}
}

// repairs returns the commands that the cluster needs from its operator.
func (r *run) repairs(rng *rand.Rand) (all []func()) {
	doc := r.latest()
	if on := pick(rng, r.members()...); doc.StepInterval != stepInterval || doc.Paused && r.calm {
		all = append(all, func() { r.command(on, "resume", fmt.Sprint("resume --step-interval ", stepInterval)) })
	}
	for _, m := range r.machines {
		if n, _, _ := doc.Split(m.name); m.wanted && !m.dead && !dir.IsMember(m.files()) {
			all = append(all, func() { r.join(rng, m) })
		} else if !m.dead && !m.off && n != nil && n.ID == 0 {
			all = append(all, func() { r.reinstall(m) })
		} else if m.dead && n != nil && n.State != cluster.Failed {
			all = append(all, func() { r.giveUp(rng, "remove --failed "+m.name) }, func() {
				r.command(pick(rng, r.members()...), "lock-out "+m.name, "lock-out --yes "+m.name)
			})
		}
		for _, d := range m.drives {
			if spec := specOf(doc, d); !m.dead && d.broken && spec != nil && spec.State != cluster.Failed {
				all = append(all, func() { r.giveUp(rng, "remove --failed "+m.name+":"+d.name) }, func() {
					r.giveUp(rng, "replace "+m.name+":"+d.name+" "+r.mountDrive(rng, m, r.unique("d")))
				})
			}
		}
	}
	return all
}

func (r *run) repair(rng *rand.Rand) {
	if all := r.repairs(rng); len(all) > 0 {
		pick(rng, all...)()
	}
}

func (r *run) join(rng *rand.Rand, m *machine) {
	if token := tokenPattern.FindString(r.command(pick(rng, r.members()...), "token", "token")); token != "" {
		r.command(m, "join", "join --yes "+pick(rng, "", "--accept-risk ")+token+r.drivesToJoin(m))
	}
}

// giveUp runs a command that declares hardware failed, and adds a disk if it asks for one.
func (r *run) giveUp(rng *rand.Rand, what string) {
	if strings.Contains(r.change(rng, what), "add disks first") {
		m := pick(rng, r.members()...)
		r.change(rng, "undrain "+m.name)
		r.change(rng, "add-disk "+m.name+":"+r.mountDrive(rng, m, r.unique("d")))
	}
}
