package iam_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

var ownDirectory = document(statement("Allow", "s3:GetObject", "data/${aws:PrincipalTag/dir}/*"))

// tags returns the parameter Tags for keys and values.
func tags(pairs ...string) (params []string) {
	for i, pair := range slices.Collect(slices.Chunk(pairs, 2)) {
		params = append(params, fmt.Sprintf("Tags.member.%d.Key", i+1), pair[0], fmt.Sprintf("Tags.member.%d.Value", i+1), pair[1])
	}
	return params
}

func TestTagsOfAUser(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u", ownDirectory)
	u.want(403, "GET /data/in/a", "")
	owner.call("TagUser", append(tags("dir", "out", "größe", ""), "UserName", "u")...)
	owner.call("TagUser", append(tags("Dir", "in"), "UserName", "u")...)
	assert.Equal(t, []iamapi.Tag{{Key: "größe"}, {Key: "Dir", Value: "in"}}, owner.call("GetUser", "UserName", "u").User.Tags.All())
	for _, c := range []client{u, u.swift(), u.session("GetSessionToken")} {
		c.want(200, "GET /data/in/a", "")
		c.want(403, "GET /data/out/b", "")
	}
	u.refused("ValidationError", "AssumeRole", tags("dir", "out")...)
	owner.call("UntagUser", "UserName", "u", "TagKeys.member.1", "DIR")
	u.want(403, "GET /data/in/a", "")

	var many []string
	for i := range 50 {
		many = append(many, fmt.Sprint(i), "")
	}
	for code, pairs := range map[string][]string{"LimitExceeded": many, "InvalidInput": {"a", "", "A", ""}, "ValidationError": {"dir", "*"}} {
		owner.refused(code, "TagUser", append(tags(pairs...), "UserName", "u")...)
	}
}

func TestConditionsOnTags(t *testing.T) {
	owner := start(t, oneNode())
	allow := func(action, condition string) string {
		return `{"Effect":"Allow","Action":"iam:` + action + `","Resource":"*","Condition":{` + condition + `}}`
	}
	u := owner.user("u", document(
		allow("CreateUser", `"StringEquals":{"aws:RequestTag/team":"a"}`), allow("TagUser", `"ForAllValues:StringEquals":{"aws:TagKeys":"team"}`),
		allow("CreateAccessKey", `"StringEquals":{"aws:RequestTag/team":"a"}`), allow("DeleteUser", `"StringEquals":{"aws:ResourceTag/team":"a"}`)))
	u.call("CreateUser", append(tags("team", "a"), "UserName", "x")...)
	u.refused("AccessDenied", "CreateUser", append(tags("team", "b"), "UserName", "y")...)
	u.refused("AccessDenied", "CreateUser", append(tags("team", "a", "dir", "in"), "UserName", "y")...)
	u.refused("AccessDenied", "DeleteUser", append(tags("team", "a"), "UserName", "u")...)
	u.refused("AccessDenied", "CreateAccessKey", append(tags("team", "a"), "UserName", "x")...)
	u.call("DeleteUser", "UserName", "x")
}

func TestSessionTags(t *testing.T) {
	owner := start(t, oneNode())
	u, trust := owner.user("u"), trusting("arn:aws:iam::test:user/u")
	arn := owner.call("CreateRole", append(tags("dir", "in"), "RoleName", "r", "AssumeRolePolicyDocument", trust)...).Role.Arn
	owner.call("PutRolePolicy", "RoleName", "r", "PolicyName", "p", "PolicyDocument", ownDirectory)
	u.session("AssumeRole", "RoleArn", arn).want(200, "GET /data/in/a", "")
	tagged := append(tags("DIR", "out"), "RoleArn", arn)
	u.refused("AccessDenied", "AssumeRole", tagged...)
	owner.call("UpdateAssumeRolePolicy", "RoleName", "r", "PolicyDocument", strings.Replace(trust, "sts:AssumeRole", "sts:*", 1))
	s := u.session("AssumeRole", tagged...)
	for _, c := range []client{s, s.swift()} {
		c.want(403, "GET /data/in/a", "")
		c.want(200, "GET /data/out/b", "")
	}
}

func TestTrustInAnAccountSeesTheTagsOfItsUsers(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u", document(statement("Allow", "sts:AssumeRole", "*")))
	arn := owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", document(`{"Effect":"Allow","Action":"sts:AssumeRole",
		"Principal":{"AWS":"arn:aws:iam::test:root"},"Condition":{"StringNotEquals":{"aws:PrincipalTag/type":"guest"}}}`)).Role.Arn
	u.call("AssumeRole", "RoleArn", arn)
	owner.call("TagUser", append(tags("type", "guest"), "UserName", "u")...)
	u.refused("AccessDenied", "AssumeRole", "RoleArn", arn)
}
