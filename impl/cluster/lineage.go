package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Lineage identifies one sequence of documents. Versions of different lineages cannot be compared.
type Lineage struct {
	// Cluster is derived from the CA, and so outlasts a recovery.
	Cluster string `json:"cluster,omitempty"`
	// Epoch is the time of the "init" or "adopt" that began the sequence, in milliseconds, or else one more than the
	// epoch before. Unlike a counter, it also differs between two recoveries from one backup. It is firstEpoch in a
	// cluster that had format 1.
	Epoch int64 `json:"epoch,omitempty"`
}

const firstEpoch = 1

// Stamp returns the lineage as one word.
func (l Lineage) Stamp() string { return fmt.Sprint(l.Cluster, "/", l.Epoch) }

// Begin makes d the first document of a new lineage, whose epoch exceeds the one that d has.
func (d *Document) Begin(now time.Time) error {
	ca, err := d.Authority()
	if err == nil {
		d.Format, d.Version, d.Lineage = Format, 1, Lineage{ca.clusterID(), max(now.UnixMilli(), d.Epoch+1, firstEpoch+1)}
	}
	return err
}

func (a *Authority) clusterID() string {
	sum := sha256.Sum256(a.pair.Leaf.Raw)
	return hex.EncodeToString(sum[:8])
}

// Contradicts reports whether two committed documents name different changes for one version.
func (d *Document) Contradicts(o *Document) bool {
	if d.Version < o.Version {
		d, o = o, d
	}
	return d.hasOtherChange(o.Version, o.History[0].ID)
}

func (d *Document) hasOtherChange(version uint64, id string) bool {
	return slices.ContainsFunc(d.History, func(c Change) bool { return c.Version == version && c.ID != id })
}

// KeyStage says how far the agents of an upgraded cluster are with the change from their servers' keys to their own.
// A stage begins when every member has the one before, so that any two agents accept each other throughout.
type KeyStage string

// The stages that follow format 1.
const (
	KeysListed    KeyStage = "listed"    // agents accept both keys, and present the servers'
	KeysPresented KeyStage = "presented" // they accept both, and present their own
	KeysSeparate  KeyStage = ""          // they accept only their own
)

// PresentedKey returns the fingerprint of the key with which a node's agent and commands connect.
func (d *Document) PresentedKey(n *Node) string {
	if d.PresentsServerKeys() {
		return n.Key
	}
	return n.AgentKey
}

// PresentsServerKeys reports whether the agents still connect with their servers' keys.
func (d *Document) PresentsServerKeys() bool { return d.Format == 1 || d.Keys == KeysListed }

// AgentWithKey returns the member that may use the agents' API with a key, or nil.
func (d *Document) AgentWithKey(key string) *Node {
	i := slices.IndexFunc(d.Nodes, func(n Node) bool {
		return n.ID != 0 && (key == n.AgentKey || key == n.Key && d.Upgrading())
	})
	if i < 0 || key == "" {
		return nil
	}
	return &d.Nodes[i]
}

// Upgrading reports whether the document has a stage of the upgrade from format 1 ahead of it.
func (d *Document) Upgrading() bool { return d.Format == 1 || d.Keys != KeysSeparate }

// ErrFormat1 is the error for a change that a document of format 1 cannot hold.
var ErrFormat1 = errors.New(`the cluster's document has format 1 until all agents have started after the upgrade; ` +
	`start those that "apus cluster status" names, and try again`)

// UpgradeStages is the number of times that Upgrade is called for a cluster.
const UpgradeStages = 3

// NextStage returns the number of the stage that Upgrade would take, from 1.
func (d *Document) NextStage() int {
	switch {
	case d.Format == 1:
		return 1
	case d.Keys == KeysListed:
		return 2
	}
	return UpgradeStages
}

// Upgrade takes the next stage, and returns what that changes. agentKeys has the fingerprints of all members by their names.
func (d *Document) Upgrade(agentKeys map[string]string) (what string) {
	switch {
	case d.Format == 1:
		for i := range d.Nodes {
			d.Nodes[i].AgentKey = agentKeys[d.Nodes[i].Name]
		}
		d.Format, d.Keys = Format, KeysListed
		return "upgrade the cluster's document to format 2"
	case d.Keys == KeysListed:
		d.Keys = KeysPresented
		return "let the agents use their own keys"
	}
	d.Keys, d.Invitations = KeysSeparate, nil // the servers could create tokens until now
	return "close the agents to the servers' keys"
}

// Standing is what an agent can tell a machine that it refuses.
type Standing string

// The standings.
const (
	Unobjectionable Standing = ""
	Foreign         Standing = "foreign"     // it is of another cluster
	Superseded      Standing = "superseded"  // it is from before a recovery
	ShutOut         Standing = "shut out"    // it has been removed or locked out
	PreUpgrade      Standing = "pre-upgrade" // it is a member, restored from before the agents had their own keys
	LaterEpoch      Standing = "later epoch" // the agent is from before a recovery, or has been recovered with a slow clock
	Forgotten       Standing = "forgotten"   // the agent lacks changes that the machine has, and cannot catch up
)

// Claim is what a machine believes about its membership.
type Claim struct {
	Lineage
	Version uint64 `json:"version"`
	Key     string `json:"key"`
	// Change is the ID of the change that has led to Version.
	Change string `json:"change,omitempty"`
}

// Judge returns the standing of a machine. A document that is older than the claim, or of another history, proves no exclusion.
func (d *Document) Judge(c Claim) Standing {
	switch {
	case c.Cluster != d.Cluster:
		return Foreign
	case c.Epoch < d.Epoch:
		return Superseded
	case c.Epoch > d.Epoch:
		return LaterEpoch
	case d.AgentWithKey(c.Key) != nil:
		return Unobjectionable
	case slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.ID != 0 && n.Key == c.Key }):
		return PreUpgrade
	case c.Change != "" && d.hasOtherChange(c.Version, c.Change):
		return Forgotten
	case c.Version < d.Version:
		return ShutOut
	case c.Version > d.Version && d.countAgents() == 1: // it knows nobody from whom to learn
		return Forgotten
	}
	return Unobjectionable
}

func (d *Document) countAgents() (count int) {
	for _, n := range d.Nodes {
		if n.ID != 0 {
			count++
		}
	}
	return count
}
