package repair

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/storage/health"
)

func TestOnlyChangedPartitionsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts objectCounts
		for i, pass := range []struct {
			after   time.Duration
			sum     string
			counted bool
		}{
			{0, "a", true},
			{2 * recountInterval, "a", false},
			{time.Minute, "b", true}, // the count is old
			{time.Minute, "c", false},
			{time.Minute, "d", false},
			{recountInterval, "e", true},
			{time.Minute, "f", false},
			{time.Minute, "f", true}, // it has become idle
			{2 * recountInterval, "f", false},
		} {
			time.Sleep(pass.after)
			counted := false
			_, err := counts.get(health.Location{}, pass.sum, func() (int64, error) { counted = true; return 1, nil })
			require.NoError(t, err)
			require.Equal(t, pass.counted, counted, "pass %d", i)
		}
	})
}
