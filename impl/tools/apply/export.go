package apply

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"apus/impl/journal"
	"apus/impl/s3/iamapi"
)

// Export writes the file of the account, without secrets and expired keys. It omits the settings that have their defaults.
func (s *Store) Export(ctx context.Context, out io.Writer) error {
	r := &reader{Store: s, ctx: ctx}
	if err := r.read(); err != nil {
		return err
	}
	f := &r.have
	var text strings.Builder
	if !s.managesTargets() {
		text.WriteString("# This file lacks the targets, which only an administrator of the cluster can read.\n")
	}
	if len(f.Buckets) > 0 && s.lacksSwift() {
		text.WriteString("# This file lacks quotas and storage policies, because the key does not work in the Swift API.\n")
	}
	for _, t := range f.Targets {
		if slices.Equal(t.Accounts, []string{s.who.Account}) {
			t.Accounts = nil
		}
		if t.Limit == journal.DefaultLimit {
			t.Limit = 0
		}
	}
	for _, u := range f.Users {
		maps.DeleteFunc(u.Keys, func(_ string, k *Key) bool { return k.Expires.hasPassed(s.iam.Clock.Now()) })
		if len(u.Keys) == 0 {
			u.Keys = nil
		}
	}
	for _, b := range f.Buckets {
		if slices.ContainsFunc(s.info().Swift.Policies, func(p storagePolicy) bool { return p.Default && p.isCalled(b.StoragePolicy) }) {
			b.StoragePolicy = ""
		}
	}
	f.shortenPolicyNames()
	document, err := yaml.Dump(f, yaml.WithV3Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1)) // folded lines give noisy diffs
	if err != nil {
		return fmt.Errorf("a stored policy cannot be converted: %w", err)
	}
	text.Write(document)
	_, err = io.WriteString(out, text.String())
	return err
}

// shortenPolicyNames gives the ready-made policies their usual names, unless a policy of the account has that name.
func (f *File) shortenPolicyNames() {
	own := indexOf(f.Policies)
	shorten := func(h *Holder) {
		for i, arn := range h.Policies {
			for _, name := range []string{readOnly, readWrite, "admin", strings.TrimPrefix(arn, iamapi.BuiltIn)} {
				if h.Policies[i] == iamapi.PolicyARN(name) && own[fold(name)].value == nil {
					h.Policies[i] = name
				}
			}
		}
	}
	for _, g := range f.Groups {
		shorten(&g.Holder)
	}
	for _, u := range f.Users {
		shorten(&u.Holder)
	}
	for _, r := range f.Roles {
		shorten(&r.Holder)
	}
}
