package parsecache

import (
	"fmt"
	"testing"
)

func TestParseCacheIsBounded(t *testing.T) {
	var cache Cache[int]
	parses := map[string]int{}
	get := func(text string) {
		_, _ = cache.Get("b", text, func() (*int, int, error) {
			parses[text]++
			return new(int), 20 << 10, nil
		})
	}
	for i := range 1000 {
		get("hot")
		get(fmt.Sprint(i))
	}
	if held := cache.entries.Len(); parses["hot"] != 1 || held*20<<10 > maxBytes {
		t.Errorf("a setting in use was parsed %d times, and %d are held", parses["hot"], held)
	}
}
