package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestRestores(t *testing.T) {
	var states []State
	for tick := range int64(3) {
		meta := swift.NewTimestamp(100+tick, 0)
		states = append(states, State{Meta: meta}, State{Meta: meta, Commit: true}, State{Meta: meta, Tentative: true})
	}
	for _, s := range states {
		require.True(t, s.Restores(swift.Timestamp{}))
		for _, lost := range states {
			want := s == lost || s.Meta.After(lost.Meta) || s == State{Meta: lost.Meta}
			require.Equal(t, want, s.Restores(LostMetadata(lost)), "%+v after the loss of %+v", s, lost)
		}
	}
}
