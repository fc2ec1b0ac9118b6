package s3api

import (
	"slices"

	"apus/impl/s3/imports"
	"apus/impl/s3/replication"
)

// This file declares the parameters and headers that each operation accepts; inputs.go refuses the rest, and package document
// does the same for XML elements. Add a name only if it takes effect, if the handler refuses it, or if it asks for what
// happens anyway. TestSDK compares the declarations with Amazon's SDK.

// apiOperation declares the input of an operation, under its name in Amazon's API reference.
type apiOperation struct {
	name string
	// when tells apart the operations of one route. It is nil for the last.
	when func(*call) bool
	// params are accepted beside the one that selects the subresource.
	params []string
	// headers are accepted beside commonHeaders. A name that ends in a dash is a prefix.
	headers []string
	// isLink is set for reads whose URLs are passed around with parameters for other software, such as "?download".
	isLink bool
}

// commonHeaders are accepted by every operation.
var commonHeaders = []string{
	// The signature and the framing of the body.
	"X-Amz-Content-Sha256", "X-Amz-Date", "X-Amz-Decoded-Content-Length", "X-Amz-Security-Token", "X-Amz-Trailer", "X-Amz-Sdk-Checksum-Algorithm",
	// What SDKs and CloudFront say about themselves. A client that offers x-amz-te uses it only if the response agrees.
	"X-Amz-Api-Version", "X-Amz-Cf-Id", "X-Amz-Id-2", "X-Amz-Request-Id", "X-Amz-Source-Account", "X-Amz-Source-Arn", "X-Amz-Te", "X-Amz-User-Agent",
	// These permit something, and need no effect where it does not occur.
	"X-Amz-Request-Payer", bypassHeader,
	// The authorizer and the importHandler check these.
	"X-Amz-Expected-Bucket-Owner", imports.SourceHeader, imports.TimestampHeader, imports.ETagHeader, replication.ReplicaHeader,
	replication.TagsHistoryHeader, replication.HoldHistoryHeader,
}

var (
	// readHeaders are accepted by every GET and HEAD. HTTP lets a server respond to them with the complete document.
	readHeaders = []string{"If-Modified-Since", "If-None-Match", "If-Range", "Range", "X-Amz-Checksum-Mode"}

	readConditions  = []string{"If-Match", "If-Modified-Since", "If-None-Match", "If-Unmodified-Since"}
	etagConditions  = []string{"If-Match", "If-None-Match"}
	writeConditions = []string{"If-Match", "If-None-Match", ifSize, ifModified}

	// checksumHeaders describe the body. Package payload refuses unknown algorithms.
	checksumHeaders = []string{checksumHeaderPrefix}

	aclHeaders = []string{
		"X-Amz-Acl", "X-Amz-Grant-Full-Control", "X-Amz-Grant-Read", "X-Amz-Grant-Read-Acp", "X-Amz-Grant-Write", "X-Amz-Grant-Write-Acp",
	}

	// attributeHeaders describe a new object. Reads and deletions accept them too: they create nothing to which the headers
	// could apply, and some clients add the same headers to every request.
	attributeHeaders = slices.Concat(aclHeaders, []string{
		amzMeta, storageClassHeader, lockModeHeader, lockUntilHeader, lockHoldHeader,
		sseHeader, sseHeader + "-Aws-Kms-Key-Id", sseHeader + "-Context", sseHeader + "-Bucket-Key-Enabled",
	})

	// newObjectHeaders are those of a request that creates an object or begins its upload.
	newObjectHeaders = slices.Concat(attributeHeaders, []string{
		tagHeader, checksumAlgorithmHeader, checksumTypeHeader,
		// The directives concern only a copy. No object has annotations, so they can be copied or excluded alike.
		metaDirective, tagDirective, annotationDirective, "X-Amz-Annotation-Directive",
		// s3cmd sends these back from the response about a source.
		"X-Amz-Expiration", "X-Amz-Mp-Parts-Count", replication.StatusHeader, "X-Amz-Tagging-Count",
	})

	sourceConditions = []string{
		copySource + "-If-Match", copySource + "-If-Modified-Since", copySource + "-If-None-Match", copySource + "-If-Unmodified-Since",
		"X-Amz-Source-Expected-Bucket-Owner",
	}

	// uploadHeaders are accepted by every step of a multipart upload, because Amazon's CRT and minio-go send the headers of
	// the whole transfer with each. checkRepeatedHeaders refuses those that would change the object.
	uploadHeaders = slices.Concat(newObjectHeaders, etagConditions, sourceConditions, []string{"X-Amz-Mp-Object-Size"})

	objectHeaders = slices.Concat(readConditions, []string{"If-Range", "Range", "X-Amz-Checksum-Mode"})
	versionParams = []string{"versionId"}
	objectParams  = []string{
		"partNumber", "versionId", "response-cache-control", "response-content-disposition", "response-content-encoding",
		"response-content-language", "response-content-type", "response-expires",
	}
	listingParams  = []string{"delimiter", "encoding-type", "fetch-owner", "max-keys", "prefix"}
	listingHeaders = []string{"X-Amz-Optional-Object-Attributes"}
)

const annotationDirective = "X-Amz-Object-Annotation-Directive"

// headerValues lists the acceptable values of headers that no handler validates.
var headerValues = map[string][]string{
	"X-Amz-Annotation-Directive":              {"COPY", "EXCLUDE"}, // minio-go's spelling
	annotationDirective:                       {"COPY", "EXCLUDE"},
	"X-Amz-Bucket-Namespace":                  {"global"},
	"X-Amz-Bucket-Object-Lock-Enabled":        {"true", "false"},
	bypassHeader:                              {"true", "false"},
	"X-Amz-Checksum-Mode":                     {"ENABLED"},
	"X-Amz-Confirm-Remove-Self-Bucket-Access": {"false"},         // the owner can always change the policy
	"X-Amz-Optional-Object-Attributes":        {"RestoreStatus"}, // no object is ever being restored
	"X-Amz-Request-Payer":                     {"requester"},
	sseHeader + "-Bucket-Key-Enabled":         {"true", "false"}, // it concerns only KMS
	"X-Amz-Skip-Destination-Validation":       {"true", "false"}, // no test event is sent
}

const (
	noCustomerKeys = "Server-side encryption with customer-provided keys is not supported."
	noDateOnWrites = "Only reads of objects can have a date condition; use If-Match."
)

// unsupportedHeaders explains, by the prefix of their names, why no operation accepts certain headers.
var unsupportedHeaders = [...]struct{ prefix, message string }{
	{"Content-Range", "A part of an object cannot be replaced; use a multipart upload."},
	{"If-Modified-Since", noDateOnWrites},
	{"If-Unmodified-Since", noDateOnWrites},
	{"X-Amz-Rename-Source", "Objects cannot be renamed."},
	{"X-Amz-Write-Offset-Bytes", "Appending to an object is not supported."},
	{"X-Amz-Mfa", "MFA Delete is not supported."},
	{"X-Amz-Object-Lock-Event-Hold", "Event holds are not supported; use a retention or a legal hold."},
	{"X-Amz-Website-Redirect-Location", "Website redirection is not supported."},
	{"X-Amz-Server-Side-Encryption-Customer-", noCustomerKeys},
	{"X-Amz-Copy-Source-Server-Side-Encryption-Customer-", noCustomerKeys},
}

func hasKey(c *call) bool        { return c.key != "" }
func hasCopySource(c *call) bool { return c.header[copySource] != nil }
func listsVersions(c *call) bool { return c.query.Has("versions") }
func listsV2(c *call) bool       { return c.query.Get("list-type") == "2" }

// only returns a route's single operation.
func only(name string, headers ...string) []apiOperation {
	return []apiOperation{{name: name, headers: headers}}
}

// onVersion returns a route's single operation, which can name a version.
func onVersion(name string, headers ...string) []apiOperation {
	return []apiOperation{{name: name, params: versionParams, headers: headers}}
}

// onVersionOrBucket returns the operations of a subresource that both objects and buckets have.
func onVersionOrBucket(object, bucket string, headers ...string) []apiOperation {
	return []apiOperation{{name: object, when: hasKey, params: versionParams, headers: headers}, {name: bucket, headers: headers}}
}

// route is the name of a resource and a method.
type route struct{ resource, method string }

// apiOperations holds the operations of each route.
var apiOperations = map[route][]apiOperation{
	{"SERVICE", "GET"}: {{name: "ListBuckets", params: []string{"bucket-region", "continuation-token", "max-buckets", "prefix"}}},

	{"BUCKET", "GET"}: {
		{
			name: "ListObjectVersions", when: listsVersions, headers: listingHeaders,
			params: slices.Concat(listingParams, []string{"versions", "key-marker", "version-id-marker"}),
		}, {
			name: "ListObjectsV2", when: listsV2, headers: listingHeaders,
			params: slices.Concat(listingParams, []string{"list-type", "continuation-token", "start-after"}),
		}, {
			name: "ListObjects", headers: listingHeaders,
			params: slices.Concat(listingParams, []string{"list-type", "marker"}),
		},
	},
	{"BUCKET", "HEAD"}: {{name: "HeadBucket", isLink: true}},
	{"BUCKET", "PUT"}: only("CreateBucket", slices.Concat(aclHeaders, checksumHeaders,
		[]string{"X-Amz-Bucket-Namespace", "X-Amz-Bucket-Object-Lock-Enabled", "X-Amz-Object-Ownership"})...),
	{"BUCKET", "DELETE"}: only("DeleteBucket"),

	{"OBJECT", "GET"}:  {{name: "GetObject", params: objectParams, headers: objectHeaders, isLink: true}},
	{"OBJECT", "HEAD"}: {{name: "HeadObject", params: objectParams, headers: objectHeaders, isLink: true}},
	{"OBJECT", "PUT"}: {
		{
			name: "CopyObject", when: hasCopySource,
			headers: slices.Concat(newObjectHeaders, writeConditions, sourceConditions, []string{copySource, copyRange, "Range"}),
		},
		// X-Amz-Foo is a placeholder that means nothing. Ceph's tests send it with an upload that must succeed.
		{name: "PutObject", headers: slices.Concat(newObjectHeaders, writeConditions, checksumHeaders, []string{"X-Amz-Foo"})},
	},
	{"OBJECT", "DELETE"}:            onVersion("DeleteObject", writeConditions...),
	{"MULTI_OBJECT_DELETE", "POST"}: only("DeleteObjects", checksumHeaderPrefix),
	{"OBJECT_ATTRIBUTES", "GET"}: onVersion("GetObjectAttributes",
		slices.Concat(readConditions, []string{"X-Amz-Max-Parts", "X-Amz-Object-Attributes", "X-Amz-Part-Number-Marker"})...),

	{"UPLOADS", "GET"}: {{
		name: "ListMultipartUploads", params: []string{"delimiter", "encoding-type", "key-marker", "max-uploads", "prefix", "upload-id-marker"},
	}},
	{"UPLOADS", "POST"}: only("CreateMultipartUpload", uploadHeaders...),
	{"UPLOAD", "GET"}:   {{name: "ListParts", params: []string{"encoding-type", "max-parts", "part-number-marker"}, headers: uploadHeaders}},
	{"UPLOAD", "PUT"}: {
		{name: "UploadPartCopy", when: hasCopySource, params: []string{"partNumber"}, headers: slices.Concat(uploadHeaders, []string{copySource, copyRange})},
		{name: "UploadPart", params: []string{"partNumber"}, headers: slices.Concat(uploadHeaders, checksumHeaders)},
	},
	{"UPLOAD", "POST"}:   only("CompleteMultipartUpload", slices.Concat(uploadHeaders, writeConditions, checksumHeaders)...),
	{"UPLOAD", "DELETE"}: only("AbortMultipartUpload", slices.Concat(uploadHeaders, []string{ifInitiated})...),

	{"ACL", "GET"}:        onVersionOrBucket("GetObjectAcl", "GetBucketAcl"),
	{"ACL", "PUT"}:        onVersionOrBucket("PutObjectAcl", "PutBucketAcl", slices.Concat(aclHeaders, checksumHeaders)...),
	{"TAGGING", "GET"}:    onVersionOrBucket("GetObjectTagging", "GetBucketTagging"),
	{"TAGGING", "PUT"}:    onVersionOrBucket("PutObjectTagging", "PutBucketTagging", checksumHeaderPrefix),
	{"TAGGING", "DELETE"}: onVersionOrBucket("DeleteObjectTagging", "DeleteBucketTagging"),
	{"RETENTION", "GET"}:  onVersion("GetObjectRetention"),
	{"RETENTION", "PUT"}:  onVersion("PutObjectRetention", checksumHeaderPrefix),
	{"LEGAL_HOLD", "GET"}: onVersion("GetObjectLegalHold"),
	{"LEGAL_HOLD", "PUT"}: onVersion("PutObjectLegalHold", checksumHeaderPrefix),

	{"CORS", "GET"}:                   only("GetBucketCors"),
	{"CORS", "PUT"}:                   only("PutBucketCors", checksumHeaderPrefix),
	{"CORS", "DELETE"}:                only("DeleteBucketCors"),
	{"ENCRYPTION", "GET"}:             only("GetBucketEncryption"),
	{"ENCRYPTION", "PUT"}:             only("PutBucketEncryption", checksumHeaderPrefix),
	{"ENCRYPTION", "DELETE"}:          only("DeleteBucketEncryption"),
	{"LIFECYCLE", "GET"}:              only("GetBucketLifecycleConfiguration"),
	{"LIFECYCLE", "PUT"}:              only("PutBucketLifecycleConfiguration", checksumHeaderPrefix, minimumSizeHeader),
	{"LIFECYCLE", "DELETE"}:           only("DeleteBucketLifecycle"),
	{"LOCATION", "GET"}:               only("GetBucketLocation"),
	{"LOGGING_STATUS", "GET"}:         only("GetBucketLogging"),
	{"LOGGING_STATUS", "PUT"}:         only("PutBucketLogging", checksumHeaderPrefix),
	{"NOTIFICATION", "GET"}:           only("GetBucketNotificationConfiguration"),
	{"NOTIFICATION", "PUT"}:           only("PutBucketNotificationConfiguration", checksumHeaderPrefix, "X-Amz-Skip-Destination-Validation"),
	{"OBJECT_LOCK", "GET"}:            only("GetObjectLockConfiguration"),
	{"OBJECT_LOCK", "PUT"}:            only("PutObjectLockConfiguration", checksumHeaderPrefix, lockTokenHeader),
	{"OWNERSHIP_CONTROLS", "GET"}:     only("GetBucketOwnershipControls"),
	{"OWNERSHIP_CONTROLS", "PUT"}:     only("PutBucketOwnershipControls", checksumHeaderPrefix),
	{"OWNERSHIP_CONTROLS", "DELETE"}:  only("DeleteBucketOwnershipControls"),
	{"POLICY", "GET"}:                 only("GetBucketPolicy"),
	{"POLICY", "PUT"}:                 only("PutBucketPolicy", checksumHeaderPrefix, "X-Amz-Confirm-Remove-Self-Bucket-Access"),
	{"POLICY", "DELETE"}:              only("DeleteBucketPolicy"),
	{"POLICY_STATUS", "GET"}:          only("GetBucketPolicyStatus"),
	{"PUBLIC_ACCESS_BLOCK", "GET"}:    only("GetPublicAccessBlock"),
	{"PUBLIC_ACCESS_BLOCK", "PUT"}:    only("PutPublicAccessBlock", checksumHeaderPrefix),
	{"PUBLIC_ACCESS_BLOCK", "DELETE"}: only("DeletePublicAccessBlock"),
	{"REPLICATION", "GET"}:            only("GetBucketReplication"),
	{"REPLICATION", "PUT"}:            only("PutBucketReplication", checksumHeaderPrefix, lockTokenHeader),
	{"REPLICATION", "DELETE"}:         only("DeleteBucketReplication"),
	{"VERSIONING", "GET"}:             only("GetBucketVersioning"),
	{"VERSIONING", "PUT"}:             only("PutBucketVersioning", checksumHeaderPrefix),

	// The extensions of MinIO and apus.
	{"EVENTS", "GET"}:               {{name: "ListenBucketNotification", params: []string{"ping", "prefix", "suffix"}}},
	{"IMPORT", "GET"}:               only("GetImport"),
	{"IMPORT", "DELETE"}:            only("EndImport"),
	{"REPLICATION_PROGRESS", "GET"}: only("GetReplicationProgress"),
	{"REPLICA_COMPARISON", "GET"}:   {{name: "CompareReplicas", params: []string{"marker"}}},
}

// lockTokenHeader carries a permission from Amazon's support, which apus does not require.
const lockTokenHeader = "X-Amz-Bucket-Object-Lock-Token"

// A POST upload has its input in the fields of the form, which stand for headers.
var (
	formRequest = apiOperation{name: "PostObject"}
	formContent = apiOperation{name: "PostObject", headers: slices.Concat(attributeHeaders, writeConditions, checksumHeaders)}
)
