package s3api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/policy"
)

func newWorldWithPolicies(t *testing.T, options string) *world {
	w := newWorld(t, options)
	policies, err := policy.NewSet([]policy.Policy{
		{Name: "gold", Default: true}, {Index: 1, Name: "archive", Aliases: []string{"cold"}},
		{Index: 2, Name: "old", Deprecated: true}, {Index: 3, Name: "us-east-1"},
	})
	require.NoError(t, err)
	*w.policies = *policies
	return w
}

func locatedIn(constraint string) string {
	return "<CreateBucketConfiguration><LocationConstraint>" + constraint + "</LocationConstraint></CreateBucketConfiguration>"
}

func TestLocationConstraint(t *testing.T) {
	const anyRegion, choices = "any_region = true", "a storage policy (gold, archive, us-east-1)"
	for name, c := range map[string]struct{ options, constraint, header, policy, refusal string }{
		"the region, although a policy has its name": {constraint: "us-east-1"},
		"that policy":              {constraint: ":us-east-1", policy: "us-east-1"},
		"a policy":                 {constraint: " archive ", policy: "archive"},
		"an alias":                 {constraint: "COLD", policy: "archive"},
		"both":                     {constraint: "us-east-1:archive", policy: "archive"},
		"no region":                {constraint: ":archive", policy: "archive"},
		"no policy":                {constraint: "us-east-1:"},
		"the header alone":         {constraint: "us-east-1", header: "archive", policy: "archive"},
		"the same in the header":   {constraint: "archive", header: "cold", policy: "archive"},
		"another in the header":    {constraint: "archive", header: "gold", refusal: "names another storage policy"},
		"empty":                    {refusal: choices},
		"unknown":                  {constraint: "archiv", refusal: choices},
		"deprecated":               {constraint: "old", refusal: choices},
		"another region":           {constraint: "eu-west-1:archive", refusal: choices},
		"any region":               {options: anyRegion, constraint: "eu-west-1"},
		"any region, and a policy": {options: anyRegion, constraint: "eu-west-1:archive", policy: "archive"},
		"a policy is no region":    {options: anyRegion, constraint: "archive", policy: "archive"},
		"any region, but no typo":  {options: anyRegion, constraint: ":archiv", refusal: choices},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithPolicies(t, c.options)
			got := w.s3("PUT", "/bucket", locatedIn(c.constraint), storagePolicyHeader, c.header)
			if c.refusal != "" {
				assert.Contains(t, got.Body, "<Code>InvalidLocationConstraint</Code>")
				assert.Contains(t, got.Body, c.refusal)
				assert.Nil(t, w.Container("bucket"))
				return
			}
			require.Equal(t, 200, got.Status, got.Body)
			assert.Equal(t, c.policy, w.Container("bucket").Get(storagePolicyHeader))
			assert.NotContains(t, w.ok("GET", "/bucket?location", "").Body, "archive", "SDKs sign with the location")
		})
	}
}

func TestRecreatedBucketNeedsItsPolicy(t *testing.T) {
	w := newWorldWithPolicies(t, "recreate_own_bucket = true")
	w.ok("PUT", "/bucket", locatedIn("archive"))
	w.ok("PUT", "/bucket", locatedIn("cold"))
	w.fails("BucketAlreadyOwnedByYou", "PUT", "/bucket", locatedIn("gold"))
}
