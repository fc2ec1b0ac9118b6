// Package server implements the parts that account and container servers share: parsing the
// path (/device/partition/account[/container[/object]]), device checks, timestamps, listing
// parameters and formats, and the headers that are stored with a database.
package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/storage/ballast"
	"apus/impl/storage/devices"
	"apus/impl/swift"
	"apus/impl/telemetry/accesslog"
	"apus/impl/web"
)

// Base is embedded in the servers.
type Base struct {
	Host  *host.Host
	Swift *config.Swift
	Pool  *store.Pool

	name      string // "container-server"
	devices   devices.Config
	admission devices.Admission
	// replication is false if another server handles the requests of replicators.
	replication bool
	methods     map[string]Method
	allow       string
	logged      web.Handler // dispatch, wrapped with the access log
	bodies      replicatorrpc.BodyLimiter
}

// Method handles one HTTP method.
type Method func(ctx context.Context, req *web.Request) *web.Response

// New reads the options that both servers have: devices, mount_check,
// fallocate_reserve, replication_server.
func New(name string, h *host.Host, sw *config.Swift, opts *config.Section, ev *event.Sink) *Base {
	cfg := store.ReadConfig(h.FS, opts)
	b := &Base{
		Host: h, Swift: sw, Pool: store.NewPool(h, sw.Hasher, cfg, ev), name: name, devices: devices.ReadConfig(opts),
		replication: opts.Bool("replication_server", true), bodies: replicatorrpc.NewBodyLimiter(),
	}
	b.admission = devices.Admission{Config: b.devices, FS: h.FS, Log: h.Log}
	b.logged = accesslog.Wrap(h, opts, name, ev, web.HandlerFunc(b.dispatch))
	return b
}

// SetMethods sets the supported methods. It adds OPTIONS and, unless replication_server is
// off, REPLICATE.
func (b *Base) SetMethods(methods map[string]Method, replicate Replicate) {
	methods[http.MethodOptions] = b.options
	if b.replication {
		methods["REPLICATE"] = b.replicate(replicate)
	}
	b.methods = methods
	names := slices.Sorted(maps.Keys(methods))
	b.allow = strings.Join(names, ", ")
}

// AddUnlistedMethod adds a method that the Allow header omits, so that it stays the same as Swift's.
// Call it after SetMethods.
func (b *Base) AddUnlistedMethod(name string, method Method) { b.methods[name] = method }

// Devices returns the directory that holds the device directories.
func (b *Base) Devices() string { return b.devices.Root }

func (b *Base) options(context.Context, *web.Request) *web.Response {
	resp := web.HTML(http.StatusOK, "")
	resp.Header.Set("Allow", b.allow)
	resp.Header.Set("Server", b.name+"/"+swift.Release)
	return resp
}

// Serve dispatches the request to its method.
func (b *Base) Serve(ctx context.Context, req *web.Request) *web.Response {
	return b.logged.Serve(ctx, req)
}

// invalidNameText returns the response body for a path that is not UTF-8, which differs
// between upstream's servers.
func (b *Base) invalidNameText() string {
	if b.name == "account-server" {
		return "Invalid UTF8"
	}
	return "Invalid UTF8 or contains NULL"
}

func (b *Base) dispatch(ctx context.Context, req *web.Request) *web.Response {
	if !utf8.ValidString(req.Path) {
		return web.HTML(http.StatusPreconditionFailed, b.invalidNameText())
	}
	method := b.methods[req.Method]
	if method == nil {
		return web.NewResponse(http.StatusMethodNotAllowed)
	}
	device, _, _ := strings.Cut(strings.TrimPrefix(req.Path, "/"), "/")
	if !b.admission.Enter(device) {
		return web.NoStorage(device)
	}
	defer b.admission.Leave(device)
	return method(ctx, req)
}

// Fail returns the response for an error, and logs errors that an operator should see. A
// client disconnect is not logged.
func (b *Base) Fail(req *web.Request, err error) *web.Response {
	switch kind := swift.KindOf(err); {
	case errors.Is(err, context.Canceled):
	case kind == swift.Other, kind == swift.NoDevice, kind == swift.Corrupt, kind == swift.Unavailable:
		b.Host.Log.Error("Request failed", "server", b.name, "method", req.Method, "path", req.Path,
			"txn", req.Meta.TxnID, "error", err.Error())
	}
	return web.FromError(err)
}

// Target is a parsed request path. Container and Object may be empty.
type Target struct{ Device, Partition, Account, Container, Object string }

// Split parses a request path of minParts to maxParts segments. The fifth segment is an object
// name and may contain slashes.
func Split(req *web.Request, minParts, maxParts int) (Target, *web.Response) {
	parts := strings.SplitN(strings.TrimPrefix(req.Path, "/"), "/", maxParts)
	if maxParts < 5 {
		// One slash at the end is ignored.
		last := len(parts) - 1
		parts[last] = strings.TrimSuffix(parts[last], "/")
		if last >= minParts && parts[last] == "" {
			parts = parts[:last]
		}
	} else if len(parts) == maxParts && parts[maxParts-1] == "" {
		parts = parts[:maxParts-1]
	}
	bad := !strings.HasPrefix(req.Path, "/") || len(parts) < minParts
	for i, p := range parts {
		bad = bad || p == "" || i < 2 && (p == "." || p == "..") || maxParts < 5 && strings.Contains(p, "/")
	}
	if bad {
		return Target{}, web.Plain(http.StatusBadRequest, "Invalid path: %s", swift.QuotePath(req.Path))
	}
	var all [5]string
	copy(all[:], parts)
	t := Target{all[0], all[1], all[2], all[3], all[4]}
	if err := (swift.Path{Account: t.Account, Container: t.Container, Object: t.Object}).CheckReserved(true); err != nil {
		return t, web.Escaped(http.StatusBadRequest, err.Error())
	}
	return t, nil
}

// CheckDevice returns a 507 response if the device is unusable, and otherwise nil.
func (b *Base) CheckDevice(device string) *web.Response {
	err := b.devices.Check(b.Host, device)
	if err == nil {
		return nil
	}
	if !devices.IsAbsent(err) && !errors.Is(err, devices.ErrName) {
		b.Host.Log.Error("Device cannot be used", "server", b.name, "device", device, "error", err.Error())
	}
	return web.NoStorage(device)
}

// CheckSpace is like CheckDevice, but also checks that there is space for a write of a priority.
func (b *Base) CheckSpace(device string, p ballast.Priority) *web.Response {
	return b.checkSpaceFor(device, p, 0)
}

// checkSpaceFor is like CheckSpace, for a request that will store size bytes. A deletion writes
// to the databases after an object server has admitted it, so it is not checked again.
func (b *Base) checkSpaceFor(device string, p ballast.Priority, size int64) *web.Response {
	if errResp := b.CheckDevice(device); errResp != nil || p >= ballast.Freeing {
		return errResp
	}
	switch err := ballast.Admit(b.Host.FS, b.devices.Dir(device), b.devices.Reserve, p, size); {
	case errors.Is(err, ballast.ErrFull):
		return web.DeviceFull(device)
	case err != nil:
		return web.NoStorage(device)
	}
	return nil
}

// Recover replays the write-ahead logs of all devices. It must run before any request is
// served, because other daemons, including Python Swift's, read only the database files.
func (b *Base) Recover(ctx context.Context) {
	err := b.devices.Recover(ctx, b.Host, func(name string) {
		b.Pool.Recover(ctx, []string{name})
		ballast.Take(b.Host.FS, b.devices.Dir(name))
	})
	if err != nil {
		b.Host.Log.Error("Cannot list devices", "dir", b.devices.Root, "error", err.Error())
	}
}

// Timestamp parses the X-Timestamp of a request.
func Timestamp(req *web.Request) (swift.Timestamp, *web.Response) {
	text := req.Header.Get("X-Timestamp")
	if _, ok := req.Header["X-Timestamp"]; !ok {
		return swift.Timestamp{}, web.Plain(http.StatusBadRequest, "Missing X-Timestamp header")
	}
	ts, err := swift.ParseTimestamp(text)
	if err != nil {
		return swift.Timestamp{}, web.Plain(http.StatusBadRequest, "Invalid X-Timestamp header")
	}
	return ts, nil
}

// Policy returns the storage policy index in a request's header, or -1 if there is none. The
// policy must exist.
func (b *Base) Policy(req *web.Request) (int, *web.Response) {
	const name = swift.BackendStoragePolicyIndex
	text := req.Header.Get(name)
	if text == "" {
		return -1, nil
	}
	n, err := strconv.Atoi(strings.TrimSpace(text))
	switch {
	case err != nil:
		return -1, web.Plain(http.StatusBadRequest, "Invalid %s '%s'", name, text)
	case b.Swift.Policies.ByIndex(n) == nil:
		return -1, web.Plain(http.StatusBadRequest, "Invalid %s %d", name, n)
	}
	return n, nil
}

// Collect returns the request headers that are stored with the database, timestamped with at.
// kind is "account" or "container". extra holds the lower-case names to store in addition to
// user and system metadata.
func Collect(req *web.Request, kind string, extra map[string]bool, at swift.Timestamp) broker.Metadata {
	out := broker.Metadata{}
	for name := range req.Header {
		if isStored(name, kind, extra) {
			out.Set(swift.Title(name), req.Header.Get(name), at)
		}
	}
	return out
}

// Restore copies stored headers into a response header.
func Restore(h http.Header, meta broker.Metadata, kind string, extra map[string]bool) {
	for name, v := range meta {
		if v.Value != "" && isStored(name, kind, extra) {
			h.Set(name, v.Value)
		}
	}
}

func isStored(name, kind string, extra map[string]bool) bool {
	lower := strings.ToLower(name)
	for _, prefix := range []string{"x-" + kind + "-meta-", "x-" + kind + "-sysmeta-"} {
		if strings.HasPrefix(lower, prefix) && len(lower) > len(prefix) {
			return true
		}
	}
	return extra[lower]
}

// IntHeader parses a header that must be an integer.
func IntHeader(req *web.Request, name string) (int64, *web.Response) {
	n, err := strconv.ParseInt(strings.TrimSpace(req.Header.Get(name)), 10, 64)
	if err != nil {
		return 0, web.Plain(http.StatusBadRequest, "%s", fmt.Sprintf("Invalid %s header", name))
	}
	return n, nil
}
