package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/usertext"
	"apus/impl/storage/health"
)

// This file has the edits of a spec that concern its configuration files.

// Policy describes a new storage policy.
type Policy struct {
	Name string
	// Replicas is for replication, and Data and Parity are for erasure coding.
	Replicas, Data, Parity int
	PartPower              int
	Eventual               bool
}

const policySection = "storage-policy:"

// AddPolicy adds a policy that uses every disk of the first policy. The reconciler offers it to clients once every node knows it.
func (s *Spec) AddPolicy(p Policy) error {
	sw, err := s.Swift()
	if err = errors.Join(err, s.requireManagedFiles()); err != nil {
		return err
	} else if len(p.Name) > maxName || !policyPattern.MatchString(p.Name) {
		return fmt.Errorf("the policy name %q is not valid%s; use up to 253 letters, digits and dashes", p.Name, usertext.Because(p.Name, `[[:alnum:]-]`))
	} else if sw.Policies.ByName(p.Name) != nil {
		return fmt.Errorf("the cluster already has a policy %q; choose another name", p.Name)
	}
	if slices.ContainsFunc(s.Rings, s.HasSingleDisk) {
		return fmt.Errorf("the cluster has one replica on one disk; add disks and run %q first", RaiseCommand)
	} else if p.Data == 0 && p.Replicas < caspaxos.MinGroup && !p.Eventual {
		return fmt.Errorf("a strong policy needs at least %d replicas; add --eventual for %d", caspaxos.MinGroup, p.Replicas)
	}
	index := 0
	for _, other := range sw.Policies.All() {
		index = max(index, other.Index+1)
	}
	r := Ring{Name: health.RingName(health.Objects, index), PartPower: p.PartPower, Replicas: p.Replicas, Pending: true}
	f, name := parseINI(s.Files[SwiftConf]), policySection+strconv.Itoa(index)
	f = f.set(name, "name", p.Name).set(name, "deprecated", "yes")
	if !p.Eventual {
		f = f.set(name, "consistency", "strong")
	}
	if p.Data > 0 {
		r.Replicas = p.Data + p.Parity
		f = f.set(name, "policy_type", "erasure_coding").set(name, "ec_type", "isa_l_rs_cauchy")
		f = f.set(name, "ec_num_data_fragments", strconv.Itoa(p.Data)).set(name, "ec_num_parity_fragments", strconv.Itoa(p.Parity))
	}
	s.Files[SwiftConf], s.Rings = f.String(), append(s.Rings, r)
	for _, n := range s.Nodes {
		for _, d := range n.Disks {
			if w, ok := d.Weights[string(health.Objects)]; ok {
				d.Weights[r.Name] = w
			}
		}
	}
	return nil
}

// Offer lets clients use the policy of a pending ring.
func (s *Spec) Offer(r *Ring) {
	_, index := r.Server()
	r.Pending, s.Files[SwiftConf] = false, parseINI(s.Files[SwiftConf]).set(policySection+strconv.Itoa(index), "deprecated", "").String()
}

// requireManagedFiles returns an error if a change of swift.conf, which must be the same everywhere, would not reach every machine.
func (s *Spec) requireManagedFiles() error {
	if i := slices.IndexFunc(s.Nodes, func(n Node) bool { return n.OwnConfig }); i >= 0 {
		return fmt.Errorf("%s has its own swift.conf; run \"apus cluster release\", change the file on every machine, and adopt the cluster again", s.Nodes[i].Name)
	}
	return nil
}

// File returns the name of the configuration file that a word stands for, with or without ".conf".
func (s *Spec) File(word string) (string, error) {
	name := strings.TrimSuffix(word, ".conf") + ".conf"
	if _, ok := s.Files[name]; !ok {
		return "", fmt.Errorf("the cluster has no file %q; it has %s", word, strings.Join(s.FileNames(), ", "))
	}
	return name, nil
}

// Set changes an option in a file of every node. An empty value removes it.
func (s *Spec) Set(file, section, key, value string) error {
	value = strings.TrimSpace(value)
	if err := errors.Join(checkWord(section, "[]"), checkWord(strings.TrimPrefix(key, "set "), "[=: "), checkValue(value)); err != nil {
		return err
	}
	if why := s.whyFixed(file, section, strings.ToLower(key), value); why != "" {
		return fmt.Errorf("%s in [%s] of %s cannot be changed: %s", key, section, file, why)
	}
	if file == SwiftConf {
		if err := s.requireManagedFiles(); err != nil {
			return err
		}
	}
	f := parseINI(s.Files[file])
	if file == SwiftConf && key == "default" && config.Truth(value) { // only one policy can be that
		for _, r := range s.Rings {
			_, index := r.Server()
			f = f.set(policySection+strconv.Itoa(index), key, "")
		}
	}
	if file == SwiftConf && section == config.NodeTLSSection { // an adopted cluster may lack it, or name other files
		f = f.set(section, "members_file", "tls/members").set(section, "ca_file", "").set(section, "cert_file", "").set(section, "key_file", "")
	}
	before := s.Files[file]
	s.Files[file] = f.set(section, key, value).String()
	var err error
	if value == "" && s.Files[file] == parseINI(before).String() {
		err = fmt.Errorf("[%s] of %s has no option %s to remove", section, file, key)
	} else if file == proxyConf && (strings.HasPrefix(strings.ToLower(key), "bind_") || section == consoleSection) {
		err = s.checkProxyAddr()
	}
	if err != nil {
		s.Files[file] = before
	} else if cert, _ := s.CertificateFiles(); cert != defaultCertificatePath { // the operator has named another file, or turned HTTPS off
		s.Certificate = ""
	}
	return err
}

// HasSection reports whether a file has a section, or may have it without a filter or a daemon that reads it.
func (s *Spec) HasSection(file, section string) bool {
	start, _ := parseINI(s.Files[file]).section(section)
	return start >= 0 || section == "DEFAULT" || file == SwiftConf
}

// whyFixed returns why an option must keep its value, or "".
func (s *Spec) whyFixed(file, section, key, value string) string {
	key = strings.TrimSpace(strings.TrimPrefix(key, "set "))
	is := func(keys ...string) bool { return slices.Contains(keys, key) }
	switch {
	case file == SwiftConf:
		return s.whyFixedInSwiftConf(section, key, value)
	case is("swift_dir", "user"):
		return "the agent depends on it"
	case isStorageConf(file) && is("bind_ip", "bind_port", "servers_per_port", "ring_ip", "devices", "mount_check", "cert_file", "require_proxy_protocol"):
		return "the rings depend on it"
	case is("sync_method") && value == "rsync":
		return "rsync would bypass TLS"
	}
	return ""
}

func (s *Spec) whyFixedInSwiftConf(section, key, value string) string {
	index, isPolicy := strings.CutPrefix(section, policySection)
	i := slices.IndexFunc(s.Rings, func(r Ring) bool { kind, n := r.Server(); return kind == health.Objects && strconv.Itoa(n) == index })
	switch {
	case section == "swift-constraints":
		return ""
	case section == config.NodeTLSSection && key == "mode":
		return s.whyNotTLSMode(value)
	case !isPolicy:
		return "objects or other nodes could no longer be found"
	case i < 0:
		return `there is no such policy; add one with "apus cluster add-policy"`
	case s.Rings[i].Pending:
		return "the policy is still being added"
	case !slices.Contains([]string{"name", "aliases", "default", "deprecated"}, key):
		return "the stored objects depend on it"
	}
	return ""
}

func (s *Spec) whyNotTLSMode(value string) string {
	sw, err := s.Swift()
	if err != nil {
		return err.Error()
	}
	now := sw.NodeTLS.Mode
	for _, m := range []config.TLSMode{max(now-1, config.TLSOff), now, min(now+1, config.TLSRequire)} {
		if m.String() == value {
			return ""
		}
	}
	return fmt.Sprintf("it is %s, and can move only one place in the order off, accept, connect, require", now)
}
