package openstack

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/sim/keystone"
)

// expect sends a request to the proxy, requires a status, and returns the response header.
func (s *Swift) expect(t *testing.T, status int, token, method, path string, header ...string) http.Header {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, nil)
	require.NoError(t, err)
	for pair := range slices.Chunk(append(header, "X-Auth-Token", token), 2) {
		if pair[1] != "" {
			req.Header.Set(pair[0], pair[1])
		}
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, status, resp.StatusCode, "%s %s %v: %s", method, path, header, body)
	return resp.Header
}

func TestKeystoneauth(t *testing.T) {
	k := SharedKeystone(t)
	s := k.Swift(t, SwiftOptions{
		Filters: "s3api authtoken s3token keystoneauth tempauth", // as in DevStack
		Options: map[string]string{"keystoneauth": "project_reader_roles = viewer\nsystem_reader_roles = auditor"},
	})
	add := func(name, project, domain, role string) (keystone.User, string) {
		u := k.AddUser(keystone.User{Name: "auth-" + name, Project: "auth-" + project, Domain: domain, Roles: []string{role}})
		return u, k.IssueToken(u, time.Hour)
	}
	alice, operator := add("alice", "acme", "", "swiftoperator")
	bob, ofBob := add("bob", "shop", "", "swiftoperator")
	namesake, ofNamesake := add("bob", "shop", "auth-other", "swiftoperator")
	_, member := add("carol", "acme", "", "team")
	_, viewer := add("dave", "acme", "", "viewer")
	_, auditor := add("erin", "audit", "", "auditor")
	_, reseller := add("frank", "ops", "", "ResellerAdmin")
	_, service := add("glance", "glance", "", "service")
	account := "/v1/AUTH_" + alice.ProjectID
	s.expect(t, 201, operator, "PUT", account+"/c")
	s.expect(t, 201, operator, "PUT", account+"/c/o")

	t.Run("roles", func(t *testing.T) {
		for token, want := range map[string][2]int{
			operator: {200, 201}, reseller: {200, 201}, viewer: {200, 403}, auditor: {200, 403}, member: {403, 403}, ofBob: {403, 403}, "": {401, 401},
		} {
			s.expect(t, want[0], token, "GET", account+"/c/o")
			s.expect(t, want[1], token, "PUT", account+"/c/o")
		}
		s.expect(t, 401, "", "GET", account, "X-Identity-Status", "Confirmed", "X-Roles", "ResellerAdmin")
		s.expect(t, 403, operator, "POST", account, "X-Account-Meta-Quota-Bytes", "1000000")
		s.expect(t, 204, reseller, "POST", account, "X-Account-Meta-Quota-Bytes", "1000000")
	})
	t.Run("service accounts", func(t *testing.T) {
		path := "/v1/SERVICE_" + alice.ProjectID + "/images"
		s.expect(t, 403, operator, "PUT", path)
		s.expect(t, 403, service, "PUT", path, "X-Service-Token", service)
		s.expect(t, 201, operator, "PUT", path, "X-Service-Token", service)
	})
	t.Run("ACLs", func(t *testing.T) {
		for acl, want := range map[string][3]int{
			"auth-shop:auth-bob": {200, 403, 403}, namesake.ProjectID + ":" + namesake.ID: {403, 200, 403},
			bob.ProjectID + ":*": {200, 403, 403}, "team": {403, 403, 200}, "*:*": {200, 200, 200},
		} {
			s.expect(t, 204, operator, "POST", account+"/c", "X-Container-Read", acl)
			for i, token := range []string{ofBob, ofNamesake, member} {
				s.expect(t, want[i], token, "GET", account+"/c/o", "X-Case", acl)
			}
			s.expect(t, 401, "", "GET", account+"/c/o")
		}
		s.expect(t, 204, operator, "POST", account+"/c", "X-Container-Read", "*:*")
		require.Empty(t, s.expect(t, 204, ofBob, "HEAD", account+"/c").Get("X-Container-Read"))
		require.Equal(t, "*:*", s.expect(t, 204, operator, "HEAD", account+"/c").Get("X-Container-Read"))
		s.expect(t, 403, ofBob, "COPY", account+"/c/o", "Destination", "c/copy")
	})
	t.Run("an account in another domain", func(t *testing.T) {
		other := "/v1/AUTH_" + namesake.ProjectID
		s.expect(t, 201, reseller, "PUT", other+"/c", "X-Container-Read", "auth-acme:auth-alice")
		require.Equal(t, "_unknown", s.expect(t, 204, ofNamesake, "HEAD", other).Get("X-Account-Project-Domain-Id"))
		s.expect(t, 204, ofNamesake, "POST", other)
		require.Equal(t, namesake.ProjectDomainID, s.expect(t, 204, ofNamesake, "HEAD", other).Get("X-Account-Project-Domain-Id"))
		s.expect(t, 403, operator, "HEAD", other+"/c")
	})
	t.Run("static web site", func(t *testing.T) {
		s.expect(t, 201, operator, "PUT", account+"/www", "X-Container-Read", ".r:*,.rlistings", "X-Container-Meta-Web-Listings", "true")
		require.Contains(t, s.expect(t, 200, "", "GET", account+"/www/").Get("Content-Type"), "text/html")
		s.expect(t, 204, operator, "GET", account+"/www/")
	})
	t.Run("tempauth", func(t *testing.T) {
		login := s.expect(t, 200, "", "GET", "/auth/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing")
		own := strings.TrimPrefix(login.Get("X-Storage-Url"), s.URL)
		s.expect(t, 201, login.Get("X-Auth-Token"), "PUT", own+"/c")
		s.expect(t, 403, login.Get("X-Auth-Token"), "HEAD", account)
		s.expect(t, 403, operator, "HEAD", own)
	})
}
