package aio

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"apus/impl/daemon"
	"apus/impl/group"
)

// StopNode stops the servers and daemons of storage node n, counted from 1, after their requests in
// progress. The node keeps its data and refuses connections. Stopping a stopped node does nothing.
func (c *Cluster) StopNode(n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkNode(n); err != nil || c.nodes[n-1] == nil {
		return err
	}
	if err := c.prepareForFailure(n - 1); err != nil {
		return err
	}
	err := stop(c.nodes[n-1])
	c.setNode(n-1, nil)
	return err
}

// noNode is the argument of prepareForFailure if any node may fail.
const noNode = -1

// prepareForFailure lets the cluster serve without c.nodes[leaving]. A partition of a strong policy needs all nodes
// until it has voters, and a test may stop one before the daemons' own first pass ends.
func (c *Cluster) prepareForFailure(leaving int) error {
	if c.config.Nodes == 1 {
		return nil
	}
	var passes errgroup.Group
	for i := range c.nodes {
		catchesUpOthers := i == leaving && c.config.Consistency == Strong
		if !c.hasVoters || catchesUpOthers {
			passes.Go(func() error { return c.establishVoters(i) })
		}
	}
	if err := passes.Wait(); err != nil {
		return err
	}
	c.hasVoters = true
	return nil
}

// establishVoters runs a pass of the replicators of c.nodes[i]. An eventually consistent cluster needs voters only for IAM's records.
func (c *Cluster) establishVoters(i int) error {
	if c.config.Consistency != Strong {
		return c.runPass(i, "object-replicator", map[string]string{"establish_voters": "true", "override_policies": "0"})
	}
	for _, kind := range []daemon.Kind{"container-replicator", "object-replicator", "object-reconstructor"} {
		if err := c.runPass(i, kind, nil); err != nil {
			return err
		}
	}
	return nil
}

// runPass runs one pass of a daemon of c.nodes[i], with further options.
func (c *Cluster) runPass(i int, kind daemon.Kind, more map[string]string) error {
	g, name := c.newGroup(), nodeName(i)
	g.Overrides = func(kind daemon.Kind) map[string]string {
		options := map[string]string{}
		maps.Copy(options, more)
		maps.Copy(options, c.config.overrides(kind))
		return options
	}
	c.building.Lock()
	d, err := g.Add(g.Host(name, name), kind, c.nodeEtc(i)+"/"+string(kind.Home())+".conf")
	c.building.Unlock()
	if err != nil {
		return err
	}
	return d.Once(context.Background())
}

// StartNode restarts storage node n, and returns when it serves requests. Replication later brings
// it the writes that it missed. Starting a running node does nothing. A node whose device is out of
// service stays stopped, and the error says why.
func (c *Cluster) StartNode(n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.checkNode(n); err != nil || c.nodes[n-1] != nil {
		return err
	}
	if err := c.launchNode(n - 1); err != nil {
		return err
	}
	if err := c.awaitReady(context.Background(), c.nodes[n-1]); err != nil {
		return err
	}
	err := c.nodes[n-1].checkDevices()
	if err != nil {
		err = errors.Join(err, stop(c.nodes[n-1]))
		c.setNode(n-1, nil)
	}
	return err
}

var errStopped = errors.New("the cluster is closed, or a daemon has failed and Close returns its error")

func (c *Cluster) checkNode(n int) error {
	if c.nodes == nil {
		return errStopped
	}
	if n < 1 || n > len(c.nodes) {
		return fmt.Errorf("there is no node %d; the nodes are 1 to %d", n, len(c.nodes))
	}
	return nil
}

// node is the running daemons of the proxy or of a storage node. A stopped node is nil.
type node struct {
	cancel  context.CancelFunc
	ready   chan struct{} // closed when the servers are listening
	exited  errgroup.Group
	daemons []group.Member
}

// checkDevices returns why a device of the node is out of service, or nil.
func (n *node) checkDevices() error {
	for _, d := range n.daemons {
		if err := d.CheckDevices(); err != nil {
			return err
		}
	}
	return nil
}

// newGroup returns an empty group for the daemons of one node.
func (c *Cluster) newGroup() *group.Group {
	g := group.New(c.log, c.hosts)
	g.Shared, g.Started, g.Overrides = &c.shared, c.front.started, c.config.overrides
	if c.front.memory != nil {
		g.Files = c.front.memory
	}
	return g
}

// launchNode starts c.nodes[i] without waiting for it.
func (c *Cluster) launchNode(i int) error {
	g, name := c.newGroup(), nodeName(i)
	h := g.Host(name, name)
	h.Spares = &c.spares
	if err := g.AddNode(h, c.nodeEtc(i)); err != nil {
		return err
	}
	c.setNode(i, c.launch(g))
	return nil
}

// launch starts the daemons of g. If one fails, it closes c.done.
func (c *Cluster) launch(g *group.Group) *node {
	ctx, cancel := context.WithCancel(context.Background())
	n := &node{cancel: cancel, ready: make(chan struct{}), daemons: g.Daemons}
	g.Start(ctx)
	n.exited.Go(func() error {
		if g.AwaitReady() {
			close(n.ready)
		}
		<-g.Stopping()
		if ctx.Err() == nil {
			c.cancel()
		}
		return g.Wait()
	})
	return n
}

func (c *Cluster) awaitReady(ctx context.Context, n *node) error {
	select {
	case <-n.ready:
		return ctx.Err()
	case <-ctx.Done():
		return ctx.Err()
	case <-c.done:
		return errStopped
	}
}

// stop stops nodes concurrently.
func stop(nodes ...*node) (err error) {
	running := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n == nil })
	for _, n := range running {
		n.cancel()
	}
	for _, n := range running {
		err = errors.Join(err, n.exited.Wait())
	}
	return err
}
