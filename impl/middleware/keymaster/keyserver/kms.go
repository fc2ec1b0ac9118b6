package keyserver

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"apus/impl/client/barbican"
	"apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/keymaster"
)

// KMS is the filter kms_keymaster, whose key server is Barbican. It logs in with the options of
// keystone.ReadConfig, except that Keystone's URL is auth_endpoint.
func KMS() keymaster.Kind {
	return keymaster.Kind{
		Name: "kms_keymaster",
		Options: []string{
			keyOption + "*", "api_class", "auth_endpoint", "barbican_endpoint", "barbican_region_name", "reauthenticate",
			"username", "user_id", "user_domain_id", "user_domain_name", "password", "application_credential_*",
			"project_id", "project_name", "project_domain_id", "project_domain_name", "domain_id", "domain_name", "trust_id",
		},
		NewSource: newKMSSource,
	}
}

type kmsSource struct {
	keys
	session *keystone.Client
	// endpoint is Barbican's URL. If it is empty, region and interfaces select one from the catalog.
	endpoint, region string
	interfaces       []string
}

const (
	barbicanClass = "castellan.key_manager.barbican_key_manager.BarbicanKeyManager"
	kmsRetries    = 2
)

func newKMSSource(h *host.Host, opts *config.Section) (keymaster.Source, error) {
	if class := opts.String("api_class", ""); class != "" && class != "barbican" && class != barbicanClass {
		opts.Fail("api_class", "must be barbican; other key managers are not supported")
	}
	opts.Lookup("reauthenticate") // the token is used only for a moment
	cfg := keystone.ReadConfig(loginOptions{opts}, "public")
	cfg.Retries = kmsRetries
	if cfg.Credentials.Method == "" {
		opts.Fail("password", "must be set to log in to Keystone, or else application_credential_secret")
	}
	s := &kmsSource{
		keys: readKeys(opts), endpoint: opts.String("barbican_endpoint", ""),
		region: cmp.Or(opts.String("barbican_region_name", ""), cfg.Region), interfaces: cfg.Interfaces,
	}
	if s.endpoint != "" && !keystone.ValidURL(s.endpoint) {
		opts.Fail("barbican_endpoint", "must be Barbican's URL, such as https://barbican.example.com:9311")
	}
	for i, key := range s.keys {
		var ok bool
		if s.keys[i].Value, ok = barbican.ParseID(key.Value); !ok && key.Value != "" {
			opts.Fail(key.Name, "must be the UUID or the URL of a Barbican secret")
		}
	}
	var err error
	s.session, err = keystone.New(h, cfg)
	return s, err
}

// loginOptions presents auth_endpoint as auth_url.
type loginOptions struct{ *config.Section }

func loginOption(name string) string {
	if name == "auth_url" {
		return "auth_endpoint"
	}
	return name
}

func (o loginOptions) String(name, def string) string {
	return o.Section.String(loginOption(name), def)
}

func (o loginOptions) Fail(name, want string) { o.Section.Fail(loginOption(name), want) }

// Load implements keymaster.Source.
func (s *kmsSource) Load(ctx context.Context) (map[string]atrest.Secret, error) {
	defer s.session.Close(ctx)
	endpoint := s.endpoint
	if endpoint == "" {
		var err error
		if endpoint, err = s.session.Endpoint(ctx, barbican.ServiceType, s.region, s.interfaces...); err != nil {
			return nil, err
		}
	}
	return s.load(func(id string) ([]byte, error) {
		secret, err := barbican.Get(ctx, s.session, endpoint, id)
		if err == nil && (secret.Type != "symmetric" || !strings.EqualFold(secret.Algorithm, "aes") || secret.Bits < 256) {
			err = fmt.Errorf("secret %s has type %.20q, algorithm %.20q and %d bits; a root secret must be a symmetric AES key of at least 256 bits",
				id, secret.Type, secret.Algorithm, secret.Bits)
		}
		return secret.Payload, err
	})
}
