package check

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// No planted bug depends on these checkers alone.
func TestJudgeRunsTheCheckersOfHistories(t *testing.T) {
	for want, build := range map[string]func(hist){
		"listing/ghost":      func(h hist) { h.listing(3, 4, "", rowOf("o", 1)) },
		"listing/stale":      func(h hist) { h.put(1, 2, 1, 201); h.listing(9, 10, "") },
		"liveness/error":     func(h hist) { h.put(1, 2, 1, 500) },
		"linearizable/order": func(h hist) { h.put(1, 2, 1, 201); h.miss(3, 4) },
	} {
		h := newHist()
		build(h)
		report, _ := Judge(h.History, Options{Within: 10 * sec, Fresh: sec, Limits: DefaultLimits()})
		var found []string
		for _, v := range report.Violations() {
			found = append(found, v.Property+"/"+v.Kind)
		}
		require.Contains(t, found, want)
	}
}
