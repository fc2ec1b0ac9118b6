package keymaster

import (
	"context"
	"maps"
	"slices"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/atrest"
)

const secretOption = "encryption_root_secret"

// Configured is the filter keymaster, whose root secrets are the options encryption_root_secret
// and encryption_root_secret_ID.
func Configured() Kind {
	return Kind{Name: "keymaster", Options: []string{secretOption + "*"}, NewSource: readSecrets}
}

// configured is the Source of secrets that are in the configuration.
type configured map[string]atrest.Secret

func readSecrets(_ *host.Host, opts *config.Section) (Source, error) {
	c := configured{}
	for _, option := range SecretOptions(opts, secretOption) {
		secret, err := atrest.ParseSecret(option.Value)
		if err != nil {
			opts.Fail(option.Name, "must be the base64 encoding of at least 32 random bytes; generate one with: openssl rand -base64 32")
		}
		c[option.ID] = secret
	}
	return c, nil
}

func (c configured) IDs() []string { return slices.Sorted(maps.Keys(c)) }

func (c configured) Load(context.Context) (map[string]atrest.Secret, error) { return c, nil }
