package cluster

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"apus/impl/lib/usertext"
)

// Limits of a cluster.
const (
	MaxNodes     = 500
	MaxDisks     = 10_000
	MaxPartPower = 20
	MaxReplicas  = 64
	maxWeight    = 1e12
	maxName      = 253 // bytes; a pattern that counts them would slow down the start of every command
)

var (
	// namePattern matches the names of nodes, disks and files. They appear in paths, URLs and configuration files.
	namePattern   = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)
	addrPattern   = regexp.MustCompile(`^[A-Za-z0-9:][A-Za-z0-9.:_-]*$`)
	policyPattern = regexp.MustCompile(`^[A-Za-z0-9-]+$`)
	keyPattern    = regexp.MustCompile(`^[0-9a-f]{64}$`)
	ringPattern   = regexp.MustCompile(`^(account|container|object(-[1-9][0-9]{0,5})?)$`)
)

// CheckName returns an error unless a node or a disk may have a name.
func CheckName(what, name string) error {
	if len(name) > maxName || !namePattern.MatchString(name) {
		return fmt.Errorf("the %s %q is not valid%s; use up to 253 letters, digits, and after the first character . _ and -", what, name, usertext.Because(name, `[\w.-]`))
	}
	return nil
}

// CheckDir returns an error unless a configuration file can name a directory.
func CheckDir(dir string) error {
	if !path.IsAbs(dir) || checkValue(dir) != nil || strings.Contains(dir, "%") || strings.TrimSpace(dir) != dir {
		return fmt.Errorf("the directory %q cannot be used%s; choose an absolute path without %%, control characters and a space at its end",
			dir, usertext.Because(dir, `[^%\p{Cc}]`))
	}
	return nil
}

// Validate returns an error if the agents could not install the document.
func (d *Document) Validate() error {
	if d.Format < 1 || len(d.History) == 0 || d.History[0].Version != d.Version {
		return errors.New("the document lacks its format or its last change")
	}
	if err := d.validateIdentities(); err != nil {
		return err
	}
	for name, b := range d.Builders {
		if b.File == nil && !keyPattern.MatchString(b.Hash) {
			return fmt.Errorf("the builder %q has neither a file nor a hash", name)
		} else if !slices.ContainsFunc(d.Rings, func(r Ring) bool { return r.Name == name }) {
			return fmt.Errorf("the builder %q belongs to no ring", name)
		}
	}
	return d.Spec.Validate()
}

func (d *Document) validateIdentities() error {
	if d.Format == 1 {
		return nil
	} else if d.Cluster == "" || d.Epoch < firstEpoch {
		return errors.New("the document lacks its cluster ID or its epoch")
	}
	for _, n := range d.Nodes {
		if hasOwnKey := keyPattern.MatchString(n.AgentKey) && n.AgentKey != n.Key; n.ID != 0 && !hasOwnKey {
			return fmt.Errorf("the agent of %s has no key of its own", n.Name)
		}
	}
	return nil
}

// Validate returns an error if the spec contradicts itself or exceeds a limit.
func (s *Spec) Validate() error {
	seen, disks := map[string]bool{}, 0
	for _, n := range s.Nodes {
		if err := n.validate(); err != nil {
			return err
		}
		for _, key := range []string{"name " + n.Name, "address " + n.IP, fmt.Sprint("ID ", n.ID)} {
			if seen[key] {
				return fmt.Errorf("two machines have the %s", key)
			}
			seen[key] = key != "ID 0"
		}
		disks += len(n.Disks)
	}
	if len(s.Nodes) > MaxNodes || disks > MaxDisks {
		return fmt.Errorf("a managed cluster can have at most %d machines and %d disks", MaxNodes, MaxDisks)
	}
	if !slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.ID != 0 && n.State != Removing }) {
		return errors.New("no machine would be left in the cluster")
	}
	for _, r := range s.Rings {
		if err := r.validate(); err != nil {
			return err
		}
	}
	for name := range s.Files {
		if CheckName("file", name) != nil || !strings.HasSuffix(name, ".conf") {
			return fmt.Errorf("%q is not the name of a configuration file", name)
		}
	}
	if _, err := s.Authority(); err != nil {
		return err
	}
	return errors.Join(checkRepairAfter(s.RepairAfter), s.validatePolicies())
}

// validatePolicies returns an error unless the rings are those that swift.conf needs.
func (s *Spec) validatePolicies() error {
	sw, err := s.Swift()
	if err != nil {
		return err
	}
	want, have := []string{"account", "container"}, []string{}
	for _, p := range sw.Policies.All() {
		want = append(want, p.RingName())
	}
	for _, r := range s.Rings {
		have = append(have, r.Name)
	}
	if slices.Sort(want); !slices.Equal(want, slices.Sorted(slices.Values(have))) {
		return fmt.Errorf("swift.conf needs the rings %v, and the cluster has %v", want, have)
	}
	return nil
}

func (r Ring) validate() error {
	switch {
	case !ringPattern.MatchString(r.Name):
		return fmt.Errorf("%q is not the name of a ring", r.Name)
	case r.PartPower < 1 || r.PartPower > MaxPartPower:
		return fmt.Errorf("the partition power is %d; it must be from 1 to %d", r.PartPower, MaxPartPower)
	case r.Replicas < 1 || r.Replicas > MaxReplicas:
		return fmt.Errorf("the number of replicas or fragments is %d; it must be from 1 to %d", r.Replicas, MaxReplicas)
	}
	return nil
}

func (n *Node) validate() error {
	switch err := CheckName("machine name", n.Name); {
	case err != nil:
		return err
	case len(n.IP) > maxName || !addrPattern.MatchString(n.IP):
		return fmt.Errorf("%q is not an IP address or a host name", n.IP)
	case n.Key != "" && !keyPattern.MatchString(n.Key):
		return fmt.Errorf("%q is not the fingerprint of a key", n.Key)
	case n.Region < 0 || n.Zone < 0:
		return fmt.Errorf("%s has region %d and zone %d; neither may be negative", n.Name, n.Region, n.Zone)
	case n.Root != "" && CheckDir(n.Root) != nil:
		return CheckDir(n.Root)
	}
	for i, d := range n.Disks {
		if err := CheckName("disk name", d.Name); err != nil {
			return err
		} else if n.Disk(d.Name) != &n.Disks[i] {
			return fmt.Errorf("%s has two disks called %s", n.Name, d.Name)
		}
		for _, w := range d.Weights {
			if !(w >= 0 && w <= maxWeight) {
				return fmt.Errorf("the weight %g is not from 0 to %g", w, maxWeight)
			}
		}
	}
	return nil
}
