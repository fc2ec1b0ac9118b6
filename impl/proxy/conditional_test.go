package proxy_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestConditionalWriteIsOrderedByVersionID(t *testing.T) {
	a := start(t)
	a.container(t, "/c")
	put := func(header ...string) int { return a.do(t, "PUT", "/c/o", strings.NewReader("x"), header...).status }
	written := func() string {
		return a.do(t, "HEAD", "/c/o", nil, "X-Newest", "true").header.Get(swift.BackendTimestamp)
	}
	require.Equal(t, 201, put("X-Timestamp", stamp(5)))

	require.Equal(t, 412, put(swift.BackendIfNoneMatch, "*", swift.BackendVersionID, stamp(4)))
	require.Equal(t, 409, put(swift.BackendIfMatch, "*", swift.BackendVersionID, stamp(4)))
	require.Equal(t, 409, a.do(t, "DELETE", "/c/o", nil, swift.BackendIfMatch, "*", swift.BackendVersionID, stamp(4)).status)
	require.Equal(t, stamp(5), written())

	require.Equal(t, 201, put(swift.BackendIfMatch, "*", swift.BackendVersionID, stamp(6)))
	require.Equal(t, stamp(6), written())
	require.Equal(t, 201, put("X-Timestamp", stamp(7)), "a write that began later wins")
}

func TestConditionIsNarrowedToOneWrite(t *testing.T) {
	a := start(t)
	a.container(t, "/c")
	require.Equal(t, 201, a.do(t, "PUT", "/c/o", strings.NewReader("x"), "X-Timestamp", stamp(5)).status)
	require.Equal(t, 202, a.do(t, "POST", "/c/o", nil).status)
	require.Equal(t, 412, a.do(t, "DELETE", "/c/o", nil, swift.BackendIfMatch, "*", swift.BackendIfWritten, stamp(4)).status)
	require.Equal(t, 204, a.do(t, "DELETE", "/c/o", nil, swift.BackendIfMatch, "*", swift.BackendIfWritten, stamp(6)).status)
}
