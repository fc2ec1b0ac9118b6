package ssync_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/metaupdate"
	"apus/impl/object/ssync"
)

// A commit and its abort have one timestamp. A new voter must forget neither.
func TestCommitReplacesAbort(t *testing.T) {
	for _, tc := range []struct {
		strong, catchUp    bool
		sent, stored, want string
		adopted            bool
	}{
		{true, true, "commit", "abort", "commit", true},
		{true, true, "abort", "commit", "commit", true},
		{true, true, "abort", "abort", "abort", false},
		{true, true, "commit", "commit", "commit", false},
		{true, false, "commit", "abort", "abort", false},
		{false, true, "commit", "abort", "abort", false},
	} {
		bubble(t, "", func(t *testing.T, w *world) {
			w.policy().Strong = tc.strong
			for n, phase := range map[*node]string{w.from: tc.sent, w.to: tc.stored} {
				n.must("PUT", "o", "body", stamp(1))
				n.must("POST", "o", "", stamp(2), metaupdate.PhaseHeader, phase+" "+stamp(2).Internal()+" nonce", "X-Object-Meta-From", phase, "Content-Type", "a/b")
			}
			res, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) { j.CatchUp = tc.catchUp })
			require.NoError(t, err)
			require.Zero(t, res.Lacking(), "%+v", tc)
			h := w.to.do("HEAD", "o", "").Header
			newer := h.Get("X-Backend-Timestamp") != stamp(2).Internal()
			require.Equal(t, []any{tc.want, "a/b", tc.adopted}, []any{h.Get("X-Object-Meta-From"), h.Get("Content-Type"), newer}, "%+v", tc)
		})
	}
}
