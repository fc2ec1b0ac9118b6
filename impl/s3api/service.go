package s3api

import (
	"encoding/base64"
	"encoding/xml"
	"errors"
	"slices"
	"strconv"

	"apus/impl/s3/s3err"
	"apus/impl/web"
)

type user struct {
	ID          string `xml:"ID"`
	DisplayName string `xml:"DisplayName,omitempty"`
}

type listAllMyBuckets struct {
	XMLName xml.Name    `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListAllMyBucketsResult"`
	Owner   user        `xml:"Owner"`
	Buckets []bucketRow `xml:"Buckets>Bucket"`
	Prefix  *string     `xml:"Prefix"`
	Token   string      `xml:"ContinuationToken,omitempty"` // where the next page begins
}

type bucketRow struct {
	Name         string `xml:"Name"`
	CreationDate string `xml:"CreationDate"`
	Region       string `xml:"BucketRegion,omitempty"`
}

// defaultCreationDate is reported for buckets whose account listing has no date: some clients
// fail without one.
const defaultCreationDate = "2009-02-03T16:45:09.000Z"

// maxBuckets is the largest page of ListBuckets.
const maxBuckets = 10000

// errPageFull stops a walk over a listing.
var errPageFull = errors.New("enough")

// listBuckets serves ListBuckets. It lists the account's containers, and omits those whose names are not valid bucket
// names, those that an IAM user's policies hide, and, with check_bucket_owner, those of other owners.
func (h *listingHandler) listBuckets() (*web.Response, error) {
	c := h.call
	prefix, given := c.query.Get("prefix"), c.query.Has("prefix")
	limit, err := c.intParam("max-buckets", maxBuckets, maxBuckets)
	if err != nil {
		return nil, err
	}
	marker, err := h.continuationMarker()
	if err != nil {
		return nil, err
	}
	doc := listAllMyBuckets{Owner: c.requester().xmlUser(), Prefix: optionalElement(prefix, given)}
	region, matches := h.listedRegion()
	const otherRows = 100 // such as parts containers
	page := strconv.Itoa(min(2*int(limit)+otherRows, c.limits.AccountListingLimit))
	err = c.eachRow("", map[string]string{"prefix": prefix, "marker": marker, "limit": page}, func(row listingRow) error {
		if !matches { // the listing has only authorized the request
			return errPageFull
		}
		if !validBucket(row.Name, c.compliantNames) || h.auth.hidesBucket(row.Name) {
			return nil
		}
		if int64(len(doc.Buckets)) == limit {
			if limit > 0 {
				doc.Token = base64.StdEncoding.EncodeToString([]byte(doc.Buckets[limit-1].Name))
			}
			return errPageFull
		}
		if c.s3ACL && c.checkOwner && c.caller() == nil {
			err := h.auth.requireBucketOwner(row.Name)
			if hasErrorCode(err, s3err.AccessDenied) || hasErrorCode(err, s3err.NoSuchBucket) {
				return nil
			}
			if err != nil {
				return err
			}
		}
		created := defaultCreationDate
		if row.LastModified != "" {
			created = c.dates.xmlTime(row.LastModified)
		}
		doc.Buckets = append(doc.Buckets, bucketRow{row.Name, created, region})
		return nil
	})
	if err != nil && err != errPageFull {
		return nil, err
	}
	return xmlResponse(doc)
}

// listedRegion returns the BucketRegion of every bucket, and whether the parameter bucket-region
// selects it. As at Amazon, the region is listed only if the request has a parameter.
func (h *listingHandler) listedRegion() (region string, matches bool) {
	c := h.call
	if wanted := c.query.Get("bucket-region"); wanted != "" {
		return wanted, c.signing.AcceptsRegion(wanted)
	}
	if slices.ContainsFunc([]string{"prefix", "max-buckets", "continuation-token"}, c.query.Has) {
		region = c.signing.Region
	}
	return region, true
}
