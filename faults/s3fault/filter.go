package s3fault

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"apus/impl/web"
)

// Filter injects faults in front of the pipeline of a proxy server.
func (in *Injector) Filter(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) (resp *web.Response) {
		if in.hasRules.Load() {
			resp = in.serve(ctx, req, next)
		} else {
			resp = next.Serve(ctx, req)
		}
		if in.mustClose() {
			resp.Header.Set("Connection", "close")
		}
		return resp
	})
}

// serve translates between the types of packages web and net/http, so that RoundTrip can do the work.
func (in *Injector) serve(ctx context.Context, req *web.Request, next web.Handler) *web.Response {
	outer := &http.Request{
		Method: req.Method, Host: req.Host, URL: &url.URL{Path: req.Path, RawQuery: req.RawQuery}, Header: req.Header,
		ContentLength: req.ContentLength, Body: http.NoBody,
	}
	if req.ContentLength != 0 {
		outer.Body = io.NopCloser(req.Body)
	}
	outer = outer.WithContext(ctx)
	forSwift := bucketInHost(outer, in.Domains) == "" && isForSwift(outer)
	var served *web.Response
	var wrapped *http.Response // served, as RoundTrip has got it
	resp, err := in.RoundTrip(outer, func(passed *http.Request) (*http.Response, error) {
		if passed != outer {
			req.Body = passed.Body
		}
		served = next.Serve(passed.Context(), req)
		wrapped = &http.Response{StatusCode: served.Status, ContentLength: served.ContentLength, Body: served.Body}
		return wrapped, nil
	})
	switch {
	case err != nil:
		panic(http.ErrAbortHandler)
	case resp == wrapped:
		served.Body = resp.Body
		return served
	case forSwift:
		injected := web.NewResponse(resp.StatusCode)
		allowOrigin(injected.Header, outer.Header.Get("Origin"))
		return injected
	}
	return &web.Response{Status: resp.StatusCode, Header: resp.Header, ContentLength: resp.ContentLength, Body: resp.Body}
}
