// Package listendpoints is the list_endpoints filter. GET
// /endpoints/[v1/|v2/]account[/container[/object]] returns the nodes that store the path, for
// programs inside the cluster. The filter performs no authorization, so a proxy that has it
// must not be exposed to untrusted clients. list_endpoints_path sets the path prefix.
//
// Version 1, the default, returns a list of URLs of the form
// "http://ip:port/device/partition/account/container/object". Version 2 returns {"endpoints":
// that list, "headers": the headers to send to them}.
package listendpoints

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

type settings struct {
	prefix string // begins and ends with a slash
	swift  *config.Swift
	rings  middleware.Rings
}

type filter struct {
	*settings
	next web.Handler
}

var _ middleware.Constructor = New

// New reads list_endpoints_path.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	s := &settings{prefix: opts.String("list_endpoints_path", "/endpoints/"), swift: env.Swift, rings: env.Rings}
	if !strings.HasSuffix(s.prefix, "/") {
		s.prefix += "/"
	}
	if s.rings == nil {
		return nil, errors.New("list_endpoints requires rings; use it only in a proxy pipeline")
	}
	return func(next web.Handler) web.Handler { return &filter{s, next} }, nil
}

// Serve handles requests under the configured path prefix.
func (f *filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	text, ok := strings.CutPrefix(req.Path, f.prefix)
	if !ok || req.ForS3() {
		return f.next.Serve(ctx, req)
	}
	if req.Method != http.MethodGet {
		resp := web.NewResponse(http.StatusMethodNotAllowed)
		resp.Header.Set("Allow", http.MethodGet)
		return resp
	}
	version, path, problem := parse(text)
	if problem != "" {
		return web.Escaped(http.StatusBadRequest, problem)
	}
	name, headers := "account", map[string]string{}
	switch {
	case path.IsObject():
		c := info.Container(ctx, f.next, req, path.Account, path.Container)
		p := f.swift.Policies.ByIndex(c.PolicyIndex)
		if p == nil || c.Status >= 500 {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		name, headers[swift.BackendStoragePolicyIndex] = p.RingName(), strconv.Itoa(p.Index)
	case path.IsContainer():
		name = "container"
	}
	r, err := f.rings.Ring(name)
	if err != nil {
		req.Meta.Log.Error("cannot load ring", "ring", name, "err", err)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	list := endpoints(r, r.Partition(f.swift.Hasher.Hash(path)), path)
	if version == 1 {
		return jsonResponse(list)
	}
	return jsonResponse(map[string]any{"endpoints": list, "headers": headers})
}

// parse parses "[version/]account[/container[/object]]". A first segment that begins with "v"
// and has no "_" is treated as a version. problem is the message for the client if the path is
// invalid.
func parse(text string) (version int, path swift.Path, problem string) {
	const noAccount = "No account specified"
	word, rest, _ := strings.Cut(text, "/")
	if word == "" {
		return 0, path, noAccount
	}
	number, err := strconv.ParseFloat(strings.TrimLeft(word, "v"), 64)
	switch {
	case err == nil && number == 1:
		version = 1
	case err == nil && number == 2:
		version = 2
	case strings.HasPrefix(word, "v") && !strings.Contains(word, "_"):
		return 0, path, fmt.Sprintf("Unsupported version '%s'", word)
	default:
		version, rest = 1, text
	}
	path, err = swift.ParsePath("/" + rest)
	if err != nil {
		return 0, path, noAccount
	}
	return version, path, ""
}

func endpoints(r *ring.Ring, partition uint32, path swift.Path) []string {
	list := []string{}
	for _, d := range r.Primaries(partition) {
		list = append(list, fmt.Sprintf("http://%s/%s/%d%s", d.Addr(), d.Device, partition, swift.QuotePath(path.String())))
	}
	return list
}

func jsonResponse(v any) *web.Response {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return web.FromError(err)
	}
	return web.Text(http.StatusOK, strings.TrimSuffix(b.String(), "\n"), "application/json")
}
