package s3api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/s3/bucketconfig"
	"apus/impl/s3/document"
	"apus/impl/s3/grants"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

// Settings of the public access block.
const (
	blockACLs      = "BlockPublicAcls"   // reject new public grants
	ignoreACLs     = "IgnorePublicAcls"  // ignore existing public grants
	blockPolicy    = "BlockPublicPolicy" // reject new public policies
	restrictPolicy = access.RestrictPublicBuckets

	publicAccessSysmeta = "X-Container-Sysmeta-S3api-Public-Access-Block"
	publicAccessKey     = access.PublicAccessKey
	// ignoredSysmeta holds the elements removed from X-Container-Read, so that they can be
	// restored.
	ignoredSysmeta = acl.IgnoredReadHeader
	// noFlags is stored if all settings are off.
	noFlags = "none"
)

// ignoredACLHeaders maps a Swift ACL header to the header that holds its ignored elements.
var ignoredACLHeaders = map[string]string{"X-Container-Read": ignoredSysmeta}

func publicAccessFlags() []string {
	return []string{blockACLs, ignoreACLs, blockPolicy, restrictPolicy}
}

// publicAccessHandler serves the public access block operations.
type publicAccessHandler struct {
	call   *call
	config *bucketConfig
	acls   *aclStore
	auth   *authorizer
}

func (h *publicAccessHandler) getPublicAccessBlock() (*web.Response, error) {
	text, err := h.config.readSetting(publicAccessSysmeta)
	if err != nil {
		return nil, err
	}
	if text == "" {
		return nil, s3err.NoSuchPublicAccessBlock.New("BucketName", h.call.bucket)
	}
	return xmlResponse(bucketconfig.PublicAccessBlock{
		BlockPublicAcls:       flagEnabled(text, blockACLs),
		IgnorePublicAcls:      flagEnabled(text, ignoreACLs),
		BlockPublicPolicy:     flagEnabled(text, blockPolicy),
		RestrictPublicBuckets: flagEnabled(text, restrictPolicy),
	})
}

// flagEnabled reports whether a stored public access block has the setting name. text lists the settings that are on, such
// as "BlockPublicAcls IgnorePublicAcls".
func flagEnabled(text, name string) bool { return slices.Contains(strings.Fields(text), name) }

func (h *publicAccessHandler) putPublicAccessBlock() (*web.Response, error) {
	text, err := h.call.readDocument(maxSettings)
	if err != nil {
		return nil, err
	}
	doc, err := document.Parse(text, "PublicAccessBlockConfiguration")
	if err != nil {
		return nil, err
	}
	var on []string
	for _, name := range publicAccessFlags() {
		switch v := strings.ToLower(doc.TrimmedValue(name)); {
		case v == "true":
			on = append(on, name)
		case v != "false" && v != "":
			return nil, s3err.MalformedXML.New()
		}
	}
	if on == nil {
		on = []string{noFlags}
	}
	return h.setPublicAccess(strings.Join(on, " "), http.StatusOK)
}

func (h *publicAccessHandler) deletePublicAccessBlock() (*web.Response, error) {
	return h.setPublicAccess("", http.StatusNoContent)
}

// setPublicAccess stores text as the bucket's public access block ("" removes it), and responds with status. Swift knows
// nothing of IgnorePublicAcls. So without s3_acl, the public elements of X-Container-Read are moved to ignoredSysmeta
// while that setting is on, and moved back when it is turned off.
func (h *publicAccessHandler) setPublicAccess(text string, status int) (*web.Response, error) {
	c := h.call
	if err := h.auth.requireBucketAdmin(); err != nil {
		return nil, err
	}
	head := c.request(http.MethodHead, c.bucket, "")
	info.RequireMajority(head) // the ACLs are written back
	resp, err := c.do(head)
	if err != nil {
		return nil, err
	}
	resp.Discard()
	r := c.request(http.MethodPost, c.bucket, "")
	r.Header.Set(publicAccessSysmeta, text)
	readers, acls := joinACLs(resp.Header.Get("X-Container-Read"), resp.Header.Get(ignoredSysmeta)), http.Header{}
	setReaders(acls, readers, flagEnabled(text, ignoreACLs))
	if public, _ := splitReaders(readers); public != "" && !c.s3ACL { // a needless write would undo a concurrent change of the ACL
		maps.Copy(r.Header, acls)
	}
	if err = c.doDiscard(r); err == nil && !c.s3ACL {
		err = h.acls.copyACLsToParts(acls)
	}
	if err != nil {
		return nil, err
	}
	return web.Empty(status), nil
}

// setReaders sets X-Container-Read in h to readers. If ignore is set, the public elements go to ignoredSysmeta instead;
// otherwise that header is cleared.
func setReaders(h http.Header, readers string, ignore bool) {
	public, private := "", readers
	if ignore {
		public, private = splitReaders(readers)
	}
	h.Set("X-Container-Read", private)
	h.Set(ignoredSysmeta, public)
}

// splitReaders separates the public elements of a Swift ACL from those that name users.
func splitReaders(list string) (public, private string) {
	var anyone, named []string
	for element := range strings.SplitSeq(list, ",") {
		switch element = strings.TrimSpace(element); {
		case element == acl.ReferrerListings || acl.IsPublic(element):
			anyone = append(anyone, element)
		case element != "":
			named = append(named, element)
		}
	}
	return strings.Join(anyone, ","), strings.Join(named, ",")
}

// effectiveACL returns a Swift ACL of a bucket without the public elements, if the bucket
// ignores them. Python Swift proxies store such elements regardless of the block.
func effectiveACL(bucket *info.ContainerInfo, list string) string {
	if flagEnabled(bucket.Sysmeta[publicAccessKey], ignoreACLs) {
		_, list = splitReaders(list)
	}
	return list
}

func joinACLs(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "," + b
}

// checkGrantsAllowed rejects grants that the bucket's ownership or public access block
// forbids. canned is the canned ACL, if one was used.
func (s *aclStore) checkGrantsAllowed(list *grants.List, canned string) error {
	owner, err := s.config.ownership(s.call.bucket)
	if err != nil {
		return err
	}
	if owner == bucketOwnerEnforced && canned != ownerFullControlACL {
		return s3err.AccessControlListNotSupported.New()
	}
	text, err := s.config.publicAccessBlock(s.call.bucket)
	if err != nil {
		return err
	}
	if flagEnabled(text, blockACLs) && slices.ContainsFunc(list.Grants, isPublicGrant) {
		return s3err.AccessDenied.WithReason("public_access_block")
	}
	return nil
}

// checkCannedACLAllowed is like checkGrantsAllowed, for a canned ACL. It also returns the
// bucket's public access block settings.
func (s *aclStore) checkCannedACLAllowed(canned string) (switches string, err error) {
	c := s.call
	list, _ := grants.Canned(canned, c.requester().owner(), c.requester().owner())
	if err := s.checkGrantsAllowed(list, canned); err != nil {
		return "", err
	}
	return s.config.publicAccessBlock(c.bucket)
}

func isPublicGrant(g grants.Grant) bool {
	return g.Grantee == grants.AllUsers || g.Grantee == grants.AuthenticatedUsers
}

// checkACLHeaders validates the x-amz-acl and x-amz-grant-* headers of any request, and checks that the bucket's ownership
// and public access block allow them. createsBucket is set if the bucket does not exist yet.
func (s *aclStore) checkACLHeaders(createsBucket bool) error {
	c := s.call
	canned := c.header.Get("X-Amz-Acl")
	list, err := grants.FromHeader(c.header, c.requester().owner(), c.requester().owner())
	switch {
	case err != nil || list == nil:
		return err
	case canned == "" && !c.s3ACL:
		return s3err.NotImplemented.WithMessage("Grants to individual users are not supported.")
	case createsBucket:
		return nil
	}
	return s.checkGrantsAllowed(list, canned)
}

// effectiveGrants returns list without the grants that the bucket's ownership or public access block disables.
func (s *aclStore) effectiveGrants(bucket string, list *grants.List) (*grants.List, error) {
	if !list.HasOtherGrantees() {
		return list, nil
	}
	if ownership, err := s.config.ownership(bucket); err != nil || ownership == bucketOwnerEnforced {
		return list.OwnerOnly(), err
	}
	if !slices.ContainsFunc(list.Grants, isPublicGrant) {
		return list, nil
	}
	text, err := s.config.publicAccessBlock(bucket)
	if err != nil || !flagEnabled(text, ignoreACLs) {
		return list, err
	}
	return &grants.List{Owner: list.Owner, Grants: slices.DeleteFunc(slices.Clone(list.Grants), isPublicGrant)}, nil
}

// denyNativePublicACL rejects a Swift API container PUT or POST that sets a public ACL against
// the bucket's public access block. It returns nil for all other requests.
func (f *filter) denyNativePublicACL(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	if !slices.ContainsFunc(req.Header["X-Container-Read"], acl.IsPublic) && !slices.ContainsFunc(req.Header["X-Container-Write"], acl.IsPublic) {
		return nil
	}
	have := info.Container(ctx, f.next, req, path.Account, bucketOf(path.Container))
	unknown, text := have.Status >= http.StatusInternalServerError, have.Sysmeta[publicAccessKey]
	if !unknown && !flagEnabled(text, blockACLs) && !flagEnabled(text, ignoreACLs) {
		return nil
	}
	probe := *req
	probe.Source = source                                              // so that later filters do not treat it as the client's request
	if denial := info.ProbeWrite(ctx, f.next, &probe); denial != nil { // do not reveal the block to unauthorized clients
		return denial
	}
	if unknown {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return web.Plain(http.StatusForbidden, "The ACL cannot be public: the public access block of the bucket, "+
		"which is set through the S3 API, does not allow it.")
}
