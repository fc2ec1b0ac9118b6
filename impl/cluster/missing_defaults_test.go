package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMissingDefaults(t *testing.T) {
	s, err := NewSpec(4, 3, "key", time.Now())
	require.NoError(t, err)
	require.False(t, s.LacksDefaults())

	s.Files[SwiftConf] = parseINI(s.Files[SwiftConf]).set(policySection+"0", "consistency", "").String()
	for _, option := range [][4]string{
		{SwiftConf, "swift-constraints", "max_meta_count", ""},
		{"object-server.conf", "object-expirer", "dequeue_from_legacy", ""},
		{proxyConf, "filter:s3api", "immutable_parts", ""},
		{proxyConf, "filter:s3api", "anonymous_account", ""},
		{proxyConf, "filter:s3api", "policies_in_swift_api", ""},
		{proxyConf, "filter:s3api", "lifecycle", "false"},
	} {
		require.NoError(t, s.Set(option[0], option[1], option[2], option[3]))
	}
	s.Nodes = []Node{{OwnConfig: true}}
	require.False(t, s.LacksDefaults(), "the options would not reach that machine")

	s.Nodes = nil
	require.True(t, s.LacksDefaults())
	require.Equal(t, []string{"dequeue_from_legacy", "immutable_parts", "max_meta_count"}, s.AddMissingDefaults())
	require.False(t, s.LacksDefaults())
	require.Contains(t, s.Files[proxyConf], "immutable_parts = true")
	require.Contains(t, s.Files[proxyConf], "lifecycle = false")
	require.NotContains(t, s.Files[SwiftConf], "strong")
}
