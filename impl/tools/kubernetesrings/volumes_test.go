package kubernetesrings

import (
	"encoding/json"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// serveClaims is an API server with some claims, and a StatefulSet that needs no restarts.
func serveClaims(claims map[string]*claim) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := claims[path.Base(r.URL.Path)]
		switch {
		case !strings.Contains(r.URL.Path, "/persistentvolumeclaims/"):
			c = &claim{}
		case c == nil:
			w.WriteHeader(http.StatusNotFound)
		case r.Method == http.MethodPatch && json.NewDecoder(r.Body).Decode(c) != nil:
			w.WriteHeader(http.StatusBadRequest)
		}
		_ = json.NewEncoder(w).Encode(c) // the client reports it
	}
}

// A tool that cannot look up objects passes --create every time, and no pod starts without the ConfigMap.
func TestLostRingsAreNotRebuilt(t *testing.T) {
	withCluster(t, func(f *fixture) {
		const args = "--pods 3 --create --stateful-set storage"
		claims := map[string]*claim{"data-storage-1": {}}
		f.api.Workloads = serveClaims(claims)
		f.expectChange(args, "now need 3 pods")

		claims["data-storage-2"] = &claim{} // Kubernetes creates it after the first run
		f.expectUnchanged(args, exitOK, "up to date")
		delete(claims, "data-storage-1")
		f.api.Delete("rings")
		f.expectUnchanged(args, exitError, "the volume data-storage-2 has had rings; restore the ConfigMap")

		clear(claims["data-storage-2"].Metadata.Annotations)
		f.expectChange(args, "now need 3 pods")
		require.NotEmpty(f.t, claims["data-storage-2"].Metadata.Annotations)
	})
}
