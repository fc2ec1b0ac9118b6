// Package versionedwrites is the versioned_writes filter, which preserves overwritten and
// deleted objects. It chains two filters, one for each kind of versioning: first package
// legacy (X-Versions-Location and X-History-Location), then package versioning
// (X-Versions-Enabled), which package bucket wraps. A container uses at most one kind.
// The daemon puts package journaling before both.
package versionedwrites

import (
	"errors"

	"apus/impl/bucket"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/versionedwrites/legacy"
	"apus/impl/swift"
	"apus/impl/web"
)

var _ middleware.Constructor = New

// New reads allow_versioned_writes and allow_object_versioning. The filter's handler is a legacy.Filter.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	mode := legacy.ByContainer
	text := opts.String("allow_versioned_writes", "")
	switch allowed := opts.Bool("allow_versioned_writes", false); {
	case allowed:
		mode = legacy.Allowed
		env.Info.Register("versioned_writes", map[string]any{
			"allowed_flags": []string{"x-versions-location", "x-history-location"},
		})
	case text != "":
		mode = legacy.Forbidden
	}
	legacyFilter := legacy.New(env, mode)
	if !opts.Bool("allow_object_versioning", false) {
		bucketFilter := bucket.New(env)
		return func(next web.Handler) web.Handler { return legacyFilter(bucketFilter(next)) }, nil
	}
	if env.Info.Public()["symlink"] == nil {
		return nil, swift.E("versionedwrites.New", "", swift.Invalid, errors.New(
			"allow_object_versioning needs the symlink filter after this one in the pipeline"))
	}
	env.Info.Register("object_versioning", map[string]any{})
	versioningFilter := bucket.NewWithVersioning(env)
	return func(next web.Handler) web.Handler { return legacyFilter(versioningFilter(next)) }, nil
}
