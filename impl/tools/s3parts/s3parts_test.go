package s3parts

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/multipart/collector"
)

func TestSyncedPartsNeedAnOption(t *testing.T) {
	all := []collector.Orphans{{Synced: true}, {}}
	var out strings.Builder
	require.Equal(t, all, (&command{synced: true}).removable(all, &out))
	require.Empty(t, out.String())
	require.Equal(t, all[1:], (&command{}).removable(all, &out))
	require.Contains(t, out.String(), "1 uploads")
}
