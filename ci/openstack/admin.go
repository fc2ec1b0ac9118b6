package openstack

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	api "apus/impl/client/keystone"
	"apus/sim/keystone"
)

// Failer is the part of testing.TB that reports a failure. Fatalf must not return.
type Failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// Admin changes a Keystone. Its methods are those of the simulated [keystone.Server].
type Admin struct {
	*Keystone
	t Failer
}

// Administer returns an Admin that reports errors to t.
func (k *Keystone) Administer(t Failer) *Admin { return &Admin{k, t} }

type object = map[string]any

// Call sends a request to path, which is relative to /v3, with the administrator's token. It
// requires a 2xx response, and decodes it into result unless that is nil.
func (a *Admin) Call(method, path string, body, result any) {
	a.t.Helper()
	a.send(a.client, api.Request{Method: method, URL: path, Body: body}, result)
}

func (a *Admin) send(client *api.Client, req api.Request, result any) *api.Response {
	a.t.Helper()
	resp, err := client.Do(context.Background(), req)
	if err != nil {
		a.t.Fatalf("%v", err)
	}
	if err = resp.Err(); result != nil {
		err = resp.Decode(result)
	}
	if err != nil {
		a.t.Fatalf("%v\n%s", err, resp.Body)
	}
	return resp
}

// create creates a resource, such as a "role", and returns its ID.
func (a *Admin) create(kind string, fields object) string {
	a.t.Helper()
	var created map[string]api.Ref
	a.Call(http.MethodPost, "/"+kind+"s", object{kind: fields}, &created)
	return created[kind].ID
}

// ensure returns the ID of the resource with the given name and domain, which may be empty. It
// creates the resource, with further fields, if necessary.
func (a *Admin) ensure(kind, name, domainID string, fields object) string {
	a.t.Helper()
	query := url.Values{"name": {name}}
	fields["name"] = name
	if domainID != "" {
		query.Set("domain_id", domainID)
		fields["domain_id"] = domainID
	}
	var found map[string]any
	a.send(a.client, api.Request{Method: http.MethodGet, URL: "/" + kind + "s", Query: query}, &found)
	if list := found[kind+"s"].([]any); len(list) > 0 {
		return list[0].(object)["id"].(string)
	}
	return a.create(kind, fields)
}

// AddUser creates those of u's domains, project, user, roles and role assignments that do not
// exist, and returns u with its defaults and IDs.
func (a *Admin) AddUser(u keystone.User) keystone.User {
	a.t.Helper()
	u = u.WithDefaults()
	u.DomainID, u.ProjectDomainID = a.ensure("domain", u.Domain, "", object{}), a.ensure("domain", u.ProjectDomain, "", object{})
	u.ProjectID = a.ensure("project", u.Project, u.ProjectDomainID, object{})
	u.ID = a.ensure("user", u.Name, u.DomainID, object{"password": u.Password})
	for scope, roles := range map[string][]string{"/projects/" + u.ProjectID: u.Roles, "/domains/" + u.DomainID: u.DomainRoles, "/system": u.SystemRoles} {
		for _, role := range roles {
			a.Call(http.MethodPut, scope+"/users/"+u.ID+"/roles/"+a.ensure("role", role, "", object{}), nil, nil)
		}
	}
	return u
}

// IssueToken returns a token for u's project that expires after lifetime, in whole seconds.
func (a *Admin) IssueToken(u keystone.User, lifetime time.Duration) string {
	a.t.Helper()
	return a.send(a.client, api.Request{
		Method: http.MethodPost, URL: "/auth/tokens", Header: http.Header{"X-Token-Lifetime": {strconv.Itoa(int(lifetime.Seconds()))}},
		Body: object{"auth": object{
			"identity": object{"methods": []string{"password"}, "password": object{"user": object{"id": u.ID, "password": u.Password}}},
			"scope":    object{"project": object{"id": u.ProjectID}},
		}},
	}, nil).Header.Get("X-Subject-Token")
}

// Revoke revokes a token.
func (a *Admin) Revoke(token string) {
	a.t.Helper()
	header := http.Header{"X-Subject-Token": {token}, "Openstack-Identity-Access-Rules": {"1"}}
	a.send(a.client, api.Request{Method: http.MethodDelete, URL: "/auth/tokens", Header: header}, nil)
}

// AddEC2Credential creates an S3 access key for u's project.
func (a *Admin) AddEC2Credential(u keystone.User) (accessKey, secret string) {
	a.t.Helper()
	var created struct {
		Credential struct{ Access, Secret string }
	}
	a.Call(http.MethodPost, "/users/"+u.ID+"/credentials/OS-EC2", object{"tenant_id": u.ProjectID}, &created)
	return created.Credential.Access, created.Credential.Secret
}

// DeleteEC2Credential deletes an access key of u.
func (a *Admin) DeleteEC2Credential(u keystone.User, accessKey string) {
	a.t.Helper()
	a.Call(http.MethodDelete, "/users/"+u.ID+"/credentials/OS-EC2/"+accessKey, nil, nil)
}

// AddApplicationCredential creates an application credential with u's roles in its project.
func (a *Admin) AddApplicationCredential(u keystone.User, name string, rules ...api.AccessRule) (id, secret string) {
	a.t.Helper()
	client, err := api.New(Host(), api.Config{AuthURL: a.url, Credentials: credentials(u), Timeout: time.Minute})
	if err != nil {
		a.t.Fatalf("%v", err)
	}
	defer client.Close(context.Background())
	fields := object{"name": name}
	if rules != nil {
		fields["access_rules"] = rules
	}
	var created map[string]struct{ ID, Secret string }
	a.send(client, api.Request{ // only the user can create one
		Method: http.MethodPost, URL: "/users/" + u.ID + "/application_credentials", Body: object{"application_credential": fields},
	}, &created)
	return created["application_credential"].ID, created["application_credential"].Secret
}

// AddEndpoint adds a service to the catalog, with url as its public, internal and admin
// endpoints. In url, %(project_id)s and %(tenant_id)s stand for the token's project.
func (a *Admin) AddEndpoint(serviceType, region, url string) {
	a.t.Helper()
	service := a.create("service", object{"type": serviceType, "name": serviceType})
	for _, name := range []string{"public", "internal", "admin"} {
		// With the field region, unlike region_id, Keystone creates a missing region.
		a.create("endpoint", object{"service_id": service, "interface": name, "region": region, "url": url})
	}
}
