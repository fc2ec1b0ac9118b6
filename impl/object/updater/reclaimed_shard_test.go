package updater

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

func TestUpdateOfReclaimedShardGoesToRoot(t *testing.T) {
	nodes, missing := []*ring.Device{{ID: 0}, {ID: 1}}, nodeResult{missing: true}
	for name, tc := range map[string]struct {
		results []nodeResult
		want    string
	}{
		"no primary has the shard": {[]nodeResult{missing, missing}, ""},
		"one is down":              {[]nodeResult{missing, {}}, "s/1"},
		"one has it":               {[]nodeResult{missing, {ok: true}}, "s/1"},
	} {
		u := &diskfile.Update{ContainerPath: "s/1"}
		require.Equal(t, outcome{redirected: tc.want == ""}, recordResults(u, nodes, tc.results), name)
		require.Equal(t, tc.want, u.ContainerPath, name)
	}
}
