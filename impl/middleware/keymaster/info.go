package keymaster

import (
	"slices"

	"apus/impl/middleware"
)

// info describes this keymaster together with those after it in the pipeline, which are built first.
func (l loader) info(env *middleware.Env) middleware.Keymaster {
	i, ok := env.Info.Admin()[middleware.KeymasterSection].(middleware.Keymaster)
	if !ok {
		i = middleware.Keymaster{Active: l.active, Since: env.Host.Clock.Now()}
	}
	i.IDs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(i.IDs, l.source.IDs()))))
	return i
}
