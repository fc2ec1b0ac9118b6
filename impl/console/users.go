package console

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

func (v *visit) usersPage() (*web.Response, error)  { return v.holdersPage("User") }
func (v *visit) groupsPage() (*web.Response, error) { return v.holdersPage("Group") }
func (v *visit) rolesPage() (*web.Response, error)  { return v.holdersPage("Role") }

// exampleTrust lets the account's users assume a role if their own policies allow it.
const exampleTrust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::%s:root"}}]}`

// holdersPage lists the users, groups or roles. noun is their kind, as the names of actions spell it.
func (v *visit) holdersPage(noun string) (*web.Response, error) {
	r, err := v.call("List"+noun+"s", "Marker", v.param("marker"))
	if err != nil {
		return nil, err
	}
	kind := strings.ToLower(noun)
	v.forecast(iamapi.ARN{Account: v.who.Account, Kind: kind}.String()+"/", true, "iam:Create"+noun)
	return v.page(kind+"s", kind+"s", noun+"s", struct {
		*iamapi.Result
		Paged bool
		Trust string
	}{r, v.param("marker") != "", indent(fmt.Sprintf(exampleTrust, v.who.Account))})
}

type inlinePolicy struct{ Name, Document string }

// holderData describes a user, a group or a role.
type holderData struct {
	iamapi.Entity
	// Noun is its kind, as the names of actions spell it, and Here the address of its page.
	Noun, Name, Here string
	Attached         []iamapi.Attachment
	Inline           []inlinePolicy
	Available        []iamapi.Entity
	Example, Trust   string
	AccessKeys       []iamapi.AccessKey
	Now              time.Time
	Members          []iamapi.Entity
	MoreMembers      string // the address of the next page
}

// NoPolicy is the value of IfDigest with which a new inline policy replaces none.
func (holderData) NoPolicy() string { return iamapi.Document("").Digest() }

// questions makes calls about one holder, and keeps the first error.
type questions struct {
	*visit
	holderData
	err error
}

func (v *visit) about(noun, name string) *questions {
	here := link("/"+strings.ToLower(noun), "name", name)
	return &questions{visit: v, Noun: noun, Name: name, Here: here, Now: v.now()}
}

// ask performs an action, in whose name * stands for the noun.
func (q *questions) ask(action string, params ...string) (r *iamapi.Result) {
	if q.err == nil {
		r, q.err = q.call(strings.Replace(action, "*", q.Noun, 1), append(params, q.Noun+"Name", q.Name)...)
	}
	return cmp.Or(r, &iamapi.Result{})
}

// show adds the policies, and renders the holder's page. actions are those of its other buttons.
func (q *questions) show(e *iamapi.Entity, actions string) (*web.Response, error) {
	q.Attached = q.ask("ListAttached*Policies").AttachedPolicies.All()
	for _, name := range q.ask("List*Policies").PolicyNames.All() {
		q.Inline = append(q.Inline, inlinePolicy{name, indent(string(q.ask("Get*Policy", "PolicyName", name).PolicyDocument))})
	}
	if q.err != nil {
		return nil, q.err
	}
	q.Entity, q.Example = *e, examplePolicy()
	q.Available = q.ask("ListPolicies", "MaxItems", "1000").Policies.All() // without the right to list them, there are none to choose from
	q.forecast(e.Arn, false, strings.ReplaceAll(actions+" iam:Delete* iam:Attach*Policy iam:Detach*Policy iam:Put*Policy iam:Delete*Policy", "*", q.Noun))
	kind := strings.ToLower(q.Noun)
	return q.page(kind, kind+"s", q.Name, q.holderData)
}

func examplePolicy() string { return indent(string(iamapi.BucketsPolicy([]string{"example"}, true))) }

const keyActions = "iam:CreateAccessKey iam:UpdateAccessKey iam:DeleteAccessKey"

func (v *visit) userPage() (*web.Response, error) {
	q := v.about("User", v.param("name"))
	user := q.ask("Get*").User
	q.AccessKeys = q.ask("ListAccessKeys").AccessKeyMetadata.All()
	return q.show(user, "iam:Update* "+keyActions)
}

// keysPage shows the keys of the IAM user who has logged in.
func (v *visit) keysPage() (*web.Response, error) {
	arn, _ := iamapi.ParseARN(v.who.Arn)
	q := v.about("User", cmp.Or(arn.Base(), arn.Kind))
	if q.Here, q.AccessKeys = "/keys", q.ask("ListAccessKeys").AccessKeyMetadata.All(); q.err != nil {
		return nil, q.err
	}
	v.forecast(v.who.Arn, false, keyActions)
	return v.page("keys", "keys", "My keys", q.holderData)
}

func (v *visit) groupPage() (*web.Response, error) {
	q := v.about("Group", v.param("name"))
	r := q.ask("Get*", "Marker", v.param("marker"))
	if q.Members = r.Users.All(); r.Marker != "" {
		q.MoreMembers = link("/group", "name", q.Name, "marker", r.Marker)
	}
	return q.show(r.Group, "iam:AddUserTo* iam:RemoveUserFrom*")
}

func (v *visit) rolePage() (*web.Response, error) {
	q := v.about("Role", v.param("name"))
	role := q.ask("Get*").Role
	if role != nil {
		q.Trust = indent(string(role.AssumeRolePolicyDocument))
	}
	return q.show(role, "iam:UpdateAssume*Policy")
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
	return v.redirect(localPath(cmp.Or(v.param("then"), link("/user", "name", key.UserName)))), nil
}

func (v *visit) createUser() (*web.Response, error) {
	u := iamclient.NewUser{Name: strings.TrimSpace(v.param("name")), Expires: v.expiration(), ReadOnly: v.param("read_only") != ""}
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
	v.forecast(iamapi.ARN{Account: v.who.Account, Kind: "policy"}.String()+"/", true, "iam:CreatePolicy")
	return v.page("policies", "policies", "Policies", struct {
		*iamapi.Result
		Paged   bool
		Example string
	}{r, v.param("marker") != "", examplePolicy()})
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
	v.forecast(r.Policy.Arn, false, "iam:DeletePolicy iam:CreatePolicyVersion")
	return v.page("policy", "policies", r.Policy.PolicyName, struct {
		*iamapi.Entity
		Document string
	}{r.Policy, indent(string(version.PolicyVersion.Document))})
}

// formActions returns the actions of act, each with its notice.
func formActions() map[string]string {
	all := map[string]string{
		"UpdateUser": "The user has been changed.", "UpdateAccessKey": "The key has been changed.", "DeleteAccessKey": "The key has been deleted.",
		"CreateGroup": "The group has been created.", "AddUserToGroup": "The user has been added.", "RemoveUserFromGroup": "The user has been removed.",
		"CreateRole": "The role has been created.", "UpdateAssumeRolePolicy": "The trust policy has been saved.",
		"CreatePolicy": "The policy has been created.", "CreatePolicyVersion": "The policy has been saved.", "DeletePolicy": "The policy has been deleted.",
		"ChangeDisk": "The cluster has accepted the change.", "SetNode": "", "SetFaults": "",
	}
	for _, noun := range []string{"User", "Group", "Role"} {
		all["Delete"+noun] = "The " + strings.ToLower(noun) + " has been deleted."
		for verb, done := range map[string]string{"Attach": "attached", "Detach": "detached", "Put": "saved", "Delete": "deleted"} {
			all[verb+noun+"Policy"] = "The policy has been " + done + "."
		}
	}
	return all
}

// act performs one of the actions that need no more than their form. Its fields in upper case are the parameters, and "then" is the next page.
func (v *visit) act() (*web.Response, error) {
	action := v.param("do")
	text, ok := formActions()[action]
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
