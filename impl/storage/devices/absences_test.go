package devices

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAbsences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Absences
		for range 2 {
			a.Note(1, false)
			time.Sleep(time.Minute)
		}
		require.Equal(t, []time.Duration{0, 2 * time.Minute}, []time.Duration{a.Duration(0), a.Duration(1)})
		a.Note(1, true)
		require.Zero(t, a.Duration(1))
	})
}
