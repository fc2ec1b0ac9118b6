package access

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/client/iamclient"
	"apus/impl/s3/iamapi"
)

const (
	accountName = "test"
	// revocationTime is how long a change of a user may take to reach a proxy.
	revocationTime = 10 * time.Second
)

// kind is a kind of client.
type kind string

const (
	iamUser       kind = "the IAM user"
	iamAdmin      kind = "the IAM administrator"
	iamRoot       kind = "the account's IAM user"
	iamRole       kind = "the role"
	iamSession    kind = "a session of"
	tempauthOwner kind = "the tempauth owner"
	tempauthUser  kind = "the tempauth user"
	anonymous     kind = "an anonymous client"
	keyHolder     kind = "a client with the container's TempURL key"
)

// identity is a client, or a role.
type identity struct {
	kind       kind
	name, path string
	parent     *identity // the user or role of a session
	policy     *policy   // the inline policy, or that of the session
	keys       iamapi.Credentials
	token      string // for the Swift API
	// privateWrites has the text of the requests with which it may have made an object private.
	privateWrites []string
}

// mayOwn reports whether the client may be the one who has made an object private, also one that has been archived since.
func (who *identity) mayOwn(key string) bool {
	namesKey := func(request string) bool { return strings.Contains(request, markerPattern.FindString(key)) }
	return who.kind == tempauthUser && slices.ContainsFunc(who.privateWrites, namesKey)
}

func (who *identity) String() string {
	if who.parent != nil {
		return fmt.Sprint(who.kind, " ", who.parent)
	} else if who.name == "" {
		return string(who.kind)
	}
	return fmt.Sprint(who.kind, " ", who.name)
}

func (who *identity) isIAM() bool {
	return who.kind == iamUser || who.kind == iamAdmin || who.kind == iamRoot || who.kind == iamSession
}

// isAnonymous reports whether policies and ACLs do not know the client.
func (who *identity) isAnonymous() bool { return who.kind == anonymous || who.kind == keyHolder }

// isOwner reports whether the client may change the settings that only Swift has.
func (who *identity) isOwner() bool {
	return who.kind == tempauthOwner || who.kind == iamRoot || who.kind == iamAdmin && !who.policy.hasDeny()
}

func (who *identity) arn() string {
	resource := "user"
	if who.kind == iamRole {
		resource = "role"
	}
	return "arn:aws:iam::" + accountName + ":" + resource + who.path + who.name
}

func (r *run) tempauthIdentity(k kind, name string) *identity {
	key := r.configuredKeys[name]
	return &identity{kind: k, name: name, path: "/", keys: iamapi.Credentials{AccessKeyID: accountName + ":" + name, SecretAccessKey: key}}
}

// identities are the clients of a case.
type identities struct {
	user, admin, role, session, root, owner, guest *identity
}

func (c *testCase) drawClient() *identity {
	return pick(c.rng, c.user, c.user, c.user, c.user, c.user, c.user, c.session, c.session, c.admin, c.admin, c.admin,
		c.guest, c.guest, c.owner, c.root, &identity{kind: anonymous}, &identity{kind: keyHolder})
}

// createIdentities creates the users and the role of the case, without policies.
func (c *testCase) createIdentities(ctx context.Context) {
	c.owner, c.guest = c.tempauthIdentity(tempauthOwner, "tester"), c.tempauthIdentity(tempauthUser, "tester3")
	if c.observer.user == nil {
		c.observer.user, c.observer.root = c.createUser(ctx, iamAdmin, "observer"), &identity{kind: iamRoot, name: iamapi.Root}
		c.createKey(ctx, c.observer.root)
	}
	c.root = c.observer.root
	c.user, c.admin = c.createUser(ctx, iamUser, fmt.Sprint("user", c.number)), c.createUser(ctx, iamAdmin, fmt.Sprint("admin", c.number))
	c.role = &identity{kind: iamRole, name: fmt.Sprint("role", c.number), path: c.drawPath()}
	trust := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"` + c.observer.user.arn() + `"}}]}`
	c.callIAM(ctx, c.owner, "CreateRole", "RoleName", c.role.name, "Path", c.role.path, "AssumeRolePolicyDocument", trust)
	for _, who := range []*identity{c.observer.user, c.root, c.user, c.admin, c.owner, c.guest} {
		c.logIn(ctx, who)
	}
}

func (c *testCase) drawPath() string { return pick(c.rng, "/", "/staff/", "/apps/", "/apps/old/") }

func (c *testCase) createUser(ctx context.Context, k kind, name string) *identity {
	who := &identity{kind: k, name: name, path: "/staff/"}
	c.callIAM(ctx, c.owner, "CreateUser", "UserName", name, "Path", who.path)
	if k == iamAdmin {
		c.callIAM(ctx, c.owner, "AttachUserPolicy", "UserName", name, "PolicyArn", iamapi.BuiltIn+"AdministratorAccess")
	}
	c.createKey(ctx, who)
	return who
}

func (c *testCase) createKey(ctx context.Context, who *identity) {
	who.keys = iamapi.Credentials{AccessKeyID: "key-of-" + who.name, SecretAccessKey: "secret-of-" + who.name}
	c.callIAM(ctx, c.owner, "CreateAccessKey", "UserName", who.name, "AccessKeyId", who.keys.AccessKeyID, "SecretAccessKey", who.keys.SecretAccessKey)
}

// setPolicy replaces the inline policy of a user or role.
func (c *testCase) setPolicy(ctx context.Context, who *identity, p *policy) {
	record := map[bool]string{false: "User", true: "Role"}[who.kind == iamRole]
	who.policy = p
	c.callIAM(ctx, c.owner, "Put"+record+"Policy", record+"Name", who.name, "PolicyName", "inline", "PolicyDocument", p.text)
	c.note("%v gets the policy %v", who, p)
	time.Sleep(revocationTime)
}

func (c *testCase) movePath(ctx context.Context, who *identity) {
	who.path = c.drawPath()
	c.callIAM(ctx, c.owner, "UpdateUser", "UserName", who.name, "NewPath", who.path)
	c.note("%v gets the path %s", who, who.path)
	time.Sleep(revocationTime)
}

// beginSession replaces the session by one of a user or of the role.
func (c *testCase) beginSession(ctx context.Context) {
	s := &identity{kind: iamSession, parent: pick(c.rng, c.user, c.admin, c.role)}
	caller, action, params := s.parent, "GetSessionToken", []string{"DurationSeconds", "3600"}
	if s.parent == c.role {
		caller, action, params = c.observer.user, "AssumeRole", append(params, "RoleArn", c.role.arn(), "RoleSessionName", "session")
	}
	if !oneIn(c.rng, 4) {
		s.policy = c.drawIdentityPolicy()
		params = append(params, "Policy", s.policy.text)
	}
	if result := c.callIAM(ctx, caller, action, params...); result != nil {
		s.keys, c.session = *result.Credentials, s
		c.logIn(ctx, s)
		c.note("%v begins with the policy %v", s, s.policy)
	}
}

// callIAM sends a request to IAM or STS that must succeed. It returns nil otherwise.
func (c *testCase) callIAM(ctx context.Context, as *identity, action string, params ...string) *iamapi.Result {
	client := iamclient.Client{Endpoint: c.endpoint(), HTTP: c.http, Clock: c.clock, Credentials: as.keys}
	result, err := client.Call(ctx, action, params...)
	if err != nil {
		c.fail(fmt.Errorf("%s %q: %w", action, params, err))
		return nil
	}
	return result
}

func (c *testCase) logIn(ctx context.Context, who *identity) {
	header := http.Header{"X-Auth-User": {who.keys.AccessKeyID}, "X-Auth-Key": {who.keys.SecretAccessKey}}
	if who.keys.SessionToken != "" {
		header.Set("X-Amz-Security-Token", who.keys.SessionToken)
	}
	resp := c.roundTrip(ctx, http.MethodGet, "/auth/v1.0", header, "", nil)
	if who.token = resp.header.Get("X-Auth-Token"); who.token == "" {
		c.fail(fmt.Errorf("%v cannot log in: %v", who, resp))
	}
}
