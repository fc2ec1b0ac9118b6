package openstack

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	api "apus/impl/client/keystone"
	"apus/impl/s3/grants"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
	"apus/sim/keystone"
)

// putSignedChunks uploads an object with a signed aws-chunked body, and returns the status.
func (s *Swift) putSignedChunks(t *testing.T, path, key, secret string) int {
	signed := web.NewRequest(http.MethodPut, path)
	signed.Host = strings.TrimPrefix(s.URL, "http://")
	signed.Header.Set("X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD")
	signed.Header.Set("X-Amz-Decoded-Content-Length", "8196")
	signer := signtest.Client{Key: key, Secret: secret, Region: "us-east-1", Now: time.Now()}
	body := signer.Chunks(signer.Sign(signed), []string{strings.Repeat("x", 8192), "data"})
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.URL+path, strings.NewReader(body))
	require.NoError(t, err)
	req.Header = signed.Header
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode
}

func TestS3Token(t *testing.T) {
	for name, o := range map[string]SwiftOptions{
		"authtoken first": {Options: map[string]string{"s3api": "s3_acl = yes\ncors_preflight_allow_origin = *"}},
		"authtoken last":  {Filters: "s3api s3token authtoken keystoneauth"},
		"no secrets":      {Filters: "s3api authtoken s3token keystoneauth tempauth", ServiceRole: "service", Options: map[string]string{"s3token": "delay_auth_decision = true"}},
	} {
		t.Run(name, func(t *testing.T) {
			k := SharedKeystone(t)
			s, operator, secrets := k.Swift(t, o), []string{"swiftoperator"}, o.ServiceRole == ""
			withKey := func(u keystone.User) map[string]string {
				key, secret := k.AddEC2Credential(u)
				return map[string]string{"key": key, "secret": secret, "project": u.ProjectID, "id": u.ID}
			}
			alice := k.AddUser(keystone.User{Name: "s3-alice", Project: "s3-acme", Roles: operator})
			var fresh []map[string]string
			for range 8 {
				fresh = append(fresh, withKey(alice))
			}
			setup, err := json.Marshal(object{"secrets": secrets, "s3_acl": o.Options["s3api"] != "", "fresh": fresh, "users": []any{
				withKey(alice),
				withKey(k.AddUser(keystone.User{Name: "s3-bob", Project: "s3-shop", Roles: operator})),
				withKey(k.AddUser(keystone.User{Name: alice.Name, Project: alice.Project, Domain: "s3-other", Roles: operator})),
			}})
			require.NoError(t, err)
			out, err := exec.CommandContext(t.Context(), Python, "s3token.py", s.URL, string(setup)).CombinedOutput()
			require.NoError(t, err, "%s", out)

			key, secret := k.AddEC2Credential(alice)
			want := map[bool][2]int{true: {200, 200}, false: {501, 404}}[secrets]
			require.Equal(t, want[0], s.putSignedChunks(t, "/bucket/chunks", key, secret))
			token, account := k.IssueToken(alice, time.Hour), "/v1/AUTH_"+alice.ProjectID
			s.expect(t, want[1], token, "GET", account+"/bucket/chunks")
			require.Equal(t, "default", s.expect(t, 204, token, "HEAD", account).Get("X-Account-Project-Domain-Id"))
			if !secrets {
				require.Equal(t, 404, s.putSignedChunks(t, "/bucket/o", "test:tester", "testing"), "tempauth's user has no such bucket")
			}
		})
	}
}

func TestS3TokenRefusesKeysWithAccessRules(t *testing.T) {
	k := SharedKeystone(t)
	s, u := k.Swift(t, SwiftOptions{}), k.AddUser(keystone.User{Name: "s3-restricted", Roles: []string{"swiftoperator"}})
	s.expect(t, 201, k.IssueToken(u, time.Hour), "PUT", "/v1/AUTH_"+u.ProjectID+"/bucket")
	for want, rules := range map[int][]api.AccessRule{200: nil, 403: {{Service: "object-store", Method: "GET", Path: "/**"}}} {
		key := fmt.Sprint("s3-restricted-", want)
		id, _ := k.AddApplicationCredential(u, key, rules...)
		blob := fmt.Sprintf(`{"access": %q, "secret": "secret", "app_cred_id": %q}`, key, id)
		k.Call(http.MethodPost, "/credentials", object{"credential": object{"type": "ec2", "user_id": u.ID, "project_id": u.ProjectID, "blob": blob}}, nil)
		require.Equal(t, want, s.putSignedChunks(t, "/bucket/o", key, "secret"))
	}
}

func TestPythonReadsGrantsWithIDs(t *testing.T) {
	Require(t)
	list, _ := grants.Canned("public-read", "p1:u1", "p1:u1")
	list.SetName("p1:u1", "acme:alice")
	out, err := exec.CommandContext(t.Context(), Python, "-c", `
import sys
from swift.common.middleware.s3api.subresource import decode_acl
acl = decode_acl('container', {'x-container-sysmeta-s3api-acl': sys.argv[1]}, False)
print(acl.owner.id, *(g.grantee for g in acl.grants))`, list.Encode()).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "acme:alice AllUsers acme:alice\n", string(out))
}
