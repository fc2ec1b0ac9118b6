// Package policy describes storage policies: which ring places an object and
// which directory of a device holds it ([storage-policy:N] of swift.conf).
package policy

import (
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"apus/impl/swift"
)

// Type is the policy_type of a policy.
type Type string

// Types of policy.
const (
	Replication   Type = "replication"
	ErasureCoding Type = "erasure_coding"
)

// Policy is one storage policy. It is immutable once in a Set.
type Policy struct {
	Index      int
	Name       string
	Aliases    []string
	Default    bool
	Deprecated bool
	Type       Type
	EC         *EC // of a policy of type ErasureCoding, else nil
	// Strong makes the policy strongly consistent; see package quorum.
	Strong bool
}

// DataDir returns the directory on a device that holds the policy's objects.
func (p *Policy) DataDir() string { return withIndex("objects", p.Index) }

// AsyncDir returns the directory for container updates that could not be delivered.
func (p *Policy) AsyncDir() string { return withIndex("async_pending", p.Index) }

// TmpDir returns the directory for files being written.
func (p *Policy) TmpDir() string { return withIndex("tmp", p.Index) }

// RingName returns the file name of the ring without ".ring.gz".
func (p *Policy) RingName() string { return withIndex("object", p.Index) }

func withIndex(base string, index int) string {
	if index == 0 {
		return base
	}
	return base + "-" + strconv.Itoa(index)
}

// Set is the policies of a cluster. It is immutable.
type Set struct {
	byIndex map[int]*Policy
	byName  map[string]*Policy // upper case, names and aliases
	all     []*Policy          // by index
	def     *Policy
	strong  bool
}

// Default returns the Set of a swift.conf without policies: one replicated "Policy-0".
func Default() *Set {
	s, err := NewSet([]Policy{{Index: 0, Name: "Policy-0", Default: true}})
	if err != nil {
		panic(err)
	}
	return s
}

// NewSet validates the policies and returns their Set. Policy 0 must exist. Exactly one policy
// is the default, which is policy 0 if it is the only one. Names and aliases are unique,
// ignoring case. The error joins the problems of all policies.
func NewSet(policies []Policy) (*Set, error) {
	const op = "policy.NewSet"
	s := &Set{byIndex: map[int]*Policy{}, byName: map[string]*Policy{}}
	var errs []error
	for _, p := range policies {
		if p.Type == "" {
			p.Type = Replication
		}
		if err := s.add(&p); err != nil {
			errs = append(errs, swift.E(op, p.section(), swift.Invalid, err))
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	sort.Slice(s.all, func(i, j int) bool { return s.all[i].Index < s.all[j].Index })
	if s.byIndex[0] == nil {
		return nil, swift.E(op, "", swift.Invalid, fmt.Errorf("no policy has index 0; one must, even if it is deprecated: add [storage-policy:0]"))
	}
	if s.def == nil && len(s.all) == 1 {
		s.def = s.all[0]
	}
	if s.def == nil {
		return nil, swift.E(op, "", swift.Invalid, fmt.Errorf("no policy is the default; set default = yes for one"))
	}
	if s.def.Deprecated {
		return nil, swift.E(op, s.def.section(), swift.Invalid, fmt.Errorf("the default policy is deprecated; make another one the default"))
	}
	return s, nil
}

// section returns the name of the policy's section in swift.conf.
func (p *Policy) section() string { return fmt.Sprintf("[storage-policy:%d]", p.Index) }

func (s *Set) add(p *Policy) error {
	if p.Index < 0 {
		return fmt.Errorf("index %d is negative", p.Index)
	}
	if s.byIndex[p.Index] != nil {
		return fmt.Errorf("index %d is taken by policy %q", p.Index, s.byIndex[p.Index].Name)
	}
	if p.Type != Replication && p.Type != ErasureCoding {
		return fmt.Errorf("policy_type %q is neither replication nor erasure_coding", p.Type)
	}
	if p.Name == "" {
		return fmt.Errorf("the policy has no name; set name = to letters, digits and dashes")
	}
	if p.Type == ErasureCoding {
		if err := p.EC.check(p.Deprecated); err != nil {
			return err
		}
	}
	if p.Strong && p.EC != nil && p.EC.Nodes() < 3 {
		return fmt.Errorf("consistency = strong needs at least 3 fragments; the policy has %d", p.EC.Nodes())
	}
	s.strong = s.strong || p.Strong
	for i, name := range append([]string{p.Name}, p.Aliases...) {
		key := strings.ToUpper(name)
		if i > 0 && name == p.Name {
			continue // Swift allows a policy's name among its aliases
		}
		if strings.Trim(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-") != "" {
			return fmt.Errorf("name %q may hold letters, digits and dashes only", name)
		}
		if key == "POLICY-0" && p.Index != 0 {
			return fmt.Errorf("name %q is reserved for policy 0", name)
		}
		if other := s.byName[key]; other != nil {
			return fmt.Errorf("name %q is taken by policy %d", name, other.Index)
		}
		s.byName[key] = p
	}
	if p.Default {
		if s.def != nil {
			return fmt.Errorf("both this and %q are the default", s.def.Name)
		}
		s.def = p
	}
	s.byIndex[p.Index] = p
	s.all = append(s.all, p)
	return nil
}

// All lists the policies by index. Do not modify.
func (s *Set) All() []*Policy { return s.all }

// Offered returns the names of the policies that a new container can have, beginning with the default.
func (s *Set) Offered() []string {
	names := []string{s.def.Name}
	for _, p := range s.all {
		if p != s.def && !p.Deprecated {
			names = append(names, p.Name)
		}
	}
	return names
}

// Default returns the policy of containers that do not specify one.
func (s *Set) Default() *Policy { return s.def }

// ByIndex returns the policy with index i, or nil.
func (s *Set) ByIndex(i int) *Policy { return s.byIndex[i] }

// ByName returns the policy with this name or alias, ignoring case, or nil.
func (s *Set) ByName(name string) *Policy { return s.byName[strings.ToUpper(name)] }

// HasStrong reports whether any policy is strongly consistent. The set may be nil.
func (s *Set) HasStrong() bool { return s != nil && s.strong }

// IsStrong reports whether there is a strongly consistent policy with index i. The set may be nil.
func (s *Set) IsStrong(i int) bool {
	return s.HasStrong() && s.byIndex[i] != nil && s.byIndex[i].Strong
}
