package iam

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/iamapi"
	"apus/impl/middleware/iam/directory"
)

// This file has what the actions on users, roles, policies and providers have in common.

func (c *call) missing(r *directory.Record) error {
	if r.Kind == directory.Account {
		return iamapi.Errorf("NoSuchEntity", "The account %s does not exist in IAM.", c.accountName(r.Account))
	} else if r.Kind == directory.User && c.fingerprint(c.accountName(r.Account)+":"+r.Name.Name) != "" {
		return iamapi.Errorf("NoSuchEntity", "The user %s is defined in the proxy's configuration; change it there.", r.Name.Name)
	}
	return iamapi.Errorf("NoSuchEntity", "The %s %s does not exist.", r.Kind, r.Name.Name)
}

// write applies a change to a record, which this proxy then sees at once.
func (c *call) write(name directory.Name, change func(*directory.Record) error) (*directory.Record, error) {
	r, err := c.store.Update(c.ctx, name, change)
	if r != nil {
		c.records.forget(cacheKey(name))
	}
	return r, err
}

// update changes the target, for which the caller has been authorized.
func (c *call) update(change func(*directory.Record) error) (*result, error) {
	if c.target.Account == "" {
		return nil, iamapi.Errorf("AccessDenied", "The ready-made policy %s cannot be changed.", c.target.Name.Name)
	}
	_, err := c.write(c.target.Name, func(r *directory.Record) error {
		if !r.Exists() {
			return c.missing(r)
		} else if r.Path != c.target.Path || r.Name != c.target.Name {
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

// create stores the target with the fields of r, and describes it.
func (c *call) create(idPrefix string, r directory.Record) (_ *result, err error) {
	if r.Description, err = c.description(""); err != nil {
		return nil, err
	}
	if r.Name, r.ID, r.Created = c.target.Name, newID(idPrefix), c.now(); r.Kind != directory.Provider {
		if r.Path, err = c.path("Path", "/"); err != nil {
			return nil, err
		}
	}
	if err := c.require(&r); err != nil {
		return nil, err
	} else if err := c.ensureAccount(); err != nil {
		return nil, err
	}
	c.target, err = c.write(r.Name, func(old *directory.Record) error {
		if old.Exists() {
			return iamapi.Errorf("EntityAlreadyExists", "The %s %s exists already.", old.Kind, old.Name.Name)
		}
		*old = r
		return nil
	})
	if err != nil {
		c.target = &r
		return nil, err
	}
	return c.get()
}

func (c *call) description(otherwise string) (string, error) {
	const maxDescription = 1000
	if text := c.params.Get("Description"); len(text) > maxDescription {
		return "", invalid("Description", text, "at most 1,000 bytes")
	} else if c.params.Has("Description") {
		return text, nil
	}
	return otherwise, nil
}

func (c *call) entity(r *directory.Record) iamapi.Entity {
	e := iamapi.Entity{Arn: c.arn(r).String(), Path: r.Path, Description: r.Description}
	if !r.Created.IsZero() {
		e.CreateDate = &r.Created
	}
	switch r.Kind {
	case directory.User, directory.Account:
		e.UserName, e.UserID, e.Status = userName(r), r.ID, status(r.Disabled)
		for _, a := range r.Attached {
			e.PolicyNames = append(e.PolicyNames, a.Name)
		}
		e.PolicyNames = append(e.PolicyNames, slices.Sorted(maps.Keys(r.Inline))...)
		for _, k := range r.Keys {
			e.Keys = append(e.Keys, k.ID)
		}
	case directory.Role:
		e.RoleName, e.RoleID, e.AssumeRolePolicyDocument, e.MaxSessionDuration = r.Name.Name, r.ID, iamapi.Document(r.Document), r.MaxSession
	case directory.Policy:
		e.PolicyName, e.PolicyID, e.DefaultVersionID, e.IsAttachable = r.Name.Name, r.ID, versionID(r), true
	}
	return e
}

func versionID(r *directory.Record) string { return "v" + strconv.Itoa(r.Generation+1) }

func (c *call) get() (*result, error) {
	_, err := c.attachments(c.target)
	switch e := c.entity(c.target); {
	case err != nil:
		return nil, err
	case c.target.Kind == directory.Account:
		return &result{User: &e}, nil
	case !c.target.Exists():
		return nil, c.missing(c.target)
	case c.target.Kind == directory.Role:
		return &result{Role: &e}, nil
	case c.target.Kind == directory.Policy:
		return &result{Policy: &e}, nil
	case c.target.Kind == directory.Provider:
		return &result{OpenIDConnectProviderArn: e.Arn}, nil
	default:
		return &result{User: &e}, nil
	}
}

// page returns the records of the target's kind that the parameters select, and a result that says where to continue.
func (c *call) page(like directory.Name) ([]*directory.Record, *result, error) {
	limit, err := c.integer("MaxItems", 100, 1, 1000)
	if marker := c.params.Get("Marker"); err == nil && (len(marker) > 512 || strings.ContainsFunc(marker, func(r rune) bool { return r <= ' ' || r > '~' })) {
		err = invalid("Marker", marker, "that of the previous page")
	}
	if err != nil {
		return nil, nil, err
	}
	records, next, err := c.store.List(c.ctx, like, c.params.Get("Marker"), limit)
	return records, &result{Marker: next, IsTruncated: new(next != "")}, err
}

// all returns every record of a kind in an account.
func (c *call) all(like directory.Name) (records []*directory.Record, err error) {
	for marker, more := "", true; more; more = marker != "" {
		var page []*directory.Record
		if page, marker, err = c.store.List(c.ctx, like, marker, 1000); err != nil {
			return nil, err
		}
		records = append(records, page...)
	}
	return records, nil
}

func (c *call) list() (*result, error) {
	records, out, err := c.page(c.target.Name)
	if err != nil {
		return nil, err
	}
	if scope := c.params.Get("Scope"); c.target.Kind == directory.Policy && scope != "Local" {
		if scope == "AWS" {
			records, out = nil, &result{IsTruncated: new(false)}
		}
		for _, name := range slices.Sorted(maps.Keys(c.readyMade)) {
			if out.Marker == "" {
				records = append(records, c.readyMade[name].Record)
			}
		}
	}
	list := &iamapi.List[iamapi.Entity]{}
	for _, r := range records {
		if _, err := c.attachments(r); err != nil {
			return nil, err
		} else if strings.HasPrefix(r.Path, c.params.Get("PathPrefix")) {
			list.Members = append(list.Members, c.entity(r))
		}
	}
	switch c.target.Kind {
	case directory.User:
		out.Users = list
	case directory.Role:
		out.Roles = list
	default:
		out.Policies = list
	}
	return out, nil
}

// delete deletes the target. As at Amazon, a user or role must have no keys or policies, unless the extension Force is set.
func (c *call) delete() (*result, error) {
	var keys []directory.AccessKey
	attached, err := c.attachments(c.target)
	if err != nil {
		return nil, err
	}
	_, err = c.update(func(r *directory.Record) error {
		if keys = r.Keys; c.params.Get("Force") != "true" && len(r.Keys)+len(r.Inline)+len(attached) > 0 {
			return iamapi.Errorf("DeleteConflict", "The %s %s has %d access keys and %d policies; delete or detach them first.", r.Kind, r.Name.Name, len(r.Keys), len(r.Inline)+len(attached))
		}
		r.Delete()
		return nil
	})
	for i := 0; err == nil && i < len(keys); i++ {
		c.releaseKey(keys[i].ID)
	}
	return nil, err
}
