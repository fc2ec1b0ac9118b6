package s3api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keystoneauth"
	"apus/impl/middleware/s3token"
	"apus/impl/s3/signature/signtest"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// cloud is a world with a simulated Keystone. Its requests address the account of the project acme
// in the default domain.
type cloud struct {
	*world
	keystone *keystonetest.World
	alice    member // an operator of acme, who has created the bucket

	failAccountOnce bool // the next request to the account gets 503
}

// member is a Keystone user with an access key for the account of acme.
type member struct {
	keystone.User
	key, secret string
}

func (m member) ids() string { return m.ProjectID + ":" + m.ID }

func withKeystone(t *testing.T, serviceRole, s3apiOptions, s3tokenOptions string, test func(*testing.T, *cloud)) {
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		c := &cloud{keystone: keystonetest.Start(t)}
		service := c.keystone.AddUser(keystone.User{Name: "swift", Roles: []string{serviceRole}})
		c.alice = c.add(keystone.User{Name: "alice", Project: "acme", Roles: []string{"swiftoperator"}})
		conf := "[filter:s3api]\n" + s3apiOptions + "\n[filter:auth]\nauth_uri = " + c.keystone.URL() + "\n" + service.Options(c.keystone.URL()) + s3tokenOptions
		c.world = newWorldWithAuth(t, conf, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
			own := &middleware.Env{Host: c.keystone.Host, Lifecycle: new(middleware.Lifecycle), Before: []string{"s3token"}, After: []string{"keystoneauth"}}
			t.Cleanup(func() { own.Lifecycle.Stop(t.Context()) })
			authenticate, err := s3token.New(own, opts)
			require.NoError(t, err)
			authorize, err := keystoneauth.New(own, opts)
			return func(next web.Handler) web.Handler { return authenticate(authorize(c.withDomain(next))) }, err
		})
		c.signer.Key, c.signer.Secret = c.alice.key, c.alice.secret
		c.ok("PUT", "/bucket", "")
		c.ok("PUT", "/bucket/o", "data")
		test(t, c)
	})
}

// withDomain adds the sysmeta that the in-memory cluster does not store.
func (c *cloud) withDomain(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if c.failAccountOnce && swiftPath(req).IsAccount() {
			c.failAccountOnce = false
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		resp := next.Serve(ctx, req)
		if swiftPath(req).IsAccount() {
			resp.Header.Set("X-Account-Sysmeta-Project-Domain-Id", "default")
		}
		return resp
	})
}

// add creates a user, by default an operator of its own project.
func (c *cloud) add(u keystone.User) member {
	if u.Roles == nil {
		u.Roles = []string{"swiftoperator"}
	}
	m := member{User: c.keystone.AddUser(u)}
	m.key, m.secret = c.keystone.AddEC2Credential(m.User)
	m.key += ":" + c.alice.ProjectID
	return m
}

// namesakes returns two other users whose name is acme:alice.
func (c *cloud) namesakes() (inProject, elsewhere member) {
	return c.add(keystone.User{Name: "alice", Domain: "other", Project: "acme", ProjectDomain: "Default"}),
		c.add(keystone.User{Name: "alice", Domain: "other", Project: "acme"})
}

// expect sends a request as m and checks its status.
func (c *cloud) expect(want int, m member, method, path, body string, header ...string) string {
	c.t.Helper()
	defer func(before signtest.Client) { c.signer = before }(c.signer)
	c.signer.Key, c.signer.Secret = m.key, m.secret
	got := c.s3(method, path, body, header...)
	if got.Status != want {
		c.t.Errorf("%s of %s in %s: %s %s %v: %d %s, want %d", m.Name, m.Project, m.Domain, method, path, header, got.Status, got.Body, want)
	}
	return got.Body
}

// bucketACL returns the bucket's stored ACL, after setting it if acl is not empty.
func (c *cloud) bucketACL(acl string) string {
	path := "/v1/AUTH_" + c.alice.ProjectID + "/bucket"
	if acl != "" {
		filtertest.Do(c.Store, filtertest.Request("POST", path, containerGrants, acl))
	}
	return filtertest.Do(c.Store, filtertest.Request("HEAD", path)).Header.Get(containerGrants)
}

func TestKeystoneOwnersAreStoredByNameAndID(t *testing.T) {
	withKeystone(t, "admin", "s3_acl = yes", "", func(t *testing.T, c *cloud) {
		stored := `{"Owner":"acme:alice","OwnerID":"ID","Grant":[{"Permission":"FULL_CONTROL","Grantee":"acme:alice","GranteeID":"ID"}]}`
		stored = strings.ReplaceAll(stored, `"ID"`, `"`+c.alice.ids()+`"`)
		require.Equal(t, stored, c.bucketACL(""))
		for _, path := range []string{"/bucket?acl", "/bucket/o?acl", "/bucket", "/"} {
			require.Contains(t, c.ok("GET", path, "").Body, "<Owner><ID>acme:alice</ID><DisplayName>acme:alice</DisplayName></Owner>", path)
		}
		c.ok("PUT", "/bucket?acl", c.ok("GET", "/bucket?acl", "").Body)
		require.Equal(t, stored, c.bucketACL(""))
		for _, owner := range []string{"acme:alice", c.alice.ids()} {
			c.ok("GET", "/bucket", "", "X-Amz-Expected-Bucket-Owner", owner)
		}
	})
}

func TestKeystoneNamesakesHaveNoRights(t *testing.T) {
	const ofPython = `{"Owner":"acme:alice","Grant":[{"Permission":"FULL_CONTROL","Grantee":"acme:alice"}]}`
	withKeystone(t, "admin", "s3_acl = yes", "", func(t *testing.T, c *cloud) {
		inProject, elsewhere := c.namesakes()
		for _, acl := range []string{"", ofPython} {
			c.bucketACL(acl)
			for _, path := range []string{"/bucket", "/bucket/o", "/bucket?acl"} {
				c.expect(200, c.alice, "GET", path, "")
				c.expect(403, inProject, "GET", path, "")
				c.expect(403, elsewhere, "GET", path, "")
			}
		}
		c.expect(200, inProject, "PUT", "/theirs", "")
		c.expect(200, inProject, "GET", "/theirs", "")
		c.expect(403, c.alice, "GET", "/theirs", "")

		// A namesake who may write and edit ACLs neither gains nor gives away anything by the name.
		c.bucketACL(strings.Replace(ofPython, "}]", `},{"Permission":"FULL_CONTROL","Grantee":"`+inProject.ids()+`"}]`, 1))
		c.expect(200, inProject, "PUT", "/bucket?acl", c.expect(200, inProject, "GET", "/bucket?acl", ""))
		c.expect(200, inProject, "PUT", "/bucket/private", "x")
		c.expect(200, inProject, "PUT", "/bucket/shared", "x", "X-Amz-Acl", "bucket-owner-read")
		for key, want := range map[string]int{"private": 403, "shared": 200} {
			c.expect(200, inProject, "PUT", "/bucket/"+key+"?acl", c.expect(200, inProject, "GET", "/bucket/"+key+"?acl", ""))
			c.expect(want, c.alice, "GET", "/bucket/"+key, "")
			c.expect(403, c.alice, "GET", "/bucket/"+key+"?acl", "")
		}
		c.expect(200, c.alice, "GET", "/bucket?location", "")
		c.expect(403, inProject, "GET", "/bucket?location", "")
	})
}

func TestKeystoneGrantees(t *testing.T) {
	withKeystone(t, "admin", "s3_acl = yes", "", func(t *testing.T, c *cloud) {
		bob := c.add(keystone.User{Name: "bob", Project: "shop"})
		carol := c.add(keystone.User{Name: "carol", Project: "shop"})
		otherBob := c.add(keystone.User{Name: "bob", Project: "shop", Domain: "other"})
		comma := c.add(keystone.User{Name: "x,id=y", Project: "shop"})
		x := c.add(keystone.User{Name: "x", Project: "shop"})
		colons := []member{c.add(keystone.User{Name: "b:c", Project: "a"}), c.add(keystone.User{Name: "c", Project: "a:b"})}
		mimic := c.add(keystone.User{Name: otherBob.ID, Project: otherBob.ProjectID})
		for grantee, readers := range map[string][]member{
			"shop:bob": {bob}, bob.ids(): {bob}, otherBob.ids(): {otherBob}, "shop:x,id=y": {comma}, "a:b:c": nil,
			bob.ProjectID: {bob, carol, comma, x}, "shop": nil,
		} {
			c.ok("PUT", "/bucket?acl", "", "X-Amz-Grant-Read", `id="`+grantee+`"`)
			for _, m := range append(colons, bob, carol, otherBob, comma, x, mimic) {
				want := 403
				for _, reader := range readers {
					if reader.ID == m.ID {
						want = 200
					}
				}
				c.expect(want, m, "GET", "/bucket", "", "X-Case", grantee)
			}
		}
	})
}

func TestKeystoneVisitors(t *testing.T) {
	for _, options := range []string{"", "s3_acl = yes\nallow_no_owner = yes"} {
		withKeystone(t, "admin", options, "", func(t *testing.T, c *cloud) {
			c.bucketACL("{}")
			visitor, admin := c.add(keystone.User{Name: "bob"}), c.add(keystone.User{Name: "root", Roles: []string{"ResellerAdmin"}})
			for _, r := range [][2]string{{"GET", "/"}, {"GET", "/bucket"}, {"PUT", "/bucket/new"}, {"PUT", "/created"}} {
				c.expect(403, visitor, r[0], r[1], "")
				c.expect(200, admin, r[0], r[1], "")
			}
			c.putPolicy(rule("Allow", "GetObject"))
			c.expect(200, visitor, "GET", "/bucket/o", "")
			c.ok("PUT", "/bucket?publicAccessBlock", blockDocument(restrictPolicy))
			c.expect(403, visitor, "GET", "/bucket/o", "")
		})
	}
}

func TestKeystonePrincipals(t *testing.T) {
	for _, options := range []string{"", "s3_acl = yes"} {
		withKeystone(t, "admin", options, "", func(t *testing.T, c *cloud) {
			bob := c.add(keystone.User{Name: "bob", Project: "shop"})
			carol := c.add(keystone.User{Name: "carol", Project: "shop"})
			otherBob := c.add(keystone.User{Name: "bob", Project: "shop", Domain: "other"})
			about := func(effect, principal string) string {
				return strings.Replace(rule(effect, "GetObject"), `"*"`, `{"AWS":"`+principal+`"}`, 1)
			}
			check := func(want [3]int, statements ...string) {
				t.Helper()
				c.putPolicy(statements...)
				for i, m := range []member{bob, carol, otherBob} {
					c.expect(want[i], m, "GET", "/bucket/o", "", "X-Case", strings.Join(statements, ","))
				}
			}
			iam := "arn:aws:iam::" + bob.ProjectID
			for _, name := range []string{bob.ids(), iam + ":user/" + bob.ID, "shop:bob"} {
				check([3]int{200, 403, 403}, about("Allow", name))
			}
			for _, name := range []string{bob.ProjectID, "AUTH_" + bob.ProjectID, iam + ":root"} {
				check([3]int{200, 200, 403}, about("Allow", name))
			}
			for _, name := range []string{"AUTH_" + c.alice.ProjectID, "shop", iam + ":user/bob", "arn:aws:iam::shop:root", bob.key} {
				check([3]int{403, 403, 403}, about("Allow", name))
			}
			everyone := rule("Allow", "GetObject")
			check([3]int{403, 200, 403}, everyone, about("Deny", "shop:bob"))
			check([3]int{200, 403, 403}, everyone, strings.Replace(about("Deny", "shop:bob"), "Principal", "NotPrincipal", 1))
			check([3]int{200, 403, 403}, rule("Allow", "GetObject", condition(`"StringEquals":{"aws:username":["bob","`+bob.ID+`"]}`)))
			check([3]int{200, 200, 403}, rule("Allow", "GetObject", condition(`"StringEquals":{"aws:PrincipalAccount":"`+bob.ProjectID+`"}`)))
		})
	}
}

func TestKeystoneErrors(t *testing.T) {
	for _, options := range []string{"", "delay_auth_decision = yes"} {
		withKeystone(t, "service", "", options, func(t *testing.T, c *cloud) {
			wrong := c.alice
			wrong.secret = "wrong"
			for _, path := range []string{"/", "/bucket/o"} {
				require.Contains(t, c.expect(403, wrong, "GET", path, ""), "SignatureDoesNotMatch")
			}
			c.keystone.SetFault(keystone.Fault{Status: http.StatusBadGateway})
			for _, path := range []string{"/", "/bucket/o"} {
				require.Contains(t, c.expect(503, c.alice, "GET", path, ""), "<Code>ServiceUnavailable</Code>")
			}
		})
	}
}

func TestKeystoneSignedChunks(t *testing.T) {
	for role, want := range map[string][2]int{"admin": {200, 403}, "service": {501, 501}} {
		withKeystone(t, role, "", "", func(t *testing.T, c *cloud) {
			for i, data := range []string{"intact", "edited"} {
				req := filtertest.Request("PUT", "/bucket/"+data, "X-Amz-Content-Sha256", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
					"X-Amz-Decoded-Content-Length", "6", "Content-Length", "1")
				req.Host, c.signer.Now = "localhost", c.clock.Now()
				body := strings.NewReader(strings.Replace(c.signer.Chunks(c.signer.Sign(req), []string{"intact"}), "intact", data, 1))
				req.Body, req.ContentLength = body, body.Size()
				require.Equal(t, want[i], filtertest.Do(c.h, req).Status, role)
				require.Equal(t, want[i] == 501, int64(body.Len()) == body.Size(), "without the secret, the body is not read")
				require.Equal(t, want[i] == 200, c.s3("HEAD", "/bucket/"+data, "").Status == 200)
			}
		})
	}
}

func TestAnonymousClientsCannotListBuckets(t *testing.T) {
	withBothACLModes(t, func(t *testing.T, w *world) { w.wantStatus(403, "", "GET", "/", "") })
}

// A preflight is not authenticated, so it must not make the proxy read a secret.
func TestKeystonePreflightIsNotTakenForForm(t *testing.T) {
	withKeystone(t, "admin", "", "", func(t *testing.T, c *cloud) {
		bob, before := c.add(keystone.User{Name: "bob"}), c.keystone.Counts().EC2Secrets
		url := fmt.Sprintf("/bucket/o?AWSAccessKeyId=%s&Expires=%d&Signature=%s", bob.key, c.clock.Now().Unix()+60, strings.Repeat("0", 64))
		filtertest.Do(c.h, filtertest.Request("OPTIONS", url, "Origin", "https://example.com", "Access-Control-Request-Method", "GET"))
		require.Equal(t, before, c.keystone.Counts().EC2Secrets)
	})
}
