package console

import (
	"html"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/lib/panics"
	"apus/impl/middleware/containerquotas"
	"apus/impl/multipart"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/iamapi"
	"apus/impl/web"
)

// concurrency is the number of requests that one page or change sends at once.
const concurrency = 8

type bucketRow struct {
	Name         string
	CreationDate time.Time
	usage
}

// usage is what the Swift API reports of a bucket.
type usage struct {
	Known                 bool
	Objects, Bytes, Quota int64
	StoragePolicy         string
}

func readUsage(swift swiftClient, bucket string) usage {
	number := func(h http.Header, name string) int64 {
		n, _ := strconv.ParseInt(h.Get(name), 10, 64) // 0 if it is missing
		return n
	}
	h, err := swift(http.MethodHead, bucket, containerquotas.WantTotalHeader, "true")
	if err != nil {
		return usage{}
	}
	bytes := number(h, containerquotas.TotalHeader)
	if h[containerquotas.TotalHeader] == nil { // the pipeline lacks that filter
		parts, _ := swift(http.MethodHead, bucket+multipart.ContainerSuffix) // most buckets have none
		bytes = number(h, "X-Container-Bytes-Used") + number(parts, "X-Container-Bytes-Used")
	}
	return usage{
		Known: true, Objects: number(h, "X-Container-Object-Count"), Bytes: bytes,
		Quota: number(h, "X-Container-Meta-Quota-Bytes"), StoragePolicy: h.Get("X-Storage-Policy"),
	}
}

func (v *visit) bucketsPage() (*web.Response, error) {
	const pageSize = "50"
	var data struct {
		Buckets           []bucketRow `xml:"Buckets>Bucket"`
		ContinuationToken string
		Search            string `xml:"-"`
		Paged             bool   `xml:"-"`
		Problem           error  `xml:"-"`
		// Locations are those of the user in buckets that the listing lacks.
		Locations []location `xml:"-"`
		// StoragePolicies is empty if the cluster has only one.
		StoragePolicies []string `xml:"-"`
	}
	if len(v.env.Policies.All()) > 1 {
		data.StoragePolicies = v.env.Policies.Offered()
	}
	data.Search, data.Paged = v.param("search"), v.param("token") != ""
	_, data.Problem = v.s3(s3Request{method: http.MethodGet, query: []string{"max-buckets", pageSize, "prefix", data.Search, "continuation-token", v.param("token")}}, &data)
	locations := v.forecast(bucketARN, true, "s3:CreateBucket")
	if data.Search == "" && !data.Paged && data.ContinuationToken == "" {
		others := slices.ContainsFunc(data.Buckets, func(b bucketRow) bool { return len(locations) > 0 && b.Name != locations[0].Bucket })
		if len(locations) == 1 && locations[0].Prefix != "" && !others && len(v.refused) > 0 && !v.fromScript() { // there is nothing to choose or create
			return v.redirect(link("/browse", "bucket", locations[0].Bucket)), nil
		}
		data.Locations = slices.DeleteFunc(locations, func(l location) bool {
			return slices.ContainsFunc(data.Buckets, func(b bucketRow) bool { return b.Name == l.Bucket }) || l.Prefix == "" && data.Problem == nil
		})
	}
	if swift, err := v.swift(); err == nil {
		var g panics.Group
		g.SetLimit(concurrency)
		for i := range data.Buckets {
			g.Go(func() error {
				data.Buckets[i].usage = readUsage(swift, data.Buckets[i].Name)
				return nil
			})
		}
		_ = g.Wait() // a bucket without figures is shown as such
	}
	return v.page("buckets", "buckets", "Buckets", data)
}

func (v *visit) createBucket() (*web.Response, error) {
	name := strings.TrimSpace(v.param("bucket"))
	v.params.Set("bucket", name)
	r := s3Request{method: http.MethodPut, bucket: name, header: []string{"X-Amz-Bucket-Object-Lock-Enabled", v.param("lock")}}
	if policy := v.param("storage_policy"); policy != "" {
		r.document = "<CreateBucketConfiguration><LocationConstraint>:" + html.EscapeString(policy) + "</LocationConstraint></CreateBucketConfiguration>"
	}
	_, err := v.s3(r, nil)
	if iamapi.HasCode(err, "InvalidBucketName") {
		return nil, refusal(http.StatusBadRequest, "A bucket's name has 3 to 63 lower-case letters, digits, dots and hyphens, and begins and ends with a letter or digit.")
	} else if iamapi.HasCode(err, "InvalidLocationConstraint") {
		return nil, refusal(http.StatusBadRequest, "The cluster does not offer that storage policy. Choose one of: "+strings.Join(v.env.Policies.Offered(), ", ")+".")
	} else if err != nil {
		return nil, err
	}
	text := "The bucket " + name + " has been created."
	if v.param("versioning") != "" && v.param("lock") == "" { // Object Lock includes it
		if err := v.put("versioning", bucketconfig.Versioning{Status: "Enabled"}); err != nil {
			text = "The bucket has been created, but without versioning: " + describe(err).Message
		}
	}
	return v.done(nil, link("/browse", "bucket", name), text)
}

func (v *visit) deleteBucket() (*web.Response, error) {
	_, err := v.s3(s3Request{method: http.MethodDelete, bucket: v.param("bucket")}, nil)
	return v.done(err, "/", "The bucket "+v.param("bucket")+" has been deleted.")
}
