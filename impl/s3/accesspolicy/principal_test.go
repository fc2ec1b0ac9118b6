package accesspolicy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Format version 13 binds plain IDs, and none for the principals of a Deny.
func TestBindingsOfFormatVersion13(t *testing.T) {
	at := func(path string) Principal {
		return Principal{ID: "AIDA1", Accounts: []string{"a"}, Names: []string{"arn:aws:iam::a:user" + path + "ann", "arn:aws:iam::a:user/ann"}}
	}
	for _, c := range []struct {
		fields        string
		bound         []string
		before, after Decision // a change of the path
	}{
		{`"Effect":"Deny","Principal"`, nil, Deny, Deny},
		{`"Effect":"Deny","NotPrincipal"`, []string{"AIDA1"}, NoDecision, Deny},
		{`"Effect":"Allow","Principal"`, []string{"AIDA1"}, Allow, NoDecision},
	} {
		p := parse(t, statementOf(c.fields+`:{"AWS":"arn:aws:iam::a:user/old/Ann"},`+reading))
		p.Bind(c.bound)
		for path, want := range map[string]Decision{"/old/": c.before, "/new/": c.after} {
			got, err := p.Decide(&Request{Action: "GetObject", Bucket: "b", Key: "o", Principal: at(path), Value: noValues})
			require.NoError(t, err)
			require.Equal(t, want, got, "%s at %s", c.fields, path)
		}
	}
}
