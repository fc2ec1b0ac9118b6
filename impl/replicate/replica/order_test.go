package replica

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestPlan(t *testing.T) {
	// The source has one letter for each ID from 1 on: v is a version, V one that has a copy, C a current one with a copy, and m a delete marker.
	for _, test := range []struct {
		name, source string
		top, markers int
		want         string
	}{
		{"a new key", "vmv", 0, 0, "[1 2 3] false"},
		{"a repeat", "VmV", 3, 0, "[] false"},
		{"a marker has been copied", "Vmmv", 1, 1, "[3 4] false"},
		{"all markers have been copied", "Vmm", 1, 2, "[] false"},
		{"an older version", "vmV", 3, 0, "[1 2 3] true"},
		{"a version from before a copied marker", "Vv", 1, 1, "[2] true"},
		{"a late delete marker", "VmC", 3, 1, "[3] false"},
		{"a delete marker that the rules do not select", "V", 1, 1, "[] false"},
		{"a late write has followed a newer one", "VV", 1, 0, "[2] false"},
	} {
		var all []candidate
		for i, c := range test.source {
			all = append(all, candidate{Version{At: swift.NewTimestamp(int64(i+1), 0), Marker: c == 'm', Current: c == 'C'}, strings.ContainsRune("VC", c)})
		}
		copies, outOfOrder := plan(all, top{swift.NewTimestamp(int64(test.top), 0), test.markers})
		var ids []int64
		for _, v := range copies {
			ids = append(ids, v.At.Ticks())
		}
		require.Equal(t, test.want, fmt.Sprint(ids, outOfOrder), test.name)
	}
}

func TestKeysThatAStoreMayTakeForPaths(t *testing.T) {
	for name, ok := range map[string]bool{"a": true, "a/": true, "a/.b": true, "/": false, "/a": false, "a//b": false, "a//": false, "./a": false, "a/..": false} {
		require.Equal(t, ok, Key{Name: name, To: &Destination{}}.checkName() == nil, name)
		require.NoError(t, Key{Name: name, To: &Destination{exactKeys: true}}.checkName())
	}
}
