package daemon_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/trial"
)

// A node that missed writes gets them from the replicators when the rings name all nodes by host name.
func TestRingsWithHostNamesReplicate(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		late, servers := c.Nodes[2], []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
		late.Stop(servers...)
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/o", "body")
		late.Start(servers...)

		for name, r := range c.Rings {
			var devs []*ring.Device
			for _, d := range r.Devices() {
				named := *d
				named.IP = c.Nodes[d.Zone-1].Name
				named.ReplicationIP = named.IP
				devs = append(devs, &named)
			}
			rows := make([][]uint16, r.Replicas())
			for part := range uint32(r.Partitions()) {
				for i, d := range r.Primaries(part) {
					rows[i] = append(rows[i], uint16(d.ID))
				}
			}
			require.NoError(t, ring.New(devs, uint(r.PartPower()), rows).Save(c.Nodes[0].FS(), "/etc/swift/"+name+".ring.gz"))
		}
		for server, p := range map[string]swift.Path{
			"account": {Account: "a"}, "container": {Account: "a", Container: "c"}, "object": {Account: "a", Container: "c", Object: "o"},
		} {
			require.Equal(t, http.StatusNotFound, c.Direct(late, server, "GET", p).Status, server)
			kind := server + "-replicator"
			c.Nodes[0].Once(t.Context(), daemon.Kind(kind), "["+kind+"]\nbind_ip = "+c.Nodes[0].IP+"\n", nil)
			require.Equal(t, http.StatusOK, c.Direct(late, server, "GET", p).Status, server)
		}
	})
}

func TestMetadataOverflowCanBeRefused(t *testing.T) {
	refuse := func(l *layout.Cluster) { l.Object = append(l.Object, "allow_metadata_overflow = false") }
	trial.Run(t, 3, refuse, func(t *testing.T, c *trial.Cluster) {
		for _, m := range c.Nodes {
			m.Stop(daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer)
			m.Reformat(disk.Config{XattrLimit: 4000})
			m.Start(daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer)
		}
		var big []string
		for _, letter := range "abcdefghijklmnop" {
			big = append(big, "X-Object-Meta-"+string(letter), strings.Repeat("v", 250))
		}
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/o", "old", big[:8]...)
		for _, body := range []string{"new", strings.Repeat("new", 100_000)} {
			require.Equal(t, http.StatusBadRequest, c.Do("PUT", "/v1/a/c/o", body, big...).Status)
		}
		require.Equal(t, http.StatusBadRequest, c.Do("POST", "/v1/a/c/o", "", big...).Status)
		got := c.Must("GET", "/v1/a/c/o", "", "X-Newest", "true")
		require.Equal(t, "old", got.Body)
		require.Empty(t, got.Header.Get("X-Object-Meta-P"))

		replicated := append(big, "X-Backend-Replication", "true", "X-Timestamp", "1700000000.00000", "Content-Type", "text/plain")
		require.Equal(t, http.StatusCreated, c.Direct(c.Nodes[0], "object", "PUT", swift.Path{Account: "a", Container: "c", Object: "p"}, replicated...).Status)
	})
}

func TestUnavailableNamesItsCause(t *testing.T) {
	full := func(l *layout.Cluster) { l.Object = append(l.Object, "fallocate_reserve = 100%") }
	trial.Run(t, 3, full, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/a/c", "")
		expect := func(method, cause, text string) {
			t.Helper()
			resp := c.Do(method, "/v1/a/c/o", map[string]string{"PUT": "body"}[method])
			require.Equal(t, http.StatusServiceUnavailable, resp.Status)
			require.Equal(t, cause, resp.Header.Get("X-Unavailable-Cause"))
			require.Contains(t, resp.Body, text)
		}
		expect("PUT", "no-space", "Storage devices are full")
		expect("PUT", "no-space", "Storage devices are full") // they are error-limited now
		for _, m := range c.Nodes {
			m.Stop(daemon.ObjectServer)
		}
		expect("GET", "node-down", "Storage nodes did not respond")
	})
}

// The proxy of a trial has only the mandatory filters.
func TestMissingFeaturesAreRefused(t *testing.T) {
	trial.Run(t, 3, nil, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/o", "body")
		for _, tt := range []struct {
			request, header string
			status          int
			remedy          string
		}{
			{"PUT /c2", "X-Versions-Location: old", 412, "allow_versioned_writes"},
			{"POST /c", "X-Versions-Location: old", 412, "allow_versions = true"},
			{"POST /c", "X-History-Location: old", 412, "allow_versioned_writes"},
			{"POST /c", "X-Versions-Enabled: true", 400, "allow_object_versioning"},
			{"GET /c?versions", "", 400, "allow_object_versioning"},
			{"DELETE /c/o?version-id=1700000000.00000", "", 400, "allow_object_versioning"},
			{"PUT /c/o", "X-Symlink-Target: c/p", 400, "symlink"},
			{"PUT /c/o?multipart-manifest=put", "", 400, "slo"},
			{"DELETE /c/o?multipart-manifest=delete", "", 400, "slo"},
			{"GET /c/o?part-number=1", "", 400, "slo"},
			{"PUT /c/o?extract-archive=tar", "", 400, "bulk"},
			{"DELETE ?bulk-delete", "", 400, "bulk"},
			{"POST /c", "X-Container-Meta-Quota-Bytes: 1", 400, "container_quotas"},
			{"POST ", "X-Account-Quota-Count-Policy-Gold: 1", 400, "account_quotas"},
			{"POST /c", "X-Container-Meta-Web-Index: index.html", 400, "staticweb"},
			{"POST /c", "X-Container-Rfc-Compliant-Etags: true", 400, "etag_quoter"},
			{"POST ", `X-Account-Access-Control: {"admin":["a"]}`, 400, "tempauth"},

			// These need no filter.
			{"POST /c", "X-Versions-Location: ", 204, ""},
			{"POST /c", "X-Versions-Enabled: false", 204, ""},
			{"POST /c", "X-Remove-Container-Meta-Quota-Bytes: x", 204, ""},
			{"POST /c", "X-Container-Meta-Temp-Url-Key: secret", 204, ""},
			{"POST ", "X-Account-Access-Control: {}", 204, ""},
			{"GET /c/o?multipart-manifest=get&symlink=get&version-id=null", "", 200, "body"},
			{"PUT /c/copy", "X-Copy-From: c/o", 201, ""},
		} {
			method, path, _ := strings.Cut(tt.request, " ")
			var header []string
			if tt.header != "" {
				header = strings.SplitN(tt.header, ": ", 2)
			}
			got := c.Do(method, "/v1/a"+path, "", header...)
			require.Equal(t, tt.status, got.Status, "%s %s", tt.request, tt.header)
			require.Contains(t, got.Body, tt.remedy, "%s %s", tt.request, tt.header)
		}
		require.Equal(t, http.StatusNotFound, c.Do("HEAD", "/v1/a/c2", "").Status)
	})
}

// Without allow_versioned_writes, the container servers' allow_versions decides, as in Swift.
func TestAllowVersionsOfContainerServers(t *testing.T) {
	const location = "X-Versions-Location"
	allow := func(l *layout.Cluster) { l.Container = append(l.Container, "allow_versions = true") }
	trial.Run(t, 3, allow, func(t *testing.T, c *trial.Cluster) {
		c.Must("PUT", "/v1/a/old", "")
		c.Must("PUT", "/v1/a/c", "", location, "old")
		require.Equal(t, "old", c.Must("HEAD", "/v1/a/c", "").Header.Get(location))
		c.Must("PUT", "/v1/a/c/o", "one")
		c.Must("PUT", "/v1/a/c/o", "two")
		c.Must("DELETE", "/v1/a/c/o", "")
		require.Equal(t, "one", c.Must("GET", "/v1/a/c/o", "").Body)

		require.Equal(t, http.StatusPreconditionFailed, c.Do("POST", "/v1/a/c", "", "X-History-Location", "old").Status)
		c.Must("POST", "/v1/a/c", "", "X-Remove-Versions-Location", "x")
		require.Empty(t, c.Must("HEAD", "/v1/a/c", "").Header.Get(location))
	})
}
