package keystoneauth

import (
	"context"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/web"
)

const (
	projectDomainHeader  = "X-Account-Project-Domain-Id"
	projectDomainSysmeta = "X-Account-Sysmeta-Project-Domain-Id"
	projectDomainKey     = "project-domain-id"
	// unknownDomain is recorded for an account that a user of another project has created.
	unknownDomain = "_unknown"
)

// isDefault reports whether a domain ID is that of the default domain. Identities and accounts
// without one are older than domains, and Keystone has moved those to the default domain.
func (s *settings) isDefault(domain string) bool { return domain == "" || domain == s.defaultDomain }

// inDefaultDomain reports whether an account's project is in the default domain.
func (s *settings) inDefaultDomain(account *info.AccountInfo) bool {
	return account.OK() && account.Exists && s.isDefault(account.Sysmeta[projectDomainKey])
}

// recordProjectDomain adds the domain of the account's project to a request that may create or
// change the account. It returns a response if the request must fail.
func (f *filter) recordProjectDomain(ctx context.Context, req *web.Request, u *user) *web.Response {
	if req.Method != http.MethodPut && req.Method != http.MethodPost {
		return nil
	}
	t := targetOf(req.Path)
	if t.account == "" || t.object != "" || t.container != "" && req.Method != http.MethodPut || req.Header[projectDomainSysmeta] != nil {
		return nil
	}
	account := info.Account(ctx, f.next, req, t.account)
	if account.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	stored, own := account.Sysmeta[projectDomainKey], f.prefixOf(t.account, u.project) != nil
	if domain, changed := f.projectDomain(account.OK() && account.Exists, stored, own, u.projectDomain); changed {
		req.Header.Set(projectDomainSysmeta, domain)
	} else if own && stored != u.projectDomain {
		req.Meta.Log.Warn("the token and the account's metadata disagree about the project's domain",
			"account", t.account, "in_token", u.projectDomain, "in_account", stored)
	}
	return nil
}

// projectDomain returns the domain ID to record for an account, if it changes. own reports
// whether the account belongs to the token's project, whose domain is inToken.
func (s *settings) projectDomain(exists bool, stored string, own bool, inToken string) (domain string, changed bool) {
	switch {
	case !own:
		return unknownDomain, !exists
	case !exists:
		return inToken, inToken != ""
	}
	return inToken, stored == unknownDomain || stored == "" && inToken == s.defaultDomain
}
