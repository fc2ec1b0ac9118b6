package s3api

import (
	"apus/impl/lib/parsecache"
	"apus/impl/s3/cors"
	"apus/impl/s3/lifecycle"
)

// parsedSettings caches the bucket settings that ordinary object requests consult.
type parsedSettings struct {
	cors      parsecache.Cache[cors.Rules]
	lifecycle parsecache.Cache[lifecycle.Rules]
}

// decodeSettingCached is like decodeSetting, with a cache. It returns nil for an absent or
// unreadable setting.
func decodeSettingCached[T any](c *parsecache.Cache[T], stored string) *T {
	if stored == "" {
		return nil
	}
	value, _ := c.Get("", stored, func() (*T, int, error) { // an error leaves the value nil
		value := new(T)
		return value, len(stored), decodeSetting(stored, value)
	})
	return value
}
