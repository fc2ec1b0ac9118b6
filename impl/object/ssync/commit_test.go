package ssync_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/metaupdate"
	"apus/impl/object/ssync"
)

// A commit and its abort have one timestamp. In a strong policy the commit wins.
func TestCommitReplacesAbort(t *testing.T) {
	for _, tc := range []struct {
		strong, checkOnly  bool
		sent, stored, want string
	}{
		{true, false, "commit", "abort", "commit"},
		{true, false, "abort", "commit", "commit"},
		{true, false, "abort", "abort", "abort"},
		{true, true, "abort", "abort", "abort"},
		{false, false, "commit", "abort", "abort"},
	} {
		bubble(t, "", func(t *testing.T, w *world) {
			w.policy().Strong = tc.strong
			for n, phase := range map[*node]string{w.from: tc.sent, w.to: tc.stored} {
				n.must("PUT", "o", "body", stamp(1))
				n.must("POST", "o", "", stamp(2), metaupdate.PhaseHeader, phase+" "+stamp(2).Internal()+" nonce", "X-Object-Meta-From", phase)
			}
			res, err := w.send(t.Context(), defaults(t), func(j *ssync.Job) { j.CheckOnly = tc.checkOnly })
			require.NoError(t, err)
			require.Zero(t, res.Lacking(), "%+v", tc)
			require.Equal(t, tc.want, w.to.do("HEAD", "o", "").Header.Get("X-Object-Meta-From"), "%+v", tc)
		})
	}
}
