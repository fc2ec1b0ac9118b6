package keystone

import (
	"cmp"
	"net/url"
	"strings"
	"time"

	"apus/impl/client/tlsconfig"
)

// Config describes how to reach Keystone and how to log in.
type Config struct {
	// AuthURL is the address for logging in, with or without /v3.
	AuthURL string
	// IdentityURL, if set, is the address for all other requests to Keystone, whatever the catalog says.
	IdentityURL string
	// Credentials are those of the service user. Without them, requests carry no token.
	Credentials Credentials
	// Interfaces, in order of preference, and Region select endpoints from the catalog. With
	// no Interfaces, all requests to Keystone go to AuthURL. An empty Region matches any.
	Interfaces []string
	Region     string
	TLS        tlsconfig.Files
	// Insecure disables the verification of server certificates.
	Insecure bool
	// Timeout limits each call, including logins and retries. Zero means DefaultTimeout.
	Timeout time.Duration
	// Retries is the number of times that a request is repeated after a connection failure.
	Retries int
}

// DefaultTimeout is the default of Config.Timeout.
const DefaultTimeout = 10 * time.Second

// Options is the part of a config.Section that ReadConfig uses.
type Options interface {
	String(key, def string) string
	Bool(key string, def bool) bool
	Seconds(key string, def time.Duration) time.Duration
	Fail(key, want string)
}

// ReadConfig reads the options of the Python library keystoneauth1, and records invalid ones in
// o. defaultInterface is the default of the option interface.
//
// If o names no authentication method and no secret, Credentials is zero and auth_url is
// optional. The caller decides whether that is an error.
func ReadConfig(o Options, defaultInterface string) Config {
	c := Config{
		AuthURL:     o.String("auth_url", ""),
		Credentials: readCredentials(o),
		Region:      o.String("region_name", ""),
		TLS:         tlsconfig.Files{CA: o.String("cafile", ""), Cert: o.String("certfile", ""), Key: o.String("keyfile", "")},
		Insecure:    o.Bool("insecure", false),
		Timeout:     o.Seconds("timeout", DefaultTimeout),
	}
	if (c.AuthURL != "" || c.Credentials.Method != "") && !ValidURL(c.AuthURL) {
		o.Fail("auth_url", "must be Keystone's URL, such as https://keystone.example.com:5000/v3")
	}
	if name := strings.TrimSuffix(cmp.Or(o.String("interface", ""), defaultInterface), "URL"); name != "" {
		if name != "public" && name != "internal" && name != "admin" {
			o.Fail("interface", "must be public, internal or admin")
		}
		c.Interfaces = []string{name}
	}
	return c
}

// ValidURL reports whether text is an HTTP or HTTPS URL without credentials, query or fragment.
func ValidURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" &&
		u.User == nil && !strings.ContainsAny(text, "?#")
}

// v3URL returns the root of the v3 API for a Keystone URL of any version or of none. Version
// discovery is unnecessary: every Keystone serves v3 there, and current ones serve nothing else.
func v3URL(text string) string {
	text = strings.TrimRight(text, "/")
	return strings.TrimSuffix(strings.TrimSuffix(text, "/v3"), "/v2.0") + "/v3"
}
