package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/host"
	"apus/impl/lib/usertext"
)

// This file has "apus cluster set-address". It changes the cluster's document and this machine's identity, and can be
// repeated after either.

// quorumTimeout limits the wait for an election, and for an operator who starts the agent by hand.
const quorumTimeout = 2 * time.Minute

// move is one run of the command.
type move struct {
	*consent
	// to is this machine with its new address.
	to cluster.Node
	// isSoleVoter means that only this machine's agent can commit the change.
	isSoleVoter bool
}

func (s *session) addressCommand(f *pflag.FlagSet) action {
	m := &move{consent: s.consentOptions(f)}
	return func(ctx context.Context, args []string) error {
		if err := s.withClient(m.plan)(ctx, args); err != nil {
			return unlessDryRun(err)
		} else if err := m.carryOut(ctx); err != nil {
			return err
		}
		s.printf("%s is at %s now. \"apus cluster status\" shows when it serves.\n", m.to.Name, m.to.IP)
		return nil
	}
}

// plan returns nil if the change is possible, and the operator wants it.
func (m *move) plan(ctx context.Context, c *agent.Client, args []string) (err error) {
	doc := c.Installed
	if r, err := c.Read(ctx, agent.Current); err == nil {
		doc = r.Document
	}
	statuses, failures := c.Statuses(ctx, doc)
	self := c.Self(doc)
	if err := c.Explain(ctx, doc, statuses, failures); err != nil {
		return err
	} else if self == nil || doc.Released {
		return errors.New(`this machine has been removed from the cluster, or released; "apus cluster reset" erases its state`)
	}
	if m.to = *self; len(args) > 0 {
		m.to.IP = args[0]
	} else if m.to.IP, err = m.onlyAddress("as the argument"); err != nil {
		return err
	}
	next, listensAt := doc.Successor(), m.dir.IP(m.host.FS)
	if m.to.IP == self.IP && m.to.IP == listensAt {
		return fmt.Errorf("%s is at %s already; name its new address", self.Name, self.IP)
	} else if err := cmp.Or(next.SetAddress(c.Self(next), m.to.IP), next.Spec.Validate()); err != nil {
		return err
	}
	if m.to.IP != listensAt { // otherwise an earlier run has checked it, and the agent has the ports
		if err := m.checkAddress(&m.to, "as the argument"); err != nil {
			return err
		}
	}
	if m.isSoleVoter, err = checkVoters(doc, self, statuses); err != nil {
		return err
	}
	m.printMove(&m.to, map[bool]string{true: listensAt, false: self.IP}[self.IP == m.to.IP])
	return m.ask(nil)
}

// checkVoters returns an error unless the other agents can commit a change without a node's, or that is the only voter.
func checkVoters(doc *cluster.Document, self *cluster.Node, statuses map[string]agent.Status) (isSoleVoter bool, err error) {
	voters, responding := []uint64{}, 0
	if !slices.ContainsFunc(doc.Nodes, func(n cluster.Node) bool { return n.ID != 0 && n.ID != self.ID }) {
		return true, nil
	}
	for _, n := range doc.Nodes {
		if s := statuses[n.Name]; len(voters) == 0 || s.ID != 0 && s.Leader == s.ID { // only the leader is sure to know them
			voters = s.Voters
		}
	}
	for _, n := range doc.Nodes {
		if s := statuses[n.Name]; n.ID != self.ID && slices.Contains(voters, s.ID) && !s.Abstains {
			responding++
		}
	}
	if isSoleVoter = slices.Equal(voters, []uint64{self.ID}); isSoleVoter || 2*responding > len(voters) {
		return isSoleVoter, nil
	}
	return false, errors.New("too few of the other agents respond; start them. If their addresses have changed too, " +
		"let them also have their old ones until each has run this command")
}

// printMove shows the plan for a machine that has a new address.
func (s *session) printMove(n *cluster.Node, from string) {
	s.printf("%s moves from %s to %s. Its disks keep their data and their places in the rings, so no data moves.\n", n.Name, from, n.IP)
	if n.OwnConfig {
		s.printf("It has its own configuration: change bind_ip there, and restart its servers.\n")
	} else {
		s.printf("Its servers restart, and the other machines reach them within half a minute.\n")
	}
	s.printf("Change the address in your DNS, load balancer and Prometheus too.\n")
}

// carryOut stops the agent, which would not hear of the change at its old address. The other agents then commit the
// change before this machine is touched, unless they need its agent for that.
func (m *move) carryOut(ctx context.Context) error {
	dir, servers := string(m.dir), !m.to.OwnConfig
	commit := func() error { return m.withClient(m.commit)(ctx, nil) }
	first := commit
	if m.isSoleVoter {
		first = nil
	}
	err := m.sys.Stop(ctx, dir, false)
	if err == nil {
		err = m.dir.SetIP(m.host.FS, m.to.IP, first)
	}
	if err == nil {
		err = cmp.Or(m.protect(), m.sys.Stop(ctx, dir, servers))
	}
	started, failed := m.sys.Start(context.WithoutCancel(ctx), dir, servers)
	if err = cmp.Or(err, failed); err == nil && !started {
		m.printf("Start the agent now, and restart the servers:\n\n    apus cluster agent --dir %s\n\n", usertext.ShellWord(dir))
	}
	if err == nil && m.isSoleVoter {
		err = commit()
	}
	if err != nil {
		return fmt.Errorf("%w; then run this command again", err)
	}
	return nil
}

func (m *move) commit(ctx context.Context, c *agent.Client, _ []string) error {
	for begun := host.StartStopwatch(); begun.Elapsed() < quorumTimeout && ctx.Err() == nil; _ = host.Sleep(ctx, time.Second/2) {
		if r, err := c.Read(ctx, agent.Current); err == nil && r.Freshness != agent.Stale {
			break
		}
	}
	_, err := c.Update(ctx, "set-address "+m.to.IP, func(next *cluster.Document) error {
		next.Revision++
		return next.SetAddress(c.Self(next), m.to.IP)
	})
	return err
}
