package iam_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
)

// variants runs a test in each configuration that authorizes by other code.
func variants(t *testing.T, test func(t *testing.T, owner client)) {
	t.Run("eventual", func(t *testing.T) { test(t, start(t, oneNode())) })
	t.Run("strong and encrypted", func(t *testing.T) { test(t, start(t, aio.Config{Nodes: 1, Consistency: aio.Strong, Encrypt: true})) })
	if real.Portable { // it has no directories
		return
	}
	t.Run("s3_acl", func(t *testing.T) {
		cfg := aio.Config{Nodes: 1, Dir: t.TempDir(), Reconfigure: true}
		require.NoError(t, aiotest.Start(t, cfg).Close())
		conf := filepath.Join(cfg.Dir, "etc/proxy-server.conf")
		text, err := os.ReadFile(conf)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(conf, []byte(strings.Replace(string(text), "#s3api\n", "#s3api\ns3_acl = true\n", 1)), 0o600))
		test(t, start(t, cfg))
	})
}

const enableVersioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

func TestReadyMadePolicies(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		for i, c := range []struct {
			policies                       []string
			read, write, create, configure bool
		}{
			{nil, false, false, false, false},
			{[]string{"read-only"}, true, false, false, false},
			{[]string{string(iamapi.BucketsPolicy([]string{"data"}, false))}, true, true, false, false},
			{[]string{"read-write"}, true, true, true, true},
			{[]string{"admin"}, true, true, true, true},
			{[]string{"admin", document(statement("Deny", "s3:PutObject", "data/*"))}, true, false, true, true},
		} {
			u := owner.user(fmt.Sprint("u", i), c.policies...)
			status := func(allowed bool, success int) int { return map[bool]int{true: success, false: 403}[allowed] }
			u.want(status(c.read, 200), "GET /data/in/a", "")
			u.want(status(c.read, 404), "GET /data/missing", "")
			u.want(status(c.read, 200), "GET /data", "")
			u.want(status(c.read, 200), "GET /", "")
			u.want(status(c.write, 200), "PUT /data/new", "x")
			u.want(status(c.write, 200), "PUT /data/copy", "", "X-Amz-Copy-Source", "/data/in/a")
			u.want(status(c.create, 200), fmt.Sprint("PUT /bucket", i), "")
			u.want(status(c.configure, 204), "DELETE /data?lifecycle", "")
			u.want(status(c.configure, 204), "DELETE /data?policy", "")
			if c.write {
				u.multipart("/data/parts")
				owner.want(200, "GET /data/parts", "")
				assert.Contains(t, u.deleteObjects("data", "copy").body, "<Deleted>")
			}
			s := u.swift()
			s.want(status(c.read, 200), "GET /data/in/a", "")
			s.want(status(c.read, 200), "GET /data", "")
			s.want(status(c.write, 201), "PUT /data/new", "x")
			s.want(status(c.create, 201), fmt.Sprint("PUT /container", i), "")
			s.want(status(i == 4, 204), "POST /other", "", "X-Container-Meta-Temp-Url-Key", "k")
			s.want(status(i == 4, 204), "POST /v1/AUTH_test", "", "X-Account-Meta-Temp-Url-Key", "k")
			assert.Equal(t, i == 4, s.do("HEAD /v1/AUTH_test", "").header.Get("X-Account-Meta-Temp-Url-Key") != "")
			s.want(403, "GET /v1/AUTH_test2", "")
			s.want(403, "GET /v1/.iam/records", "")
		}
	})
}

// A client assumes a role with a session policy for one prefix, as Iceberg catalogues do.
func TestSessionReachesOnlyItsPrefix(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		for _, versioned := range []bool{false, true} {
			if versioned {
				owner.want(200, "PUT /data?versioning", enableVersioning)
				owner.want(200, "PUT /data/out/b", "/data/out/b")
			}
			role := fmt.Sprint("role", versioned)
			catalog := owner.user(fmt.Sprint("catalog", versioned))
			arn := owner.call("CreateRole", "RoleName", role, "AssumeRolePolicyDocument", trusting(catalog.call("GetCallerIdentity").Arn)).Role.Arn
			owner.call("AttachRolePolicy", "RoleName", role, "PolicyArn", iamapi.PolicyARN("admin"))
			s := catalog.session("AssumeRole", "RoleArn", arn, "RoleSessionName", "table", "Policy", document(
				statement("Allow", "s3:*", "data/in/*"), statement("Allow", "kms:Decrypt", "arn:aws:kms:us-east-1:1:key/*"),
				`{"Effect":"Allow","Action":"s3:ListBucket*","Resource":"arn:aws:s3:::data","Condition":{"StringLike":{"s3:prefix":"in/*"}}}`))
			withinPrefix(t, s)
			beyondPrefix(t, owner, s)
			s.refused("AccessDenied", "CreateUser", "UserName", "mine")
			s.refused("AccessDenied", "AssumeRole", "RoleArn", arn)
			s.refused("AccessDenied", "GetSessionToken")
		}
	})
}

func withinPrefix(t *testing.T, s client) {
	s.want(200, "PUT /data/in/new", "new")
	s.want(200, "GET /data/in/new", "")
	s.want(404, "GET /data/in/missing", "")
	s.want(200, "PUT /data/in/copy", "", "X-Amz-Copy-Source", "/data/in/new")
	s.multipart("/data/in/parts")
	s.want(200, "GET /data/in/parts", "")
	s.want(200, "GET /data?prefix=in/", "")
	s.want(200, "GET /data?versions&prefix=in/", "")
	s.with("", "").want(200, s.presign("GET /data/in/a"), "")
	w := s.swift()
	assert.Equal(t, "/data/in/parts", w.want(200, "GET /data/in/parts", "").body)
	w.want(200, "GET /data?prefix=in/", "")
	w.want(201, "PUT /data/in/link", "", "X-Symlink-Target", "data/in/a")
	w.want(201, "PUT /data/in/dlo", "", "X-Object-Manifest", "data/in/a")
	w.want(201, "PUT /data/in/slo?multipart-manifest=put", `[{"path":"data/in/a"}]`)
	for _, key := range []string{"link", "dlo", "slo"} {
		assert.Equal(t, "/data/in/a", w.want(200, "GET /data/in/"+key, "").body)
		assert.Equal(t, "/data/in/a", s.want(200, "GET /data/in/"+key, "").body)
	}
	w.want(204, "DELETE /data/in/copy", "")
}

func beyondPrefix(t *testing.T, owner, s client) {
	upload := owner.multipart("/data/out/parts")
	open := element(owner.want(200, "POST /data/out/open?uploads", "").body, "UploadId")
	own := element(s.want(200, "POST /data/in/open?uploads", "").body, "UploadId")
	for _, request := range []string{
		"GET /", "GET /data", "GET /data?prefix=in", "GET /data?prefix=out/", "GET /data?versions", "GET /data?uploads", "GET /other?prefix=in/", "GET /data?policy",
		"GET /data/out/b", "HEAD /data/out/b", "GET /data/out/missing", "GET /other/in/a", "PUT /data/out/b", "DELETE /data/out/b", "GET /data/out/b?tagging",
		"PUT /new", "DELETE /data", "POST /data/out/x?uploads", "GET /data/out/open?uploadId=" + open, "PUT /data/out/open?partNumber=1&uploadId=" + open,
	} {
		s.want(403, request, "")
	}
	s.want(404, "GET /data/in/open?uploadId="+open, "")
	s.want(403, "PUT /data/in/copy", "", "X-Amz-Copy-Source", "/data/out/b")
	s.want(403, "PUT /data/in/copy", "", "X-Amz-Copy-Source", "/other/in/a")
	s.want(403, "PUT /data/in/open?partNumber=1&uploadId="+own, "", "X-Amz-Copy-Source", "/data/out/b")
	assert.NotContains(t, s.deleteObjects("data", "out/b").body, "<Deleted>")
	s.with("", "").want(403, s.presign("GET /data/out/b"), "")

	w, part := s.swift(), "data+segments/out/parts/"+upload+"/1"
	for _, request := range []string{
		"GET /v1/AUTH_test", "GET /data", "HEAD /data", "GET /data?prefix=in/&path=out", "GET /data?prefix=in/&prefix=", "GET /data+segments",
		"GET /data/out/b", "GET /" + part, "DELETE /" + part, "PUT /data/out/b", "POST /data/out/b", "DELETE /data/out/b", "POST /data", "PUT /data",
	} {
		w.want(403, request, "")
	}
	for _, h := range [][]string{{"X-Copy-From", "data/out/b"}, {"X-Symlink-Target", "data/out/b"}, {"X-Symlink-Target", part}, {"X-Object-Manifest", "data/out/"}, {"X-Object-Manifest", "data/in"}} {
		w.want(403, "PUT /data/in/x", "", h...)
	}
	w.want(403, "COPY /data/in/a", "", "Destination", "data/out/b")
	w.want(403, "POST /data", "", "X-Container-Meta-Temp-Url-Key", "mine")
	w.want(400, "PUT /data/in/x?multipart-manifest=put", `[{"path":"data/out/b"}]`)
	w.want(400, "PUT /data/in/x?multipart-manifest=put", `[{"path":"`+part+`"}]`)
	assert.Contains(t, w.want(200, "DELETE /v1/AUTH_test?bulk-delete", "data/out/b\n").body, "Number Deleted: 0")

	// Links that the owner has put into the prefix lead nowhere either.
	o := owner.with("test:tester", "testing").swift()
	o.want(201, "PUT /data/in/link", "", "X-Symlink-Target", "data/out/b")
	o.want(201, "PUT /data/in/dlo", "", "X-Object-Manifest", "data/out/b")
	o.want(201, "PUT /data/in/slo?multipart-manifest=put", `[{"path":"data/out/b"}]`)
	for _, key := range []string{"link", "dlo", "slo"} {
		s.do("PUT /data/in/stolen", "", "X-Amz-Copy-Source", "/data/in/"+key)
		for _, r := range []response{s.do("GET /data/in/"+key, ""), w.do("GET /data/in/"+key, ""), s.do("GET /data/in/stolen", "")} {
			assert.NotEqual(t, "/data/out/b", r.body, key)
		}
	}
	w.do("DELETE /data/in/slo?multipart-manifest=delete", "")
	assert.Equal(t, "/data/out/b", owner.want(200, "GET /data/out/b", "").body)
}

// An operation that no policy allows is not judged by the sub-requests that it would make.
func TestActionsAreDistinct(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		u := owner.user("u", document(statement("Allow", "s3:PutObject", "*"), statement("Allow", "s3:GetObject", "*"),
			statement("Allow", "s3:PutBucketTagging", "*"), statement("Allow", "s3:CreateBucket", "*"), statement("Allow", "s3:ListBucket", "*")))
		for _, request := range []string{"DELETE /data?lifecycle", "DELETE /data?cors", "GET /data?versions", "GET /data/in/a?tagging", "DELETE /data/in/a?tagging", "GET /data?acl"} {
			u.want(403, request, "")
		}
		u.want(403, "PUT /data?acl", "", "X-Amz-Acl", "public-read")
		u.want(403, "PUT /public", "", "X-Amz-Acl", "public-read")
		assert.Contains(t, u.want(403, "PUT /data?versioning", enableVersioning).body, "user/u is not authorized to perform s3:PutBucketVersioning on arn:aws:s3:::data")
		u.swift().want(403, "POST /data", "", "X-Versions-Enabled", "true")
		u.swift().want(403, "POST /data", "", "X-History-Location", "other")
		u.swift().want(403, "PUT /data/in/a", "", "X-Delete-After", "1")
	})
}

func TestACLsAndBucketPolicies(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		allow := func(effect, principal string) {
			owner.want(204, "PUT /data?policy", document(`{"Effect":"`+effect+`","Principal":{"AWS":"`+principal+`"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*"}`))
		}
		first := owner.user("alice")
		allow("Allow", "arn:aws:iam::test:root")
		first.want(403, "GET /data/in/a", "")
		allow("Allow", "arn:aws:iam::test:user/alice")
		first.want(200, "GET /data/in/a", "")
		first.want(403, "GET /data/missing", "")
		first.session("GetSessionToken").want(200, "GET /data/in/a", "")
		first.session("AssumeRole", "Policy", document(statement("Allow", "s3:*", "other/*"))).want(403, "GET /data/in/a", "")

		owner.call("DeleteUser", "UserName", "alice", "Force", "true")
		second := owner.user("alice")
		first.want(403, "GET /data/in/a", "")
		second.want(403, "GET /data/in/a", "")

		owner.call("AttachUserPolicy", "UserName", "alice", "PolicyArn", iamapi.PolicyARN("read-write"))
		for _, principal := range []string{"arn:aws:iam::test:user/ALICE", "arn:aws:iam::test:root", "test:alice", "*"} {
			allow("Deny", principal)
			second.want(403, "GET /data/in/a", "")
			second.swift().want(403, "GET /data/in/a", "")
		}

		bob := owner.user("bob")
		owner.want(200, "PUT /other?acl", "", "X-Amz-Acl", "public-read")
		bob.want(200, "GET /other", "")
		bob.want(403, "PUT /other/x", "")
		bob.want(403, "GET /other?policy", "")
	})
}

func TestListBucketsShowsThoseAllowed(t *testing.T) {
	owner := start(t, oneNode())
	for i, entry := range []string{"data", "data/in/"} {
		body := owner.user(fmt.Sprint("u", i), string(iamapi.BucketsPolicy([]string{entry}, true))).want(200, "GET /", "").body
		assert.Contains(t, body, "<Name>data<")
		assert.NotContains(t, body, "other")
	}
}

// A narrow Deny holds against every Swift request that reaches many keys, or that names a version without meaning one.
func TestNarrowDenyInSwiftAPI(t *testing.T) {
	owner := start(t, oneNode())
	owner.want(200, "PUT /data?versioning", enableVersioning)
	w := owner.user("u", "read-write", document(statement("Deny", "s3:GetObject", "data/out/*"), statement("Deny", "s3:DeleteObject", "data/out/*"))).swift()
	for manifest, status := range map[string]int{"data/in/": 201, "data/p": 201, "data/o": 403, "data/out/b": 403, "data+segments/out/": 403} {
		w.want(status, "PUT /other/dlo", "", "X-Object-Manifest", manifest)
	}
	w.want(403, "GET /data/out/b?version-id=", "")
	w.want(403, "DELETE /data/out/b?version-id=", "")

	w = owner.user("prefix", string(iamapi.BucketsPolicy([]string{"data/in/"}, true))).swift()
	w.want(200, "GET /data?versions&prefix=in/", "")
	w.want(403, "GET /data?versions&path=in", "")
}

func TestSessionKeepsTheNamesOfAConfiguredUser(t *testing.T) {
	owner := start(t, aio.Config{Nodes: 1, Users: []aio.User{{AccessKey: "alice", SecretKey: "secret-of-alice"}}})
	alice := owner.with("alice", "secret-of-alice")
	s := alice.session("GetSessionToken")
	s.want(200, "GET /data/in/a", "")
	owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":{"AWS":"alice"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*"}`))
	alice.want(403, "GET /data/in/a", "")
	s.want(403, "GET /data/in/a", "")
	assert.Contains(t, owner.log.String(), "IAM GetSessionToken")

	owner = start(t, oneNode())
	s = owner.session("GetSessionToken")
	owner.user("u") // IAM now has the account
	owner.with("admin:admin", "admin").call("UpdateAccount", "Account", "test", "Status", "Inactive")
	s.want(403, "GET /other/in/a", "")
}
