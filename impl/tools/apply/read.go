package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"apus/impl/iam"
	"apus/impl/journal"
	"apus/impl/s3/iamapi"
)

// This file reads a store into the types of a file.

// reader reads the names of all resources, and the details of some.
type reader struct {
	*Store
	ctx   context.Context
	want  *File // nil to read all details
	prune bool
	have  File
	// keyHolders holds the user of each key.
	keyHolders map[string]string
}

// index is a section by the folded names.
type index[T any] map[string]named[T]

type named[T any] struct {
	name  string
	value *T
}

func indexOf[T any](s section[T]) index[T] {
	all := index[T]{}
	for name, value := range s {
		all[fold(name)] = named[T]{name, value}
	}
	return all
}

// readSection reads the details of the resources that the file has too, or of all.
func readSection[T any](have, want section[T], all bool, read func(name string, have, want *T) error) error {
	wanted := indexOf(want)
	return each(sortedKeys(have), func(name string) error {
		if w := wanted[fold(name)].value; all || w != nil {
			return read(name, have[name], w)
		}
		return nil
	})
}

func (r *reader) read() error {
	want, all := cmp.Or(r.want, &File{}), r.want == nil
	r.keyHolders = map[string]string{}
	steps := []func(want *File, all bool) error{r.readTargets, r.readBuckets}
	hasHolders := want.Groups != nil || want.Users != nil || want.Roles != nil
	hasIdentities := hasHolders || want.Policies != nil || want.Providers != nil
	if all || hasIdentities {
		steps = append(steps, r.readPolicies, r.readProviders, r.readGroups, r.readUsers, r.readRoles)
	}
	for _, step := range steps {
		if err := step(want, all); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) readTargets(_ *File, all bool) error {
	if !r.managesTargets() {
		return nil
	}
	var reports []journal.Report
	if err := r.iam.Operate(r.ctx, &reports, "ListTargets"); err != nil {
		return err
	}
	r.have.Targets = section[Target]{}
	for _, report := range reports {
		if len(report.Accounts) == 0 { // it has been removed, but has a backlog
			continue
		}
		t := &Target{URL: Value{text: report.Address}, Limit: report.Limit, Rate: Size(report.Rate), isStore: report.Limit == 0, backlog: report.Backlog}
		for _, account := range report.Accounts {
			t.Accounts = append(t.Accounts, r.accountName(account))
		}
		r.have.Targets[report.Name] = t
	}
	return readSection(r.have.Targets, nil, all, func(name string, t, _ *Target) error {
		var details journal.TargetDetails
		err := r.iam.Operate(r.ctx, &details, "GetTarget", "Target", name)
		variable := "APUS_TARGET_" + strings.NewReplacer("-", "_", ".", "__").Replace(strings.ToUpper(name))
		if t.CA.text = strings.TrimSpace(details.CA); details.HasLongerURL {
			t.URL = Value{from: "env", name: variable + "_URL"}
		}
		if details.HasToken {
			t.Token = Value{from: "env", name: variable + "_TOKEN"}
		}
		return err
	})
}

// accountName returns the name of an account without the reseller prefix.
func (s *Store) accountName(account string) string {
	return strings.TrimPrefix(account, strings.TrimSuffix(s.who.SwiftAccount, s.who.Account))
}

func (r *reader) readBuckets(want *File, all bool) error {
	names := sortedKeys(want.Buckets)                 // a listing may lack a new one
	if all || r.prune && len(r.prunedTargets()) > 0 { // any bucket may have a rule for one
		listed, err := r.s3.Buckets(r.ctx)
		if err != nil {
			return err
		}
		names = without(append(names, listed...), nil)
	}
	var mu sync.Mutex
	r.have.Buckets = section[Bucket]{}
	return each(names, func(name string) error {
		w := cmp.Or(want.Buckets[name], &Bucket{})
		b, err := r.readBucket(r.ctx, name, func(setting string) bool {
			if setting == "quota" {
				return w.has("quota") || w.has("storagePolicy") || (all || r.prune) && !r.lacksSwift()
			}
			return all || r.prune || w.has(setting) || slices.ContainsFunc(dependents[setting], w.has)
		})
		mu.Lock()
		defer mu.Unlock()
		if b != nil {
			r.have.Buckets[name] = b
		}
		return err
	})
}

// dependents holds the settings whose changes a stored setting can forbid.
var dependents = map[string][]string{"retention": {"versioning", "objectLock"}, "replication": {"versioning"}, "publicAccessBlock": {"policy"}}

// query makes calls about one resource, and keeps the first error.
type query struct {
	*reader
	subject []string
	err     error
}

func (r *reader) about(subject ...string) *query { return &query{reader: r, subject: subject} }

func (q *query) call(action string, params ...string) *iamapi.Result {
	var result *iamapi.Result
	if q.err == nil {
		result, q.err = q.iam.Call(q.ctx, action, append(params, q.subject...)...)
	}
	return cmp.Or(result, &iamapi.Result{})
}

func (q *query) pages(action string, page func(*iamapi.Result), params ...string) {
	if q.err == nil {
		q.err = q.iam.Pages(q.ctx, action, page, slices.Concat(params, q.subject, []string{"MaxItems", "1000"})...)
	}
}

func (q *query) tags(noun string) map[string]string {
	tags := map[string]string{}
	q.pages("List"+noun+"Tags", func(r *iamapi.Result) {
		for _, t := range r.Tags.All() {
			tags[t.Key] = t.Value
		}
	})
	return tags
}

// shortPath returns "" for the default path.
func shortPath(path string) string { return when(path != "/", path) }

func policyARN(name string) string { return iamapi.ARN{Kind: "policy", Name: name}.String() }

// readPolicies lists the account's own managed policies. It then reads the details of those in the file, or of all.
func (r *reader) readPolicies(want *File, all bool) error {
	r.have.Policies = section[Policy]{}
	addPage := func(page *iamapi.Result) {
		for _, e := range page.Policies.All() {
			r.have.Policies[e.PolicyName] = &Policy{Path: shortPath(e.Path), Description: e.Description}
		}
	}
	list := r.about()
	list.pages("ListPolicies", addPage, "Scope", "Local")
	if list.err != nil {
		return list.err
	}
	return readSection(r.have.Policies, want.Policies, all, r.readPolicyDetails)
}

// readPolicyDetails adds the document and the tags, which a listing omits, to a stored policy.
func (r *reader) readPolicyDetails(name string, have, _ *Policy) error {
	q := r.about("PolicyArn", policyARN(name))
	if version := q.call("GetPolicyVersion").PolicyVersion; version != nil {
		have.Document = Document(version.Document)
	}
	have.Tags = q.tags("Policy")
	return q.err
}

func providerARN(issuer string) string {
	return iamapi.ARN{Kind: "oidc-provider", Name: iamapi.ProviderName(issuer)}.String()
}

func (r *reader) readProviders(want *File, all bool) error {
	if r.have.Providers = (section[Provider]{}); !all && want.Providers == nil {
		return nil
	}
	list := r.about()
	for _, e := range list.call("ListOpenIDConnectProviders").OpenIDConnectProviderList.All() {
		q := r.about("OpenIDConnectProviderArn", e.Arn)
		p := q.call("GetOpenIDConnectProvider")
		if r.have.Providers[p.URL] = (&Provider{ClientIDs: without(p.ClientIDList.All(), nil), Tags: q.tags("OpenIDConnectProvider")}); q.err != nil {
			return q.err
		}
	}
	return list.err
}

// prunesPolicy reports whether the plan removes a managed policy. It must then know who has it.
func (r *reader) prunesPolicy() bool {
	return r.prune && len(pruned(r.have.Policies, r.want.Policies)) > 0
}

// prunedTargets returns the targets that pruning removes. One that other accounts may use is not this file's to remove.
func (r *reader) prunedTargets() []string {
	return slices.DeleteFunc(pruned(r.have.Targets, r.want.Targets), func(name string) bool {
		return !slices.Equal(r.have.Targets[name].Accounts, []string{r.who.Account})
	})
}

// pruned returns the names that a section of the file lacks.
func pruned[T any](have, want section[T]) []string {
	wanted := indexOf(want)
	return slices.DeleteFunc(sortedKeys(have), func(name string) bool { return want == nil || wanted[fold(name)].value != nil })
}

// holder reads the policies of a user, a group or a role.
func (q *query) holder(noun string, h *Holder) {
	q.pages("ListAttached"+noun+"Policies", func(r *iamapi.Result) {
		for _, a := range r.AttachedPolicies.All() {
			h.Policies = append(h.Policies, attachmentName(a.PolicyArn))
		}
	})
	var names []string
	q.pages("List"+noun+"Policies", func(r *iamapi.Result) { names = append(names, r.PolicyNames.All()...) })
	h.Inline, h.Buckets = map[string]Document{}, map[string]string{}
	for _, name := range names {
		doc := q.call("Get"+noun+"Policy", "PolicyName", name).PolicyDocument
		grants, ok := doc.Grants()
		if !ok || name != iamapi.BucketsPolicyName {
			h.Inline[name] = Document(doc)
			continue
		}
		for _, g := range grants {
			if h.Buckets[g.Bucket] != readWrite {
				h.Buckets[g.Bucket] = cmp.Or(when(g.ReadOnly, readOnly), readWrite)
			}
		}
	}
}

// attachmentName returns the ARN of a ready-made policy, and the name of an account's own.
func attachmentName(arn string) string {
	if a, ok := iamapi.ParseARN(arn); ok && !strings.HasPrefix(arn, iamapi.BuiltIn) {
		return a.Base()
	}
	return arn
}

func (r *reader) readGroups(want *File, all bool) error {
	r.have.Groups = section[Group]{}
	q := r.about()
	q.pages("ListGroups", func(page *iamapi.Result) {
		for _, e := range page.Groups.All() {
			r.have.Groups[e.GroupName] = &Group{Holder{Path: shortPath(e.Path)}}
		}
	})
	// A group must lose its policies before it is deleted.
	return cmp.Or(q.err, readSection(r.have.Groups, want.Groups, all || r.prune, func(name string, g, _ *Group) error {
		q := r.about("GroupName", name)
		q.holder("Group", &g.Holder)
		return q.err
	}))
}

func (r *reader) readUsers(want *File, all bool) error {
	r.have.Users = section[User]{}
	q := r.about()
	q.pages("ListUsers", func(page *iamapi.Result) {
		for _, e := range page.Users.All() {
			r.have.Users[e.UserName] = &User{Path: shortPath(e.Path), Groups: e.GroupNames, Disabled: e.Status == iamapi.Inactive}
			for _, id := range e.Keys {
				r.keyHolders[id] = e.UserName
			}
		}
	})
	return cmp.Or(q.err, readSection(r.have.Users, want.Users, all || r.prunesPolicy(), func(name string, u, w *User) error {
		q := r.about("UserName", name)
		q.holder("User", &u.Holder)
		u.Tags = q.tags("User")
		q.keys(u, cmp.Or(w, &User{}).Keys)
		return q.err
	}))
}

func (q *query) keys(u *User, want section[Key]) {
	for _, stored := range q.call("ListAccessKeys").AccessKeyMetadata.All() {
		id, k := stored.AccessKeyID, &Key{Disabled: stored.Status == iamapi.Inactive}
		if stored.Expiration != nil {
			k.Expires = timeOf(*stored.Expiration)
		}
		if w := want[id]; w != nil && w.Secret.text != "" {
			k.hasOtherSecret = !q.call("ListAccessKeys", "SecretDigest", iamapi.SecretDigest(id, w.Secret.text)).HasSecret()
		}
		if u.Keys == nil {
			u.Keys = section[Key]{}
		}
		u.Keys[id] = k
	}
}

func (r *reader) readRoles(want *File, all bool) error {
	if r.have.Roles = (section[Role]{}); !all && want.Roles == nil && !r.prunesPolicy() {
		return nil
	}
	q := r.about()
	q.pages("ListRoles", func(page *iamapi.Result) {
		for _, e := range page.Roles.All() {
			role := &Role{Path: shortPath(e.Path), Description: e.Description, Trust: Document(e.AssumeRolePolicyDocument)}
			if r.have.Roles[e.RoleName] = role; e.MaxSessionDuration != iam.DefaultSession {
				role.MaxSessionDuration = int64(e.MaxSessionDuration)
			}
		}
	})
	return cmp.Or(q.err, readSection(r.have.Roles, want.Roles, all || r.prunesPolicy(), func(name string, role, _ *Role) error {
		q := r.about("RoleName", name)
		q.holder("Role", &role.Holder)
		role.Tags = q.tags("Role")
		return q.err
	}))
}

// number returns a parameter that is omitted if it is 0.
func number[N ~int64](n N) string { return when(n != 0, fmt.Sprint(int64(n))) }
