package document

import (
	"strings"

	"apus/impl/s3/s3err"
)

// elements declares the children that an element may have. One without children has text.
type elements map[string]elements

var (
	tag          = elements{"Key": nil, "Value": nil}
	status       = elements{"Status": nil}
	notification = elements{"S3Key": {"FilterRule": {"Name": nil, "Value": nil}}}
)

// schemas declares the documents by their roots. Add an element only if the document's parser applies it, or refuses the
// values that it cannot apply.
var schemas = elements{
	"AccessControlPolicy": {
		"Owner": {"ID": nil, "DisplayName": nil},
		"AccessControlList": {"Grant": {
			"Grantee":    {"ID": nil, "DisplayName": nil, "EmailAddress": nil, "URI": nil},
			"Permission": nil,
		}},
	},
	"CompleteMultipartUpload": {"Part": {
		"PartNumber": nil, "ETag": nil,
		"ChecksumCRC32": nil, "ChecksumCRC32C": nil, "ChecksumCRC64NVME": nil, "ChecksumMD5": nil, "ChecksumSHA1": nil,
		"ChecksumSHA256": nil, "ChecksumSHA512": nil, "ChecksumXXHASH3": nil, "ChecksumXXHASH64": nil, "ChecksumXXHASH128": nil,
	}},
	"CORSConfiguration": {"CORSRule": {
		"ID": nil, "AllowedHeader": nil, "AllowedMethod": nil, "AllowedOrigin": nil, "ExposeHeader": nil, "MaxAgeSeconds": nil,
	}},
	"CreateBucketConfiguration": {"LocationConstraint": nil, "Tags": {"Tag": tag}},
	"Delete": {
		"Quiet":  nil,
		"Object": {"Key": nil, "VersionId": nil, "ETag": nil, "LastModifiedTime": nil, "Size": nil},
	},
	"LegalHold": status,
	"LifecycleConfiguration": {"Rule": {
		"ID": nil, "Prefix": nil, "Status": nil,
		"Filter": {
			"Prefix": nil, "Tag": tag, "ObjectSizeGreaterThan": nil, "ObjectSizeLessThan": nil,
			"And": {"Prefix": nil, "Tag": tag, "ObjectSizeGreaterThan": nil, "ObjectSizeLessThan": nil},
		},
		"Expiration":                     {"Date": nil, "Days": nil, "ExpiredObjectDeleteMarker": nil},
		"NoncurrentVersionExpiration":    {"NoncurrentDays": nil, "NewerNoncurrentVersions": nil},
		"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": nil},
		"Transition":                     {"Date": nil, "Days": nil, "StorageClass": nil},
		"NoncurrentVersionTransition":    {"NoncurrentDays": nil, "NewerNoncurrentVersions": nil, "StorageClass": nil},
	}},
	"NotificationConfiguration": {
		"CloudFunctionConfiguration": {"Id": nil, "Event": nil, "Filter": notification, "CloudFunction": nil},
		"QueueConfiguration":         {"Id": nil, "Event": nil, "Filter": notification, "Queue": nil},
		"TopicConfiguration":         {"Id": nil, "Event": nil, "Filter": notification, "Topic": nil},
	},
	"ObjectLockConfiguration": {
		"ObjectLockEnabled": nil,
		"Rule":              {"DefaultRetention": {"Mode": nil, "Days": nil, "Years": nil}},
	},
	"OwnershipControls": {"Rule": {"ObjectOwnership": nil}},
	"PublicAccessBlockConfiguration": {
		"BlockPublicAcls": nil, "BlockPublicPolicy": nil, "IgnorePublicAcls": nil, "RestrictPublicBuckets": nil,
	},
	"ReplicationConfiguration": {
		"Role": nil,
		"Rule": {
			"ID": nil, "Prefix": nil, "Priority": nil, "Status": nil,
			"Filter":                    {"Prefix": nil, "Tag": tag, "And": {"Prefix": nil, "Tag": tag}},
			"SourceSelectionCriteria":   {"ReplicaModifications": status, "SseKmsEncryptedObjects": status},
			"ExistingObjectReplication": status,
			"DeleteMarkerReplication":   status,
			"DeleteReplication":         status, // MinIO's
			"Destination": {
				"Bucket": nil, "StorageClass": nil,
				"Metrics":         {"Status": nil, "EventThreshold": {"Minutes": nil}},
				"ReplicationTime": {"Status": nil, "Time": {"Minutes": nil}},
			},
		},
	},
	"Retention": {"Mode": nil, "RetainUntilDate": nil},
	"ServerSideEncryptionConfiguration": {"Rule": {
		"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": nil, "KMSMasterKeyID": nil},
		"BlockedEncryptionTypes":             {"EncryptionType": nil},
		"BucketKeyEnabled":                   nil,
	}},
	"Tagging":                 {"TagSet": {"Tag": tag}},
	"VersioningConfiguration": {"Status": nil, "MfaDelete": nil},
}

const (
	noDirectoryBuckets = "Directory buckets are not supported."
	noEventHolds       = "Event holds are not supported; use a retention or a legal hold."
	noExclusions       = "A filter cannot exclude objects; give it the prefix and the tags of those to include."
	onlyBucket         = "Give the destination only a Bucket."
)

// unsupported explains the elements of Amazon's API that apus does not implement, by their parents and their own names.
var unsupported = map[string]string{
	"CreateBucketConfiguration/Bucket":                   noDirectoryBuckets,
	"CreateBucketConfiguration/Location":                 noDirectoryBuckets,
	"DefaultRetention/DefaultEventHold":                  noEventHolds,
	"Retention/EventHold":                                noEventHolds,
	"Retention/EventHoldDuration":                        noEventHolds,
	"Filter/Not":                                         noExclusions,
	"And/Not":                                            noExclusions,
	"Destination/AccessControlTranslation":               onlyBucket,
	"Destination/Account":                                onlyBucket,
	"Destination/EncryptionConfiguration":                onlyBucket,
	"NotificationConfiguration/EventBridgeConfiguration": "EventBridge is not supported; name a target in a QueueConfiguration.",
}

// check returns an error if e or a descendant has a child, text or an attribute that the schema does not declare. The
// document's parser would ignore such content. A filter with a misspelled condition could then match every object.
func (declared elements) check(e *Element) error {
	if declared != nil && strings.TrimSpace(e.Text) != "" {
		return malformed("%s cannot have text.", e.Name)
	}
	for _, child := range e.Children {
		grandchildren, ok := declared[child.Name]
		if !ok {
			return undeclared(e, child)
		}
		if len(child.Attr) > 0 && child.Name != "Grantee" { // its type is an attribute
			return malformed("%s cannot have attributes.", child.Name)
		}
		if err := grandchildren.check(child); err != nil {
			return err
		}
	}
	return nil
}

// undeclared returns the error for a child that the schema does not allow in parent: NotImplemented if it is listed in
// unsupported, and otherwise MalformedXML.
func undeclared(parent, child *Element) error {
	if why := unsupported[parent.Name+"/"+child.Name]; why != "" {
		return s3err.NotImplemented.WithMessage("The element %s in %s is not supported. %s", child.Name, parent.Name, why)
	}
	return malformed("%s cannot have the element %.64s.", parent.Name, child.Name)
}

// malformed returns MalformedXML with a sentence after its usual message.
func malformed(format string, args ...any) error {
	err := s3err.MalformedXML.New()
	return err.WithMessage(strings.TrimSuffix(err.Message, ".")+". "+format, args...)
}
