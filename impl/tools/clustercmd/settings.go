package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/config"
	"apus/impl/daemon"
	"apus/impl/host"
)

// This file has the commands that move no data.

func (s *session) configCommand(*pflag.FlagSet) action {
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		doc := s.document(ctx, c, agent.Current)
		if len(args) == 0 {
			s.printf("%s\n", strings.Join(doc.FileNames(), "\n"))
			return nil
		}
		name, err := doc.File(args[0])
		s.printf("%s", doc.Files[name])
		return err
	})
}

func (s *session) setCommand(f *pflag.FlagSet) action {
	force := f.Bool("force", false, "also if the daemons warn of the result, another machine cannot load it, or it removes the authentication, the last administrator or a secret that decrypts data")
	dryRun := f.BoolP("dry-run", "n", false, "only check the change")
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		var keys []string // the values may be secrets
		for _, arg := range args[2:] {
			key, _, ok := strings.Cut(arg, "=")
			if keys = append(keys, key); !ok {
				return usagef("%q is not KEY=VALUE", arg)
			}
		}
		doc, err := c.Update(ctx, fmt.Sprintf("set %s [%s] %s", args[0], args[1], strings.Join(keys, " ")), func(next *cluster.Document) error {
			before := next.Spec.Clone()
			if file, err := next.File(args[0]); err == nil && !next.HasSection(file, args[1]) && args[1] != daemon.ConsoleSection && !slices.Contains(keys, "use") && !*force {
				return fmt.Errorf(`%s has no section [%s]; "apus cluster config %s" shows it, and --force adds the section`, file, args[1], args[0])
			} else if err := setOptions(next, args[0], args[1], args[2:]); err != nil {
				return err
			} else if err := s.checkChange(ctx, c, &before, next, *force); err != nil {
				return err
			} else if err := checkTLSMode(ctx, c, &before, next); err != nil || !*dryRun {
				return err
			}
			s.printf("The change is valid.\n")
			return errDryRun
		})
		if err != nil {
			return unlessDryRun(err)
		}
		s.printf("Accepted. The servers reload zone by zone, and finish their requests; \"apus cluster status\" shows when they have.\n")
		s.printUnreached(doc)
		return nil
	})
}

func (s *session) printUnreached(doc *cluster.Document) {
	for _, n := range doc.Nodes {
		if n.OwnConfig {
			s.printf("%s has its own configuration, which has not changed.\n", n.Name)
		}
	}
}

func (s *session) certificateCommand(f *pflag.FlagSet) action {
	dryRun := f.BoolP("dry-run", "n", false, "only check the certificate")
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		pair, err := tlsconfig.LoadPair(s.host.FS, s.std.Abs(args[0]), s.std.Abs(args[len(args)-1]))
		if err != nil {
			return fmt.Errorf("%w; name a PEM file with the server's certificate followed by its chain, and then one with its unencrypted key", err)
		}
		text, _ := host.ReadText(s.host.FS, s.std.Abs(args[0]), 1<<20) // it has just been read
		if begun := strings.Count(string(text), "-----BEGIN CERTIFICATE-----"); begun > len(pair.Certificate) {
			return fmt.Errorf("only %d of the %d certificates in %s are complete; copy the file again", len(pair.Certificate), begun, args[0])
		}
		names := slices.Clone(pair.Leaf.DNSNames)
		for _, ip := range pair.Leaf.IPAddresses {
			names = append(names, ip.String())
		}
		if len(names) == 0 {
			return fmt.Errorf("the first certificate in %s has no subject alternative name, so clients would refuse it; issue one for the cluster's DNS name", args[0])
		}
		what, renews := fmt.Sprintf("for %+q, valid until %s", names, pair.Leaf.NotAfter.Format(time.DateOnly)), false
		doc, err := c.Update(ctx, "set-certificate "+what, func(next *cluster.Document) error {
			before := next.Spec.Clone()
			next.Revision, renews = next.Revision+1, next.Certificate != ""
			if err := next.SetCertificate(pair, s.host.Clock.Now()); err != nil {
				return err
			} else if err := s.checkOptions(&before, next, c.Self(next), true); err != nil || !*dryRun {
				return err
			}
			s.printf("The cluster can use the certificate %s.\n", what)
			return errDryRun
		})
		if err != nil {
			return unlessDryRun(err)
		}
		if s.printf("Accepted the certificate %s. ", what); renews {
			s.printf("The proxies use it within seconds.\n")
			return nil
		}
		s.printf("The proxies reload zone by zone, and then serve only HTTPS on port %d.\n", doc.Port("proxy"))
		s.printUnreached(doc)
		return nil
	})
}

func setOptions(next *cluster.Document, word, section string, options []string) error {
	file, err := next.File(word)
	for _, option := range options {
		if key, value, _ := strings.Cut(option, "="); err == nil {
			err = next.Set(file, section, strings.TrimSpace(key), value)
		}
	}
	next.Revision++
	return err
}

// checkChange returns an error if new options would break the cluster. With force, they need work only on this machine.
func (s *session) checkChange(ctx context.Context, c *agent.Client, before *cluster.Spec, next *cluster.Document, force bool) error {
	if err := s.checkOptions(before, next, c.Self(next), force); err != nil || force {
		return err
	}
	var unchecked []string
	err := next.CheckAccess(before)
	if err == nil {
		unchecked, err = c.Check(ctx, &next.Spec)
	}
	if err != nil {
		return fmt.Errorf("%w; --force overrides this", err)
	} else if len(unchecked) > 0 {
		fmt.Fprintf(s.std.Err, "warning: the change has not been checked on %s, where the agent is down or refuses this machine\n", strings.Join(unchecked, ", "))
	}
	return nil
}

// checkOptions builds every daemon with the new files, as if this machine ran them all.
func (s *session) checkOptions(before *cluster.Spec, next *cluster.Document, self *cluster.Node, force bool) error {
	if err := next.Spec.Validate(); err != nil {
		return err
	}
	check := func(spec cluster.Spec) ([]string, error) {
		trial := *self
		trial.OwnConfig, trial.Disks = false, []cluster.Disk{{State: cluster.Active}}
		if trial.Root == "" {
			trial.Root = "/srv/node"
		}
		spec.Nodes = []cluster.Node{trial}
		return s.dir.CheckSpec(s.host, &spec, &trial)
	}
	known, _ := check(*before) // the change may be what repairs it
	advice, err := check(next.Spec)
	if advice = slices.DeleteFunc(advice, func(line string) bool { return slices.Contains(known, line) }); err != nil || force || len(advice) == 0 {
		return err
	}
	return fmt.Errorf("%s; --force overrides this", advice[0])
}

// checkTLSMode returns an error if the mode of TLS changes before every node runs with the last one.
func checkTLSMode(ctx context.Context, c *agent.Client, before *cluster.Spec, next *cluster.Document) error {
	var modes []config.TLSMode
	for _, spec := range []*cluster.Spec{before, &next.Spec} {
		sw, err := spec.Swift()
		if err != nil {
			return err
		}
		modes = append(modes, sw.NodeTLS.Mode)
	}
	if step := modes[1] - modes[0]; step == 0 {
		return nil
	} else if step*step > 1 {
		return errors.New("the mode of TLS can move only one place at a time")
	}
	statuses, _ := c.Statuses(ctx, next) // a node that is missing has version 0
	if outdated := before.Outdated(); len(outdated) > 0 {
		statuses[outdated[0].Name] = agent.Status{}
	}
	for _, n := range next.Nodes {
		if s := statuses[n.Name]; n.ID != 0 && (s.Version != next.Version-1 || s.Problem != "") {
			return fmt.Errorf("%s does not run with the present mode of TLS yet; try again when it does", n.Name)
		}
	}
	return nil
}

func (s *session) lockOutCommand(f *pflag.FlagSet) action {
	consent := s.consentOptions(f)
	return s.withClient(func(ctx context.Context, c *agent.Client, args []string) error {
		_, err := c.Update(ctx, "lock-out "+args[0], func(next *cluster.Document) error {
			n, disk, err := next.Split(args[0])
			if err != nil {
				return err
			} else if disk != "" || n == c.Self(next) {
				return usagef("%q is not another machine", args[0])
			}
			next.LockOut(n)
			next.Revision++
			s.printf("%s counts as down until it is reset and joins again, or until \"apus cluster remove --failed %s\".\n", n.Name, n.Name)
			if sw, err := next.Swift(); err != nil || sw.NodeTLS.Mode != config.TLSRequire {
				s.printf("The storage servers do not require TLS, so they still accept it. Stop it, or block its address.\n")
			}
			err, consent.yes = consent.ask(nil), true // once
			return err
		})
		return unlessDryRun(err)
	})
}

func (s *session) pauseCommand(*pflag.FlagSet) action {
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		_, err := c.Update(ctx, "pause", func(next *cluster.Document) error {
			next.Paused, next.Forced = true, false
			return nil
		})
		if err == nil {
			s.printf("Paused. The replicators finish the present step, and the rings then stay as they are.\n")
		}
		return err
	})
}

func (s *session) resumeCommand(f *pflag.FlagSet) action {
	interval := f.Duration("step-interval", 0, "least time between two changes of the rings (2m in a new cluster; at least 20s)")
	force := f.Bool("force", false, "take one step although the data is not healthy, as when full disks keep it from being replicated")
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		if *interval < 0 || *interval > 30*24*time.Hour {
			return usagef("--step-interval is %v; it must be from 0, which means 20s, to 720h", *interval)
		}
		_, err := c.Update(ctx, "resume"+map[bool]string{true: " --force"}[*force], func(next *cluster.Document) error {
			if next.Paused, next.Forced = false, *force; f.Changed("step-interval") {
				next.StepInterval = *interval
			}
			return nil
		})
		if err == nil {
			s.printf("The reconciler is running.\n")
		}
		return err
	})
}

func (s *session) historyCommand(*pflag.FlagSet) action {
	return s.withClient(func(ctx context.Context, c *agent.Client, _ []string) error {
		t := tabwriter.NewWriter(s.std.Out, 0, 8, 2, ' ', 0)
		fmt.Fprintln(t, "VERSION\tTIME\tBY\tCHANGE")
		for _, change := range slices.Backward(s.document(ctx, c, agent.Final).History) {
			fmt.Fprintf(t, "%d\t%s\t%s\t%s\n", change.Version, change.At.Format(time.RFC3339), change.By, change.What)
		}
		return t.Flush()
	})
}
