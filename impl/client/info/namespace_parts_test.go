package info

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

func TestManyNamespacesAreCachedInParts(t *testing.T) {
	all := Namespaces{{"", "s/0"}}
	for i := 1; i < 3*namespacesPerPart+1; i++ {
		all = append(all, [2]string{fmt.Sprintf("%04d", i), fmt.Sprint("s/", i)})
	}
	cache, root := newCache(), swift.Path{Account: "a", Container: "c"}
	storeNamespaces(t.Context(), client(cache), "shard-updating-v2/a/c", all, time.Hour)
	require.Equal(t, &all, loadNamespaces(t.Context(), client(cache), "shard-updating-v2/a/c", ""))
	req := client(cache) // as with sub-requests, one request looks up many names
	for _, ns := range all[1:] {
		for _, name := range []string{ns[0], ns[0] + "x"} {
			part := UpdatingNamespaces(t.Context(), req, root, name, func() (Namespaces, time.Duration) {
				t.Fatalf("%s missed the cache", name)
				return nil, 0
			})
			require.LessOrEqual(t, len(part), namespacesPerPart+1)
			require.Equal(t, all.valueOf(name), part.valueOf(name), name)
		}
	}
}
