package usercmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/lib/bytesize"
	"apus/impl/s3/iamapi"
)

func (s *session) createAccount(ctx context.Context, args []string) (report, error) {
	return s.newKey(ctx, "CreateAccount", "Account", args[0])
}

func (s *session) account(ctx context.Context) (iamapi.Account, error) {
	r, err := s.call(ctx, func(r *iamapi.Result) bool { return r.AccountDetails != nil }, "GetAccount")
	if err != nil {
		return iamapi.Account{}, err
	}
	return *r.AccountDetails, nil
}

func (s *session) usage(ctx context.Context, _ []string) (report, error) {
	a, err := s.account(ctx)
	return report{a, accountTable(a)}, err
}

func (s *session) listAccounts(ctx context.Context, _ []string) (report, error) {
	accounts := []iamapi.Account{}
	err := s.client.Pages(ctx, "ListAccounts", func(r *iamapi.Result) { accounts = append(accounts, r.Accounts.All()...) })
	return report{accounts, accountTable(accounts...)}, err
}

func accountTable(accounts ...iamapi.Account) string {
	var text strings.Builder
	for _, a := range accounts {
		text.WriteString(row(a.AccountName, a.Status, fmt.Sprint(a.Buckets), fmt.Sprint(a.Objects), formatSize(&a.Bytes), formatSize(a.QuotaBytes)))
	}
	return row("ACCOUNT", "STATUS", "BUCKETS", "OBJECTS", "USED", "QUOTA") + text.String()
}

func formatSize(n *int64) string {
	if n == nil {
		return "none"
	}
	return bytesize.Format(*n)
}

func (s *session) quota(ctx context.Context, args []string) (report, error) {
	n, err := parseQuota(args[0])
	if err != nil {
		return report{}, err
	}
	a, err := s.account(ctx)
	if err != nil {
		return report{}, err
	}
	var quota *int64
	if n >= 0 {
		quota = &n
	}
	value, what := map[string]any{"AccountName": a.AccountName, "QuotaBytes": quota}, "account "+a.AccountName
	if s.bucket == "" {
		_, err = s.client.Call(ctx, "UpdateAccount", "QuotaBytes", strconv.FormatInt(n, 10))
	} else {
		value["Bucket"], what, err = s.bucket, "bucket "+s.bucket, s.setBucketQuota(ctx, a, n)
	}
	return report{value, fmt.Sprintf("The quota of the %s is now %s.\n", what, formatSize(quota))}, err
}

// setBucketQuota uses the Swift API, because S3 has no quotas.
func (s *session) setBucketQuota(ctx context.Context, a iamapi.Account, n int64) error {
	token, err := s.client.SwiftToken(ctx)
	if err != nil {
		return err
	}
	h := http.Header{"X-Auth-Token": {token}, "X-Container-Meta-Quota-Bytes": {map[bool]string{true: strconv.FormatInt(n, 10)}[n >= 0]}}
	switch resp, err := s.client.Swift(ctx, http.MethodPost, "/v1/"+url.PathEscape(a.SwiftAccount)+"/"+url.PathEscape(s.bucket), h); {
	case err != nil || resp.StatusCode/100 == 2:
		return err
	case resp.StatusCode == http.StatusNotFound:
		return fmt.Errorf("the account %s has no bucket %q; create it first", a.AccountName, s.bucket)
	case resp.StatusCode == http.StatusForbidden:
		return fmt.Errorf("only an owner of the account %s can set the quota of the bucket %q; use an administrator's key", a.AccountName, s.bucket)
	default:
		return fmt.Errorf("cannot set the quota of the bucket %q: the proxy responded %s", s.bucket, resp.Status)
	}
}
