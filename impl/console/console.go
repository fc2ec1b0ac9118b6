// Package console is the web console. A proxy serves it on a port of its own.
//
// It has no rights of its own. It signs requests to the S3, Swift, IAM and STS APIs with the user's key, and passes them to the
// proxy's pipeline with the browser's address, so that policies see the real client. Even the state of the cluster comes from
// actions that the iam filter authorizes; see package operations.
//
// Pages are rendered here, by html/template. The script adds uploads, dialogs and live updates. Names travel only in
// percent-encoded form, because browsers change the newlines of form values. Stored content is served in a sandbox, and inline
// only if it is an image, sound or video that cannot have a script.
package console

import (
	"cmp"
	"context"
	"errors"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/console/operations"
	"apus/impl/daemon"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

// Console implements [daemon.Console].
type Console struct {
	*operations.Service
	env daemon.ConsoleEnv
	// endpoint is the public URL of the S3 API, or "" to derive it from the console's.
	endpoint, region, anonymousAccount string
	s3ACL                              bool
	oidc                               *oidcLogin // nil unless it is configured
	sessions                           sessions
	attempts                           attempts
	routes                             map[string]route
	templates                          func() map[string]*template.Template
}

// New returns the console of a proxy.
func New(env daemon.ConsoleEnv) (daemon.Console, error) { return NewForLab(env, "", nil) }

// NewForLab returns the console of an all-in-one cluster, which the owners of an account control.
func NewForLab(env daemon.ConsoleEnv, account string, lab operations.Lab) (daemon.Console, error) {
	opts := env.Options
	c := &Console{
		Service: operations.New(env.Host, env.SwiftDir, cmp.Or(opts.AdminAccount, account), lab), env: env,
		endpoint: opts.Endpoint, region: env.S3.String("location", "us-east-1"), anonymousAccount: env.S3.String("anonymous_account", ""),
		s3ACL: env.S3.Bool("s3_acl", false), routes: routes(), templates: sync.OnceValue(parseTemplates),
	}
	c.sessions.life = opts.SessionLife
	var err error
	c.oidc, err = newOIDCLogin(env)
	return c, err
}

// route serves a method and a path.
type route struct {
	serve  func(*visit) (*web.Response, error)
	public bool // it needs no session
}

func routes() map[string]route {
	all := map[string]route{
		"GET /login": {(*visit).loginPage, true}, "POST /login": {(*visit).login, true}, "POST /logout": {(*visit).logout, true},
		"GET /oidc/start": {(*visit).startOIDC, true}, "GET /oidc/callback": {(*visit).finishOIDC, true},
	}
	for name, serve := range map[string]func(*visit) (*web.Response, error){
		"GET /": (*visit).bucketsPage, "POST /bucket/create": (*visit).createBucket, "POST /bucket/delete": (*visit).deleteBucket,
		"POST /bucket/empty": (*visit).emptyBucket, "GET /zip": (*visit).zip, "POST /zip": (*visit).zip,
		"GET /browse": (*visit).browsePage, "POST /folder": (*visit).createFolder, "POST /delete": (*visit).deleteObjects,
		"GET /object": (*visit).objectPage, "GET /content": (*visit).content, "POST /share": (*visit).share,
		"POST /version/restore": (*visit).restoreVersion, "POST /version/delete": (*visit).deleteVersion,
		"POST /tags": (*visit).setTags, "POST /hold": (*visit).setLegalHold, "POST /retention": (*visit).setRetention,
		"PUT /upload": (*visit).upload, "POST /upload/start": (*visit).startUpload, "POST /upload/complete": (*visit).completeUpload, "POST /upload/abort": (*visit).abortUpload,
		"GET /settings": (*visit).settingsPage, "POST /settings/versioning": (*visit).setVersioning, "POST /settings/quota": (*visit).setQuota,
		"POST /settings/public": (*visit).setPublic, "POST /settings/policy": (*visit).setBucketPolicy,
		"POST /settings/rule/add": (*visit).addRule, "POST /settings/rule/delete": (*visit).deleteRule,
		"GET /users": (*visit).usersPage, "GET /user": (*visit).userPage, "POST /user/create": (*visit).createUser, "POST /key/create": (*visit).createKey,
		"GET /groups": (*visit).groupsPage, "GET /group": (*visit).groupPage, "GET /roles": (*visit).rolesPage, "GET /role": (*visit).rolePage, "GET /keys": (*visit).keysPage,
		"GET /policies": (*visit).policiesPage, "GET /policy": (*visit).policyPage, "POST /action": (*visit).act,
		"GET /cluster": (*visit).clusterPage, "GET /disk": (*visit).diskPage, "GET /requests": (*visit).requestsPage,
	} {
		all[name] = route{serve: serve}
	}
	return all
}

const (
	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; connect-src 'self'; " +
		"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
	// contentPolicy is for stored objects. It gives them an origin of their own, without scripts.
	contentPolicy = "sandbox; default-src 'none'; frame-ancestors 'none'"
	maxForm       = 1 << 20
	// scriptHeader marks the requests of the console's script, which handles errors and redirects itself.
	scriptHeader = "X-Console"
)

// Serve implements web.Handler.
func (c *Console) Serve(ctx context.Context, req *web.Request) *web.Response {
	resp := serveAsset(req)
	if resp == nil {
		v := &visit{Console: c, ctx: ctx, req: req}
		var err error
		if resp, err = v.dispatch(); err != nil {
			resp = v.failure(err)
		}
		resp.Header.Set("Cache-Control", "no-store")
		resp.Header["Set-Cookie"] = v.cookies
	}
	h := resp.Header
	h.Set("Content-Security-Policy", cmp.Or(h.Get("Content-Security-Policy"), pagePolicy))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	return resp
}

// visit is one request of a browser.
type visit struct {
	*Console
	ctx context.Context
	req *web.Request
	// params holds the parameters of the URL, and then the fields of the form.
	params  url.Values
	session *session       // nil on public routes
	who     *iamapi.Result // of GetCallerIdentity
	cookies []string
	// refused holds the actions for which the page has no buttons; see forecast.
	refused []string
}

func (v *visit) param(name string) string { return v.params.Get(name) }

// may reports whether the user may perform one of the actions that GetCallerIdentity reports.
func (v *visit) may(action string) bool {
	return v.who != nil && slices.Contains(v.who.Actions, action)
}

func (v *visit) dispatch() (*web.Response, error) {
	req := v.req
	r, ok := v.routes[strings.Replace(req.Method, http.MethodHead, http.MethodGet, 1)+" "+req.Path]
	if !ok {
		return nil, refusal(http.StatusNotFound, "The console has no such page.")
	}
	// The S3 endpoint can be the same site, so SameSite cookies do not keep stored pages out.
	if new(http.CrossOriginProtection).Check(&http.Request{Method: req.Method, Host: req.Host, Header: req.Header, URL: &url.URL{}}) != nil {
		return nil, refusal(http.StatusForbidden, "The request has come from another origin. A proxy in front of the console must keep the Host header.")
	}
	if !r.public {
		if err := v.authenticate(); err != nil {
			return nil, err
		}
	}
	form := ""
	if req.Method == http.MethodPost {
		body, err := io.ReadAll(io.LimitReader(req.Body, maxForm+1))
		if form = string(body); err != nil || len(body) > maxForm {
			return nil, refusal(http.StatusBadRequest, "The form is incomplete, or larger than 1 MiB.")
		}
	}
	var err error
	if v.params, err = url.ParseQuery(req.RawQuery + "&" + form); err != nil {
		return nil, refusal(http.StatusBadRequest, "The address or the form is malformed.")
	}
	return r.serve(v)
}

func (v *visit) fromScript() bool { return v.req.Header.Get(scriptHeader) != "" }

// redirect sends the browser to a page of the console.
func (v *visit) redirect(to string) *web.Response {
	if v.fromScript() {
		return web.Text(http.StatusOK, to, "text/plain; charset=utf-8")
	}
	resp := web.Empty(http.StatusSeeOther)
	resp.Header.Set("Location", to)
	return resp
}

// done ends a change. Unless it has failed, the browser goes to a page that shows a notice.
func (v *visit) done(err error, to, text string) (*web.Response, error) {
	if err != nil {
		return nil, err
	}
	v.session.tell(notice{Text: text})
	return v.redirect(to), nil
}

// localPath returns a path that a form or link has supplied, if it stays within the console.
func localPath(path string) string {
	if !strings.HasPrefix(path, "/") || strings.HasPrefix(path, "//") || strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r > '~' || r == '\\' }) {
		return "/"
	}
	return path
}

func refusal(status int, message string) error {
	return &iamapi.Error{Status: status, Message: message}
}

// describe returns an error as the user sees it.
func describe(err error) *iamapi.Error {
	e, ok := errors.AsType[*iamapi.Error](err)
	if !ok {
		return &iamapi.Error{Status: http.StatusBadGateway, Message: "The request to the cluster has failed: " + err.Error()}
	}
	return &iamapi.Error{Status: e.Status, Code: e.Code, Message: cmp.Or(e.Message, e.Code, http.StatusText(e.Status))}
}

func (v *visit) failure(err error) *web.Response {
	e := describe(err)
	switch {
	case v.fromScript():
		return web.Text(e.Status, e.Message, "text/plain; charset=utf-8")
	case errors.Is(err, errNoSession):
		var next, ended string
		if v.cookie(sessionCookie) != "" {
			ended = "1"
		}
		if v.req.Method == http.MethodGet && v.req.Path != "/" {
			next = v.req.RawPath + "?" + v.req.RawQuery
		}
		return v.redirect(link("/login", "next", next, "ended", ended))
	}
	resp, err := v.page("error", "", http.StatusText(e.Status), e)
	if err != nil {
		return web.FromError(err)
	}
	resp.Status = e.Status
	return resp
}

func (v *visit) now() time.Time { return v.env.Host.Clock.Now() }
