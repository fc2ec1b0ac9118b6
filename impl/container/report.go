package container

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/server"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

// Report returns the headers of an account update for a container.
func Report(info *broker.ContainerInfo, agent string) http.Header {
	h := http.Header{}
	h.Set("X-Put-Timestamp", info.PutTimestamp.Internal())
	h.Set("X-Delete-Timestamp", info.DeleteTimestamp.Internal())
	h.Set("X-Object-Count", strconv.FormatInt(info.ObjectCount, 10))
	h.Set("X-Bytes-Used", strconv.FormatInt(info.BytesUsed, 10))
	h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(info.Policy))
	h.Set("User-Agent", agent)
	return h
}

// updateAccounts sends an update to the account servers that the request names. It returns an
// error response if the headers that name them are inconsistent or none of them has the
// account, and otherwise nil.
func (s *Server) updateAccounts(ctx context.Context, req *web.Request, t server.Target, result outcome) *web.Response {
	partition := req.Header.Get("X-Account-Partition")
	hosts := config.SplitList(req.Header.Get("X-Account-Host"))
	devices := config.SplitList(req.Header.Get("X-Account-Device"))
	if len(hosts) != len(devices) {
		s.Host.Log.Error("Account update skipped: the numbers of hosts and devices differ", "hosts", hosts, "devices", devices)
		return web.NewResponse(http.StatusBadRequest)
	}
	if partition == "" || len(hosts) == 0 {
		return nil
	}
	h := Report(result.info, "container-server")
	h.Set("X-Trans-Id", orDash(req.Header.Get("X-Trans-Id")))
	h.Set("Referer", req.Method+" "+swift.QuotePath(req.Path))
	if strings.EqualFold(req.Header.Get("X-Account-Override-Deleted"), "yes") {
		h.Set("X-Account-Override-Deleted", "yes")
	}
	statuses := make([]int, len(hosts))
	var wg panics.WaitGroup
	for i := range hosts {
		wg.Go(func() {
			statuses[i] = s.updateAccount(ctx, &backend.Request{
				Method: http.MethodPut, Addr: hosts[i], Header: h,
				Path: "/" + devices[i] + "/" + partition + "/" + t.Account + "/" + t.Container,
			})
		})
	}
	wg.Wait()
	for _, st := range statuses {
		if st != http.StatusNotFound {
			return nil
		}
	}
	resp := web.NewResponse(http.StatusNotFound)
	if req.Header[quorum.Header] != nil {
		resp.Header.Set(merge.AppliedStatus, strconv.Itoa(result.status))
	}
	return resp
}

// updateAccount sends one account update and returns the response status, or 0 if there was no
// response.
func (s *Server) updateAccount(ctx context.Context, r *backend.Request) int {
	status, err := s.accounts.DoUnlessHung(ctx, r)
	if err != nil {
		s.Host.Log.Error("Account update failed, will be tried again later", "node", r.Addr, "path", r.Path, "error", err.Error())
		return 0
	}
	if status/100 != 2 && status != http.StatusNotFound {
		s.Host.Log.Error("Account update failed, will be tried again later", "node", r.Addr, "path", r.Path, "status", status)
	}
	return status
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
