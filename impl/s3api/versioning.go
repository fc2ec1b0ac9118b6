package s3api

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"apus/impl/config"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/document"
	"apus/impl/s3/replication"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// supportsVersioning reports whether the pipeline has object versioning.
func (f *filter) supportsVersioning() bool { return f.capabilities()["object_versioning"] != nil }

// versionOf returns the ID under which the version with the header h is stored. For a version in the versions container
// that is a timestamp, even if clients know it as the null version. For an object that is stored directly under its key,
// it is "null".
func versionOf(h http.Header) string { return cmp.Or(h.Get(versioned.StoredIDHeader), "null") }

// versioningHandler serves GetBucketVersioning and PutBucketVersioning. For other operations it
// resolves the versionId parameter and finds delete markers.
type versioningHandler struct {
	call   *call
	config *bucketConfig
}

// getBucketVersioning returns the versioning status, which is empty if versioning was never enabled.
//
// Replication also uses this operation to check a destination, and sends the ID of its source bucket in ReplicaHeader. The
// request is refused if that is this very bucket. Otherwise the same header in the response tells whether replicas keep
// their version IDs here.
func (h *versioningHandler) getBucketVersioning() (*web.Response, error) {
	c := h.call
	if err := c.doDiscard(c.request(http.MethodHead, c.bucket, "")); err != nil { // checks read access
		return nil, err
	}
	have, err := c.container(c.bucket)
	if err != nil {
		return nil, err
	}
	if source, ok := c.header[replication.ReplicaHeader]; ok && source[0] == replication.BucketID(c.bucket, have.PutTimestamp) {
		return nil, s3err.InvalidRequest.WithMessage("The destination is the source bucket itself; check the address of the target.")
	}
	doc := bucketconfig.Versioning{}
	if v := have.Sysmeta["versions-enabled"]; v != "" {
		doc.Status = "Suspended"
		if config.Truth(v) {
			doc.Status = "Enabled"
		}
	}
	resp, err := xmlResponse(doc)
	if err == nil && c.header[replication.ReplicaHeader] != nil {
		resp.Header.Set(replication.ReplicaHeader, map[bool]string{true: replication.KeepsIDs, false: replication.NewIDs}[c.isStrong()])
	}
	return resp, err
}

func (h *versioningHandler) putBucketVersioning() (*web.Response, error) {
	c := h.call
	if !c.supportsVersioning() {
		return nil, s3err.NotImplemented.WithMessage("Object versioning is not enabled on this server.")
	}
	text, err := c.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	doc, err := document.Parse(text, "VersioningConfiguration")
	if err != nil {
		return nil, err
	}
	status := doc.TrimmedValue("Status")
	if status != "Enabled" && status != "Suspended" {
		return nil, s3err.MalformedXML.New()
	}
	if v := doc.TrimmedValue("MfaDelete"); v != "" && v != "Disabled" {
		return nil, s3err.NotImplemented.WithMessage("MFA Delete is not supported.")
	}
	if _, locked, err := h.config.lockRule(); err != nil {
		return nil, err
	} else if locked && status != "Enabled" {
		return nil, s3err.InvalidBucketState.WithMessage("An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.")
	}
	if have, err := c.container(c.bucket); err != nil {
		return nil, err
	} else if have.Sysmeta[replication.ConfigKey] != "" && status != "Enabled" {
		return nil, s3err.InvalidBucketState.WithMessage("A replication configuration is present on this bucket, so the versioning state cannot be changed.")
	}
	r := c.request(http.MethodPost, c.bucket, "")
	r.Header.Set("X-Versions-Enabled", strconv.FormatBool(status == "Enabled"))
	if err := c.doDiscard(r); err != nil {
		return nil, err
	}
	return web.Empty(http.StatusOK), nil
}

// addVersionID adds the request's versionId, if it has one, to a sub-request's query. It returns an error if the bucket
// cannot have such a version.
func (h *versioningHandler) addVersionID(query url.Values) error {
	c := h.call
	id, given := c.query["versionId"]
	if !given {
		return nil
	}
	query.Set("version-id", id[0])
	err := c.checkVersionID(c.object())
	if isRead(c.client.Method) { // authorizeWrite has authorized the other methods
		return c.maskSettingsError(err, c.object())
	}
	return err
}

// maskSettingsError keeps err, an error that reveals the existence or the settings of a bucket, from a client that may not
// read the object. Swift's ACLs are checked only in sub-requests, and err may have arisen before any was sent. So it sends
// a HEAD of the object with the client's rights, and returns the error of that instead, unless it is NoSuchKey.
func (c *call) maskSettingsError(err error, object resourceRef) error {
	if err == nil || c.trusted || c.swiftOwner {
		return err
	}
	r := c.request(http.MethodHead, object.bucket, object.key)
	r.SetQuery(withoutSegments(nil))
	if denied := c.doDiscard(r); denied != nil && !hasErrorCode(denied, s3err.NoSuchKey) {
		return denied
	}
	return err
}

// validVersionID reports whether id has the form of a version ID.
func validVersionID(id string) bool {
	_, err := swift.ParseTimestamp(id)
	return err == nil || id == "null"
}

func (r resourceRef) noSuchVersion() *s3err.Error {
	return s3err.NoSuchVersion.New("Key", r.key, "VersionId", r.version)
}

// checkVersionID returns an error if the object names a version that its bucket cannot have. Swift would respond with 400.
func (c *call) checkVersionID(object resourceRef) error {
	if object.version == "" || object.version == "null" {
		return nil
	}
	if !c.supportsVersioning() {
		return s3err.NotImplemented.WithMessage("Object versioning is not enabled on this server.")
	}
	switch have, err := c.container(object.bucket); {
	case err != nil:
		return err
	case !validVersionID(object.version):
		return s3err.Argument("versionId", object.version, "Invalid version id specified")
	case have.VersionsContainer() == "":
		return object.noSuchVersion()
	}
	return nil
}
