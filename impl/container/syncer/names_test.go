package syncer_test

import (
	"strings"
	"testing"
	"time"
)

// Metadata names that are not HTTP tokens are synced, and the remote's responses with such names
// are understood.
func TestMetadataNamesThatAreNotTokens(t *testing.T) {
	names := []string{"X-Object-Meta-Café", "X-Object-Meta-A/b", "X-Object-Meta-Tag[0]"}
	bodies := []string{"", "content", strings.Repeat("long", 50_000)}
	for _, options := range []map[string]string{nil, {"sync_proxy": "http://" + gatewayAddr}} {
		withCluster(t, byRealm, func(r *fixture) {
			for i, name := range names {
				r.Must("PUT", from+"/"+string(rune('a'+i)), bodies[i], name, "value")
			}
			r.withGateway(gatewayAddr, func(*gateway) {
				r.pass(options)
				r.checkSynced(len(names))
				for i, name := range names {
					if got := r.Must("GET", to+"/"+string(rune('a'+i)), ""); got.Body != bodies[i] || strings.Join(got.Header[name], ",") != "value" {
						t.Errorf("%s: the destination has %d bytes and %v", name, len(got.Body), got.Header)
					}
				}
				time.Sleep(time.Second)
				r.Must("PUT", from+"/a", "anew")
				r.pass(options)
				r.checkSynced(len(names))
			})
		})
	}
}
