package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"apus/impl/cluster"
	"apus/impl/host"
)

// A machine's address is in the document, which tells the others where to find it, and in its identity, which tells its
// agent where to listen. "apus cluster set-address" changes both.

// SetIP changes the address on which the agent listens. The agent must not be running. If commit is not nil, it must succeed first.
func (d Dir) SetIP(fsys host.FS, ip string, commit func() error) error {
	lock, err := d.lock(fsys)
	if err != nil {
		return err
	}
	defer lock.Close()
	id, err := d.readIdentity(fsys)
	if err == nil && commit != nil {
		err = commit()
	}
	if err != nil {
		return err
	}
	id.IP = ip
	return d.writeIdentity(fsys, id)
}

// explainListen adds the remedy to the error of listening on the node's own address.
func explainListen(ip string, err error) error {
	if err == nil || errors.Is(err, host.ErrAddrInUse) || errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf(`this machine cannot use its address %s (%w); if it has a new one, run "apus cluster set-address" here`, ip, err)
}

// CheckAddress returns an error unless this machine has the address that a document gives it, and its agent uses that.
func (c *Client) CheckAddress(doc *cluster.Document) error {
	if n := c.Self(doc); n == nil || doc.Released {
		return nil
	} else if n.IP != c.self.IP {
		return fmt.Errorf(`the cluster has this machine at %s, and its agent uses %s; run "apus cluster set-address" here with the right address`, n.IP, c.self.IP)
	}
	ln, err := c.host.Net.Listen(address(c.self.IP, 0))
	if err != nil {
		return explainListen(c.self.IP, err)
	}
	return ln.Close()
}

// ipOf returns the address of a node's agent. The client's own may have one that the document lacks.
func (c *Client) ipOf(n *cluster.Node) string {
	if n.ID == c.self.ID {
		return c.self.IP
	}
	return n.IP
}

// locate learns the members from one that sends from another address than the known one. An agent that has missed the
// change of its leader's address could otherwise never respond, and so never be sent that change.
func (c *Client) locate(ctx context.Context, id uint64, ip string) {
	known := c.newest()
	if n := known.Member(id); n != nil && ip != "" && ip != n.IP {
		moved := *n
		moved.IP = ip
		_, _ = c.fetch(ctx, &moved, known.Version) // the next message repeats it
	}
}
