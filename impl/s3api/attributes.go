package s3api

import (
	"encoding/xml"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

type objectAttributes struct {
	XMLName      xml.Name        `xml:"http://s3.amazonaws.com/doc/2006-03-01/ GetObjectAttributesResponse"`
	ETag         string          `xml:"ETag,omitempty"`
	Checksum     *objectChecksum `xml:"Checksum"`
	ObjectParts  *objectParts    `xml:"ObjectParts"`
	StorageClass string          `xml:"StorageClass,omitempty"`
	ObjectSize   *int64          `xml:"ObjectSize"`
}

type objectChecksum struct{ Sum []checksumElement }

type objectParts struct {
	Total       int          `xml:"PartsCount"`
	Marker      int64        `xml:"PartNumberMarker"`
	Next        int64        `xml:"NextPartNumberMarker"`
	Max         int64        `xml:"MaxParts"`
	IsTruncated bool         `xml:"IsTruncated"`
	Parts       []objectPart `xml:"Part"`
}

type objectPart struct {
	Number int64 `xml:"PartNumber"`
	Size   int64 `xml:"Size"`
	Sum    []checksumElement
}

// getObjectAttributes returns the attributes listed in x-amz-object-attributes.
func (h *objectHandler) getObjectAttributes() (*web.Response, error) {
	wanted, err := h.requestedAttributes()
	if err != nil {
		return nil, err
	}
	query := url.Values{}
	if err := h.versions.addVersionID(query); err != nil {
		return nil, err
	}
	for attempt := range maxUpdateAttempts {
		newest := attempt > 0 // the two reads may have differed because a replica is stale
		head, err := h.headForAttributes(query, newest)
		if err != nil {
			return nil, err
		}
		switch status, condition := h.call.evaluatePreconditions("", head.Header); status {
		case http.StatusPreconditionFailed:
			return nil, s3err.PreconditionFailed.New("Condition", condition)
		case http.StatusNotModified:
			return headerOnlyResponse(head, status), nil
		}
		if resp, err := h.readAttributes(head, wanted, query, newest); !hasErrorCode(err, s3err.PreconditionFailed) {
			return resp, err
		}
	}
	return nil, s3err.ServiceUnavailable.WithReason("overwritten")
}

// headForAttributes returns the response to a HEAD of the object, which it has already discarded.
func (h *objectHandler) headForAttributes(query url.Values, newest bool) (*web.Response, error) {
	c := h.call
	r := c.request(http.MethodHead, c.bucket, c.key)
	r.SetQuery(query)
	if newest {
		r.Header.Set("X-Newest", "true")
	}
	resp, err := c.readAuthorized(c.object(), r)
	if err == nil {
		resp.Discard()
	}
	return resp, err
}

// readAttributes builds the response to GetObjectAttributes from resp, the response to a HEAD of the object. For
// ObjectParts it also reads the manifest. It returns PreconditionFailed if that belongs to another object than resp
// describes, so that the caller can start again.
func (h *objectHandler) readAttributes(resp *web.Response, wanted map[string]bool, query url.Values, newest bool) (*web.Response, error) {
	c := h.call
	doc := objectAttributes{}
	if wanted["ETag"] {
		doc.ETag = clientEtag(resp.Header)
	}
	sum := storedChecksum(resp.Header, resp.ContentLength)
	if wanted["Checksum"] && sum != "" {
		doc.Checksum = &objectChecksum{checksumElements(sum)}
		value := &doc.Checksum.Sum[0].Value
		*value, _, _ = strings.Cut(*value, "-") // only this operation omits the number of parts
	}
	if wanted["StorageClass"] {
		doc.StorageClass = storageClassOf(resp.Header)
	}
	if wanted["ObjectSize"] {
		doc.ObjectSize = &resp.ContentLength
	}
	if wanted["ObjectParts"] && config.Truth(resp.Header.Get(largeObject)) {
		pieces, err := c.manifestOf(c.key, query, resp.Header, newest)
		if err != nil {
			return nil, err
		}
		if doc.ObjectParts, err = h.objectParts(pieces, sum); err != nil {
			return nil, err
		}
	}
	result, err := xmlResponse(doc)
	if err != nil {
		return nil, err
	}
	for _, name := range [...]string{"Last-Modified", "X-Object-Version-Id"} {
		if v, ok := resp.Header[name]; ok {
			result.Header[name] = v
		}
	}
	return result, nil
}

// requestedAttributes returns the set of names in x-amz-object-attributes.
func (h *objectHandler) requestedAttributes() (map[string]bool, error) {
	wanted := map[string]bool{}
	list := strings.Join(h.call.header["X-Amz-Object-Attributes"], ",")
	for name := range strings.SplitSeq(list, ",") {
		switch name = strings.TrimSpace(name); name {
		case "":
		case "ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize":
			wanted[name] = true
		default:
			return nil, s3err.Argument("x-amz-object-attributes", list, "Invalid attribute name specified.")
		}
	}
	if len(wanted) == 0 {
		return nil, s3err.InvalidRequest.WithMessage("The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty")
	}
	return wanted, nil
}

// objectParts returns a page of an object's parts, with their checksums if the object has one.
func (h *objectHandler) objectParts(pieces []manifestPart, sum string) (*objectParts, error) {
	out := &objectParts{}
	var err error
	if out.Max, err = h.headerNumber("X-Amz-Max-Parts", 1000, 1000); err != nil {
		return nil, err
	}
	if out.Marker, err = h.headerNumber("X-Amz-Part-Number-Marker", 0, math.MaxInt32); err != nil {
		return nil, err
	}
	out.Total = len(pieces)
	begin := min(int(out.Marker), len(pieces))
	end := min(begin+int(out.Max), len(pieces))
	out.IsTruncated, out.Next = end < len(pieces), int64(end)
	algorithm, _, _ := payload.SplitSum(sum)
	for i, p := range pieces[begin:end] {
		out.Parts = append(out.Parts, objectPart{Number: int64(begin + i + 1), Size: p.Bytes})
	}
	if algorithm == "" {
		return out, nil
	}
	parts, err := h.sums.headParts(pieces[begin:end], algorithm)
	if err != nil {
		return nil, err
	}
	for i, l := range parts {
		out.Parts[i].Sum = partChecksumElements(algorithm, l.Sum)
	}
	return out, nil
}

// headerNumber returns the non-negative integer in a request header, capped at limit, or def if the header is absent.
func (h *objectHandler) headerNumber(name string, def, limit int64) (int64, error) {
	v := h.call.header.Get(name)
	if v == "" {
		return def, nil
	}
	n, err := strconv.ParseInt(v, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt32 {
		return 0, s3err.Argument(strings.ToLower(name), v, "Argument %s must be an integer between 0 and %d", strings.ToLower(name), math.MaxInt32)
	}
	return min(n, limit), nil
}
