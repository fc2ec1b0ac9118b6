package s3api

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/middleware/s3api/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

// The Swift API does not evaluate bucket policies. A bucket whose policy has any Deny is
// therefore closed in that API to everyone but the account owner, who could remove the policy.
// The check hooks into the auth filter's decision, so it also covers the targets of copies,
// large objects and symlinks. The iam filter applies the Deny statements to its own administrators.

// guardPolicies installs the Veto, Bar and Review hooks on a Swift API request.
func (f *filter) guardPolicies(req *web.Request) {
	req.Veto, req.Bar, req.Review = f.deniedByPolicy, f.admitNative, f.reviewNative
	if req.Authorize != nil { // set by tempurl
		req.Decide(req.Authorize)
	}
}

// deniedByPolicy returns the denial for a caller other than the owner, or nil if no container
// involved has a policy with a Deny.
func (f *filter) deniedByPolicy(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	if !ok || path.IsAccount() || req.Method == http.MethodOptions {
		return nil
	}
	names := []string{path.Container}
	for _, name := range [...]string{"X-Versions-Location", "X-History-Location", "X-Container-Sysmeta-Versions-Location"} {
		if to, _ := splitContainerObject(swift.Unquote(req.Header.Get(name))); to != "" && path.IsContainer() {
			names = append(names, to) // versioning would move objects to and from it
		}
	}
	for _, name := range names {
		if denial := f.containerDenial(ctx, req, path.Account, name); denial != nil {
			return denial
		}
	}
	return nil
}

// storedPolicy implements iam.BucketPolicies.
func (f *filter) storedPolicy(ctx context.Context, req *web.Request, account, bucket string) (*policy.Policy, *web.Response) {
	have := info.Container(ctx, f.next, req, account, bucket)
	stored := joinSysmetaChunks(have.Sysmeta, policyKey)
	switch {
	case have.Status >= http.StatusInternalServerError:
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case stored == "":
		return nil, nil
	}
	return f.readPolicy(req, stored, bucket), nil
}

func (f *filter) containerDenial(ctx context.Context, req *web.Request, account, container string) *web.Response {
	if rules, errResp := f.storedPolicy(ctx, req, account, bucketOf(container)); rules == nil || !rules.Denies() {
		return errResp
	}
	return web.Plain(http.StatusForbidden, "The policy of this bucket has a Deny statement, so it is accessible only through the S3 API or to the account owner.")
}
