package replication

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift/objectlock"
)

func TestHoldsOfTwoSites(t *testing.T) {
	a, b := NewSite(), NewSite()
	var none HoldHistory
	placed := none.Change(a, true)
	for name, tt := range map[string]struct {
		one, other HoldHistory
		want       bool
	}{
		"released by the site that has heard of it": {placed, placed.Change(b, false), false},
		"placed during a release":                   {placed, none.Change(b, false), true},
		"placed again during a release":             {placed.Change(a, true), placed.Change(b, false), true},
		"another hold has come and gone":            {placed, none.Change(b, true).Change(b, false), true},
		"released at both":                          {placed.Change(a, false), placed.Change(b, false), false},
	} {
		merged := tt.one.Merge(tt.other)
		require.Equal(t, tt.want, merged.IsOn(), name)
		require.Equal(t, merged, tt.other.Merge(tt.one), name)
		parsed, ok := ParseHoldHistory(merged.String())
		require.True(t, ok, name)
		require.Equal(t, merged, parsed, name)
	}
}

func TestTagsFollowTheLaterChange(t *testing.T) {
	now := time.Unix(1e9, 0)
	first := TagsHistory{}.Change(now)
	second := first.Change(now.Add(-time.Hour)) // at a site whose clock is behind
	metadata := func(tags string, h TagsHistory) http.Header {
		return http.Header{objectlock.TagsPrefix: {tags}, TagsHistorySysmeta: {h.String()}}
	}
	long := metadata("old", first)
	long.Set(objectlock.TagsPrefix+"-1", "rest")
	for name, tt := range map[string]struct{ stored, next, want http.Header }{
		"later":     {long, metadata("new", second), metadata("new", second)},
		"earlier":   {metadata("new", second), long.Clone(), metadata("new", second)},
		"unchanged": {long, metadata("upload", TagsHistory{}), long},
		"no history": {
			long, http.Header{objectlock.TagsPrefix: {"other"}}, http.Header{objectlock.TagsPrefix: {"other"}},
		},
	} {
		MergeHistories(tt.stored, tt.next)
		require.Equal(t, tt.want, tt.next, name)
	}
}

func TestMalformedHistories(t *testing.T) {
	for _, text := range []string{"", "1", "1:short", "-1:AAAAAAAAAA", "9999999999999999999:AAAAAAAAAA", "AAAAAAAAAA:1:2", "AAAAAAAAAA:1", "AAAAAAAAAA:1:0,"} {
		_, isOfTags := ParseTagsHistory(text)
		_, isOfHold := ParseHoldHistory(text)
		require.False(t, isOfTags || isOfHold, text)
	}
}
