package daemon

import (
	"errors"
	"fmt"
	"slices"

	"apus/impl/config"
	"apus/impl/middleware/all"
	"apus/impl/middleware/keymaster"
)

const encryptionFilter = "encryption"

// plaintextFilters must precede encryption: they read or write objects and listings, change
// paths, or remove the headers in which crypto-meta travels.
var plaintextFilters = [...]string{
	"bulk", "cname_lookup", "copy", "dlo", "domain_remap", "formpost", "gatekeeper", "listing_formats",
	"s3api", "slo", "staticweb", "symlink", "versioned_writes",
}

func isKeymaster(f config.Part) bool {
	return slices.ContainsFunc(all.Keymasters(), func(k keymaster.Kind) bool { return k.Name == f.Use })
}

// beforeEncryption returns the filters that precede encryption; all of them if there is none.
func beforeEncryption(filters []config.Part) []config.Part {
	if at := indexOf(filters, encryptionFilter); at >= 0 {
		return filters[:at]
	}
	return filters
}

// checkEncryptionOrder returns an error if encryption cannot work at its place in a pipeline.
func checkEncryptionOrder(filters []config.Part) error {
	before := beforeEncryption(filters)
	if len(before) == len(filters) {
		return nil
	}
	if !slices.ContainsFunc(before, isKeymaster) {
		return errors.New("the filter encryption has no root secrets; put keymaster, kms_keymaster or kmip_keymaster before it in the pipeline")
	}
	for _, f := range filters[len(before):] {
		if slices.Contains(plaintextFilters[:], f.Use) {
			return fmt.Errorf("the filter %s does not work after encryption; move the keymaster and encryption after it in the pipeline", f.Name)
		}
	}
	return nil
}

// encryptionFilters returns the keymasters and the encryption filter of a pipeline.
func encryptionFilters(filters []config.Part) []config.Part {
	return slices.DeleteFunc(slices.Clone(filters), func(f config.Part) bool { return f.Use != encryptionFilter && !isKeymaster(f) })
}
