package accesspolicy

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type noVariables struct{}

func (noVariables) variable(string) (string, presence) { return "", absent }
func (noVariables) unknownMatches() bool               { return false }
func (noVariables) charge(int) bool                    { return true }

// matchPrefix never claims too much for an Allow or too little for a Deny, compared with trying the keys one by one.
func TestMatchPrefix(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	text := func(alphabet string) (s string) {
		for range rng.IntN(4) {
			s += string(alphabet[rng.IntN(len(alphabet))])
		}
		return s
	}
	suffixes := []string{""}
	for i := 0; len(suffixes[i]) < 4; i++ {
		suffixes = append(suffixes, suffixes[i]+"a", suffixes[i]+"b", suffixes[i]+"c")
	}
	for range 3000 {
		one, other, prefix := text("ab*?"), text("ab*?"), text("ab")
		p := patterns{list: []pattern{compile(one, true, false), compile(other, true, false)}, not: rng.IntN(2) == 0}
		has := func(match bool) bool {
			return slices.ContainsFunc(suffixes, func(s string) bool { return p.match([]rune(prefix+s), noVariables{}) == match })
		}
		all, some := p.matchPrefix([]rune(prefix), true, noVariables{}), p.matchPrefix([]rune(prefix), false, noVariables{})
		require.False(t, all && has(false) || !some && has(true), "%q and %q, not %t, prefix %q", one, other, p.not, prefix)
		require.True(t, p.not || some == has(true), "%q and %q, prefix %q", one, other, prefix)
	}
}
