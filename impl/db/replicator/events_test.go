package replicator

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/db/store"
	"apus/impl/swift"
)

// Only the containers of the account of events have a reclaim age of their own.
func TestEventsAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, accounts, 3, 3)
		defer c.close()
		part := fmt.Sprint(c.ring.Partition(c.swift.Hasher.Hash(swift.Path{Account: swift.EventsAccount})))
		first, last := c.nodes[0], c.nodes[2]
		first.withPool(func(p *store.Pool) {
			require.NoError(t, p.Account(first.device(), part, swift.EventsAccount).Create(bg, at(1), nil, swift.DefaultLimits()))
		})
		first.pass()
		last.withPool(func(p *store.Pool) {
			exists, err := p.Account(last.device(), part, swift.EventsAccount).Exists(bg)
			require.NoError(t, err)
			require.True(t, exists, first.log.text())
		})
	})
}
