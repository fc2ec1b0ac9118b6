package keystone

import (
	"cmp"
	"log/slog"
)

// Authentication methods, as Keystone names them.
const (
	MethodPassword              = "password"
	MethodApplicationCredential = "application_credential"
	MethodToken                 = "token"
)

// Ref identifies a domain, project, user or application credential by ID or, if that is empty,
// by name.
type Ref struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// Credentials say who logs in, and with which scope.
type Credentials struct {
	Method string
	// Secret is the password, the application credential's secret or the token.
	Secret                string
	User, UserDomain      Ref
	ApplicationCredential Ref
	// The scope is the first of Domain, Project, Trust and System that is set. An application
	// credential has its own scope.
	Domain                 Ref
	Project, ProjectDomain Ref
	Trust                  string
	System                 bool
}

// String names the user or the application credential. It omits the secret.
func (c Credentials) String() string {
	switch c.Method {
	case MethodPassword:
		return "user " + cmp.Or(c.User.ID, c.User.Name)
	case MethodApplicationCredential:
		return "application credential " + cmp.Or(c.ApplicationCredential.ID, c.ApplicationCredential.Name)
	}
	return "the configured token"
}

// LogValue implements slog.LogValuer.
func (c Credentials) LogValue() slog.Value { return slog.StringValue(c.String()) }

func readRef(o Options, prefix string) Ref {
	return Ref{ID: o.String(prefix+"_id", ""), Name: o.String(prefix+"_name", "")}
}

func readCredentials(o Options) Credentials {
	defaultDomain, user, project, tenant := readRef(o, "default_domain"), readRef(o, "user"), readRef(o, "project"), readRef(o, "tenant")
	system := o.String("system_scope", "")
	c := Credentials{
		User:                  Ref{ID: user.ID, Name: cmp.Or(o.String("username", ""), user.Name)},
		UserDomain:            cmp.Or(readRef(o, "user_domain"), defaultDomain),
		ApplicationCredential: readRef(o, "application_credential"),
		Domain:                readRef(o, "domain"),
		Project:               cmp.Or(project, tenant),
		ProjectDomain:         cmp.Or(readRef(o, "project_domain"), defaultDomain),
		Trust:                 o.String("trust_id", ""),
		System:                system == "all",
	}
	if system != "" && !c.System {
		o.Fail("system_scope", "must be all, or unset")
	}
	password, secret, token := o.String("password", ""), o.String("application_credential_secret", ""), o.String("token", "")
	typeOption, secretOption := "auth_type", ""
	if plugin := o.String("auth_plugin", ""); plugin != "" && o.String(typeOption, "") == "" {
		typeOption = "auth_plugin"
	}
	switch authType := o.String(typeOption, ""); {
	case authType == "password" || authType == "v3password" || authType == "" && password != "":
		c.Method, c.Secret, secretOption = MethodPassword, password, "password"
	case authType == "v3applicationcredential" || authType == "" && secret != "":
		c.Method, c.Secret, secretOption = MethodApplicationCredential, secret, "application_credential_secret"
	case authType == "token" || authType == "v3token":
		c.Method, c.Secret, secretOption = MethodToken, token, "token"
	case authType == "":
		return Credentials{}
	default:
		o.Fail(typeOption, "must be password, v3password, v3applicationcredential, token or v3token")
		return Credentials{}
	}
	if c.Secret == "" {
		o.Fail(secretOption, "must be set to log in to Keystone")
	}
	c.check(o)
	return c
}

// check records the options that are missing or in conflict.
func (c Credentials) check(o Options) {
	var none Ref
	application := c.Method == MethodApplicationCredential
	switch needsUser := c.Method == MethodPassword || application && c.ApplicationCredential.ID == ""; {
	case application && c.ApplicationCredential == none:
		o.Fail("application_credential_id", "must be set, or else application_credential_name and the user")
	case needsUser && c.User == none:
		o.Fail("username", "must be set, or else user_id")
	case needsUser && c.User.ID == "" && c.UserDomain == none:
		o.Fail("user_domain_name", "must be set, or else user_domain_id, because a user name is unique only in its domain")
	}
	switch {
	case application:
	case c.Domain != none && c.Project != none:
		o.Fail("domain_name", "a token has one scope; set either a domain or a project")
	case c.Trust != "" && (c.Domain != none || c.Project != none):
		o.Fail("trust_id", "a token has one scope; set either a trust, a domain or a project")
	case c.Project.ID == "" && c.Project.Name != "" && c.ProjectDomain == none:
		o.Fail("project_domain_name", "must be set, or else project_domain_id, because a project name is unique only in its domain")
	}
}

type object = map[string]any

// in returns the JSON form of r. A name is qualified by domain, if that is set.
func (r Ref) in(domain Ref) object {
	switch {
	case r.ID != "":
		return object{"id": r.ID}
	case domain != Ref{}:
		return object{"name": r.Name, "domain": domain.in(Ref{})}
	}
	return object{"name": r.Name}
}

// loginRequest returns the body of POST /v3/auth/tokens.
func (c Credentials) loginRequest() object {
	var none Ref
	var proof object
	switch c.Method {
	case MethodPassword:
		user := c.User.in(c.UserDomain)
		user["password"] = c.Secret
		proof = object{"user": user}
	case MethodApplicationCredential:
		proof = c.ApplicationCredential.in(none)
		proof["secret"] = c.Secret
		if c.ApplicationCredential.ID == "" {
			proof["user"] = c.User.in(c.UserDomain)
		}
	default:
		proof = object{"id": c.Secret}
	}
	auth := object{"identity": object{"methods": []string{c.Method}, c.Method: proof}}
	switch {
	case c.Method == MethodApplicationCredential:
	case c.Domain != none:
		auth["scope"] = object{"domain": c.Domain.in(none)}
	case c.Project != none:
		auth["scope"] = object{"project": c.Project.in(c.ProjectDomain)}
	case c.Trust != "":
		auth["scope"] = object{"OS-TRUST:trust": object{"id": c.Trust}}
	case c.System:
		auth["scope"] = object{"system": object{"all": true}}
	}
	return object{"auth": auth}
}
