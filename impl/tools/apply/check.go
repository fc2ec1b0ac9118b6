package apply

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"apus/impl/iam"
	"apus/impl/journal"
	"apus/impl/lib/usertext"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/iamapi"
	"apus/impl/s3/s3err"
)

// This file checks the targets and identities of a file, without a store.

// check reports the errors in a file, and gives its values the form in which a store returns them.
func (f *File) check(e *FileError) {
	for name, t := range f.Targets {
		t.check(e, name)
	}
	for name, p := range f.Policies {
		p.check(e, name)
	}
	for issuer, p := range f.Providers {
		e.addError(p.line, "provider", iam.CheckProvider(issuer, p.ClientIDs))
		checkTags(e, &p.source, p.Tags)
	}
	for name, g := range f.Groups {
		g.check(e, "group", name)
	}
	holders := map[string]string{}
	for _, name := range sortedKeys(f.Users) {
		f.Users[name].check(e, name, holders)
	}
	for name, r := range f.Roles {
		r.check(e, name)
	}
	for name, b := range f.Buckets {
		b.check(e, name)
	}
	checkUnique(e, f.Targets)
	checkUnique(e, f.Policies)
	checkUnique(e, f.Providers)
	checkUnique(e, f.Groups)
	checkUnique(e, f.Users)
	checkUnique(e, f.Roles)
}

// resource is a pointer to an entry of a section.
type resource[T any] interface {
	*T
	origin() *source
}

// fold returns the form in which a store compares the names of all but buckets and keys.
func fold(name string) string { return strings.ToLower(iamapi.ProviderName(name)) }

func checkUnique[T any, P resource[T]](e *FileError, s section[T]) {
	seen := map[string]string{}
	for _, name := range sortedKeys(s) {
		if other, ok := seen[fold(name)]; ok {
			e.add(P(s[name]).origin().line, "%.64q and %.64q are the same name to the store; keep one of the two", name, other)
		}
		seen[fold(name)] = name
	}
}

// addError adds a refusal by the store's own code, unless it is nil.
func (e *FileError) addError(line int, what string, err error) {
	if refusal, ok := errors.AsType[*s3err.Error](err); ok {
		text := refusal.Message
		for _, f := range refusal.Fields {
			text += fmt.Sprintf(" (%s %.64q)", f.Name, f.Value)
		}
		e.add(line, "%s: %s", what, text)
	} else if refusal, ok := errors.AsType[*iamapi.Error](err); ok {
		e.add(line, "%s: %s", what, refusal.Message)
	} else if err != nil {
		e.add(line, "%s: %v", what, err)
	}
}

// requireHidden refuses a secret in the file itself. A literal such as $SECRET would become one that anyone can guess.
func requireHidden(e *FileError, from *source, setting string, v Value) {
	if v.isLiteral() {
		e.add(from.at(setting), "%s must not be in the file; write {env: VARIABLE} or {file: PATH}", setting)
	}
}

var urlWithPassword = regexp.MustCompile(`://[^/@]*:[^/@]*@`)

func (t *Target) check(e *FileError, name string) {
	if !journal.IsTargetName(strings.ToLower(name)) {
		e.add(t.line, "%.64q cannot be the name of a target; use 1 to 64 letters, digits and _.- and begin with neither . nor -", name)
	} else if t.URL.text == "" {
		e.add(t.line, "the target %s needs a url", name)
	} else if t.URL.isLiteral() && urlWithPassword.MatchString(t.URL.text) {
		e.add(t.at("url"), "a url with a password must not be in the file; write {env: VARIABLE} or {file: PATH}")
	} else if t.has("accounts") && len(t.Accounts) == 0 {
		e.add(t.at("accounts"), `accounts is empty; list those that may use the target, or "*"`)
	}
	if scheme, _, _ := strings.Cut(strings.ToLower(t.URL.text), "://"); t.CA.text != "" && strings.HasSuffix(scheme, "http") {
		e.add(t.at("ca"), "ca needs a url with TLS, and this one begins with %s://; change the url, or remove ca", scheme)
	}
	requireHidden(e, &t.source, "token", t.Token)
	t.isStore = strings.HasPrefix(strings.ToLower(t.URL.text), "s3")
}

func checkName(e *FileError, from *source, kind, name, path string) {
	if !iam.IsName(name) {
		e.add(from.line, "%.64q cannot be the name of a %s%s; use 1 to 128 letters, digits and _+=,.@-", name, kind, usertext.Because(name, `[\w+=,.@-]`))
	}
	if path != "" && !iam.IsPath(path) {
		e.add(from.at("path"), "path must be printable ASCII that begins and ends with a slash; was %.64q", path)
	}
}

func iamTags(m map[string]string) (list []iamapi.Tag) {
	for _, t := range tagList(m) {
		list = append(list, iamapi.Tag(t))
	}
	return list
}

func checkTags(e *FileError, from *source, m map[string]string) {
	e.addError(from.at("tags"), "tags", iam.CheckTags(iamTags(m)))
}

func checkDescription(e *FileError, from *source, text string) {
	if len(text) > iam.MaxDescription {
		e.add(from.at("description"), "the description has %d bytes, and the limit is %d", len(text), iam.MaxDescription)
	}
}

func checkIdentityPolicy(e *FileError, line int, name string, doc Document) {
	if doc == "" {
		e.add(line, "the policy %s needs a document", name)
		return
	}
	_, err := accesspolicy.ParseIdentity([]byte(doc), "")
	e.addError(line, "the policy "+name, err)
}

func (p *Policy) check(e *FileError, name string) {
	checkName(e, &p.source, "policy", name, p.Path)
	checkTags(e, &p.source, p.Tags)
	checkDescription(e, &p.source, p.Description)
	checkIdentityPolicy(e, p.at("document"), name, p.Document)
}

// The values of Holder.Buckets.
const readOnly, readWrite = "read-only", "read-write"

// validGrant admits what is plausible as BUCKET[/PREFIX]. It catches wildcards and URLs.
var validGrant = regexp.MustCompile(`^[^/*?:[:cntrl:]]+(/[^*[:cntrl:]]*)?$`)

func (h *Holder) check(e *FileError, kind, name string) {
	checkName(e, &h.source, kind, name, h.Path)
	if len(h.Policies) > iam.MaxAttached {
		e.add(h.at("policies"), "a %s can have %d policies", kind, iam.MaxAttached)
	}
	for _, entry := range sortedKeys(h.Buckets) {
		bucket, prefix, hasSlash := strings.Cut(entry, "/")
		switch access := h.Buckets[entry]; {
		case !validGrant.MatchString(entry):
			e.add(h.at("buckets", entry), "%.64q must be BUCKET or BUCKET/PREFIX, without a scheme or wildcards", entry)
		case access != readOnly && access != readWrite:
			e.add(h.at("buckets", entry), "the access to %s must be read-only or read-write; was %.64q", entry, access)
		case hasSlash && prefix == "" && h.Buckets[bucket] != "":
			e.add(h.at("buckets", entry), "%s is the same as %s; keep one of the two", entry, bucket)
		case hasSlash && prefix == "":
			h.Buckets[bucket] = access
			delete(h.Buckets, entry)
		}
	}
	for policyName, doc := range h.Inline {
		line := h.at("inline", policyName)
		checkName(e, &source{line: line}, "policy", policyName, "")
		if checkIdentityPolicy(e, line, policyName, doc); policyName == iamapi.BucketsPolicyName && h.has("buckets") {
			e.add(line, "the setting buckets is stored as the inline policy of that name; rename this one")
		}
	}
	if size := sizeOf(h.inlinePolicies()); size > iam.MaxInline {
		e.add(cmp.Or(h.lines["inline"], h.at("buckets")), "the inline policies and buckets of %s take %d bytes, and the limit is %d; use managed policies", name, size, iam.MaxInline)
	}
}

func sizeOf(inline map[string]Document) (size int) {
	for name, doc := range inline {
		size += len(name) + len(doc)
	}
	return size
}

// inlinePolicies returns Inline, with the policy that Buckets stands for.
func (h *Holder) inlinePolicies() map[string]Document {
	all := map[string]Document{}
	var grants []iamapi.Grant
	for _, entry := range sortedKeys(h.Buckets) {
		grants = append(grants, iamapi.Grant{Bucket: entry, ReadOnly: h.Buckets[entry] == readOnly})
	}
	if grants != nil {
		all[iamapi.BucketsPolicyName] = Document(iamapi.GrantsPolicy(grants))
	}
	maps.Copy(all, h.Inline)
	return all
}

// check also enters the user's keys in holders.
func (u *User) check(e *FileError, name string, holders map[string]string) {
	u.Holder.check(e, "user", name)
	checkTags(e, &u.source, u.Tags)
	switch {
	case strings.EqualFold(name, iamapi.Root):
		e.add(u.line, `a file cannot describe the user root; "apus key" manages its keys`)
	case len(u.Groups) > iam.MaxGroupsOfUser:
		e.add(u.at("groups"), "a user can be in %d groups", iam.MaxGroupsOfUser)
	case len(u.Keys) > iam.MaxKeys:
		e.add(u.at("keys"), "a user can have %d keys", iam.MaxKeys)
	}
	for id, k := range u.Keys {
		switch {
		case !iamapi.ValidKey.MatchString(id) || iamapi.IsSessionKey(id):
			e.add(k.line, "%.64q cannot be an access key%s; use 3 to 128 letters, digits and _+=.@-", id, usertext.Because(id, `[\w+=.@-]`))
		case holders[id] != "":
			e.add(k.line, "the user %s has the key %s too; choose another", holders[id], id)
		case k.has("secret") && !k.Secret.isLiteral() && !iamapi.ValidSecret.MatchString(k.Secret.text):
			e.add(k.at("secret"), "the secret of %s must be 8 to 128 printable ASCII characters without spaces", id)
		}
		requireHidden(e, &k.source, "secret", k.Secret)
		holders[id] = name
	}
}

func (r *Role) check(e *FileError, name string) {
	r.Holder.check(e, "role", name)
	checkTags(e, &r.source, r.Tags)
	checkDescription(e, &r.source, r.Description)
	if n := r.MaxSessionDuration; r.has("maxSessionDuration") && (n < iam.DefaultSession || n > iam.MaxRoleSession) {
		e.add(r.at("maxSessionDuration"), "maxSessionDuration must be from %d to %d seconds; was %d", iam.DefaultSession, iam.MaxRoleSession, n)
	}
	if r.Trust == "" {
		e.add(r.line, "the role %s needs trust, the policy that says who may assume it", name)
		return
	}
	_, err := accesspolicy.ParseTrust([]byte(r.Trust))
	e.addError(r.at("trust"), "trust", err)
}

// without returns the sorted items of a list that another lacks.
func without(list, other []string) []string {
	return slices.Compact(slices.DeleteFunc(slices.Sorted(slices.Values(list)), func(item string) bool {
		return slices.Contains(other, item)
	}))
}
