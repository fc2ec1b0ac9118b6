package iam_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/s3/iamapi"
)

// namesIn returns the items of any listing.
func namesIn(r *iamapi.Result) (names []string) {
	for _, list := range []*iamapi.List[iamapi.Entity]{r.Users, r.Groups, r.Roles, r.Policies, r.PolicyGroups, r.PolicyRoles, r.PolicyUsers} {
		for _, e := range list.All() {
			names = append(names, cmp.Or(e.UserName, e.GroupName, e.RoleName, e.PolicyName))
		}
	}
	for _, a := range r.AttachedPolicies.All() {
		names = append(names, a.PolicyName)
	}
	for _, t := range r.Tags.All() {
		names = append(names, t.Key)
	}
	for _, v := range r.Versions.All() {
		names = append(names, v.VersionID+map[bool]string{true: "!"}[v.IsDefaultVersion])
	}
	return append(names, r.PolicyNames.All()...)
}

func TestListingsPageAndFilter(t *testing.T) {
	owner := start(t, oneNode())
	const p0 = "arn:aws:iam::test:policy/p0"
	for i, path := range []string{"/a/", "/b/", "/a/"} {
		n := fmt.Sprint(i)
		owner.call("CreatePolicy", "PolicyName", "p"+n, "Path", path, "PolicyDocument", ownDirectory)
		for noun, name := range map[string]string{"User": "u" + n, "Group": "g" + n, "Role": "r" + n} {
			owner.call("Create"+noun, noun+"Name", name, "Path", path, "AssumeRolePolicyDocument", trusting("test"))
			owner.call("Attach"+noun+"Policy", noun+"Name", name, "PolicyArn", p0)
		}
		owner.call("AddUserToGroup", "GroupName", "g0", "UserName", "u"+n)
		owner.call("AddUserToGroup", "GroupName", "g"+n, "UserName", "u0")
		owner.call("PutGroupPolicy", "GroupName", "g0", "PolicyName", "i"+n, "PolicyDocument", ownDirectory)
		owner.call("TagPolicy", append(tags("t_ü"+n, ""), "PolicyArn", p0)...)
	}
	owner.call("AttachRolePolicy", "RoleName", "r0", "PolicyArn", iamapi.PolicyARN("admin"))
	for call, want := range map[string]string{
		"ListUsers": "u0 u1 u2", "ListUsers UserName root": "u0 u1 u2", "ListUsers PathPrefix /a": "u0 u2", "ListGroups PathPrefix /a/": "g0 g2", "ListRoles PathPrefix /b/": "r1",
		"GetGroup GroupName g0": "u0 u1 u2", "GetGroup GroupName g2": "u0", "ListGroupsForUser UserName u0": "g0 g1 g2", "ListGroupPolicies GroupName g0": "i0 i1 i2",
		"ListPolicies":             "p0 p1 p2 AdministratorAccess AmazonS3FullAccess AmazonS3ReadOnlyAccess IAMFullAccess IAMReadOnlyAccess",
		"ListPolicies Scope Local": "p0 p1 p2", "ListPolicies OnlyAttached true": "p0 AdministratorAccess", "ListPolicies Scope AWS OnlyAttached true": "AdministratorAccess",
		"ListPolicies PolicyUsageFilter PermissionsBoundary": "", "ListPolicyTags PolicyArn " + p0: "t_ü0 t_ü1 t_ü2",
		"ListAttachedRolePolicies RoleName r0": "AdministratorAccess p0", "ListAttachedRolePolicies RoleName r0 PathPrefix /a/": "p0",
		"ListEntitiesForPolicy PathPrefix /a/ PolicyArn " + p0: "g0 g2 r0 r2 u0 u2", "ListEntitiesForPolicy EntityFilter Role PolicyArn " + p0: "r0 r1 r2",
		"ListEntitiesForPolicy PolicyArn " + iamapi.PolicyARN("admin"): "r0",
	} {
		words := strings.Fields(call)
		for _, size := range []int{1, 2, 1000} {
			var pages [][]string
			page := func(r *iamapi.Result) {
				if assert.Equal(t, r.Marker != "", *r.IsTruncated, call); len(pages) > 0 || want != "" {
					pages = append(pages, namesIn(r))
				}
			}
			require.NoError(t, owner.api().Pages(t.Context(), words[0], page, append(words[1:], "MaxItems", fmt.Sprint(size))...), call)
			assert.Equal(t, slices.Collect(slices.Chunk(strings.Fields(want), size)), pages, "%s in pages of %d", call, size)
		}
	}
	owner.refused("ValidationError", "ListPolicies", "Scope", "local")
	owner.refused("NoSuchEntity", "ListGroupPolicies", "GroupName", "missing")
}

func TestPolicyVersions(t *testing.T) {
	owner := start(t, oneNode())
	only := func(dir string) string { return document(statement("Allow", "s3:GetObject", "data/"+dir+"/*")) }
	policy := []string{"PolicyArn", owner.call("CreatePolicy", "PolicyName", "p", "PolicyDocument", only("in")).Policy.Arn}
	u := owner.user("u", "p")
	expect := func(versions string, status int) {
		t.Helper()
		assert.Equal(t, versions, strings.Join(namesIn(owner.call("ListPolicyVersions", policy...)), " "))
		u.want(status, "GET /data/in/a", "")
	}
	another := append(policy, "PolicyDocument", only("out"))
	owner.call("CreatePolicyVersion", another...)
	expect("v2 v1!", 200)
	owner.call("SetDefaultPolicyVersion", append(policy, "VersionId", "v2")...)
	expect("v2! v1", 403)
	assert.EqualValues(t, only("in"), owner.call("GetPolicyVersion", append(policy, "VersionId", "v1")...).PolicyVersion.Document)
	owner.refused("DeleteConflict", "DeletePolicyVersion", append(policy, "VersionId", "v2")...)
	owner.refused("NoSuchEntity", "SetDefaultPolicyVersion", append(policy, "VersionId", "v3")...)
	owner.call("SetDefaultPolicyVersion", append(policy, "VersionId", "v1")...)
	owner.call("DeletePolicyVersion", append(policy, "VersionId", "v2")...)
	for range 4 {
		owner.call("CreatePolicyVersion", another...)
	}
	owner.refused("LimitExceeded", "CreatePolicyVersion", another...)
	expect("v6 v5 v4 v3 v1!", 200)
	owner.call("CreatePolicyVersion", append(another, "SetAsDefault", "true")...)
	expect("v7! v6 v5 v4 v3", 403)
}

// Terraform's provider makes these calls when it changes or destroys a user or a role.
func TestCallsOfTerraform(t *testing.T) {
	owner := start(t, oneNode())
	owner.call("CreateUser", "UserName", "u")
	owner.call("CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trusting("test"))
	owner.call("UpdateUser", "UserName", "u", "NewUserName", "u", "NewPath", "/new/")
	assert.Equal(t, "new", owner.call("UpdateRoleDescription", "RoleName", "r", "Description", "new").Role.Description)
	for _, action := range []string{"ListGroupsForUser", "ListSSHPublicKeys", "ListMFADevices", "ListSigningCertificates", "ListServiceSpecificCredentials"} {
		assert.False(t, *owner.call(action, "UserName", "u").IsTruncated)
		owner.refused("NoSuchEntity", action, "UserName", "missing")
	}
	assert.False(t, *owner.call("ListVirtualMFADevices", "AssignmentStatus", "Assigned").IsTruncated)
	assert.False(t, *owner.call("ListInstanceProfilesForRole", "RoleName", "r").IsTruncated)
	owner.refused("NoSuchEntity", "DeleteLoginProfile", "UserName", "u")
	owner.call("DeleteUser", "UserName", "u")
	owner.call("DeleteRole", "RoleName", "r")
}

// The provider reads each of these settings of a bucket, and accepts the codes for one that is absent or not implemented.
func TestBucketCallsOfTerraform(t *testing.T) {
	owner := start(t, oneNode())
	owner.want(404, "HEAD /managed", "")
	owner.want(200, "PUT /managed", "", "X-Amz-Acl", "private")
	assert.Equal(t, "us-east-1", owner.want(200, "HEAD /managed", "").header.Get("X-Amz-Bucket-Region"))
	for subresource, code := range map[string]string{
		"acl": "", "versioning": "", "logging": "", "policy": "NoSuchBucketPolicy", "cors": "NoSuchCORSConfiguration", "tagging": "NoSuchTagSet",
		"lifecycle": "NoSuchLifecycleConfiguration", "replication": "ReplicationConfigurationNotFoundError", "object-lock": "ObjectLockConfigurationNotFoundError",
		"encryption": "ServerSideEncryptionConfigurationNotFoundError", "website": "NotImplemented", "accelerate": "NotImplemented", "requestPayment": "NotImplemented",
	} {
		if r := owner.do("GET /managed?"+subresource, ""); code == "" {
			assert.Equal(t, 200, r.status, subresource)
		} else {
			assert.Contains(t, r.body, "<Code>"+code+"</Code>")
		}
	}

	const header, rules = "X-Amz-Transition-Default-Minimum-Object-Size", "<Rule><ID>a</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule>"
	const lifecycle = "<LifecycleConfiguration>" + rules + "</LifecycleConfiguration>"
	for sent, want := range map[string]string{"": "all_storage_classes_128K", "varies_by_storage_class": "varies_by_storage_class"} { // the first is as earlier releases stored it
		assert.Equal(t, want, owner.want(200, "PUT /managed?lifecycle", lifecycle, header, sent).header.Get(header))
		r := owner.want(200, "GET /managed?lifecycle", "")
		assert.Equal(t, want, r.header.Get(header))
		assert.Contains(t, r.body, rules)
	}
	owner.want(400, "PUT /managed?lifecycle", lifecycle, header, "other")
	owner.want(204, "DELETE /managed?lifecycle", "")
	owner.want(204, "DELETE /managed", "")
	owner.want(404, "HEAD /managed", "")
}
