package keystone

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	api "apus/impl/client/keystone"
	"apus/impl/web"
)

type object = map[string]any

// call is one request, handled while the server is locked.
type call struct {
	*directory
	req  *web.Request
	body []byte
	now  time.Time
}

// reply is a response. Without a document, it has Keystone's error document.
type reply struct {
	status   int
	document object
	token    string
}

func encode(document object) []byte {
	text, err := json.Marshal(document)
	if err != nil {
		panic(err)
	}
	return text
}

func (r reply) response() *web.Response {
	if r.document == nil {
		r.document = object{"error": object{"code": r.status, "title": http.StatusText(r.status), "message": http.StatusText(r.status)}}
	}
	resp := web.Text(r.status, string(encode(r.document)), "application/json")
	if r.token != "" {
		resp.Header.Set("X-Subject-Token", r.token)
	}
	return resp
}

// maxBody is Keystone's max_request_body_size.
const maxBody = 114688

func readBody(req *web.Request) []byte {
	body, _ := io.ReadAll(io.LimitReader(req.Body, maxBody)) // a truncated body is refused as invalid JSON
	return body
}

// route counts a request and returns its handler.
func route(req *web.Request, counts *Counts) func(*call) reply {
	switch line := req.Method + " " + req.Path; {
	case line == "POST /v3/auth/tokens":
		counts.Logins++
		return (*call).logIn
	case line == "GET /v3/auth/tokens":
		counts.Validations++
		return authenticated((*call).validate)
	case line == "POST /v3/s3tokens":
		counts.S3Tokens++
		return authenticated((*call).checkSignature)
	case strings.HasPrefix(line, "GET /v3/users/") && strings.Contains(line, ec2Path):
		counts.EC2Secrets++
		return authenticated((*call).getEC2Credential)
	case strings.HasPrefix(line, "GET /v3/credentials/"):
		counts.EC2Secrets++
		return authenticated((*call).getCredential)
	case line == "GET /v3/projects" || strings.HasPrefix(line, "GET /v3/projects/"):
		return authenticated((*call).getProjects)
	}
	return func(*call) reply { return reply{status: http.StatusNotFound} }
}

func authenticated(handle func(c *call, caller token) reply) func(*call) reply {
	return func(c *call) reply {
		caller, ok := c.lookUp(c.req.Header.Get("X-Auth-Token"), 0)
		if !ok {
			return reply{status: http.StatusUnauthorized}
		}
		return handle(c, caller)
	}
}

// lookUp returns a token that expired less than window ago, if at all.
func (c *call) lookUp(id string, window time.Duration) (token, bool) {
	t, ok := c.tokens[id]
	understood := t.application.rules == nil || c.req.Header.Get("Openstack-Identity-Access-Rules") != ""
	return t, ok && understood && c.now.Before(t.expires.Add(window))
}

func (c *call) hasRole(t token, names ...string) bool {
	return slices.ContainsFunc(c.roles[t.grant], func(role string) bool { return slices.Contains(names, role) })
}

func (c *call) wantsCatalog() bool { return !c.req.Query().Has("nocatalog") }

func (c *call) validate(caller token) reply {
	var window time.Duration
	if c.req.Query().Get("allow_expired") == "1" {
		window = allowExpiredWindow
	}
	id := c.req.Header.Get("X-Subject-Token")
	t, ok := c.lookUp(id, window)
	switch {
	case !ok:
		return reply{status: http.StatusNotFound}
	case t.user != caller.user && !c.hasRole(caller, "admin", "service"):
		return reply{status: http.StatusForbidden}
	}
	return reply{http.StatusOK, c.describe(t, c.wantsCatalog()), id}
}

const ec2Path = "/credentials/OS-EC2/"

func (c *call) getEC2Credential(caller token) reply {
	user, accessKey, _ := strings.Cut(strings.TrimPrefix(c.req.Path, "/v3/users/"), ec2Path)
	found, ok := c.ec2[accessKey]
	switch {
	case !c.hasRole(caller, "admin") && (caller.user != user || found.user != user):
		return reply{status: http.StatusForbidden}
	case !ok:
		return reply{status: http.StatusNotFound}
	}
	return reply{status: http.StatusOK, document: object{"credential": object{
		"access": accessKey, "secret": found.secret, "user_id": found.user, "tenant_id": found.scope,
	}}}
}

// getCredential finds an EC2 credential by its ID, which is the SHA-256 of the access key.
func (c *call) getCredential(caller token) reply {
	var found credential
	for accessKey, one := range c.ec2 {
		if c.req.Path == fmt.Sprintf("/v3/credentials/%x", sha256.Sum256([]byte(accessKey))) {
			found, found.Name = one, accessKey
		}
	}
	switch {
	case found.secret == "":
		return reply{status: http.StatusNotFound}
	case !c.hasRole(caller, "admin") && caller.user != found.user:
		return reply{status: http.StatusForbidden}
	}
	blob := encode(object{"access": found.Name, "secret": found.secret})
	return reply{status: http.StatusOK, document: object{"credential": object{"type": "ec2", "blob": string(blob), "user_id": found.user}}}
}

func (c *call) getProjects(caller token) reply {
	id, one := strings.CutPrefix(c.req.Path, "/v3/projects/")
	if !c.hasRole(caller, "admin") && id != caller.scope {
		return reply{status: http.StatusForbidden}
	}
	if one {
		if project, ok := byID(c.projects, id); ok {
			return reply{status: http.StatusOK, document: object{"project": project.Ref}}
		}
		return reply{status: http.StatusNotFound}
	}
	found := []api.Ref{}
	for _, project := range c.projects {
		if name := c.req.Query().Get("name"); name == "" || name == project.Name {
			found = append(found, project.Ref)
		}
	}
	return reply{status: http.StatusOK, document: object{"projects": found}}
}

// describe returns the document that describes a token.
func (d *directory) describe(t token, catalog bool) object {
	const layout = "2006-01-02T15:04:05.000000Z"
	user, _ := byID(d.users, t.user)
	out := object{"user": user, "issued_at": t.issued.Format(layout), "expires_at": t.expires.Format(layout)}
	if t.scope == "" {
		return object{"token": out}
	}
	project, inProject := byID(d.projects, t.scope)
	switch {
	case inProject:
		out["project"] = project
	case t.scope == systemScope:
		out["system"] = object{"all": true}
	default:
		out["domain"] = d.domains[slices.IndexFunc(d.domains, func(r api.Ref) bool { return r.ID == t.scope })]
	}
	var roles []api.Ref
	for _, name := range d.roles[t.grant] {
		roles = append(roles, api.Ref{ID: name + "-id", Name: name})
	}
	out["roles"] = roles
	if catalog {
		out["catalog"] = d.catalogFor(project.ID)
	}
	if a := t.application; a.ID != "" {
		described := object{"id": a.ID, "name": a.Name, "restricted": true}
		if a.rules != nil {
			described["access_rules"] = a.rules
		}
		out["application_credential"] = described
	}
	return object{"token": out}
}

// catalogFor returns the catalog for a project. Without one, it omits the endpoints that need it.
func (d *directory) catalogFor(projectID string) api.Catalog {
	fill := strings.NewReplacer("%(project_id)s", projectID, "%(tenant_id)s", projectID)
	catalog := slices.Clone(d.catalog)
	for i, service := range catalog {
		catalog[i].Endpoints = []api.Endpoint{}
		for _, e := range service.Endpoints {
			if url := fill.Replace(e.URL); projectID != "" || url == e.URL {
				e.URL = url
				catalog[i].Endpoints = append(catalog[i].Endpoints, e)
			}
		}
	}
	return catalog
}
