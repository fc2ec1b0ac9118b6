package iam

import (
	"fmt"
	"math"
	"net/http"
	"strconv"

	"apus/impl/client/info"
	"apus/impl/iam/directory"
	"apus/impl/lib/panics"
	"apus/impl/s3/iamapi"
	"apus/impl/swift"
)

// The actions on accounts are extensions. They name the account in the parameter Account.

const quotaSysmeta = "X-Account-Sysmeta-Quota-Bytes"

// createAccount creates the IAM record of an account, whose root user has one key. It does not create the Swift
// account, which appears with its first bucket unless it exists already.
func (c *call) createAccount() (*result, error) {
	exists := iamapi.Errorf("EntityAlreadyExists", "The account %s exists already.", c.accountName(c.account.Account))
	k, err := c.newKey()
	if err != nil {
		return nil, err
	} else if c.account.Exists() {
		return nil, exists
	} else if err := c.checkSecret(); err != nil {
		return nil, err
	} else if c.account.Generation > 0 { // after its deletion, cached records let its former owners act for some seconds
		if err := c.clearAccount(); err != nil {
			return nil, err
		}
	}
	return c.addKey(k, func(add func(*directory.Record) error) error {
		_, err := c.write(c.account.Name, func(r *directory.Record) error {
			if r.Exists() {
				return exists
			}
			r.ID, r.Created = newID("AIDA"), c.now()
			return add(r)
		})
		return err
	})
}

// checkSecret returns an error if this proxy's secrets do not open the first account record in the cluster. It keeps a
// misconfigured proxy from creating an account that the other proxies cannot read. Other changes need no such check,
// because they have already opened the record of their account.
func (c *call) checkSecret() error {
	_, _, err := c.store.List(c.ctx, directory.Name{Kind: directory.Account}, "", 1)
	return err
}

// describeAccount returns an account with its usage, which lags as Swift's account statistics do.
func (c *call) describeAccount(r *directory.Record) (iamapi.Account, error) {
	req := c.store.Request(http.MethodHead, swift.Path{Account: r.Account})
	info.RequireMajority(req)
	resp := c.proxy.Serve(c.ctx, req)
	if resp.Discard(); resp.Status >= http.StatusInternalServerError {
		return iamapi.Account{}, fmt.Errorf("HEAD of the account %q: status %d", r.Account, resp.Status)
	}
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(resp.Header.Get(name), 10, 64) // missing if the account is
		return n
	}
	a := iamapi.Account{
		AccountName: c.accountName(r.Account), SwiftAccount: r.Account, Status: status(r.Disabled),
		Buckets: number("X-Account-Container-Count"), Objects: number("X-Account-Object-Count"), Bytes: number("X-Account-Bytes-Used"),
	}
	if resp.Header.Get(quotaSysmeta) != "" {
		a.QuotaBytes = new(number(quotaSysmeta))
	}
	return a, nil
}

// getAccount serves GetAccount. An account without a record in IAM counts as existing if it has buckets, or is the
// caller's own.
func (c *call) getAccount() (*result, error) {
	a, err := c.describeAccount(c.account)
	if err == nil && !c.account.Exists() && a.Buckets == 0 && c.account.Account != c.caller.Account {
		return nil, c.missing(c.account)
	}
	return &result{AccountDetails: &a}, err
}

func (c *call) listAccounts() (*result, error) {
	p, err := c.pager(defaultPage)
	if err != nil {
		return nil, err
	}
	records, err := c.fill(p, directory.Name{Kind: directory.Account}, "", func(*directory.Record) bool { return true })
	if err != nil {
		return nil, err
	}
	out := p.end(&result{})
	out.Accounts = iamapi.ListOf(make([]iamapi.Account, len(records)))
	var g panics.Group
	g.SetLimit(8)
	for i, r := range records {
		g.Go(func() (err error) {
			out.Accounts.Members[i], err = c.describeAccount(r)
			return err
		})
	}
	return out, g.Wait()
}

// postAccount sets metadata of Swift's account. An empty value removes it.
func (c *call) postAccount(h http.Header) error {
	req := c.store.Request(http.MethodPost, swift.Path{Account: c.account.Account})
	req.Header = h
	resp := c.proxy.Serve(c.ctx, req)
	if resp.Discard(); !resp.OK() {
		return fmt.Errorf("POST of the account %q: status %d", c.account.Account, resp.Status)
	}
	return nil
}

// updateAccount serves UpdateAccount, which takes either Status or QuotaBytes. Disabling an account also ends its
// tokens for good. The quota is stored in the Swift account's sysmeta, and -1 removes it.
func (c *call) updateAccount() (*result, error) {
	if (c.params.Get("Status") == "") == (c.params.Get("QuotaBytes") == "") {
		return nil, iamapi.Errorf("ValidationError", "UpdateAccount takes either Status or QuotaBytes.")
	} else if c.params.Get("Status") != "" {
		return c.update(func(r *directory.Record) error {
			if c.params.Get("Status") == iamapi.Inactive {
				r.Revocations++
			}
			return c.setStatus(&r.Disabled)
		})
	}
	quota, err := c.integer("QuotaBytes", 0, -1, math.MaxInt)
	if err == nil {
		_, err = c.getAccount()
	}
	if err != nil {
		return nil, err
	}
	h := http.Header{quotaSysmeta: {""}}
	if quota >= 0 {
		h.Set(quotaSysmeta, strconv.Itoa(quota))
	}
	return nil, c.postAccount(h)
}

// deleteAccount deletes an account that has no buckets, with its users, roles and policies.
func (c *call) deleteAccount() (*result, error) {
	if a, err := c.describeAccount(c.account); err != nil {
		return nil, err
	} else if a.Buckets > 0 && c.account.Exists() {
		return nil, iamapi.Errorf("DeleteConflict", "The account %s has buckets; delete them first, or disable the account.", a.AccountName)
	}
	c.params.Set("Force", "true")
	if _, err := c.delete(); err != nil {
		return nil, err
	}
	_ = c.clearAccount() // the deletion has been committed, and createAccount repeats this
	return nil, nil
}

// clearAccount removes the Swift account's TempURL keys and ACL, by which its former owners could reach a later account
// of the same name, and its quota. It does nothing if the account has buckets.
func (c *call) clearAccount() error {
	if a, err := c.describeAccount(c.account); err != nil || a.Buckets > 0 {
		return err
	}
	return c.postAccount(http.Header{"X-Account-Meta-Temp-Url-Key": {""}, "X-Account-Meta-Temp-Url-Key-2": {""}, "X-Account-Sysmeta-Core-Access-Control": {""}, quotaSysmeta: {""}})
}
