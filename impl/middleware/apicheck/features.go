package apicheck

import (
	"net/http"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
)

// feature is a part of the Swift API that a cluster can lack.
type feature struct {
	section string // of /info; a filter registers it if it provides the feature
	needs   string // what the operator must add
	uses    []use
}

// use is one way in which a request asks for a feature.
type use struct {
	on      resource
	methods []string
	// Either header or parameter is set. A header that ends in "-" stands for all with that prefix.
	header, parameter string
	// asks reports whether a value needs the feature. One that turns it off does not, so that settings can always be removed.
	asks func(value string) bool
}

// resource is a set of the kinds of paths.
type resource int

const (
	account resource = 1 << iota
	container
	object
	anywhere = account | container | object
)

// features returns the table of optional features.
//
// Some headers are missing on purpose. The filters copy and dlo are in every pipeline. The storage nodes and their
// daemons implement expiry and container sync. TempURL keys are stored in any case, and a signed URL or form that no filter
// verifies gets 401. With multipart-manifest=get and symlink=get, the proxy app returns what the client has asked for.
// Package legacy refuses X-Versions-Location and X-History-Location itself, because the container servers may have a say.
func features() []feature {
	reads, sets := []string{"GET", "HEAD"}, []string{"PUT", "POST"}
	return []feature{
		{section: "object_versioning", needs: "allow_object_versioning = true in the filter versioned_writes", uses: []use{
			{on: container, methods: sets, header: "X-Versions-Enabled", asks: config.Truth},
			{on: container, methods: []string{"GET"}, parameter: "versions", asks: always},
			{on: object, methods: []string{"GET", "HEAD", "PUT", "POST", "DELETE", "COPY"}, parameter: "version-id", asks: namesVersion},
		}},
		{section: "symlink", needs: "the filter symlink", uses: []use{
			{on: object, methods: []string{"PUT", "POST", "COPY"}, header: "X-Symlink-Target", asks: always},
		}},
		{section: "slo", needs: "the filter slo", uses: []use{
			{on: object, methods: []string{"PUT"}, parameter: "multipart-manifest", asks: is("put")},
			{on: object, methods: []string{"DELETE"}, parameter: "multipart-manifest", asks: is("delete")},
			{on: object, methods: reads, parameter: "part-number", asks: always},
		}},
		{section: "bulk_upload", needs: "the filter bulk", uses: []use{
			{on: anywhere, methods: []string{"PUT"}, parameter: "extract-archive", asks: always},
		}},
		{section: "bulk_delete", needs: "the filter bulk", uses: []use{
			{on: anywhere, methods: []string{"POST", "DELETE"}, parameter: "bulk-delete", asks: always},
		}},
		{section: "container_quotas", needs: "the filter container_quotas", uses: []use{
			{on: container, methods: sets, header: "X-Container-Meta-Quota-Bytes", asks: isSet},
			{on: container, methods: sets, header: "X-Container-Meta-Quota-Count", asks: isSet},
		}},
		{section: "account_quotas", needs: "the filter account_quotas", uses: []use{
			{on: account, methods: sets, header: "X-Account-Quota-", asks: isSet},
			{on: account, methods: sets, header: "X-Account-Meta-Quota-Bytes", asks: isSet},
		}},
		{section: "staticweb", needs: "the filter staticweb", uses: []use{
			{on: container, methods: sets, header: "X-Container-Meta-Web-Index", asks: isSet},
			{on: container, methods: sets, header: "X-Container-Meta-Web-Error", asks: isSet},
			{on: container, methods: sets, header: "X-Container-Meta-Web-Listings", asks: config.Truth},
			{on: container, methods: sets, header: "X-Container-Meta-Web-Listings-", asks: isSet},
			{on: container, methods: sets, header: "X-Container-Meta-Web-Directory-Type", asks: isSet},
			{on: container | object, methods: reads, header: "X-Web-Mode", asks: config.Truth},
		}},
		{section: "etag_quoter", needs: "the filter etag_quoter", uses: []use{
			{on: account, methods: sets, header: "X-Account-Rfc-Compliant-Etags", asks: config.Truth},
			{on: container, methods: sets, header: "X-Container-Rfc-Compliant-Etags", asks: config.Truth},
		}},
		{section: "tempauth", needs: "the filter tempauth", uses: []use{
			{on: account, methods: sets, header: "X-Account-Access-Control", asks: grantsAccess},
		}},
	}
}

func always(string) bool { return true }

func isSet(value string) bool { return value != "" }

func is(want string) func(string) bool { return func(value string) bool { return value == want } }

// namesVersion is false for "null", the version that every object has without versioning.
func namesVersion(id string) bool { return id != "" && id != "null" }

func grantsAccess(acl string) bool { return strings.Trim(acl, "{} ") != "" }

// checkFeatures returns the refusal of a request that asks for a feature that the cluster lacks, or nil.
func (f *filter) checkFeatures(req *web.Request, path swift.Path) *web.Response {
	on := resourceOf(path)
	for _, feature := range f.features {
		for _, u := range feature.uses {
			if u.on&on == 0 || !slices.Contains(u.methods, req.Method) {
				continue
			}
			asked := u.find(req)
			if asked != "" && f.capabilities.Public()[feature.section] == nil {
				return web.Plain(http.StatusBadRequest,
					"This cluster does not support %s. Its proxies need %s.", asked, feature.needs)
			}
		}
	}
	return nil
}

func resourceOf(path swift.Path) resource {
	switch {
	case path.IsObject():
		return object
	case path.IsContainer():
		return container
	}
	return account
}

// find describes the header or parameter with which a request makes this use of a feature. It returns "" if there is none.
func (u use) find(req *web.Request) string {
	switch {
	case u.parameter != "":
		if req.RawQuery != "" && slices.ContainsFunc(req.Query()[u.parameter], u.asks) {
			return "the parameter " + u.parameter
		}
	case strings.HasSuffix(u.header, "-"):
		for name, values := range req.Header {
			if strings.HasPrefix(name, u.header) && slices.ContainsFunc(values, u.asks) {
				return "the headers " + u.header + "*"
			}
		}
	case slices.ContainsFunc(req.Header[u.header], u.asks):
		return "the header " + u.header
	}
	return ""
}
