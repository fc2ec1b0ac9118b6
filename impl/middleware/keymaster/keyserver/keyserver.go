// Package keyserver has the keymasters that fetch their root secrets from a key server:
// kmip_keymaster and kms_keymaster. The options key_id and key_id_ID name the keys.
//
// The server is contacted only when the daemon starts, so a later outage affects no request.
package keyserver

import (
	"fmt"

	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/keymaster"
)

const keyOption = "key_id"

// keys lists the keys to fetch. Each Value is the server's identifier of a key.
type keys []keymaster.SecretOption

func readKeys(opts *config.Section) keys {
	all := keymaster.SecretOptions(opts, keyOption)
	for _, key := range all {
		if key.Value == "" {
			opts.Fail(key.Name, "must be the identifier of a key on the server")
		}
	}
	return all
}

// IDs implements keymaster.Source.
func (k keys) IDs() (ids []string) {
	for _, key := range k {
		ids = append(ids, key.ID)
	}
	return ids
}

// load returns the root secrets by ID.
func (k keys) load(fetch func(keyID string) ([]byte, error)) (map[string]atrest.Secret, error) {
	secrets := map[string]atrest.Secret{}
	for _, key := range k {
		material, err := fetch(key.Value)
		if err == nil {
			secrets[key.ID], err = atrest.NewSecret(material)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key.Name, err)
		}
	}
	return secrets, nil
}
