// Package all lists every filter that a pipeline can name.
package all

import (
	"apus/impl/iam"
	"apus/impl/middleware"
	"apus/impl/middleware/accountquotas"
	"apus/impl/middleware/authtoken"
	"apus/impl/middleware/backendratelimit"
	"apus/impl/middleware/bulk"
	"apus/impl/middleware/cache"
	"apus/impl/middleware/catcherrors"
	"apus/impl/middleware/ceilometer"
	"apus/impl/middleware/cnamelookup"
	"apus/impl/middleware/containerquotas"
	"apus/impl/middleware/containersync"
	"apus/impl/middleware/copy"
	"apus/impl/middleware/crossdomain"
	"apus/impl/middleware/dlo"
	"apus/impl/middleware/domainremap"
	"apus/impl/middleware/encryption"
	"apus/impl/middleware/etagquoter"
	"apus/impl/middleware/formpost"
	"apus/impl/middleware/gatekeeper"
	"apus/impl/middleware/healthcheck"
	"apus/impl/middleware/keymaster"
	"apus/impl/middleware/keymaster/keyserver"
	"apus/impl/middleware/keystoneauth"
	"apus/impl/middleware/listendpoints"
	"apus/impl/middleware/listingformats"
	"apus/impl/middleware/namecheck"
	"apus/impl/middleware/profile"
	"apus/impl/middleware/proxylogging"
	"apus/impl/middleware/ratelimit"
	"apus/impl/middleware/readonly"
	"apus/impl/middleware/recon"
	"apus/impl/middleware/s3token"
	"apus/impl/middleware/slo"
	"apus/impl/middleware/staticweb"
	"apus/impl/middleware/symlink"
	"apus/impl/middleware/tempauth"
	"apus/impl/middleware/tempurl"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/s3api"
)

// Registry maps the name after "use = egg:swift#" to the filter's constructor.
func Registry() map[string]middleware.Constructor {
	registry := map[string]middleware.Constructor{
		"account_quotas":    accountquotas.New,
		"authtoken":         authtoken.New,
		"backend_ratelimit": backendratelimit.New,
		"bulk":              bulk.New,
		"catch_errors":      catcherrors.New,
		"ceilometer":        ceilometer.New,
		"cname_lookup":      cnamelookup.New,
		"container_quotas":  containerquotas.New,
		"container_sync":    containersync.New,
		"copy":              copy.New,
		"crossdomain":       crossdomain.New,
		"dlo":               dlo.New,
		"domain_remap":      domainremap.New,
		"encryption":        encryption.New,
		"etag_quoter":       etagquoter.New,
		"formpost":          formpost.New,
		"gatekeeper":        gatekeeper.New,
		"healthcheck":       healthcheck.New,
		"iam":               iam.New,
		"keystoneauth":      keystoneauth.New,
		"list_endpoints":    listendpoints.New,
		"listing_formats":   listingformats.New,
		"memcache":          cache.New,
		"name_check":        namecheck.New,
		"proxy_logging":     proxylogging.New,
		"ratelimit":         ratelimit.New,
		"read_only":         readonly.New,
		"recon":             recon.New,
		"s3api":             s3api.New,
		"s3token":           s3token.New,
		"slo":               slo.New,
		"staticweb":         staticweb.New,
		"symlink":           symlink.New,
		"tempauth":          tempauth.New,
		"tempurl":           tempurl.New,
		"versioned_writes":  versionedwrites.New,
		"xprofile":          profile.New,
	}
	for _, k := range Keymasters() {
		registry[k.Name] = k.New
	}
	return registry
}

// Keymasters lists the filters that provide root secrets for encryption.
func Keymasters() []keymaster.Kind {
	return []keymaster.Kind{
		keymaster.Configured(),
		keyserver.KMIP(),
		keyserver.KMS(),
	}
}
