package iam

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"apus/impl/iam/directory"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
)

// This file has the actions on inline and managed policies.

// The limits on the policies of a user, group or role.
const (
	MaxAttached = 20
	MaxInline   = accesspolicy.MaxSize // bytes of all inline policies
)

// malformed returns the error of a parser as IAM reports it.
func malformed(err error) error {
	if e, ok := errors.AsType[*s3err.Error](err); ok {
		return iamapi.Errorf("MalformedPolicyDocument", "%s", e.Message)
	}
	return err
}

// policyDocument returns the parameter PolicyDocument, and an error unless it is a valid identity policy.
func (c *call) policyDocument() (string, error) {
	text := c.params.Get("PolicyDocument")
	_, err := accesspolicy.ParseIdentity([]byte(text), "")
	return text, malformed(err)
}

func (c *call) putInline() (*result, error) {
	name := c.params.Get("PolicyName")
	text, err := c.policyDocument()
	if !validName.MatchString(name) {
		return nil, invalid("PolicyName", name, nameRule)
	} else if err != nil {
		return nil, err
	}
	return c.update(func(r *directory.Record) error {
		if err := c.checkDigest(r); err != nil {
			return err
		} else if r.Inline == nil {
			r.Inline = map[string]string{}
		}
		r.Inline[name] = text
		size := 0
		for name, text := range r.Inline {
			size += len(name) + len(text)
		}
		if size > MaxInline {
			return iamapi.Errorf("LimitExceeded", "The inline policies of %s would have %d bytes, and the limit is %d. Use managed policies.", r.Name.Name, size, MaxInline)
		}
		return nil
	})
}

// checkDigest applies the extension IfDigest, which makes the change of an inline policy conditional, as If-Match does.
// It returns an error if the parameter is present and differs from the digest of r's policy PolicyName.
func (c *call) checkDigest(r *directory.Record) error {
	if name := c.params.Get("PolicyName"); c.params.Has("IfDigest") && c.params.Get("IfDigest") != iamapi.Document(r.Inline[name]).Digest() {
		return iamapi.Errorf("ConcurrentModification", "The policy %.64q has been changed; read it again.", name)
	}
	return nil
}

// noInline returns NoSuchEntity if r, or its inline policy in the parameter PolicyName, does not exist, and otherwise
// nil.
func (c *call) noInline(r *directory.Record) error {
	if !r.Exists() {
		return c.missing(r)
	} else if name := c.params.Get("PolicyName"); r.Inline[name] == "" {
		return iamapi.Errorf("NoSuchEntity", "The %s %s has no inline policy %.64q.", r.Kind, r.Name.Name, name)
	}
	return nil
}

func (c *call) getInline() (*result, error) {
	e, name := c.entity(c.target), c.params.Get("PolicyName")
	return &result{UserName: e.UserName, GroupName: e.GroupName, RoleName: e.RoleName, PolicyName: name, PolicyDocument: iamapi.Document(c.target.Inline[name])}, c.noInline(c.target)
}

func (c *call) deleteInline() (*result, error) {
	return c.update(func(r *directory.Record) error {
		err := cmp.Or(c.checkDigest(r), c.noInline(r))
		delete(r.Inline, c.params.Get("PolicyName"))
		return err
	})
}

func (c *call) listInline() (*result, error) {
	names, out, err := pageOf(c, slices.Collect(maps.Keys(c.target.Inline)), func(name string) string { return name })
	out.PolicyNames = iamapi.ListOf(names)
	return out, err
}

// findPolicy returns the policy in the parameter PolicyArn, which need not exist.
func (c *call) findPolicy() (*directory.Record, error) {
	text := c.params.Get("PolicyArn")
	arn, ok := iamapi.ParseARN(text)
	switch {
	case !ok || arn.Kind != string(directory.Policy) || !validName.MatchString(arn.Base()):
		return nil, invalid("PolicyArn", text, "the ARN of a policy")
	case arn.Account == "aws" && c.readyMade[arn.Name] != nil:
		return c.readyMade[arn.Name].Record, nil
	case arn.Account == "aws":
		return nil, iamapi.Errorf("NoSuchEntity", "There is no ready-made policy %s; there are %v.", arn.Base(), slices.Sorted(maps.Keys(c.readyMade)))
	case c.swiftAccount(arn.Account, c.account.Account) != c.account.Account:
		return nil, invalid("PolicyArn", text, "a policy of the account "+c.accountName(c.account.Account))
	}
	return c.store.Get(c.ctx, c.account.Child(directory.Policy, arn.Base()))
}

// attachmentOf returns the entry for the policy p in Record.Attached. A ready-made policy, which belongs to no account,
// is referred to by its name alone.
func attachmentOf(p *directory.Record) directory.Attachment {
	if p.Account == "" {
		return directory.Attachment{Name: p.Name.Name}
	}
	return directory.Attachment{Name: p.Name.Name, ID: p.ID}
}

// attachments returns the managed policies of a user, group or role, and removes from r those that have been deleted.
func (c *call) attachments(r *directory.Record) (policies []*directory.Record, err error) {
	var live []directory.Attachment
	for _, a := range r.Attached {
		p := c.policies[a.ID]
		if a.ID == "" {
			p = &directory.Record{Name: directory.Name{Kind: directory.Policy, Name: a.Name}, Path: "/"}
		} else if p == nil {
			if p, err = c.store.Get(c.ctx, c.account.Child(directory.Policy, a.Name)); err != nil {
				return nil, err
			}
			c.policies[a.ID] = p
		}
		if p.ID == a.ID {
			live, policies = append(live, a), append(policies, p)
		}
	}
	r.Attached = live
	return policies, nil
}

// attach attaches the policy c.managed to the target user, group or role.
func (c *call) attach() (*result, error) {
	p := c.managed
	if !p.Exists() {
		return nil, c.missing(p)
	}
	_, err := c.update(func(r *directory.Record) error {
		if _, err := c.attachments(r); err != nil {
			return err
		} else if r.Attached = append(without(r.Attached, p), attachmentOf(p)); len(r.Attached) > MaxAttached {
			return iamapi.Errorf("LimitExceeded", "The %s %s has %d managed policies; detach one first.", r.Kind, r.Name.Name, MaxAttached)
		}
		return nil
	})
	if err != nil || p.Account == "" {
		return nil, err
	}
	// A concurrent deletePolicy may have searched for attachments before this one was stored. Writing the policy's
	// record orders the two: either this write finds the policy deleted, or the deletion's write conflicts, and it
	// searches again.
	_, err = c.write(p.Name, func(r *directory.Record) error {
		if r.ID != p.ID {
			return c.missing(p)
		}
		return nil
	})
	return nil, err
}

// policyValues returns the condition keys for attaching or detaching a policy, which may be nil.
func (c *call) policyValues(p *directory.Record) map[string][]string {
	if p == nil {
		return nil
	}
	return map[string][]string{"iam:policyarn": {c.arn(p).String()}}
}

// deletePolicy deletes a managed policy. Unlike at Amazon, it may still be attached wherever the caller could detach it.
func (c *call) deletePolicy() (*result, error) {
	return c.update(func(p *directory.Record) error {
		err := c.requireDetachable(p)
		p.Delete()
		return err
	})
}

// requireDetachable returns an error if the policy p is attached to a user, group or role from which the caller may not
// detach it. Deleting a policy detaches it everywhere, and must not be a way around that right.
func (c *call) requireDetachable(p *directory.Record) error {
	if c.caller.Owner || c.caller.Reseller {
		return nil
	}
	c.groups = nil // an earlier attempt may have read it
	for _, holders := range holderKinds {
		action := "Detach" + holders.noun + "Policy"
		records, err := c.all(holders.Kind)
		if err != nil {
			return err
		}
		for _, holder := range records {
			if !slices.ContainsFunc(holder.Attached, func(a directory.Attachment) bool { return a.ID == p.ID }) {
				continue
			}
			r := c.policyRequest("iam", holder, c.caller.Principal, c.policyValues(p))
			if r.Action = action; c.ownDecision(r) != accesspolicy.Allow {
				return iamapi.Errorf("DeleteConflict", "The policy %s is attached to a %s for which %s may not perform iam:%s. It must be detached first.",
					p.Name.Name, holders.Kind, c.caller.ARN(), action)
			}
		}
	}
	return nil
}

// without removes the attachments of a policy, and of earlier ones with its name.
func without(list []directory.Attachment, p *directory.Record) []directory.Attachment {
	return slices.DeleteFunc(list, func(a directory.Attachment) bool {
		return strings.EqualFold(a.Name, p.Name.Name) && (a.ID == "") == (p.Account == "")
	})
}

func (c *call) detach() (*result, error) {
	p := c.managed
	return c.update(func(r *directory.Record) error {
		before := len(r.Attached)
		if r.Attached = without(r.Attached, p); len(r.Attached) == before {
			return iamapi.Errorf("NoSuchEntity", "The policy %s is not attached to the %s %s.", p.Name.Name, r.Kind, r.Name.Name)
		}
		return nil
	})
}

func (c *call) listAttached() (*result, error) {
	policies, err := c.attachments(c.target)
	if err != nil {
		return nil, err
	}
	var all []iamapi.Attachment
	for _, p := range policies {
		if c.inPath(p) {
			all = append(all, iamapi.Attachment{PolicyName: p.Name.Name, PolicyArn: c.arn(p).String()})
		}
	}
	page, out, err := pageOf(c, all, func(a iamapi.Attachment) string { return a.PolicyName + "!" + a.PolicyArn })
	out.AttachedPolicies = iamapi.ListOf(page)
	return out, err
}

func (c *call) createPolicy() (*result, error) {
	text, err := c.policyDocument()
	if err != nil {
		return nil, err
	}
	return c.create("ANPA", directory.Record{Document: text})
}
