package layout

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAccountRestrictionsFollowAuth(t *testing.T) {
	require.Contains(t, (&Cluster{}).ProxyConf(Proxy{}), " s3api tempauth ratelimit read_only ")
	require.Contains(t, (&Cluster{AuthFilters: []string{"s3token", "keystoneauth"}}).ProxyConf(Proxy{}), " keystoneauth ratelimit read_only ")
}
