package keymaster

import (
	"slices"
	"time"

	"apus/impl/middleware"
)

// InfoSection is the admin section of /info that holds [Info].
const InfoSection = "keymaster"

// Info tells "apus root-secret status" which root secret a proxy encrypts with, and since when.
type Info struct {
	Active string    `json:"active_root_secret_id"`
	IDs    []string  `json:"root_secret_ids"`
	Since  time.Time `json:"since"`
}

// info describes this keymaster together with those after it in the pipeline, which are built first.
func (l loader) info(env *middleware.Env) Info {
	i, ok := env.Info.Admin()[InfoSection].(Info)
	if !ok {
		i = Info{Active: l.active, Since: env.Host.Clock.Now()}
	}
	i.IDs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(i.IDs, l.source.IDs()))))
	return i
}
