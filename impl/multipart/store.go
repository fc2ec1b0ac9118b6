package multipart

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Account holds records and hints.
const Account = swift.UploadsAccount

// maxBody bounds a page of a listing and a manifest.
const maxBody = 64 << 20

// Store reads and writes the state of uploads through a proxy pipeline. All reads that a
// decision depends on are majority reads.
type Store struct {
	Proxy web.Handler
	// NewRequest returns a pre-authorized request.
	NewRequest func(method string, p swift.Path) *web.Request
	Clock      host.Clock
	// Policies is the set from which a replicated policy for new containers of Account is
	// chosen.
	Policies *policy.Set
	// FinishWrites applies the committed writes to a versioned key, which may add a manifest. It is nil if
	// Proxy has the versioned_writes filter, which does so for every majority read.
	FinishWrites func(ctx context.Context, key swift.Path) error

	opening bool // the writes begin an upload
}

// NewStore returns a store whose requests are sub-requests of a client's request, sent to next.
// source names the filter in logs.
func NewStore(next web.Handler, client *web.Request, source string, clock host.Clock, policies *policy.Set) *Store {
	return &Store{Proxy: next, Clock: clock, Policies: policies, NewRequest: func(method string, p swift.Path) *web.Request {
		r := client.PreAuthorized(method, "", source)
		r.SetSwift("v1", p)
		r.Logged = client.Logged
		return r
	}}
}

// StatusError is an unexpected response. Repeating the operation may succeed.
type StatusError struct {
	Method string
	Path   swift.Path
	Status int
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("%s %q: status %d", e.Method, e.Path.String(), e.Status)
}

// request returns a pre-authorized request. A read requires a majority, and also sees expired objects other than parts
// and markers. A write to Account may use the devices' reserved space, unless it begins an upload.
func (s *Store) request(method string, p swift.Path) *web.Request {
	r := s.NewRequest(method, p)
	r.Header.Set(swift.BackendAllowReservedNames, "true")
	reads := method == http.MethodGet || method == http.MethodHead
	if p.Account == Account && !s.opening && !reads { // aborting an upload and collecting its parts must work on full devices
		swift.UseReserve(r.Header, swift.WholeReserve)
	}
	if reads {
		info.RequireMajority(r)
		if _, _, inUpload := Parse(p); p.IsObject() && !inUpload {
			// An expired object can be recovered until the object-expirer deletes it.
			r.Header.Set(swift.BackendOpenExpired, "true")
		}
	}
	return r
}

// Head returns the header of an object or container and whether it exists. Large objects
// are not resolved. The header of a deleted object has the timestamp of its tombstone. If the
// pipeline cannot decrypt, only the sysmeta and the timestamps of an encrypted object are valid.
func (s *Store) Head(ctx context.Context, p swift.Path) (h http.Header, exists bool, err error) {
	return s.head(ctx, p, "multipart-manifest")
}

// head is like Head. raw is the query parameter that is set to "get": "multipart-manifest" to read a manifest and not its
// large object, or "symlink" to read a symlink and not its target.
func (s *Store) head(ctx context.Context, p swift.Path, raw string) (h http.Header, exists bool, err error) {
	r := s.request(http.MethodHead, p)
	if p.IsObject() {
		r.SetQuery(url.Values{raw: {"get"}})
		r.Header.Set(atrest.AcceptHeader, "true")
	}
	resp := s.Proxy.Serve(ctx, r)
	resp.Discard()
	if resp.Status == http.StatusConflict && p.IsObject() && raw != "symlink" { // a symlink that loops, or whose target has changed
		return s.head(ctx, p, "symlink")
	}
	if !resp.OK() && !missing(resp.Status) {
		return nil, false, &StatusError{r.Method, p, resp.Status}
	}
	return resp.Header, resp.OK(), nil
}

// missing reports whether status means that an item does not exist or that its account was
// deleted.
func missing(status int) bool { return status == http.StatusNotFound || status == http.StatusGone }

// decode reads the JSON response to a GET of p into v. The header is nil if p does not exist.
func decode(resp *web.Response, p swift.Path, v any) (http.Header, error) {
	if !resp.OK() {
		resp.Discard()
		if missing(resp.Status) {
			return nil, nil
		}
		return nil, &StatusError{http.MethodGet, p, resp.Status}
	}
	text, err := resp.ReadAll(maxBody)
	if err != nil {
		return nil, &StatusError{http.MethodGet, p, http.StatusServiceUnavailable}
	}
	if len(text) > 0 {
		if err := json.Unmarshal(text, v); err != nil {
			return nil, fmt.Errorf("decoding %q: %w", p.String(), err)
		}
	}
	return resp.Header, nil
}

// Delete deletes an object or container as of a timestamp, or now if that is zero. It is no error
// if it does not exist, is newer or is not empty.
func (s *Store) Delete(ctx context.Context, p swift.Path, at swift.Timestamp) error {
	r := s.request(http.MethodDelete, p)
	objectlock.AllowPartWrite(r.Header)
	if !at.IsZero() {
		r.Header.Set("X-Timestamp", at.Internal())
	}
	resp := s.Proxy.Serve(ctx, r)
	resp.Discard()
	if !resp.OK() && !missing(resp.Status) && resp.Status != http.StatusConflict {
		return &StatusError{r.Method, p, resp.Status}
	}
	return nil
}

// put writes a small object of Account, and first its container if that is missing. The object is not
// encrypted, so that a collector without keys can read it. It has only names and digests that the
// manifest's sysmeta also has in plaintext.
func (s *Store) put(ctx context.Context, p swift.Path, body string, header http.Header) (status int) {
	send := func(p swift.Path, body string, header http.Header) int {
		r := s.request(http.MethodPut, p)
		maps.Copy(r.Header, header)
		r.Body, r.ContentLength = web.Bytes(body), int64(len(body))
		r.Header.Set("Content-Length", strconv.Itoa(len(body)))
		resp := s.Proxy.Serve(atrest.WithOverride(ctx), r)
		resp.Discard()
		return resp.Status
	}
	if status = send(p, body, header); status != http.StatusNotFound {
		return status
	}
	if status = send(p.Parent(), "", s.replicatedPolicy()); status == http.StatusInsufficientStorage { // the next request reports any other failure
		return status
	}
	return send(p, body, header)
}

// replicatedPolicy returns the header that selects a replicated policy, if the default one is not.
// Its conditional writes need fewer nodes.
func (s *Store) replicatedPolicy() http.Header {
	if s.Policies.Default().EC == nil {
		return nil
	}
	for _, p := range s.Policies.All() {
		if p.EC == nil && !p.Deprecated {
			return http.Header{"X-Storage-Policy": {p.Name}}
		}
	}
	return nil
}

// overwrite writes a small object unconditionally, with the timestamp at. It is no error if a newer write has won.
func (s *Store) overwrite(ctx context.Context, p swift.Path, body, contentType string, at swift.Timestamp) error {
	status := s.put(ctx, p, body, http.Header{"Content-Type": {contentType}, "X-Timestamp": {at.Internal()}})
	if status/100 != 2 && status != http.StatusConflict { // 409 and 202: a newer write has won
		return &StatusError{http.MethodPut, p, status}
	}
	return nil
}

// after returns the current time, or the timestamp following t if the clock is behind t.
func (s *Store) after(t swift.Timestamp) swift.Timestamp {
	if now := swift.TimestampOf(s.Clock.Now()); now.After(t) {
		return now
	}
	return next(t)
}

// tombstoneFor returns the timestamp for a deletion that removes the write at t, but no later one. If t is in the past,
// the tombstone is backdated to sort before next(t), because a concurrent change may have been saved with that timestamp.
func (s *Store) tombstoneFor(t swift.Timestamp) swift.Timestamp {
	if at := t.BackdatedAt(s.Clock.Now()); at.After(t) {
		return at
	}
	return next(t)
}

// next returns the timestamp one tick after t.
func next(t swift.Timestamp) swift.Timestamp { return swift.NewTimestamp(t.Ticks()+1, 0) }

// Timestamp returns when the object or tombstone with this header was written; zero if unknown.
func Timestamp(h http.Header) swift.Timestamp {
	for _, name := range [...]string{swift.BackendDataTimestamp, swift.BackendTimestamp, "X-Timestamp"} {
		if t, err := swift.ParseTimestamp(h.Get(name)); err == nil && !t.IsZero() {
			return t
		}
	}
	return swift.Timestamp{}
}

// Row is an entry of a listing or a manifest.
type Row struct {
	Name         string `json:"name"`
	Subdir       string `json:"subdir"`
	Hash         string `json:"hash"`
	Bytes        int64  `json:"bytes"`
	ContentType  string `json:"content_type"`
	LastModified string `json:"last_modified"`
	SLOEtag      string `json:"slo_etag"`
}

// MayBeManifest reports whether the row lists a static large object, or has a hash that cannot be
// decrypted and so may. It misses manifests that container sync has written.
func (r Row) MayBeManifest() bool {
	return r.SLOEtag != "" || strings.Contains(r.Hash, "slo_etag=") || atrest.Unreadable(r.Hash)
}

// mayHaveETag reports whether the row has this ETag, or a hash that cannot be decrypted.
func (r Row) mayHaveETag(etag string) bool { return r.ETag() == etag || atrest.Unreadable(r.Hash) }

// ETag returns the hash without the parameters that filters append to it.
func (r Row) ETag() string {
	etag, _, _ := strings.Cut(r.Hash, ";")
	return web.BareETag(etag)
}

// List iterates over the names with a prefix in a container or account, and stops after an
// error. A missing container is empty.
func (s *Store) List(ctx context.Context, p swift.Path, prefix string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		for marker := ""; ; {
			rows, err := s.page(ctx, p, url.Values{"prefix": {prefix}, "marker": {marker}}, swift.ListingFilter{})
			if err != nil {
				yield(Row{}, err)
				return
			}
			if len(rows) == 0 {
				return
			}
			for _, row := range rows {
				if !yield(row, nil) {
					return
				}
			}
			marker = rows[len(rows)-1].Name
		}
	}
}

// page returns one page of a listing.
func (s *Store) page(ctx context.Context, p swift.Path, q url.Values, filter swift.ListingFilter) (rows []Row, err error) {
	r := s.request(http.MethodGet, p)
	q.Set("format", "json")
	r.SetQuery(maps.Clone(q))
	filter.SetHeader(r.Header)
	_, err = decode(s.Proxy.Serve(ctx, r), p, &rows)
	return rows, err
}

// EnsureListed sends the row of an object to a majority of its container's replicas. Object servers acknowledge a write
// even if its row has reached one replica or none, and a majority read of the listing would then miss it.
//
// put is the request that has stored the object, and must have an X-Timestamp. stored is the header of the response to
// it.
func (s *Store) EnsureListed(ctx context.Context, put *web.Request, stored http.Header, size int64) error {
	_, p, _ := put.Swift()
	policyIndex, _ := strconv.Atoi(stored.Get(swift.BackendStoragePolicyIndex)) // 0 if the header is missing
	if s.Policies.IsStrong(policyIndex) {                                       // the proxy app has waited for the row
		return nil
	}
	// The encryption filter responds with the encrypted hash.
	etag := cmp.Or(stored.Get(atrest.ListingEtagHeader), put.Header.Get(atrest.ListingEtagHeader), web.BareETag(stored.Get("Etag")))
	text, err := json.Marshal([]map[string]any{{
		"name": p.Object, "created_at": put.Header.Get("X-Timestamp"), "size": size, "deleted": 0,
		"etag":                 etag,
		"content_type":         cmp.Or(swift.WithoutReservedParameters(put.Header.Get("Content-Type")), "application/octet-stream"),
		"storage_policy_index": policyIndex,
	}})
	if err != nil {
		return err
	}
	if err = s.mergeRows(ctx, p.Parent(), policyIndex, string(text)); err == nil {
		return nil
	}
	switch _, exists, headErr := s.Head(ctx, p.Parent()); {
	case headErr == nil && !exists: // it has been deleted with its bucket, and nothing lists it
		return nil
	case exists && s.createMissingReplicas(ctx, p.Parent(), policyIndex): // not without a majority: only handoff nodes would get it
		return s.mergeRows(ctx, p.Parent(), policyIndex, string(text))
	}
	return err
}

// createMissingReplicas repeats the PUT of a container and reports whether that succeeded. A primary
// that was down when the container was created refuses rows until it has a replica.
func (s *Store) createMissingReplicas(ctx context.Context, container swift.Path, policyIndex int) bool {
	p := s.Policies.ByIndex(policyIndex)
	if p == nil {
		return false
	}
	r := s.request(http.MethodPut, container)
	r.Header.Set("X-Storage-Policy", p.Name)
	resp := s.Proxy.Serve(ctx, r)
	resp.Discard()
	return resp.OK()
}

// mergeRows sends a JSON list of rows to a quorum of a container's primary nodes.
func (s *Store) mergeRows(ctx context.Context, container swift.Path, policyIndex int, rows string) error {
	r := s.request("UPDATE", container)
	r.Body, r.ContentLength = web.Bytes(rows), int64(len(rows))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(policyIndex))
	r.Header.Set(swift.BackendAllowPrivateMethods, "true")
	info.RequireMajority(r)
	resp := s.Proxy.Serve(ctx, r)
	resp.Discard()
	if resp.Status >= http.StatusInternalServerError || resp.Status == http.StatusNotFound {
		return &StatusError{r.Method, container, resp.Status}
	}
	return nil
}

// Part is a stored attempt to upload a part.
type Part struct {
	Row
	Number int64
}

// Parts lists the upload's parts in the order of their names, and reports whether its marker
// is listed.
func (s *Store) Parts(ctx context.Context, u Upload) (parts []Part, marker bool, err error) {
	for row, err := range s.List(ctx, u.Path(""), u.Marker().Object) {
		if err != nil {
			return nil, false, err
		}
		switch owner, number, _ := Parse(u.Path(row.Name)); {
		case owner != u:
		case number > 0:
			parts = append(parts, Part{row, number})
		default:
			marker = true
		}
	}
	return parts, marker, nil
}
