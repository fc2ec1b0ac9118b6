package s3api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListBucketsReadsAllAccountPages(t *testing.T) {
	w := newWorld(t, "", "aaa", "aaa+segments", "bbb", "bbb+segments", "ccc")
	w.PageSize(2)
	all := w.ok("GET", "/", "").Body
	require.Equal(t, 3, strings.Count(all, "<Bucket>"), all)
	require.NotContains(t, all, "<ContinuationToken>")
	require.Contains(t, w.ok("GET", "/?max-buckets=2", "").Body, "<ContinuationToken>YmJi<")
}
