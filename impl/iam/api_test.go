package iam_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/impl/s3/iamapi"
)

func TestRevocation(t *testing.T) {
	owner := start(t, oneNode())
	for name, revoke := range map[string]func(user, key string){
		"key-disabled": func(u, k string) {
			owner.call("UpdateAccessKey", "UserName", u, "AccessKeyId", k, "Status", "Inactive")
		},
		"key-deleted":   func(u, k string) { owner.call("DeleteAccessKey", "UserName", u, "AccessKeyId", k) },
		"user-disabled": func(u, _ string) { owner.call("UpdateUser", "UserName", u, "Status", "Inactive") },
		"key-replaced": func(u, k string) {
			owner.call("DeleteAccessKey", "UserName", u, "AccessKeyId", k)
			owner.call("CreateAccessKey", "UserName", u, "AccessKeyId", k)
		},
		"user-replaced": func(u, k string) {
			owner.call("DeleteUser", "UserName", u, "Force", "true")
			owner.user(u, "admin")
			owner.call("CreateAccessKey", "UserName", u, "AccessKeyId", k)
		},
	} {
		owner.user(name, "admin")
		owner.call("CreateAccessKey", "UserName", name, "AccessKeyId", name, "SecretAccessKey", "password")
		u := owner.with(name, "password")
		role := owner.call("CreateRole", "RoleName", name, "AssumeRolePolicyDocument", trusting("arn:aws:iam::test:root")).Role.Arn
		owner.call("AttachRolePolicy", "RoleName", name, "PolicyArn", iamapi.PolicyARN("read-only"))
		session := u.session("AssumeRole", "RoleArn", role)
		all := []client{u, u.swift(), u.with("test:"+name, "password").swift(), u.session("GetSessionToken"), session, session.swift()}
		for _, c := range all {
			c.want(200, "GET /data/in/a", "")
		}
		revoke(name, name)
		for i, c := range all {
			assert.Contains(t, []int{401, 403}, c.do("GET /data/in/a", "").status, "%s, client %d", name, i)
		}
	}
}

func TestSessions(t *testing.T) {
	owner := start(t, oneNode())
	named, other := owner.user("named"), owner.user("other")
	role := owner.call("CreateRole", "RoleName", "r", "Path", "/apps/", "AssumeRolePolicyDocument", trusting("arn:aws:iam::test:user/named")).Role.Arn
	policy := owner.call("CreatePolicy", "PolicyName", "p", "PolicyDocument", document(statement("Allow", "s3:GetObject", "data/*"))).Policy.Arn
	owner.call("AttachRolePolicy", "RoleName", "r", "PolicyArn", policy)
	other.refused("AccessDenied", "AssumeRole", "RoleArn", role)
	named.refused("ValidationError", "AssumeRole", "RoleArn", role, "DurationSeconds", "7200")
	named.refused("MalformedPolicyDocument", "AssumeRole", "RoleArn", role, "Policy", "{")
	named.refused("PackedPolicyTooLarge", "AssumeRole", "RoleArn", role, "Policy", document(statement("Allow", "s3:*", strings.Repeat("x", 6000))))
	s := named.session("AssumeRole", "RoleArn", role, "RoleSessionName", "job")
	assert.Equal(t, "arn:aws:sts::test:assumed-role/r/job", s.call("GetCallerIdentity").Arn)
	s.want(200, "GET /data/in/a", "")

	bearer := s
	bearer.token = "IAM_tk" + s.keys.SessionToken
	bearer.want(401, "GET /data/in/a", "")
	s.with(s.keys.AccessKeyID, s.keys.SecretAccessKey).want(400, "GET /data/in/a", "")

	owner.call("CreatePolicyVersion", "PolicyArn", policy, "SetAsDefault", "true", "PolicyDocument", document(statement("Allow", "s3:GetObject", "other/*")))
	s.want(403, "GET /data/in/a", "")
	s.want(200, "GET /other/in/a", "")
	owner.call("PutRolePolicy", "RoleName", "r", "PolicyName", "revoke", "PolicyDocument", document(
		`{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"DateLessThan":{"aws:TokenIssueTime":"`+time.Now().Add(time.Minute).Format(time.RFC3339)+`"}}}`))
	assert.Contains(t, s.want(403, "GET /other/in/a", "").body, "statement 1 of the policy revoke denies it")
	owner.call("DeleteRolePolicy", "RoleName", "r", "PolicyName", "revoke")
	owner.call("DeletePolicy", "PolicyArn", policy)
	owner.call("CreatePolicy", "PolicyName", "p", "PolicyDocument", document(statement("Allow", "*", "*")))
	s.want(403, "GET /other/in/a", "")

	owner.call("DeleteUser", "UserName", "named", "Force", "true")
	owner.user("named").refused("AccessDenied", "AssumeRole", "RoleArn", role)
	owner.call("UpdateAssumeRolePolicy", "RoleName", "r", "PolicyDocument", trusting("arn:aws:iam::test:root"))
	other.refused("AccessDenied", "AssumeRole", "RoleArn", role)
	owner.call("PutUserPolicy", "UserName", "other", "PolicyName", "p", "PolicyDocument", document(statement("Allow", "sts:AssumeRole", role)))
	other.session("AssumeRole", "RoleArn", role)
	owner.with("test2:tester2", "testing2").refused("AccessDenied", "AssumeRole", "RoleArn", role)
	owner.with("test:tester3", "testing3").refused("AccessDenied", "AssumeRole", "RoleArn", role)

	// As with MinIO, an owner needs no role.
	own := owner.session("AssumeRole", "RoleArn", "arn:xxx:xxx:xxx:xxxx", "Policy", document(statement("Allow", "*", "data/in/*")))
	own.want(200, "GET /data/in/a", "")
	own.want(403, "GET /data/out/b", "")
	owner.session("GetSessionToken").refused("AccessDenied", "ListUsers")
	owner.with("test:tester3", "testing3").refused("AccessDenied", "GetSessionToken")
}

func TestKeys(t *testing.T) {
	owner := start(t, aio.Config{Nodes: 1, Verbose: true})
	u := owner.user("u", "read-only")
	soon := time.Now().Add(time.Second)
	second := owner.call("CreateAccessKey", "UserName", "u", "Expiration", soon.Format(time.RFC3339Nano)).AccessKey
	owner.refused("LimitExceeded", "CreateAccessKey", "UserName", "u")
	assert.Contains(t, u.with(u.keys.AccessKeyID, "wrong").want(403, "GET /data", "").body, "SignatureDoesNotMatch")
	assert.Contains(t, u.with("unknown", "wrong").want(403, "GET /data", "").body, "InvalidAccessKeyId")
	assert.Equal(t, 401, u.with("test:u", "wrong").login().status)
	u.refused("AccessDenied", "CreateAccessKey")
	u.refused("AccessDenied", "ListUsers")
	time.Sleep(time.Until(soon))
	assert.Contains(t, u.with(second.AccessKeyID, second.SecretAccessKey).want(403, "GET /data", "").body, "expired at")
	for _, k := range owner.call("ListAccessKeys", "UserName", "u").AccessKeyMetadata.Members {
		assert.Empty(t, k.SecretAccessKey)
	}
	s := u.session("GetSessionToken")
	s.swift().want(200, "GET /data", "")
	s.with("", "").want(200, s.presign("GET /data/in/a"), "")
	for _, secret := range []string{u.keys.SecretAccessKey, second.SecretAccessKey, s.keys.SecretAccessKey, s.keys.SessionToken} {
		assert.NotContains(t, owner.log.String(), secret)
	}
	assert.Regexp(t, `IAM CreateAccessKey by=arn:aws:iam::test:user/minioadmin on=arn:aws:iam::test:user/u key=`+second.AccessKeyID, owner.log.String())

	owner.call("CreateUser", "UserName", "v")
	owner.call("CreateAccessKey", "UserName", "v", "AccessKeyId", "chosen")
	owner.with("test2:tester2", "testing2").refused("EntityAlreadyExists", "CreateAccessKey", "AccessKeyId", "chosen")
	owner.refused("EntityAlreadyExists", "CreateUser", "UserName", "tester")
}

func TestAccounts(t *testing.T) {
	owner := start(t, oneNode())
	reseller := owner.with("admin:admin", "admin")
	owner.refused("AccessDenied", "CreateAccount", "Account", "acme")
	owner.refused("AccessDenied", "ListUsers", "Account", "test2")
	reseller.refused("NoSuchEntity", "CreateUser", "Account", "acme", "UserName", "u")
	key := reseller.call("CreateAccount", "Account", "acme").AccessKey
	root := owner.with(key.AccessKeyID, key.SecretAccessKey)
	admin := root.user("boss", "admin")
	admin.want(200, "PUT /bucket", "")
	admin.want(404, "GET /data/in/a", "")

	admin.refused("AccessDenied", "DeleteAccessKey", "UserName", "root", "AccessKeyId", key.AccessKeyID)
	admin.refused("AccessDenied", "CreateAccessKey", "UserName", "ROOT")
	admin.refused("AccessDenied", "UpdateAccount", "QuotaBytes", "-1")
	root.refused("ValidationError", "UpdateUser", "UserName", "root", "Status", "Inactive")
	root.refused("ValidationError", "PutUserPolicy", "UserName", "root", "PolicyName", "p", "PolicyDocument", document(statement("Deny", "*", "*")))
	root.refused("DeleteConflict", "DeleteAccessKey", "AccessKeyId", key.AccessKeyID)
	root.refused("DeleteConflict", "UpdateAccessKey", "AccessKeyId", key.AccessKeyID, "Status", "Inactive")

	reseller.call("UpdateAccount", "Account", "acme", "QuotaBytes", "3")
	admin.want(400, "PUT /bucket/large", "four")
	assert.Equal(t, int64(3), *admin.call("GetAccount").AccountDetails.QuotaBytes)
	assert.Equal(t, "acme", reseller.call("ListAccounts").Accounts.Members[0].AccountName)
	reseller.call("UpdateAccount", "Account", "acme", "Status", "Inactive")
	admin.want(403, "GET /bucket", "")
	root.want(403, "GET /bucket", "")
	reseller.call("UpdateAccount", "Account", "acme", "Status", "Active")
	reseller.refused("DeleteConflict", "DeleteAccount", "Account", "acme")
	admin.want(204, "DELETE /bucket", "")
	admin.swift().want(204, "POST /v1/AUTH_acme", "", "X-Account-Meta-Temp-Url-Key", "old")
	reseller.call("DeleteAccount", "Account", "acme")

	key = reseller.call("CreateAccount", "Account", "acme").AccessKey
	admin.want(403, "GET /", "")
	root.want(403, "GET /", "")
	root = owner.with(key.AccessKeyID, key.SecretAccessKey)
	assert.Empty(t, root.call("ListUsers").Users.Members)
	assert.Empty(t, root.swift().want(204, "HEAD /v1/AUTH_acme", "").header.Get("X-Account-Meta-Temp-Url-Key"))
}

// Concurrent changes of one user all take effect, and a listing has every user.
func TestConcurrentChanges(t *testing.T) {
	owner := start(t, aio.Config{})
	owner.call("CreateUser", "UserName", "shared")
	var g sync.WaitGroup
	want := []string{"shared"}
	for i := range 6 {
		name := fmt.Sprint("u", i)
		want = append(want, name)
		g.Go(func() {
			owner.call("CreateUser", "UserName", name)
			owner.call("PutUserPolicy", "UserName", "shared", "PolicyName", name, "PolicyDocument", document(statement("Allow", "s3:*", name)))
		})
	}
	g.Wait()
	assert.Equal(t, want[1:], owner.call("ListUserPolicies", "UserName", "shared").PolicyNames.Members)
	var got []string
	for r := (&iamapi.Result{IsTruncated: new(true)}); *r.IsTruncated; {
		r = owner.call("ListUsers", "MaxItems", "2", "Marker", r.Marker)
		for _, u := range r.Users.Members {
			got = append(got, u.UserName)
		}
	}
	assert.Equal(t, want, got)
}

func TestOutage(t *testing.T) {
	owner := start(t, aio.Config{Nodes: 3})
	cached, uncached := owner.user("cached", "read-only"), owner.user("uncached", "read-only")
	cached.call("GetCallerIdentity")
	revoked := owner.user("revoked")
	require.NoError(t, owner.cluster.StopNode(1))
	revoked.call("GetCallerIdentity")
	owner.call("UpdateUser", "UserName", "revoked", "Status", "Inactive")
	revoked.refused("InvalidClientTokenId", "GetCallerIdentity")
	require.NoError(t, owner.cluster.StopNode(2))
	cached.call("GetCallerIdentity")
	owner.call("GetCallerIdentity")
	uncached.refused("ServiceUnavailable", "GetCallerIdentity")
	uncached.want(503, "GET /data/in/a", "")
	assert.Equal(t, 503, uncached.login().status)
	owner.refused("ServiceUnavailable", "UpdateUser", "UserName", "cached", "Status", "Inactive")
}

func TestBadRequests(t *testing.T) {
	owner := start(t, oneNode())
	owner.user("u")
	for _, c := range [][]string{
		{"NotImplemented", "CreateLoginProfile"}, {"NotImplemented", "<b>"},
		{"NotImplemented", "CreateUser", "UserName", "x", "PermissionsBoundary", "arn"},
		{"ValidationError", "CreateUser"}, {"ValidationError", "CreateUser", "UserName", "a/b"}, {"ValidationError", "CreateUser", "UserName", "root"},
		{"ValidationError", "CreateUser", "UserName", "x", "Path", "/*/"}, {"ValidationError", "ListUsers", "MaxItems", "0"},
		{"EntityAlreadyExists", "CreateUser", "UserName", "U"}, {"DeleteConflict", "DeleteUser", "UserName", "u"},
		{"ValidationError", "CreateAccessKey", "UserName", "u", "Expiration", "2001-01-01T00:00:00Z"},
		{"ValidationError", "CreateAccessKey", "UserName", "u", "SecretAccessKey", "short"},
		{"NoSuchEntity", "AttachUserPolicy", "UserName", "u", "PolicyArn", iamapi.PolicyARN("missing")},
		{"AccessDenied", "DeletePolicy", "PolicyArn", iamapi.PolicyARN("admin")},
		{"MalformedPolicyDocument", "PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", document(statement("Allow", "GetObject", "*"))},
		{"MalformedPolicyDocument", "PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", trusting("*")},
		{"ValidationError", "PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", strings.Repeat(" ", 200<<10)},
	} {
		owner.refused(c[0], c[1], c[2:]...)
	}
	owner.with("", "").refused("MissingAuthenticationToken", "ListUsers")
	owner.with("nobody", "x").refused("InvalidClientTokenId", "ListUsers")
	owner.with("minioadmin", "x").refused("SignatureDoesNotMatch", "ListUsers")
	owner.with("test:tester3", "testing3").refused("AccessDenied", "ListUsers")
	owner.want(400, "POST /", "Action=ListUsers", "Content-Type", "application/x-www-form-urlencoded") // its signature does not cover the body
}

func TestEnablingRevivesNoToken(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u", "read-only")
	for _, action := range []string{"UpdateUser", "UpdateAccessKey"} {
		tokens := []client{u.session("GetSessionToken"), u.swift()}
		owner.call(action, "UserName", "u", "AccessKeyId", u.keys.AccessKeyID, "Status", "Inactive")
		owner.call(action, "UserName", "u", "AccessKeyId", u.keys.AccessKeyID, "Status", "Active")
		tokens[0].want(403, "GET /data/in/a", "")
		tokens[1].want(401, "GET /data/in/a", "")
		u.session("GetSessionToken").want(200, "GET /data/in/a", "")
	}
}

func TestOnlyAPlaceholderGivesOwnRights(t *testing.T) {
	owner := start(t, oneNode())
	for _, arn := range []string{"arn:aws:sts::test:role/r", "arn:aws-cn:iam::test:role/r", "arn:minio:iam:::role/r", "arn:aws:iam/test:r", "r", "arn:aws:aim::test:r"} {
		owner.refused("ValidationError", "AssumeRole", "RoleArn", arn)
	}
	owner.call("AssumeRole", "RoleArn", "arn:xxx:xxx:xxx:xxxx")
	owner.user("u", document(statement("Deny", "sts:*", "*"))).refused("AccessDenied", "AssumeRole")
}

func TestLaterAccountIsNotTrusted(t *testing.T) {
	owner := start(t, oneNode())
	reseller := owner.with("admin:admin", "admin")
	arn := owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trusting("arn:aws:iam::partner:root")).Role.Arn
	create := func() client {
		key := reseller.call("CreateAccount", "Account", "partner").AccessKey
		return owner.with(key.AccessKeyID, key.SecretAccessKey)
	}
	create().call("AssumeRole", "RoleArn", arn)
	reseller.call("DeleteAccount", "Account", "partner")
	create().refused("AccessDenied", "AssumeRole", "RoleArn", arn)
}

func TestDeletedPoliciesAreDetached(t *testing.T) {
	owner := start(t, oneNode())
	owner.user("u")
	for i := range 21 {
		arn := owner.call("CreatePolicy", "PolicyName", fmt.Sprint("p", i), "PolicyDocument", document(statement("Allow", "s3:*", "*"))).Policy.Arn
		owner.call("AttachUserPolicy", "UserName", "u", "PolicyArn", arn)
		owner.call("DeletePolicy", "PolicyArn", arn)
	}
	assert.Empty(t, owner.call("GetUser", "UserName", "u").User.PolicyNames)
}

func TestConditionalChangeOfAPolicy(t *testing.T) {
	owner := start(t, oneNode())
	owner.user("u")
	text := document(statement("Allow", "s3:*", "*"))
	put := []string{"UserName", "u", "PolicyName", "p", "PolicyDocument", text, "IfDigest", iamapi.Document("").Digest()}
	owner.call("PutUserPolicy", put...)
	owner.refused("ConcurrentModification", "PutUserPolicy", put...)
	owner.refused("ConcurrentModification", "DeleteUserPolicy", put...)
	owner.call("DeleteUserPolicy", "UserName", "u", "PolicyName", "p", "IfDigest", iamapi.Document(text).Digest())
}

// Most new keys fall into a partition that has had no conditional write.
func TestCreatingKeysWithANodeStopped(t *testing.T) {
	owner := start(t, aio.Config{})
	owner.user("u", "read-only")
	require.NoError(t, owner.cluster.StopNode(1))
	for i := range 8 {
		owner.user(fmt.Sprint("new", i), "read-only").want(200, "GET /data/in/a", "")
		key := owner.call("CreateAccessKey", "UserName", "u").AccessKey
		u := owner.with(key.AccessKeyID, key.SecretAccessKey)
		u.want(200, "GET /data/in/a", "")
		owner.call("DeleteAccessKey", "UserName", "u", "AccessKeyId", key.AccessKeyID)
		u.want(403, "GET /data/in/a", "")
	}
}
