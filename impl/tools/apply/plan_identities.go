package apply

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"apus/impl/client/iamclient"
	"apus/impl/iam"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
)

// This file plans the changes in IAM.

func (p *planner) planIdentities() {
	want, have := p.want, &p.have
	remove := func(at phase, kind, name, action string, params ...string) {
		t := p.newTask(at, kind, name, &source{}, params...)
		t.step(Remove, "", t.call(action))
	}
	compare(p, "policy", want.Policies, have.Policies, p.planPolicy, func(name string, _ *Policy) {
		remove(lastPhase, "policy", name, "DeletePolicy", "PolicyArn", policyARN(name))
	})
	compare(p, "provider", want.Providers, have.Providers, p.planProvider, func(issuer string, _ *Provider) {
		remove(lastPhase, "provider", issuer, "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", providerARN(issuer))
	})
	compare(p, "group", want.Groups, have.Groups, p.planGroup, p.removeGroup)
	compare(p, "user", want.Users, have.Users, p.planUser, func(name string, _ *User) {
		remove(holderRemovalPhase, "user", name, "DeleteUser", "UserName", name, "Force", "true")
	})
	stored := indexOf(have.Roles)
	for name := range want.Roles {
		p.created["role/"+fold(name)] = stored[fold(name)].value == nil
	}
	compare(p, "role", want.Roles, have.Roles, p.planRole, func(name string, _ *Role) {
		remove(holderRemovalPhase, "role", name, "DeleteRole", "RoleName", name, "Force", "true")
	})
	if p.prune {
		p.protectOthers()
	}
	if n := len(remaining(have.Groups, want.Groups, false)); n > iam.MaxGroups {
		p.add(0, "the file and the account together have %d groups, and the limit is %d; remove some first", n, iam.MaxGroups)
	}
	p.protectCaller()
}

// protectOthers refuses to prune a policy or a group that is in use in a section that the file lacks. That could end a Deny.
func (p *planner) protectOthers() {
	check := func(kind, name string, policies, groups []string) {
		for _, used := range policies {
			if p.policies[fold(used)].value == nil && !strings.HasPrefix(used, iamapi.BuiltIn) {
				p.add(0, "the policy %s cannot be pruned while the %s %s has it; add one of the two to the file", used, kind, name)
			}
		}
		for _, used := range groups {
			if p.groups[fold(used)].value == nil {
				p.add(0, "the group %s cannot be pruned while the user %s is in it; add one of the two to the file", used, name)
			}
		}
	}
	if p.want.Users == nil {
		for name, u := range p.have.Users {
			check("user", name, u.Policies, u.Groups)
		}
	}
	if p.want.Groups == nil {
		for name, g := range p.have.Groups {
			check("group", name, g.Policies, nil)
		}
	}
	if p.want.Roles == nil {
		for name, r := range p.have.Roles {
			check("role", name, r.Policies, nil)
		}
	}
}

// protectCaller refuses a plan that would lose its own rights before it ends.
func (p *planner) protectCaller() {
	arn, _ := iamapi.ParseARN(p.who.Arn)
	kind, name := "user", arn.Base()
	if arn.Kind == "assumed-role" {
		kind, name = "role", strings.Split(arn.Name, "/")[0]
	}
	holders := []string{kind + "/" + fold(name)}
	if u := p.have.Users[name]; u != nil && kind == "user" {
		for _, group := range u.Groups {
			holders = append(holders, "group/"+fold(group))
		}
	}
	for _, c := range p.plan.Changes() {
		setting, item, _ := strings.Cut(c.Setting, " ")
		takesRights := c.Action == Remove && setting != "keys" && setting != "tags" || setting == "disabled"
		takesKey := setting == "keys" && c.Action != Create && strings.HasPrefix(item+" ", p.iam.Credentials.AccessKeyID+" ")
		if slices.Contains(holders, c.Kind+"/"+fold(c.Name)) && (takesRights || takesKey) {
			p.add(c.line, "the change %q could lock out the %s that applies the file; "+
				"change the file, or use the key of another administrator", c.Title(), kind)
		}
	}
}

func tagParams(m map[string]string) (params []string) {
	for i, tag := range iamTags(m) {
		params = append(params, fmt.Sprintf("Tags.member.%d.Key", i+1), tag.Key, fmt.Sprintf("Tags.member.%d.Value", i+1), tag.Value)
	}
	return params
}

func listParams(name string, list []string) (params []string) {
	for i, item := range list {
		params = append(params, fmt.Sprint(name, ".member.", i+1), item)
	}
	return params
}

func (t *task) planTags(noun string, want, have map[string]string) {
	if !t.manages("tags") || maps.Equal(want, have) {
		return
	}
	if old := without(sortedKeys(have), sortedKeys(want)); len(old) > 0 {
		t.step(Remove, "tags "+strings.Join(old, ", "), t.call("Untag"+noun, listParams("TagKeys", old)...))
	}
	changed := maps.Clone(want)
	maps.DeleteFunc(changed, func(key, value string) bool { old, ok := have[key]; return ok && old == value })
	if len(changed) > 0 {
		t.step(Update, "tags "+strings.Join(sortedKeys(changed), ", "), t.call("Tag"+noun, tagParams(changed)...)).
			show(nil, changed)
	}
}

// requireSame refuses a change of a setting that IAM cannot change.
func (t *task) requireSame(setting, want, have string) {
	if t.from.has(setting) && want != have {
		t.add(t.from.at(setting), "the %s of the %s %s is %.64q, and cannot be changed; keep it, or give the %[2]s another name", setting, t.kind, t.name, have)
	}
}

func (p *planner) planPolicy(name string, want, have *Policy) {
	t := p.newTask(firstPhase, "policy", name, &want.source, "PolicyArn", policyARN(name))
	if have == nil {
		t.subject = tagParams(want.Tags)
		t.step(Create, "", t.call("CreatePolicy", "PolicyName", name,
			"Path", want.Path, "Description", want.Description, "PolicyDocument", string(want.Document))).show(nil, want)
		return
	}
	t.requireSame("path", cmp.Or(want.Path, "/"), cmp.Or(have.Path, "/"))
	t.requireSame("description", want.Description, have.Description)
	if !want.Document.equals(have.Document) {
		t.step(Update, "document", t.call("CreatePolicyVersion", "PolicyDocument", string(want.Document), "SetAsDefault", "true")).
			show(have.Document, want.Document)
	}
	t.planTags("Policy", want.Tags, have.Tags)
}

func (p *planner) planProvider(issuer string, want, have *Provider) {
	t := p.newTask(firstPhase, "provider", issuer, &want.source, "OpenIDConnectProviderArn", providerARN(issuer))
	if have == nil {
		params := slices.Concat([]string{"Url", issuer}, listParams("ClientIDList", want.ClientIDs), tagParams(want.Tags))
		t.step(Create, "", t.call("CreateOpenIDConnectProvider", params...)).show(nil, want)
		return
	}
	t.planList("clientIDs", want.ClientIDs, have.ClientIDs, 0, "AddClientIDToOpenIDConnectProvider", "RemoveClientIDFromOpenIDConnectProvider", "ClientID", nil)
	t.planTags("OpenIDConnectProvider", want.Tags, have.Tags)
}

// planList adds the new items of a list before it removes the old ones, so that no Deny lapses in between, unless both together would
// exceed a limit. value, unless it is nil, converts an item to the value of the parameter.
func (t *task) planList(setting string, want, have []string, limit int, add, remove, param string, value func(string) string) {
	if !t.manages(setting) {
		return
	}
	change := func(action Action, name string, items []string) {
		for _, item := range items {
			text := setting + " " + strings.TrimPrefix(item, iamapi.BuiltIn)
			if value != nil {
				item = value(item)
			}
			t.step(action, text, t.call(name, param, item))
		}
	}
	added, old := without(want, have), without(have, want)
	early := min(len(old), max(0, len(have)+len(added)-limit))
	change(Remove, remove, old[:early])
	change(Create, add, added)
	change(Remove, remove, old[early:])
}

// resolvePolicy returns a policy's name in the form of attachmentName. Only the file can override a ready-made policy,
// because whoever may create policies could otherwise have one attached.
func (t *task) resolvePolicy(name string, line int) string {
	readyMade := iamapi.PolicyARN(strings.TrimPrefix(name, iamapi.BuiltIn))
	if arn, ok := iamapi.ParseARN(name); ok && arn.Kind == "policy" && (arn.Account == "" || t.accountName(arn.Account) == t.who.Account) {
		name = arn.Base()
	}
	switch own, isReadyMade := t.policies[fold(name)], strings.HasPrefix(readyMade, iamapi.BuiltIn); {
	case own.value != nil && isReadyMade && own.value != t.want.Policies[own.name]:
		t.add(line, "the account has a policy %s of its own; write %s for that, or %s", own.name, policyARN(own.name), readyMade)
	case own.value != nil:
		return strings.ToLower(own.name)
	case isReadyMade:
		return readyMade
	default:
		t.add(line, "there is no policy %.64q; add it to the section policies, or use read-only, read-write or admin", name)
	}
	return name
}

// lowered returns the names of an account's groups or policies in lower case.
func lowered(names []string) (all []string) {
	for _, name := range names {
		all = append(all, cmp.Or(when(strings.HasPrefix(name, iamapi.BuiltIn), name), strings.ToLower(name)))
	}
	return all
}

func attachmentARN(name string) string {
	return cmp.Or(when(strings.HasPrefix(name, iamapi.BuiltIn), name), policyARN(name))
}

// planRights plans the policies of a user, a group or a role. noun is its kind, as the names of actions spell it.
func (t *task) planRights(noun string, want, have *Holder) {
	var attached []string
	for i, name := range want.Policies {
		attached = append(attached, t.resolvePolicy(name, want.at("policies", i)))
	}
	wanted, stored := want.inlinePolicies(), have.inlinePolicies()
	describe := func(name string, h *Holder) (setting, text string) {
		if _, isInline := h.Inline[name]; isInline {
			return "inline", "inline " + name
		}
		lost := strings.Join(without(sortedKeys(have.Buckets), sortedKeys(h.Buckets)), ", ")
		return "buckets", "buckets " + strings.Join(sortedKeys(h.Buckets), ", ") + when(lost != "", " (no longer "+lost+")")
	}
	valueOf := func(name string, h *Holder) any {
		if doc, isInline := h.Inline[name]; isInline {
			return doc
		}
		return unless(name != iamapi.BucketsPolicyName, h.Buckets)
	}
	old := slices.DeleteFunc(without(sortedKeys(stored), sortedKeys(wanted)), func(name string) bool {
		setting, _ := describe(name, have)
		return !t.manages(setting)
	})
	removeOld := func() {
		for _, name := range old {
			_, text := describe(name, have)
			t.step(Remove, text, t.call("Delete"+noun+"Policy", "PolicyName", name)).show(valueOf(name, have), nil)
		}
		old = nil
	}
	both := maps.Clone(stored)
	if maps.Copy(both, wanted); sizeOf(both) > iam.MaxInline {
		removeOld()
	}
	for _, name := range sortedKeys(wanted) {
		if _, text := describe(name, want); !wanted[name].equals(stored[name]) {
			put := t.call("Put"+noun+"Policy", "PolicyName", name, "PolicyDocument", string(wanted[name]))
			t.step(actionFor(stored[name] != "", true), text, put).show(valueOf(name, have), valueOf(name, want))
		}
	}
	t.planList("policies", attached, lowered(have.Policies), iam.MaxAttached, "Attach"+noun+"Policy", "Detach"+noun+"Policy", "PolicyArn", attachmentARN)
	removeOld()
}

func (t *task) planPath(noun, want, have string) {
	if t.manages("path") && shortPath(want) != have {
		t.step(Update, "path", t.call("Update"+noun, "NewPath", cmp.Or(want, "/"))).show(cmp.Or(have, "/"), cmp.Or(want, "/"))
	}
}

func (p *planner) planGroup(name string, want, have *Group) {
	t := p.newTask(groupsPhase, "group", name, &want.source, "GroupName", name)
	if have == nil {
		have = &Group{Holder{Path: shortPath(want.Path)}}
		t.step(Create, "", t.call("CreateGroup", "Path", want.Path)).show(nil, have)
	}
	t.planPath("Group", want.Path, have.Path)
	t.planRights("Group", &want.Holder, &have.Holder)
}

func (p *planner) removeGroup(name string, have *Group) {
	t := p.newTask(groupRemovalPhase, "group", name, &source{}, "GroupName", name)
	t.planRights("Group", &Holder{}, &have.Holder)
	t.step(Remove, "", t.call("DeleteGroup", "Force", "true"))
}

func (p *planner) planUser(name string, want, have *User) {
	at := func(phase phase) *task { return p.newTask(phase, "user", name, &want.source, "UserName", name) }
	first, t, last := at(revocationPhase), at(usersPhase), at(credentialsPhase)
	if have == nil {
		first = t
		have, p.created["user/"+fold(name)] = &User{Path: shortPath(want.Path), Tags: want.Tags}, true
		t.step(Create, "", t.call("CreateUser", append(tagParams(want.Tags), "Path", want.Path)...)).show(nil, have)
	}
	if want.Disabled && !have.Disabled {
		first.step(Update, "disabled", t.call("UpdateUser", "Status", iamapi.Inactive))
	}
	t.planPath("User", want.Path, have.Path)
	t.planTags("User", want.Tags, have.Tags)
	for i, group := range want.Groups {
		if p.groups[fold(group)].value == nil {
			p.add(want.at("groups", i), "there is no group %.64q; add it to the section groups", group)
		}
	}
	t.planList("groups", lowered(want.Groups), lowered(have.Groups), iam.MaxGroupsOfUser, "AddUserToGroup", "RemoveUserFromGroup", "GroupName", nil)
	t.planRights("User", &want.Holder, &have.Holder)
	if t.manages("keys") {
		first.planKeys(last, want, have)
	}
	if t.manages("disabled") && !want.Disabled && have.Disabled {
		last.step(Update, "enabled", t.call("UpdateUser", "Status", iamapi.Active))
	}
}

// namesCreated reports whether a bucket or trust policy names a new user or role. It gives rights only to those that exist when it is stored.
func (p *planner) namesCreated(doc *accesspolicy.Policy) bool {
	return slices.ContainsFunc(doc.Principals(), func(principal string) bool {
		arn := iam.ParsePrincipal(principal)
		return p.created[arn.Kind+"/"+fold(arn.Base())]
	})
}

// checkAccounts refuses a policy that denies a user or role of the file in another account, as one that has been exported there does.
// Its Deny would apply to no one.
func (p *planner) checkAccounts(line int, doc *accesspolicy.Policy) {
	for _, principal := range doc.DeniedPrincipals() {
		arn, _ := iamapi.ParseARN(principal)
		inFile := arn.Kind == "user" && p.want.Users[arn.Base()] != nil || arn.Kind == "role" && p.want.Roles[arn.Base()] != nil
		if other := p.accountName(arn.Account); inFile && other != p.who.Account {
			p.add(line, "%s is in the account %s, and this is %s, so the Deny does not apply to the file's %s; change the account", principal, other, p.who.Account, arn.Kind)
		}
	}
}

// markUnbound is for a policy that must be stored again, unchanged, because it names a new user or role. It first stores the policy with
// another Id, so that the next plan finds a difference if this one is interrupted.
func (t *task) markUnbound(setting string, doc Document, put func(Document) step) {
	var members map[string]json.RawMessage
	_ = json.Unmarshal([]byte(doc), &members) // Load has checked it
	members["Id"] = json.RawMessage(`"apply-has-been-interrupted"`)
	text, _ := json.Marshal(members) // it has come from JSON
	t.plan.preparations = append(t.plan.preparations, Change{
		Action: Update, Kind: t.kind, Name: t.name, Setting: setting, line: t.from.at(setting), run: put(Document(text)),
	})
}

// trustsNobody is the trust policy of a new role, until its policies are in place and the roles that it trusts exist.
const trustsNobody = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"sts:*"}]}`

func (p *planner) planRole(name string, want, have *Role) {
	at := func(phase phase) *task { return p.newTask(phase, "role", name, &want.source, "RoleName", name) }
	t, last := at(rolesPhase), at(credentialsPhase)
	duration := strconv.FormatInt(cmp.Or(want.MaxSessionDuration, iam.DefaultSession), 10)
	trust, _ := accesspolicy.ParseTrust([]byte(want.Trust)) // Load has checked it
	putTrust := func(doc Document) step { return t.call("UpdateAssumeRolePolicy", "PolicyDocument", string(doc)) }
	planTrust := func() {
		p.checkAccounts(want.at("trust"), trust)
		last.step(Update, "trust", putTrust(want.Trust)).show(cmp.Or(have, &Role{}).Trust, want.Trust)
	}
	if have == nil {
		t.step(Create, "", t.call("CreateRole", append(tagParams(want.Tags),
			"Path", want.Path, "Description", want.Description, "MaxSessionDuration", duration,
			"AssumeRolePolicyDocument", trustsNobody)...),
		).show(nil, Role{
			Path: want.Path, Description: want.Description, Tags: want.Tags, MaxSessionDuration: want.MaxSessionDuration,
		})
		t.planRights("Role", &want.Holder, &Holder{})
		planTrust()
		return
	}
	if !want.Trust.equals(have.Trust) { // the old principals must not get the new rights, nor the new principals the old ones
		t = last
	}
	t.requireSame("path", cmp.Or(want.Path, "/"), cmp.Or(have.Path, "/"))
	if t.manages("description") && want.Description != have.Description {
		t.step(Update, "description", t.call("UpdateRole", "Description", cmp.Or(want.Description, iamclient.Blank))).
			show(have.Description, want.Description)
	}
	if t.manages("maxSessionDuration") && cmp.Or(want.MaxSessionDuration, iam.DefaultSession) != cmp.Or(have.MaxSessionDuration, iam.DefaultSession) {
		t.step(Update, "maxSessionDuration", t.call("UpdateRole", "MaxSessionDuration", duration)).
			show(cmp.Or(have.MaxSessionDuration, iam.DefaultSession), cmp.Or(want.MaxSessionDuration, iam.DefaultSession))
	}
	t.planTags("Role", want.Tags, have.Tags)
	t.planRights("Role", &want.Holder, &have.Holder)
	if !want.Trust.equals(have.Trust) {
		planTrust()
	} else if p.namesCreated(trust) {
		t.markUnbound("trust", want.Trust, putTrust)
		planTrust()
	}
}
