package s3api

import (
	"cmp"
	"net/http"

	"apus/impl/s3/imports"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// operation describes an S3 API operation.
type operation struct {
	run func(*handlers) (*web.Response, error)
	// scope is the kind of resource that the path must name.
	scope scope
	// permission is the grant that the operation requires if s3_acl is on.
	permission permission
	// aclScope selects the ACL to check; the zero value is the bucket's.
	aclScope scope
	// createsBucket is set for CreateBucket, which has no grants to check yet.
	createsBucket bool
	// writesInternal is set if the operation may write to an internal account before it writes
	// to the client's.
	writesInternal bool
	// action is the operation's name in bucket policies.
	action string
}

// scope says whether an operation, or the ACL that it needs, belongs to the bucket or to the object. With anyScope, that
// depends on whether the path has a key.
type scope int

const (
	bucketScope scope = iota // a key is ignored
	objectScope
	anyScope
)

// resource is the target of a request: a subresource named by a query parameter, or the
// service, bucket or object itself.
type resource struct {
	param, name string
	methods     map[string]operation
}

// subresources are matched in this order.
var subresources = []resource{
	{"acl", "ACL", map[string]operation{
		"GET": {run: (*handlers).getACL, scope: anyScope, permission: permReadACP, aclScope: anyScope},
		"PUT": {run: (*handlers).putACL, scope: anyScope, permission: permWriteACP, aclScope: anyScope},
	}},
	{"delete", "MULTI_OBJECT_DELETE", map[string]operation{
		"POST": {run: (*handlers).deleteObjects, permission: permWrite},
	}},
	{"location", "LOCATION", map[string]operation{
		"GET": {run: (*handlers).getBucketLocation, permission: permOwner},
	}},
	{"logging", "LOGGING_STATUS", map[string]operation{
		"GET": {run: (*handlers).getBucketLogging, scope: anyScope, permission: permOwner},
		"PUT": {run: (*handlers).putBucketLogging, scope: anyScope, permission: permOwner},
	}},
	{"uploadId", "UPLOAD", map[string]operation{
		"GET":    {run: (*handlers).listParts, scope: objectScope, permission: permRead},
		"PUT":    {run: (*handlers).uploadPart, scope: objectScope, permission: permWrite, writesInternal: true},
		"POST":   {run: (*handlers).completeMultipartUpload, scope: objectScope, permission: permWrite, writesInternal: true},
		"DELETE": {run: (*handlers).abortMultipartUpload, scope: objectScope, permission: permWrite, writesInternal: true},
	}},
	{"uploads", "UPLOADS", map[string]operation{
		"GET":  {run: (*handlers).listMultipartUploads, scope: anyScope, permission: permRead},
		"POST": {run: (*handlers).createMultipartUpload, scope: objectScope, permission: permWrite, writesInternal: true},
	}},
	{"versioning", "VERSIONING", map[string]operation{
		"GET": {run: (*handlers).getBucketVersioning, permission: permRead},
		"PUT": {run: (*handlers).putBucketVersioning, permission: permWrite},
	}},
	{"tagging", "TAGGING", map[string]operation{
		"GET":    {run: (*handlers).getTagging, scope: anyScope, permission: permRead, aclScope: anyScope},
		"PUT":    {run: (*handlers).putTagging, scope: anyScope, permission: permOwner, aclScope: anyScope},
		"DELETE": {run: (*handlers).deleteTagging, scope: anyScope, permission: permOwner, aclScope: anyScope},
	}},
	{"ownershipControls", "OWNERSHIP_CONTROLS", map[string]operation{
		"GET":    {run: (*handlers).getBucketOwnershipControls, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketOwnershipControls, permission: permOwner},
		"DELETE": {run: (*handlers).deleteBucketOwnershipControls, permission: permOwner},
	}},
	{"publicAccessBlock", "PUBLIC_ACCESS_BLOCK", map[string]operation{
		"GET":    {run: (*handlers).getPublicAccessBlock, permission: permOwner},
		"PUT":    {run: (*handlers).putPublicAccessBlock, permission: permOwner},
		"DELETE": {run: (*handlers).deletePublicAccessBlock, permission: permOwner},
	}},
	{"encryption", "ENCRYPTION", map[string]operation{
		"GET":    {run: (*handlers).getBucketEncryption, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketEncryption, permission: permOwner},
		"DELETE": {run: (*handlers).deleteBucketEncryption, permission: permOwner},
	}},
	{"notification", "NOTIFICATION", map[string]operation{
		"GET": {run: (*handlers).getBucketNotification, permission: permOwner},
		"PUT": {run: (*handlers).putBucketNotification, permission: permOwner},
	}},
	{"replication", "REPLICATION", map[string]operation{
		"GET":    {run: (*handlers).getBucketReplication, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketReplication, permission: permOwner, writesInternal: true},
		"DELETE": {run: (*handlers).deleteBucketReplication, permission: permOwner},
	}},
	{replication.ProgressSubresource, "REPLICATION_PROGRESS", map[string]operation{
		"GET": {run: (*handlers).getReplicationProgress, permission: permOwner},
	}},
	{replication.ComparisonSubresource, "REPLICA_COMPARISON", map[string]operation{
		"GET": {run: (*handlers).compareReplicas, permission: permOwner},
	}},
	{"events", "EVENTS", map[string]operation{
		"GET": {run: (*handlers).listenBucketNotification, permission: permOwner},
	}},
	{imports.Subresource, "IMPORT", map[string]operation{
		"GET":    {run: (*handlers).getImport, scope: anyScope, permission: permOwner},
		"DELETE": {run: (*handlers).endImport, permission: permOwner},
	}},
	{"cors", "CORS", map[string]operation{
		"GET":    {run: (*handlers).getBucketCORS, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketCORS, permission: permOwner},
		"DELETE": {run: (*handlers).deleteBucketCORS, permission: permOwner},
	}},
	{"lifecycle", "LIFECYCLE", map[string]operation{
		"GET":    {run: (*handlers).getBucketLifecycle, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketLifecycle, permission: permOwner, writesInternal: true},
		"DELETE": {run: (*handlers).deleteBucketLifecycle, permission: permOwner},
	}},
	{"policy", "POLICY", map[string]operation{
		"GET":    {run: (*handlers).getBucketPolicy, permission: permOwner},
		"PUT":    {run: (*handlers).putBucketPolicy, permission: permOwner},
		"DELETE": {run: (*handlers).deleteBucketPolicy, permission: permOwner},
	}},
	{"policyStatus", "POLICY_STATUS", map[string]operation{
		"GET": {run: (*handlers).getBucketPolicyStatus, permission: permOwner},
	}},
	{"attributes", "OBJECT_ATTRIBUTES", map[string]operation{
		"GET": {run: (*handlers).getObjectAttributes, scope: objectScope, permission: permRead, aclScope: objectScope},
	}},
	{"retention", "RETENTION", map[string]operation{
		"GET": {run: (*handlers).getObjectRetention, scope: objectScope, permission: permRead, aclScope: objectScope},
		"PUT": {run: (*handlers).putObjectRetention, scope: objectScope, permission: permOwner, aclScope: objectScope},
	}},
	{"legal-hold", "LEGAL_HOLD", map[string]operation{
		"GET": {run: (*handlers).getObjectLegalHold, scope: objectScope, permission: permRead, aclScope: objectScope},
		"PUT": {run: (*handlers).putObjectLegalHold, scope: objectScope, permission: permOwner, aclScope: objectScope},
	}},
	{"object-lock", "OBJECT_LOCK", map[string]operation{
		"GET": {run: (*handlers).getObjectLockConfiguration, permission: permRead},
		"PUT": {run: (*handlers).putObjectLockConfiguration, permission: permOwner},
	}},
}

// unimplementedParams name subresources that are not implemented. Ignoring them would run a
// different operation than the client requested.
var unimplementedParams = []string{
	"abac", "accelerate", "analytics", "annotation", "default-storage-class", "intelligent-tiering", "inventory",
	"metadataAnnotationTable", "metadataConfiguration", "metadataInventoryTable", "metadataJournalTable", "metadataTable",
	"metrics", "renameObject", "requestPayment", "restore", "select", "session", "torrent", "website",
}

// unimplementedOperation returns NotImplemented for the unsupported operations that unimplementedParams cannot list,
// because their parameters are valid in other requests or concern no bucket. It returns nil for all other requests.
func (c *call) unimplementedOperation() error {
	namesPart := c.query.Has("uploadId") && c.query.Has("partNumber") || c.query.Has("part") && c.query.Get("part") == ""
	switch {
	case c.key != "" && c.query.Has("encryption"): // UpdateObjectEncryption
		return notImplemented("encryption")
	case namesPart && isRead(c.client.Method):
		return s3err.NotImplemented.WithMessage("GetPart is not implemented. Complete the upload, and read the part with GetObject and partNumber.")
	case c.bucket != "":
		return nil
	case c.query.Has("events"):
		return s3err.NotImplemented.WithMessage("apus does not stream the events of all buckets. Listen to each bucket.")
	case c.query.Has("max-directory-buckets"), c.query.Get("x-id") == "ListDirectoryBuckets":
		return s3err.NotImplemented.WithMessage("Directory buckets are not supported.")
	}
	return nil
}

func notImplemented(subresource string) error {
	return s3err.NotImplemented.WithMessage("The requested resource is not implemented: ?%s", swift.Quote(subresource, ""))
}

var (
	serviceResource = resource{"", "SERVICE", map[string]operation{"GET": {run: (*handlers).listBuckets, scope: anyScope}}}
	bucketResource  = resource{"", "BUCKET", map[string]operation{
		"GET":    {run: (*handlers).listObjects, permission: permRead},
		"HEAD":   {run: (*handlers).headBucket, permission: permRead},
		"PUT":    {run: (*handlers).createBucket, createsBucket: true},
		"DELETE": {run: (*handlers).deleteBucket, permission: permOwner},
	}}
	objectResource = resource{"", "OBJECT", map[string]operation{
		"GET":    {run: (*handlers).getObject, scope: objectScope, permission: permRead, aclScope: objectScope},
		"HEAD":   {run: (*handlers).getObject, scope: objectScope, permission: permRead, aclScope: objectScope},
		"PUT":    {run: (*handlers).putObject, scope: objectScope, permission: permWrite},
		"DELETE": {run: (*handlers).deleteObject, scope: objectScope, permission: permWrite},
	}}
)

// resource determines the resource that the request addresses.
func (c *call) resource() (resource, error) {
	for _, name := range unimplementedParams {
		if c.query.Has(name) {
			return resource{}, notImplemented(name)
		}
	}
	if err := c.unimplementedOperation(); err != nil {
		return resource{}, err
	}
	if c.bucket == "" {
		return serviceResource, nil
	}
	part := c.query.Has("partNumber")
	if !c.allowMultipart && (part || c.query.Has("uploadId") || c.query.Has("uploads")) {
		return resource{}, s3err.NotImplemented.WithMessage("Multipart uploads are not allowed here.")
	}
	if part && !isRead(c.client.Method) && !c.query.Has("uploadId") {
		return resource{}, s3err.Argument("ResourceType", "partNumber", "Unexpected query string parameter")
	}
	for _, r := range subresources {
		listensToKey := r.param == "events" && c.key != "" // only a bucket has this subresource
		if c.query.Has(r.param) && !listensToKey {
			return r, nil
		}
	}
	if c.key != "" {
		return objectResource, nil
	}
	return bucketResource, nil
}

// preflightError returns the error for a preflight request that no rule allows, or that lacks
// a required header.
func (c *call) preflightError() *s3err.Error {
	if method := c.header.Get("Access-Control-Request-Method"); method != "" && c.header.Get("Origin") != "" {
		return s3err.AccessForbidden.New("Method", method, "ResourceType", "OBJECT")
	}
	return s3err.BadRequest.WithMessage("Insufficient information. Origin request header needed.")
}

// operation determines the requested operation, and checks that it accepts the request's parameters and headers. For an
// operation that concerns only buckets, it also clears c.key.
func (c *call) operation() (operation, error) {
	if c.client.Method == http.MethodOptions {
		return operation{}, c.preflightError()
	}
	r, err := c.resource()
	if err != nil {
		return operation{}, err
	}
	op, ok := r.methods[c.client.Method]
	if !ok {
		if r.param == "" { // a parameter may select an unknown operation
			err = c.checkParams(&apiOperation{name: c.client.Method}, "")
		}
		return op, cmp.Or[error](err, s3err.MethodNotAllowed.New("Method", c.client.Method, "ResourceType", r.name))
	}
	switch {
	case op.scope == objectScope && c.key == "":
		return op, s3err.InvalidRequest.WithMessage("A key must be specified")
	case op.scope == bucketScope:
		c.key = ""
	}
	if v, ok := c.query["versionId"]; ok && c.key != "" && v[0] == "" { // policies and Swift would interpret it differently
		return op, s3err.Argument("versionId", "", "Version id cannot be the empty string")
	}
	op.action = c.action(r)
	return op, c.checkInputs(c.apiOperation(r), r.param)
}
