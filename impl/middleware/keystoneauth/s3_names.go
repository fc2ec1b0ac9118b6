package keystoneauth

import (
	"context"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/web"
)

// S3 ACLs and bucket policies know a Keystone user as "project ID:user ID". Swift's s3api uses
// "project name:user name" instead, which users of several domains can share. That name is
// always shown, but it identifies a user only where it can mean no one else.

// anyDomain in the option s3_name_domains makes every name identify its user, as in Swift.
const anyDomain = "*"

// nameS3User sets the names under which s3api knows u. It reports false if the account is unavailable:
// without one of the names, a policy that denies it would not apply.
func (f *filter) nameS3User(ctx context.Context, req *web.Request, u *user) bool {
	p := req.Proof
	own, accountDomain := f.prefixOf(p.Account, u.project) != nil, u.projectDomain
	if !own {
		// An account without this sysmeta is not assumed to be in the default domain: Swift's s3api
		// creates such accounts in any domain.
		a := info.Account(ctx, f.next, req, p.Account)
		if a.Status >= 500 {
			return false
		}
		accountDomain = a.Sysmeta[projectDomainKey]
	}
	p.User, p.DisplayName = u.project+":"+u.id, u.projectName+":"+u.name
	if f.isS3NameUnique(u, own, accountDomain) {
		p.Aliases = []string{p.DisplayName}
	}
	return true
}

// isS3NameUnique reports whether "project name:user name" identifies u in an account whose
// project is in accountDomain. own reports whether that is u's project.
func (s *settings) isS3NameUnique(u *user, own bool, accountDomain string) bool {
	sharesNames := func(domain string) bool {
		return domain == accountDomain || slices.Contains(s.s3NameDomains, domain) && slices.Contains(s.s3NameDomains, accountDomain)
	}
	switch {
	case slices.Contains(s.s3NameDomains, anyDomain):
		return true
	case !sharesNames(u.domain) || !sharesNames(u.projectDomain):
		return false
	case looksLikeID(u.projectName):
		return false
	}
	// "a:b:c" can be split in two ways. It stays with the account's own project, whose buckets have it as their owner.
	return own || !strings.Contains(u.projectName+u.name, ":")
}

// looksLikeID reports whether text has the form of the IDs that Keystone generates.
func looksLikeID(text string) bool {
	const digits = 32
	return len(text) == digits && strings.Trim(text, "0123456789abcdef") == ""
}
