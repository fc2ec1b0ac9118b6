package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/host"
)

func TestLoadSurvivesEverything(t *testing.T) {
	cutEverywhere(t, func(fs host.FS) {
		onDisk(t, fs, func(p *Pool) { seed(t, p) })
	}, func(p *Pool) error {
		return errOf(container(p).Load(bg, broker.ContainerInit{PutTimestamp: at(0)}, func(add func([]broker.Item) error) error {
			if err := add([]broker.Item{broker.ObjectItem(1, object("m", 5))}); err != nil {
				return err
			}
			return add([]broker.Item{broker.ObjectItem(2, object("x", 2)), broker.ObjectItem(3, object("z", 5))})
		}))
	}, func(p *Pool, done bool) {
		c := container(p)
		got, want := names(t, c, broker.ListOptions{}), []string{"a", "b"}
		if done || len(got) > len(want) {
			want = append(want, "m", "z") // the tombstone of x is newer
		}
		require.Equal(t, want, got)
		require.EqualValues(t, len(want), info(t, c).ObjectCount)
		require.Equal(t, "old", meta(t, c, "K"))
	})
}
