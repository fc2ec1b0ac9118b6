// Package driver sends the operations of the reference model to a Swift endpoint with the S3 API,
// and translates the responses. It uses only HTTP, so the endpoint can be simulated or real.
package driver

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"apus/conformance/target"
	"apus/sim/reference"
)

// Names that all buckets of an endpoint share.
const (
	account     = "/v1/AUTH_test"
	vaultBucket = "vault"
	vaultKey    = "secret"
	tempURLKey  = "key of the driver"
)

// users holds the tempauth users. Swift's functional tests use the first three too.
var users = map[reference.User]*target.User{
	reference.Owner:    {Name: "test:tester", Key: "testing"},
	reference.Guest:    {Name: "test:tester3", Key: "testing3"},
	reference.Stranger: {Name: "test2:tester2", Key: "testing2"},
	reference.Limited:  {Name: "test:limited", Key: "limited"},
	reference.Excluded: {Name: "test:excluded", Key: "excluded"},
}

// Endpoint is a cluster as its clients see it.
type Endpoint struct {
	Client  *http.Client // must not follow redirects
	Proxies []string     // "host:port"
	// ConsoleAddr is the "host:port" of a web console, if there is one. The Transport of Client must then be an *http.Transport.
	ConsoleAddr string
	Now         func() time.Time // the time on the proxies' clocks
	// Limited reports that the cluster has the users test:limited and test:excluded, who are limited to some buckets.
	Limited bool
	// S3ACL reports that the cluster has the option s3_acl.
	S3ACL bool
	// Varied sends each operation in one of several equivalent forms, some of which Python Swift lacks.
	Varied bool
	// ListingLimit is the cluster's container_listing_limit, if a listing can reach it.
	ListingLimit int
	// Vault is what keeps other users from reading [reference.Vault]. It applies only if Limited is set.
	Vault AccessControl
	// SyncRealm names the cluster as "//realm/cluster" for container sync. If it is empty, the first proxy's URL does.
	SyncRealm string

	tokens map[reference.User]string
	first  login // of the owner
	// delegate is an IAM user who sends some of the owner's S3 requests. It may be nil.
	delegate *target.User
}

type login struct {
	token string
	at    time.Time
}

// Prepare authenticates the users, sets the account's TempURL key and stores [reference.Vault].
func (e *Endpoint) Prepare(ctx context.Context) error {
	if err := e.LogIn(ctx); err != nil {
		return err
	}
	c := e.ownerCall(ctx)
	if resp := c.send(newRequest(http.MethodPost, account).set("X-Account-Meta-Temp-URL-Key", tempURLKey)); !resp.OK() {
		return fmt.Errorf("setting the TempURL key: %v", resp.Result)
	}
	if err := c.createVault(); err != nil {
		return err
	}
	if e.Limited {
		return c.protectVault()
	}
	return nil
}

func (e *Endpoint) ownerCall(ctx context.Context) *call {
	return &call{Bucket: e.Bucket(vaultBucket, ""), ctx: ctx, op: &reference.Op{Swift: true}}
}

// LogIn gets new tokens for the users.
func (e *Endpoint) LogIn(ctx context.Context) error {
	e.tokens = map[reference.User]string{}
	c := e.ownerCall(ctx)
	all := []reference.User{reference.Owner, reference.Guest, reference.Stranger}
	if e.Limited {
		all = append(all, reference.Limited, reference.Excluded)
	}
	for _, u := range all {
		resp := c.send(newRequest(http.MethodGet, "/auth/v1.0").set("X-Auth-User", users[u].Name).set("X-Auth-Key", users[u].Key))
		if e.tokens[u] = resp.header.Get("X-Auth-Token"); e.tokens[u] == "" {
			return fmt.Errorf("authenticating %s: %v", users[u].Name, resp.Result)
		}
	}
	e.first = cmp.Or(e.first, login{e.tokens[reference.Owner], e.Now()})
	return nil
}

// Bucket is a bucket of an endpoint.
type Bucket struct {
	*Endpoint
	Name   string
	policy string

	mu      sync.Mutex
	uploads map[int]string // IDs by step
}

// Bucket returns a bucket that is created in a storage policy, or in the default one.
func (e *Endpoint) Bucket(name, policy string) *Bucket {
	return &Bucket{Endpoint: e, Name: name, policy: policy, uploads: map[int]string{}}
}

// UploadID returns the ID of the upload that a step created, or "" if no response has named it.
func (b *Bucket) UploadID(step int) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.uploads[step]
}

func (b *Bucket) uploadStep(id string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	for step, known := range b.uploads {
		if known == id {
			return step
		}
	}
	return 0
}

// Delivery is how the client sends an operation.
type Delivery struct {
	Proxy int
	Tag   string // becomes the end of the transaction ID
	// Console sends an operation for which [SuitsConsole] holds through the console, which passes no Tag on.
	Console bool
	// Midway, if set, is called once when half of the body has been sent or received. If it
	// returns an error, the client disconnects.
	Midway func() error
}

// Do executes an operation. It returns one record, or one for each deletion of a batch.
func (b *Bucket) Do(ctx context.Context, op reference.Op, d Delivery) []*reference.Record {
	c := &call{Bucket: b, ctx: ctx, op: &op, Delivery: d, start: b.Now()}
	if op.Kind == reference.DeleteMany {
		var records []*reference.Record
		send := c.deleteMany
		if op.Swift {
			send = c.bulkDelete
		}
		for i, result := range send() {
			records = append(records, &reference.Record{Op: op.Batch[i], Result: result, Txn: c.txn, Start: c.start, End: b.Now()})
		}
		return records
	}
	send := senders[op.Kind]
	if d.Console {
		send = (*call).useConsole
	}
	result := send(c)
	return []*reference.Record{{Op: op, Result: result, Txn: c.txn, Start: c.start, End: b.Now(), Form: c.form}}
}

// call is an operation in progress.
type call struct {
	*Bucket
	Delivery
	ctx   context.Context
	op    *reference.Op
	start time.Time
	form  bool   // it has been sent as PostObject
	txn   string // the transaction ID of its last response
}

type request struct {
	method, path string
	query        url.Values
	header       http.Header
	body         string
	chunked      bool
	trailer      string // of an aws-chunked body
}

func newRequest(method, path string) *request {
	return &request{method: method, path: path, query: url.Values{}, header: http.Header{}}
}

// request returns a request for a key, or for the bucket if the key is empty.
func (c *call) request(method, key string) *request {
	r := newRequest(method, "/"+c.Name+"/"+key)
	if key == "" && (!c.op.Kind.Reads() || vary(c, "slash", true, false)) {
		r.path = "/" + c.Name
	}
	if c.op.Swift {
		r.path = account + r.path
	}
	return r
}

// set sets a header, unless the value is empty.
func (r *request) set(name, value string) *request {
	if value != "" {
		r.header.Set(name, value)
	}
	return r
}

// param sets a query parameter, unless the value is empty.
func (r *request) param(name, value string) *request {
	if value != "" {
		r.query.Set(name, value)
	}
	return r
}

// subresource adds a query parameter without a value.
func (r *request) subresource(name string) *request {
	r.query.Set(name, "")
	return r
}

func (r *request) withBody(text string) *request {
	r.body = text
	return r
}

// escape percent-encodes a path as Signature Version 4 does.
func escape(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}

type response struct {
	reference.Result
	header http.Header
	text   string
}

func (c *call) send(r *request) *response {
	if c.acceptsStrayVersion(r) {
		wrong := &response{header: http.Header{}, Fields: map[reference.Field]string{}}
		wrong.malformed()
		return wrong
	}
	u := "http://" + c.Proxies[c.Proxy%len(c.Proxies)] + escape(r.path)
	if len(r.query) > 0 {
		u += "?" + strings.ReplaceAll(r.query.Encode(), "+", "%20")
	}
	req, err := http.NewRequestWithContext(c.ctx, r.method, u, nil)
	if err != nil {
		panic(fmt.Sprintf("driver: %v is not a valid request: %v", c.op, err))
	}
	req.Header = r.set("X-Trans-Id-Extra", c.Tag).header
	if body := c.authenticate(req, r); body != "" {
		req.Body, req.ContentLength = io.NopCloser(c.pause(strings.NewReader(body), int64(len(body)))), int64(len(body))
		if r.chunked {
			req.ContentLength = -1
		}
	}
	resp, err := c.Client.Do(req)
	if err != nil {
		return &response{header: http.Header{}}
	}
	defer resp.Body.Close()
	c.txn = resp.Header.Get("X-Trans-Id")
	text, err := io.ReadAll(c.pause(resp.Body, resp.ContentLength))
	return c.parse(resp, string(text), err)
}

// pause returns a reader that calls Midway after half of its size, if no other one has.
func (c *call) pause(r io.Reader, size int64) io.Reader {
	midway := c.Midway
	if midway == nil || size <= 1 {
		return r
	}
	c.Midway = nil
	return io.MultiReader(io.LimitReader(r, size/2), hook(midway), r)
}

// hook is an empty reader that calls a function.
type hook func() error

func (h hook) Read([]byte) (int, error) { return 0, cmp.Or(h(), io.EOF) }

func (c *call) parse(resp *http.Response, text string, readErr error) *response {
	r := &response{header: resp.Header, text: text}
	r.Status, r.Truncated, r.Fields = resp.StatusCode, readErr != nil, map[reference.Field]string{}
	r.Fields[reference.VersionID] = resp.Header.Get("X-Amz-Version-Id") + resp.Header.Get("X-Object-Version-Id")
	r.Fields[reference.ETag] = unquote(resp.Header.Get("Etag"))
	if c.op.Kind == reference.Get && r.OK() {
		return r
	}
	var failure struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	if xml.Unmarshal([]byte(text), &failure) == nil {
		if r.Code = failure.Code; r.OK() { // a slow request fails after its header
			r.Status = statusOf(r.Code)
		}
	}
	if r.Truncated {
		r.Status = 0
	}
	return r
}

// statusOf returns the status of an S3 error code that comes without one.
func statusOf(code string) int {
	switch code {
	case "AccessDenied":
		return http.StatusForbidden
	case "NoSuchUpload", "NoSuchKey", "NoSuchBucket":
		return http.StatusNotFound
	case "PreconditionFailed":
		return http.StatusPreconditionFailed
	case "OperationAborted", "ConditionalRequestConflict":
		return http.StatusConflict
	case "InvalidPart", "EntityTooSmall", "InvalidRequest", "InvalidArgument":
		return http.StatusBadRequest
	case "XMinioStorageFull":
		return http.StatusInsufficientStorage
	case "NotImplemented":
		return http.StatusNotImplemented
	}
	return http.StatusServiceUnavailable
}

// decode parses the XML of a successful response. One that is invalid gets a status that no rule expects.
func (r *response) decode(into any) bool {
	if r.OK() && xml.Unmarshal([]byte(r.text), into) != nil {
		r.malformed()
	}
	return r.OK()
}

func (r *response) malformed() { r.Status, r.Code = reference.Malformed, "MalformedResponse" }

func unquote(etag string) string { return strings.Trim(etag, `"`) }

var senders = map[reference.Kind]func(*call) reference.Result{
	reference.CreateBucket: (*call).createBucket, reference.DeleteBucket: (*call).deleteBucket, reference.HeadBucket: (*call).headBucket,
	reference.ListBuckets: (*call).listBuckets, reference.PutSetting: (*call).putSetting, reference.GetSetting: (*call).getSetting,

	reference.Put: (*call).put, reference.Copy: (*call).copy, reference.PutSLO: (*call).putSLO, reference.PutDLO: (*call).putDLO,
	reference.PutSymlink: (*call).putSymlink, reference.Get: (*call).get, reference.Head: (*call).get, reference.Delete: (*call).delete,
	reference.Post: (*call).post, reference.List: (*call).list, reference.ListVersions: (*call).listVersions,
	reference.Restore: (*call).restore, reference.DeleteSLO: (*call).deleteSLO, reference.ListArchive: (*call).listArchive,

	reference.PutTags: (*call).putTags, reference.GetTags: (*call).getTags, reference.PutACL: (*call).putACL, reference.GetACL: (*call).getACL,
	reference.PutRetention: (*call).putRetention, reference.PutHold: (*call).putHold,

	reference.CreateUpload: (*call).createUpload, reference.UploadPart: (*call).uploadPart, reference.Complete: (*call).complete,
	reference.Abort: (*call).abort, reference.ListParts: (*call).listParts, reference.ListUploads: (*call).listUploads,
	reference.GetPart: (*call).getPart, reference.ListStoredParts: (*call).listStoredParts,
}
