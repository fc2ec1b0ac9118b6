// Package account implements the account server, which serves account databases over HTTP to
// proxies, container servers and daemons. Paths have the form
// /device/partition/account[/container]; a PUT with a container updates one row. Writes are
// ordered by X-Timestamp. Other replicas use REPLICATE; see package replication.
package account

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/server"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// Server is the account server.
type Server struct{ *server.Base }

var _ web.Handler = (*Server)(nil)

// New reads the options devices, mount_check, fallocate_reserve and
// replication_server.
func New(h *host.Host, sw *config.Swift, opts *config.Section, ev *event.Sink) (*Server, error) {
	s := &Server{server.New("account-server", h, sw, opts, ev)}
	repl := replicatorrpc.New(h, s.Pool, s.Devices(), broker.AccountsDir)
	s.SetMethods(map[string]server.Method{
		http.MethodPut: s.put, http.MethodPost: s.post, http.MethodGet: s.get,
		http.MethodHead: s.head, http.MethodDelete: s.delete,
	}, repl.Serve)
	return s, nil
}

// Close closes the databases. Call it after all requests have finished.
func (s *Server) Close(context.Context) error { return s.Pool.Close() }

func (s *Server) account(t server.Target) *store.Account {
	return s.Pool.Account(t.Device, t.Partition, t.Account)
}

// goneResponse returns a response for an account that does not exist. deleted is set if it was
// deleted rather than never created. As in upstream, only these responses spell the charset in
// lower case, and the body of a 404 is empty.
func goneResponse(status int, deleted bool, body string) *web.Response {
	resp := web.Text(status, body, "text/html; charset=utf-8")
	if deleted {
		resp.Header.Set("X-Account-Status", "Deleted")
	}
	return resp
}

// result returns the response of a transaction, or the response for the error that ended it.
func (s *Server) result(req *web.Request, resp *web.Response, err error) *web.Response {
	if err != nil && resp != nil { // the transaction failed after the response was built
		resp.Abandon()
	}
	switch {
	case swift.Is(err, swift.NotFound):
		return goneResponse(http.StatusNotFound, false, "")
	case err != nil:
		return s.Fail(req, err)
	}
	return resp
}

func (s *Server) put(ctx context.Context, req *web.Request) *web.Response {
	t, errResp := server.Split(req, 3, 4)
	if errResp != nil {
		return errResp
	}
	priority := ballast.DatabasePriorityOf(req.Header, t.Account)
	mayReportDeletion := t.Container != "" && (s.Swift.Policies.HasStrong() || ballast.Enabled(s.Host.FS))
	if mayReportDeletion || t.Account == swift.UploadsAccount {
		priority = ballast.Freeing
	}
	if errResp := s.CheckSpace(t.Device, priority); errResp != nil {
		return errResp
	}
	if t.Container != "" {
		return s.putContainer(ctx, req, t)
	}
	at, errResp := server.Timestamp(req)
	if errResp != nil {
		return errResp
	}
	a, meta := s.account(t), server.Collect(req, "account", nil, at)
	var resp *web.Response
	update := func(x *broker.AccountTx) (err error) {
		resp, err = s.putExisting(x, at, meta)
		return err
	}
	err := a.Update(ctx, update)
	if swift.Is(err, swift.NotFound) {
		if err = a.Create(ctx, at, meta, s.Swift.Limits); err == nil {
			return web.NewResponse(http.StatusCreated)
		}
		if swift.Is(err, swift.Conflict) { // another request created it first
			err = a.Update(ctx, update)
		}
	}
	if err != nil {
		return s.Fail(req, err)
	}
	return resp
}

// putExisting applies a PUT to an account that has a database.
func (s *Server) putExisting(x *broker.AccountTx, at swift.Timestamp, meta broker.Metadata) (*web.Response, error) {
	info, err := x.Info()
	if err != nil {
		return nil, err
	}
	if info.StatusDeleted() {
		return goneResponse(http.StatusForbidden, true, "Recently deleted"), nil
	}
	if err := x.SetPutTimestamp(at); err != nil {
		return nil, err
	}
	if err := x.UpdateMetadata(meta, s.Swift.Limits); err != nil {
		return nil, err
	}
	return web.NewResponse(http.StatusAccepted), nil
}

// putContainer updates one row.
func (s *Server) putContainer(ctx context.Context, req *web.Request, t server.Target) *web.Response {
	row, at, errResp := s.parseRow(req, t.Container)
	if errResp != nil {
		return errResp
	}
	a := s.account(t)
	deleted, err := a.Deleted(ctx)
	if swift.Is(err, swift.NotFound) && strings.HasPrefix(t.Account, ".") {
		deleted = false
		if err = a.Create(ctx, at, nil, s.Swift.Limits); swift.Is(err, swift.Conflict) {
			err = nil
		}
	}
	if err == nil && deleted && !strings.EqualFold(req.Header.Get("X-Account-Override-Deleted"), "yes") {
		return web.NewResponse(http.StatusNotFound)
	}
	if err == nil {
		err = a.PutContainer(ctx, row)
	}
	if err != nil {
		return s.Fail(req, err)
	}
	if row.DeleteTimestamp.After(row.PutTimestamp) {
		return web.NewResponse(http.StatusNoContent)
	}
	return web.NewResponse(http.StatusCreated)
}

// parseRow parses the headers of a row update. X-Timestamp is optional.
func (s *Server) parseRow(req *web.Request, name string) (row broker.ContainerRow, at swift.Timestamp, errResp *web.Response) {
	if at, errResp = server.Timestamp(req); errResp != nil && req.Header.Get("X-Timestamp") != "" {
		return row, at, errResp
	} else if errResp != nil {
		at = swift.TimestampOf(s.Host.Clock.Now())
	}
	row.Name = name
	for _, h := range []struct {
		name string
		to   *swift.Timestamp
	}{{"X-Put-Timestamp", &row.PutTimestamp}, {"X-Delete-Timestamp", &row.DeleteTimestamp}} {
		var err error
		if *h.to, err = swift.ParseTimestamp(req.Header.Get(h.name)); err != nil {
			return row, at, web.Plain(http.StatusBadRequest, "Invalid %s header", h.name)
		}
	}
	if row.ObjectCount, errResp = server.IntHeader(req, "X-Object-Count"); errResp != nil {
		return row, at, errResp
	}
	if row.BytesUsed, errResp = server.IntHeader(req, "X-Bytes-Used"); errResp != nil {
		return row, at, errResp
	}
	if text := req.Header.Get(swift.BackendStoragePolicyIndex); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil {
			return row, at, web.Plain(http.StatusBadRequest, "Invalid X-Backend-Storage-Policy-Index %q", text)
		}
		row.Policy = n
	}
	return row, at, nil
}

func (s *Server) post(ctx context.Context, req *web.Request) *web.Response {
	t, errResp := server.Split(req, 3, 3)
	if errResp != nil {
		return errResp
	}
	at, errResp := server.Timestamp(req)
	if errResp != nil {
		return errResp
	}
	if errResp := s.CheckSpace(t.Device, ballast.DatabasePriorityOf(req.Header, t.Account)); errResp != nil {
		return errResp
	}
	return s.modify(ctx, req, t, func(x *broker.AccountTx) (*web.Response, error) {
		return web.NewResponse(http.StatusNoContent), x.UpdateMetadata(server.Collect(req, "account", nil, at), s.Swift.Limits)
	})
}

// modify runs fn in a write transaction if the account exists.
func (s *Server) modify(ctx context.Context, req *web.Request, t server.Target, fn func(*broker.AccountTx) (*web.Response, error)) *web.Response {
	var resp *web.Response
	err := s.account(t).Update(ctx, func(x *broker.AccountTx) error {
		info, err := x.Info()
		if err != nil {
			return err
		}
		if info.Deleted() {
			resp = goneResponse(http.StatusNotFound, info.StatusDeleted(), "")
			return nil
		}
		resp, err = fn(x)
		return err
	})
	return s.result(req, resp, err)
}

func (s *Server) delete(ctx context.Context, req *web.Request) *web.Response {
	t, errResp := server.Split(req, 3, 3)
	if errResp != nil {
		return errResp
	}
	if errResp := s.CheckDevice(t.Device); errResp != nil {
		return errResp
	}
	at, errResp := server.Timestamp(req)
	if errResp != nil {
		return errResp
	}
	return s.modify(ctx, req, t, func(x *broker.AccountTx) (*web.Response, error) {
		if err := x.MarkDeleted(at); err != nil {
			return nil, err
		}
		info, err := x.Info()
		return goneResponse(http.StatusNoContent, info.StatusDeleted(), ""), err
	})
}
