package keystone

import (
	"encoding/json"
	"errors"
	"time"
)

// Token is Keystone's description of a token. It does not contain the token itself.
type Token struct {
	User Member `json:"user"`
	// At most one of Project, Domain and System is set: the token's scope.
	Project Member `json:"project"`
	Domain  Ref    `json:"domain"`
	System  struct {
		All bool `json:"all"`
	} `json:"system"`
	Roles []Ref `json:"roles"`
	// IsAdminProject is nil unless Keystone is configured with an admin project.
	IsAdminProject *bool     `json:"is_admin_project"`
	IssuedAt       time.Time `json:"issued_at"`
	ExpiresAt      time.Time `json:"expires_at"`
	// Catalog is nil if it was not requested, or if the token has no scope.
	Catalog               Catalog `json:"catalog"`
	ApplicationCredential struct {
		Ref
		// AccessRules is nil if the credential may make any request.
		AccessRules []AccessRule `json:"access_rules"`
	} `json:"application_credential"`
	// Bind names the external identities to which the token is bound, by mechanism.
	Bind map[string]any `json:"bind"`

	// JSON is the document that the token was parsed from: {"token": {…}}.
	JSON []byte `json:"-"`
}

// Member is a user or a project, with its domain.
type Member struct {
	Ref
	Domain Ref `json:"domain"`
}

// AccessRule allows an application credential one kind of request.
type AccessRule struct {
	Service string `json:"service"`
	Method  string `json:"method"`
	Path    string `json:"path"`
}

// ParseToken parses the body of a response that describes a token.
func ParseToken(body []byte) (*Token, error) {
	var document struct {
		Token Token `json:"token"`
	}
	// The decoder's error is dropped because it may quote the body.
	if json.Unmarshal(body, &document) != nil || document.Token.User.ID == "" || document.Token.ExpiresAt.IsZero() {
		return nil, errors.New("the response does not describe a Keystone v3 token")
	}
	document.Token.JSON = body
	return &document.Token, nil
}

// RoleNames returns the names of the token's roles.
func (t *Token) RoleNames() []string {
	names := make([]string, len(t.Roles))
	for i, role := range t.Roles {
		names[i] = role.Name
	}
	return names
}

// Catalog lists the services of a cloud.
type Catalog []Service

// Service is an entry of a Catalog.
type Service struct {
	Type      string     `json:"type"`
	Name      string     `json:"name"`
	Endpoints []Endpoint `json:"endpoints"`
}

// Endpoint is an address of a Service.
type Endpoint struct {
	Interface string `json:"interface"`
	Region    string `json:"region"`
	URL       string `json:"url"`
}

// Find returns the URL of the first endpoint of a service type in region, or "". An empty region
// matches any. interfaces are in order of preference.
func (c Catalog) Find(serviceType, region string, interfaces ...string) string {
	for _, name := range interfaces {
		for _, service := range c {
			for _, e := range service.Endpoints {
				if service.Type == serviceType && e.Interface == name && (region == "" || e.Region == region) {
					return e.URL
				}
			}
		}
	}
	return ""
}
