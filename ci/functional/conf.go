package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// user is a user that the tests log in as. suffix is the number at the end of its option
// names.
type user struct{ suffix, account, name, key string }

// users returns the users of apus aio. The first two own accounts, the third has no privileges
// in the first one's account, the fifth is a service user, and the sixth is a reseller admin.
// The fourth, for auth systems with domains, is omitted.
func users() []user {
	return []user{
		{"", "test", "tester", "testing"}, {"2", "test2", "tester2", "testing2"}, {"3", "test", "tester3", "testing3"},
		{"5", "test5", "tester5", "testing5"}, {"6", "admin", "admin", "admin"},
	}
}

// Parts of test.conf that do not depend on the auth system.
const (
	commonOptions = "collate = C\ninsecure = no\nstorage_domain = example.net\nservice_prefix = SERVICE\n"
	unitOptions   = "\n[unit_test]\nfake_syslog = False\n"
)

// tempauthConf returns the contents of test.conf, and creates the accounts. An account that has
// never been written to appears to exist but does not, which fails one test.
func tempauthConf(ctx context.Context, auth string) (string, error) {
	u, err := url.Parse(auth)
	if err != nil || u.Host == "" || !strings.HasPrefix(u.Scheme, "http") {
		return "", fmt.Errorf("--auth %q is not an auth URL such as http://127.0.0.1:8080/auth/v1.0", auth)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "[func_test]\nauth_uri = %s\n%s", auth, commonOptions)
	for _, u := range users() {
		if u.suffix != "3" { // user 3 shares the first user's account
			fmt.Fprintf(&b, "account%s = %s\n", u.suffix, u.account)
		}
		fmt.Fprintf(&b, "username%s = %s\npassword%s = %s\n", u.suffix, u.name, u.suffix, u.key)
	}
	for _, u := range users()[:2] {
		if err := createAccount(ctx, auth, u); err != nil {
			return "", err
		}
	}
	keys := [3]s3Key{{"test:tester", "testing"}, {"test:tester2", "testing2"}, {"test:tester3", "testing3"}}
	return b.String() + s3Options(u.Scheme+"://"+u.Host, keys, true) + unitOptions, nil
}

type s3Key struct{ access, secret string }

// optionSuffix returns the end of the option names of the user with an index.
func optionSuffix(i int) string {
	if i == 0 {
		return ""
	}
	return strconv.Itoa(i + 1)
}

// s3Options returns the endpoint and credential options of both S3 suites. The keys are those of
// an account's owner, of a second user with the same privileges, and of one with none.
func s3Options(root string, keys [3]s3Key, s3ACL bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "s3_storage_url = %s/\ns3_region = us-east-1\n", root)
	for i, k := range keys {
		fmt.Fprintf(&b, "s3_access_key%s = %s\ns3_secret_key%s = %s\n", optionSuffix(i), k.access, optionSuffix(i), k.secret)
	}
	fmt.Fprintf(&b, "\n[s3api_test]\nendpoint = %s\nregion = us-east-1\ns3_acl_tests_enabled = %t\n", root, s3ACL)
	for i, k := range keys {
		fmt.Fprintf(&b, "access_key%d = %s\nsecret_key%d = %s\n", i+1, k.access, i+1, k.secret)
	}
	return b.String()
}

// createAccount creates a user's account by sending it a POST.
func createAccount(ctx context.Context, auth string, u user) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	login, err := do(ctx, http.MethodGet, auth, http.Header{"X-Auth-User": {u.account + ":" + u.name}, "X-Auth-Key": {u.key}})
	if err != nil {
		return fmt.Errorf("%s:%s cannot log in: %w", u.account, u.name, err)
	}
	if _, err = do(ctx, http.MethodPost, login.Get("X-Storage-Url"), http.Header{"X-Auth-Token": login["X-Auth-Token"]}); err != nil {
		return fmt.Errorf("the account of %s:%s cannot be created: %w", u.account, u.name, err)
	}
	return nil
}

// do sends a request without a body and returns the response header.
func do(ctx context.Context, method, url string, header http.Header) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s returned %s: %s", method, url, resp.Status, text)
	}
	return resp.Header, nil
}
