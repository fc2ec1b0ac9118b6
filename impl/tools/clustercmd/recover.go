package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
)

// This file has "apus cluster recover". Each of its stages finds out whether it is needed, so the command can be repeated.

const (
	// rescueDir holds the cluster's files while this machine has no agent.
	rescueDir = "rescue"
	// placeFile in it has this machine's name and address. It is written last.
	placeFile = "place"
	// The voters of a partition can be repaired only after the replicators have handed it off.
	repairAttempts, repairPause = 20, 30 * time.Second
)

// recovery is one run of the command.
type recovery struct {
	*consent
	// named holds the lost machines as the operator has named them, and lost the addresses of those that are still in the cluster.
	named, lost []string
	// awaited is the last reason to wait that has been printed.
	awaited string
}

func (s *session) recoverCommand(f *pflag.FlagSet) action {
	r := &recovery{consent: s.riskOptions(f)}
	return func(ctx context.Context, args []string) error {
		r.named = args
		err := r.regroup(ctx)
		if err == nil && len(args) > 0 {
			err = s.withClient(r.replaceLost)(ctx, args)
		}
		if err != nil && ctx.Err() != nil {
			return errors.New("interrupted; run the same command again to continue")
		}
		return unlessDryRun(err)
	}
}

func (r *recovery) rescue(name string) string { return path.Join(string(r.dir), rescueDir, name) }

// regroup starts a new group of agents on this machine, unless the present one has a quorum.
func (r *recovery) regroup(ctx context.Context) error {
	if r.dir.IsMember(r.host.FS) {
		needed := false
		err := r.withClient(func(ctx context.Context, c *agent.Client, _ []string) (err error) {
			needed, err = r.rescueFiles(ctx, c)
			return err
		})(ctx, nil)
		if err != nil || !needed {
			return err
		} else if err := r.quietly(ctx, "reset", "--force", "--keep-files"); err != nil {
			return err
		}
	} else if r.dryRun && r.exists(r.rescue(placeFile)) {
		r.printf("A recovery was interrupted on this machine, and would continue.\n")
		return errDryRun
	}
	place, err := host.ReadText(r.host.FS, r.rescue(placeFile), maxConfSize)
	if err != nil {
		return fmt.Errorf("%s: %w; run this on a machine that has survived", r.dir, agent.ErrNotMember)
	}
	name, ip, _ := strings.Cut(string(place), " ")
	pending, _ := host.ReadRawText(r.host.FS, r.rescue(pendingFile), maxConfSize) // most have no such file
	adoption := *r.session
	adoption.std.Err, adoption.recovers = io.Discard, true // its warning names a file that is about to be removed
	if err := adoption.run(ctx, "adopt", []string{"--dir", string(r.dir), "--replace-config", "--name", name, "--address", ip, r.rescue("")}); err != nil {
		return err
	}
	r.printf("On a machine that was in the cluster before, first run \"apus cluster reset --force --keep-files\". On a new one, append the paths of its disks.\n")
	if len(pending) > 0 {
		r.printf("These changes had not reached the rings. Repeat them afterwards:\n\n%s\n", pending)
	}
	return r.host.FS.RemoveAll(r.rescue(""))
}

// rescueFiles exports the cluster's files if its agents have no quorum, and the operator agrees. It reports whether it has.
func (r *recovery) rescueFiles(ctx context.Context, c *agent.Client) (bool, error) {
	doc, hasQuorum := c.Installed, false
	if reading, err := c.Read(ctx, agent.Current); err == nil {
		doc, hasQuorum = reading.Document, reading.Freshness != agent.Stale
	}
	statuses, _ := c.Statuses(ctx, doc) // the plan names those that are missing
	if err := r.findLost(doc, statuses); err != nil {
		return false, err
	} else if hasQuorum && len(r.named) == 0 {
		return false, errors.New("the agents have a quorum, and need no recovery; to give up machines that are lost for good, name them")
	} else if hasQuorum && r.dryRun {
		return false, nil
	} else if hasQuorum { // an interrupted run may have left the cluster's secrets there
		return false, r.host.FS.RemoveAll(r.rescue(""))
	}
	self := c.Self(doc)
	if err := errors.Join(c.CheckAddress(doc), c.Standing(ctx), checkSurvivor(doc, self, statuses)); err != nil {
		return false, err
	}
	r.printPlanOfRecovery(doc, self, statuses)
	if err := r.ask(nil); err != nil {
		return false, err
	}
	if err := r.host.FS.RemoveAll(r.rescue("")); err != nil {
		return false, err
	} else if err := r.quietly(ctx, "export", r.rescue("")); err != nil {
		return false, err
	}
	return true, cmp.Or(host.ReplaceFile(r.host.FS, r.rescue(placeFile), []byte(self.Name+" "+self.IP)), r.host.FS.SyncDir(string(r.dir)))
}

// findLost sets r.lost. A name that the document lacks must be that of a machine which an earlier run has given up.
func (r *recovery) findLost(doc *cluster.Document, statuses map[string]agent.Status) error {
	resumes := slices.ContainsFunc(doc.History, func(c cluster.Change) bool { return c.What == "recover "+strings.Join(r.named, " ") })
	for _, name := range r.named {
		n, disk, err := doc.Split(name)
		switch {
		case err != nil && resumes:
		case err != nil:
			return err
		case disk != "":
			return usagef("%q is a disk; name the machines that are lost", name)
		case statuses[n.Name].ID != 0:
			return fmt.Errorf("%s is running; name only machines that are lost for good", n.Name)
		default:
			r.lost = append(r.lost, n.IP)
		}
	}
	return nil
}

// checkSurvivor returns an error unless a recovery is needed, and loses least if it begins on a machine.
func checkSurvivor(doc *cluster.Document, self *cluster.Node, statuses map[string]agent.Status) error {
	if self == nil {
		return errors.New("this machine has been removed from the cluster; run this on one that has not")
	}
	voters, responding := statuses[self.Name].Voters, 0
	for _, n := range doc.Nodes {
		s := statuses[n.Name]
		if s.Version > doc.Version || s.Leader != 0 && s.Leader == s.ID {
			return fmt.Errorf(`%s has a later version of the cluster's files, or leads the agents; run "apus cluster status" there, and this command if it finds no leader`, n.Name)
		} else if slices.Contains(voters, s.ID) && !s.Abstains {
			responding++
		}
	}
	if 2*responding > len(voters) {
		return errors.New("a majority of the agents is running, and should elect a leader within seconds; check the network between them")
	}
	return nil
}

func (r *recovery) printPlanOfRecovery(doc *cluster.Document, self *cluster.Node, statuses map[string]agent.Status) {
	var silent []string
	for _, n := range doc.Nodes {
		if statuses[n.Name].ID == 0 && n.Name != self.Name {
			silent = append(silent, n.Name)
		}
	}
	r.printf("The agents have no quorum. These do not respond: %s. If you can bring them back, do that instead.\n", cmp.Or(strings.Join(silent, ", "), "none"))
	r.printf("%s starts a new group of agents with version %d of the cluster's files, and every other machine must join it again.\n", self.Name, doc.Version)
	if len(r.named) > 0 {
		r.printf("Once there is room, the data of %s is rebuilt from the other replicas. Writes that only they have are lost.\n", strings.Join(r.named, ", "))
	}
	if kept := slices.DeleteFunc(silent, func(name string) bool { return slices.Contains(r.named, name) }); len(r.named) > 0 && len(kept) > 0 {
		r.printf("You have not named %s as lost, so the recovery waits for that to join again.\n", strings.Join(kept, ", "))
	}
}

// quietly runs another command on this machine without its output.
func (r *recovery) quietly(ctx context.Context, name string, args ...string) error {
	quiet := *r.session
	quiet.std.Out, quiet.std.Err = io.Discard, io.Discard
	return quiet.run(ctx, name, append([]string{"--dir", string(r.dir)}, args...))
}

// replaceLost gives up the lost machines once the others have room, and then makes the surviving replicas authoritative.
func (r *recovery) replaceLost(ctx context.Context, c *agent.Client, _ []string) error {
	if r.lost == nil { // the run has begun between two agents, or they have left
		if err := r.findLost(c.Installed, nil); err != nil {
			return err
		}
	}
	isLost := func(n cluster.Node) bool { return slices.Contains(r.lost, n.IP) }
	doc, err := r.await(ctx, c, r.whyNoRoom)
	if err == nil && slices.ContainsFunc(doc.Nodes, func(n cluster.Node) bool { return isLost(n) && n.State != cluster.Failed }) {
		r.acceptRisk = true // the remaining risks are the losses that have happened
		err = r.change("recover", func(_ context.Context, v view, _ []string) error { return r.giveUp(v.Document) })(ctx, r.named)
	} else if err == nil && r.dryRun {
		err = errDryRun
	}
	if err == nil {
		_, err = r.await(ctx, c, func(doc *cluster.Document) string {
			if slices.ContainsFunc(doc.Nodes, isLost) {
				return `the lost machines to leave the rings, which takes some minutes; "apus cluster status" shows the steps`
			}
			return ""
		})
	}
	if err != nil {
		return err
	}
	return r.repairVoters(ctx)
}

func (r *recovery) giveUp(next *cluster.Document) error {
	for _, ip := range r.lost {
		if sel, err := next.Select(ip); err == nil && sel.Node.State != cluster.Failed {
			if err := sel.SetState(cluster.Failed); err != nil {
				return err
			}
		}
	}
	return nil
}

// whyNoRoom returns what the operator must do before the lost machines can be given up, or "".
func (r *recovery) whyNoRoom(doc *cluster.Document) string {
	next := doc.Successor()
	if err := r.giveUp(next); err != nil {
		return err.Error()
	}
	for _, n := range next.Nodes {
		if n.ID == 0 && n.State != cluster.Failed && !n.Out {
			return fmt.Sprintf("%s to join again; if it is lost too, interrupt this command and name it as well", n.Name)
		}
	}
	const more = `machines with new names and addresses to join (see "apus cluster token"), because `
	switch p, err := reconcile.NewPlan(next, nil, r.host.Clock.Now()); {
	case err != nil:
		return more + err.Error()
	case len(p.Avoidable()) > 0 && !r.acceptRisk:
		return more + p.Avoidable()[0]
	}
	return ""
}

// await returns the newest document once it gives no reason to wait, and prints each new reason.
func (r *recovery) await(ctx context.Context, c *agent.Client, why func(*cluster.Document) string) (*cluster.Document, error) {
	for ; ctx.Err() == nil; _ = host.Sleep(ctx, watchInterval) {
		reason := "this machine's agent, and a majority of the others"
		if reading, err := c.Read(ctx, agent.Current); err == nil && reading.Freshness != agent.Stale {
			if reason = why(reading.Document); reason == "" {
				return reading.Document, nil
			}
		}
		if reason != r.awaited {
			r.printf("Waiting for %s.\n", reason)
		}
		if r.awaited = reason; r.dryRun {
			return nil, errDryRun
		}
	}
	return nil, ctx.Err()
}

func (r *recovery) repairVoters(ctx context.Context) error {
	var output strings.Builder
	r.printf("Repairing the voters of the partitions that have lost their quorum.\n")
	for range repairAttempts {
		output.Reset()
		h, std := *r.host, r.std
		std.Out, std.Err = &output, &output
		if healthreport.RepairVoters(ctx, &h, []string{"--removed-are-gone", string(r.dir)}, std) == tools.ExitOK {
			r.printf("Recovered. \"apus cluster status --wait 48h\" returns once all replicas have been rebuilt.\n")
			return nil
		} else if err := host.Sleep(ctx, repairPause); err != nil {
			return err
		}
	}
	return fmt.Errorf("some partitions still have no quorum; run the same command again when this is resolved:\n%s", &output)
}
