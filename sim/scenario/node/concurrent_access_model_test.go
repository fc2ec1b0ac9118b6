package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The first read after a crash resolves whether the external transaction committed, for all of
// its databases.
func TestTxnModel(t *testing.T) {
	const kill, cut = false, true
	begun := func(in ...int) *txnModel { // 1 is committed in both, and 2 is in progress
		l := newTxnModel(2)
		l.begin(1, []int{0, 1})
		l.end(true, true)
		l.begin(2, in)
		return l
	}
	shows := func(l *txnModel, database, n int) bool { return l.checkRead(l.startRead(database), n) == "" }

	l := begun(0)
	require.False(t, shows(l, 0, 0), "1 was committed")
	require.False(t, shows(l, 0, 3), "3 never started")
	require.True(t, shows(l, 0, 1))
	require.True(t, shows(l, 0, 2), "it is being committed")
	require.False(t, shows(l, 0, 1), "it was seen")

	l = begun(0)
	require.True(t, shows(l, 0, 2))
	require.True(t, l.end(false, false), "it was rolled back after all")

	l = begun(0, 1)
	before := l.startRead(0)
	l.crash(kill)
	require.Empty(t, l.checkRead(before, 1), "a read that started before the crash resolves nothing")
	require.True(t, shows(l, 1, 2))
	require.False(t, shows(l, 0, 1), "the other database has it")

	l = begun(0, 1)
	l.crash(kill)
	require.True(t, shows(l, 1, 1))
	require.False(t, shows(l, 0, 2), "the other database does not have it")

	for _, durably := range []bool{false, true} {
		l = begun(0)
		l.end(true, durably)
		l.crash(cut)
		require.Equal(t, !durably, shows(l, 0, 1))
		require.Equal(t, durably, shows(l, 0, 2))
	}
}
