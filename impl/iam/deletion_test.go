package iam_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

func onPolicy(effect, action, arn string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":"*","Condition":{"ArnEquals":{"iam:PolicyARN":%q}}}`, effect, action, arn)
}

func TestDeletingAPolicyNeedsTheRightToDetachIt(t *testing.T) {
	owner := start(t, oneNode())
	owner.user("holder")
	owner.call("CreateRole", "RoleName", "holder", "AssumeRolePolicyDocument", trusting("test"))
	for i, c := range []struct {
		attachedTo, deny string
		conflict         bool
	}{
		{"User", statement("Deny", "iam:Detach*", "*"), true},
		{"Role", statement("Deny", "iam:Detach*", "*"), true},
		{"", statement("Deny", "iam:Detach*", "*"), false},
		{"User", statement("Deny", "iam:DetachRolePolicy", "*"), false},
		{"User", statement("Deny", "iam:Detach*", "arn:aws:iam::test:user/holder"), true},
		{"User", statement("Deny", "iam:Detach*", "arn:aws:iam::test:user/other"), false},
		{"Role", onPolicy("Deny", "iam:Detach*", "arn:aws:iam::test:policy/limits/*"), true},
		{"Role", onPolicy("Deny", "iam:Detach*", "arn:aws:iam::test:policy/other/*"), false},
	} {
		name := fmt.Sprint("n", i)
		arn := owner.call("CreatePolicy", "PolicyName", name, "Path", "/limits/", "PolicyDocument", document(statement("Deny", "s3:*", "*"))).Policy.Arn
		if c.attachedTo != "" {
			owner.call("Attach"+c.attachedTo+"Policy", c.attachedTo+"Name", "holder", "PolicyArn", arn)
		}
		if u := owner.user(name, "IAMFullAccess", document(c.deny)); c.conflict {
			u.refused("DeleteConflict", "DeletePolicy", "PolicyArn", arn, "Force", "true")
			owner.call("GetPolicy", "PolicyArn", arn)
		} else {
			u.call("DeletePolicy", "PolicyArn", arn)
		}
	}
}

func TestAttachingRacesWithDeleting(t *testing.T) {
	owner := start(t, oneNode())
	u := owner.user("u", "IAMFullAccess", document(statement("Deny", "iam:Detach*", "*")))
	for i := range 19 {
		arn := owner.call("CreatePolicy", "PolicyName", fmt.Sprint("p", i), "PolicyDocument", document(statement("Deny", "s3:*", "*"))).Policy.Arn
		var attached, deleted error
		var g sync.WaitGroup
		g.Go(func() {
			_, attached = owner.api().Call(t.Context(), "AttachUserPolicy", "UserName", "u", "PolicyArn", arn)
		})
		g.Go(func() { _, deleted = u.api().Call(t.Context(), "DeletePolicy", "PolicyArn", arn) })
		g.Wait()
		assert.False(t, attached == nil && deleted == nil, "both have succeeded")
	}
}

// The key has the ARN of the policy, however the request spells it.
func TestPolicyARNCondition(t *testing.T) {
	owner := start(t, oneNode())
	arn := owner.call("CreatePolicy", "PolicyName", "wide", "Path", "/a/", "PolicyDocument", document(statement("Allow", "*", "*"))).Policy.Arn
	only := owner.user("only", document(onPolicy("Allow", "iam:*UserPolicy", iamapi.PolicyARN("read-only"))))
	only.call("AttachUserPolicy", "UserName", "only", "PolicyArn", iamapi.PolicyARN("read-only"))
	only.call("DetachUserPolicy", "UserName", "only", "PolicyArn", iamapi.PolicyARN("read-only"))
	only.refused("AccessDenied", "AttachUserPolicy", "UserName", "only", "PolicyArn", arn)
	only.refused("AccessDenied", "PutUserPolicy", "UserName", "only", "PolicyArn", iamapi.PolicyARN("read-only"),
		"PolicyName", "p", "PolicyDocument", document(statement("Allow", "*", "*")))
	except := owner.user("except", "IAMFullAccess", document(onPolicy("Deny", "iam:*", arn)))
	for _, spelling := range []string{arn, "arn:aws:iam::AUTH_test:policy/WIDE", "arn:aws:iam:::policy/b/wide"} {
		except.refused("AccessDenied", "AttachUserPolicy", "UserName", "except", "PolicyArn", spelling)
	}
}
