package api

import "strings"

func gatekeeperCases() []Case {
	stripped := func(id, verb, resource, want string, headers ...string) Case {
		return Case{"gatekeeper-" + id, verb, resource, "gatekeeper", want, func(e *Env) {
			var opts []option
			for _, h := range headers {
				opts = append(opts, hdr(h, "forged"))
			}
			switch resource {
			case "account":
				a := e.newAccount()
				a.do(verb, "", opts...).Status(204)
				a.checkNoForgedHeaders("")
			case "container":
				e.checkNoForgedHeaders(e.container(opts...))
			default:
				e.checkNoForgedHeaders(e.object("x", opts...))
			}
		}}
	}
	return []Case{
		stripped("account-sysmeta", "POST", "account", "account sysmeta from a client is dropped", "X-Account-Sysmeta-Forged", "X-Account-Sysmeta-Core-Access-Control"),
		stripped("container-sysmeta", "PUT", "container", "container sysmeta from a client is dropped", "X-Container-Sysmeta-Forged", "X-Container-Sysmeta-Versions-Container"),
		stripped("object-sysmeta", "PUT", "object", "object sysmeta from a client is dropped", "X-Object-Sysmeta-Forged", "X-Object-Sysmeta-Slo-Etag", "X-Object-Sysmeta-Ec-Etag"),
		stripped("object-transient", "PUT", "object", "transient sysmeta from a client is dropped", "X-Object-Transient-Sysmeta-Forged"),
		stripped("backend", "PUT", "object", "X-Backend headers from a client are dropped", "X-Backend-Storage-Policy-Index", "X-Backend-Timestamp", "X-Backend-Replication", "X-Backend-Etag-Is-At"),
		stripped("update-targets", "PUT", "object", "a client cannot set the targets of container and expirer updates", "X-Container-Host", "X-Container-Device", "X-Container-Partition", "X-Delete-At-Host", "X-Delete-At-Container"),
		stripped("account-targets", "PUT", "container", "a client cannot set the targets of account updates", "X-Account-Host", "X-Account-Device", "X-Account-Partition", "X-Container-Root-Db-State"),
		{"gatekeeper-timestamp", "PUT", "object", "gatekeeper", "a client's X-Timestamp does not set the timestamp of its write", func(e *Env) {
			p := e.object("first")
			e.do("PUT", p, body("second"), hdr("X-Timestamp", "0000000001.00000")).Status(201)
			r := e.do("GET", p).Status(200)
			r.Body().IsEqual("second")
			r.Header("X-Timestamp").AsNumber().Gt(1_000_000_000)
		}},
		{"gatekeeper-timestamp-delete", "DELETE", "object", "gatekeeper", "a client's old X-Timestamp does not undo its DELETE", func(e *Env) {
			p := e.object("x")
			e.do("DELETE", p, hdr("X-Timestamp", "0000000001.00000")).Status(204)
			e.do("GET", p).Status(404)
		}},
		{"gatekeeper-case", "PUT", "object", "gatekeeper", "internal headers are dropped regardless of letter case", func(e *Env) {
			w := e.dial()
			c := e.container()
			w.send(w.request("PUT", c+"/o", "Content-Length: 1", "x-ObJeCt-sYsMeTa-Forged: yes", "X_Object_Sysmeta_Other: yes") + "\nx")
			w.want("PUT", 201)
			e.checkNoForgedHeaders(c + "/o")
		}},
		{"gatekeeper-post", "POST", "object", "gatekeeper", "POST drops internal headers as PUT does", func(e *Env) {
			p := e.object("x")
			e.do("POST", p, hdr("X-Object-Sysmeta-Forged", "yes"), hdr("X-Object-Transient-Sysmeta-Forged", "yes")).Status(202)
			e.checkNoForgedHeaders(p)
		}},
		{"gatekeeper-out-listing", "GET", "container", "gatekeeper", "responses to reads, including listings and errors, have no internal headers", func(e *Env) {
			c := e.containerWith("o")
			for _, p := range []string{"", c, c + "/o", c + "/absent", e.Prefix + "-absent"} {
				for _, verb := range []string{"GET", "HEAD"} {
					e.checkNoInternalHeaders(e.do(verb, p))
				}
			}
		}},
		{"gatekeeper-out-writes", "PUT", "object", "gatekeeper", "responses to writes have no internal headers", func(e *Env) {
			c := e.container()
			e.checkNoInternalHeaders(e.do("PUT", c+"/o", body("x")))
			e.checkNoInternalHeaders(e.do("POST", c+"/o", hdr("X-Object-Meta-A", "b")))
			e.checkNoInternalHeaders(e.do("COPY", c+"/o", hdr("Destination", c+"/p")))
			e.checkNoInternalHeaders(e.do("POST", c, hdr("X-Container-Meta-A", "b")))
			e.checkNoInternalHeaders(e.do("DELETE", c+"/o"))
		}},
		{"gatekeeper-out-slo", "GET", "object", "gatekeeper", "responses for large objects and symlinks have no internal headers", func(e *Env) {
			p, c, _, _ := e.slo()
			e.checkNoInternalHeaders(e.do("GET", p))
			e.checkNoInternalHeaders(e.do("GET", p, query("multipart-manifest=get")))
			e.Need("symlink")
			l := e.link(c+"/link", p)
			e.checkNoInternalHeaders(e.do("GET", l))
			e.checkNoInternalHeaders(e.do("HEAD", l, query("symlink=get")))
		}},
		{"gatekeeper-reserved-names", "GET", "container", "reserved names", "names that begin with NUL are rejected: 412", func(e *Env) {
			e.do("GET", "\x00versions\x00"+e.Prefix).Status(412)
			e.do("PUT", "\x00"+e.Prefix).Status(412)
			e.do("PUT", e.container()+"/\x00o", body("x")).Status(412)
		}},
		{"gatekeeper-reserved-middle", "PUT", "object", "reserved names", "NUL inside a name is rejected: 412", func(e *Env) {
			e.do("PUT", e.container()+"/a\x00b", body("x")).Status(412)
			e.do("GET", e.Prefix+"\x00x").Status(412)
		}},
		{"gatekeeper-reserved-header", "GET", "container", "reserved names", "a client cannot enable reserved names with a header", func(e *Env) {
			r := e.do("GET", "\x00versions\x00"+e.Prefix, hdr("X-Backend-Allow-Reserved-Names", "true"), hdr("X-Allow-Reserved-Names", "true"))
			r.Status(412)
		}},
		{"gatekeeper-reserved-parameters", "GET", "container", "reserved names", "NUL in a listing parameter is rejected, or reveals no reserved names", func(e *Env) {
			c := e.container()
			if _, ok := e.Info["object_versioning"]; ok {
				e.versionedContainer()
			}
			for _, p := range []string{c, ""} {
				r := status(e.do("GET", p, query("format=json&prefix=%00")), 200, 412)
				for _, row := range decodeListing(r.Raw()) {
					if strings.HasPrefix(row.Name, "\x00") {
						e.Failf("GET %s?prefix=%%00 lists %q", p, row.Name)
					}
				}
			}
		}},
	}
}

// checkNoForgedHeaders checks that a HEAD of path succeeds and returns no header that the
// client forged.
func (e *Env) checkNoForgedHeaders(path string) {
	r := e.do("HEAD", path)
	r.StatusRange(200)
	e.checkNoInternalHeaders(r)
	for name, values := range r.Raw().Header {
		if strings.Contains(strings.ToLower(name), "forged") || strings.Contains(strings.Join(values, " "), "forged") {
			e.Failf("the response has %s: %v", name, values)
		}
	}
}

// checkNoInternalHeaders checks that a response has no backend or sysmeta headers.
func (e *Env) checkNoInternalHeaders(r *response) {
	for name := range r.Raw().Header {
		lower := strings.ToLower(name)
		for _, prefix := range []string{"x-backend", "x-account-sysmeta", "x-container-sysmeta", "x-object-sysmeta", "x-object-transient-sysmeta"} {
			if strings.HasPrefix(lower, prefix) {
				e.Failf("the response to %s %s has the internal header %s", r.Raw().Request.Method, r.Raw().Request.URL, name)
			}
		}
	}
}
