package s3api

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// uploadStore returns the store of upload records, whose sub-requests need no rights of the client. Its listings are
// marked as incidental, so that the ratelimit filter does not count them.
func (c *call) uploadStore() *multipart.Store {
	store := multipart.NewStore(c.next, c.client, source, c.clock, c.policies)
	newRequest := store.NewRequest
	store.NewRequest = func(method string, p swift.Path) *web.Request {
		r := newRequest(method, p)
		if method == http.MethodGet && p.IsContainer() {
			r.Header.Set(info.IncidentalListingHeader, "true")
		}
		return r
	}
	return store
}

// checkBucket returns an error unless the bucket exists and the client may read its metadata.
func (c *call) checkBucket() error {
	return c.doDiscard(c.request(http.MethodHead, c.bucket, ""))
}

// checkWritable returns an error if a later filter would refuse the client's write because its account is read-only or
// blacklisted. It serves operations that first write to an internal account, where those filters would not stop them. Its
// sub-request does not reach storage.
func (c *call) checkWritable() error {
	if err := c.identify(); err != nil {
		return err
	}
	r := c.request("TEST", "", "")
	r.Logged = true
	r.Header.Set(info.ProbeMethodHeader, c.client.Method)
	resp := c.next.Serve(c.ctx, r)
	if resp.Header.Get(info.ReadOnlyHeader) != "" || resp.Status == statusBlacklisted {
		return c.translateError(r, swiftPath(r), resp)
	}
	resp.Discard()
	return nil
}

// maxManifest limits how much of a manifest is read.
const maxManifest = 16 << 20

// manifestOf returns the segments of a static large object. object is the header from an earlier HEAD of the key and
// version. If the manifest belongs to another write than that header, as after an overwrite, manifestOf returns
// PreconditionFailed. With newest, it reads the newest replica.
func (c *call) manifestOf(key string, version url.Values, object http.Header, newest bool) ([]manifestPart, error) {
	return c.manifestIn(c.bucket, key, version, object, newest)
}

// manifestIn is like manifestOf for an object in any container of the account.
func (c *call) manifestIn(container, key string, version url.Values, object http.Header, newest bool) ([]manifestPart, error) {
	r := c.request(http.MethodGet, container, key)
	if newest {
		r.Header.Set("X-Newest", "true")
	}
	query := url.Values{"multipart-manifest": {"get"}}
	maps.Copy(query, version)
	query.Del("part-number")
	r.SetQuery(query)
	resp, err := c.do(r)
	if err != nil {
		return nil, err
	}
	if metaupdate.DataTimestamp(resp.Header) != metaupdate.DataTimestamp(object) {
		resp.Abandon()
		return nil, s3err.PreconditionFailed.New()
	}
	text, err := resp.ReadAll(maxManifest)
	if err != nil {
		return nil, s3err.ServiceUnavailable.WithReason("manifest")
	}
	var rows []listingRow
	if err := json.Unmarshal(text, &rows); err != nil {
		return nil, err
	}
	pieces := make([]manifestPart, 0, len(rows))
	for _, row := range rows {
		pieces = append(pieces, manifestPart{Path: row.Name, Etag: row.Hash, Bytes: row.Bytes})
	}
	return pieces, nil
}

// listingRow is a row of a Swift listing.
type listingRow struct {
	Name         string `json:"name"`
	Subdir       string `json:"subdir"`
	Hash         string `json:"hash"`
	Bytes        int64  `json:"bytes"`
	ContentType  string `json:"content_type"`
	LastModified string `json:"last_modified"`
	S3Etag       string `json:"s3_etag"`
	SLOEtag      string `json:"slo_etag"`
	VersionID    string `json:"version_id"`
	StoredID     string `json:"stored_id"` // differs from VersionID for the null version
	IsLatest     bool   `json:"is_latest"`
}

// maxListingBytes limits how much of a listing is read.
const maxListingBytes = 64 << 20

// list gets a page of a container, or of the account if container is "".
func (c *call) list(container string, query map[string]string) ([]listingRow, error) {
	return c.listWith(c.request(http.MethodGet, container, ""), query)
}

// listWith is list with a request that the caller has prepared.
func (c *call) listWith(r *web.Request, query map[string]string) ([]listingRow, error) {
	q := url.Values{"format": {"json"}}
	for name, value := range query {
		q.Set(name, value)
	}
	r.SetQuery(q)
	resp, err := c.do(r)
	if err != nil {
		return nil, err
	}
	text, err := resp.ReadAll(maxListingBytes)
	if err != nil {
		return nil, s3err.ServiceUnavailable.WithReason("listing")
	}
	var rows []listingRow
	if len(text) > 0 {
		if err := json.Unmarshal(text, &rows); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// eachRow calls do for every row of a container, page by page. With the versions parameter it
// visits all versions of each name, newest first.
func (c *call) eachRow(container string, query map[string]string, do func(listingRow) error) error {
	page := map[string]string{}
	maps.Copy(page, query)
	_, versions := query["versions"]
	for {
		rows, err := c.list(container, page)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			if err := do(row); err != nil {
				return err
			}
		}
		last := rows[len(rows)-1]
		if page["marker"] = last.Name + last.Subdir; versions {
			page["version_marker"] = versionID(last.StoredID)
		}
	}
}

// headVersion is headNewest with a majority read for background work, and without one for a client's request.
func (c *call) headVersion(key string, query url.Values) (*web.Response, error) {
	return c.headNewest(key, query, c.background)
}

// withoutSegments returns the query for a HEAD that needs only an object's own metadata. The filters then do not
// list the segments of a large object, which the client may lack the right to read.
func withoutSegments(query url.Values) url.Values {
	own := url.Values{"multipart-manifest": {"get"}}
	maps.Copy(own, query)
	return own
}

// headNewest sends a HEAD with X-Newest for an object of the bucket, or for the version that query selects. With majority,
// a majority of the replicas must respond. The response has already been discarded.
func (c *call) headNewest(key string, query url.Values, majority bool) (*web.Response, error) {
	r := c.request(http.MethodHead, c.bucket, key)
	r.SetQuery(query)
	r.Header.Set("X-Newest", "true")
	if majority {
		info.RequireMajority(r)
	}
	resp, err := c.do(r)
	if err == nil {
		resp.Discard()
	}
	return resp, err
}
