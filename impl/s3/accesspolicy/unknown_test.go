package accesspolicy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// outcomes returns whether the fields make an Allow apply to a GetObject of b/o, and whether they make a Deny apply.
func outcomes(t *testing.T, fields string, value func(string) ([]string, error)) (applies [2]bool) {
	t.Helper()
	for i, effect := range [...]string{"Allow", "Deny"} {
		p := parse(t, statementOf(`"Effect":"`+effect+`","Principal":"*",`+fields))
		d, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Principal: joe, Value: value})
		require.NoError(t, err, fields)
		applies[i] = d != NoDecision
	}
	return applies
}

var (
	holds     = [2]bool{true, true}
	fails     = [2]bool{false, false}
	uncertain = [2]bool{false, true}
)

func unknownReferer(key string) ([]string, error) {
	if key == "aws:referer" {
		return nil, fmt.Errorf("wrapped: %w", ErrUnknown)
	}
	return map[string][]string{"aws:username": {"joe"}}[key], nil
}

func TestUnknownConditionValue(t *testing.T) {
	for _, key := range []string{"aws:Referer", "aws:PrincipalOrgID", "aws:ResourceTag/team", "s3:ResourceAccount", "jwt:groups", "login.example.com/a:sub"} {
		for _, operator := range []string{
			"StringEquals", "StringNotEquals", "StringLikeIfExists", "StringNotLikeIfExists", "Bool", "BoolIfExists", "Null",
			"ForAllValues:StringEquals", "ForAllValues:StringNotEquals", "ForAnyValue:StringEquals", "ForAnyValue:StringNotEquals",
		} {
			for _, value := range []string{"true", "false"} {
				fields := fmt.Sprintf(`%s,"Condition":{%q:{%q:%q}}`, reading, operator, key, value)
				require.Equal(t, uncertain, outcomes(t, fields, unknownReferer), fields)
			}
		}
	}
}

func TestUnknownBesideKnown(t *testing.T) {
	const get, when = `"Action":"s3:GetObject",`, reading + `,"Condition":`
	for fields, want := range map[string][2]bool{
		get + `"Resource":"arn:aws:s3:::b/${aws:Referer}"`:                                 uncertain,
		get + `"Resource":"arn:aws:s3:::b/${aws:Referer, 'o'}"`:                            uncertain,
		get + `"Resource":"arn:aws:s3:::b/${aws:ResourceTag/x}"`:                           uncertain,
		get + `"NotResource":"arn:aws:s3:::b/${aws:Referer}"`:                              uncertain,
		get + `"Resource":["arn:aws:s3:::b/${aws:Referer}","arn:aws:s3:::b/o"]`:            holds,
		get + `"NotResource":["arn:aws:s3:::b/${aws:Referer}","arn:aws:s3:::b/o"]`:         fails,
		when + `{"StringEquals":{"aws:username":"${aws:Referer}"}}`:                        uncertain,
		when + `{"StringNotEquals":{"aws:username":"${aws:Referer}"}}`:                     uncertain,
		when + `{"ForAllValues:StringNotLike":{"aws:username":"${aws:Referer}"}}`:          uncertain,
		when + `{"StringEquals":{"aws:username":["${aws:Referer}","joe"]}}`:                holds,
		when + `{"StringNotEquals":{"aws:username":["${aws:Referer}","joe"]}}`:             fails,
		when + `{"StringEquals":{"aws:Referer":"x","aws:username":"ann"}}`:                 fails,
		when + `{"Bool":{"aws:ViaAWSService":"false"}}`:                                    holds,
		when + `{"Bool":{"aws:ViaAWSService":"true"}}`:                                     fails,
		when + `{"Bool":{"aws:PrincipalIsAWSService":"false"}}`:                            holds,
		when + `{"StringLike":{"kms:ViaService":"s3.*"}}`:                                  fails,
		when + `{"Null":{"kms:ViaService":"true","aws:CalledVia":"true"}}`:                 holds,
		`"Action":"s3:PutObject","Resource":"*","Condition":{"Null":{"aws:Referer":true}}`: fails,
	} {
		require.Equal(t, want, outcomes(t, fields, unknownReferer), fields)
	}
}

func TestUnknownVariableWithPrefix(t *testing.T) {
	for _, element := range []string{"Resource", "NotResource"} {
		for effect, want := range map[string]Decision{"Allow": NoDecision, "Deny": Deny} {
			p := parse(t, statementOf(`"Effect":"`+effect+`","Principal":"*","Action":"*","`+element+`":"arn:aws:s3:::b/${aws:Referer}*"`))
			got, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Prefix: true, Value: unknownReferer})
			require.NoError(t, err)
			require.Equal(t, want, got, "%s with %s", effect, element)
		}
	}
}

func TestReasonNamesUnknownKey(t *testing.T) {
	p := parse(t, statementOf(`"Effect":"Deny","Principal":"*",`+reading+`,"Condition":{"StringNotEquals":{"aws:SourceVpc":"x"}}`))
	r := &Request{Action: "GetObject", Bucket: "b", Key: "o", Value: noValues}
	_, err := p.Decide(r)
	require.NoError(t, err)
	require.Equal(t, "statement 1 of the bucket policy denies it, since the value of aws:sourcevpc is unknown", r.Reason)
}
