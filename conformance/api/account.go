package api

import (
	"net/http"
	"strings"
)

func accountCases() []Case {
	return []Case{
		{"account-head", "HEAD", "account", "account", "HEAD returns 204 with counts, no body", func(e *Env) {
			e.container()
			r := e.do("HEAD", "")
			r.Status(http.StatusNoContent)
			for _, h := range []string{"X-Account-Container-Count", "X-Account-Object-Count", "X-Account-Bytes-Used", "X-Timestamp"} {
				r.Header(h).NotEmpty()
			}
			r.Body().IsEmpty()
		}},
		{"account-counts-container", "HEAD", "account", "account", "a new container is eventually counted", func(e *Env) {
			count := func() float64 { return e.do("HEAD", "").Header("X-Account-Container-Count").AsNumber().Raw() }
			e.container()
			e.Eventually("X-Account-Container-Count is at least 1", func() bool { return count() >= 1 })
		}},
		{"account-post-meta", "POST", "account", "account metadata", "POST sets metadata, 204", func(e *Env) {
			name := e.setAccountMeta("blue")
			e.do("HEAD", "").Header(name).IsEqual("blue")
		}},
		{"account-meta-keeps-others", "POST", "account", "account metadata", "POST preserves metadata that it does not mention", func(e *Env) {
			one, two := e.setAccountMeta("1"), e.setAccountMeta("2")
			r := e.do("HEAD", "")
			r.Header(one).IsEqual("1")
			r.Header(two).IsEqual("2")
		}},
		{"account-meta-remove-empty", "POST", "account", "account metadata", "an empty value removes metadata", func(e *Env) {
			name := e.setAccountMeta("1")
			e.do("POST", "", hdr(name, "")).Status(http.StatusNoContent)
			e.do("HEAD", "").Header(name).IsEmpty()
		}},
		{"account-meta-remove-header", "POST", "account", "account metadata", "X-Remove-Account-Meta-… removes metadata", func(e *Env) {
			name := e.setAccountMeta("1")
			e.do("POST", "", hdr("X-Remove-"+strings.TrimPrefix(name, "X-"), "x")).Status(http.StatusNoContent)
			e.do("HEAD", "").Header(name).IsEmpty()
		}},
		{"account-meta-name-too-long", "POST", "account", "account metadata", "a metadata name over the limit returns 400", func(e *Env) {
			name := e.accountMeta(e.nameOfLength(e.limit("max_meta_name_length", 128) + 1))
			e.do("POST", "", hdr(name, "v")).Status(http.StatusBadRequest)
		}},
		{"account-meta-value-too-long", "POST", "account", "account metadata", "a metadata value over the limit returns 400", func(e *Env) {
			v := strings.Repeat("v", e.limit("max_meta_value_length", 256)+1)
			e.do("POST", "", hdr(e.accountMeta(e.shortName(e.name())), v)).Status(http.StatusBadRequest)
		}},
		{"account-delete-query", "DELETE", "account", "account", "DELETE of an account with a query string is rejected", func(e *Env) {
			e.newAccount().do("DELETE", "", query("bulk=1")).StatusList(http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusForbidden)
		}},
		{"account-put", "PUT", "account", "account", "an ordinary user cannot PUT an account", func(e *Env) {
			e.do("PUT", "").StatusList(http.StatusForbidden, http.StatusMethodNotAllowed)
		}},
	}
}

// accountMeta returns the header for a key of account metadata, which is removed when the case ends.
func (e *Env) accountMeta(key string) string {
	name := "X-Account-Meta-" + key
	e.Later(func() { e.do("POST", "", hdr(name, "")) })
	return name
}

// setAccountMeta gives the account a new key of metadata, and returns its header.
func (e *Env) setAccountMeta(value string) string {
	name := e.accountMeta(e.shortName(e.name()))
	e.do("POST", "", hdr(name, value)).Status(http.StatusNoContent)
	return name
}

// containers creates n containers and returns their common prefix and their names.
func (e *Env) containers(n int) (string, []string) {
	var out []string
	for range n {
		out = append(out, e.container())
	}
	return e.Prefix + "-", out
}

// waitForListing waits until a listing contains exactly the wanted names.
func (e *Env) waitForListing(path, q string, want ...string) {
	var got []string
	e.eventuallyDetail(func() bool {
		got = got[:0]
		for _, r := range decodeListing(e.do("GET", path, query(q+"&format=json")).Raw()) {
			got = append(got, r.Name+r.Subdir)
		}
		return strings.Join(got, "\x00") == strings.Join(want, "\x00")
	}, func() string { return "GET " + path + "?" + q + " lists " + quoteAll(got) + ", want " + quoteAll(want) })
}

func quoteAll(names []string) string { return `["` + strings.Join(names, `" "`) + `"]` }

// eventuallyDetail is like Eventually, but builds its message only on failure.
func (e *Env) eventuallyDetail(check func() bool, detail func() string) {
	e.Reword(func() { e.Eventually("", check) }, func(message string) string { return message + detail() })
}

func accountListCases() []Case {
	return []Case{
		{"account-list-json", "GET", "account", "account listing", "format=json has name, count, bytes and last_modified", func(e *Env) {
			prefix, names := e.containers(1)
			e.waitForListing("", "prefix="+prefix, names...)
			row := e.do("GET", "", query("format=json&prefix="+prefix)).Status(http.StatusOK).JSON().Array().Value(0).Object()
			row.ContainsKey("count").ContainsKey("bytes").ContainsKey("last_modified")
			row.Value("name").IsEqual(names[0])
		}},
		{"account-list-text", "GET", "account", "account listing", "a text listing has one name per line", func(e *Env) {
			prefix, names := e.containers(2)
			e.waitForListing("", "prefix="+prefix, names...)
			r := e.do("GET", "", query("prefix="+prefix)).Status(http.StatusOK)
			r.Header("Content-Type").HasPrefix("text/plain")
			r.Body().IsEqual(strings.Join(names, "\n") + "\n")
		}},
		{"account-list-empty-text", "GET", "account", "account listing", "an empty text listing returns 204", func(e *Env) {
			e.container()
			e.do("GET", "", query("prefix="+e.Prefix+"-nothing")).Status(http.StatusNoContent).Body().IsEmpty()
		}},
		{"account-list-empty-json", "GET", "account", "account listing", "an empty JSON listing returns 200 and []", func(e *Env) {
			e.container()
			e.do("GET", "", query("format=json&prefix="+e.Prefix+"-nothing")).Status(http.StatusOK).JSON().Array().IsEmpty()
		}},
		{"account-list-limit", "GET", "account", "account listing", "limit caps the number of entries", func(e *Env) {
			prefix, names := e.containers(3)
			e.waitForListing("", "prefix="+prefix, names...)
			e.waitForListing("", "limit=2&prefix="+prefix, names[:2]...)
		}},
		{"account-list-marker", "GET", "account", "account listing", "marker starts after a name, end_marker ends before one", func(e *Env) {
			prefix, names := e.containers(4)
			e.waitForListing("", "prefix="+prefix, names...)
			e.waitForListing("", "marker="+names[0]+"&end_marker="+names[3]+"&prefix="+prefix, names[1:3]...)
		}},
		{"account-list-reverse", "GET", "account", "account listing", "reverse=true reverses the order", func(e *Env) {
			prefix, names := e.containers(3)
			e.waitForListing("", "reverse=true&prefix="+prefix, names[2], names[1], names[0])
		}},
		{"account-list-delimiter", "GET", "account", "account listing", "delimiter groups container names", func(e *Env) {
			prefix, _ := e.containers(2)
			e.waitForListing("", "delimiter=-&prefix="+strings.TrimSuffix(prefix, "-"), prefix)
		}},
		{"account-list-limit-too-big", "GET", "account", "account listing", "a limit over the maximum returns 412", func(e *Env) {
			e.container()
			e.do("GET", "", query("limit=1000000")).Status(http.StatusPreconditionFailed)
		}},
		{"account-list-after-delete", "GET", "account", "account listing", "a deleted container is no longer listed", func(e *Env) {
			prefix, names := e.containers(2)
			e.waitForListing("", "prefix="+prefix, names...)
			e.do("DELETE", names[0]).Status(http.StatusNoContent)
			e.waitForListing("", "prefix="+prefix, names[1])
		}},
	}
}
