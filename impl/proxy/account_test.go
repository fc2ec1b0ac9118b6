package proxy

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
)

// The cache shows an empty account, which two of its replicas respond to with 404.
func TestFirstContainerCompletesItsAccount(t *testing.T) {
	for status, creations := range map[string]int{"": 3, "Deleted": 0} {
		run(t, "account_autocreate = yes\n", func(t *testing.T, c *cluster) {
			c.on("account HEAD", 204, "X-Account-Container-Count", "0")
			c.on("account PUT", 201)
			c.on("container PUT", 201)
			c.do(t, "HEAD", "/v1/a", "")
			var heads atomic.Int32
			c.scripts["account HEAD"] = func(w http.ResponseWriter, _ *http.Request) {
				if heads.Add(1) > 1 {
					w.Header().Set("X-Account-Status", status)
					w.WriteHeader(404)
				}
			}
			c.do(t, "PUT", "/v1/a/c", "")
			require.Len(t, c.requestsTo("account", "PUT"), creations, "X-Account-Status: %q", status)
		})
	}
}

// A ring change has given the account a replica that lacks it, and the server of another replica is down.
func TestAccountPostSurvivesAMissingReplicaAndAFailure(t *testing.T) {
	run(t, "account_autocreate = yes\n", func(t *testing.T, c *cluster) {
		var mu sync.Mutex
		var servers []string // in the order of their first requests: the complete one, the new one, the failed one
		created := false
		script := func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if !slices.Contains(servers, r.Host) {
				servers = append(servers, r.Host)
			}
			switch at := slices.Index(servers, r.Host); {
			case at >= 2:
				w.WriteHeader(503)
			case r.Method == http.MethodPut:
				created = true
				w.WriteHeader(202)
			case at == 1 && !created:
				w.WriteHeader(404)
			default:
				w.WriteHeader(204)
			}
		}
		for _, method := range []string{"HEAD", "PUT", "POST"} {
			c.scripts["account "+method] = script
		}
		require.Equal(t, 204, c.do(t, "POST", "/v1/a", "", "X-Account-Meta-A", "b").status)
	})
}

// A slow lookup has cached its 404 after another request created the account and a container.
func TestCachedAbsenceOfAutoCreatedAccountIsChecked(t *testing.T) {
	run(t, "account_autocreate = yes\n", func(t *testing.T, c *cluster) {
		c.scriptExisting()
		info.SetAccount(t.Context(), c.request("HEAD", "/v1/a", ""), "a", 204, http.Header{info.FakeListing: {"yes"}}, nil)
		require.Equal(t, 204, c.do(t, "HEAD", "/v1/a/c", "").status)
	})
}
