package diff

import (
	"encoding/json"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// KnownDifference is an expected and intentional difference between the endpoints.
type KnownDifference struct {
	Name, Reason string
	// match must be narrow, because the differences that it accepts are never reported.
	match func(r *Request, d Difference, a, b *Response) bool
}

// KnownDifferences lists the expected differences. Endpoint A is apus, and B is Python Swift.
func KnownDifferences() []KnownDifference {
	return []KnownDifference{
		{"info-version", "/info reports each implementation's own version, container sync realms and S3 support",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "body" && strings.HasPrefix(r.Target, "/info") && comparableInfo(a.Body) == comparableInfo(b.Body)
			}},
		{"malformed-head", "requests that RFC 9110 forbids (delimiters in header names, control characters in values, invalid lengths, transfer codings " +
			"or targets) are rejected before they reach the pipeline; Python Swift accepts some, and gives less detail about the others",
			func(r *Request, _ Difference, a, _ *Response) bool { return rejectedByServer(a) && malformed(r) }},
		{"names-lowered", "Python Swift lowercases container and account metadata names as if they were Latin-1, so a character that " +
			"starts with a byte from 0xC0 to 0xDE is no longer valid UTF-8 and is rejected; it still creates the container",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && a.Status/100 == 2 && b.Status == 400 && b.Body == "Metadata must be valid UTF-8" && hasLatin1UpperName(r)
			}},
		{"staticweb-pages", "staticweb pages are worded and indented differently in apus",
			func(r *Request, d Difference, a, b *Response) bool {
				if r.Method == "HEAD" {
					return d.Field == "header content-length" && r.Feature == "staticweb" && strings.HasPrefix(a.Get("Content-Type"), "text/html")
				}
				return (d.Field == "body" || d.Field == "header content-length" || d.Field == "header etag") && r.Feature == "staticweb" && isWebPage(a.Body) && isWebPage(b.Body)
			}},
		{"crash", "the Python Swift proxy crashed (500) on a request that apus handles",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && b.Status == 500 && a.Status < 500 && (b.Body == "" || b.Body == "An error occurred" || b.Body == "Error enabling object versioning" ||
					strings.HasPrefix(b.Body, "<html><h1>Internal Error</h1>") || b.Body == "Unable to load SLO manifest" && (a.Status != 200 || r.has("Range")))
			}},
		{"long-lines", "header lines that are too long for the proxy, or for a storage node once repeated headers are joined, are rejected with a body instead of a reason phrase",
			func(_ *Request, _ Difference, a, b *Response) bool {
				return a.Status == 400 && b.Reason == "Header Line Too Long"
			}},
		{"domain-location", "domain_remap returns locations as the client sees them",
			func(r *Request, d Difference, _, _ *Response) bool {
				return strings.HasSuffix(d.Field, "location") && strings.Contains(r.Host, "example.net")
			}},
		{"no-body-to-wait-for", "apus sends no 100 Continue for a request without a body",
			func(r *Request, d Difference, _, _ *Response) bool {
				return d.Field == "interim" && d.A == "0" && r.Body == "" && r.Tar == nil && !r.Chunked
			}},
		{"two-expires", "a TempURL's Expires replaces the object's; Python Swift sends both",
			func(r *Request, d Difference, _, _ *Response) bool {
				return d.Field == "header expires" && strings.Contains(r.Target, "temp_url_sig=") && strings.HasSuffix(d.B, "\n"+d.A)
			}},
		{"metadata-order", "only one of several metadata errors is reported: Python Swift reports the first, and apus does not preserve header order",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "body" && a.Status == 400 && isMetadataError(a.Body) && isMetadataError(b.Body) && len(r.Header) > 1
			}},
		{"rights-before-versions", "object versioning authorizes the client before it reveals or writes any version",
			func(r *Request, d Difference, a, b *Response) bool {
				if r.User != Owner && d.Field == "body" && strings.Contains(r.Target, "bulk-delete") { // bulk delete of containers
					return forbiddenForConflict(a.Body, b.Body)
				}
				if a.Status != 401 && a.Status != 403 || r.User == Owner {
					return false
				}
				return d.Field == "status" && b.Status/100 == 4 && (strings.Contains(r.Target, "version-id=") || r.Method == "DELETE" && b.Status == 409) ||
					(d.Field == "header etag" || d.Field == "header x-object-version-id" || d.Field == "header x-object-current-version-id") && d.A == "" && b.Get("X-Object-Version-Id") != ""
			}},
		{"versioned-link-body", "a symlink with a body is rejected in versioned containers too",
			func(r *Request, d Difference, a, b *Response) bool {
				copied := r.Method == "COPY" || r.has("X-Copy-From")
				if a.Body != "Symlink requests require a zero byte body" || r.Body == "" && !copied || !r.has("X-Symlink-Target") {
					return false
				}
				switch b.Status {
				case 201, 409, 412, 422:
					return d.Field == "status"
				case 400: // Python Swift rejected it in a later check
					return d.Field == "body" || d.Field == "header content-type" || d.Field == "header etag" || d.Field == "header x-object-version-id"
				}
				return false
			}},
		{"unwritten-version", "in a versioned container, a PUT whose If-None-Match fails writes nothing; Python Swift writes a version " +
			"that no symlink refers to, and reports its ID and ETag, possibly with another error from the symlink",
			func(r *Request, d Difference, a, b *Response) bool {
				if r.Method != "PUT" || !r.has("If-None-Match") || a.Status != 412 || a.Get("X-Object-Version-Id") != "" {
					return false
				}
				switch b.Status {
				case 412:
					return d.Field == "header etag" && a.Get("Etag") == "" || d.Field == "header x-object-version-id"
				case 400:
					return d.Field == "status" && b.Get("X-Object-Version-Id") != ""
				}
				return false
			}},
		{"realm-quoted", "when a token is rejected, the account in the realm is percent-encoded, as in every other 401",
			func(_ *Request, d Difference, a, b *Response) bool {
				if d.Field != "header www-authenticate" || a.Status != 401 || b.Status != 401 {
					return false
				}
				plain, err := url.PathUnescape(d.A)
				return err == nil && plain == d.B
			}},
		{"preflight-realm", "a rejected preflight in a versioned container has no realm, as in any other container",
			func(r *Request, d Difference, a, _ *Response) bool {
				return d.Field == "header www-authenticate" && d.A == "" && a.Status == 401 && r.Method == "OPTIONS"
			}},
		{"head-new-account", "HEAD of an account that would be autocreated returns 204, as for an existing account, instead of 200",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && r.Method == "HEAD" && r.Kind() == "account" && a.Status == 204 && b.Status == 200
			}},
		{"bulk-order", "Python Swift deletes objects concurrently and reports failures in order of completion",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "body" && (strings.Contains(r.Target, "delete") || strings.Contains(r.Target, "multipart-manifest=put")) && sameLines(a.Body, b.Body)
			}},
		{"history-null", "in history mode, Python Swift passes version-id=null to the PUT of the delete marker, which its own middleware " +
			"then rejects; apus treats DELETE of a missing object's null version like DELETE of a missing object",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && r.Method == "DELETE" && strings.Contains(r.Target, "version-id=null") && (a.Status == 404 || a.Status == 400) && b.Status == 412
			}},
		{"null-version-links", "a read with version-id=null gets 404 exactly if the current object is a version; Python Swift decides by " +
			"where the last symlink has led, and does not decide at all with symlink=get",
			func(r *Request, d Difference, a, b *Response) bool {
				reads := r.Method == "GET" || r.Method == "HEAD" || r.Method == "COPY"
				if !reads || d.Field != "status" || !strings.Contains(r.Target, "version-id=null") {
					return false
				}
				if a.Status == 404 {
					return strings.Contains(r.Target, "symlink=get") || b.Get("Content-Location") != ""
				}
				return b.Status == 404 && strings.Contains(a.Get("Content-Location"), "%00versions%00")
			}},
		{"preflight-case", "Python Swift sends the header names of preflight responses in lower case",
			func(r *Request, d Difference, _, _ *Response) bool {
				return strings.HasPrefix(d.Field, "case ") && r.Method == "OPTIONS" && d.B == strings.ToLower(d.A) && (d.B == "vary" || strings.HasPrefix(d.B, "access-control-"))
			}},
		{"tempurl-order", "only one of several headers that a TempURL forbids is reported: Python Swift reports the first, and apus does not preserve header order",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "body" && a.Status == 400 && isTempURLHeaderError(a.Body) && isTempURLHeaderError(b.Body) && r.Get("X-Object-Manifest") != "" && r.Get("X-Symlink-Target") != ""
			}},
		{"same-second", "whether an object was written in the same second as the one whose Last-Modified a precondition uses depends on timing",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && isConditionalStatus(a.Status) && isConditionalStatus(b.Status) &&
					slices.ContainsFunc(r.Header, func(h Header) bool { return strings.Contains(h.Value, "{lastmod}") })
			}},
		{"deleted-twice", "an object that is listed twice is deleted twice concurrently, and whether the second DELETE finds it depends on timing",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "body" && (strings.Contains(r.Target, "multipart-manifest=delete") || strings.Contains(r.Target, "bulk-delete") && hasDuplicateLine(r.Body)) &&
					sumDeleteCounts(a.Body) == sumDeleteCounts(b.Body)
			}},
		{"if-range", "Python Swift ignores If-Range and serves the range from the current object, or returns 416",
			func(r *Request, d Difference, a, b *Response) bool {
				return d.Field == "status" && r.Method == "GET" && r.has("Range") && r.has("If-Range") && a.Status == 200 && (b.Status == 206 || b.Status == 416)
			}},
		{"present-usage", "quotas count the present usage, and bodies of unknown length; Python Swift uses what it has cached, and counts those as empty",
			func(_ *Request, d Difference, a, b *Response) bool {
				exceeds := func(r *Response) bool { return r.Status == 413 && strings.HasPrefix(r.Body, "Upload exceeds") }
				return d.Field == "status" && exceeds(a) && b.Status != 413
			}},
		{"unknown-quota", "a quota of an unknown storage policy is refused; Python Swift ignores it",
			func(_ *Request, _ Difference, a, _ *Response) bool {
				return a.Status == 400 && strings.HasPrefix(a.Body, "A header X-Account-Quota-* names no quota.")
			}},
		{"two-kinds-of-versioning", "a container with object versioning cannot get an archive; Python Swift stores both settings",
			func(_ *Request, _ Difference, a, _ *Response) bool {
				return a.Status == 400 && strings.HasPrefix(a.Body, "A container that has had X-Versions-Enabled")
			}},
		{"write-conditions", "If-Match on a write is evaluated, and a condition that cannot be is refused; Python Swift ignores both",
			func(r *Request, d Difference, a, _ *Response) bool {
				if a.Status == 400 && strings.HasPrefix(a.Body, "This request cannot have the condition") {
					return true
				}
				replaces := r.Method == "DELETE" || r.Method == "PUT" && !r.has("X-Copy-From")
				return replaces && r.has("If-Match") && d.Field == "status" && (a.Status == 404 || a.Status == 412)
			}},
		{"legacy-version-id", "PUT and DELETE with a version-id are rejected in containers with legacy versioning; Python Swift overwrites or " +
			"deletes the object if it exists, regardless of its version",
			func(r *Request, d Difference, a, b *Response) bool {
				if d.Field != "status" || a.Status != 400 || !strings.Contains(r.Target, "version-id=") {
					return false
				}
				refused := strings.HasPrefix(a.Body, "version-aware operations require")
				return r.Method == "PUT" && b.Status == 201 && (refused || a.Body == "Invalid version parameter") || r.Method == "DELETE" && b.Status == 204 && refused
			}},
	}
}

// comparableInfo returns /info without the entries that may differ between the endpoints.
func comparableInfo(body string) string {
	var v map[string]map[string]any
	if err := json.Unmarshal([]byte(body), &v); err != nil {
		return body
	}
	delete(v, "s3api")
	delete(v["swift"], "version")
	delete(v["container_sync"], "realms")
	b, err := json.Marshal(v)
	if err != nil {
		return body
	}
	return string(b)
}

// forbiddenForConflict reports whether two bulk delete reports differ only in line order and
// in lines that have 403 in a and 409 in b.
func forbiddenForConflict(a, b string) bool {
	const forbidden, conflict = ", 403 Forbidden", ", 409 Conflict"
	ours, lines := strings.Split(a, "\n"), strings.Split(b, "\n")
	changed := false
	for i, line := range lines {
		name, ok := strings.CutSuffix(line, conflict)
		if ok && slices.Contains(ours, name+forbidden) {
			lines[i], changed = name+forbidden, true
		}
	}
	return changed && sameLines(a, strings.Join(lines, "\n"))
}

// statesDiverged reports whether the endpoints may be in different states after a known
// difference with the given name.
func statesDiverged(name string, d Difference, a, b *Response) bool {
	switch name {
	case "versioned-link-body", "unwritten-version": // a version was written before the request was rejected
		return true
	}
	return d.Field == "status" || d.Field == "failure" || rejectedByServer(a) != rejectedByServer(b)
}

// divergesSilently reports whether a request leaves the endpoints in different states although
// their responses match. When an unauthorized user tries to enable versioning, Python Swift
// still creates and deletes the versions container (see rights-before-versions), which shows
// in the account's policy statistics.
func divergesSilently(r *Request, a, b *Response) bool {
	refused := (a.Status == 401 || a.Status == 403) && a.Status == b.Status
	return refused && r.Kind() == "container" && (r.Method == "PUT" || r.Method == "POST") && r.Get("X-Versions-Enabled") == "true"
}

// rejectedByServer reports whether the HTTP server rejected the request before it reached the
// pipeline, which adds a transaction ID to every response.
func rejectedByServer(a *Response) bool {
	return (a.Status == 400 || a.Status == 501) && a.Get("X-Trans-Id") == ""
}

// hasLatin1UpperName reports whether an account or container metadata name contains a byte
// that is an uppercase letter in Latin-1.
func hasLatin1UpperName(r *Request) bool {
	return slices.ContainsFunc(r.Header, func(h Header) bool {
		name := strings.ToLower(h.Name)
		capital := false
		for i := range len(h.Name) {
			capital = capital || h.Name[i] >= 0xc0 && h.Name[i] <= 0xde && h.Name[i] != 0xd7
		}
		return capital && (strings.HasPrefix(name, "x-account-meta-") || strings.HasPrefix(name, "x-container-meta-"))
	})
}

// malformed reports whether the request line or headers violate the HTTP grammar.
func malformed(r *Request) bool {
	for i, h := range r.Header {
		if h.Name == "" || strings.ContainsFunc(h.Name, func(c rune) bool { return c < 0x80 && !strings.ContainsRune(tokenCharacters, c) }) {
			return true
		}
		if strings.ContainsFunc(h.Value, func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }) {
			return true
		}
		switch strings.ToLower(h.Name) {
		case "content-length":
			if h.Value == "" || strings.Trim(h.Value, "0123456789") != "" || i > 0 && r.Header[i-1].Name == h.Name {
				return true
			}
		case "transfer-encoding":
			return true
		}
	}
	if !strings.HasPrefix(r.Target, "/") {
		return true
	}
	return strings.ContainsFunc(r.Target, func(c rune) bool { return c <= ' ' || c == 0x7f }) || strings.Trim(r.Method, tokenCharacters) != ""
}

const tokenCharacters = "!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

// sameLines reports whether two reports differ in the order of lines only.
func sameLines(a, b string) bool {
	parts := func(s string) []string {
		out := strings.FieldsFunc(strings.ReplaceAll(s, "><", ">\n<"), func(c rune) bool { return c == '\n' })
		for i := range out {
			out[i] = strings.Trim(out[i], " ,\r")
		}
		slices.Sort(out)
		return out
	}
	return slices.Equal(parts(a), parts(b))
}

// hasDuplicateLine reports whether a list of names contains a duplicate.
func hasDuplicateLine(list string) bool {
	seen := map[string]bool{}
	for name := range strings.Lines(list) {
		name = strings.Trim(name, " /\r\n")
		if seen[name] {
			return true
		}
		seen[name] = name != ""
	}
	return false
}

var deletionCounts = regexp.MustCompile(`(?i)"?number[ _](?:deleted|not[ _]found)"?[:>] ?(\d+)`)

// sumDeleteCounts returns a delete report with the deleted and not-found counts replaced by
// their sum.
func sumDeleteCounts(body string) string {
	sum := 0
	for _, m := range deletionCounts.FindAllStringSubmatch(body, -1) {
		n, _ := strconv.Atoi(m[1])
		sum += n
	}
	return deletionCounts.ReplaceAllString(body, "") + strconv.Itoa(sum)
}

// isMetadataError reports whether an error body is about invalid metadata.
func isMetadataError(body string) bool {
	return strings.HasPrefix(body, "Metadata ") || strings.HasPrefix(body, "Header value too long") || strings.HasPrefix(body, "Too many metadata") || strings.HasPrefix(body, "Total metadata")
}

// isConditionalStatus reports whether a status can be the outcome of a precondition.
func isConditionalStatus(status int) bool {
	return status == 200 || status == 206 || status == 304 || status == 412
}

func isTempURLHeaderError(body string) bool {
	return strings.HasPrefix(body, "The header ") && strings.HasSuffix(body, " is not allowed in this tempurl")
}

func isWebPage(body string) bool { return strings.HasPrefix(body, "<!DOCTYPE html>") }

// explain returns the name of the known difference that matches d, or "" if there is none.
func explain(table []KnownDifference, r *Request, d Difference, a, b *Response) string {
	for _, e := range table {
		if e.match(r, d, a, b) {
			return e.Name
		}
	}
	return ""
}
