package accesspolicy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func decideAs(t *testing.T, statements string, r Request) Decision {
	t.Helper()
	p, err := ParseIdentity([]byte(`{"Version":"2012-10-17","Statement":[`+statements+`]}`), "p")
	require.NoError(t, err, statements)
	if r.Value == nil {
		r.Value = noValues
	}
	d, err := (&Rights{Policies: []*Policy{p}}).Decide(&r)
	require.NoError(t, err, statements)
	return d
}

// These statements are like those in the manuals of Amazon and MinIO.
func TestActionsOfOtherProducts(t *testing.T) {
	const allow, deny, all = `{"Effect":"Allow",`, `{"Effect":"Deny",`, `,"Resource":"*"}`
	for statements, want := range map[string]Decision{
		allow + `"Action":["s3:ListAccessPoints","s3:Describe*","s3:GetBucketQuota","s3:GetObjects"]` + all: NoDecision,
		allow + `"Action":["s3:Get*","s3:List*","s3:Describe*","s3-object-lambda:Get*"]` + all:              Allow,
		allow + `"Action":"s3:*"` + all + `,` + deny + `"Action":"s3:CreateJob"` + all:                      Allow,
		allow + `"Action":"s3:*"` + all + `,` + deny + `"NotAction":"s3:CreateJob"` + all:                   Deny,
		allow + `"NotAction":["s3:CreateJob","s3:GetObject"]` + all:                                         NoDecision,
		allow + `"Action":["admin:*"]}`: NoDecision,
		allow + `"Action":["admin:*"]},` + allow + `"Action":["kms:*"]},` + allow + `"Action":"s3:*"` + all:   Allow,
		deny + `"Action":["admin:CreateUser"]},` + allow + `"Action":"s3:*"` + all:                            Allow,
		allow + `"Action":"s3:*","Resource":"*","Condition":{"ArnLikeIfExists":{"aws:SourceArn":"*"}}}`:       Allow,
		allow + `"Action":"s3:*","Resource":"*","Condition":{"ArnEquals":{"iam:PolicyARN":"${aws:userid}"}}}`: NoDecision,
		allow + `"Action":"s3:*","Resource":"arn:aws:s3:::b/${jwt:preferred_username}/*"}`:                    NoDecision,
	} {
		require.Equal(t, want, decideAs(t, statements, Request{Action: "GetObject", Bucket: "b", Key: "o"}), statements)
	}
}

func TestRefusedIdentityPolicies(t *testing.T) {
	for _, fields := range []string{
		`"Action":"s3:*"`, `"Action":"*"`, `"Action":["admin:*","s3:GetObject"]`, `"NotAction":"admin:*"`, `"Action":"iam:*"`,
		`"Action":"GetObject","Resource":"*"`, `"Action":"s3:","Resource":"*"`, `"NotAction":"s3:Delete Object","Resource":"*"`,
	} {
		_, err := ParseIdentity([]byte(statementOf(`"Effect":"Allow",`+fields)), "p")
		require.Error(t, err, fields)
	}
}

func TestMinIOsActionsInBucketPolicy(t *testing.T) {
	require.Equal(t, fails, outcomes(t, `"Action":["s3:ListenBucketNotification","s3:ForceDeleteBucket","s3:GetBucketQuota"],"Resource":"*"`, noValues))
}

func TestVariableInARN(t *testing.T) {
	value := func(key string) ([]string, error) {
		return map[string][]string{"aws:principalaccount": {"a"}, "aws:principalarn": {"arn:aws:iam::a:user/joe"}}[key], nil
	}
	for arn, want := range map[string][2]bool{
		"arn:aws:iam::${aws:PrincipalAccount}:user/*":   holds,
		"arn:aws:iam::${aws:PrincipalAccount}:user/ann": fails,
		"arn:aws:iam::${aws:ResourceAccount}:user/*":    uncertain,
		"${aws:PrincipalArn}":                           holds,
		"*":                                             holds,
	} {
		require.Equal(t, want, outcomes(t, reading+`,"Condition":{"ArnLike":{"aws:PrincipalArn":"`+arn+`"}}`, value), arn)
	}
}

func TestClaimsOfSession(t *testing.T) {
	ann := Principal{Web: WebIdentity{Provider: "login.example.com/Acme", Subject: "ann", Audience: "app"}}
	for _, c := range []struct {
		variable string
		who      Principal
		key      string
		want     Decision
	}{
		{"login.example.com/Acme:sub", ann, "ann", Allow},
		{"login.example.com/acme/:SUB", ann, "ann", Allow},
		{"login.example.com/Acme:aud", ann, "app", Allow},
		{"login.example.com/Acme:sub", ann, "bob", NoDecision},
		{"login.example.com:sub", ann, "ann", NoDecision},
		{"login.example.com/Acme:email, 'ann'", ann, "ann", NoDecision},
		{"login.example.com/Acme:sub, 'ann'", Principal{Web: WebIdentity{Provider: ann.Web.Provider}}, "ann", NoDecision},
		{"login.example.com/Acme:sub", joe, "ann", NoDecision},
	} {
		statement := `{"Effect":"Allow","Action":"*","Resource":"arn:aws:s3:::b/${` + c.variable + `}"}`
		require.Equal(t, c.want, decideAs(t, statement, Request{Action: "GetObject", Bucket: "b", Key: c.key, Principal: c.who}), "%+v", c)
	}
}

func TestPublicWithKeysOfOtherServices(t *testing.T) {
	for condition, want := range map[string]bool{
		`"StringEquals":{"aws:PrincipalOrgID":"o-1"}`:         false,
		`"StringEquals":{"aws:SourceVpce":"vpce-1"}`:          false,
		`"ArnEquals":{"aws:SourceArn":"arn:aws:s3:::c"}`:      false,
		`"StringLike":{"aws:SourceVpc":"vpc-*"}`:              true,
		`"StringNotEquals":{"aws:SourceAccount":"1"}`:         true,
		`"StringEqualsIfExists":{"aws:SourceAccount":"1"}`:    true,
		`"ForAllValues:StringEquals":{"aws:SourceOwner":"1"}`: true,
		`"Null":{"aws:SourceArn":"true"}`:                     true,
		`"Bool":{"aws:ViaAWSService":"false"}`:                true,
		`"NumericGreaterThan":{"s3:TlsVersion":"1.1"}`:        true,
	} {
		require.Equal(t, want, parse(t, statementOf(allowAll+reading+`,"Condition":{`+condition+`}`)).Public(), condition)
	}
}
