// Package profile is the xprofile filter. It serves CPU and memory profiles of the process
// under /__profile__ (option path):
//
//	/__profile__                     the index, as HTML, or as text with Accept: text/plain
//	/__profile__/heap                a profile for "go tool pprof"; likewise allocs, block,
//	                                 goroutine, mutex, threadcreate; ?debug=1 is text
//	/__profile__/profile?seconds=30  a CPU profile, starting now
//	/__profile__/trace?seconds=1     an execution trace for "go tool trace"
//
// Profiles describe only the process, but should not be public: they are served only to
// loopback clients, unless allow_remote is true. A reverse proxy on the same machine is a
// loopback client too, so do not let it forward this path. max_seconds (60) limits the
// duration of a measurement. The options of Swift's Python profiler are accepted and ignored.
package profile

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/web"
)

const (
	defaultMaxSeconds = 60
	maxSecondsLimit   = 3600
	cpuSeconds        = 30
	traceSeconds      = 1
	binaryType        = "application/octet-stream"
	textType          = "text/plain; charset=utf-8"
)

type settings struct {
	path        string
	allowRemote bool
	maxSeconds  float64
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New reads path, allow_remote and max_seconds.
func New(_ *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := &settings{
		path:        strings.ReplaceAll(opts.String("path", "__profile__"), "/", ""),
		allowRemote: opts.Bool("allow_remote", false), maxSeconds: opts.Float("max_seconds", defaultMaxSeconds, 0, maxSecondsLimit),
	}
	if s.path == "" {
		opts.Fail("path", "must not be empty")
	}
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

// Serve handles requests under the configured path.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	first, name, _ := strings.Cut(strings.TrimPrefix(req.Path, "/"), "/")
	if first != f.path || req.ForS3() {
		return f.next.Serve(ctx, req)
	}
	switch {
	case !f.allowRemote && !isLocal(req.RemoteAddr):
		return web.Plain(http.StatusForbidden, "Profiles are served only to local clients; set allow_remote to allow others.")
	case req.Method != http.MethodGet && req.Method != http.MethodHead:
		resp := web.NewResponse(http.StatusMethodNotAllowed)
		resp.Header.Set("Allow", "GET, HEAD")
		return resp
	case name == "":
		return f.index(req)
	case name == "profile":
		return f.measure(ctx, req, cpu, cpuSeconds)
	case name == "trace":
		return f.measure(ctx, req, executionTrace, traceSeconds)
	}
	return serveProfile(req, name)
}

// isLocal reports whether addr is a loopback address.
func isLocal(addr string) bool {
	hostname, _, err := net.SplitHostPort(addr)
	if err != nil {
		hostname = addr
	}
	ip, err := netip.ParseAddr(hostname)
	return err == nil && ip.Unmap().IsLoopback()
}

// index lists the profiles and how many entries they have.
func (f *filter) index(req *web.Request) *web.Response {
	profiles := pprof.Profiles()
	slices.SortFunc(profiles, func(a, b *pprof.Profile) int { return strings.Compare(a.Name(), b.Name()) })
	plain := strings.HasPrefix(req.Header.Get("Accept"), "text/plain")
	var b strings.Builder
	line := func(name, query, description string) {
		link := "/" + f.path + "/" + name + query
		if plain {
			fmt.Fprintf(&b, "%s\t%s\n", link, description)
			return
		}
		fmt.Fprintf(&b, "<tr><td><a href=\"%s\">%s</a></td><td>%s</td></tr>\n", html.EscapeString(link), html.EscapeString(name), html.EscapeString(description))
	}
	for _, p := range profiles {
		line(p.Name(), "?debug=1", strconv.Itoa(p.Count()))
	}
	line("profile", "?seconds="+strconv.Itoa(cpuSeconds), "CPU time")
	line("trace", "?seconds="+strconv.Itoa(traceSeconds), "execution trace")
	if plain {
		return web.Text(http.StatusOK, b.String(), textType)
	}
	return web.Text(http.StatusOK, "<!DOCTYPE html>\n<title>Profiles</title>\n<table>\n"+b.String()+"</table>\n", "text/html; charset=utf-8")
}

// serveProfile serves one of the profiles that the runtime always collects.
func serveProfile(req *web.Request, name string) *web.Response {
	p := pprof.Lookup(name)
	if p == nil {
		return web.Plain(http.StatusNotFound, "There is no profile %s.", name)
	}
	debug := 0
	if v := req.Query().Get("debug"); v != "" {
		var err error
		if debug, err = strconv.Atoi(v); err != nil || debug < 0 {
			return web.Plain(http.StatusBadRequest, "debug must be 0, 1 or 2")
		}
	}
	if name == "heap" && config.Truth(req.Query().Get("gc")) {
		runtime.GC()
	}
	var b buffer
	if err := p.WriteTo(&b, debug); err != nil {
		return web.Plain(http.StatusInternalServerError, "%s", err)
	}
	if debug > 0 {
		return b.response(textType)
	}
	return b.response(binaryType)
}

// measure runs a measurement for the requested number of seconds.
func (f *filter) measure(ctx context.Context, req *web.Request, m measurement, seconds float64) *web.Response {
	seconds = min(seconds, f.maxSeconds)
	if v := req.Query().Get("seconds"); v != "" {
		var err error
		if seconds, err = strconv.ParseFloat(v, 64); err != nil || !(seconds >= 0 && seconds <= f.maxSeconds) {
			return web.Plain(http.StatusBadRequest, "seconds must be a number up to %g", f.maxSeconds)
		}
	}
	var b buffer
	if err := m.start(&b); err != nil {
		return web.Plain(http.StatusConflict, "%s", err) // another measurement is running
	}
	_ = host.Sleep(ctx, time.Duration(seconds*float64(time.Second))) // ends early if the client disconnects
	m.stop()
	return b.response(binaryType)
}

// buffer holds a profile of up to maxProfile bytes.
type buffer struct {
	bytes.Buffer
	full bool
}

const maxProfile = 64 << 20

// Write discards all further data once the limit is exceeded.
func (b *buffer) Write(p []byte) (int, error) {
	if b.full = b.full || b.Len()+len(p) > maxProfile; b.full {
		return len(p), nil
	}
	return b.Buffer.Write(p)
}

func (b *buffer) response(contentType string) *web.Response {
	if b.full {
		return web.Plain(http.StatusInternalServerError, "The profile is larger than %d bytes.", maxProfile)
	}
	return web.Text(http.StatusOK, b.String(), contentType)
}
