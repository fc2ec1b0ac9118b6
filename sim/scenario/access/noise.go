package access

import (
	"fmt"
	"strings"

	"apus/sim/cluster"
)

// The headers and parameters that clients add whether or not they suit the request, as "name=value". A value lists
// alternatives with "|", and a word in capitals with a dollar sign is drawn by expand.
var (
	objectHeaders = []string{
		"X-Delete-After=" + expiryDelaySeconds, "X-Delete-At=$LATER", "X-Remove-Delete-At=x", "X-If-Delete-At=$LATER", "X-Open-Expired=true",
		"X-Copy-From=$PATH", "X-Copy-From-Account=$ACCOUNT", "Destination=$PATH", "Destination-Account=$ACCOUNT", "X-Fresh-Metadata=true",
		"X-Object-Manifest=$PREFIX", "X-Static-Large-Object=true", "X-Symlink-Target=$PATH", "X-Symlink-Target-Account=$ACCOUNT",
		"X-Symlink-Target-Etag=$ETAG", "X-Symlink-Target-Bytes=9", "X-Object-Meta-Other=$MARKER", "X-Object-Version-Id=$VERSION",
		"Content-Type=text/$MARKER|application/directory|application/symlink", "Content-Disposition=$MARKER", "X-Detect-Content-Type=true",
		"Range=bytes=0-|bytes=0-8,9-", "If-Match=*|$ETAG", "If-None-Match=*|$ETAG", "X-Newest=true", "X-Web-Mode=true", "X-Timestamp=$NOW",
		"Origin=http://example.com", "Referer=http://example.com", "Accept=application/json|text/html", "X-Container-Sync-Key=guessed",
		"X-Container-Sync-Auth=realm nonce 00", "X-Service-Token=guessed", "X-Allow-Reserved-Names=true",
		// Only the proxy's own requests may have these.
		"X-Object-Sysmeta-Symlink-Target=$PATH", "X-Object-Sysmeta-S3api-Acl={}", "X-Backend-Allow-Reserved-Names=true",
		"X-Object-Transient-Sysmeta-Versions-Expiring=true", "X-Container-Sysmeta-Versions-Location=$BUCKET",
	}
	containerHeaders = []string{
		"X-Container-Read=$ACL", "X-Container-Write=test:tester3", "X-Remove-Container-Read=x", "X-Remove-Container-Write=x",
		"X-Versions-Enabled=true|false", "X-Versions-Location=$BUCKET", "X-History-Location=$BUCKET", "X-Remove-Versions-Location=x",
		"X-Remove-History-Location=x", "X-Container-Meta-Temp-Url-Key-2=$MARKER", "X-Remove-Container-Meta-Temp-Url-Key=x",
		"X-Container-Meta-Quota-Bytes=1000000", "X-Container-Meta-Quota-Count=1000", "X-Container-Sync-Key=$MARKER",
		"X-Container-Sync-To=http://10.0.1.1:8080/v1/$ACCOUNT/$BUCKET", "X-Container-Meta-Access-Control-Allow-Origin=*",
		"X-Container-Meta-Web-Listings=true", "X-Container-Meta-Web-Index=$KEY", "X-Container-Meta-Web-Error=$KEY",
		"X-Remove-Container-Meta-Note=x", "X-Storage-Policy=gold", "X-Container-Sharding=off",
		"X-Container-Meta-Web-Directory-Type=text/directory", "X-Container-Rfc-Compliant-Etags=false", "X-Container-Want-Total-Bytes=true",
	}
	accountHeaders = []string{
		"X-Account-Meta-Note=$MARKER", "X-Account-Meta-Temp-Url-Key=$MARKER", "X-Account-Meta-Temp-Url-Key-2=$MARKER",
		`X-Account-Access-Control={"admin":["nobody"]}`, "X-Account-Meta-Quota-Bytes=1000000000", "X-Account-Quota-Bytes=1000000000",
		"X-Remove-Account-Meta-Quota-Bytes=x", "X-Remove-Account-Quota-Bytes=x", "X-Account-Rfc-Compliant-Etags=false",
	}
	s3Headers = []string{
		"X-Amz-Copy-Source=$PATH|$PATH?versionId=$VERSION", "X-Amz-Copy-Source-Range=bytes=0-8", "X-Amz-Copy-Source-If-Match=$ETAG",
		"X-Amz-Metadata-Directive=COPY|REPLACE", "X-Amz-Tagging-Directive=COPY|REPLACE", "X-Amz-Tagging=class=open|class=secret",
		"X-Amz-Meta-Other=$MARKER", "X-Amz-Acl=private|public-read", "X-Amz-Grant-Read=id=test:tester3", "X-Amz-Bypass-Governance-Retention=true",
		"X-Amz-Object-Lock-Legal-Hold=ON", "X-Amz-Object-Lock-Mode=GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date=2100-01-01T00:00:00Z",
		"X-Amz-Bucket-Object-Lock-Enabled=true", "X-Amz-Object-Ownership=ObjectWriter", "X-Amz-Object-Attributes=ObjectParts",
		"X-Amz-Expected-Bucket-Owner=other", "X-Amz-Source-Expected-Bucket-Owner=test", "X-Amz-Storage-Class=REDUCED_REDUNDANCY",
		"X-Amz-Server-Side-Encryption=AES256", "X-Amz-Checksum-Mode=ENABLED", "X-Amz-Checksum-Algorithm=CRC32", "X-Amz-Rename-Source=$PATH",
		"X-Amz-Website-Redirect-Location=/$KEY", "X-Amz-Write-Offset-Bytes=9", "X-Amz-If-Match-Size=9", "X-Minio-Force-Delete=true",
		"X-Amz-Meta-Snowball-Auto-Extract=true", "X-Minio-Extract=true", "X-Amz-Apus-Import=source", "X-Amz-Apus-Timestamp=$NOW",
		"X-Amz-Apus-Etag=$ETAG", "X-Amz-Grant-Full-Control=id=test:tester3", "X-Amz-Grant-Read-Acp=id=test:tester3",
		"X-Amz-Grant-Write=id=test:tester3", "X-Amz-Grant-Write-Acp=id=test:tester3",
	}
	swiftParameters = []string{
		"symlink=get", "multipart-manifest=get|put|delete", "version-id=$VERSION", "versions=", "version_marker=$VERSION", "async=yes",
		"format=raw|json|xml", "heartbeat=on", "part-number=1", "prefix=$DIRECTORY", "path=|$DIRECTORY", "delimiter=/", "marker=$DIRECTORY",
		"end_marker=z", "reverse=true", "limit=2", "bulk-delete=", "extract-archive=tar", "inline=", "temp_url_prefix=$DIRECTORY",
	}
	s3Parameters = []string{
		"versionId=$VERSION", "uploadId=$UPLOAD", "partNumber=1", "uploads=", "tagging=", "acl=", "retention=", "legal-hold=", "attributes=",
		"delete=", "encryption=", "list-type=2", "start-after=$DIRECTORY", "key-marker=$DIRECTORY", "version-id-marker=$VERSION",
		"upload-id-marker=$UPLOAD", "fetch-owner=true", "encoding-type=url", "apus-import=",
	}
)

// addNoise adds a header or a parameter, mostly one of the request's API.
func (c *testCase) addNoise(q *request) {
	headers, parameters := objectHeaders, swiftParameters
	if q.object == "" {
		headers = pick(c.rng, objectHeaders, containerHeaders, containerHeaders, accountHeaders)
	}
	if (q.api == s3API) != oneIn(c.rng, 4) {
		headers, parameters = s3Headers, s3Parameters
	}
	if q.presigned && oneIn(c.rng, 2) {
		parameters = s3Headers
	}
	if q.needs = nil; oneIn(c.rng, 2) {
		c.addHeader(q, pick(c.rng, headers...))
		return
	}
	name, values, _ := strings.Cut(pick(c.rng, parameters...), "=")
	q.withQuery(name, c.expand(q, values))
}

func (c *testCase) addHeader(q *request, template string) *request {
	name, values, _ := strings.Cut(template, "=")
	return q.withHeader(name, c.expand(q, values))
}

// expand draws a value for a request.
func (c *testCase) expand(q *request, values string) string {
	value := pick(c.rng, strings.Split(values, "|")...)
	if !strings.Contains(value, "$") {
		return value
	}
	b := c.view.bucketOf(q.container)
	v := &version{id: nullID, swiftID: nullID}
	if versions := b.keys[q.object]; len(versions) > 0 {
		v = pick(c.rng, versions...)
	}
	return strings.NewReplacer(
		"$ACCOUNT", cluster.Account, "$ACL", c.drawReadACL(), "$BUCKET", c.drawBucket(), "$DIRECTORY", c.drawDirectory(),
		"$ETAG", v.etag(), "$KEY", c.drawTarget().key, "$MARKER", c.newMarker(), "$PATH", c.drawReference(), "$PREFIX", c.drawPrefix(),
		"$LATER", fmt.Sprint(c.clock.Now().Add(expiryDelay).Unix()), "$NOW", fmt.Sprint(c.clock.Now().Unix()+1),
		"$UPLOAD", pick(c.rng, append(names(b.uploads), "none")...), "$VERSION", pick(c.rng, v.id, v.swiftID),
	).Replace(value)
}
