package iam_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

func TestEnablingAnAccountRevivesNoToken(t *testing.T) {
	owner := start(t, oneNode())
	reseller := owner.with("admin:admin", "admin")
	key := reseller.call("CreateAccount", "Account", "partner").AccessKey
	partner := owner.with(key.AccessKeyID, key.SecretAccessKey)
	role := owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trusting("*")).Role.Arn
	owner.call("AttachRolePolicy", "RoleName", "r", "PolicyArn", iamapi.PolicyARN("read-only"))
	u, key := owner.user("u", "read-only"), owner.call("CreateAccessKey", "UserName", "root").AccessKey
	root := owner.with(key.AccessKeyID, key.SecretAccessKey)
	for _, c := range []struct {
		name, account string
		issue         func() client
	}{
		{"Swift token", "test", u.swift},
		{"root's Swift token", "test", root.swift},
		{"session", "test", func() client { return u.session("GetSessionToken") }},
		{"Swift token of a session", "test", func() client { return u.session("GetSessionToken").swift() }},
		{"session of a tempauth user", "test", func() client { return owner.session("GetSessionToken") }},
		{"role of a tempauth user", "test", func() client { return owner.session("AssumeRole", "RoleArn", role) }},
		{"the role's account", "test", func() client { return partner.session("AssumeRole", "RoleArn", role) }},
		{"the user's account", "partner", func() client { return partner.session("AssumeRole", "RoleArn", role) }},
	} {
		old := c.issue()
		reseller.call("UpdateAccount", "Account", c.account, "Status", "Active")
		assert.Equal(t, 200, old.do("GET /data/in/a", "").status, c.name)
		reseller.call("UpdateAccount", "Account", c.account, "Status", "Inactive")
		reseller.call("UpdateAccount", "Account", c.account, "Status", "Active")
		assert.Contains(t, []int{401, 403}, old.do("GET /data/in/a", "").status, c.name)
		assert.Equal(t, 200, c.issue().do("GET /data/in/a", "").status, c.name)
	}
	reseller.call("UpdateAccount", "Account", "test", "Status", "Inactive")
	owner.refused("AccessDenied", "GetSessionToken")
}

func TestDummyRole(t *testing.T) {
	const dummy = "arn:aws:iam::000000000000:role/x"
	owner := start(t, oneNode())
	u := owner.user("u", "read-only")
	s := u.session("AssumeRole", "RoleArn", dummy, "ExternalId", "id", "Policy", document(statement("Allow", "s3:*", "data/*")))
	s.want(200, "GET /data/in/a", "")
	s.want(403, "PUT /data/in/a", "")
	s.want(403, "GET /other/in/a", "")
	owner.session("AssumeRole", "RoleArn", "arn:aws:iam::123456789012:role/a/b").want(200, "PUT /data/in/a", "")

	reseller := owner.with("admin:admin", "admin")
	key := reseller.call("CreateAccount", "Account", "111111111111").AccessKey
	reseller.call("CreateAccount", "Account", "222222222222")
	reseller.call("DeleteAccount", "Account", "222222222222")
	for _, account := range []string{"test", "", "tset", "test2", "00000000000", "111111111111", "222222222222"} {
		u.refused("AccessDenied", "AssumeRole", "RoleArn", "arn:aws:iam::"+account+":role/x")
	}
	owner.with(key.AccessKeyID, key.SecretAccessKey).refused("AccessDenied", "AssumeRole", "RoleArn", "arn:aws:iam::111111111112:role/x")
	owner.user("all", document(statement("Deny", "sts:AssumeRole", "*"))).refused("AccessDenied", "AssumeRole", "RoleArn", dummy)
	owner.user("roles", document(statement("Deny", "sts:AssumeRole", "arn:aws:iam::*:role/*"))).refused("AccessDenied", "AssumeRole", "RoleArn", dummy)
	owner.with("test:tester3", "testing3").refused("AccessDenied", "AssumeRole", "RoleArn", dummy)
	s.refused("AccessDenied", "AssumeRole", "RoleArn", dummy)
}

func TestLocationsOfASession(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u")
	owner.call("PutUserPolicy", "UserName", "u", "PolicyName", "p", "PolicyDocument", string(iamapi.GrantsPolicy([]iamapi.Grant{{Bucket: "data"}, {Bucket: "secret/x/"}})))
	for resource, want := range map[string][]string{"data/in/*": {"data/in/"}, "secret/*": {"secret/x/"}, "*": {"data/", "secret/x/"}, "other/*": nil, "data": nil} {
		s := u.session("GetSessionToken", "Policy", document(statement("Allow", "s3:*", resource)))
		assert.Equal(t, want, s.call("GetPermissions").Locations, resource)
	}
}
