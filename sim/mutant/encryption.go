package mutant

// foundEncrypted returns a bug for runs that encrypt, and have some further options.
func foundEncrypted(hints, name, bug, property string, edits ...Edit) Mutant {
	return foundWith("random", "encryption=keymaster profile=calm "+hints, name, bug, property, edits...)
}

// encryptionBugs returns bugs in encryption at rest and in the retirement of root secrets.
func encryptionBugs() []Mutant {
	const write = "impl/middleware/encryption/write.go"
	return []Mutant{
		foundEncrypted("operator=none features=swift", "encryption-skips-chunked", "a body of unknown length is stored unencrypted", "plaintext/body",
			Edit{write, "		if c.req.Method == http.MethodPut {\n", "		if c.req.Method == http.MethodPut && c.req.ContentLength >= 0 {\n"}),
		foundEncrypted("operator=none features=swift", "encryption-skips-post", "the metadata of a POST is stored unencrypted", "plaintext/metadata",
			Edit{write, "c.enabled && c.req.Method != http.MethodDelete {", "c.enabled && c.req.Method == http.MethodPut {"}),
		foundEncrypted("operator=none features=swift", "encryption-skips-listing", "container databases get the MD5 of the plaintext", "plaintext/etag",
			Edit{write, "if u.storedRow = keys.EncryptListingEtag(etag);", "if u.storedRow = etag;"}),
		foundEncrypted("operator=none features=swift", "encryption-private-format", "bodies are encrypted in a way that only apus can decrypt", "encryption/format",
			Edit{"impl/lib/atrest/object.go", "b.Key.Stream(b.IV, offset)", "b.Key.Stream(b.IV, offset+16)"}),
		foundEncrypted("operator=none features=swift", "encryption-logs-secret", "the keymaster logs its options", "log/secret",
			Edit{"impl/middleware/keymaster/configured.go", "func readSecrets(_ *host.Host, opts *config.Section) (Source, error) {\n",
				"func readSecrets(h *host.Host, opts *config.Section) (Source, error) {\n	h.Log.Info(\"keymaster\", \"options\", SecretOptions(opts, secretOption))\n"}),
		foundEncrypted("operator=rotation features=swift", "rewrap-skips-meta-files", "the metadata of a POST is neither rewrapped nor counted", "rotation/needed",
			Edit{"impl/tools/rootsecret/scan/objects.go", "!ok || name.Ext != diskfile.ExtData && name.Ext != diskfile.ExtMeta", "!ok || name.Ext != diskfile.ExtData"}),
		foundEncrypted("operator=rotation features=swift", "rewrap-keeps-rows", "rows are counted but never rewrapped", "rotation/stuck",
			Edit{"impl/tools/rootsecret/scan/containers.go", "it.readOnly = store.IsHidden(file)", "it.readOnly = true"}),
	}
}
