package s3api

import (
	"cmp"
	"net/http"

	"apus/impl/s3/payload"
	"apus/impl/s3/s3err"
	"apus/impl/s3/signature"
	"apus/impl/web"
)

// handlers holds everything that serves one call, in a single allocation. Only the entry points
// of the filter and the operation table use it: each component sees just its own dependencies.
type handlers struct {
	call         *call
	authorizedBy authorizedBy

	// Logic that several groups of operations share.
	config    bucketConfig
	acls      aclStore
	auth      authorizer
	responder responder
	metadata  metadataUpdater
	sums      checksummer
	writer    objectWriter
	copier    copier
	remover   objectRemover
	uploads   uploadManager

	// The groups of operations, embedded so that the operation table can name their methods.
	aclHandler
	bucketHandler
	completeHandler
	corsHandler
	deleteHandler
	encryptionHandler
	formHandler
	importHandler
	lifecycleHandler
	listingHandler
	lockHandler
	multipartHandler
	notificationHandler
	objectHandler
	ownershipHandler
	policyHandler
	publicAccessHandler
	replicationHandler
	taggingHandler
	versioningHandler
}

// newHandlers connects the components for c. Each depends only on those above it.
func newHandlers(c *call) *handlers {
	h := &handlers{call: c}
	h.config = bucketConfig{call: c}
	h.acls = aclStore{call: c, config: &h.config}
	h.auth = authorizer{call: c, config: &h.config, acls: &h.acls}
	h.versioningHandler = versioningHandler{call: c, config: &h.config}
	h.responder = responder{call: c, versions: &h.versioningHandler}
	h.metadata = metadataUpdater{call: c, config: &h.config, versions: &h.versioningHandler}
	h.sums = checksummer{call: c}
	h.taggingHandler = taggingHandler{call: c, config: &h.config, versions: &h.versioningHandler, metadata: &h.metadata}
	h.lockHandler = lockHandler{
		call: c, config: &h.config, auth: &h.auth,
		versions: &h.versioningHandler, metadata: &h.metadata,
	}
	h.lifecycleHandler = lifecycleHandler{call: c, config: &h.config}
	h.notificationHandler = notificationHandler{call: c, config: &h.config, auth: &h.auth}
	h.replicationHandler = replicationHandler{call: c, config: &h.config, auth: &h.auth, responder: &h.responder}
	h.importHandler = importHandler{call: c, auth: &h.auth}
	h.encryptionHandler = encryptionHandler{call: c}
	h.corsHandler = corsHandler{call: c, config: &h.config}
	h.aclHandler = aclHandler{call: c, acls: &h.acls, auth: &h.auth, versions: &h.versioningHandler, metadata: &h.metadata}
	h.policyHandler = policyHandler{call: c, config: &h.config, acls: &h.acls, auth: &h.auth}
	h.publicAccessHandler = publicAccessHandler{call: c, config: &h.config, acls: &h.acls, auth: &h.auth}
	h.ownershipHandler = ownershipHandler{call: c, config: &h.config, acls: &h.acls}
	h.writer = objectWriter{call: c, acls: &h.acls, sums: &h.sums, locks: &h.lockHandler}
	h.copier = copier{call: c, auth: &h.auth}
	h.remover = objectRemover{call: c, auth: &h.auth, versions: &h.versioningHandler}
	h.uploads = uploadManager{call: c}
	h.multipartHandler = multipartHandler{
		call: c, acls: &h.acls, sums: &h.sums, tags: &h.taggingHandler,
		locks: &h.lockHandler, writer: &h.writer, copier: &h.copier, uploads: &h.uploads,
	}
	h.completeHandler = completeHandler{call: c, config: &h.config, responder: &h.responder, sums: &h.sums, uploads: &h.uploads, parts: &h.multipartHandler}
	h.objectHandler = objectHandler{
		call: c, config: &h.config, versions: &h.versioningHandler, sums: &h.sums,
		tags: &h.taggingHandler, lifecycle: &h.lifecycleHandler, writer: &h.writer, copier: &h.copier,
	}
	h.deleteHandler = deleteHandler{call: c, auth: &h.auth, versions: &h.versioningHandler, remover: &h.remover}
	h.formHandler = formHandler{call: c, config: &h.config, acls: &h.acls, auth: &h.auth, sums: &h.sums, writer: &h.writer, lifecycle: &h.lifecycleHandler}
	h.listingHandler = listingHandler{call: c, auth: &h.auth}
	h.bucketHandler = bucketHandler{
		call: c, acls: &h.acls, locks: &h.lockHandler,
		ownership: &h.ownershipHandler, uploads: &h.uploads,
	}
	c.subrequests, c.authorizedBy = &h.auth, &h.authorizedBy
	return h
}

// dispatch parses and authorizes the request, and runs its operation. It returns errNotS3 for a request that belongs to
// the Swift API.
func (h *handlers) dispatch() (*web.Response, error) {
	c := h.call
	inHost := c.hostBucket(c.client.Host)
	sig, s3Err := signature.Read(c.client, inHost, c.signing, c.clock.Now())
	switch {
	case s3Err != nil && c.client.Method == http.MethodOptions:
		return nil, c.preflightError()
	case s3Err != nil:
		return nil, s3Err
	case sig != nil && c.client.Verbatim: // container_sync has disabled the auth filter, but only for a Swift path
		return nil, s3err.AccessDenied.WithReason("forbidden")
	case sig == nil && c.isForm():
		return h.formHandler.postObject(inHost)
	case sig == nil && announces(c.client, "authorization") && c.client.ForS3():
		return nil, c.preflightError()
	case sig == nil && !c.isAnonymousS3():
		return nil, errNotS3
	case sig == nil:
		c.setAnonymous()
		if sig, s3Err = signature.None(c.client); s3Err != nil {
			return nil, s3Err
		}
	default:
		c.client.Proof = sig.Proof()
	}
	c.accept(sig)
	c.restoreHoistedHeaders()
	c.client.Meta.Mu.Lock()
	c.client.Meta.RelativeLocation = true
	c.client.Meta.Mu.Unlock()
	var err error
	if c.bucket, c.key, err = c.target(c.client, inHost); err != nil {
		return nil, err
	}
	if err := c.checkHeader(); err != nil {
		return nil, err
	}
	c.query = c.client.Query()
	if err := cmp.Or(c.checkNames(), c.checkExtensions()); err != nil {
		return nil, err
	}
	op, err := c.operation()
	if err != nil {
		return nil, err
	}
	if err := h.uploads.loadPartsSuffix(); err != nil {
		return nil, err
	}
	if m := c.client.Method; m == http.MethodPut || m == http.MethodPost {
		if err := h.checkBody(); err != nil {
			return nil, err
		}
		c.hasChecksum = hasChecksum(c.header)
		if c.body, s3Err = payload.Wrap(c.client, sig, m == http.MethodPut || c.query.Has("delete")); s3Err != nil {
			return nil, s3Err
		}
	}
	if err := h.auth.authorize(op); err != nil {
		return nil, err
	}
	// The chunks of a signed body can be verified only with the client's secret, which the auth filter has failed to
	// supply.
	if c.body != nil && sig.Content.Signed && !sig.Verified() && c.unsignedAccount == "" && c.client.Proof.Err != nil {
		return nil, c.proofError() // before the client sends chunks that cannot be verified
	}
	if err := h.admitImport(op); err != nil {
		return nil, err
	}
	return h.run(op)
}

// accept records that the call is an S3 request with the given signature. It sets the flags in the request's Meta that
// make the later filters follow S3's semantics, and the hook that frees the parts of overwritten objects.
func (c *call) accept(sig *signature.Signature) {
	c.sig = sig
	c.watchManifests(c.client)
	m := c.client.Meta
	m.Mu.Lock()
	defer m.Mu.Unlock()
	if !m.StrictContainers || !m.S3Versioning { // concurrent sub-requests read them without the lock
		m.StrictContainers, m.S3Versioning = true, true
	}
	if m.UserID == "" && sig.AccessKey != "" {
		m.UserID = sig.AccessKey
	}
}

// checkBody validates the headers that describe the body, before it is read. It removes those of CreateMultipartUpload
// and CompleteMultipartUpload that describe the whole object instead.
func (h *handlers) checkBody() error {
	c := h.call
	if c.client.Method == http.MethodPost && c.query.Has("uploads") {
		c.header.Del("Content-Md5") // it could only describe the future object
	}
	if c.client.Method == http.MethodPost && c.query.Has("uploadId") {
		var err error
		if h.completeHandler.expected, err = takeExpectedObject(c.header); err != nil {
			return err
		}
	}
	framing := c.header.Get("Content-Length") + c.header.Get("Transfer-Encoding")
	// The PUT of an object must declare its length or be chunked, unless it is a copy.
	if c.client.Method == http.MethodPut && c.key != "" && c.client.ContentLength == 0 && framing == "" && c.header.Get(copySource) == "" {
		return s3err.MissingContentLength.New()
	}
	return nil
}
