package caspaxos

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func at(n int64) swift.Timestamp { return swift.NewTimestamp(n, 0) }

// stateWith returns a voter state with a membership and n promises, whose ballots start at 1.
func stateWith(n int) *VoterState {
	m := NewVoterState()
	m.setMembership(Membership{Incarnation: "m", Power: 4})
	for i := range n {
		m.setPromise(Promise{Name: fmt.Sprintf("%032x", i), Ballot: at(int64(i + 1)), By: "p"})
	}
	return m
}

func TestVoterStateRoundTrip(t *testing.T) {
	m := stateWith(3)
	m.setPromise(Promise{Name: fmt.Sprintf("%032x", 1), Ballot: at(9)})
	text, _ := m.Changes(0)
	got, err := Parse(text, "")
	require.NoError(t, err)
	require.Equal(t, m.Membership, got.Membership)
	require.Equal(t, at(9), got.Promise(fmt.Sprintf("%032x", 1)).Ballot)

	one, err := Parse(text, fmt.Sprintf("%032x", 2))
	require.NoError(t, err)
	require.Len(t, one.promises, 1)
}

// TestTorn simulates a power failure at every byte of the last line, whose remainder is
// missing or zeroed.
func TestTorn(t *testing.T) {
	before, _ := stateWith(2).Changes(0)
	all, _ := stateWith(3).Changes(0)
	for n := len(before); n < len(all); n++ {
		for _, text := range [][]byte{all[:n], append(bytes.Clone(all[:n]), make([]byte, len(all)-n)...)} {
			m, err := Parse(text, "")
			require.NoError(t, err, "cut at %d", n)
			require.Len(t, m.promises, 2)
			m.setPromise(Promise{Name: "x"})
			_, rewrite := m.Changes(len(text))
			require.Equal(t, n > len(before) || len(text) > n, rewrite, "a line must not follow a torn one")
		}
	}
}

func TestCorruption(t *testing.T) {
	text, _ := stateWith(3).Changes(0)
	for i := range text {
		bad := bytes.Clone(text)
		bad[i] ^= 1
		if m, err := Parse(bad, ""); err == nil && len(m.promises) == 3 {
			t.Errorf("byte %d: corruption was not detected", i)
		} else if err != nil && !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d: %v", i, err)
		}
	}
}

func TestMarshalDropsLowestPromises(t *testing.T) {
	m := stateWith(2000)
	m.MarkLost(fmt.Sprintf("%032x", 7), at(3))
	text := m.Marshal()
	require.Less(t, len(text), MaxFileSize)
	got, err := Parse(text, "")
	require.NoError(t, err)
	require.Equal(t, at(3), got.Promise(fmt.Sprintf("%032x", 7)).Lost, "records of lost objects are never dropped")
	highest := int64(0)
	for i := range 2000 {
		if v := got.Promise(fmt.Sprintf("%032x", i)); v.Ballot.IsZero() {
			highest = int64(i + 1)
			if _, ok := got.Membership.PromiseBallot(v, State{}, at(0), at(int64(i+1)), "q", nil); ok {
				t.Fatalf("ballot %d was promised twice", i+1)
			}
		}
	}
	require.Equal(t, at(highest), got.Membership.Floor)
	_, ok := got.Membership.PromiseBallot(Promise{}, State{}, at(0), at(highest+1), "q", nil)
	require.True(t, ok)
}

func FuzzParse(f *testing.F) {
	text, _ := stateWith(2).Changes(0)
	f.Add(text, "")
	f.Add(text[:len(text)-7], "0")
	f.Add([]byte("00000000 null\n"), "")
	f.Fuzz(func(t *testing.T, text []byte, name string) {
		m, err := Parse(text, name)
		if err == nil {
			m.Handle(&Request{Op: OpPromise, Ballot: at(1), By: "p"}, "n", State{}, at(0))
			m.Marshal()
		}
	})
}

// A line with a valid checksum that cannot be parsed is corruption too: it may have been a
// promise.
func TestUnparsableLine(t *testing.T) {
	for _, body := range []string{`no JSON`, `[]`, `{"seat":{"turn":"x"}}`, `{"vow":{"name":"o","ballot":[]}}`, `{"vow":{"name":"o"`} {
		for _, name := range []string{"", "o"} {
			text, _ := stateWith(2).Changes(0)
			_, err := Parse(fmt.Appendf(text, "%s %s\n", checksum([]byte(body)), body), name)
			require.ErrorIs(t, err, ErrCorrupt, "%s, read for %q", body, name)
		}
	}
}

// A device never reports success for an operation that is unknown or lacks its configuration.
func TestInvalidOp(t *testing.T) {
	for _, op := range []Op{"of a later version", Ready, Wait, OpOffer, OpJoin, OpCatchUp} {
		m := stateWith(1)
		before := m.Marshal()
		a := m.Handle(&Request{Op: op, Power: 4, Ballot: at(9), By: "p"}, "o", State{}, at(0))
		require.False(t, a.Done, "%q", op)
		require.Equal(t, before, m.Marshal(), "%q", op)
	}
}

// Dropping the record of a loss voids a catch-up that has read it.
func TestMarkReclaimedFences(t *testing.T) {
	m := stateWith(0)
	m.MarkLost("o", at(5))
	before := m.Membership
	m.MarkReclaimed("o", at(4))
	require.Equal(t, before, m.Membership, "an older tombstone changes nothing")
	m.MarkReclaimed("o", at(5))
	text, _ := m.Changes(0)
	got, err := Parse(text, "")
	require.NoError(t, err)
	require.Zero(t, got.Promise("o").Lost)
	require.Equal(t, before.Fence(), got.Membership)
}

func TestRewriteAtMultiplesOfMaxFileSize(t *testing.T) {
	m := NonVoter(4)
	m.setPromise(Promise{Name: "o", Ballot: at(1)})
	n := len(m.pending)
	for _, limit := range []int{MaxFileSize, 2 * MaxFileSize} {
		for size, want := range map[int]bool{limit - n: false, limit - n + 1: true, limit: true, limit + 1: false} {
			_, rewrite := m.Changes(size)
			require.Equal(t, want, rewrite, "appending %d bytes to %d", n, size)
		}
	}
}
