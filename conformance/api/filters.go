package api

import (
	"net/http"
	"strings"

	"apus/conformance/target"
)

// filterCases test optional middleware, which an endpoint may lack.
func filterCases() []Case {
	return append(append(etagQuoterCases(), domainRemapCases()...), smallFilterCases()...)
}

func etagQuoterCases() []Case {
	const feature = "etag quoter"
	wantEtag := func(e *Env, p, want string) {
		for _, verb := range []string{"GET", "HEAD"} {
			e.do(verb, p).Status(200).Header("Etag").IsEqual(want)
		}
	}
	plain, quoted := etag("x"), `"`+etag("x")+`"`
	return []Case{
		{"etag-quoter-default", "GET", "object", feature, "etags of plain objects are quoted according to enable_by_default in /info", func(e *Env) {
			e.Need("etag_quoter")
			want := plain
			if e.Setting("etag_quoter", "enable_by_default") == true {
				want = quoted
			}
			wantEtag(e, e.object("x"), want)
		}},
		{"etag-quoter-container", "PUT", "container", feature, "X-Container-Rfc-Compliant-Etags controls quoting for the container, and is returned by HEAD", func(e *Env) {
			e.Need("etag_quoter")
			c := e.container(hdr("X-Container-Rfc-Compliant-Etags", "true"))
			e.do("HEAD", c).Header("X-Container-Rfc-Compliant-Etags").IsEqual("True")
			p := e.put(c, "o", "x")
			wantEtag(e, p, quoted)
			e.do("POST", c, hdr("X-Container-Rfc-Compliant-Etags", "false")).Status(204)
			wantEtag(e, p, plain)
		}},
		{"etag-quoter-put", "PUT", "object", feature, "the Etag of PUT and 304 responses is quoted too", func(e *Env) {
			e.Need("etag_quoter")
			c := e.container(hdr("X-Container-Rfc-Compliant-Etags", "true"))
			e.do("PUT", c+"/o", body("x")).Status(201).Header("Etag").IsEqual(quoted)
			e.do("GET", c+"/o", hdr("If-None-Match", quoted)).Status(304).Header("Etag").IsEqual(quoted)
		}},
		{"etag-quoter-removed", "POST", "container", feature, "X-Remove-Container-Rfc-Compliant-Etags removes the setting", func(e *Env) {
			e.Need("etag_quoter")
			c := e.container(hdr("X-Container-Rfc-Compliant-Etags", "true"))
			e.do("POST", c, hdr("X-Remove-Container-Rfc-Compliant-Etags", "x")).Status(204)
			e.do("HEAD", c).Header("X-Container-Rfc-Compliant-Etags").IsEmpty()
		}},
		{"etag-quoter-account", "POST", "account", feature, "an account's setting applies to its containers, unless they override it", func(e *Env) {
			e.Need("etag_quoter")
			a := e.newAccount()
			a.do("POST", "", hdr("X-Account-Rfc-Compliant-Etags", "true")).Status(204)
			a.do("HEAD", "").Header("X-Account-Rfc-Compliant-Etags").IsEqual("True")
			wantEtag(a, a.put(a.container(), "o", "x"), quoted)
			wantEtag(a, a.put(a.container(hdr("X-Container-Rfc-Compliant-Etags", "false")), "o", "x"), plain)
		}},
		{"etag-quoter-slo", "GET", "object", feature, "an already quoted etag is not quoted again", func(e *Env) {
			e.Need("etag_quoter")
			p, c, _, tag := e.slo()
			e.do("POST", c, hdr("X-Container-Rfc-Compliant-Etags", "true")).Status(204)
			wantEtag(e, p, `"`+tag+`"`)
		}},
	}
}

// doWithHost sends a request for path with the given Host header.
func (e *Env) doWithHost(host, method, path string, opts ...option) *response {
	return e.raw(method, path, append([]option{func(r *httpRequest) {
		r.WithTransformer(func(h *http.Request) { h.Host = host })
	}}, opts...)...)
}

// accountHost returns the host name that domain_remap maps to the account.
func (e *Env) accountHost() string {
	e.Need("domain_remap")
	if e.Target.StorageDomain == "" {
		e.Skip("the storage domain is not known (--storage-domain)")
	}
	return strings.ReplaceAll(e.accountName(), "_", "-") + "." + e.Target.StorageDomain
}

// dnsSafeContainer creates a container whose name is a valid DNS label.
func (e *Env) dnsSafeContainer() string {
	name := e.shortName(e.name())
	e.do("PUT", name).Status(201)
	e.removeLater(name)
	return name
}

func domainRemapCases() []Case {
	const feature = "domain remap"
	return []Case{
		{"domain-remap-account", "GET", "account", feature, "account.domain maps to the account", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			e.doWithHost(d, "HEAD", "/"+c).Status(204)
			status(e.doWithHost(d, "GET", "/"), 200)
		}},
		{"domain-remap-container", "GET", "container", feature, "container.account.domain maps to the container, and its paths to objects", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			e.put(c, "a/b", "content")
			e.doWithHost(c+"."+d, "GET", "/a/b").Status(200).Body().IsEqual("content")
			e.doWithHost(c+"."+d, "PUT", "/new", body("x")).Status(201)
			e.do("GET", c+"/new").Status(200).Body().IsEqual("x")
		}},
		{"domain-remap-object", "GET", "object", feature, "account.domain/container/object maps to the object", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			e.put(c, "o", "content")
			e.doWithHost(d, "GET", "/"+c+"/o").Status(200).Body().IsEqual("content")
		}},
		{"domain-remap-port", "GET", "object", feature, "a port in the Host header is ignored", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			e.put(c, "o", "content")
			e.doWithHost(c+"."+d+":8080", "GET", "/o").Status(200)
		}},
		{"domain-remap-case", "GET", "account", feature, "the reseller prefix may be in lower case", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			prefix, rest, _ := strings.Cut(d, "-")
			e.doWithHost(strings.ToLower(prefix)+"-"+rest, "HEAD", "/"+c).Status(204)
		}},
		{"domain-remap-too-deep", "GET", "endpoint", feature, "a host with more labels than container and account returns 400", func(e *Env) {
			d := e.accountHost()
			e.doWithHost("a.b."+d, "GET", "/o").Status(400).Body().IsEqual("Bad domain in host header")
		}},
		{"domain-remap-acl", "GET", "object", feature, "authorization applies to the remapped path", func(e *Env) {
			d, c := e.accountHost(), e.dnsSafeContainer()
			e.put(c, "o", "content")
			e.doWithHost(c+"."+d, "GET", "/o", anonymous()).Status(401)
		}},
		{"domain-remap-other", "GET", "endpoint", feature, "hosts in other domains are not remapped", func(e *Env) {
			e.accountHost()
			p := e.object("content")
			e.doWithHost("www.example.org", "GET", e.path(p)).Status(200).Body().IsEqual("content")
		}},
	}
}

func smallFilterCases() []Case {
	return []Case{
		{"crossdomain", "GET", "endpoint", "crossdomain", "/crossdomain.xml returns a policy and needs no token", func(e *Env) {
			e.Need("crossdomain")
			r := e.raw("GET", "/crossdomain.xml", anonymous()).Status(200)
			r.Header("Content-Type").HasPrefix("application/xml")
			r.Body().HasPrefix(`<?xml version="1.0"?>`).Contains("<cross-domain-policy>").HasSuffix("</cross-domain-policy>")
		}},
		{"crossdomain-post", "POST", "endpoint", "crossdomain", "other methods get a client error", func(e *Env) {
			e.Need("crossdomain")
			if code := e.raw("POST", "/crossdomain.xml", anonymous()).Raw().StatusCode; code/100 != 4 {
				e.Failf("POST /crossdomain.xml returned %d, want a 4xx status", code)
			}
		}},
		{"healthcheck-head", "HEAD", "endpoint", "healthcheck", "HEAD /healthcheck returns 200 without a body", func(e *Env) {
			e.raw("HEAD", "/healthcheck", anonymous()).Status(200).Body().IsEmpty()
		}},
		{"healthcheck-below", "GET", "endpoint", "healthcheck", "a path below /healthcheck is not a health check", func(e *Env) {
			if code := e.raw("GET", "/healthcheck/x", anonymous()).Raw().StatusCode; code/100 != 4 {
				e.Failf("GET /healthcheck/x returned %d, want a 4xx status", code)
			}
		}},
		{"healthcheck-trans-id", "GET", "endpoint", "healthcheck", "the health check response has a transaction ID", func(e *Env) {
			e.raw("GET", "/healthcheck", anonymous()).Status(200).Header("X-Trans-Id").HasPrefix("tx")
		}},
		{"name-check-chars", "PUT", "object", "name check", "names with forbidden characters return 400", func(e *Env) {
			e.Need("name_check")
			chars, _ := e.Setting("name_check", "forbidden_chars").(string)
			if chars == "" {
				e.Skip("/info forbids no characters")
			}
			c := e.container()
			for _, r := range chars {
				e.do("PUT", c+"/a"+string(r)+"b", body("x")).Status(400)
			}
		}},
		{"name-check-length", "PUT", "object", "name check", "paths longer than maximum_length in /info return 400", func(e *Env) {
			e.Need("name_check")
			n := e.Number("name_check", "maximum_length", 255)
			if n > 6000 {
				e.Skip("/info allows paths of %d bytes", n)
			}
			e.raw("GET", e.path("c/"+strings.Repeat("x", n))).Status(400)
		}},
		{"name-check-regexp", "PUT", "object", "name check", "names that match forbidden_regexp return 400", func(e *Env) {
			e.Need("name_check")
			if e.Setting("name_check", "forbidden_regexp") != `/\./|/\.\./|/\.$|/\.\.$` {
				e.Skip("/info reports a non-default forbidden_regexp")
			}
			e.do("PUT", e.container()+"/a/../b", body("x")).Status(400)
		}},
		{"read-only", "PUT", "container", "read only", "a read-only endpoint rejects writes with 405", func(e *Env) {
			e.Need("read_only")
			e.do("PUT", e.name()).Status(405).Body().IsEqual("Writes are disabled for this account.")
		}},
		{"list-endpoints-object", "GET", "endpoint", "list endpoints", "/endpoints lists the locations of an object", func(e *Env) {
			p := e.put(e.endpointsContainer(), "o", "x")
			urls := e.raw("GET", "/endpoints/"+e.accountName()+"/"+target.Escape(p), anonymous()).Status(200).JSON().Array()
			urls.NotEmpty()
			urls.Value(0).String().HasPrefix("http://").HasSuffix("/" + e.accountName() + "/" + target.Escape(p))
		}},
		{"list-endpoints-container", "GET", "endpoint", "list endpoints", "/endpoints lists the locations of a container and an account", func(e *Env) {
			c := e.endpointsContainer()
			for _, p := range []string{e.accountName(), e.accountName() + "/" + c} {
				e.raw("GET", "/endpoints/"+p, anonymous()).Status(200).JSON().Array().Value(0).String().HasSuffix("/" + p)
			}
		}},
		{"list-endpoints-v2", "GET", "endpoint", "list endpoints", "version 2 adds headers", func(e *Env) {
			c := e.endpointsContainer()
			o := e.raw("GET", "/endpoints/v2/"+e.accountName()+"/"+c+"/o", anonymous()).Status(200).JSON().Object()
			o.Value("endpoints").Array().NotEmpty()
			o.Value("headers").Object().ContainsKey("X-Backend-Storage-Policy-Index")
		}},
		{"list-endpoints-bad", "GET", "endpoint", "list endpoints", "an unknown version or a missing account returns 400, and other methods 405", func(e *Env) {
			e.endpointsContainer()
			e.raw("GET", "/endpoints/v3/"+e.accountName(), anonymous()).Status(400)
			e.raw("GET", "/endpoints/", anonymous()).Status(400)
			e.raw("POST", "/endpoints/"+e.name(), anonymous()).Status(405).Header("Allow").IsEqual("GET")
		}},
	}
}

// endpointsContainer creates a container, or skips the case if /endpoints is not available.
func (e *Env) endpointsContainer() string {
	if code := e.raw("GET", "/endpoints/"+e.accountName(), anonymous()).Raw().StatusCode; code != 200 {
		e.Skip("GET /endpoints/… returned %d: list_endpoints is not enabled", code)
	}
	return e.container()
}
