package container

import (
	"net/http"
	"strconv"

	"apus/impl/db/merge"
	"apus/impl/db/server"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// priority returns how much of the device's reserve a write may use.
func (s *Server) priority(req *web.Request, t server.Target) ballast.Priority {
	if req.Method == http.MethodDelete || req.Header.Get(merge.CancelDeletion) != "" {
		return ballast.Freeing
	}
	p := ballast.DatabasePriorityOf(req.Header, t.Account)
	policy, _ := strconv.Atoi(req.Header.Get(swift.BackendStoragePolicyIndex)) // 0 if the header is missing
	if t.Object != "" && s.Swift.Policies.IsStrong(policy) {                   // the object is stored, so it is too late to refuse the write
		return max(p, ballast.Metadata)
	}
	return p
}
