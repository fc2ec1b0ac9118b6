package fanout

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/event"
	"apus/impl/host"
)

// The paths tracked per node are bounded even with a huge error limit, because clients choose
// them.
func TestErrorPathsAreBounded(t *testing.T) {
	l := newLimiter(1<<30, time.Minute, nil)
	const many = 5 * maxErrorPaths
	for i := range many {
		l.recordError(event.NodeError{Node: "n", Path: fmt.Sprint("/a/c/", i)}, host.StartStopwatch(), false)
	}
	c := l.mu.nodes[limitKey{node: "n"}]
	require.Equal(t, many, c.errors)
	require.LessOrEqual(t, len(c.paths), maxErrorPaths+1)
}

// A disk with many corrupt objects truncates their bodies but still accepts uploads.
func TestBodyErrorsDoNotLimitWrites(t *testing.T) {
	f, n := &Fanout{limiter: newLimiter(10, time.Minute, nil)}, &Node{key: "n"}
	for i := range 11 {
		require.False(t, f.limiter.limited(n, "GET"))
		f.RecordBodyError(&GetRequest{Method: "GET", Entity: fmt.Sprint("/a/c/", i)}, n, host.StartStopwatch(), io.ErrUnexpectedEOF)
	}
	require.True(t, f.limiter.limited(n, "GET"))
	require.False(t, f.limiter.limited(n, "PUT"))
}

// A full device refuses the deletion of an object that it lacks, and can delete the next one.
func TestFullDeviceKeepsGettingDeletions(t *testing.T) {
	l, n := newLimiter(10, time.Minute, nil), &Node{key: "n"}
	l.noStorage(n, "DELETE")
	l.noStorage(n, "PUT")
	require.False(t, l.limited(n, "DELETE"))
	require.True(t, l.limited(n, "PUT"))
}
