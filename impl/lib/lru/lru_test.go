package lru

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const limit = 10

func has(c *Cache[string, int], key string) bool {
	_, ok := c.Get(key)
	return ok
}

func TestEvictsLeastRecentlyUsed(t *testing.T) {
	var c Cache[string, int]
	for _, key := range []string{"a", "b", "c", "d", "e"} {
		require.True(t, c.Put(key, 0, 2, limit))
	}
	c.Get("a")
	c.Put("f", 0, 3, limit)
	for key, want := range map[string]bool{"a": true, "b": false, "c": false, "d": true, "e": true, "f": true} {
		require.Equal(t, want, has(&c, key), key)
	}
	require.Equal(t, 4, c.Len())
	require.Equal(t, 9, c.Cost())
}

func TestReplaceAndDelete(t *testing.T) {
	var c Cache[string, int]
	c.Delete("a")
	c.Put("a", 1, 4, limit)
	c.Put("a", 2, limit, limit)
	value, _ := c.Get("a")
	require.Equal(t, 2, value)
	require.Equal(t, limit, c.Cost())
	c.Delete("a")
	require.False(t, has(&c, "a"))
	require.Zero(t, c.Cost())
}

func TestValueThatCannotFit(t *testing.T) {
	var c Cache[string, int]
	c.Put("a", 1, 1, limit)
	c.Put("b", 1, 1, limit)
	require.False(t, c.Put("a", 2, limit+1, limit))
	require.False(t, has(&c, "a"), "the outdated value is deleted")
	require.True(t, has(&c, "b"), "nothing else is evicted")
}
