package swift

import (
	"net/http"
	"strconv"
)

// BackendPrefix is the prefix of the headers that servers, daemons and filters exchange. The
// gatekeeper filter removes them from client requests and responses. This file declares the
// names that several packages use; a header that belongs to one package is declared there.
const BackendPrefix = "X-Backend-"

// Storage policies and rings.
const (
	BackendStoragePolicyIndex    = "X-Backend-Storage-Policy-Index"
	BackendStoragePolicyDefault  = "X-Backend-Storage-Policy-Default"
	BackendNextPartPower         = "X-Backend-Next-Part-Power"
	BackendUseReplicationNetwork = "X-Backend-Use-Replication-Network"
)

// BackendWritten, in the response to a PUT or DELETE of an object that has been stored, is the timestamp that the key has got.
const BackendWritten = "X-Backend-Written"

// BackendVersionLink marks the response to a read that has found the link to a version under its key, and has followed it.
const BackendVersionLink = "X-Backend-Version-Link"

// BackendKeepListing is set to true in a response by a filter that has formatted the listing itself.
// The listing_formats filter then passes the listing on unchanged.
const BackendKeepListing = "X-Backend-Keep-Listing"

// BackendEvent names the event notification of a write whose method does not show it; see package journal.
const BackendEvent = "X-Backend-Event"

// EventToken identifies the request that has stored an object in a bucket with notification rules; see package journal.
const EventToken = "X-Object-Sysmeta-Event-Token"

// BackendHash is the Hasher.Fingerprint of a proxy, in each of its requests. A storage server that has
// another one responds with 503, and with its own in this header.
const BackendHash = "X-Backend-Hash"

// HashMismatch explains that response in logs.
const HashMismatch = "the proxy and the storage server have different values of swift_hash_path_prefix or swift_hash_path_suffix; " +
	"copy the cluster's swift.conf to the one that is wrong, and restart it (quotes are part of a value)"

// Timestamps in the responses of storage servers.
const (
	// BackendDeviceFull marks the 507 of a server that has stored nothing of a write, for lack of space.
	BackendDeviceFull = "X-Backend-Device-Full"
	// BackendTimestamp is the time of an object's last PUT or POST, or of its tombstone in a 404. For an
	// account or container it is the creation time.
	BackendTimestamp = "X-Backend-Timestamp"
	// BackendDataTimestamp is the time of an object's PUT. A later POST does not change it.
	BackendDataTimestamp        = "X-Backend-Data-Timestamp"
	BackendContentTypeTimestamp = "X-Backend-Content-Type-Timestamp"
	BackendPutTimestamp         = "X-Backend-Put-Timestamp"
	BackendDeleteTimestamp      = "X-Backend-Delete-Timestamp"
	BackendStatusChangedAt      = "X-Backend-Status-Changed-At"
)

// Privileges of internal requests.
const (
	BackendAllowPrivateMethods = "X-Backend-Allow-Private-Methods"
	BackendAllowReservedNames  = "X-Backend-Allow-Reserved-Names"
	BackendOpenExpired         = "X-Backend-Open-Expired"
	BackendInboundXTimestamp   = "X-Backend-Inbound-X-Timestamp"
)

// Object reads and writes.
const (
	BackendCleanExpiringObjectQueue     = "X-Backend-Clean-Expiring-Object-Queue"
	BackendContentGenerator             = "X-Backend-Content-Generator"
	BackendContentType                  = "X-Backend-Content-Type"
	BackendEtagIsAt                     = "X-Backend-Etag-Is-At"
	BackendIgnoreRangeIfMetadataPresent = "X-Backend-Ignore-Range-If-Metadata-Present"
	// BackendContentTypeOverridden lets a write keep the parameters swift_* of its content type, none of which may be the client's.
	BackendContentTypeOverridden = "X-Backend-Content-Type-Overridden"
	// BackendRequireEtag is set by filters whose clients cannot distinguish a superseded PUT from a stored
	// one, as in the S3 API. Swift responds 202 without reading the body when a node has a newer write.
	// With this header the proxy reads and verifies the body first, and the 202 carries Etag and
	// Last-Modified as a 201 does.
	BackendRequireEtag = "X-Backend-Require-Etag"
	// BackendRequireQuorum is set by filters that repeat a PUT with the same timestamp and body. Swift
	// responds 202 if a single node has that timestamp or a newer one. With this header the proxy writes
	// to the other nodes, and responds 202 only if both kinds of node together form a write quorum.
	BackendRequireQuorum = "X-Backend-Require-Quorum"
)

// BackendLinkTarget, in the response to a read that has followed links, is the encoded path of the object that it describes.
// Unlike Content-Location, no filter rewrites it.
const BackendLinkTarget = "X-Backend-Link-Target"

// Headers with which a filter takes over some duties of the proxy app; see package record.
const (
	// BackendDryRun makes the proxy app authorize and validate a write, and respond with 204 instead of making it.
	// For a container, the response's BackendTimestamp is one that the write may have.
	BackendDryRun = "X-Backend-Dry-Run"
	// BackendPrechecked marks an object write whose name, metadata and effect on Object Lock the filter has checked.
	BackendPrechecked = "X-Backend-Prechecked"
	// BackendUnlisted marks a request for an object that has no row. With BackendStoragePolicyIndex, it needs no container either.
	BackendUnlisted = "X-Backend-Unlisted"
	// BackendUseReserve exempts a PUT from fallocate_reserve, because it is needed to free space.
	BackendUseReserve = "X-Backend-Use-Reserve"
)

// Conditions of an object PUT or DELETE, set by filters. Unlike a client's own conditions, they are evaluated
// atomically with the write (see package caspaxos).
const (
	BackendIfMatch        = "X-Backend-If-Match"         // a list of ETags, or "*"
	BackendIfNoneMatch    = "X-Backend-If-None-Match"    // likewise
	BackendIfSize         = "X-Backend-If-Size"          // in bytes
	BackendIfLastModified = "X-Backend-If-Last-Modified" // in Unix seconds
	// BackendIfWritten narrows the conditions above to an object whose PUT had this timestamp or an earlier one.
	BackendIfWritten = "X-Backend-If-Written"
	// BackendVersionID is the ID of the version that a conditional write makes current. The write takes it as its
	// timestamp if it can, and gets 409 if the object is newer.
	BackendVersionID = "X-Backend-Conditional-Version-Id"
	// BackendCondition, in a response, gives the outcome of the condition. Package fanout lists the values.
	BackendCondition = "X-Backend-Condition"
)

// BackendRequireVersions makes a container server without allow_versions refuse X-Versions-Location instead of dropping it.
const BackendRequireVersions = "X-Backend-Require-Versions-Location"

// Static large objects and S3 multipart uploads.
const (
	// BackendSloMinSegmentSize makes the slo filter reject smaller segments, except the last.
	BackendSloMinSegmentSize = "X-Backend-Slo-Min-Segment-Size"
	// BackendSloAllowEmptyPart makes the slo filter respond 200, not 416, for a part without data.
	BackendSloAllowEmptyPart = "X-Backend-Slo-Allow-Empty-Part"
	// The response to a part-number request names the part's segment, percent-encoded, and its ETag.
	BackendSloPartPath = "X-Backend-Slo-Part-Path"
	BackendSloPartEtag = "X-Backend-Slo-Part-Etag"
	// BackendReplacedUploadID, in the response to an object PUT or DELETE, is the multipart upload ID of
	// the manifest that the request replaced.
	BackendReplacedUploadID = "X-Backend-Replaced-Upload-Id"
	// BackendStored marks the error response of an object server that has stored the write, but has lost its container update.
	BackendStored = "X-Backend-Stored"
)

// Object PUTs whose body is a sequence of MIME documents.
const (
	// BackendObjChecksums, as a header, announces a footer of the same name with the MD5 and the CRC32C of the
	// object, in hexadecimal and separated by a space. The object server then computes only the CRC32C.
	BackendObjChecksums = "X-Backend-Obj-Checksums"

	BackendObjContentLength         = "X-Backend-Obj-Content-Length"
	BackendObjMetadataFooter        = "X-Backend-Obj-Metadata-Footer"
	BackendObjMultipartMimeBoundary = "X-Backend-Obj-Multipart-Mime-Boundary"
	BackendObjMultiphaseCommit      = "X-Backend-Obj-Multiphase-Commit"
)

// Erasure coding.
const (
	BackendDurableTimestamp    = "X-Backend-Durable-Timestamp"
	BackendFragmentPreferences = "X-Backend-Fragment-Preferences"
	BackendFragments           = "X-Backend-Fragments"
)

// Object replication.
const (
	BackendReplication        = "X-Backend-Replication"
	BackendReplicationHeaders = "X-Backend-Replication-Headers"
	BackendSsyncFragIndex     = "X-Backend-Ssync-Frag-Index"
	BackendAcceptNoCommit     = "X-Backend-Accept-No-Commit"
	// BackendNoCommit makes the object server store a fragment as non-durable.
	BackendNoCommit = "X-Backend-No-Commit"
)

// Container requests, container updates and sharding.
const (
	BackendAutoCreate               = "X-Backend-Auto-Create"
	BackendNoTimestampUpdate        = "X-Backend-No-Timestamp-Update"
	BackendQuotedContainerPath      = "X-Backend-Quoted-Container-Path"
	BackendAcceptRedirect           = "X-Backend-Accept-Redirect"
	BackendAcceptQuotedLocation     = "X-Backend-Accept-Quoted-Location"
	BackendLocationIsQuoted         = "X-Backend-Location-Is-Quoted"
	BackendRedirectTimestamp        = "X-Backend-Redirect-Timestamp"
	BackendRecordType               = "X-Backend-Record-Type"
	BackendIncludeDeleted           = "X-Backend-Include-Deleted"  // list deleted shard ranges too
	BackendOverrideDeleted          = "X-Backend-Override-Deleted" // list the shard ranges of a deleted container
	BackendRecordShardFormat        = "X-Backend-Record-Shard-Format"
	BackendRecordStoragePolicyIndex = "X-Backend-Record-Storage-Policy-Index"
	BackendShardingState            = "X-Backend-Sharding-State"
)

// Headers with which a proxy makes sure that a resumed download holds no corrupt bytes. Python Swift
// ignores them.
const (
	// CopyIDHeader identifies the file from which an object server responds. A file that replication
	// puts in the place of a quarantined one has another ID. Only the response to a request with this
	// header has it: the request's value is AnyCopy, or an ID, which selects that file.
	CopyIDHeader = "X-Backend-Copy-Id"
	AnyCopy      = "*"
	// VerifyWithinHeader is a duration, such as "5s", for which an object server compares the file with
	// its ETag before it responds. It quarantines a corrupt file and responds 404.
	VerifyWithinHeader = "X-Backend-Verify-Within"
	// VerifyingHeader marks a response for which that time was too short. The server verifies
	// the rest of the file while it sends the body, and aborts before the end if the file is
	// corrupt.
	VerifyingHeader = "X-Backend-Verifying"
	// VerifiedHeader marks a response of which the server verifies each block before it sends it.
	// Only the response to a request with CopyIDHeader has it. The proxy passes it on to filters whose
	// request has it too, and then resumes the download only on servers that verify their files.
	VerifiedHeader = "X-Backend-Verified"
)

// BackendNewTombstone in the response to a DELETE in a strongly consistent policy means that this request, and no
// earlier attempt, has written the tombstone.
const BackendNewTombstone = "X-Backend-New-Tombstone"

// SetPolicyIndex sets BackendStoragePolicyIndex.
func SetPolicyIndex(h http.Header, index int) {
	h[BackendStoragePolicyIndex] = []string{strconv.Itoa(index)}
}

// The values of BackendUseReserve. A write that frees no space leaves half of the reserve to those that do.
const (
	WholeReserve = "true"
	HalfReserve  = "half"
	// CommittedReserve is for a small step after a commit, which is attempted however little is left.
	CommittedReserve = "committed"
)

// UseReserve sets BackendUseReserve, unless part is empty.
func UseReserve(h http.Header, part string) {
	if part != "" {
		h.Set(BackendUseReserve, part)
	}
}
