package managed

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/engine"
)

func TestRun(t *testing.T) {
	steps := 0
	for seed := range uint64(3) {
		steps += engine.RunTest(t, seed+1, Run).Marks["managed: step"]
	}
	require.Positive(t, steps)
}
