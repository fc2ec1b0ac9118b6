package servers

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Response is the client-visible part of a server's response.
type Response struct {
	Status int      `json:"status"`
	Header []string `json:"header,omitempty"` // sorted
	Body   string   `json:"body,omitempty"`
}

func (a Response) String() string {
	return fmt.Sprintf("%d\n%s\n\n%s", a.Status, strings.Join(a.Header, "\n"), a.Body)
}

// Exchange sends a request over a connection to one of the node's servers, and reads the
// response. It writes the request by hand, because Swift accepts header names that Go's client
// rejects.
func (n Node) Exchange(conn io.ReadWriter, r Request) (Response, error) {
	var text strings.Builder
	fmt.Fprintf(&text, "%s %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: interop\r\nX-Trans-Id: interop\r\nConnection: close\r\n", r.Method, r.uri(n.Device), n.Addr(r.Server))
	body := r.Body
	if strings.Contains(r.Header, "Transfer-Encoding: chunked") {
		body = fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body)
	} else if body != "" || r.Method == http.MethodPut || r.Method == "UPDATE" {
		fmt.Fprintf(&text, "Content-Length: %d\r\n", len(body))
	}
	for line := range strings.SplitSeq(n.expandAddrs(r.Header), "\n") {
		if line != "" {
			text.WriteString(line + "\r\n")
		}
	}
	if _, err := io.WriteString(conn, text.String()+"\r\n"+body); err != nil {
		return Response{}, fmt.Errorf("%v: %w", r, err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: r.Method})
	if err != nil {
		return Response{}, fmt.Errorf("%v: %w", r, err)
	}
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	if err != nil {
		return Response{}, fmt.Errorf("%v: %w", r, err)
	}
	a := Response{Status: resp.StatusCode, Body: string(content)}
	for k, v := range resp.Header {
		if !slices.Contains(volatileHeaders, k) {
			a.Header = append(a.Header, k+": "+strings.Join(v, " | "))
		}
	}
	slices.Sort(a.Header)
	return a, nil
}

// volatileHeaders differ between any two responses of the same server.
var volatileHeaders = []string{"Date", "X-Trans-Id", "X-Openstack-Request-Id", "Connection", "Keep-Alive"}

var (
	// policyElement matches the storage policy in an XML account listing.
	policyElement = regexp.MustCompile(`<storage_policy>[^<]*</storage_policy>\n?`)
	// serverVersion matches the version in a Server header.
	serverVersion = regexp.MustCompile(`^(Server: [a-z-]+/).*`)
	// databaseID matches the random ID of a database.
	databaseID = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}(-` + Device + `)?`)
	// suffixHash matches an entry of the object server's pickled REPLICATE response.
	suffixHash = regexp.MustCompile(`(?s)X\x03\x00\x00\x00([0-9a-f]{3})[^X]*X\x20\x00\x00\x00([0-9a-f]{32})`)
)

// Normalized returns the response without the details that no client can depend on:
//   - the order of JSON keys and of suffixes
//   - the library's error text after "Invalid body: "
//   - the timestamps of a shard range that was synthesized to fill a gap
//   - storage policies in account listings and the shard range format header, which are
//     newer than Debian's packages
//   - the header by which an apus server tells proxies that it has shard ranges
//   - the server's version
//   - the Content-Length of a 204 or 304, which HTTP forbids and Go does not send
func (a Response) Normalized() Response {
	a.Header = slices.DeleteFunc(slices.Clone(a.Header), func(h string) bool {
		return strings.HasPrefix(h, "X-Backend-Record-Shard-Format: ") || h == "X-Backend-Knows-Shards: true" ||
			a.Body != "" && strings.HasPrefix(h, "Content-Length: ") || // net/http has already checked it against the body
			(a.Status == http.StatusNoContent || a.Status == http.StatusNotModified) && h == "Content-Length: 0"
	})
	for i, h := range a.Header {
		a.Header[i] = serverVersion.ReplaceAllString(h, "$1…")
	}
	if head, _, ok := strings.Cut(a.Body, "Invalid body: "); ok {
		a.Body = head + "Invalid body: …"
	}
	if strings.HasPrefix(a.Body, "\x80\x02") {
		a.Body = unpickled(a.Body)
	}
	a.Body = policyElement.ReplaceAllString(normalizeJSON(a.Body), "")
	return a
}

// unpickled converts the object server's pickled REPLICATE response to text.
func unpickled(body string) string {
	var out []string
	for _, m := range suffixHash.FindAllStringSubmatch(body, -1) {
		out = append(out, m[1]+" "+m[2])
	}
	slices.Sort(out)
	return "suffixes: " + strings.Join(out, ", ")
}

// normalizeJSON sorts the keys of a JSON body and removes the fields that are expected to
// differ.
func normalizeJSON(body string) string {
	var v any
	if body == "" || !strings.Contains("[{", body[:1]) || json.Unmarshal([]byte(body), &v) != nil {
		return body
	}
	rows, _ := v.([]any)
	for _, row := range rows {
		r, _ := row.(map[string]any)
		if r["count"] != nil {
			delete(r, "storage_policy")
		}
		if name, _ := r["name"].(string); r["lower"] != nil && !strings.HasPrefix(name, ".") {
			for _, at := range []string{"timestamp", "meta_timestamp", "state_timestamp", "last_modified"} {
				delete(r, at)
			}
		}
	}
	text, err := json.Marshal(v)
	if err != nil {
		return body
	}
	return string(text)
}

// Reproducible is like Normalized, but also removes the values that vary between nodes or
// runs: a database's creation time and its ID.
func (a Response) Reproducible(server string) Response {
	a = a.Normalized()
	for i, h := range a.Header {
		name, value, _ := strings.Cut(h, ": ")
		if server != "object" && (name == "X-Timestamp" || name == "X-Backend-Timestamp") && recent(value) {
			a.Header[i] = name + ": now"
		}
	}
	a.Body = databaseID.ReplaceAllString(abbreviate(a.Body), "…")
	var sync map[string]any // the response to REPLICATE "sync"
	if json.Unmarshal([]byte(a.Body), &sync) == nil {
		if at, _ := sync["created_at"].(string); recent(at) {
			sync["created_at"] = "now"
			text, _ := json.Marshal(sync)
			a.Body = string(text)
		}
	}
	return a
}

// recent reports whether at is a timestamp later than those of all requests, and so comes from
// the server's clock.
func recent(at string) bool { return timestamp.MatchString(at) && at > Stamp(maxClock) }

var timestamp = regexp.MustCompile(`^\d{10}\.\d{5}$`)

// maxClock is greater than the index of every request's timestamp.
const maxClock = 1_000_000

// maxVerbatimBody is the size above which a body is replaced by its length and hash.
const maxVerbatimBody = 2500

// abbreviate returns a body in the form that the golden file stores.
func abbreviate(body string) string {
	body = strings.ReplaceAll(body, longName, "long…")
	if len(body) > maxVerbatimBody {
		return fmt.Sprintf("%d bytes %x", len(body), sha256.Sum256([]byte(body)))
	}
	return strings.ToValidUTF8(body, "\uFFFD")
}
