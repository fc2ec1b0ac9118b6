package s3api

import (
	"fmt"
	"net/http"
	"testing"

	"apus/impl/client/info"
	"apus/impl/web"
)

// One primary of the parts container is down and another has missed its creation: rows find no quorum
// until the container's PUT is repeated. That must not happen without a majority of the primaries.
func TestUploadCreatesMissingReplicaOfPartsContainer(t *testing.T) {
	for _, majority := range []bool{true, false} {
		t.Run(fmt.Sprint("majority=", majority), func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			_, id := w.uploadParts("/bucket/key", nil, "part")
			refused, created := false, false
			w.Fail = func(r *web.Request) int {
				switch _, p, _ := r.Swift(); {
				case !p.IsContainer() || p.Container != "bucket+segments":
				case r.Method == http.MethodPut:
					created = true
				case r.Method == "UPDATE" && !created, refused && !majority && r.Header.Get(info.MajorityHeader) != "":
					refused = true
					return http.StatusServiceUnavailable
				}
				return 0
			}
			got := w.s3("PUT", "/bucket/key?partNumber=2&uploadId="+id, "more")
			if !refused || created != majority || (got.Status == http.StatusOK) != majority {
				t.Errorf("status %d, row refused %v, container PUT %v", got.Status, refused, created)
			}
		})
	}
}

func TestManifestOfDeletedObjectOnStaleReplicaIsNotBroken(t *testing.T) {
	for deleted, want := range map[bool]int{true: http.StatusNotFound, false: http.StatusConflict} {
		t.Run(fmt.Sprint("deleted=", deleted), func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.upload("/bucket/key", nil, "part")
			w.Fail = func(r *web.Request) int {
				if _, p, _ := r.Swift(); p.IsObject() && (p.Container == "bucket+segments" || deleted && info.RequiresMajority(r)) {
					return http.StatusNotFound
				}
				return 0
			}
			if got := w.s3("GET", "/bucket/key", "").Status; got != want {
				t.Errorf("status %d, want %d", got, want)
			}
		})
	}
}

func TestRepeatedReadServesOnlyObjectThatPolicyHasChecked(t *testing.T) {
	for overwritten, want := range map[bool]int{false: http.StatusOK, true: http.StatusServiceUnavailable} {
		t.Run(fmt.Sprint("overwritten=", overwritten), func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.upload("/bucket/key", nil, "part")
			w.putPolicy(rule("Deny", "GetObject", condition(`"StringEquals":{"s3:ExistingObjectTag/secret":"yes"}`)))
			missed := false
			w.Fail = func(r *web.Request) int {
				if _, p, _ := r.Swift(); p.IsObject() && p.Container == "bucket+segments" && !missed {
					missed = true
					return http.StatusNotFound
				}
				return 0
			}
			w.before = func(r *web.Request) {
				if overwritten && missed && swiftPath(r).Object == "key" {
					w.before = nil
					w.ok("PUT", "/bucket/key", "secret", tagHeader, "secret=yes")
				}
			}
			if got := w.s3("GET", "/bucket/key", "").Status; got != want {
				t.Errorf("status %d, want %d", got, want)
			}
		})
	}
}
