package driver

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/sim/reference"
)

// SuitsConsole reports whether the web console has an action for an operation, whose response tells all that the model checks.
func SuitsConsole(op reference.Op) bool {
	if op.Swift || op.User != reference.Owner || op.Corrupt {
		return false
	}
	switch op.Kind {
	case reference.UploadPart:
		return op.Source == ""
	case reference.PutSetting:
		return op.Setting == reference.VersioningSetting
	}
	return op.Kind == reference.Abort || op.Kind == reference.PutHold || op.Kind == reference.DeleteBucket
}

// useConsole performs an operation as the console's script does.
func (c *call) useConsole() reference.Result {
	op := c.op
	params := url.Values{"bucket": {c.Name}, "key": {op.Key}}
	switch op.Kind {
	case reference.UploadPart:
		params["upload"], params["part"] = []string{c.UploadID(op.Upload)}, []string{strconv.Itoa(op.Part)}
		resp := c.visit(http.MethodPut, "/upload", params, reference.Generate(op.Step, op.Size).Text)
		if resp.OK() {
			resp.Fields[reference.ETag] = unquote(resp.text)
		}
		return resp.Result
	case reference.Abort:
		params.Set("upload", c.UploadID(op.Upload))
		return c.visit(http.MethodPost, "/upload/abort", params, "").Result
	case reference.PutHold:
		params["version"], params["status"] = []string{op.VersionID}, []string{map[bool]string{true: "ON", false: "OFF"}[op.Hold]}
		return c.visit(http.MethodPost, "/hold", params, "").Result
	case reference.DeleteBucket:
		return c.visit(http.MethodPost, "/bucket/delete", params, "").Result
	}
	params.Set("status", op.To.Versioning)
	return c.visit(http.MethodPost, "/settings/versioning", params, "").Result
}

// CompareConsole returns an error if the console's download of an object differs from a GET.
func (b *Bucket) CompareConsole(ctx context.Context, key string) error {
	c := &call{Bucket: b, ctx: ctx, op: &reference.Op{Kind: reference.Get, Key: key}}
	got := c.visit(http.MethodGet, "/content", url.Values{"bucket": {b.Name}, "key": {key}}, "")
	want := c.send(c.request(http.MethodGet, key))
	if want.Truncated && got.OK() { // a large object has lost a segment
		return fmt.Errorf("the console's download of %q succeeds with %d bytes, and a GET breaks off", key, len(got.text))
	}
	if complete := want.OK() && !want.Truncated; complete && (got.Status != want.Status || got.text != want.text) {
		return fmt.Errorf("the console's download of %q gets %d with %d bytes, and a GET %d with %d", key, got.Status, len(got.text), want.Status, len(want.text))
	}
	return nil
}

// visit logs in to the console as the owner, and sends a request. Both use one connection, because only one proxy knows the session.
func (c *call) visit(method, path string, params url.Values, body string) (resp *response) {
	const maxLogins = 3 // a reload ends the sessions
	transport := c.Client.Transport.(*http.Transport).Clone()
	transport.DisableKeepAlives = false
	defer transport.CloseIdleConnections()
	browser, owner := &http.Client{Transport: transport, Timeout: c.Client.Timeout}, users[reference.Owner]
	for range maxLogins {
		form := url.Values{"access_key": {owner.Name}, "secret_key": {owner.Key}}
		if resp = c.browse(browser, http.MethodPost, "/login", form.Encode(), ""); !resp.OK() {
			break
		}
		cookie, _, _ := strings.Cut(resp.header.Get("Set-Cookie"), ";")
		if resp = c.browse(browser, method, path+"?"+params.Encode(), body, cookie); resp.Status != http.StatusUnauthorized {
			break
		}
	}
	return resp
}

func (c *call) browse(browser *http.Client, method, target, body, cookie string) *response {
	req, err := http.NewRequestWithContext(c.ctx, method, "http://"+c.ConsoleAddr+target, strings.NewReader(body))
	if err != nil {
		panic(fmt.Sprintf("driver: %v is not a valid request: %v", c.op, err))
	}
	req.Header = http.Header{"X-Console": {"1"}, "Cookie": {cookie}}
	resp, err := browser.Do(req)
	if err != nil {
		return &response{header: http.Header{}}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return &response{header: http.Header{}}
	}
	result := reference.Result{Status: resp.StatusCode, Code: consoleCodes[string(text)], Fields: map[reference.Field]string{}}
	return &response{Result: result, header: resp.Header, text: string(text)}
}

// consoleCodes has the S3 error codes on which the model depends, by their messages, which are all that the console shows.
var consoleCodes = map[string]string{
	"A conflicting operation is in progress against this resource. Try again.": "OperationAborted",
	"The version is being deleted.":                                            "OperationAborted",
}
