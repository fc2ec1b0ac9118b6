// Package api contains the conformance cases for the Swift API. Each is a self-contained
// black-box test with a stated expectation. A case creates its resources under unique names
// and removes them afterwards.
//
// # Adding a case
//
// Add an entry to one of the tables. It has a unique ID, a verb, a resource, a feature (a row of
// the coverage table), the expectation in words, and a function. The function creates its fixtures
// with e.container and e.put, sends requests and checks the responses.
//
//   - Cases run in parallel. Use a new account, e.newAccount, for anything that would disturb other
//     cases: quotas, account ACLs, keys, exact counts.
//   - A request that could change anything else is not sent, and fails the case; see package scope.
//     To test that an owner may not change a setting of the account, use e.delegatedAccount.
//   - Take the expected behaviour from Python Swift, not from apus.
//   - Use e.Need or e.NeedTrue to skip the case, with a reason, if /info does not list a feature.
//     Use e.Since for behaviour that a later Swift release introduced.
//
// Run the case with:
//
//	bin/apus-conform --auth http://127.0.0.1:8080/auth/v1.0 --match 'my-case*'
package api

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"sort"
	"strings"
	"time"

	"github.com/gavv/httpexpect/v2"

	"apus/conformance/suite"
	"apus/conformance/target"
)

// Case is one table entry that tests an expected behavior of the API.
type Case struct {
	ID, Verb, Resource, Feature, Want string
	run                               func(*Env)
}

// Cases returns all cases, sorted by ID.
func Cases() []suite.Case {
	var all []suite.Case
	for _, group := range [][]Case{
		endpointCases(), infoCases(), protocolCases(), gatekeeperCases(), filterCases(), corsCases(),
		accountCases(), accountListCases(), accountManagementCases(), accountACLCases(),
		containerCases(), containerListCases(), listingMoreCases(), formatCases(), policyCases(),
		objectCases(), objectMetaCases(), objectMoreCases(), conditionCases(), rangeCases(), ifRangeCases(), nameCases(), expiryCases(), limitCases(),
		copyCases(), aclCases(), aclUserCases(), quotaCases(), sloCases(), sloGetCases(), sloMoreCases(), dloCases(), symlinkCases(),
		legacyVersionCases(), objectVersionCases(), bulkCases(), tempURLCases(), formCases(), staticWebCases(),
	} {
		for _, c := range group {
			all = append(all, c.suite())
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].ID < all[j].ID })
	return all
}

// suite converts c to the form that the suite runner executes.
func (c Case) suite() suite.Case {
	return suite.Case{ID: c.ID, Verb: c.Verb, Resource: c.Resource, Feature: c.Feature, Want: c.Want, Judge: func(t *suite.Trial) {
		c.run(&Env{Trial: t, base: t.Target.Owner.Storage.EscapedPath(), token: t.Target.Owner.Token, serial: new(int)})
	}}
}

// Env is the environment of a running case: an account and a user's token for it. A failed
// expectation ends the case.
type Env struct {
	*suite.Trial
	base   string // encoded path of the account
	token  string
	serial *int // number of container names generated so far
}

// expect returns a client that sends requests under the trial's context and fails the case on
// an unexpected response.
func (e *Env) expect() *httpexpect.Expect {
	return httpexpect.WithConfig(httpexpect.Config{
		BaseURL: e.Target.Root(), Client: bufferingClient{e.Target.Client}, Context: e.Ctx, TestName: e.Prefix,
		Reporter: httpexpect.ReporterFunc(func(message string, args ...any) {
			e.Failf("%s", strings.TrimSpace(fmt.Sprintf(message, args...)))
		}),
	})
}

// limit returns a numeric setting from the swift section of /info.
func (e *Env) limit(name string, def int) int { return e.Number("swift", name, def) }

// option changes a request.
type option func(*httpexpect.Request)

// hdr sets a header. It can override the default X-Auth-Token.
func hdr(k, v string) option {
	return func(r *httpexpect.Request) {
		r.WithTransformer(func(h *http.Request) { h.Header.Set(k, v) })
	}
}

// query sets the query string.
func query(q string) option { return func(r *httpexpect.Request) { r.WithQueryString(q) } }

// body sends bytes with their Content-Length.
func body(b string) option { return func(r *httpexpect.Request) { r.WithBytes([]byte(b)) } }

// chunked sends bytes without a Content-Length.
func chunked(b string) option {
	return func(r *httpexpect.Request) { r.WithChunked(strings.NewReader(b)) }
}

// anonymous sends no token.
func anonymous() option {
	return func(r *httpexpect.Request) {
		r.WithTransformer(func(h *http.Request) { h.Header.Del("X-Auth-Token") })
	}
}

// do sends a request for an unescaped path relative to the account; "" is the account itself.
func (e *Env) do(method, path string, opts ...option) *httpexpect.Response {
	return e.raw(method, e.path(path), opts...)
}

// path returns the escaped URL path for a path relative to the account.
func (e *Env) path(path string) string {
	if path == "" {
		return e.base
	}
	return e.base + "/" + target.Escape(path)
}

// raw sends a request for an absolute, already escaped path.
func (e *Env) raw(method, path string, opts ...option) *httpexpect.Response {
	r := e.expect().Request(method, "/").WithHeader("X-Auth-Token", e.token)
	r.WithTransformer(func(h *http.Request) {
		q := h.URL.RawQuery
		if u, err := url.ParseRequestURI(path); err == nil {
			h.URL.Path, h.URL.RawPath = u.Path, u.RawPath
		} else {
			h.URL.Opaque = "//" + h.URL.Host + path
		}
		h.URL.RawQuery = q
	})
	for _, o := range opts {
		o(r)
	}
	return r.Expect()
}

// name returns a new, unique container name.
func (e *Env) name() string {
	*e.serial++
	name := fmt.Sprintf("%s-%d", e.Prefix, *e.serial)
	if most := e.limit("max_container_name_length", 256); len(name) > most {
		return e.shortName(name)
	}
	return name
}

// shortName returns a name of the run that stands for a longer one, and is a valid DNS label.
func (e *Env) shortName(name string) string { return "c" + e.Run + etag(name)[:12] }

// nameOfLength returns a name of the run with n bytes.
func (e *Env) nameOfLength(n int) string { return e.Run + strings.Repeat("x", max(0, n-len(e.Run))) }

// container creates a container, which is removed with its objects when the case ends.
func (e *Env) container(opts ...option) string {
	name := e.name()
	e.do("PUT", name, opts...).Status(http.StatusCreated)
	e.removeLater(name)
	return name
}

// removeLater empties and deletes a container when the case ends.
func (e *Env) removeLater(name string) {
	e.Later(func() {
		for range 3 { // a listing may lag behind
			listing := e.do("GET", name, query("format=json")).Raw()
			for _, o := range decodeListing(listing) {
				e.do("DELETE", name+"/"+o.Name)
			}
			if code := e.do("DELETE", name).Raw().StatusCode; code == 204 || code == 404 {
				return
			}
			if !e.Wait(time.Second) {
				return
			}
		}
	})
}

// put stores an object and returns its path.
func (e *Env) put(container, object, content string, opts ...option) string {
	p := container + "/" + object
	if chars, _ := e.Setting("name_check", "forbidden_chars").(string); strings.ContainsAny(object, chars) {
		e.Skip("/info forbids one of %s in names", chars)
	}
	if most := e.Number("name_check", "maximum_length", len(e.path(p))); len(e.base)+1+len(p) > most {
		e.Skip("/info allows paths of %d bytes", most)
	}
	if expr, _ := e.Setting("name_check", "forbidden_regexp").(string); expr != "" && strings.Contains(p+"/", "/../") {
		e.Skip("/info forbids names like %s", expr)
	}
	e.do("PUT", p, append([]option{body(content)}, opts...)...).Status(http.StatusCreated)
	return p
}

// object stores content as an object in a new container.
func (e *Env) object(content string, opts ...option) string {
	return e.put(e.container(), "object", content, opts...)
}

// now returns the time on the endpoint's clock, which determines whether a date is in the
// past.
func (e *Env) now() time.Time {
	date := e.do("HEAD", "").Raw().Header.Get("Date")
	t, err := http.ParseTime(date)
	if err != nil {
		e.Failf("the response has an invalid Date header: %q", date)
	}
	return t
}

func etag(content string) string {
	sum := md5.Sum([]byte(content))
	return hex.EncodeToString(sum[:])
}

// response is an HTTP response with assertion methods.
type response = httpexpect.Response

// httpRequest is a request under construction.
type httpRequest = httpexpect.Request
