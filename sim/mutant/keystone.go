package mutant

// foundWithKeystone returns a bug for the runs in which clients probe credentials while Keystone fails.
func foundWithKeystone(name, bug, property string, edits ...Edit) Mutant {
	return short(foundWith("general", "operator=keystone mode=calm", name, bug, property, edits...))
}

// keystoneBugs returns bugs in the filters that use Keystone and the message broker.
func keystoneBugs() []Mutant {
	const (
		authtoken = "impl/middleware/authtoken/authtoken.go"
		validator = "impl/middleware/authtoken/validator.go"
	)
	return []Mutant{
		foundWithKeystone("cached-token-never-expires", "a cached token works after its expiry", "access/expired",
			Edit{validator, "if !allowExpired && !v.clock.Now().Before(e.expires) {", "if !allowExpired && e.expires.IsZero() {"}),
		foundWithKeystone("token-cached-too-long", "a revoked token works for twice token_cache_time", "access/revoked",
			Edit{validator, "return t, v.cacheTime, err", "return t, 2 * v.cacheTime, err"}),
		foundWithKeystone("s3-secret-cached-too-long", "a deleted access key works for longer than secret_cache_duration", "access/revoked",
			Edit{"impl/middleware/s3token/cache.go", "min(c.lifetime, e.lifetime)", "max(c.lifetime, e.lifetime)"}),
		foundWithKeystone("project-reader-writes", "a project reader may write", "access/no-right",
			Edit{"impl/middleware/keystoneauth/decide.go", "case reads && own != nil && ", "case own != nil && "}),
		foundWithKeystone("forged-identity-believed", "the identity headers of a client without a token are passed on", "access/no-right",
			Edit{authtoken, "\tidentity.Strip(req.Header)\n", ""},
			Edit{authtoken, "\tif err != nil {\n\t\th[identity.Status] = []string{identity.Invalid}\n", "\tif err != nil {\n"}),
		foundWithKeystone("outage-refuses-tokens", "valid tokens get 401 while Keystone is unavailable", "access/refused",
			Edit{authtoken, "unavailable := err != nil && !errors.Is(err, keystone.ErrInvalid)", "unavailable := false"}),
		foundWithKeystone("keystone-timeout-ignored", "requests wait for a slow Keystone for longer than http_connect_timeout", "access/slow",
			Edit{"impl/middleware/authtoken/settings.go", `opts.Seconds("http_connect_timeout", cfg.Timeout)`, `3 * opts.Seconds("http_connect_timeout", cfg.Timeout)`}),
		foundWithKeystone("requests-wait-for-broker", "requests wait for the message broker when the queue of notifications is full", "access/slow",
			Edit{"impl/client/oslomessaging/oslomessaging.go", "\tdefault:\n\t\tn.drop(1)\n", "\tcase <-n.stopping:\n\t\tn.drop(1)\n"}),
		foundWithKeystone("notifier-gives-up", "no notifications are sent after an outage of the message broker", "notifications",
			Edit{"impl/client/oslomessaging/oslomessaging.go", "\t\t\tpause = min(2*pause, maxPause)\n", "\t\t\tfailuresLeft--\n"}),
	}
}
