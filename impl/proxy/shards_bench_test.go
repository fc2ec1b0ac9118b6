package proxy_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
)

// BenchmarkShardedListing lists the first shard of a root that is being sharded, on real servers in one process.
func BenchmarkShardedListing(b *testing.B) {
	for _, shards := range []int{20, 2000} {
		s := startStages(b)
		var rows []broker.Object
		for i := range 12000 {
			rows = append(rows, broker.Object{Name: fmt.Sprintf("0000/object-%08d", i), CreatedAt: stamp(2), ContentType: "text/plain", ETag: fmt.Sprintf("%032d", i)})
		}
		for _, r := range s.left {
			require.NoError(b, r.db().Update(b.Context(), func(x *broker.ContainerTx) error { return x.MergeObjects(rows) }))
		}
		ranges := []broker.ShardRange{rangeOf("/root", "", "", broker.ShardSharding), rangeOf("/left", "", "0001", broker.ShardCleaved)}
		for i := 1; i < shards; i++ {
			ranges = append(ranges, rangeOf(fmt.Sprint("/shard", i), fmt.Sprintf("%04d", i), fmt.Sprintf("%04d", i+1), broker.ShardCreated))
		}
		s.root.learn(b, ranges...).begin(b)
		for _, query := range []string{"left?limit=1000", "root?limit=1", "root?limit=1000", "root?limit=10000"} {
			b.Run(fmt.Sprint(shards, "/", query), func(b *testing.B) {
				for b.Loop() {
					require.Equal(b, 200, s.do(b, "GET", "/"+query, nil).status)
				}
			})
		}
	}
}
