package iam_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

func TestGroupGivesItsRightsToItsMembers(t *testing.T) {
	owner := start(t, oneNode())
	u, group := owner.user("u"), []string{"GroupName", "g"}
	session, swift := u.session("GetSessionToken"), u.swift()
	expect := func(in, out int) {
		t.Helper()
		for _, c := range []client{u, session, swift} {
			c.want(in, "GET /data/in/a", "")
			c.want(out, "GET /data/out/b", "")
		}
	}
	id := owner.call("CreateGroup", group...).Group.GroupID
	owner.call("AttachGroupPolicy", append(group, "PolicyArn", iamapi.PolicyARN("read-only"))...)
	expect(403, 403)
	owner.call("AddUserToGroup", append(group, "UserName", "u")...)
	expect(200, 200)
	owner.call("PutGroupPolicy", append(group, "PolicyName", "p", "PolicyDocument", document(statement("Deny", "s3:*", "data/out/*")))...)
	owner.call("AttachUserPolicy", "UserName", "u", "PolicyArn", iamapi.PolicyARN("admin"))
	expect(200, 403)
	assert.False(t, u.call("GetCallerIdentity").Owner, "a Deny of a group limits an administrator")

	owner.call("UpdateGroup", append(group, "NewGroupName", "h", "NewPath", "/new/")...)
	owner.refused("NoSuchEntity", "GetGroup", group...)
	assert.NotEqual(t, id, owner.call("CreateGroup", group...).Group.GroupID)
	assert.Empty(t, owner.call("GetGroup", group...).Users.All())
	owner.refused("EntityAlreadyExists", "UpdateGroup", "GroupName", "h", "NewGroupName", "G")
	renamed := owner.call("ListGroupsForUser", "UserName", "u").Groups.All()[0]
	assert.Equal(t, []string{id, "arn:aws:iam::test:group/new/h"}, []string{renamed.GroupID, renamed.Arn})
	expect(200, 403)

	owner.call("DetachUserPolicy", "UserName", "u", "PolicyArn", iamapi.PolicyARN("admin"))
	owner.refused("DeleteConflict", "DeleteGroup", "GroupName", "h", "Force", "true")
	owner.call("RemoveUserFromGroup", "GroupName", "h", "UserName", "u")
	expect(403, 403)
	owner.refused("DeleteConflict", "DeleteGroup", "GroupName", "h", "Force", "true")

	owner.call("CreateUser", "UserName", "bare")
	owner.call("AddUserToGroup", append(group, "UserName", "bare")...)
	owner.refused("DeleteConflict", "DeleteGroup", group...)
	owner.call("DeleteUser", "UserName", "bare")
	owner.refused("NoSuchEntity", "AddUserToGroup", append(group, "UserName", "bare")...)
	owner.refused("ValidationError", "AddUserToGroup", append(group, "UserName", "root")...)
	owner.call("DeleteGroup", group...)
	owner.refused("NoSuchEntity", "PutGroupPolicy", append(group, "PolicyName", "p", "PolicyDocument", ownDirectory)...)
}

func TestRightsOnGroups(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u", document(statement("Allow", "iam:*", "arn:aws:iam::test:group/team/*"), statement("Allow", "iam:DeletePolicy", "*")))
	owner.call("CreateGroup", "GroupName", "admins")
	u.call("CreateGroup", "GroupName", "own", "Path", "/team/")
	u.call("AddUserToGroup", "GroupName", "own", "UserName", "u")
	u.refused("AccessDenied", "AddUserToGroup", "GroupName", "admins", "UserName", "u")
	u.refused("AccessDenied", "AddUserToGroup", "GroupName", "admins", "UserName", "u", "Path", "/team/")
	u.refused("AccessDenied", "UpdateGroup", "GroupName", "admins", "NewPath", "/team/")
	u.refused("AccessDenied", "UpdateGroup", "GroupName", "own", "NewPath", "/")
	assert.Empty(t, u.call("GetGroup", "GroupName", "own").Users.All()[0].Keys)

	arn := owner.call("CreatePolicy", "PolicyName", "limit", "PolicyDocument", ownDirectory).Policy.Arn
	owner.call("AttachGroupPolicy", "GroupName", "admins", "PolicyArn", arn)
	u.refused("DeleteConflict", "DeletePolicy", "PolicyArn", arn)

	for i := range 10 {
		name := fmt.Sprint("g", i)
		if owner.call("CreateGroup", "GroupName", name); i < 9 {
			owner.call("AddUserToGroup", "GroupName", name, "UserName", "u")
		} else {
			owner.refused("LimitExceeded", "AddUserToGroup", "GroupName", name, "UserName", "u")
		}
	}
}

// Terraform creates ten resources at once, and all groups share one index.
func TestConcurrentCreationOfGroups(t *testing.T) {
	owner := start(t, oneNode())
	var created atomic.Int32
	var g sync.WaitGroup
	for i := range 10 {
		g.Go(func() {
			_, err := owner.api().Call(t.Context(), "CreateGroup", "GroupName", fmt.Sprint("g", i/2))
			if !iamapi.HasCode(err, "EntityAlreadyExists") && assert.NoError(t, err) {
				created.Add(1)
			}
		})
	}
	g.Wait()
	assert.EqualValues(t, 5, created.Load())
	assert.Len(t, owner.call("ListGroups").Groups.All(), 5)
}

// Terraform makes ten changes at once, and each of these writes the same record.
func TestGroupsAreCreatedConcurrently(t *testing.T) {
	owner := start(t, oneNode())
	var wg sync.WaitGroup
	for i := range 30 {
		wg.Go(func() { owner.call("CreateGroup", "GroupName", fmt.Sprint("g", i)) })
	}
	wg.Wait()
	assert.Len(t, owner.call("ListGroups").Groups.All(), 30)
}
