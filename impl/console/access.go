package console

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/middleware/s3api/policy"
	"apus/impl/web"
)

// access says who can read a bucket.
type access struct {
	Policy        string
	AccessProblem error
	// Public means that the policy or an ACL lets anyone read at least one key.
	Public  bool
	Readers []string // sentences
	Caveat  string
}

// grant is a grant of a bucket's ACL.
type grant struct {
	URI        string `xml:"Grantee>URI"`
	Permission string
}

func (v *visit) readAccess(u usage) (a access) {
	var acl struct {
		Grants []grant `xml:"AccessControlList>Grant"`
	}
	if a.AccessProblem = v.setting("policy", &a.Policy); a.AccessProblem == nil {
		a.AccessProblem = v.setting("acl", &acl)
	}
	if a.AccessProblem != nil {
		return a
	}
	a.Policy = indent(a.Policy)
	a.addPolicy(v.param("bucket"))
	for _, g := range acl.Grants {
		if (g.Permission == "READ" || g.Permission == "FULL_CONTROL") && strings.HasSuffix(g.URI, "/AllUsers") {
			a.Public, a.Readers = true, append(a.Readers, "Anyone can read and list it, by its ACL.")
		} else if strings.HasSuffix(g.URI, "/AuthenticatedUsers") {
			a.Readers = append(a.Readers, "Every user of the account has the permission "+g.Permission+", by its ACL.")
		}
	}
	if u.readACL != "" && u.readACL != "." {
		a.Public = a.Public || strings.Contains(u.readACL, ".r:")
		a.Readers = append(a.Readers, "Its read ACL in the Swift API is "+u.readACL+".")
	}
	a.Readers = append(a.Readers, "The owners of the account "+v.who.Account+" can read it, and so can the users and sessions whose own policies allow that.",
		"Anyone who has a shared link"+map[bool]string{true: " or a TempURL"}[u.hasTempURLKey]+" can read that object until the link expires.")
	if a.Public && v.anonymousAccount != v.who.SwiftAccount {
		a.Caveat = "The S3 API does not send unsigned requests to this account. The operator can set anonymous_account = " + v.who.SwiftAccount + " in [filter:s3api]."
	}
	return a
}

// addPolicy describes the statements that decide on reading objects.
func (a *access) addPolicy(bucket string) {
	for _, s := range statementsOf(a.Policy) {
		if !s.about("GetObject", "GetObjectVersion") {
			continue
		}
		who := strings.Join(s.principals(), ", ")
		switch {
		case s.NotPrincipal != nil:
			who = "Everyone but some users"
		case s.forEveryone():
			who, a.Public = "Anyone", a.Public || s.Effect == "Allow"
		}
		what := strings.ReplaceAll(strings.Join(texts(s.Resource), ", "), "arn:aws:s3:::"+bucket+"/", "")
		if what == "*" {
			what = "every object"
		} else if what = "the keys " + what; s.Resource == nil {
			what = "all but some keys"
		}
		text := who + map[bool]string{true: " can read ", false: " is forbidden to read "}[s.Effect == "Allow"] + what
		a.Readers = append(a.Readers, text+map[bool]string{true: " under conditions"}[s.Condition != nil]+", by the bucket policy.")
	}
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
	p, err := policy.ParseIdentity(text, "")
	return err != nil || p.MayAllow(policy.Principal{}, actions...)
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
	return v.saved(v.putBucketPolicy(v.param("policy")), "The bucket policy has been saved.")
}

// setPublic lets anyone read the objects, or takes away all that the policy and the ACL allow everyone. The other statements stay.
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
	if err == nil && len(kept) != len(old) {
		err = v.putBucketPolicy(map[bool]string{true: string(text)}[kept != nil])
	}
	if public || err != nil {
		return v.saved(err, "Anyone can now read the objects, but not list them.")
	}
	var status struct{ IsPublic bool }
	if err = v.setting("policyStatus", &status); status.IsPublic {
		_, err = v.s3(s3Request{method: http.MethodPut, bucket: v.param("bucket"), subresource: "acl", header: []string{"X-Amz-Acl", "private"}}, nil)
	}
	return v.saved(err, "The bucket is private.")
}
