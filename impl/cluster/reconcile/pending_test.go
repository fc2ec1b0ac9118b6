package reconcile

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
)

// Document.Pending names each change until the reconciler has carried it out.
func TestPendingChanges(t *testing.T) {
	for want, change := range map[string]func(*world){
		"add-disk s1:/srv/node/new": func(w *world) {
			require.NoError(t, w.AddDisks(&w.Nodes[0], []cluster.Volume{{Path: "/srv/node/new", Size: 100 * gib}}))
		},
		"drain s1:d0":              func(w *world) { w.set("s1:d0", cluster.Draining) },
		"remove s1":                func(w *world) { w.set("s1", cluster.Removing) },
		"remove --failed s2:d1":    func(w *world) { w.set("s2:d1", cluster.Failed) },
		"remove --failed 10.0.0.2": func(w *world) { w.set("s2", cluster.Failed) },
		"set-weight s1:d0 50.5":    func(w *world) { w.Nodes[0].Disks[0].Weights["object"] = 50.5 },
		"set-zone s1 9 --region 1": func(w *world) { w.Nodes[0].Zone = 9 },
		"set swift storage-policy:1 deprecated=": func(w *world) {
			require.NoError(t, w.AddPolicy(cluster.Policy{Name: "archive", Replicas: 3, PartPower: 4}))
		},
	} {
		w := newWorld(t, 4, 4, 2)
		for i := range w.Nodes {
			w.Nodes[i].Key = fmt.Sprintf("%064d", i)
		}
		change(w)
		commands, err := w.Pending()
		require.NoError(t, err)
		assert.Equal(t, []string{"apus cluster " + want}, commands)
		w.settle()
		commands, err = w.Pending()
		require.NoError(t, err)
		assert.Empty(t, commands, want)
	}
}
