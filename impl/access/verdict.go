package access

import (
	"cmp"
	"fmt"
	"strings"

	"apus/impl/swift/effect"
)

// Outcome is the result of a decision. The later it is in this list, the fewer objections it has.
type Outcome uint8

// The outcomes. Only the last two allow a request.
const (
	Undecided  Outcome = iota // a fact is unavailable, or a policy takes too long to evaluate
	Denied                    // a policy denies an action
	Closed                    // a policy has a Deny that cannot be evaluated for the request
	OffLimits                 // the sender is limited to other buckets
	Locked                    // the bucket has Object Lock, and the request is not an S3 operation
	NeedsOwner                // no policy can allow an effect, and the sender does not own the account
	NotAllowed                // neither a policy nor an ACL allows an action
	ByACL
	ByPolicy
)

// Verdict is a decision with its reason.
type Verdict struct {
	Outcome Outcome
	// Action and On are what has been refused. Action is empty if the refusal concerns any.
	Action string
	On     effect.Target
	// Cause names the statement that has denied the action.
	Cause string
	// Err is what [Facts] has returned instead of a fact, or as the refusal of the ACLs.
	Err error

	who *Identity
}

// Allowed reports whether the request may proceed.
func (v Verdict) Allowed() bool { return v.Outcome >= ByACL }

// Explain returns the reason for a refusal in a sentence. It reveals the bucket's policy, so strangers must not see it.
func (v Verdict) Explain() string {
	switch v.Outcome {
	case Undecided:
		return fmt.Sprintf("Access cannot be decided: %v", v.Err)
	case Closed:
		return "The policy of this bucket has a Deny statement, so it is accessible only through the S3 API or to the account owner."
	case OffLimits:
		return v.who.Name + " is limited to other buckets."
	case Locked:
		return "This request affects a bucket with object lock, which can only be changed through the S3 API."
	case NeedsOwner:
		return "Only an owner of the account can make this request."
	case Denied:
		return v.refusedBecause(v.Cause)
	case NotAllowed:
		if v.Action == "" {
			return "No bucket policy or ACL gives this client access."
		} else if v.who.Class == IAM {
			return v.refusedBecause("no policy allows it")
		}
		return v.refusedBecause("no bucket policy or ACL allows it")
	}
	return ""
}

func (v Verdict) refusedBecause(cause string) string {
	resource := strings.TrimSuffix("arn:aws:s3:::"+cmp.Or(v.On.Bucket, "*")+"/"+v.On.Key, "/")
	return Refusal(v.who.Name, "s3:"+v.Action, resource, cause)
}

// Refusal returns the sentence, in Amazon's form, that says why someone may not perform an action.
func Refusal(who, action, resource, cause string) string {
	return fmt.Sprintf("%s is not authorized to perform %s on %s: %s.", who, action, resource, cause)
}
