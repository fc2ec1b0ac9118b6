package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/storage/health"
)

// Format is the format of the documents that this release writes. An agent would drop the fields that it does not know,
// so it refuses a later one. A cluster keeps format 1 until all its agents can read format 2; see [Document.Upgrade].
const Format = 2

// Document is the state of a managed cluster.
type Document struct {
	Format int `json:"format"`
	Lineage
	Version uint64   `json:"version"`
	Keys    KeyStage `json:"keys,omitempty"`
	Spec    `json:"spec"`
	// Builders holds the rings that have been built, by name.
	Builders map[string]Builder `json:"builders"`
	// RingsVersion is the Version in which a ring has last changed.
	RingsVersion uint64   `json:"rings_version"`
	Progress     Progress `json:"progress"`
	// History holds the last changes, newest first.
	History []Change `json:"history"`
}

// Spec is what the cluster should be.
type Spec struct {
	// Revision counts the changes of the Spec. A plan is valid for one revision.
	Revision uint64 `json:"revision"`
	Nodes    []Node `json:"nodes"`
	Rings    []Ring `json:"rings"`
	// Files holds the configuration files by name, without the values that differ between nodes.
	Files map[string]string `json:"files"`
	// CA holds the certificate and the key of the cluster's CA, in PEM.
	CA string `json:"ca"`
	// Certificate holds the proxies' certificate chain and key, in PEM, if the agents distribute them. It needs format 2.
	Certificate string       `json:"certificate,omitempty"`
	Invitations []Invitation `json:"invitations"`
	// MinNodes is the number of machines with disks for which the first rings wait.
	MinNodes int `json:"min_nodes"`
	// WeightPerGiB gives a new disk its weight.
	WeightPerGiB float64 `json:"weight_per_gib"`
	// StepInterval is how long every node must have had the rings before they change again.
	StepInterval time.Duration `json:"step_interval"`
	Paused       bool          `json:"paused"`
	// RepairAfter is the operator's choice for self-repair; see GracePeriod.
	RepairAfter time.Duration `json:"repair_after,omitempty"`
	// Forced lets the next step ignore the health of the data.
	Forced bool `json:"forced"`
	// Released means that the operator manages the files now. It is final.
	Released bool `json:"released"`
}

// Node is a machine.
type Node struct {
	Name   string `json:"name"`
	IP     string `json:"ip"`
	Region int    `json:"region"`
	Zone   int    `json:"zone"`
	// ID identifies its agent. It is 0 before a machine of an adopted cluster has joined, and after a machine has been locked out.
	// Key is the fingerprint with which its servers may connect to the others, if any, and AgentKey that of its agent.
	ID       uint64 `json:"id"`
	Key      string `json:"key"`
	AgentKey string `json:"agent_key,omitempty"`
	// Root is the directory that contains the disks. Directories means that they need not be mount points.
	Root        string `json:"root"`
	Directories bool   `json:"directories"`
	// OwnConfig means that the machine was set up by hand. It gets only rings and certificates.
	OwnConfig bool `json:"own_config"`
	// Config is the Digest of the configuration that it may load. The reconciler advances it for one zone at a time.
	Config string `json:"config"`
	State  State  `json:"state"`
	Disks  []Disk `json:"disks"`
	// Out means that self-repair has found the machine dead, so that no step waits for it. Maintenance keeps it from that.
	Out         bool `json:"out,omitempty"`
	Maintenance bool `json:"maintenance,omitempty"`
	// Fenced makes the servers of the others refuse a machine that is out and has left the rings. It could otherwise start
	// without its agent, and replicate old data by its old rings.
	Fenced bool `json:"fenced,omitempty"`
}

// Disk is a device of a node.
type Disk struct {
	Name  string `json:"name"`
	Size  uint64 `json:"size"`
	State State  `json:"state"`
	// Weights has the rings that use the disk, by name.
	Weights map[string]float64 `json:"weights"`
	// Out means that self-repair has found the disk dead. Whatever its State, its data is then rebuilt, and it leaves the rings.
	Out bool `json:"out,omitempty"`
	// Left is when it has left a ring for that reason, until it is in all again. Its data gets older meanwhile.
	Left time.Time `json:"left,omitzero"`
	// Missed names the rings whose partition power has been increased in that time. It returns to them once it has caught up.
	Missed []string `json:"missed,omitempty"`
}

// State says what is to become of a disk or a node.
type State string

// The states.
const (
	Active   State = "active"
	Draining State = "draining" // its data moves to other disks
	Removing State = "removing" // likewise, and it then leaves the cluster
	Failed   State = "failed"   // it leaves the cluster, and its data is rebuilt from the other replicas
)

// Ring describes a ring.
type Ring struct {
	Name      string `json:"name"`
	PartPower int    `json:"part_power"`
	Replicas  int    `json:"replicas"`
	// Pending marks the ring of a new policy. That is deprecated until every node knows it.
	Pending bool `json:"pending"`
}

// Server returns the kind of server that the ring lists, and the index of its storage policy.
func (r Ring) Server() (kind health.Kind, policy int) {
	name, index, _ := strings.Cut(r.Name, "-")
	policy, _ = strconv.Atoi(index) // 0 without one
	return health.Kind(name), policy
}

// Builder is a ring as it is.
type Builder struct {
	// File is the content of a builder file.
	File []byte `json:"file,omitempty"`
	// Hash stands for File in an encoded document. It counts only while File is nil, which it is in no document of an agent or a client.
	Hash string `json:"hash,omitempty"`
	// Converging means that the last step has changed the ring, so that its data may be moving and another step may improve it.
	Converging bool `json:"converging"`
	// Relink means that every machine has this ring of a partition power increase, so that the relinkers may run. It needs format 2.
	Relink bool `json:"relink,omitempty"`
}

// Sum returns the hash by which the builder file is stored.
func (b Builder) Sum() string {
	if b.File == nil {
		return b.Hash
	}
	sum := sha256.Sum256(b.File)
	return hex.EncodeToString(sum[:])
}

// Open parses the builder file.
func (b Builder) Open(now time.Time) (*builder.Builder, error) {
	return builder.Decode(func() time.Time { return now }, b.File)
}

// Ring returns the ring of the builder.
func (b Builder) Ring() (*ring.Ring, error) {
	opened, err := b.Open(time.Time{})
	if err != nil {
		return nil, err
	}
	return opened.Ring()
}

// Progress describes the rebalance in progress, in replicas of partitions. It is zero if there is none.
type Progress struct {
	Begun      time.Time `json:"begun,omitzero"`
	Reassigned int       `json:"reassigned"`
	Left       int       `json:"left"`
}

// Change is an entry in the history of a document.
type Change struct {
	Version uint64 `json:"version"`
	// ID is random. It tells a writer whose response was lost whether it has succeeded.
	ID   string    `json:"id"`
	At   time.Time `json:"at"`
	By   string    `json:"by"`
	What string    `json:"what"`
}

const historyLength = 200

// Successor returns a copy of d with the next version, for the caller to edit and then to pass to Record.
func (d *Document) Successor() *Document {
	next := *d
	next.Version++
	next.Spec, next.Builders = d.Clone(), maps.Clone(d.Builders)
	return &next
}

// Record adds the change that has led to d to its history.
func (d *Document) Record(c Change) {
	c.Version, c.What = d.Version, fmt.Sprintf("%.200s", c.What)
	d.History = append([]Change{c}, d.History[:min(len(d.History), historyLength-1)]...)
}

// Built reports whether all rings exist.
func (d *Document) Built() bool {
	return !slices.ContainsFunc(d.Rings, func(r Ring) bool { return d.Builders[r.Name].File == nil })
}

// Encode returns the document in JSON. From format 2, that has the hashes of the builder files instead of their content.
func (d *Document) Encode() []byte {
	short := *d
	if d.Format > 1 {
		short.Builders = maps.Clone(d.Builders)
		for name, b := range short.Builders {
			b.File, b.Hash = nil, b.Sum()
			short.Builders[name] = b
		}
	}
	return short.EncodeWhole()
}

// EncodeWhole is like Encode, but includes the builder files.
func (d *Document) EncodeWhole() []byte {
	whole := *d
	if d.Format == 1 {
		whole.Lineage = Lineage{}
	}
	text, err := json.Marshal(&whole)
	if err != nil {
		panic(err) // Validate has excluded the only values that fail
	}
	return text
}

// Decode is the inverse of Encode.
func Decode(text []byte) (*Document, error) {
	var d Document
	err := json.Unmarshal(text, &d)
	switch {
	case d.Format > Format:
		return nil, fmt.Errorf("the cluster's document has format %d, and this release of apus reads only %d; upgrade apus", d.Format, Format)
	case err != nil:
		return nil, fmt.Errorf("the cluster's document is damaged: %w", err)
	}
	if d.Format == 1 {
		ca, err := d.Authority()
		if err != nil {
			return nil, err
		}
		d.Lineage = Lineage{ca.clusterID(), firstEpoch}
	}
	return &d, d.Validate()
}

// BuilderHashes returns the hashes of the builder files that an encoded document needs, sorted.
func BuilderHashes(text []byte) (hashes []string) {
	var d struct {
		Builders map[string]struct{ Hash string }
	}
	_ = json.Unmarshal(text, &d) // Decode reports it
	for _, b := range d.Builders {
		if keyPattern.MatchString(b.Hash) {
			hashes = append(hashes, b.Hash)
		}
	}
	return slices.Sorted(slices.Values(hashes))
}

// Clone returns a copy that shares nothing with s.
func (s *Spec) Clone() Spec {
	c := *s
	c.Nodes, c.Rings, c.Files, c.Invitations = slices.Clone(s.Nodes), slices.Clone(s.Rings), maps.Clone(s.Files), slices.Clone(s.Invitations)
	for i := range c.Nodes {
		c.Nodes[i].Disks = slices.Clone(c.Nodes[i].Disks)
		for j, d := range c.Nodes[i].Disks {
			c.Nodes[i].Disks[j].Weights, c.Nodes[i].Disks[j].Missed = maps.Clone(d.Weights), slices.Clone(d.Missed)
		}
	}
	return c
}

// Member returns the node whose agent has an ID, or nil.
func (s *Spec) Member(id uint64) *Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.ID == id }); i >= 0 && id != 0 {
		return &s.Nodes[i]
	}
	return nil
}

// Disk returns the disk with a name, or nil.
func (n *Node) Disk(name string) *Disk {
	if i := slices.IndexFunc(n.Disks, func(d Disk) bool { return d.Name == name }); i >= 0 {
		return &n.Disks[i]
	}
	return nil
}

// Stores reports whether the node has a disk that takes new data.
func (n *Node) Stores() bool {
	return slices.ContainsFunc(n.Disks, func(d Disk) bool { return d.State == Active })
}
