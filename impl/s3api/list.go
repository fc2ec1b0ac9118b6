package s3api

import (
	"encoding/base64"
	"encoding/xml"
	"math"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// page holds the parameters and the results of one listing request.
type page struct {
	prefix, delimiter    string
	delimited, urlEncode bool
	maxKeys              int64             // as echoed to the client
	query                map[string]string // query of the sub-request
	rows                 []listingRow
	truncated            bool
}

// listingHandler serves ListBuckets, ListObjects, ListObjectsV2 and ListObjectVersions.
type listingHandler struct {
	call *call
	auth *authorizer
}

// listObjects serves ListObjects, ListObjectsV2 and ListObjectVersions.
func (h *listingHandler) listObjects() (*web.Response, error) {
	p, err := h.parsePage()
	if err != nil {
		return nil, err
	}
	if h.call.query.Has("versions") {
		return h.listVersions(p)
	}
	kind := "1"
	if v, ok := h.call.query["list-type"]; ok {
		if _, err := strconv.Atoi(v[0]); err != nil {
			return nil, s3err.Argument("list-type", v[0], "Argument list-type must be an integer")
		}
		kind = v[0]
	}
	if kind == "2" {
		return h.listV2(p)
	}
	return h.listV1(p)
}

// parsePage parses the parameters that all three operations share.
func (h *listingHandler) parsePage() (*page, error) {
	c := h.call
	p := &page{query: map[string]string{}}
	var err error
	if p.urlEncode, err = c.wantsURLEncoding(); err != nil {
		return nil, err
	}
	if p.maxKeys, err = c.intParam("max-keys", c.maxListing, math.MaxInt32); err != nil {
		return nil, err
	}
	p.prefix, p.delimiter = c.query.Get("prefix"), c.query.Get("delimiter")
	p.query["prefix"], p.query["delimiter"] = p.prefix, p.delimiter
	p.delimited = c.query.Has("delimiter")
	return p, nil
}

// wantsURLEncoding reports whether the client requests percent-encoded names.
func (c *call) wantsURLEncoding() (bool, error) {
	v, given := c.query["encoding-type"]
	if given && v[0] != "url" {
		return false, s3err.Argument("encoding-type", v[0], "Invalid Encoding Method specified in Request")
	}
	return given, nil
}

// fetch lists the bucket, and sets p.rows and p.truncated. It requests one row more than the page holds, to detect
// truncation.
func (h *listingHandler) fetch(p *page) error {
	c := h.call
	limit := min(p.maxKeys, c.maxListing, int64(c.limits.ContainerListingLimit)-1)
	p.query["limit"] = strconv.FormatInt(limit+1, 10)
	if group := p.commonPrefixOf(p.query["marker"]); group != "" {
		// S3 lists only common prefixes that sort after the marker. Swift also lists the one that
		// contains the marker, unless it is the marker.
		p.query["marker"] = group
	}
	rows, err := c.list(c.bucket, p.query)
	if err != nil {
		return err
	}
	p.truncated = limit > 0 && int64(len(rows)) > limit
	p.rows = rows[:min(int64(len(rows)), limit)]
	return nil
}

// commonPrefixOf returns the common prefix that key is rolled up into, or "" if the key is
// listed itself.
func (p *page) commonPrefixOf(key string) string {
	rest, ok := strings.CutPrefix(key, p.prefix)
	if i := strings.Index(rest, p.delimiter); ok && i >= 0 && p.delimiter != "" {
		return key[:len(p.prefix)+i+len(p.delimiter)]
	}
	return ""
}

// last returns the name of the last row, which is the marker for the next page.
func (p *page) last() string {
	row := p.rows[len(p.rows)-1]
	return row.Name + row.Subdir
}

// encode percent-encodes a name if the client requested that.
func (p *page) encode(name string) string {
	if p.urlEncode {
		return swift.QuotePath(name)
	}
	return name
}

// echo returns the element that echoes a parameter, or nil if the parameter was absent.
func (p *page) echo(value string, given bool) *string { return optionalElement(p.encode(value), given) }

func optionalElement(text string, given bool) *string {
	if !given {
		return nil
	}
	return &text
}

func (p *page) encoding() string {
	if p.urlEncode {
		return "url"
	}
	return ""
}

type commonPrefix struct {
	Prefix string `xml:"Prefix"`
}

// prefixes returns the common prefixes of the page.
func (p *page) prefixes() (out []commonPrefix) {
	for _, row := range p.rows {
		if row.Subdir != "" {
			out = append(out, commonPrefix{p.encode(row.Subdir)})
		}
	}
	return out
}

type content struct {
	Key          string `xml:"Key"`
	LastModified string `xml:"LastModified"`
	ETag         string `xml:"ETag"`
	Size         int64  `xml:"Size"`
	Owner        *user  `xml:"Owner"`
	StorageClass string `xml:"StorageClass"`
}

// contents returns the Contents elements for the rows of the page that are not common prefixes.
func (h *listingHandler) contents(p *page, withOwner bool) (out []content) {
	for i := range p.rows {
		row := &p.rows[i]
		if row.Subdir != "" {
			continue
		}
		one := content{Key: p.encode(row.Name), LastModified: h.call.dates.xmlTime(row.LastModified), ETag: row.etag(), Size: row.Bytes, StorageClass: standardClass}
		if withOwner {
			one.Owner = new(h.listedOwner())
		}
		out = append(out, one)
	}
	return out
}

// listedOwner returns the owner of a listed object or version.
func (h *listingHandler) listedOwner() user {
	owner := h.call.requester().xmlUser()
	if !h.call.listsDisplayNames {
		owner.DisplayName = ""
	}
	return owner
}

// etag returns the S3 ETag of a row: that of the multipart upload, one with the suffix "-N"
// for other large objects, or the hash.
func (row *listingRow) etag() string {
	switch {
	case row.S3Etag != "":
		return row.S3Etag
	case row.SLOEtag != "":
		return `"` + strings.Trim(row.SLOEtag, `"`) + `-N"`
	case len(row.Hash) >= 2 && strings.HasPrefix(row.Hash, `"`) && strings.HasSuffix(row.Hash, `"`):
		return row.Hash
	}
	return `"` + row.Hash + `"`
}

type listV1Result struct {
	XMLName        xml.Name       `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
	Name           string         `xml:"Name"`
	Prefix         string         `xml:"Prefix"`
	Marker         string         `xml:"Marker"`
	NextMarker     string         `xml:"NextMarker,omitempty"`
	MaxKeys        int64          `xml:"MaxKeys"`
	Delimiter      string         `xml:"Delimiter,omitempty"`
	EncodingType   string         `xml:"EncodingType,omitempty"`
	IsTruncated    bool           `xml:"IsTruncated"`
	Contents       []content      `xml:"Contents"`
	CommonPrefixes []commonPrefix `xml:"CommonPrefixes"`
}

func (h *listingHandler) listV1(p *page) (*web.Response, error) {
	marker := h.call.query.Get("marker")
	p.query["marker"] = marker
	if err := h.fetch(p); err != nil {
		return nil, err
	}
	doc := listV1Result{
		Name: h.call.bucket, Prefix: p.encode(p.prefix), Marker: p.encode(marker), MaxKeys: p.maxKeys,
		Delimiter: p.encode(p.delimiter), EncodingType: p.encoding(), IsTruncated: p.truncated,
		Contents: h.contents(p, true), CommonPrefixes: p.prefixes(),
	}
	if p.truncated && p.delimited { // without a delimiter the last key is the marker
		doc.NextMarker = p.encode(p.last())
	}
	return xmlResponse(doc)
}

type listV2Result struct {
	XMLName               xml.Name       `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListBucketResult"`
	Name                  string         `xml:"Name"`
	Prefix                string         `xml:"Prefix"`
	NextContinuationToken string         `xml:"NextContinuationToken,omitempty"`
	ContinuationToken     *string        `xml:"ContinuationToken"`
	StartAfter            *string        `xml:"StartAfter"`
	KeyCount              int            `xml:"KeyCount"`
	MaxKeys               int64          `xml:"MaxKeys"`
	Delimiter             string         `xml:"Delimiter,omitempty"`
	EncodingType          string         `xml:"EncodingType,omitempty"`
	IsTruncated           bool           `xml:"IsTruncated"`
	Contents              []content      `xml:"Contents"`
	CommonPrefixes        []commonPrefix `xml:"CommonPrefixes"`
}

func (h *listingHandler) listV2(p *page) (*web.Response, error) {
	c := h.call
	after, given := c.query.Get("start-after"), c.query.Has("start-after")
	p.query["marker"] = after
	token := c.query.Get("continuation-token")
	if token != "" {
		marker, err := h.continuationMarker()
		if err != nil {
			return nil, err
		}
		p.query["marker"] = marker
	}
	if err := h.fetch(p); err != nil {
		return nil, err
	}
	doc := listV2Result{
		Name: c.bucket, Prefix: p.encode(p.prefix), ContinuationToken: optionalElement(token, c.query.Has("continuation-token")), StartAfter: p.echo(after, given),
		KeyCount: len(p.rows), MaxKeys: p.maxKeys, Delimiter: p.encode(p.delimiter), EncodingType: p.encoding(),
		IsTruncated: p.truncated, Contents: h.contents(p, config.Truth(c.query.Get("fetch-owner"))), CommonPrefixes: p.prefixes(),
	}
	if p.truncated {
		doc.NextContinuationToken = base64.StdEncoding.EncodeToString([]byte(p.last()))
	}
	return xmlResponse(doc)
}

type listVersionsResult struct {
	XMLName             xml.Name       `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListVersionsResult"`
	Name                string         `xml:"Name"`
	Prefix              string         `xml:"Prefix"`
	KeyMarker           string         `xml:"KeyMarker"`
	VersionIDMarker     string         `xml:"VersionIdMarker"`
	NextKeyMarker       string         `xml:"NextKeyMarker,omitempty"`
	NextVersionIDMarker string         `xml:"NextVersionIdMarker,omitempty"`
	MaxKeys             int64          `xml:"MaxKeys"`
	Delimiter           *string        `xml:"Delimiter"`
	EncodingType        string         `xml:"EncodingType,omitempty"`
	IsTruncated         bool           `xml:"IsTruncated"`
	Versions            []version      // each has its own element name
	CommonPrefixes      []commonPrefix `xml:"CommonPrefixes"`
}

// version is a Version or a DeleteMarker, which has no ETag and no size.
type version struct {
	XMLName      xml.Name
	Key          string `xml:"Key"`
	VersionID    string `xml:"VersionId"`
	IsLatest     bool   `xml:"IsLatest"`
	LastModified string `xml:"LastModified"`
	ETag         string `xml:"ETag,omitempty"`
	Size         *int64 `xml:"Size"`
	Owner        user   `xml:"Owner"`
	StorageClass string `xml:"StorageClass,omitempty"`
}

func (h *listingHandler) listVersions(p *page) (*web.Response, error) {
	c := h.call
	marker, id := c.query.Get("key-marker"), c.query.Get("version-id-marker")
	p.query["versions"], p.query["marker"] = "", marker
	switch {
	case id == "": // paging clients send an empty NextVersionIdMarker after a common prefix
	case !c.query.Has("key-marker"), marker == "" && validVersionID(id):
		return nil, s3err.Argument("version-id-marker", id, "A version-id marker cannot be specified without a key marker.")
	case !validVersionID(id):
		return nil, s3err.Argument("version-id-marker", id, "Invalid version id specified")
	default:
		p.query["version_marker"] = id
	}
	if err := h.fetch(p); err != nil {
		return nil, err
	}
	doc := listVersionsResult{
		Name: c.bucket, Prefix: p.encode(p.prefix), KeyMarker: p.encode(marker), VersionIDMarker: id, MaxKeys: p.maxKeys,
		Delimiter: p.echo(p.delimiter, p.delimited), EncodingType: p.encoding(), IsTruncated: p.truncated,
		Versions: h.versions(p), CommonPrefixes: p.prefixes(),
	}
	if p.truncated {
		doc.NextKeyMarker = p.encode(p.last())
		if last := &p.rows[len(p.rows)-1]; last.Subdir == "" {
			doc.NextVersionIDMarker = versionID(last.VersionID)
		}
	}
	return xmlResponse(doc)
}

// versionID returns id, or "null" for an object written without versioning.
func versionID(id string) string {
	if id == "" {
		return "null"
	}
	return id
}

// versions returns the Version and DeleteMarker elements for the rows of the page that are not common prefixes.
func (h *listingHandler) versions(p *page) (out []version) {
	versioned := h.call.supportsVersioning()
	for i := range p.rows {
		row := &p.rows[i]
		if row.Subdir != "" {
			continue
		}
		v := version{
			XMLName: xml.Name{Space: namespace, Local: "DeleteMarker"}, Key: p.encode(row.Name), VersionID: versionID(row.VersionID),
			IsLatest: row.IsLatest || !versioned, LastModified: h.call.dates.xmlTime(row.LastModified), Owner: h.listedOwner(),
		}
		if row.ContentType != archive.DeleteMarker {
			v.XMLName.Local, v.ETag, v.Size, v.StorageClass = "Version", row.etag(), &row.Bytes, standardClass
		}
		out = append(out, v)
	}
	return out
}
