package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/lib/panics"
)

const joinAgain = `run "apus cluster reset --force" here, and join this machine again with its disks`

// ErrExcluded marks the errors of a machine that the cluster no longer counts on.
var ErrExcluded = errors.New("the other machines refuse this one")

var errOtherLineage = errors.New("the agent belongs to another cluster, or one of the two machines is from before a recovery")

// isRejection reports whether an error shows that an agent runs, and that one side does not accept the other.
func isRejection(err error) bool {
	return nodetls.IsRefusal(err) || errors.Is(err, nodetls.ErrNotMember) || errors.Is(err, errOtherLineage)
}

// Standing returns an error that tells the operator what to do, if the other agents refuse this machine for good.
// The reason comes from agents that the machine cannot authenticate, so no agent may act on it. It is reported, and
// ErrExcluded lets an operator who runs "apus cluster reset" on this machine omit --force.
func (c *Client) Standing(ctx context.Context) error {
	doc := c.newest()
	statuses, failures := c.Statuses(ctx, doc)
	return c.Explain(ctx, doc, statuses, failures)
}

// Explain is like Standing, with the results of Statuses.
func (c *Client) Explain(ctx context.Context, doc *cluster.Document, statuses map[string]Status, failures map[string]error) error {
	isAlone := !slices.ContainsFunc(doc.Nodes, func(n cluster.Node) bool { return statuses[n.Name].ID != 0 && c.ipOf(&n) != c.self.IP })
	standings := make([]cluster.Standing, len(doc.Nodes))
	var wg panics.WaitGroup
	for i, n := range doc.Nodes {
		if isRejection(failures[n.Name]) && c.ipOf(&n) != c.self.IP {
			wg.Go(func() { standings[i] = c.askStanding(ctx, doc, n.IP) })
		}
	}
	wg.Wait()
	var problem error
	for i, standing := range standings {
		switch n := doc.Nodes[i]; {
		case standing == cluster.Superseded:
			return fmt.Errorf(`%w, because the cluster has been recovered without it; "apus cluster reset" erases its state, and it can then join again; `+
				`empty its disks first if it has been removed with --failed`, ErrExcluded)
		case standing == cluster.ShutOut:
			return fmt.Errorf(`%w, so it has been removed or locked out; "apus cluster reset" erases its state, and it can then join again`, ErrExcluded)
		case standing == cluster.Foreign && isAlone:
			problem = fmt.Errorf(`the agent at %s belongs to another cluster; if this machine's cluster is gone, "apus cluster reset --force" erases its state`, n.IP)
		case standing == cluster.PreUpgrade:
			problem = fmt.Errorf("this machine has been restored from before the upgrade, so the other agents refuse its key; %s", joinAgain)
		case standing == cluster.LaterEpoch:
			problem = fmt.Errorf(`the agent of %s has another epoch, so either it or this machine is from before a recovery; `+
				`run "apus cluster reset --force" on that one, and join it again`, n.Name)
		case standing == cluster.Forgotten:
			problem = fmt.Errorf(`the agent of %s lacks changes that this machine has, and refuses it; if %[1]s has been restored from an older copy, `+
				`run "apus cluster reset --force" there, and join it again with its disks`, n.Name)
		}
	}
	return problem
}

// askStanding asks the agent at an address why it rejects this machine.
func (c *Client) askStanding(ctx context.Context, doc *cluster.Document, ip string) (standing cluster.Standing) {
	body, _ := json.Marshal(cluster.Claim{Lineage: doc.Lineage, Version: doc.Version, Key: c.presentedKey(), Change: doc.History[0].ID}) // it cannot fail
	anyone := backend.New(publicNet{c.host.Net, func(tls.ConnectionState) error { return nil }}, backend.Config{ConnTimeout: connTimeout, NodeTimeout: connTimeout, Log: c.host.Log})
	defer anyone.Close()
	text, _ := exchange(ctx, anyone, &backend.Request{Method: http.MethodPost, Addr: address(ip, JoinPort), Path: "/standing"}, body)
	_ = json.Unmarshal(text, &standing) // without a response there is no objection
	return standing
}
