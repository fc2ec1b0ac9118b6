package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/impl/policy"
	"apus/impl/swift"
)

// Swift is the content of swift.conf, which must be the same on every node of a cluster.
type Swift struct {
	Hasher   swift.Hasher
	Policies *policy.Set
	Limits   swift.Limits
	NodeTLS  NodeTLS
	Advice   []string // warnings about settings that are probably unintended
}

// ReadSwift interprets swift.conf. The error joins all problems found.
func ReadSwift(loaded *File) (*Swift, error) {
	f := loaded.Plain()
	if err := f.Err(); err != nil {
		return nil, err
	}
	secrets := loaded.reparsePlain(latin1).Section("swift-hash")
	hasher, hashErr := readHasher(secrets)
	limits := readLimits(f.Section("swift-constraints"))
	policies, policyErr := readPolicies(f)
	nodeTLS := readNodeTLS(f)
	if err := errors.Join(hashErr, f.Join(policyErr)); err != nil {
		return nil, err
	}
	advice := slices.Concat(swiftAdvice(f, secrets), limitAdvice(f.Path, limits), policyAdvice(policies))
	return &Swift{Hasher: hasher, Policies: policies, Limits: limits, NodeTLS: nodeTLS, Advice: advice}, nil
}

// readHasher reads the secrets as bytes, whatever their encoding. Swift decodes them as
// Latin-1, so a final byte that is white space in Latin-1 is stripped.
func readHasher(s *Section) (swift.Hasher, error) {
	prefix, suffix := encodeLatin1(s.String("swift_hash_path_prefix", "")), encodeLatin1(s.String("swift_hash_path_suffix", ""))
	if err := s.Err(); err != nil {
		return swift.Hasher{}, err
	}
	hasher, err := swift.NewHasher(prefix, suffix)
	if err != nil {
		return hasher, swift.E("config.ReadSwift", s.file.Path, swift.Invalid, err)
	}
	return hasher, nil
}

const policyPrefix = "storage-policy:"

func readPolicies(f *File) (*policy.Set, error) {
	var list []policy.Policy
	var errs []error
	fail := func(err error) { errs = append(errs, swift.E("config.ReadSwift", f.Path, swift.Invalid, err)) }
	for _, name := range f.Sections() {
		index, ok := strings.CutPrefix(name, policyPrefix)
		if !ok {
			continue
		}
		n, err := strconv.Atoi(strip(index))
		if err != nil {
			fail(fmt.Errorf("section [%s]: %q is not a policy index; it must be an integer", name, index))
			continue
		}
		list = append(list, readPolicy(f.Section(name), n))
	}
	if len(errs) > 0 || f.Err() != nil {
		return nil, errors.Join(errs...) // unparsed values would cause misleading errors below
	}
	if len(list) == 0 {
		return policy.Default(), nil
	}
	set, err := policy.NewSet(list)
	if err != nil {
		fail(err)
	}
	return set, errors.Join(errs...)
}

// readPolicy reads a policy section. Like Swift, it rejects unknown options.
func readPolicy(s *Section, index int) policy.Policy {
	p := policy.Policy{
		Index: index, Name: s.String("name", ""), Aliases: s.List("aliases"),
		Default: s.Bool("default", false), Deprecated: s.Bool("deprecated", false),
		Type: policy.Type(s.String("policy_type", string(policy.Replication))),
	}
	known := []string{"name", "aliases", "default", "deprecated", "policy_type", "diskfile_module", "consistency"}
	switch consistency := s.String("consistency", "eventual"); consistency {
	case "eventual", "strong":
		p.Strong = consistency == "strong"
	default:
		s.Fail("consistency", "must be eventual or strong")
	}
	if p.Type == policy.ErasureCoding {
		p.EC = readEC(s)
		known = append(known, "ec_type", "ec_num_data_fragments", "ec_num_parity_fragments", "ec_object_segment_size", "ec_duplication_factor")
	}
	for _, name := range known {
		s.Lookup(name) // mark it as known, even if it is unused
	}
	for _, name := range s.names() {
		if !slices.Contains(known, name) {
			s.Fail(name, "is not an option of this type of storage policy; the options are "+strings.Join(known, ", "))
		}
	}
	return p
}

// readEC reads the erasure coding options. Package policy validates their combination.
func readEC(s *Section) *policy.EC {
	const limit = 1 << 30
	return &policy.EC{
		Type: s.String("ec_type", ""), Data: int(s.Int("ec_num_data_fragments", 0, 0, limit)), Parity: int(s.Int("ec_num_parity_fragments", 0, 0, limit)),
		Segment:     s.Int("ec_object_segment_size", policy.DefaultSegment, 0, limit),
		Duplication: int(s.Int("ec_duplication_factor", 1, 0, limit)),
	}
}

func readLimits(s *Section) swift.Limits {
	l := swift.DefaultLimits()
	const limit = 1 << 40
	for _, of := range []struct {
		key string
		p   *int
	}{
		{"max_meta_name_length", &l.MaxMetaNameLength}, {"max_meta_value_length", &l.MaxMetaValueLength},
		{"max_meta_count", &l.MaxMetaCount}, {"max_meta_overall_size", &l.MaxMetaOverallSize},
		{"max_header_size", &l.MaxHeaderSize}, {"max_object_name_length", &l.MaxObjectNameLength},
		{"container_listing_limit", &l.ContainerListingLimit}, {"account_listing_limit", &l.AccountListingLimit},
		{"max_account_name_length", &l.MaxAccountNameLength}, {"max_container_name_length", &l.MaxContainerNameLength},
		{"extra_header_count", &l.ExtraHeaderCount}, {"max_request_line", &l.MaxRequestLine},
	} {
		*of.p = int(s.Int(of.key, int64(*of.p), 0, limit))
	}
	l.MaxFileSize = s.Int("max_file_size", l.MaxFileSize, 0, 1<<62)
	if versions := s.List("valid_api_versions"); len(versions) > 0 {
		l.ValidAPIVersions = versions
	}
	return l
}
