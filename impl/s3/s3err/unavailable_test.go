package s3err

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

func TestExplainUnavailable(t *testing.T) {
	for _, c := range []struct {
		err             *Error
		failures        web.Failure
		header, message string
	}{
		{ServiceUnavailable.New(), web.NoSpace, "no-space", "Storage devices are full or out of service. Please try again."},
		{ServiceUnavailable.WithReason("clock_behind"), web.NodeDown, "clock", "The last write is dated ahead of this proxy's clock. Please try again."},
		{ServiceUnavailable.WithReason("timeout"), 0, "timeout", "The operation took too long. Please try again."},
		{SlowDown.New(), web.NoSpace, "", "Please reduce your request rate."},
	} {
		c.err.ExplainUnavailable(c.failures)
		require.Equal(t, c.message, c.err.Message)
		require.Equal(t, c.header, c.err.Header.Get(web.CauseHeader))
	}
}
