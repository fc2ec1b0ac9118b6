package api

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/gavv/httpexpect/v2"

	"apus/conformance/target"
)

// as sends another user's token.
func as(u *target.User) option { return hdr("X-Auth-Token", u.Token) }

// otherOwner returns the owner of another account, or skips the case if there is none.
func (e *Env) otherOwner() *target.User {
	return e.user(&e.Target.Stranger, "the owner of another account (--user2)")
}

// guest returns an unprivileged user of the owner's account.
func (e *Env) guest() *target.User {
	return e.user(&e.Target.Guest, "an unprivileged user of the account (--user3)")
}

// admin returns a reseller administrator.
func (e *Env) admin() *target.User {
	return e.user(&e.Target.Admin, "a reseller administrator (--admin-user)")
}

func (e *Env) user(u *target.User, what string) *target.User {
	if !u.Known() {
		e.Skip("no credentials were given for %s", what)
	}
	return u
}

// newAccount creates an account for this case and returns an Env that accesses it as the
// reseller administrator. The account is emptied when the case ends, and deleted if the
// endpoint allows that.
func (e *Env) newAccount() *Env {
	admin := e.admin()
	if e.Setting("swift", "account_autocreate") != true && e.Setting("swift", "allow_account_management") != true {
		e.Skip("/info enables neither account_autocreate nor allow_account_management")
	}
	own := *e
	name := admin.Prefix() + strings.ReplaceAll(e.name(), "-", "_")
	own.base, own.token = "/v1/"+url.PathEscape(name), admin.Token
	e.Later(func() {
		if e.Setting("swift", "allow_account_management") == true {
			own.do("DELETE", "")
		}
	})
	if e.Setting("swift", "account_autocreate") != true {
		own.do("PUT", "").Status(http.StatusCreated)
	} else {
		own.do("POST", "").Status(http.StatusNoContent)
	}
	return &own
}

// delegatedAccount creates an account whose ACL gives the owner's privileges to the owner, and
// returns an Env that accesses it as that user.
func (e *Env) delegatedAccount() *Env {
	e.needAccountACLs()
	a := e.newAccount()
	a.accountACL(`{"admin":["` + e.Target.Owner.Name + `"]}`).Status(http.StatusNoContent)
	return a.withUser(&e.Target.Owner)
}

// withUser returns an Env that accesses the same account as user u.
func (e *Env) withUser(u *target.User) *Env {
	other := *e
	other.token = u.Token
	return &other
}

// accountName returns the unescaped account name.
func (e *Env) accountName() string {
	name, err := url.PathUnescape(e.base[strings.LastIndexByte(e.base, '/')+1:])
	if err != nil {
		e.Failf("the account's path %q does not decode: %v", e.base, err)
	}
	return name
}

// status expects one of several codes and returns the response.
func status(r *httpexpect.Response, codes ...int) *httpexpect.Response { return r.StatusList(codes...) }

// accountOf returns an Env that accesses u's own account as u.
func (e *Env) accountOf(u *target.User) *Env {
	other := *e
	other.base, other.token = u.Storage.EscapedPath(), u.Token
	return &other
}
