package preflight

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
)

func TestUnsupportedTopic(t *testing.T) {
	for _, c := range []struct {
		filter, use string
		want        *topic
	}{
		{"mine", "egg:acme#ldapauth", securityFilter},
		{"swauth", "egg:acme#main", securityFilter},
		{"keys", "egg:acme#vault_keymaster", securityFilter},
		{"audit", "keystonemiddleware.audit:filter_factory", auditFilter},
		{"watermark", "egg:acme#watermark", unknownFilter},
	} {
		require.Equal(t, c.want, unsupportedTopic(daemon.Feature{Filter: c.filter, Use: c.use}), "%q", c)
	}
}

func TestPickEvenly(t *testing.T) {
	names := []string{"0", "1", "2", "3", "4", "5", "6"}
	for n, want := range map[int][]string{
		0: nil, 1: {"0"}, 2: {"0", "3"}, 3: {"0", "2", "4"}, 7: names, 99: names,
	} {
		require.Equal(t, want, pickEvenly(names, n), n)
	}
	require.Empty(t, pickEvenly(nil, 3))
}

// Topics are sorted by severity, and each has a title and a remedy.
func TestTopicsAreInOrder(t *testing.T) {
	order := []level{unsupported, differs, note}
	require.True(t, slices.IsSortedFunc(topics, func(a, b *topic) int {
		return slices.Index(order, a.level) - slices.Index(order, b.level)
	}))
	for _, one := range topics {
		require.NotEmpty(t, one.title)
		require.NotEmpty(t, one.remedy, one.title)
	}
}

func TestLocationsAreInOrder(t *testing.T) {
	want := []string{"/a line 7: x", "/a line 10: w", "/a line 10: x", "/b", "/b line 1: x"}
	got := []string{want[4], want[1], want[3], want[0], want[2]}
	slices.SortFunc(got, byLine)
	require.Equal(t, want, got)
}
