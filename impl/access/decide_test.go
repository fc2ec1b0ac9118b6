package access

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/s3/accesspolicy"
	"apus/impl/swift/effect"
)

// state is the Facts of a test.
type state struct {
	bucket              Bucket
	admitted, owner     bool // by the ACLs
	locked, unavailable bool
	ignoresAllows       bool
	tagErr              error // instead of the value of any condition key
}

func (s state) Bucket(effect.Target) (Bucket, error) {
	if s.unavailable {
		return Bucket{}, errUnavailable
	}
	return s.bucket, nil
}

func (s state) Conditions(effect.Effect, string) func(string) ([]string, error) {
	return func(string) ([]string, error) { return nil, s.tagErr }
}

func (s state) ACL(string) (bool, error) {
	if !s.admitted && !s.owner {
		return false, errRefused
	}
	return s.owner, nil
}

func (s state) Locked(effect.Target) (bool, error) { return s.locked, nil }
func (s state) ObeysAllows() bool                  { return !s.ignoresAllows }
func (s state) Steps() *atomic.Int64               { return nil }

// document returns a policy with statements such as "Deny GetObject", which a condition may follow.
func document(principal string, statements []string) []byte {
	var list []string
	for _, s := range statements {
		f := append(strings.Fields(s), "")
		list = append(list, fmt.Sprintf(`{%s"Effect":%q,"Action":"s3:%s","Resource":["arn:aws:s3:::b","arn:aws:s3:::b/*"]%s}`, principal, f[0], f[1], f[2]))
	}
	return []byte(`{"Version":"2012-10-17","Statement":[` + strings.Join(list, ",") + `]}`)
}

func TestDecide(t *testing.T) {
	bucket := func(statements ...string) Bucket {
		p, err := accesspolicy.Parse(document(`"Principal":"*",`, statements), "b")
		require.NoError(t, err)
		return Bucket{Policy: p}
	}
	iam := func(statements ...string) *Identity {
		who := &Identity{Class: IAM, Account: "a", Principal: accesspolicy.Principal{ID: "id", Key: "id", Names: []string{"u"}}, Rights: &accesspolicy.Rights{}}
		if statements != nil {
			p, err := accesspolicy.ParseIdentity(document("", statements), "its policy")
			require.NoError(t, err)
			who.Rights.Policies = []*accesspolicy.Policy{p}
		}
		return who
	}
	root, foreign, limited, user := iam("Allow *"), iam("Allow *"), ConfiguredUser("a:u", "a", nil, ""), ConfiguredUser("a:u", "a", nil, "")
	root.Root, foreign.Account, limited.Buckets = true, "other", []string{"c"}
	restricted := bucket("Allow *")
	restricted.RestrictsPublic = true

	key := effect.Target{Account: "a", Bucket: "b", Key: "k"}
	part := effect.Target{Account: "a", Bucket: "b", Key: "k", Version: effect.AnyVersion, Part: true}
	one := func(kind effect.Kind, on effect.Target) []effect.Effect { return []effect.Effect{{Kind: kind, On: on}} }
	read, post, unknown := one(effect.Read, key), one(effect.Alter, key), one(effect.Unknown, effect.Target{Account: "a", Bucket: "b"})
	expiring := append(one(effect.Add, key), effect.Effect{Kind: effect.Hide, On: key, Need: effect.Incidental})
	removePolicy := []effect.Effect{effect.ForAction("DeleteBucketPolicy", unknown[0].On, effect.Required)}
	segment := one(effect.Read, effect.Target{Account: "a", Bucket: "b+segments", Key: "s"})
	const ifTagged = ` ,"Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"b"}}`

	for name, c := range map[string]struct {
		who     *Identity
		effects []effect.Effect
		state   state
		want    Outcome
	}{
		"nothing allows":                          {iam(), read, state{}, NotAllowed},
		"an identity policy allows":               {iam("Allow GetObject"), read, state{}, ByPolicy},
		"the bucket policy allows":                {iam(), read, state{bucket: bucket("Allow GetObject")}, ByPolicy},
		"an ACL allows":                           {user, read, state{admitted: true}, ByACL},
		"a Deny binds an owner":                   {user, read, state{bucket: bucket("Deny GetObject"), owner: true}, Denied},
		"a Deny binds root":                       {root, read, state{bucket: bucket("Deny *"), owner: true}, Denied},
		"root removes the policy":                 {root, removePolicy, state{bucket: bucket("Deny *"), owner: true}, ByACL},
		"a configured owner removes the policy":   {user, removePolicy, state{bucket: bucket("Deny *"), owner: true}, ByACL},
		"an administrator does not":               {iam("Allow *"), removePolicy, state{bucket: bucket("Deny *"), owner: true}, Denied},
		"a version has its own action":            {iam("Allow GetObject"), one(effect.Read, key.AtVersion("1")), state{}, NotAllowed},
		"a POST is a write":                       {iam("Allow PutObject"), post, state{}, ByPolicy},
		"a POST destroys a version":               {iam("Allow PutObject"), post, state{bucket: Bucket{Versioned: true}}, NotAllowed},
		"a part is its object":                    {iam("Allow DeleteObject"), one(effect.Destroy, part), state{}, ByPolicy},
		"a part may be current":                   {iam("Allow *", "Deny GetObject"), one(effect.Read, part), state{}, Denied},
		"a part may be archived":                  {iam("Allow DeleteObject"), one(effect.Destroy, part), state{bucket: Bucket{Archived: true}}, NotAllowed},
		"IAM users need incidental rights":        {iam("Allow PutObject"), expiring, state{}, NotAllowed},
		"other users do not":                      {user, expiring, state{bucket: bucket("Allow PutObject")}, ByPolicy},
		"but can be denied them":                  {user, expiring, state{bucket: bucket("Deny DeleteObject"), admitted: true}, Denied},
		"no policy allows the unknown":            {user, unknown, state{bucket: bucket("Allow *")}, NeedsOwner},
		"nor does a public ACL":                   {iam("Allow *"), unknown, state{admitted: true}, NeedsOwner},
		"an owner may do the unknown":             {iam("Allow *"), unknown, state{owner: true}, ByACL},
		"unless it may not change the policy":     {root, unknown, state{bucket: bucket("Deny PutBucketPolicy"), owner: true}, Denied},
		"an Allow needs an identity":              {&Identity{}, read, state{bucket: bucket("Allow *")}, NotAllowed},
		"without one, any Deny closes":            {&Identity{}, read, state{bucket: bucket("Deny PutObject"), admitted: true}, Closed},
		"except to an owner":                      {&Identity{}, read, state{bucket: bucket("Deny PutObject"), owner: true}, ByACL},
		"whom a Deny for everyone binds":          {&Identity{}, read, state{bucket: bucket("Deny *"), owner: true}, Denied},
		"no policy binds container sync":          {SyncPeer(), post, state{bucket: bucket("Deny *")}, ByACL},
		"an ignored Allow gives nothing":          {user, read, state{bucket: bucket("Allow *"), ignoresAllows: true}, NotAllowed},
		"but still gives IAM users rights":        {iam(), read, state{bucket: bucket("Allow *"), ignoresAllows: true}, ByPolicy},
		"a Deny is never ignored":                 {user, read, state{bucket: bucket("Deny GetObject"), owner: true, ignoresAllows: true}, Denied},
		"it binds an owner exactly":               {user, read, state{bucket: bucket("Deny PutObject"), owner: true, ignoresAllows: true}, ByACL},
		"and closes the bucket to others":         {user, read, state{bucket: bucket("Deny PutObject"), admitted: true, ignoresAllows: true}, Closed},
		"also where it is incidental":             {user, expiring[1:], state{bucket: bucket("Deny DeleteObject"), admitted: true, ignoresAllows: true}, Denied},
		"a segment has no name in a policy":       {user, segment, state{bucket: bucket("Deny GetObject"), admitted: true}, Closed},
		"a public policy":                         {Anyone(), read, state{bucket: bucket("Allow *")}, ByPolicy},
		"a restricted public policy":              {Anyone(), read, state{bucket: restricted}, NotAllowed},
		"still allows the account's users":        {user, read, state{bucket: restricted}, ByPolicy},
		"IAM users stay in their account":         {foreign, read, state{bucket: bucket("Allow *")}, NotAllowed},
		"limited users stay in their buckets":     {limited, read, state{bucket: bucket("Allow *")}, OffLimits},
		"an absent value is no Deny":              {iam("Allow *", "Deny *"+ifTagged), read, state{}, ByPolicy},
		"an unknown value makes a Deny apply":     {iam("Allow *", "Deny *"+ifTagged), read, state{tagErr: accesspolicy.ErrUnknown}, Denied},
		"an unavailable value decides nothing":    {iam("Allow *", "Deny *"+ifTagged), read, state{tagErr: errors.New("down")}, Undecided},
		"nor does an unavailable policy":          {iam("Allow *"), read, state{unavailable: true}, Undecided},
		"a lock stops changes":                    {root, post, state{locked: true, owner: true}, Locked},
		"but no reads":                            {root, read, state{locked: true, owner: true}, ByPolicy},
		"strangers do not learn that it is there": {iam(), post, state{locked: true}, NotAllowed},
	} {
		v := Decide(c.who, c.effects, c.state)
		assert.Equal(t, c.want, v.Outcome, "%s: %s", name, v.Explain())
		assert.Equal(t, v.Allowed(), v.Explain() == "", "%s: every refusal has an explanation", name)
	}
}
