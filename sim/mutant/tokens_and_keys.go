package mutant

// tokenAndKeyBugs are bugs in rarely taken paths of token validation and encryption.
func tokenAndKeyBugs() []Mutant {
	return []Mutant{
		foundWithKeystone("outage-extends-token-cache", "a revoked token works beyond token_cache_time while Keystone is unavailable", "access/revoked",
			Edit{"impl/middleware/authtoken/validator.go", "\t\tmeta.Log.Error(\"cannot validate a token\", \"err\", err)\n", `		v.valid.mu.RLock()
		defer v.valid.mu.RUnlock()
		if stale := v.valid.mu.items[token]; stale != nil {
			return stale.entry, nil
		}
`}),
		foundWithKeystone("any-service-token-allows-expired", "an expired token works together with a service token that lacks the service role", "access/expired",
			Edit{"impl/middleware/authtoken/authtoken.go", "service != nil && service.hasServiceRole && ", "service != nil && "}),
		foundEncrypted("operator=none features=swift", "ranges-share-key-stream", "the second range of an encrypted object is decrypted as if it followed the first", "model/content",
			Edit{"impl/middleware/encryption/decrypter.go", "\t\tr.stream, r.left, r.next = r.body.Stream(r.next.Start), r.next.Len(), web.Range{}\n", `		if r.stream == nil {
			r.stream = r.body.Stream(r.next.Start)
		}
		r.left, r.next = r.next.Len(), web.Range{}
`}),
		foundEncrypted("operator=none features=swift", "footer-error-lost", "a PUT with a wrong ETag is stored as ciphertext without its key", "model/accepted",
			Edit{"impl/proxy/footers.go", "if f.err = f.callback(h); f.err == nil {", "if err := f.callback(h); err == nil {"}),
		foundEncrypted("operator=rotation features=swift", "scan-ignores-metadata-key", "metadata from a POST still needs a root secret that is reported as unused", "rotation/needed",
			Edit{"impl/tools/rootsecret/scan/values.go", "atrest.ListingEtagHeader, atrest.UserMetaHeader} {", "atrest.ListingEtagHeader} {"}),
	}
}
