package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/grants"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// access says who can read a bucket.
type access struct {
	Policy        string
	AccessProblem error
	// Public means that the policy or an ACL allows everyone something; as at Amazon, a Deny does not change that.
	// Private means that none can. Neither holds if the console cannot see every ACL.
	Public, Private bool
	Readers         []string // sentences
	Caveats         []string
}

func (a *access) say(sentence string) { a.Readers = append(a.Readers, sentence) }

// readAccess describes the bucket in the parameters. swift is nil if the user cannot use that API.
func (v *visit) readAccess(swift swiftClient) (a access) {
	var block bucketconfig.PublicAccessBlock
	var list grants.Document
	if a.AccessProblem = cmp.Or(v.setting("policy", &a.Policy), v.setting("acl", &list)); a.AccessProblem != nil {
		return a
	}
	_ = v.setting("publicAccessBlock", &block) // the page then errs towards public
	a.Policy = indent(a.Policy)
	if a.addPolicy(v.param("bucket")); a.Public && block.RestrictPublicBuckets {
		a.Caveats = append(a.Caveats, "Block Public Access cancels what the policy allows to anyone, unless its conditions name addresses or users.")
	}
	publicACL, seen := a.addSwiftACLs(swift, v.param("bucket"), v.who.Owner)
	for _, g := range list.Grants {
		isGroup := g.Grantee.URI != ""
		publicACL = publicACL || isGroup
		if isGroup || v.s3ACL {
			who := cmp.Or(g.Grantee.ID, "The group "+path.Base(g.Grantee.URI))
			a.say(who + " has the permission " + string(g.Permission) + ", by its ACL.")
		}
	}
	if v.s3ACL {
		a.say("Each object can have an ACL of its own.")
	}
	if block.IgnorePublicAcls {
		a.say("Block Public Access cancels what any ACL allows to everyone.")
	}
	a.Public = a.Public || publicACL && !block.IgnorePublicAcls
	a.Private = !a.Public && (block.IgnorePublicAcls || seen && !v.s3ACL)
	a.say("The owners of the account " + v.who.Account + " can read it, and so can the users and sessions whose own policies allow that.")
	a.say("Anyone who has a shared link or a TempURL can read that object until the link expires.")
	if a.Public && v.anonymousAccount != v.who.SwiftAccount {
		a.Caveats = append(a.Caveats, "The S3 API does not send unsigned requests to this account. The operator can set anonymous_account = "+v.who.SwiftAccount+" in [filter:s3api].")
	}
	return a
}

// addSwiftACLs describes the ACLs of the container and the account, which only owners can see.
func (a *access) addSwiftACLs(swift swiftClient, bucket string, owner bool) (public, seen bool) {
	var container, account http.Header
	if swift != nil && owner {
		container, _ = swift(http.MethodHead, bucket)
		account, _ = swift(http.MethodHead, "")
	}
	if container == nil || account == nil {
		a.Caveats = append(a.Caveats, "You cannot see the ACLs of the Swift API, which can give others access too.")
		return false, false
	}
	for _, kind := range [...]string{"read", "write"} {
		if list := container.Get("X-Container-" + kind); list != "" && list != "." {
			public = public || acl.IsPublic(list)
			a.say("Its " + kind + " ACL in the Swift API is " + list + ".")
		}
	}
	if list := account.Get("X-Account-Access-Control"); list != "" {
		a.say("The users in the account's ACL can read it in the Swift API: " + list + ".")
	}
	return public, true
}

// addPolicy describes the statements that decide on reading, and all that allow anyone something.
func (a *access) addPolicy(bucket string) {
	for _, s := range statementsOf(a.Policy) {
		who, public := strings.Join(s.principals(), ", "), s.forEveryone() && s.Effect == "Allow"
		if s.NotPrincipal != nil {
			who = "Everyone but some users"
		} else if s.forEveryone() {
			who = "Anyone"
		}
		acts := s.acts(bucket)
		if a.Public = a.Public || public; acts == nil && public {
			acts = []string{"make some requests"}
		} else if acts == nil {
			continue
		}
		text := who + " can " + strings.Join(acts, ", ")
		if s.Effect != "Allow" {
			text = who + " is forbidden to " + strings.Join(acts, ", ")
		}
		if s.Condition != nil {
			text += ", under conditions"
		}
		a.say(text + ", by the bucket policy.")
	}
}

// acts returns what a statement is about, in words.
func (s statement) acts(bucket string) (acts []string) {
	var keys []string
	onBucket := s.Resource == nil
	for _, resource := range texts(s.Resource) {
		if _, key, ok := strings.Cut(resource, "/"); ok {
			keys = append(keys, key)
		} else if onBucket = true; strings.HasSuffix(resource, "*") {
			keys = append(keys, "*")
		}
	}
	what := "the keys " + strings.Join(keys, " and ")
	if slices.Contains(keys, "*") {
		what = "every object"
	} else if s.Resource == nil {
		what = "all but some keys"
	}
	switch onObjects := keys != nil || s.Resource == nil; {
	case onObjects && s.about("GetObject"):
		acts = append(acts, "read "+what)
	case onObjects && s.about("GetObjectVersion"):
		acts = append(acts, "read the versions of "+what)
	}
	if onBucket && s.about("ListBucket", "ListBucketVersions") {
		acts = append(acts, "list "+bucket)
	}
	if (keys != nil || s.Resource == nil) && s.about("PutObject", "DeleteObject", "DeleteObjectVersion") {
		acts = append(acts, "change "+what)
	}
	return acts
}

// statement is a statement of a policy.
type statement struct {
	Effect                                       string
	Principal, NotPrincipal, Resource, Condition any
	raw                                          json.RawMessage
}

func statementsOf(text string) (all []statement) {
	var doc struct{ Statement json.RawMessage }
	var list []json.RawMessage
	if json.Unmarshal([]byte(text), &doc) == nil && json.Unmarshal(doc.Statement, &list) != nil {
		list = []json.RawMessage{doc.Statement}
	}
	for _, raw := range list {
		s := statement{raw: raw}
		_ = json.Unmarshal(raw, &s) // the cluster has accepted it
		all = append(all, s)
	}
	return all
}

// texts returns the strings in a JSON value.
func texts(value any) (all []string) {
	switch v := value.(type) {
	case string:
		return []string{v}
	case []any:
		for _, one := range v {
			all = append(all, texts(one)...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			all = append(all, texts(v[key])...)
		}
	}
	return all
}

func (s statement) principals() []string { return texts(s.Principal) }

func (s statement) forEveryone() bool { return slices.Contains(s.principals(), "*") }

// about reports whether a statement names one of the actions, as the cluster matches them.
func (s statement) about(actions ...string) bool {
	var named struct {
		Action, NotAction json.RawMessage `json:",omitempty"`
		Effect, Resource  string
	}
	_ = json.Unmarshal(s.raw, &named) // it fails for a list of resources, after the actions have been read
	named.Effect, named.Resource = "Allow", "*"
	text, _ := json.Marshal(map[string]any{"Statement": named})
	p, err := accesspolicy.ParseIdentity(text, "")
	return err != nil || p.MayAllow(accesspolicy.Principal{}, actions...)
}

func indent(text string) string {
	var out bytes.Buffer
	if json.Indent(&out, []byte(text), "", "  ") != nil {
		return text
	}
	return out.String()
}

// putBucketPolicy stores a policy, or deletes it if it is empty.
func (v *visit) putBucketPolicy(text string) error {
	r := s3Request{method: http.MethodPut, bucket: v.param("bucket"), subresource: "policy", document: strings.TrimSpace(text)}
	if r.document == "" {
		r.method = http.MethodDelete
	}
	_, err := v.s3(r, nil)
	return err
}

func (v *visit) setBucketPolicy() (*web.Response, error) {
	text := v.param("policy")
	if compact := new(bytes.Buffer); json.Compact(compact, []byte(text)) == nil { // indent can have taken it over the limit
		text = compact.String()
	}
	return v.saved(v.putBucketPolicy(text), "The bucket policy has been saved.")
}

// setPublic lets anyone read the objects, or takes away all that the policy allows everyone. The other statements stay.
// It edits no ACL: Block Public Access makes the cluster ignore the public grants in all of them, and keeps the others.
func (v *visit) setPublic() (*web.Response, error) {
	var stored string
	if err := v.setting("policy", &stored); err != nil {
		return nil, err
	}
	public, old := v.param("public") != "", statementsOf(stored)
	var kept []any
	for _, s := range old {
		if public || s.Effect != "Allow" || !s.forEveryone() {
			kept = append(kept, s.raw)
		}
	}
	if public {
		kept = append(kept, map[string]string{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::" + v.param("bucket") + "/*"})
	}
	doc := map[string]any{"Version": "2012-10-17"}
	if stored != "" { // its version decides on variables
		clear(doc)
		_ = json.Unmarshal([]byte(stored), &doc) // the cluster has accepted it
	}
	doc["Statement"] = kept
	text, err := json.Marshal(doc)
	if kept == nil {
		text = nil
	}
	if err == nil && len(kept) != len(old) {
		err = v.putBucketPolicy(string(text))
	}
	if public || err != nil {
		return v.saved(err, "The bucket policy now allows anyone to read the objects, but not to list them.")
	}
	var block bucketconfig.PublicAccessBlock
	if err = v.setting("publicAccessBlock", &block); err == nil {
		block.BlockPublicAcls, block.IgnorePublicAcls = true, true
		err = v.putSetting("publicAccessBlock", block)
	}
	return v.saved(err, "The bucket is private.")
}
