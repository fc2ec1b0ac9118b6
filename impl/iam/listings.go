package iam

import (
	"cmp"
	"maps"
	"slices"

	"apus/impl/iam/directory"
	"apus/impl/s3/iamapi"
)

// This file has the listings of records.

// list lists the users, groups or roles.
func (c *call) list() (*result, error) {
	p, err := c.pager(defaultPage)
	if err != nil {
		return nil, err
	}
	records, err := c.fill(p, c.target.Name, "", c.inPath)
	list := &iamapi.List[iamapi.Entity]{Members: make([]iamapi.Entity, len(records))}
	for i := 0; i < len(records) && err == nil; i++ {
		list.Members[i], err = c.describe(records[i])
		list.Members[i].Tags = nil // as at Amazon, where they need a right of their own
	}
	switch c.target.Kind {
	case directory.User:
		return p.end(&result{Users: list}), err
	case directory.Group:
		return p.end(&result{Groups: list}), err
	}
	return p.end(&result{Roles: list}), err
}

// holderKinds holds the kinds that can have policies, in the order of their names.
var holderKinds = [...]struct {
	directory.Kind
	noun string // in the names of actions
}{{directory.Group, "Group"}, {directory.Role, "Role"}, {directory.User, "User"}}

// attachmentCounts returns how often each managed policy is attached. It reads all groups, roles and users.
func (c *call) attachmentCounts() (map[directory.Attachment]int, error) {
	counts := map[directory.Attachment]int{}
	for _, holders := range holderKinds {
		records, err := c.all(holders.Kind)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			for _, a := range r.Attached {
				counts[a]++
			}
		}
	}
	return counts, nil
}

// readyMadeMarker begins the markers of the ready-made policies, which follow all others.
const readyMadeMarker = "~"

// asBoundary reports whether a listing asks for permissions boundaries, of which there are none.
func (c *call) asBoundary() (bool, error) {
	usage, err := c.choice("PolicyUsageFilter", "PermissionsPolicy", "PermissionsBoundary")
	return usage == "PermissionsBoundary", err
}

// listPolicies serves ListPolicies: the account's own policies, and then the ready-made ones. Counting attachments
// reads every user, group and role, so AttachmentCount is set only with OnlyAttached=true.
func (c *call) listPolicies() (*result, error) {
	p, errPage := c.pager(defaultPage)
	scope, errScope := c.choice("Scope", "All", "AWS", "Local")
	attached, errAttached := c.choice("OnlyAttached", "false", "true")
	asBoundary, errUsage := c.asBoundary()
	err := cmp.Or(errPage, errScope, errAttached, errUsage)
	var counts map[directory.Attachment]int
	if err == nil && attached == "true" {
		counts, err = c.attachmentCounts()
	}
	selects := func(r *directory.Record) bool {
		return c.inPath(r) && !asBoundary && (counts == nil || counts[attachmentOf(r)] > 0)
	}
	var records []*directory.Record
	if err == nil && scope != "AWS" {
		records, err = c.fill(p, c.target.Name, "", selects)
	}
	for _, name := range slices.Sorted(maps.Keys(c.readyMade)) {
		if r := c.readyMade[name].Record; scope != "Local" && selects(r) && p.includes(readyMadeMarker+name) {
			records = append(records, r)
		}
	}
	list := &iamapi.List[iamapi.Entity]{}
	for _, r := range records {
		e := c.entity(r)
		e.AttachmentCount, e.Tags = counts[attachmentOf(r)], nil
		list.Members = append(list.Members, e)
	}
	return p.end(&result{Policies: list}), err
}

// listHolders serves ListEntitiesForPolicy.
func (c *call) listHolders() (*result, error) {
	p, errPage := c.pager(defaultPage)
	filter, errFilter := c.choice("EntityFilter", "All", "User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy")
	asBoundary, errUsage := c.asBoundary()
	if err := cmp.Or(errPage, errFilter, errUsage); err != nil {
		return nil, err
	} else if !c.target.Exists() {
		return nil, c.missing(c.target)
	}
	holds := func(r *directory.Record) bool {
		return c.inPath(r) && slices.Contains(r.Attached, attachmentOf(c.target))
	}
	lists := map[directory.Kind]*iamapi.List[iamapi.Entity]{}
	for _, holders := range holderKinds {
		list := &iamapi.List[iamapi.Entity]{}
		if lists[holders.Kind] = list; asBoundary || filter != "All" && filter != holders.noun {
			continue
		}
		records, err := c.fill(p, c.account.Child(holders.Kind, ""), string(holders.Kind)+"/", holds)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			list.Members = append(list.Members, c.summary(r))
		}
	}
	return p.end(&result{PolicyGroups: lists[directory.Group], PolicyRoles: lists[directory.Role], PolicyUsers: lists[directory.User]}), nil
}

// absentLists holds the actions that list what apus never has, with the kind that they are about and the element of the
// result. Tools such as Terraform call them before they delete a user or role.
var absentLists = map[string]struct {
	kind    directory.Kind
	element string
}{
	"ListInstanceProfilesForRole": {directory.Role, "InstanceProfiles"}, "ListMFADevices": {directory.User, "MFADevices"},
	"ListSSHPublicKeys": {directory.User, "SSHPublicKeys"}, "ListServiceSpecificCredentials": {directory.User, "ServiceSpecificCredentials"},
	"ListSigningCertificates": {directory.User, "Certificates"}, "ListVirtualMFADevices": {directory.User, "VirtualMFADevices"},
}

// listNothing serves the actions in absentLists with an empty list, provided that the user or role exists.
func (c *call) listNothing() (*result, error) {
	if !c.target.Exists() && !c.actions[c.action].has(onAll) && c.target.Kind != directory.Account {
		return nil, c.missing(c.target)
	}
	return &result{Empty: iamapi.EmptyList(absentLists[c.action].element), IsTruncated: new(false)}, nil
}

// noLoginProfile serves GetLoginProfile and DeleteLoginProfile. apus has no passwords, so no user has a login profile.
func (c *call) noLoginProfile() (*result, error) {
	return nil, iamapi.Errorf("NoSuchEntity", "The user %s has no login profile; the console takes an access key.", userName(c.target))
}
