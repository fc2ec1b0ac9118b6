package keystoneauth

import (
	"context"
	"errors"
	"slices"
	"strings"

	"apus/impl/access"
	"apus/impl/client/info"
	"apus/impl/web"
)

// S3 ACLs and bucket policies know a Keystone user as "project ID:user ID". Swift's s3api uses
// "project name:user name" instead, which users of several domains can share. That name is
// always shown, but it identifies a user only where it can mean no one else.

// anyDomain in the option s3_name_domains makes every name identify its user, as in Swift.
const anyDomain = "*"

// nameS3User sets the names under which s3api knows u. It reports false if the account is unavailable.
func (f *filter) nameS3User(ctx context.Context, req *web.Request, u *user) bool {
	p := req.Proof
	who, err := f.identityOf(ctx, req, u, p.Account)
	if err == nil {
		p.User, p.DisplayName, p.Aliases = who.Principal.Key, who.Principal.DisplayName, who.Principal.Aliases
	}
	return err == nil
}

// IdentityIn implements [access.Sender].
func (c *caller) IdentityIn(ctx context.Context, req *web.Request, account string) (*access.Identity, error) {
	if c.user == nil {
		return access.Anyone(), nil
	}
	return c.identityOf(ctx, req, c.user, account)
}

var errNoAccountInfo = errors.New("the domain of the account's project is unavailable")

// identityOf returns u under its names in an account. It fails if the account is unavailable: without one of the names, a policy that
// denies it would not apply.
func (f *filter) identityOf(ctx context.Context, req *web.Request, u *user, account string) (*access.Identity, error) {
	own, home, accountDomain := f.prefixOf(account, u.project) != nil, account, u.projectDomain
	if !own {
		// An account without this sysmeta is not assumed to be in the default domain: Swift's s3api
		// creates such accounts in any domain.
		a := info.Account(ctx, f.next, req, account)
		if a.Status >= 500 {
			return nil, errNoAccountInfo
		}
		home, accountDomain = f.prefixes[0].text+u.project, a.Sysmeta[projectDomainKey]
	}
	shown := u.projectName + ":" + u.name
	var aliases []string
	if f.isS3NameUnique(u, own, accountDomain) {
		aliases = []string{shown}
	}
	return access.ConfiguredUser(u.project+":"+u.id, home, aliases, shown), nil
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
