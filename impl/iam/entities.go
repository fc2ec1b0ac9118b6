package iam

import (
	"maps"
	"slices"
	"time"

	"apus/impl/iam/directory"
	"apus/impl/s3/iamapi"
)

// This file has what the actions on users, groups, roles, policies and providers have in common.

// missing returns the NoSuchEntity error for a record that does not exist.
func (c *call) missing(r *directory.Record) error {
	if r.Kind == directory.Account {
		return iamapi.Errorf("NoSuchEntity", "The account %s does not exist in IAM.", c.accountName(r.Account))
	} else if r.Kind == directory.User && c.fingerprint(c.accountName(r.Account)+":"+r.Name.Name) != "" {
		return iamapi.Errorf("NoSuchEntity", "The user %s is defined in the proxy's configuration; change it there.", r.Name.Name)
	}
	return iamapi.Errorf("NoSuchEntity", "The %s %s does not exist.", r.Kind, r.Name.Name)
}

// write applies a change to a record; see [directory.Store.Update]. It then drops the record from this proxy's cache,
// so that this proxy sees the change at once. Other proxies can take MaxAge.
func (c *call) write(name directory.Name, change func(*directory.Record) error) (*directory.Record, error) {
	defer c.writers.Acquire(c.ctx, name.String())()
	r, err := c.store.Update(c.ctx, name, change)
	if r != nil {
		c.records.forget(cacheKey(name))
	}
	return r, err
}

// update applies change to the current record of c.target, which must exist. The result is always nil, so that an
// action without output can return both values.
//
// The caller was authorized for the target as findTarget read it. Policies can depend on its name, path and tags, so
// update authorizes the caller again if any of those has changed since.
func (c *call) update(change func(*directory.Record) error) (*result, error) {
	if c.target.Account == "" {
		return nil, iamapi.Errorf("AccessDenied", "The ready-made policy %s cannot be changed.", c.target.Name.Name)
	}
	stored := c.target.Name
	if stored.Kind == directory.Group {
		if stored.Name = c.target.ID; !c.target.Exists() {
			return nil, c.missing(c.target)
		}
	}
	_, err := c.write(stored, func(r *directory.Record) error {
		// A group is stored under its ID and without a path (see groups.go). It has its name and path only during the
		// change.
		if r.Kind == directory.Group {
			r.Name, r.Path = c.target.Name, c.target.Path
			defer func() { r.Name, r.Path = stored, "" }()
		}
		if !r.Exists() {
			return c.missing(r)
		} else if r.Path != c.target.Path || r.Name != c.target.Name || !slices.Equal(r.Tags, c.target.Tags) {
			if err := c.require(r); err != nil {
				return err
			}
		}
		return change(r)
	})
	return nil, err
}

// ensureAccount creates the record of an account that so far only another auth filter knows. A reseller administrator
// creates other accounts with CreateAccount, so that a misspelled name is noticed.
func (c *call) ensureAccount() (err error) {
	if c.account.Exists() {
		return nil
	} else if c.account.Account != c.caller.Account {
		return c.missing(c.account)
	} else if err := c.checkSecret(); err != nil {
		return err
	}
	_, err = c.write(c.account.Name, func(r *directory.Record) error {
		if !r.Exists() {
			r.ID, r.Created = newID("AIDA"), c.now()
		}
		return nil
	})
	return err
}

// prepare returns r completed as the new record for c.target, without storing it: with its name, a new ID that begins
// with idPrefix, and the description, path and tags from the parameters. It checks that the caller may create the
// record and, if there are tags, tag it. It also creates the account's record if that is missing.
func (c *call) prepare(idPrefix string, r directory.Record) (_ *directory.Record, err error) {
	if r.Description, err = c.description(""); err != nil {
		return nil, err
	}
	if r.Name, r.ID, r.Created = c.target.Name, newID(idPrefix), c.now(); r.Kind != directory.Provider {
		if r.Path, err = c.path("Path", "/"); err != nil {
			return nil, err
		}
	}
	if err = c.require(&r); err == nil && len(c.tags) > 0 && tagNouns[r.Kind] != "" {
		err = c.requireAction("Tag"+tagNouns[r.Kind], &r)
		r.Tags = c.tags
	}
	if err != nil {
		return nil, err
	}
	return &r, c.ensureAccount()
}

// exists returns the EntityAlreadyExists error for a record.
func exists(r *directory.Record) error {
	return iamapi.Errorf("EntityAlreadyExists", "The %s %s exists already.", r.Kind, r.Name.Name)
}

// create stores c.target as a new record, and returns its description. fields has what is particular to its kind, and
// idPrefix begins its ID, as "AIDA" does for a user at Amazon.
func (c *call) create(idPrefix string, fields directory.Record) (*result, error) {
	r, err := c.prepare(idPrefix, fields)
	if err != nil {
		return nil, err
	}
	c.target = r
	_, err = c.write(r.Name, func(old *directory.Record) error {
		if old.Exists() {
			return exists(old)
		}
		*old = *r
		return nil
	})
	if err != nil {
		return nil, err
	}
	return c.get()
}

// description returns the parameter Description, which may be empty, or otherwise if the request lacks it.
func (c *call) description(otherwise string) (string, error) {
	if text := c.params.Get("Description"); len(text) > MaxDescription {
		return "", invalid("Description", text, "at most 1,000 bytes")
	} else if c.params.Has("Description") {
		return text, nil
	}
	return otherwise, nil
}

func timeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// summary returns the fields of a response that identify a record: its name, ID, ARN, path and creation time.
func (c *call) summary(r *directory.Record) iamapi.Entity {
	e := iamapi.Entity{Arn: c.arn(r).String(), Path: r.Path, CreateDate: timeOrNil(r.Created)}
	switch r.Kind {
	case directory.User, directory.Account:
		e.UserName, e.UserID = userName(r), r.ID
	case directory.Group:
		e.GroupName, e.GroupID = r.Name.Name, r.ID
	case directory.Role:
		e.RoleName, e.RoleID = r.Name.Name, r.ID
	case directory.Policy:
		e.PolicyName, e.PolicyID = r.Name.Name, r.ID
	}
	return e
}

// entity returns summary plus the details that the record itself holds. Unlike describe, it reads no other record.
func (c *call) entity(r *directory.Record) iamapi.Entity {
	e := c.summary(r)
	if e.Description = r.Description; len(r.Tags) > 0 {
		e.Tags = iamapi.ListOf(r.Tags)
	}
	switch r.Kind {
	case directory.User, directory.Account:
		e.Status = status(r.Disabled)
		for _, k := range r.Keys {
			e.Keys = append(e.Keys, k.ID)
		}
	case directory.Role:
		e.AssumeRolePolicyDocument, e.MaxSessionDuration = iamapi.Document(r.Document), r.MaxSession
	case directory.Policy:
		e.DefaultVersionID, e.IsAttachable, e.UpdateDate = versionID(defaultVersion(r)), true, timeOrNil(defaultVersion(r).Created)
	}
	return e
}

// describe returns entity plus, for a user or group, the names of its policies and groups, for which it reads other
// records.
func (c *call) describe(r *directory.Record) (iamapi.Entity, error) {
	e := c.entity(r)
	if r.Kind != directory.User && r.Kind != directory.Group {
		return e, nil
	}
	attached, err := c.attachments(r)
	if err != nil {
		return e, err
	}
	for _, p := range attached {
		e.PolicyNames = append(e.PolicyNames, p.Name.Name)
	}
	e.PolicyNames = append(e.PolicyNames, slices.Sorted(maps.Keys(r.Inline))...)
	groups, err := c.groupsOf(r)
	for _, g := range groups {
		e.GroupNames = append(e.GroupNames, g.Name)
	}
	return e, err
}

// get returns the description of c.target, in the element for its kind. An account is described as its root user.
func (c *call) get() (*result, error) {
	switch e, err := c.describe(c.target); {
	case err != nil:
		return nil, err
	case c.target.Kind == directory.Account:
		return &result{User: &e}, nil
	case !c.target.Exists():
		return nil, c.missing(c.target)
	case c.target.Kind == directory.Group:
		return &result{Group: &e}, nil
	case c.target.Kind == directory.Role:
		return &result{Role: &e}, nil
	case c.target.Kind == directory.Policy:
		return &result{Policy: &e}, nil
	case c.target.Kind == directory.Provider:
		return &result{OpenIDConnectProviderArn: e.Arn, Tags: e.Tags}, nil
	default:
		return &result{User: &e}, nil
	}
}

// delete deletes the target. As at Amazon, it must have no keys or policies, unless the extension Force is set.
// As in Ceph, a user may still be in groups.
func (c *call) delete() (*result, error) {
	var keys []directory.AccessKey
	_, err := c.update(func(r *directory.Record) error {
		if keys = r.Keys; c.params.Get("Force") != "true" {
			if err := c.requireBare(r); err != nil {
				return err
			}
		}
		r.Delete()
		return nil
	})
	for i := 0; err == nil && i < len(keys); i++ {
		c.releaseKey(keys[i].ID)
	}
	return nil, err
}

// requireBare returns DeleteConflict if a record still has access keys, or inline or attached policies.
func (c *call) requireBare(r *directory.Record) error {
	attached, err := c.attachments(r)
	if policies := len(r.Inline) + len(attached); err == nil && len(r.Keys)+policies > 0 {
		return iamapi.Errorf("DeleteConflict", "The %s %s still has access keys (%d) or policies (%d); delete or detach them first.", r.Kind, r.Name.Name, len(r.Keys), policies)
	}
	return err
}
