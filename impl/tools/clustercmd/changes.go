package clustercmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/storage/health"
)

// This file has the commands that move data. Each shows its plan first.

// consent holds the options with which the operator answers a plan.
type consent struct {
	*session
	yes, dryRun, acceptRisk bool
}

func (s *session) consentOptions(f *pflag.FlagSet) *consent {
	c := &consent{session: s}
	f.BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation")
	f.BoolVarP(&c.dryRun, "dry-run", "n", false, "only show what would happen")
	return c
}

func (s *session) riskOptions(f *pflag.FlagSet) *consent {
	c := s.consentOptions(f)
	f.BoolVar(&c.acceptRisk, "accept-risk", false, "also if the result has less redundancy or space than it should")
	return c
}

var errDryRun = errors.New("dry run")

func unlessDryRun(err error) error {
	if errors.Is(err, errDryRun) {
		return nil
	}
	return err
}

// ask shows a plan, which may be nil, and returns an error unless the operator wants it.
func (c *consent) ask(p *reconcile.Plan) error {
	if p != nil {
		c.printPlan(p)
	}
	switch {
	case p != nil && len(p.Risks) > 0 && !c.acceptRisk:
		return fmt.Errorf("refused, because %s; %s first, or override this with --accept-risk", p.Risks[0], p.Remedy(p.Risks[0]))
	case c.dryRun:
		return errDryRun
	case c.yes:
		return nil
	}
	c.printf("Proceed? [y/N] ")
	answer, err := bufio.NewReader(c.std.In).ReadString('\n')
	if slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return nil
	} else if err != nil {
		c.printf("\n")
	}
	return errors.New("not confirmed, so nothing has changed; --yes confirms in advance")
}

// view is the cluster as a command sees it when it makes its plan.
type view struct {
	*cluster.Document
	client   *agent.Client
	statuses map[string]agent.Status
}

// change commits an edit of the spec once the operator has agreed to its plan.
func (c *consent) change(name string, edit func(ctx context.Context, v view, args []string) error) action {
	return c.withClient(func(ctx context.Context, client *agent.Client, args []string) error {
		var statuses map[string]agent.Status
		var agreed *uint64 // the revision
		what := name + " " + strings.Join(args, " ")
		if c.remote != nil {
			what += " (" + strings.Trim(strconv.QuoteToGraphic(c.remote.By), `"`) + ")"
		}
		_, err := client.Update(ctx, what, func(next *cluster.Document) error {
			if c.remote != nil && c.dryRun {
				c.remote.Revision = next.Revision
			}
			if agreed != nil && *agreed != next.Revision || c.remote != nil && c.remote.Revision != next.Revision {
				return agent.ErrOutdatedPlan
			} else if agreed == nil {
				statuses, _ = client.Statuses(ctx, next) // the plan estimates what is missing
			}
			before := next.Revision
			next.Revision++
			if err := edit(ctx, view{next, client, statuses}, args); err != nil || agreed != nil {
				return err
			}
			agreed = &before
			return c.review(next, statuses)
		})
		if err == nil {
			c.printf("Accepted. \"apus cluster status\" shows the progress.\n")
		}
		return unlessDryRun(err)
	})
}

func (c *consent) review(next *cluster.Document, statuses map[string]agent.Status) error {
	p, err := planOf(next, statuses, c.host.Clock.Now())
	if err != nil {
		return err
	}
	if p == nil {
		c.printf("The cluster has no rings yet, so no data moves.\n")
	}
	return c.ask(p)
}

// planOf returns the plan for an edited document, or nil if the cluster has no rings yet.
func planOf(next *cluster.Document, statuses map[string]agent.Status, now time.Time) (*reconcile.Plan, error) {
	if err := next.Spec.Validate(); err != nil || len(next.Builders) == 0 {
		return nil, err
	}
	return reconcile.NewPlan(next, agent.Reports(statuses), now)
}

func (s *session) addDiskCommand(f *pflag.FlagSet) action {
	c := s.riskOptions(f)
	return c.change("add-disk", func(ctx context.Context, v view, args []string) error {
		for _, arg := range args {
			n, disk, err := v.Split(arg)
			if path.IsAbs(arg) { // on this machine
				n, disk, err = v.client.Self(v.Document), arg, nil
			}
			if err != nil {
				return err
			} else if disk == "" {
				return usagef("%q names no disk; use for example %s:/srv/node/sde", arg, arg)
			}
			volume, err := c.inspectOn(ctx, v, n, disk)
			if err == nil {
				err = v.AddDisks(n, []cluster.Volume{volume})
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// inspectOn has a node's agent check a disk, given by its name or its path.
func (c *consent) inspectOn(ctx context.Context, v view, n *cluster.Node, disk string) (cluster.Volume, error) {
	if !path.IsAbs(disk) {
		disk = path.Join(n.Root, disk)
	}
	if n == v.client.Self(v.Document) && c.remote == nil { // the agent lacks the right to take a new disk over
		volume, err := agent.Inspect(c.host.FS, path.Clean(disk), n.Directories)
		if err != nil || c.dryRun || path.Dir(volume.Path) != n.Root && n.Root != "" {
			return volume, err
		}
		return volume, c.sys.Grant(volume.Path)
	}
	volumes, err := v.client.Inspect(ctx, n, []string{disk})
	if err != nil {
		return cluster.Volume{}, err
	}
	return volumes[0], nil
}

func (s *session) replaceCommand(f *pflag.FlagSet) action {
	c := s.riskOptions(f)
	return c.change("replace", func(ctx context.Context, v view, args []string) error {
		old, err := v.Select(args[0])
		if err != nil {
			return err
		} else if old.Disk == nil {
			return usagef("%q names no disk; use for example %s:sdb", args[0], args[0])
		} else if old.Disk.State == cluster.Failed {
			return fmt.Errorf(`%s has been marked as failed; once it has left the cluster, add the new disk with "apus cluster add-disk"`, old)
		}
		volume, err := c.inspectOn(ctx, v, old.Node, append(args[1:], old.Disk.Name)[0])
		if err != nil {
			return err
		} else if volume.Path != path.Join(old.Node.Root, old.Disk.Name) {
			s.warnIfMounted(v, old)
			return errors.Join(old.SetState(cluster.Failed), v.AddDisks(old.Node, []cluster.Volume{volume}))
		}
		if old.IsOut() {
			c.printf("%s is out. If it is empty, the cluster takes it back once its data has been rebuilt elsewhere.\n", old)
		} else if v.Rings[0].Replicas == 1 {
			c.printf("The cluster has no second replica, so whatever %s lacks is lost.\n", old)
		} else {
			c.printf("The replicators rebuild the data of %s in place, without a change of the rings unless its size differs.\n", old)
		}
		v.Resize(old.Disk, volume.Size)
		return nil
	})
}

// setStates gives the machines and disks in args a state. check may refuse one.
func setStates(v view, args []string, to cluster.State, check func(cluster.Selection) error) error {
	for _, arg := range args {
		sel, err := v.Select(arg)
		if err == nil {
			err = check(sel)
		}
		if err == nil {
			err = sel.SetState(to)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// problem returns why the data of a selection cannot be read, or "".
func (v view) problem(sel cluster.Selection) string {
	status, responds := v.statuses[sel.Node.Name]
	if !responds {
		return "the agent of " + sel.Node.Name + " does not respond"
	}
	for _, d := range sel.Disks() {
		if why := status.Disks[d.Name].Problem; why != "" {
			return why
		}
	}
	return ""
}

// warnIfDown tells the operator that a drain cannot begin yet.
func (s *session) warnIfDown(v view) func(cluster.Selection) error {
	return func(sel cluster.Selection) error {
		if why := v.problem(sel); why != "" && !sel.IsOut() {
			s.printf("Warning: %s. Data moves once it is back. If it is lost, use \"apus cluster remove --failed\".\n", why)
		}
		return nil
	}
}

// warnIfMounted tells the operator that data which is about to be discarded may be readable.
func (s *session) warnIfMounted(v view, sel cluster.Selection) {
	if v.problem(sel) == "" {
		s.printf("Warning: %s is mounted, and its data is discarded. \"apus cluster remove %s\" would copy it first.\n", sel, sel)
	}
}

func stateCommand(name string, to cluster.State) func(*session, *pflag.FlagSet) action {
	return func(s *session, f *pflag.FlagSet) action {
		return s.riskOptions(f).change(name, func(_ context.Context, v view, args []string) error {
			return setStates(v, args, to, func(sel cluster.Selection) error {
				returns := func(d *cluster.Disk) bool { return d.Out && d.State == cluster.Active && to == cluster.Active }
				if why := v.problem(sel); why != "" && slices.ContainsFunc(sel.Disks(), returns) {
					return fmt.Errorf("%s is out, and cannot return to the rings: %s", sel, why)
				}
				return s.warnIfDown(v)(sel)
			})
		})
	}
}

func (s *session) removeCommand(f *pflag.FlagSet) action {
	failed := f.Bool("failed", false, "mark them as failed, and rebuild their data from the other replicas")
	c := s.riskOptions(f)
	return func(ctx context.Context, args []string) error {
		if !*failed {
			return c.change("remove", func(_ context.Context, v view, args []string) error {
				return setStates(v, args, cluster.Removing, s.warnIfDown(v))
			})(ctx, args)
		}
		return c.change("remove --failed", func(_ context.Context, v view, args []string) error {
			return setStates(v, args, cluster.Failed, func(sel cluster.Selection) error {
				if _, responds := v.statuses[sel.Node.Name]; responds && sel.Disk == nil {
					return fmt.Errorf("%s is running; remove it without --failed, name its failed disks, or lock it out first", sel)
				}
				s.warnIfMounted(v, sel)
				return nil
			})
		})(ctx, args)
	}
}

func (s *session) weightCommand(f *pflag.FlagSet) action {
	return s.riskOptions(f).change("set-weight", func(_ context.Context, v view, args []string) error {
		weight, err := strconv.ParseFloat(args[1], 64)
		if err != nil || !(weight > 0) {
			return usagef(`the weight %q is not a positive number; "apus cluster drain" empties a disk`, args[1])
		}
		sel, err := v.Select(args[0])
		if err != nil {
			return err
		}
		for _, d := range sel.Disks() {
			for name := range d.Weights {
				d.Weights[name] = weight
			}
		}
		return nil
	})
}

func (s *session) zoneCommand(f *pflag.FlagSet) action {
	region := f.Int("region", 0, "also change its region")
	return s.riskOptions(f).change("set-zone", func(_ context.Context, v view, args []string) error {
		n, disk, err := v.Split(args[0])
		if err != nil {
			return err
		}
		if n.Zone, err = strconv.Atoi(args[1]); err != nil || disk != "" {
			return usagef("name a machine and the number of a zone, for example %s 2", n.Name)
		} else if f.Changed("region") {
			n.Region = *region
		}
		return nil
	})
}

func (s *session) policyCommand(f *pflag.FlagSet) action {
	var p cluster.Policy
	f.IntVar(&p.Replicas, "replicas", cluster.DefaultReplicas, "number of replicas")
	coding := f.String("erasure-coding", "", "instead, numbers of data and parity fragments, such as 4+2")
	f.BoolVar(&p.Eventual, "eventual", false, "make it eventually instead of strongly consistent")
	f.IntVar(&p.PartPower, "part-power", 0, "partition power (default: that of the first policy)")
	return s.riskOptions(f).change("add-policy", func(_ context.Context, v view, args []string) error {
		if *coding != "" {
			data, parity, _ := strings.Cut(*coding, "+")
			p.Data, _ = strconv.Atoi(data) // 0 if it is invalid
			if p.Parity, _ = strconv.Atoi(parity); p.Data < 1 || p.Parity < 1 || f.Changed("replicas") {
				return usagef("--erasure-coding %q must be like 4+2, and excludes --replicas", *coding)
			}
		}
		if !v.Built() {
			return errors.New("the cluster is still building its rings; try again when it has them")
		} else if !f.Changed("part-power") {
			p.PartPower = v.Rings[slices.IndexFunc(v.Rings, func(r cluster.Ring) bool { return r.Name == string(health.Objects) })].PartPower
		}
		p.Name = args[0]
		return v.AddPolicy(p)
	})
}
