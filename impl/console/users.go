package console

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/iamapi"
	"apus/impl/web"
)

func (v *visit) usersPage() (*web.Response, error) {
	r, err := v.call("ListUsers", "Marker", v.param("marker"))
	if err != nil {
		return nil, err
	}
	return v.page("users", "users", "Users", struct {
		*iamapi.Result
		Paged bool
	}{r, v.param("marker") != ""})
}

type inlinePolicy struct{ Name, Document string }

type userData struct {
	*iamapi.Entity
	AccessKeys []iamapi.AccessKey
	Attached   []iamapi.Attachment
	Inline     []inlinePolicy
	Available  []iamapi.Entity
	Now        time.Time
}

func (v *visit) userPage() (*web.Response, error) {
	var err error
	ask := func(action string, params ...string) *iamapi.Result {
		r := &iamapi.Result{}
		if err == nil {
			if r, err = v.call(action, append(params, "UserName", v.param("name"))...); err != nil {
				r = &iamapi.Result{}
			}
		}
		return r
	}
	d := userData{Entity: ask("GetUser").User, AccessKeys: ask("ListAccessKeys").AccessKeyMetadata.All(), Attached: ask("ListAttachedUserPolicies").AttachedPolicies.All(), Now: v.now()}
	for _, name := range ask("ListUserPolicies").PolicyNames.All() {
		d.Inline = append(d.Inline, inlinePolicy{name, indent(string(ask("GetUserPolicy", "PolicyName", name).PolicyDocument))})
	}
	if err != nil {
		return nil, err
	}
	d.Available = ask("ListPolicies", "MaxItems", "1000").Policies.All() // without the right to list them, there are none to choose from
	return v.page("user", "users", d.UserName, d)
}

// expiration returns when a new key expires, or "" if it does not.
func (v *visit) expiration() string {
	if days, err := strconv.ParseUint(v.param("days"), 10, 16); err == nil {
		return v.now().AddDate(0, 0, int(days)).UTC().Format(time.RFC3339)
	}
	return v.param("days") // IAM refuses a malformed one
}

func (v *visit) showKey(key *iamapi.AccessKey) (*web.Response, error) {
	v.session.tell(notice{Key: key, Text: "Copy the secret key now. It cannot be shown again."})
	return v.redirect(link("/user", "name", key.UserName)), nil
}

func (v *visit) createUser() (*web.Response, error) {
	u := iamapi.NewUser{Name: strings.TrimSpace(v.param("name")), Expires: v.expiration(), ReadOnly: v.param("read_only") != ""}
	if access := v.param("access"); access == "buckets" {
		if u.Buckets = strings.FieldsFunc(v.param("buckets"), func(r rune) bool { return r == ' ' || r == ',' }); len(u.Buckets) == 0 {
			return nil, refusal(http.StatusBadRequest, "Name at least one bucket.")
		}
	} else if access != "" {
		u.Policies = []string{access}
	}
	key, err := v.iam().AddUser(v.ctx, u)
	if err != nil {
		return nil, err
	}
	return v.showKey(key)
}

func (v *visit) createKey() (*web.Response, error) {
	if v.param("name") == "" { // IAM would take it for root
		return nil, refusal(http.StatusBadRequest, "The address names no user.")
	}
	r, err := v.call("CreateAccessKey", "UserName", v.param("name"), "Expiration", v.expiration())
	if err != nil {
		return nil, err
	}
	return v.showKey(r.AccessKey)
}

func (v *visit) policiesPage() (*web.Response, error) {
	r, err := v.call("ListPolicies", "Marker", v.param("marker"))
	if err != nil {
		return nil, err
	}
	return v.page("policies", "policies", "Policies", struct {
		*iamapi.Result
		Paged   bool
		Example string
	}{r, v.param("marker") != "", indent(string(iamapi.BucketsPolicy([]string{"example"}, true)))})
}

func (v *visit) policyPage() (*web.Response, error) {
	r, err := v.call("GetPolicy", "PolicyArn", v.param("arn"))
	if err != nil {
		return nil, err
	}
	version, err := v.call("GetPolicyVersion", "PolicyArn", v.param("arn"))
	if err != nil {
		return nil, err
	}
	return v.page("policy", "policies", r.Policy.PolicyName, struct {
		*iamapi.Entity
		Document string
	}{r.Policy, indent(string(version.PolicyVersion.Document))})
}

// act performs one of the actions that need no more than their form. Its fields in upper case are the parameters, and "then" is the next page.
func (v *visit) act() (*web.Response, error) {
	action := v.param("do")
	text, ok := map[string]string{
		"UpdateUser": "The user has been changed.", "DeleteUser": "The user has been deleted.",
		"UpdateAccessKey": "The key has been changed.", "DeleteAccessKey": "The key has been deleted.",
		"AttachUserPolicy": "The policy has been attached.", "DetachUserPolicy": "The policy has been detached.",
		"PutUserPolicy": "The policy has been saved.", "DeleteUserPolicy": "The policy has been deleted.",
		"CreatePolicy": "The policy has been created.", "CreatePolicyVersion": "The policy has been saved.", "DeletePolicy": "The policy has been deleted.",
		"ChangeDisk": "The cluster has accepted the change.", "SetNode": "", "SetFaults": "",
	}[action]
	if !ok {
		return nil, refusal(http.StatusBadRequest, "The console has no such action.")
	}
	var params []string
	for name := range v.params {
		if name != "Action" && name != strings.ToLower(name) {
			params = append(params, name, v.param(name))
		}
	}
	_, err := v.call(action, params...)
	return v.done(err, localPath(v.param("then")), text)
}
