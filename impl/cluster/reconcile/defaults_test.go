package reconcile

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
)

func TestDefaultsAreAddedAfterTheLastUpgrade(t *testing.T) {
	spec, err := cluster.NewSpec(4, 3, "key", time.Now())
	require.NoError(t, err)
	require.NoError(t, spec.Set("proxy-server.conf", "filter:s3api", "immutable_parts", ""))
	spec.Nodes = []cluster.Node{{Name: "new"}, {Name: "old"}, {Name: "dead", Out: true}}
	d, o := &cluster.Document{Spec: spec}, Observation{Reports: map[string]Report{"new": {KnowsDefaults: true}, "old": {}}}
	next, _ := AddDefaults(d, o)
	require.Nil(t, next)

	o.Reports["old"] = Report{KnowsDefaults: true}
	next, what := AddDefaults(d, o)
	require.Equal(t, "add the default options immutable_parts", what)
	require.False(t, next.LacksDefaults())
	require.Equal(t, d.Revision+1, next.Revision)

	d.Paused = true
	next, _ = AddDefaults(d, o)
	require.Nil(t, next)
}
