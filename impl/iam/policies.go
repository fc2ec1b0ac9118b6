package iam

import (
	"fmt"
	"maps"
	"slices"

	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
)

// record is a record with its policies parsed. It is immutable.
type record struct {
	*directory.Record
	// policies holds the inline policies of a user, group or role, or the document of a managed policy.
	policies []*accesspolicy.Policy
	// principal is that of a user or role.
	principal accesspolicy.Principal
}

// parse returns the parsed form of a record, and an estimate of its memory. A policy that cannot be parsed denies everything.
func parse(r *directory.Record) (_ *record, bytes int) {
	const recordBytes, perCharacter = 768, 8
	out := &record{Record: r}
	add := func(name, text string) {
		p, err := accesspolicy.ParseIdentity([]byte(text), "the policy "+name)
		if err != nil {
			p = accesspolicy.DenyAll()
		}
		out.policies, bytes = append(out.policies, p), bytes+len(text)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Inline)) {
		add(name, r.Inline[name])
	}
	if r.Kind == directory.Policy {
		add(r.Name.Name, r.Document)
	}
	size := 0 // of what is not parsed
	for _, v := range r.Versions {
		size += len(v.Document)
	}
	for _, t := range r.Tags {
		size += len(t.Key) + len(t.Value)
	}
	return out, recordBytes + perCharacter*bytes + len(r.Document) + size
}

// The ready-made policies that the filter itself refers to.
const (
	administrator = "AdministratorAccess"
	s3FullAccess  = "AmazonS3FullAccess"
)

// readyMadePolicies returns the policies that every account can attach, by name.
func readyMadePolicies() map[string]*record {
	all := map[string]*record{}
	for _, p := range [...]struct{ name, actions, description string }{
		{administrator, `"*"`, "Everything in the account."},
		{s3FullAccess, `"s3:*"`, "Read and write all buckets, and change their settings."},
		{"AmazonS3ReadOnlyAccess", `["s3:Get*","s3:List*"]`, "Read and list all buckets."},
		{"IAMFullAccess", `"iam:*"`, "Manage users, keys, policies and roles."},
		{"IAMReadOnlyAccess", `["iam:Get*","iam:List*"]`, "See users, keys, policies and roles."},
	} {
		all[p.name], _ = parse(&directory.Record{
			Name: directory.Name{Kind: directory.Policy, Name: p.name}, ID: p.name, Path: "/", Description: p.description,
			Document: fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%s,"Resource":"*"}]}`, p.actions),
		})
	}
	return all
}
