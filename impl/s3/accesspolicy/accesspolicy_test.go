package accesspolicy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/s3/s3err"
)

// statementOf returns a document with one statement.
func statementOf(fields string) string {
	return `{"Version":"2012-10-17","Statement":{` + fields + `}}`
}

const (
	allowAll = `"Effect":"Allow","Principal":"*",`
	reading  = `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/*"`
)

func parse(t *testing.T, text string) *Policy {
	t.Helper()
	p, err := Parse([]byte(text), "b")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

func TestRefused(t *testing.T) {
	for _, c := range []struct {
		name, text string
		code       s3err.Code
	}{
		{"no JSON", `<Policy/>`, s3err.MalformedPolicy},
		{"nothing", ``, s3err.MalformedPolicy},
		{"trailing data", statementOf(allowAll+reading) + `{}`, s3err.MalformedPolicy},
		{"no object", `[]`, s3err.MalformedPolicy},
		{"no UTF-8", statementOf(allowAll + reading + `,"Sid":"` + "\xff" + `"`), s3err.MalformedPolicy},
		{"no statement", `{"Version":"2012-10-17"}`, s3err.MalformedPolicy},
		{"no statements", `{"Statement":[]}`, s3err.MalformedPolicy},
		{"other version", `{"Version":"2020-01-01","Statement":{` + allowAll + reading + `}}`, s3err.MalformedPolicy},
		{"unknown field", `{"Statements":[]}`, s3err.MalformedPolicy},
		{"unknown element", statementOf(allowAll + reading + `,"When":"now"`), s3err.MalformedPolicy},
		{"doubled element", statementOf(allowAll + reading + `,"Effect":"Deny"`), s3err.MalformedPolicy},
		{"doubled condition", statementOf(allowAll + reading + `,"Condition":{"Bool":{"aws:SecureTransport":"true"},"Bool":{"aws:SecureTransport":"false"}}`), s3err.MalformedPolicy},
		{"both actions", statementOf(allowAll + reading + `,"NotAction":"s3:PutObject"`), s3err.MalformedPolicy},
		{"other effect", statementOf(`"Effect":"allow","Principal":"*",` + reading), s3err.MalformedPolicy},
		{"no principal", statementOf(`"Effect":"Allow",` + reading), s3err.MalformedPolicy},
		{"no effect", statementOf(`"Principal":"*",` + reading), s3err.MalformedPolicy},
		{"no action", statementOf(allowAll + `"Resource":"arn:aws:s3:::b"`), s3err.MalformedPolicy},
		{"no resource", statementOf(allowAll + `"Action":"s3:GetObject"`), s3err.MalformedPolicy},
		{"a plain name", statementOf(`"Effect":"Allow","Principal":"joe",` + reading), s3err.MalformedPolicy},
		{"part of a principal", statementOf(`"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::a:user/*"},` + reading), s3err.MalformedPolicy},
		{"a group", statementOf(`"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::a:group/r"},` + reading), s3err.NotImplemented},
		{"a service", statementOf(`"Effect":"Allow","Principal":{"Service":"x.amazonaws.com"},` + reading), s3err.NotImplemented},
		{"all but one allowed", statementOf(`"Effect":"Allow","NotPrincipal":{"AWS":"a"},` + reading), s3err.MalformedPolicy},
		{"unknown action", statementOf(allowAll + `"Action":"s3:Sing","Resource":"arn:aws:s3:::b"`), s3err.MalformedPolicy},
		{"other service", statementOf(allowAll + `"Action":"ec2:*","Resource":"arn:aws:s3:::b"`), s3err.MalformedPolicy},
		{"other bucket", statementOf(allowAll + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::c/*"`), s3err.MalformedPolicy},
		{"no ARN", statementOf(allowAll + `"Action":"s3:GetObject","Resource":"b/*"`), s3err.MalformedPolicy},
		{"invalid variable", statementOf(allowAll + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${username}"`), s3err.MalformedPolicy},
		{"too long", statementOf(allowAll + reading + `,"Sid":"` + strings.Repeat("x", MaxSize) + `"`), s3err.MalformedPolicy},
		{"too deep", strings.Repeat(`{"Statement":[`, 5000), s3err.MalformedPolicy},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Parse([]byte(c.text), "b")
			var f *s3err.Error
			if !errors.As(err, &f) || f.Code != c.code {
				t.Errorf("%v, want %s", err, c.code)
			}
		})
	}
}

func TestRefusedConditions(t *testing.T) {
	for text, code := range map[string]s3err.Code{
		`"StringIs":{"aws:username":"x"}`:             s3err.MalformedPolicy,
		`"BinaryEquals":{"aws:username":"eA=="}`:      s3err.NotImplemented,
		`"NullIfExists":{"aws:username":"true"}`:      s3err.MalformedPolicy,
		`"StringEquals":{"username":"x"}`:             s3err.MalformedPolicy,
		`"StringEquals":{"aws:":"x"}`:                 s3err.MalformedPolicy,
		`"StringEquals":{"s3:ExistingObjectTag/":""}`: s3err.MalformedPolicy,
		`"StringEquals":{}`:                           s3err.MalformedPolicy,
		`"StringEquals":{"aws:username":[]}`:          s3err.MalformedPolicy,
		`"StringEquals":{"aws:username":null}`:        s3err.MalformedPolicy,
		`"NumericEquals":{"s3:max-keys":"many"}`:      s3err.MalformedPolicy,
		`"NumericEquals":{"s3:max-keys":"NaN"}`:       s3err.MalformedPolicy,
		`"DateLessThan":{"aws:CurrentTime":"soon"}`:   s3err.MalformedPolicy,
		`"Bool":{"aws:SecureTransport":"yes"}`:        s3err.MalformedPolicy,
		`"IpAddress":{"aws:SourceIp":"10.0.0.0/40"}`:  s3err.MalformedPolicy,
		`"ArnLike":{"aws:PrincipalArn":"joe"}`:        s3err.MalformedPolicy,
	} {
		_, err := Parse([]byte(statementOf(allowAll+reading+`,"Condition":{`+text+`}`)), "b")
		var f *s3err.Error
		if !errors.As(err, &f) || f.Code != code {
			t.Errorf("%s: %v, want %s", text, err, code)
		}
	}
}

var (
	joe       = Principal{Key: "a:joe", Accounts: []string{"a", "AUTH_a"}, User: "joe"}
	anonymous = Principal{}
)

func noValues(string) ([]string, error) { return nil, nil }

func TestDecide(t *testing.T) {
	const allow, deny = `{"Effect":"Allow","Principal":"*",`, `{"Effect":"Deny","Principal":"*",`
	for _, c := range []struct {
		name, statements string
		who              Principal
		action, key      string
		want             Decision
	}{
		{"an object", allow + reading + `}`, anonymous, "GetObject", "o", Allow},
		{"not the bucket", allow + reading + `}`, anonymous, "GetObject", "", NoDecision},
		{"another action", allow + reading + `}`, anonymous, "PutObject", "o", NoDecision},
		{"all of a kind", allow + `"Action":"s3:get*","Resource":"arn:aws:s3:::b/*"}`, anonymous, "GetObjectAcl", "o", Allow},
		{"everything", allow + `"Action":"*","Resource":"*"}`, anonymous, "PutObject", "o", Allow},
		{"all actions but one", allow + `"NotAction":"s3:GetObject","Resource":"arn:aws:s3:::b/*"}`, anonymous, "GetObject", "o", NoDecision},
		{"an action but that", allow + `"NotAction":"s3:GetObject","Resource":"arn:aws:s3:::b/*"}`, anonymous, "PutObject", "o", Allow},
		{"all keys but some", allow + `"Action":"s3:GetObject","NotResource":"arn:aws:s3:::b/private/*"}`, anonymous, "GetObject", "private/o", NoDecision},
		{"a key but those", allow + `"Action":"s3:GetObject","NotResource":"arn:aws:s3:::b/private/*"}`, anonymous, "GetObject", "o", Allow},
		{"one character", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/?"}`, anonymous, "GetObject", "é", Allow},
		{"denied first", deny + reading + `},` + allow + reading + `}`, anonymous, "GetObject", "o", Deny},
		{"denied last", allow + reading + `},` + deny + reading + `}`, anonymous, "GetObject", "o", Deny},
		{"denied elsewhere", allow + reading + `},` + deny + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/private/*"}`, anonymous, "GetObject", "o", Allow},
		{"own home", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${aws:username}/*"}`, joe, "GetObject", "joe/o", Allow},
		{"another's home", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${aws:username}/*"}`, joe, "GetObject", "ann/o", NoDecision},
		{"anonymous home", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${aws:username}/*"}`, anonymous, "GetObject", "/o", NoDecision},
		{"default value", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${aws:username, 'all'}/*"}`, anonymous, "GetObject", "all/o", Allow},
		{"a star", allow + `"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${*}"}`, anonymous, "GetObject", "o", NoDecision},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := parse(t, `{"Version":"2012-10-17","Statement":[`+c.statements+`]}`)
			got, err := p.Decide(&Request{Action: c.action, Bucket: "b", Key: c.key, Principal: c.who, Value: func(key string) ([]string, error) {
				if key == "aws:username" && c.who.User != "" {
					return []string{c.who.User}, nil
				}
				return nil, nil
			}})
			if got != c.want || err != nil {
				t.Errorf("%v %v, want %v", got, err, c.want)
			}
		})
	}
}

// Version 2008-10-17 has no variables.
func TestNoVariables(t *testing.T) {
	p := parse(t, `{"Statement":{`+allowAll+`"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/${aws:username}"}}`)
	got, _ := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "${aws:username}", Principal: joe, Value: noValues})
	if got != Allow {
		t.Error(got)
	}
}

func TestPrincipals(t *testing.T) {
	for text, want := range map[string][2]bool{ // joe, anonymous
		`"*"`:                       {true, true},
		`{"AWS":"*"}`:               {true, true},
		`{"AWS":"a:joe"}`:           {true, false},
		`{"CanonicalUser":"a:joe"}`: {true, false},
		`{"AWS":["a:ann","arn:aws:iam::a:user/joe"]}`: {true, false},
		`{"AWS":"arn:aws:iam::AUTH_a:user/joe"}`:      {true, false},
		`{"AWS":"arn:aws:iam::a:user/ann"}`:           {false, false},
		`{"AWS":"arn:aws:iam::a:root"}`:               {true, false},
		`{"AWS":"arn:aws:iam::c:root"}`:               {false, false},
		`{"AWS":"AUTH_a"}`:                            {true, false},
		`{"AWS":"a"}`:                                 {true, false},
		`{"AWS":"joe"}`:                               {false, false},
	} {
		p := parse(t, statementOf(`"Effect":"Deny","Principal":`+text+`,`+reading))
		not := parse(t, statementOf(`"Effect":"Deny","NotPrincipal":`+text+`,`+reading))
		for i, who := range []Principal{joe, anonymous} {
			r := &Request{Action: "GetObject", Bucket: "b", Key: "o", Principal: who, Value: noValues}
			got, _ := p.Decide(r)
			inverse, _ := not.Decide(r)
			if (got == Deny) != want[i] || (inverse == Deny) == want[i] {
				t.Errorf("%s: %+v matches Principal: %v, NotPrincipal: %v", text, who, got == Deny, inverse == Deny)
			}
		}
	}
}

func TestConditions(t *testing.T) {
	have := map[string][]string{
		"aws:username": {"Joe"}, "s3:max-keys": {"10"}, "aws:currenttime": {"2020-01-02T03:04:05Z"}, "aws:securetransport": {"true"},
		"aws:sourceip": {"10.1.2.3"}, "aws:principalarn": {"arn:aws:iam::a:user/joe"}, "s3:requestobjecttagkeys": {"x", "y"}, "s3:prefix": {""},
		"s3:existingobjecttag/Size": {"big"},
	}
	for text, want := range map[string]bool{
		`"StringEquals":{"aws:username":"Joe"}`:                                 true,
		`"StringEquals":{"aws:username":"J*"}`:                                  false,
		`"StringEquals":{"aws:username":["Ann","Joe"]}`:                         true,
		`"StringNotEquals":{"aws:username":["Ann","Joe"]}`:                      false,
		`"StringEqualsIgnoreCase":{"aws:username":"JOE"}`:                       true,
		`"StringNotEqualsIgnoreCase":{"aws:username":"JOE"}`:                    false,
		`"StringLike":{"aws:username":"J?*"}`:                                   true,
		`"StringNotLike":{"aws:username":"J?*"}`:                                false,
		`"StringEquals":{"s3:prefix":""}`:                                       true,
		`"StringEquals":{"s3:ExistingObjectTag/Size":"big"}`:                    true,
		`"StringEquals":{"s3:ExistingObjectTag/size":"big"}`:                    false,
		`"StringEquals":{"aws:Referer":"x"}`:                                    false,
		`"StringNotEquals":{"aws:Referer":"x"}`:                                 true,
		`"StringEqualsIfExists":{"aws:Referer":"x"}`:                            true,
		`"StringEqualsIfExists":{"aws:username":"x"}`:                           false,
		`"StringEquals":{"aws:username":"Joe","aws:Referer":"x"}`:               false,
		`"NumericEquals":{"s3:max-keys":10}`:                                    true,
		`"NumericNotEquals":{"s3:max-keys":"10.0"}`:                             false,
		`"NumericLessThan":{"s3:max-keys":"10"}`:                                false,
		`"NumericLessThanEquals":{"s3:max-keys":"10"}`:                          true,
		`"NumericGreaterThan":{"s3:max-keys":"9"}`:                              true,
		`"NumericGreaterThanEquals":{"s3:max-keys":"11"}`:                       false,
		`"NumericLessThan":{"aws:username":"10"}`:                               false,
		`"DateLessThan":{"aws:CurrentTime":"2020-01-03"}`:                       true,
		`"DateGreaterThan":{"aws:CurrentTime":"2020-01-03T00:00:00Z"}`:          false,
		`"DateEquals":{"aws:CurrentTime":"1577934245"}`:                         true,
		`"DateNotEquals":{"aws:CurrentTime":"2020-01-02T03:04:05Z"}`:            false,
		`"Bool":{"aws:SecureTransport":true}`:                                   true,
		`"Bool":{"aws:SecureTransport":"false"}`:                                false,
		`"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}`:                             true,
		`"IpAddress":{"aws:SourceIp":"::ffff:10.1.0.0/112"}`:                    true,
		`"IpAddress":{"aws:SourceIp":["192.168.0.1","2001:db8::/32"]}`:          false,
		`"NotIpAddress":{"aws:SourceIp":"10.1.2.3"}`:                            false,
		`"ArnEquals":{"aws:PrincipalArn":"arn:aws:iam::a:user/*"}`:              true,
		`"ArnLike":{"aws:PrincipalArn":"arn:aws:iam::*:user/ann"}`:              false,
		`"ArnNotLike":{"aws:PrincipalArn":"arn:aws:iam::c:user/joe"}`:           true,
		`"Null":{"aws:Referer":"true"}`:                                         true,
		`"Null":{"aws:username":"true"}`:                                        false,
		`"Null":{"aws:username":"false"}`:                                       true,
		`"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":["x","y","z"]}`: true,
		`"ForAllValues:StringEquals":{"s3:RequestObjectTagKeys":"x"}`:           false,
		`"ForAllValues:StringNotEquals":{"s3:RequestObjectTagKeys":"z"}`:        true,
		`"ForAllValues:StringEquals":{"aws:Referer":"x"}`:                       true,
		`"ForAnyValue:StringEquals":{"s3:RequestObjectTagKeys":["x","z"]}`:      true,
		`"ForAnyValue:StringNotEquals":{"s3:RequestObjectTagKeys":"x"}`:         true,
		`"ForAnyValue:StringNotEquals":{"s3:RequestObjectTagKeys":["x","y"]}`:   false,
		`"ForAnyValue:StringNotEquals":{"aws:Referer":"x"}`:                     false,
		`"ForAnyValue:StringLikeIfExists":{"aws:Referer":"x"}`:                  true,
		`"StringLike":{"aws:principalarn":"*:user/${AWS:UserName}"}`:            false,
		`"StringEqualsIgnoreCase":{"aws:username":"${aws:username}"}`:           true,
	} {
		p := parse(t, statementOf(allowAll+reading+`,"Condition":{`+text+`}`))
		got, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Value: func(key string) ([]string, error) { return have[key], nil }})
		if (got == Allow) != want || err != nil {
			t.Errorf("%s: %v %v, want %v", text, got, err, want)
		}
	}
}

// If a condition value cannot be read, Decide fails and denies.
func TestFailedValue(t *testing.T) {
	lost := errors.New("lost")
	for _, effect := range []string{"Allow", "Deny"} {
		p := parse(t, statementOf(`"Effect":"`+effect+`","Principal":"*",`+reading+`,"Condition":{"StringNotEquals":{"s3:ExistingObjectTag/a":"b"}}`))
		got, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Value: func(string) ([]string, error) { return nil, lost }})
		if !errors.Is(err, lost) || got != Deny {
			t.Errorf("%s: %v %v", effect, got, err)
		}
	}
}

func TestPublic(t *testing.T) {
	const allowAll, one = `"Effect":"Allow","Principal":{"AWS":"*"},`, `"Effect":"Allow","Principal":{"AWS":"a"},`
	condition := func(text string) string { return allowAll + reading + `,"Condition":{` + text + `}` }
	for text, want := range map[string]bool{
		allowAll + reading: true,
		one + reading:      false,
		`"Effect":"Deny","Principal":"*",` + reading:                           false,
		condition(`"IpAddress":{"aws:SourceIp":"10.0.0.0/32"}`):                false,
		condition(`"IpAddress":{"aws:SourceIp":["10.0.0.0/8","0.0.0.0/1"]}`):   true,
		condition(`"IpAddress":{"aws:SourceIp":"2001:db8::/31"}`):              true,
		condition(`"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}`):              true,
		condition(`"IpAddressIfExists":{"aws:SourceIp":"10.0.0.0/8"}`):         true,
		condition(`"StringLike":{"aws:Referer":"http://x/*"}`):                 true,
		condition(`"StringEquals":{"aws:username":"joe"}`):                     false,
		condition(`"StringLike":{"aws:username":"j*"}`):                        true,
		condition(`"StringEquals":{"aws:PrincipalAccount":["a","anonymous"]}`): true,
		condition(`"StringEqualsIgnoreCase":{"aws:userid":"Anonymous"}`):       true,
	} {
		if got := parse(t, statementOf(text)).Public(); got != want {
			t.Errorf("%s: %v", text, got)
		}
	}
}

// A pattern that takes exponential time in a naive matcher.
func TestPathologicalPattern(t *testing.T) {
	p := parse(t, statementOf(allowAll+`"Action":"s3:GetObject","Resource":"arn:aws:s3:::b/`+strings.Repeat("a*?", 5000)+`b"`))
	r := &Request{Action: "GetObject", Bucket: "b", Key: strings.Repeat("a", 1024), Value: noValues}
	begin := time.Now()
	if got, _ := p.Decide(r); got != NoDecision {
		t.Error(got)
	}
	if took := time.Since(begin); took > 5*time.Second {
		t.Errorf("that took %v", took)
	}
}

// naiveGlob is the reference implementation of glob, without regard to running time.
func naiveGlob(pattern, text []rune) bool {
	switch {
	case len(pattern) == 0:
		return len(text) == 0
	case pattern[0] == anyText:
		return naiveGlob(pattern[1:], text) || len(text) > 0 && naiveGlob(pattern, text[1:])
	}
	return len(text) > 0 && (pattern[0] == oneCharacter || pattern[0] == text[0]) && naiveGlob(pattern[1:], text[1:])
}

func FuzzGlob(f *testing.F) {
	f.Add("a*b?c", "aaabxc")
	f.Add("*a*b", "abab")
	f.Add("?é*", "xéé")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if len(pattern) > 12 || len(text) > 12 {
			return
		}
		p := compile(pattern, true, false)
		if got, want := p.match(text, nil), naiveGlob(p.runes, []rune(text)); got != want {
			t.Errorf("%q matches %q: %v", pattern, text, got)
		}
	})
}

func FuzzParse(f *testing.F) {
	f.Add(statementOf(allowAll+reading), "k")
	f.Add(statementOf(`"Effect":"Deny","NotPrincipal":{"AWS":["a","arn:aws:iam::a:user/joe"]},"NotAction":["s3:*"],"NotResource":"arn:aws:s3:::b/${aws:username,'x'}"`), "k")
	f.Add(statementOf(allowAll+reading+`,"Condition":{"ForAnyValue:DateLessThanIfExists":{"aws:CurrentTime":"2020-01-01"},"IpAddress":{"aws:SourceIp":"::/0"}}`), "k")
	f.Fuzz(func(t *testing.T, text, value string) {
		p, err := Parse([]byte(text), "b")
		if err != nil {
			if _, ok := errors.AsType[*s3err.Error](err); !ok {
				t.Errorf("%q: %v", text, err)
			}
			return
		}
		r := &Request{Action: "GetObject", Bucket: "b", Key: value, Principal: joe, Value: func(string) ([]string, error) { return []string{value}, nil }}
		got, err := p.Decide(r)
		if err != nil || got == Deny && !p.Denies() {
			t.Errorf("%q: %v %v", text, got, err)
		}
		conditional := slices.ContainsFunc(p.statements, func(s statement) bool { return s.conditions != nil })
		if r.Principal = anonymous; !p.Public() && !conditional {
			if got, _ := p.Decide(r); got == Allow {
				t.Errorf("%q is not public but allows an anonymous request", text)
			}
		}
	})
}

func Example() {
	p, _ := Parse([]byte(statementOf(allowAll+reading)), "b")
	decision, _ := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Value: noValues})
	fmt.Println(decision == Allow)
	// Output: true
}

// Clients control the values of some variables, but must not control how long matching takes.
func TestLongVariables(t *testing.T) {
	text := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::b/` +
		strings.Repeat("${aws:UserAgent}", 100) + `"}}`
	p, err := Parse([]byte(text), "b")
	if err != nil {
		t.Fatal(err)
	}
	for length, refused := range map[int]bool{100: false, 1000: true} {
		d, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "k", Value: func(string) ([]string, error) {
			return []string{strings.Repeat("x", length)}, nil
		}})
		if (err != nil) != refused || (d == Deny) != refused {
			t.Errorf("%d bytes: %v, %v", length, d, err)
		}
	}
}
