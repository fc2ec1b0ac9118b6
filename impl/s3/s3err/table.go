package s3err

import (
	"net/http"

	"apus/impl/s3/imports"
)

// Error codes. Their messages are those of Amazon's documentation and servers, which clients
// match on.
const (
	AccessDenied                      Code = "AccessDenied"
	AccessForbidden                   Code = "AccessForbidden"
	AccessControlListNotSupported     Code = "AccessControlListNotSupported"
	AuthorizationHeaderMalformed      Code = "AuthorizationHeaderMalformed"
	AuthorizationQueryParametersError Code = "AuthorizationQueryParametersError"
	BadDigest                         Code = "BadDigest"
	BadRequest                        Code = "BadRequest"
	BrokenUpload                      Code = "BrokenMPU"
	BucketAlreadyExists               Code = "BucketAlreadyExists"
	BucketAlreadyOwnedByYou           Code = "BucketAlreadyOwnedByYou"
	BucketNotEmpty                    Code = "BucketNotEmpty"
	ConditionalRequestConflict        Code = "ConditionalRequestConflict"
	EntityTooLarge                    Code = "EntityTooLarge"
	EntityTooSmall                    Code = "EntityTooSmall"
	IllegalVersioningConfiguration    Code = "IllegalVersioningConfigurationException"
	IncompleteBody                    Code = "IncompleteBody"
	InternalError                     Code = "InternalError"
	InvalidAccessKeyID                Code = "InvalidAccessKeyId"
	InvalidArgument                   Code = "InvalidArgument"
	InvalidBucketACLWithOwnership     Code = "InvalidBucketAclWithObjectOwnership"
	InvalidBucketName                 Code = "InvalidBucketName"
	InvalidBucketState                Code = "InvalidBucketState"
	InvalidChunkSize                  Code = "InvalidChunkSizeError"
	InvalidDigest                     Code = "InvalidDigest"
	InvalidLocationConstraint         Code = "InvalidLocationConstraint"
	InvalidPart                       Code = "InvalidPart"
	InvalidPartNumber                 Code = "InvalidPartNumber"
	InvalidPartOrder                  Code = "InvalidPartOrder"
	IncorrectNumberOfFiles            Code = "IncorrectNumberOfFilesInPostRequest"
	InvalidPolicyDocument             Code = "InvalidPolicyDocument"
	InvalidRange                      Code = "InvalidRange"
	MalformedPOSTRequest              Code = "MalformedPOSTRequest"
	MaxPostPreDataLengthExceeded      Code = "MaxPostPreDataLengthExceededError"
	InvalidRequest                    Code = "InvalidRequest"
	InvalidRetentionPeriod            Code = "InvalidRetentionPeriod"
	InvalidStorageClass               Code = "InvalidStorageClass"
	InvalidTag                        Code = "InvalidTag"
	InvalidURI                        Code = "InvalidURI"
	KeyTooLong                        Code = "KeyTooLongError"
	MalformedACL                      Code = "MalformedACLError"
	MalformedPolicy                   Code = "MalformedPolicy"
	MalformedTrailer                  Code = "MalformedTrailerError"
	MalformedXML                      Code = "MalformedXML"
	MetadataTooLarge                  Code = "MetadataTooLarge"
	MethodNotAllowed                  Code = "MethodNotAllowed"
	MissingContentLength              Code = "MissingContentLength"
	MissingRequestBody                Code = "MissingRequestBodyError"
	MissingSecurityHeader             Code = "MissingSecurityHeader"
	NoLoggingStatusForKey             Code = "NoLoggingStatusForKey"
	NoSuchBucket                      Code = "NoSuchBucket"
	NoSuchBucketPolicy                Code = "NoSuchBucketPolicy"
	NoSuchCORSConfiguration           Code = "NoSuchCORSConfiguration"
	NoSuchKey                         Code = "NoSuchKey"
	NoSuchLifecycleConfiguration      Code = "NoSuchLifecycleConfiguration"
	NoSuchObjectLockConfiguration     Code = "NoSuchObjectLockConfiguration"
	NoSuchPublicAccessBlock           Code = "NoSuchPublicAccessBlockConfiguration"
	NoSuchTagSet                      Code = "NoSuchTagSet"
	NoSuchUpload                      Code = "NoSuchUpload"
	NoSuchVersion                     Code = "NoSuchVersion"
	NotImplemented                    Code = "NotImplemented"
	ObjectLockConfigurationNotFound   Code = "ObjectLockConfigurationNotFoundError"
	OwnershipControlsNotFound         Code = "OwnershipControlsNotFoundError"
	OperationAborted                  Code = "OperationAborted"
	TimestampConflict                 Code = imports.ConflictCode
	PreconditionFailed                Code = "PreconditionFailed"
	RequestTimeout                    Code = "RequestTimeout"
	RequestTimeTooSkewed              Code = "RequestTimeTooSkewed"
	ServiceUnavailable                Code = "ServiceUnavailable"
	SignatureDoesNotMatch             Code = "SignatureDoesNotMatch"
	SlowDown                          Code = "SlowDown"
	StorageFull                       Code = "XMinioStorageFull"
	ExpiredToken                      Code = "ExpiredToken"
	InvalidToken                      Code = "InvalidToken"
	UnexpectedContent                 Code = "UnexpectedContent"
	UnresolvableGrantByEmail          Code = "UnresolvableGrantByEmailAddress"
	UserKeyMustBeSpecified            Code = "UserKeyMustBeSpecified"
	VersionedBucketNotEmpty           Code = "VersionedBucketNotEmpty"
	XAmzContentSHA256Mismatch         Code = "XAmzContentSHA256Mismatch"
	ReplicationConfigurationNotFound  Code = "ReplicationConfigurationNotFoundError"
	ServerSideEncryptionNotFound      Code = "ServerSideEncryptionConfigurationNotFoundError"
	NoSuchWebsiteConfiguration        Code = "NoSuchWebsiteConfiguration"
)

const malformed = "The XML you provided was not well-formed or did not validate against our published schema"

var table = map[Code]codeInfo{
	AccessControlListNotSupported:     {http.StatusBadRequest, "The bucket does not allow ACLs", ""},
	AccessForbidden:                   {http.StatusForbidden, "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.", ""},
	AccessDenied:                      {http.StatusForbidden, "Access Denied.", ""},
	AuthorizationHeaderMalformed:      {http.StatusBadRequest, "The authorization header is malformed; the authorization header requires three components: Credential, SignedHeaders, and Signature.", ""},
	AuthorizationQueryParametersError: {http.StatusBadRequest, "Error parsing the X-Amz-Credential parameter.", ""},
	BadDigest:                         {http.StatusBadRequest, "The Content-MD5 you specified did not match what we received.", ""},
	BadRequest:                        {http.StatusBadRequest, "Bad Request", ""},
	BrokenUpload:                      {http.StatusConflict, "Multipart upload has broken segment data.", ""},
	BucketAlreadyExists:               {http.StatusConflict, "The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again.", ""},
	BucketAlreadyOwnedByYou:           {http.StatusConflict, "Your previous request to create the named bucket succeeded and you already own it.", ""},
	BucketNotEmpty:                    {http.StatusConflict, "The bucket you tried to delete is not empty", ""},
	ConditionalRequestConflict:        {http.StatusConflict, "The conditional request cannot succeed due to a conflicting operation against this resource.", ""},
	EntityTooLarge:                    {http.StatusBadRequest, "Your proposed upload exceeds the maximum allowed object size.", ""},
	EntityTooSmall:                    {http.StatusBadRequest, "Your proposed upload is smaller than the minimum allowed object size.", ""},
	IllegalVersioningConfiguration:    {http.StatusBadRequest, "The Versioning configuration specified in the request is invalid.", ""},
	IncompleteBody:                    {http.StatusBadRequest, "You did not provide the number of bytes specified by the Content-Length HTTP header", ""},
	InternalError:                     {http.StatusInternalServerError, "We encountered an internal error. Please try again.", ""},
	InvalidAccessKeyID:                {http.StatusForbidden, "The AWS Access Key Id you provided does not exist in our records.", ""},
	InvalidArgument:                   {http.StatusBadRequest, "Invalid Argument.", ""},
	InvalidBucketACLWithOwnership:     {http.StatusBadRequest, "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting", ""},
	InvalidBucketName:                 {http.StatusBadRequest, "The specified bucket is not valid.", ""},
	InvalidBucketState:                {http.StatusConflict, "The request is not valid with the current state of the bucket.", ""},
	InvalidChunkSize:                  {http.StatusForbidden, "Only the last chunk is allowed to have a size less than 8192 bytes", ""},
	InvalidDigest:                     {http.StatusBadRequest, "The Content-MD5 you specified was invalid.", ""},
	InvalidLocationConstraint:         {http.StatusBadRequest, "The specified location constraint is not valid.", ""},
	InvalidPart:                       {http.StatusBadRequest, "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.", ""},
	InvalidPartNumber:                 {http.StatusRequestedRangeNotSatisfiable, "The requested partnumber is not satisfiable", ""},
	InvalidPartOrder:                  {http.StatusBadRequest, "The list of parts was not in ascending order. Parts must be ordered by part number.", ""},
	IncorrectNumberOfFiles:            {http.StatusBadRequest, "POST requires exactly one file upload per request.", ""},
	InvalidPolicyDocument:             {http.StatusBadRequest, "The content of the form does not meet the conditions specified in the policy document.", ""},
	MalformedPOSTRequest:              {http.StatusBadRequest, "The body of your POST request is not well-formed multipart/form-data.", ""},
	MaxPostPreDataLengthExceeded:      {http.StatusBadRequest, "Your POST request fields preceding the upload file were too large.", ""},
	InvalidRange:                      {http.StatusRequestedRangeNotSatisfiable, "The requested range cannot be satisfied.", ""},
	InvalidRequest:                    {http.StatusBadRequest, "Invalid Request.", ""},
	InvalidRetentionPeriod:            {http.StatusBadRequest, "Default retention period must be a positive integer value", ""},
	InvalidStorageClass:               {http.StatusBadRequest, "The storage class you specified is not valid.", ""},
	InvalidTag:                        {http.StatusBadRequest, "The tag provided was not a valid tag.", ""},
	InvalidURI:                        {http.StatusBadRequest, "Couldn't parse the specified URI.", ""},
	KeyTooLong:                        {http.StatusBadRequest, "Your key is too long.", ""},
	MalformedACL:                      {http.StatusBadRequest, malformed + ".", ""},
	MalformedPolicy:                   {http.StatusBadRequest, "Policies must be valid JSON and the first byte must be '{'", ""},
	MalformedTrailer:                  {http.StatusBadRequest, "The request contained trailing data that was not well-formed or did not conform to our published schema.", ""},
	MalformedXML:                      {http.StatusBadRequest, malformed, ""},
	MetadataTooLarge:                  {http.StatusBadRequest, "Your metadata headers exceed the maximum allowed metadata size.", ""},
	MethodNotAllowed:                  {http.StatusMethodNotAllowed, "The specified method is not allowed against this resource.", ""},
	MissingContentLength:              {http.StatusLengthRequired, "You must provide the Content-Length HTTP header.", ""},
	MissingRequestBody:                {http.StatusBadRequest, "Request body is empty.", ""},
	MissingSecurityHeader:             {http.StatusBadRequest, "Your request was missing a required header.", ""},
	NoLoggingStatusForKey:             {http.StatusBadRequest, "There is no such thing as a logging status sub-resource for a key.", ""},
	NoSuchBucket:                      {http.StatusNotFound, "The specified bucket does not exist", ""},
	NoSuchBucketPolicy:                {http.StatusNotFound, "The bucket policy does not exist", ""},
	NoSuchCORSConfiguration:           {http.StatusNotFound, "The CORS configuration does not exist", ""},
	NoSuchKey:                         {http.StatusNotFound, "The specified key does not exist.", ""},
	NoSuchLifecycleConfiguration:      {http.StatusNotFound, "The lifecycle configuration does not exist", ""},
	NoSuchObjectLockConfiguration:     {http.StatusNotFound, "The specified object does not have a ObjectLock configuration", ""},
	NoSuchPublicAccessBlock:           {http.StatusNotFound, "The public access block configuration was not found", ""},
	NoSuchTagSet:                      {http.StatusNotFound, "The TagSet does not exist", ""},
	NoSuchUpload:                      {http.StatusNotFound, "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.", ""},
	NoSuchVersion:                     {http.StatusNotFound, "The specified version does not exist.", ""},
	NoSuchWebsiteConfiguration:        {http.StatusNotFound, "The specified bucket does not have a website configuration", ""},
	NotImplemented:                    {http.StatusNotImplemented, "Not implemented.", ""},
	ObjectLockConfigurationNotFound:   {http.StatusNotFound, "Object Lock configuration does not exist for this bucket", ""},
	OwnershipControlsNotFound:         {http.StatusNotFound, "The bucket ownership controls were not found", ""},
	TimestampConflict:                 {http.StatusConflict, "A version has had this timestamp, or the key has a later write.", ""},
	OperationAborted:                  {http.StatusConflict, "A conflicting operation is in progress against this resource. Try again.", ""},
	PreconditionFailed:                {http.StatusPreconditionFailed, "At least one of the preconditions you specified did not hold.", ""},
	ReplicationConfigurationNotFound:  {http.StatusNotFound, "The replication configuration was not found", ""},
	RequestTimeout:                    {http.StatusBadRequest, "Your socket connection to the server was not read from or written to within the timeout period.", ""},
	RequestTimeTooSkewed:              {http.StatusForbidden, "The difference between the request time and the current time is too large.", ""},
	ServerSideEncryptionNotFound:      {http.StatusNotFound, "The server side encryption configuration was not found", ""},
	ServiceUnavailable:                {http.StatusServiceUnavailable, "Service is unable to handle request.", ""},
	SignatureDoesNotMatch:             {http.StatusForbidden, "The request signature we calculated does not match the signature you provided. Check your key and signing method.", ""},
	ExpiredToken:                      {http.StatusBadRequest, "The provided token has expired.", ""},
	InvalidToken:                      {http.StatusBadRequest, "The provided token is malformed or otherwise invalid.", ""},
	SlowDown:                          {http.StatusServiceUnavailable, "Please reduce your request rate.", ""},
	StorageFull:                       {http.StatusInsufficientStorage, "The storage is full.", ""},
	UnexpectedContent:                 {http.StatusBadRequest, "This request does not support content.", ""},
	UnresolvableGrantByEmail:          {http.StatusBadRequest, "The email address you provided does not match any account on record.", ""},
	UserKeyMustBeSpecified:            {http.StatusBadRequest, "The bucket POST must contain the specified field name. If it is specified, please check the order of the fields.", ""},
	VersionedBucketNotEmpty:           {http.StatusConflict, "The bucket you tried to delete is not empty. You must delete all versions in the bucket.", BucketNotEmpty},
	XAmzContentSHA256Mismatch:         {http.StatusBadRequest, "The provided 'x-amz-content-sha256' header does not match what was computed.", ""},
}
