package cluster

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
)

// This file has the edits of a spec that concern machines and disks.

// Volume is a disk that its machine has inspected.
type Volume struct {
	Path string `json:"path"`
	Size uint64 `json:"size"`
	// HasData reports that it holds accounts, containers or objects.
	HasData bool `json:"has_data"`
}

// Applicant is a machine that wants to join.
type Applicant struct {
	// Node has no disks. Its region and zone are negative if the cluster is to choose them.
	Node    Node     `json:"node"`
	Volumes []Volume `json:"volumes"`
	// HasFiles reports that it has a configuration, whether or not it keeps that.
	HasFiles bool `json:"has_files"`
	// TakesConfig is the operator's consent that a machine which was adopted gets the cluster's configuration.
	TakesConfig bool `json:"takes_config"`
}

// Join adds a machine, or gives the place of one with the same address to a new agent. That is how the machines of an
// adopted cluster join, and one whose system has been installed again. That may have a new name if it brings its data.
func (s *Spec) Join(a Applicant) error {
	if err := s.place(a); err != nil {
		return err
	}
	if n := s.Member(a.Node.ID); n != nil {
		n.Config = s.Digest(n)
	}
	return nil
}

func (s *Spec) place(a Applicant) error {
	n := a.Node
	if known := s.nodeAt(n.IP); known != nil {
		return s.rejoin(known, a)
	} else if namesake := s.nodeNamed(n.Name); namesake != nil {
		return fmt.Errorf("%w, or name the disks with its data if this is that machine", errNameTaken(namesake))
	}
	if n.State, n.Disks = Active, nil; n.Region < 0 {
		n.Region = 1
	}
	if n.Zone < 0 {
		n.Zone = 1
		for _, o := range s.Nodes {
			n.Zone = max(n.Zone, o.Zone+1)
		}
	}
	s.Nodes = append(s.Nodes, n)
	return s.AddDisks(&s.Nodes[len(s.Nodes)-1], a.Volumes)
}

func (s *Spec) nodeNamed(name string) *Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return &s.Nodes[i]
	}
	return nil
}

func (s *Spec) nodeAt(ip string) *Node {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.IP == ip }); i >= 0 {
		return &s.Nodes[i]
	}
	return nil
}

func errFailed(n *Node) error {
	return fmt.Errorf("%s at %s has been marked as failed; wait until \"apus cluster status\" no longer lists it, and empty its disks", n.Name, n.IP)
}

func errNameTaken(by *Node) error {
	return fmt.Errorf("the cluster already has a machine called %s, at %s; choose another name with --name", by.Name, by.IP)
}

// hasDataOf reports whether the applicant has data at the path of one of a node's disks.
func (a Applicant) hasDataOf(n *Node) bool {
	return slices.ContainsFunc(a.Volumes, func(v Volume) bool { return v.HasData && n.diskAt(v.Path) != nil })
}

// diskAt returns the disk with a path, or nil.
func (n *Node) diskAt(dir string) *Disk {
	if path.Dir(dir) != n.Root {
		return nil
	}
	return n.Disk(path.Base(dir))
}

func (s *Spec) rejoin(n *Node, a Applicant) error {
	adopted, namesake := n.ID == 0 && n.OwnConfig, s.nodeNamed(a.Node.Name)
	switch {
	case n.State == Failed:
		return errFailed(n)
	case namesake != nil && namesake != n:
		return errNameTaken(namesake)
	case !adopted && namesake == nil && !a.hasDataOf(n):
		return fmt.Errorf("the address %s is that of %s, whose data is not on these disks; to take its place, add --name %s, or else choose another address with --address",
			n.IP, n.Name, n.Name)
	case n.OwnConfig && !a.HasFiles && !a.TakesConfig:
		return fmt.Errorf("%s was adopted with its own files, but has no swift.conf; restore them, name their directory with --dir, or add --replace-config", n.IP)
	case n.Root == "" && !a.HasFiles && len(n.Disks) > 0 && len(a.Volumes) == 0:
		return fmt.Errorf("the rings have disks of %s; name them, as in /srv/node/*", n.IP)
	case a.Node.Zone >= 0 && a.Node.Zone != n.Zone, a.Node.Region >= 0 && a.Node.Region != n.Region:
		return fmt.Errorf("%s is in region %d and zone %d; join without --region and --zone", n.Name, n.Region, n.Zone)
	}
	n.Name, n.ID, n.Key, n.AgentKey, n.OwnConfig = a.Node.Name, a.Node.ID, a.Node.Key, a.Node.AgentKey, a.Node.OwnConfig
	if adopted {
		n.Root, n.Directories = a.Node.Root, a.Node.Directories
	}
	if n.Root == "" && len(a.Volumes) > 0 {
		n.Root = path.Dir(a.Volumes[0].Path)
	}
	var added []Volume
	for _, v := range a.Volumes {
		if d := n.diskAt(v.Path); d != nil {
			d.Size = v.Size
		} else {
			added = append(added, v)
		}
	}
	return s.AddDisks(n, added)
}

// AddDisks gives a machine new disks, which all rings use that can.
func (s *Spec) AddDisks(n *Node, volumes []Volume) error {
	for i, v := range volumes {
		dir, name := path.Split(v.Path)
		n.Root = cmp.Or(n.Root, path.Clean(dir))
		switch {
		case n.State != Active:
			return fmt.Errorf("%s is %s; run \"apus cluster undrain %s\" first", n.Name, n.State, n.Name)
		case path.Clean(dir) != n.Root:
			return fmt.Errorf("%s is not in %s; mount all disks of %s there", v.Path, n.Root, n.Name)
		case slices.ContainsFunc(volumes[:i], func(o Volume) bool { return o.Path == v.Path }):
			return fmt.Errorf("%s is named twice", v.Path)
		case n.Disk(name) != nil:
			return fmt.Errorf("%s:%s is already in the cluster; after swapping the disk, run \"apus cluster replace %s:%s\"", n.Name, name, n.Name, name)
		case v.HasData:
			return fmt.Errorf("%s on %s holds data, which could bring deleted objects back; use an empty disk, or \"apus cluster adopt\" for its cluster. "+
				"A machine that is still in this cluster keeps its data if it joins with its old paths, and its old --name or --address", v.Path, n.Name)
		}
		d := Disk{Name: name, Size: v.Size, State: Active, Weights: map[string]float64{}}
		for _, r := range s.Rings {
			if s.takesDisk(r) {
				d.Weights[r.Name] = s.weightOf(v.Size)
			}
		}
		n.Disks = append(n.Disks, d)
	}
	return nil
}

func (s *Spec) weightOf(size uint64) float64 {
	return max(math.Round(float64(size)/(1<<30)*s.WeightPerGiB*100)/100, 0.01)
}

// Resize gives a disk that has been swapped the weights for its new size.
func (s *Spec) Resize(d *Disk, size uint64) {
	const tolerance = 0.02 // disks of one model differ too little to move data for it
	ratio := float64(size) / float64(d.Size)
	if d.Size != 0 && math.Abs(ratio-1) > tolerance {
		for name, w := range d.Weights {
			d.Weights[name] = math.Round(w*ratio*100) / 100
		}
	}
	d.Size = size
}

// Selection is a machine, or one of its disks.
type Selection struct {
	Node *Node
	Disk *Disk // nil for the machine
}

// Select resolves MACHINE or MACHINE:DISK. The machine is a name or an address, and the disk a name or a path.
func (s *Spec) Select(text string) (Selection, error) {
	n, disk, err := s.Split(text)
	if err != nil || disk == "" {
		return Selection{Node: n}, err
	}
	if d := n.Disk(strings.TrimPrefix(path.Clean(disk), n.Root+"/")); d != nil {
		return Selection{n, d}, nil
	}
	var names []string
	for _, d := range n.Disks {
		names = append(names, d.Name)
	}
	return Selection{}, fmt.Errorf("%s has no disk %q; it has: %s", n.Name, disk, cmp.Or(strings.Join(names, ", "), "none"))
}

// Split returns the machine in MACHINE or MACHINE:DISK, and the text of the disk.
func (s *Spec) Split(text string) (n *Node, disk string, err error) {
	machine := text
	for range 2 { // an IPv6 address has colons
		if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.Name == machine || n.IP == machine }); i >= 0 {
			return &s.Nodes[i], disk, nil
		}
		if i := strings.LastIndex(text, ":"); i >= 0 && i < len(text)-1 {
			machine, disk = text[:i], text[i+1:]
		}
	}
	return nil, "", fmt.Errorf("the cluster has no machine %q; \"apus cluster status\" lists them", machine)
}

func (sel Selection) String() string {
	if sel.Disk == nil {
		return sel.Node.Name
	}
	return sel.Node.Name + ":" + sel.Disk.Name
}

// Disks returns the selected disks.
func (sel Selection) Disks() (disks []*Disk) {
	for i := range sel.Node.Disks {
		if d := &sel.Node.Disks[i]; sel.Disk == nil || sel.Disk == d {
			disks = append(disks, d)
		}
	}
	return disks
}

// SetState changes the state of the selection. A disk that has been marked as failed stays so, because its data is getting old.
// Making an active disk active ends its being out.
func (sel Selection) SetState(to State) error {
	n := sel.Node
	switch {
	case n.State == Failed, sel.Disk != nil && sel.Disk.State == Failed:
		return fmt.Errorf("%s has been marked as failed; once it has left the cluster, it can be added again without data", sel)
	case sel.Disk != nil && n.State != Active && to != Failed:
		return fmt.Errorf("all of %s is %s; name the machine instead of a disk", n.Name, n.State)
	}
	for _, d := range sel.Disks() {
		if d.State == Active && to == Active {
			d.Out = false
		} else if d.State != Failed {
			d.State = to
		}
	}
	if sel.Disk != nil {
		return nil
	}
	if n.State = to; to == Failed {
		n.ID, n.Key, n.AgentKey = 0, "", ""
	}
	return nil
}

// LockOut makes the other machines refuse a machine, and the tokens that it may know. Its disks stay in the rings, and it can join again.
func (s *Spec) LockOut(n *Node) { n.ID, n.Key, n.AgentKey, s.Invitations = 0, "", "", nil }
