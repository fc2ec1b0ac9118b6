package iam_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

func naming(effect, element, arn string) string {
	return fmt.Sprintf(`{"Effect":%q,%q:{"AWS":%q},"Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*"}`, effect, element, arn)
}

func TestBucketPolicyFollowsUser(t *testing.T) {
	owner := start(t, oneNode())
	for i, c := range []struct {
		effect, element, path string
		policies              []string
		// The statuses at the path /old/, after a move to /new/, and for a later user at /old/.
		want [3]int
	}{
		{"Deny", "Principal", "/old/", []string{"read-only"}, [3]int{403, 403, 403}},
		{"Deny", "Principal", "/", []string{"read-only"}, [3]int{403, 403, 403}},
		{"Deny", "NotPrincipal", "/old/", []string{"read-only"}, [3]int{200, 200, 403}},
		{"Deny", "NotPrincipal", "/new/", []string{"read-only"}, [3]int{403, 403, 403}},
		{"Allow", "Principal", "/old/", nil, [3]int{200, 200, 403}},
		{"Allow", "Principal", "/", nil, [3]int{200, 200, 403}},
		{"Allow", "Principal", "/new/", nil, [3]int{403, 403, 403}},
	} {
		name := fmt.Sprint("u", i)
		u := owner.user(name, c.policies...)
		status := func() int { return u.do("GET /data/in/a", "").status }
		owner.call("UpdateUser", "UserName", name, "NewPath", "/old/")
		owner.want(204, "PUT /data?policy", document(naming(c.effect, c.element, "arn:aws:iam::test:user"+c.path+name)))
		got := [3]int{status()}
		owner.call("UpdateUser", "UserName", name, "NewPath", "/new/")
		got[1] = status()
		owner.call("DeleteUser", "UserName", name, "Force", "true")
		u = owner.user(name, c.policies...)
		owner.call("UpdateUser", "UserName", name, "NewPath", "/old/")
		got[2] = status()
		assert.Equal(t, c.want, got, "%+v", c)
	}
	owner.refused("NotImplemented", "UpdateUser", "UserName", "u0", "NewUserName", "v")
}

func TestTrustPolicyFollowsUser(t *testing.T) {
	owner := start(t, oneNode())
	denied, named := owner.user("denied", "admin"), owner.user("named")
	move := func(path string) {
		owner.call("UpdateUser", "UserName", "denied", "NewPath", path)
		owner.call("UpdateUser", "UserName", "named", "NewPath", path)
	}
	move("/old/")
	role := owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", document(
		`{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":["test","arn:aws:iam::test:user/old/named"]}}`,
		`{"Effect":"Deny","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::test:user/old/denied"}}`)).Role.Arn
	move("/new/")
	denied.refused("AccessDenied", "AssumeRole", "RoleArn", role)
	named.call("AssumeRole", "RoleArn", role)
}

func TestDenyOfRoleIgnoresPath(t *testing.T) {
	owner := start(t, oneNode())
	owner.want(204, "PUT /data?policy", document(naming("Deny", "Principal", "arn:aws:iam::test:role/old/r")))
	role := owner.call("CreateRole", "RoleName", "r", "Path", "/new/", "AssumeRolePolicyDocument", trusting("test")).Role.Arn
	owner.call("AttachRolePolicy", "RoleName", "r", "PolicyArn", iamapi.PolicyARN("read-only"))
	s := owner.session("AssumeRole", "RoleArn", role)
	s.want(403, "GET /data/in/a", "")
	s.want(200, "GET /other/in/a", "")
}
