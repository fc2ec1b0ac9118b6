package iam

import (
	"cmp"
	"slices"
	"strings"

	"apus/impl/iam/directory"
	"apus/impl/s3/iamapi"
)

// This file has the actions on groups. A group can be renamed, so its record has its ID as its name, and the account's index of
// groups has its name and path. A call sees the two merged; see call.group.
//
// A creation or a change of name commits in the index. A deletion commits in the group's record, where it can require that there are
// no policies. A user's record lists its groups, so that joining and leaving are ordered with all else that decides its rights.

// The limits on groups.
const (
	MaxGroups       = 500 // in an account
	MaxGroupsOfUser = 10
)

// groupIndex returns the names, IDs and paths of the account's groups. It reads them once, and keeps them in c.groups.
func (c *call) groupIndex() ([]directory.GroupEntry, error) {
	if c.groups == nil {
		r, err := c.store.Get(c.ctx, c.account.Child(directory.GroupIndex, ""))
		if err != nil {
			return nil, err
		}
		c.groups = r
	}
	return c.groups.Index, nil
}

func named(name string) func(directory.GroupEntry) bool {
	return func(e directory.GroupEntry) bool { return strings.EqualFold(e.Name, name) }
}

func withID(id string) func(directory.GroupEntry) bool {
	return func(e directory.GroupEntry) bool { return e.ID == id }
}

// group reads the record of the group with an entry of the index. The record is stored under the group's ID, so group
// fills in the name and path from the entry. If the group has been deleted, the result's Exists method reports false.
func (c *call) group(e directory.GroupEntry) (*directory.Record, error) {
	r, err := c.store.Get(c.ctx, c.account.Child(directory.Group, e.ID))
	r.Name.Name, r.Path = e.Name, e.Path
	return r, err
}

// find returns the record with a name in the account, which need not exist.
func (c *call) find(kind directory.Kind, name string) (*directory.Record, error) {
	if kind != directory.Group {
		return c.store.Get(c.ctx, c.account.Child(kind, name))
	}
	index, err := c.groupIndex()
	if i := slices.IndexFunc(index, named(name)); i >= 0 {
		return c.group(index[i])
	}
	return &directory.Record{Name: c.account.Child(kind, name)}, err
}

// scanGroups is scan for groups. It takes their order from the index, because their records are named by ID.
func (c *call) scanGroups(after string, visit func(*directory.Record) bool) error {
	index, err := c.groupIndex()
	for _, e := range index {
		if strings.ToLower(e.Name) <= after {
			continue
		} else if r, err := c.group(e); err != nil || r.Exists() && !visit(r) {
			return err
		}
	}
	return err
}

// groupsOf returns the groups of a user.
func (c *call) groupsOf(user *directory.Record) (groups []directory.GroupEntry, err error) {
	if len(user.Groups) == 0 {
		return nil, nil
	}
	index, err := c.groupIndex()
	for _, e := range index {
		if slices.Contains(user.Groups, e.ID) {
			groups = append(groups, e)
		}
	}
	return groups, err
}

// changeIndex changes the account's index of groups, and keeps it sorted.
func (c *call) changeIndex(change func([]directory.GroupEntry) ([]directory.GroupEntry, error)) error {
	_, err := c.write(c.account.Child(directory.GroupIndex, ""), func(r *directory.Record) (err error) {
		r.ID = cmp.Or(r.ID, newID("AGIA"))
		r.Index, err = change(r.Index)
		slices.SortFunc(r.Index, func(a, b directory.GroupEntry) int {
			return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
		})
		return err
	})
	return err
}

// addToIndex returns index with the entry e, which replaces any entry with the same ID. It fails if another group has
// the name, or the account has MaxGroups groups. Entries of deleted groups count for neither, and are removed when they
// are in the way.
func (c *call) addToIndex(index []directory.GroupEntry, e directory.GroupEntry) ([]directory.GroupEntry, error) {
	index = slices.DeleteFunc(index, withID(e.ID))
	if i := slices.IndexFunc(index, named(e.Name)); i >= 0 {
		if other, err := c.group(index[i]); err != nil {
			return nil, err
		} else if other.Exists() {
			return nil, exists(other)
		}
		index = slices.Delete(index, i, i+1)
	}
	for i := len(index) - 1; i >= 0 && len(index) >= MaxGroups; i-- { // a deletion may have failed to remove its entry
		if other, err := c.group(index[i]); err != nil {
			return nil, err
		} else if !other.Exists() {
			index = slices.Delete(index, i, i+1)
		}
	}
	if len(index) >= MaxGroups {
		return nil, iamapi.Errorf("LimitExceeded", "The account has %d groups; delete one first.", MaxGroups)
	}
	return append(index, e), nil
}

// createGroup serves CreateGroup. It writes the group's record first, and then the entry in the index, which commits
// the creation. In the other order, another request could take the entry for that of a deleted group.
func (c *call) createGroup() (*result, error) {
	r, err := c.prepare("AGPA", directory.Record{})
	if err != nil {
		return nil, err
	}
	e := directory.GroupEntry{Name: r.Name.Name, ID: r.ID, Path: r.Path}
	index, err := c.groupIndex()
	if err == nil {
		_, err = c.addToIndex(slices.Clone(index), e) // so that few refusals leave a record behind
	}
	if err == nil {
		_, err = c.write(c.account.Child(directory.Group, r.ID), func(stored *directory.Record) error {
			stored.ID, stored.Created = r.ID, r.Created
			return nil
		})
	}
	if err == nil {
		err = c.changeIndex(func(index []directory.GroupEntry) ([]directory.GroupEntry, error) { return c.addToIndex(index, e) })
	}
	return &result{Group: new(c.entity(r))}, err
}

// updateGroup serves UpdateGroup, which changes a group's name or path, and thus only the index. The caller needs the
// right on both the old and the new ARN.
func (c *call) updateGroup() (_ *result, err error) {
	renamed := *c.target
	if renamed.Name.Name = cmp.Or(c.params.Get("NewGroupName"), renamed.Name.Name); !validName.MatchString(renamed.Name.Name) {
		return nil, invalid("NewGroupName", renamed.Name.Name, nameRule)
	} else if renamed.Path, err = c.path("NewPath", renamed.Path); err != nil {
		return nil, err
	} else if !renamed.Exists() {
		return nil, c.missing(c.target)
	} else if err := c.require(&renamed); err != nil {
		return nil, err
	}
	was := directory.GroupEntry{Name: c.target.Name.Name, ID: c.target.ID, Path: c.target.Path}
	return nil, c.changeIndex(func(index []directory.GroupEntry) ([]directory.GroupEntry, error) {
		if !slices.Contains(index, was) {
			return nil, iamapi.Errorf("ConcurrentModification", "The group %s has been changed; read it again.", was.Name)
		}
		return c.addToIndex(index, directory.GroupEntry{Name: renamed.Name.Name, ID: was.ID, Path: renamed.Path})
	})
}

// deleteGroup deletes a group that has no members and no policies. The search for members is not atomic with the
// deletion, but the check for policies is. A user who joins meanwhile therefore loses no policy, and in particular no
// Deny. The extension Force skips only the search for members, which reads every user.
func (c *call) deleteGroup() (*result, error) {
	if c.params.Get("Force") != "true" {
		if members, err := c.members(&pager{remaining: 1}); err != nil {
			return nil, err
		} else if len(members) > 0 {
			return nil, iamapi.Errorf("DeleteConflict", "The group %s has members, such as %s; remove them first.", c.target.Name.Name, members[0].Name.Name)
		}
	}
	c.params.Del("Force")
	if _, err := c.delete(); err != nil {
		return nil, err
	}
	_ = c.changeIndex(func(index []directory.GroupEntry) ([]directory.GroupEntry, error) { // the deletion has been committed
		return slices.DeleteFunc(index, withID(c.target.ID)), nil
	})
	return nil, nil
}

// members returns a page of the target's members. It reads the records of the account's users.
func (c *call) members(p *pager) ([]*directory.Record, error) {
	if !c.target.Exists() {
		return nil, c.missing(c.target)
	}
	return c.fill(p, c.account.Child(directory.User, ""), "", func(r *directory.Record) bool { return slices.Contains(r.Groups, c.target.ID) })
}

func (c *call) getGroup() (*result, error) {
	p, err := c.pager(defaultPage)
	if err != nil {
		return nil, err
	}
	members, err := c.members(p)
	if err != nil {
		return nil, err
	}
	out, err := c.get()
	if err != nil {
		return nil, err
	}
	out.Users = &iamapi.List[iamapi.Entity]{}
	for _, r := range members { // the caller need not have the right to see their keys and policies
		out.Users.Members = append(out.Users.Members, c.summary(r))
	}
	return p.end(out), nil
}

// changeMembership serves AddUserToGroup and RemoveUserFromGroup. As at Amazon, the caller needs the right on the group.
func (c *call) changeMembership() (*result, error) {
	name, group := c.params.Get("UserName"), c.target
	if !validName.MatchString(name) || strings.EqualFold(name, iamapi.Root) {
		return nil, invalid("UserName", name, "that of a user other than root")
	} else if !group.Exists() {
		return nil, c.missing(group)
	}
	_, err := c.write(c.account.Child(directory.User, name), func(r *directory.Record) (err error) {
		if !r.Exists() {
			return c.missing(r)
		}
		if r.Groups = slices.DeleteFunc(r.Groups, func(id string) bool { return id == group.ID }); c.action == "RemoveUserFromGroup" {
			return nil
		}
		if len(r.Groups) >= MaxGroupsOfUser {
			if r.Groups, err = c.existingGroups(r.Groups); err != nil {
				return err
			}
		}
		if r.Groups = append(r.Groups, group.ID); len(r.Groups) > MaxGroupsOfUser {
			return iamapi.Errorf("LimitExceeded", "The user %s is in %d groups; remove it from one first.", r.Name.Name, MaxGroupsOfUser)
		}
		return nil
	})
	return nil, err
}

// existingGroups returns those of a user's group IDs whose group still exists. A user's record keeps the ID of a group
// that was deleted with Force or while the user was joining, and such IDs must not count toward MaxGroupsOfUser.
func (c *call) existingGroups(ids []string) (left []string, err error) {
	for _, id := range ids {
		if r, err := c.group(directory.GroupEntry{ID: id}); err != nil {
			return nil, err
		} else if r.Exists() {
			left = append(left, id)
		}
	}
	return left, nil
}

func (c *call) listGroupsOfUser() (*result, error) {
	groups, err := c.groupsOf(c.target)
	if err != nil {
		return nil, err
	}
	groups, out, err := pageOf(c, groups, func(e directory.GroupEntry) string { return strings.ToLower(e.Name) })
	out.Groups = &iamapi.List[iamapi.Entity]{}
	for _, e := range groups {
		if r, err := c.group(e); err != nil {
			return nil, err
		} else if r.Exists() {
			out.Groups.Members = append(out.Groups.Members, c.summary(r))
		}
	}
	return out, err
}
