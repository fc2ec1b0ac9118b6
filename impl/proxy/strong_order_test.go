package proxy_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/quorum"
	"apus/impl/swift"
)

// A slow attempt to complete an upload must not bring back what a second attempt has stored and a client has deleted.
func TestOrderedConditionalPutLosesToLaterDeletion(t *testing.T) {
	do := strongScheme.start(t).versioningProxy(t, nil)
	require.Equal(t, 201, do("PUT", "/c", ""))
	create := func(at time.Time) int {
		return do("PUT", "/c/o", "x", swift.BackendIfNoneMatch, "*", quorum.OrderedHeader, "true", "X-Timestamp", swift.TimestampOf(at).Internal())
	}
	slow := time.Now()
	require.Equal(t, 201, create(time.Now()))
	require.Equal(t, 412, create(slow))
	require.Equal(t, 204, do("DELETE", "/c/o", ""))
	require.Equal(t, 503, create(slow))
	require.Equal(t, 404, do("GET", "/c/o", ""))
	require.Equal(t, 201, create(time.Now().Add(time.Second)))
}
