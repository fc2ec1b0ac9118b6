package authtoken

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"apus/impl/client/keystone"
	"apus/impl/middleware/authtoken/identity"
)

// entry is what requests need of a token that Keystone has accepted. It is immutable.
type entry struct {
	expires           time.Time
	asUser, asService identity.Headers
	hasServiceRole    bool
	rules             accessRules
	// size estimates the memory that the entry occupies.
	size int
}

// entryOverhead is the approximate size of an entry's lists of headers.
const entryOverhead = 2 << 10

// newEntry returns keystone.ErrInvalid for a token that no request may use.
func (s *settings) newEntry(t *keystone.Token) (*entry, error) {
	if !s.acceptsBind(t.Bind) {
		return nil, keystone.ErrInvalid
	}
	e := &entry{
		expires: t.ExpiresAt, asUser: identity.User(t), asService: identity.Service(t), rules: newAccessRules(t, s.serviceType),
		hasServiceRole: slices.ContainsFunc(t.Roles, func(role keystone.Ref) bool { return slices.Contains(s.serviceRoles, role.Name) }),
		size:           entryOverhead + len(t.JSON),
	}
	if s.catalog && t.Catalog != nil {
		if catalog := catalogHeader(t.Catalog); len(catalog) <= s.maxHeaderSize { // the proxy refuses writes with a longer header
			e.asUser = e.asUser.With(identity.Catalog, catalog)
		}
	}
	return e, nil
}

// catalogHeader returns a catalog in the format of Keystone's v2 API, in which a service has one
// endpoint for each region, with a URL for each interface.
func catalogHeader(catalog keystone.Catalog) string {
	type service struct {
		Type      string              `json:"type"`
		Name      string              `json:"name,omitempty"`
		Endpoints []map[string]string `json:"endpoints"`
	}
	services := make([]service, len(catalog))
	for i, from := range catalog {
		regions := []map[string]string{}
		for _, e := range from.Endpoints {
			at := slices.IndexFunc(regions, func(r map[string]string) bool { return r["region"] == e.Region })
			if at < 0 {
				at, regions = len(regions), append(regions, map[string]string{})
			}
			if e.Region != "" {
				regions[at]["region"] = e.Region
			}
			regions[at][strings.ToLower(e.Interface)+"URL"] = e.URL
		}
		services[i] = service{from.Type, from.Name, regions}
	}
	text, _ := json.Marshal(services) // strings and maps of strings always encode
	return string(text)
}
