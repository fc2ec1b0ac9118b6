package access

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/base64"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/lib/parsecache"
	"apus/impl/s3/accesspolicy"
	"apus/impl/s3/chunks"
	"apus/impl/s3/imports"
)

// The keys of the settings that affect access, in the sysmeta of cached container and account info.
const (
	PolicyKey       = "s3api-policy"
	PublicAccessKey = "s3api-public-access-block"
	// ImporterKey has the [Identity.ImporterID] of the user whose import has created a bucket (format version 15).
	ImporterKey = "import-user"
	// LocksKey marks an account that has had a bucket with Object Lock.
	LocksKey = "s3api-locks"
)

// RestrictPublicBuckets is the setting of the public access block by which a public policy allows nothing outside the account.
const RestrictPublicBuckets = "RestrictPublicBuckets"

// PackPolicy returns the stored form of a bucket policy. It is verbatim but compressed, because the largest one would
// not otherwise fit in headers. The IDs of the IAM users and roles that it names follow the compressed
// stream, separated by spaces (format version 13). Earlier releases ignore them.
func PackPolicy(text []byte, ids ...string) string {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestCompression) // the level is valid
	_, _ = w.Write(text)                               // in-memory writes cannot fail
	_ = w.Close()
	b.WriteString(strings.Join(ids, " "))
	return base64.StdEncoding.EncodeToString(b.Bytes())
}

// UnpackPolicy is the inverse of PackPolicy.
func UnpackPolicy(stored string) (text []byte, ids []string, err error) {
	packed, err := base64.StdEncoding.DecodeString(stored)
	if err != nil {
		return nil, nil, err
	}
	rest := bytes.NewBuffer(packed) // flate does not read ahead from an io.ByteReader
	text, err = io.ReadAll(io.LimitReader(flate.NewReader(rest), accesspolicy.MaxSize+1))
	return text, strings.Fields(rest.String()), err
}

// Settings parses the settings of buckets, and caches their policies. The zero value is ready to use.
type Settings struct {
	policies parsecache.Cache[accesspolicy.Policy]
}

// Of returns the access settings of the bucket name, given its container info. A policy that cannot be parsed denies
// everything, since it is unknown what it was meant to deny. While an import is filling the bucket, only the policy's
// Deny statements apply, because an Allow would reveal a half-copied bucket.
func (s *Settings) Of(name string, have *info.ContainerInfo, log *slog.Logger) Bucket {
	b := Bucket{Versioned: have.VersionsContainer() != "" || have.Sysmeta["versions-enabled"] != "", Archived: have.HasArchive()}
	stored := chunks.JoinSysmeta(have.Sysmeta, PolicyKey)
	if stored == "" {
		return b
	}
	b.RestrictsPublic = slices.Contains(strings.Fields(have.Sysmeta[PublicAccessKey]), RestrictPublicBuckets)
	var err error
	b.Policy, err = s.policies.Get(name, stored, func() (*accesspolicy.Policy, int, error) {
		text, ids, err := UnpackPolicy(stored)
		if err != nil {
			return nil, 0, err
		}
		rules, err := accesspolicy.Parse(text, name)
		if err == nil {
			rules.Bind(ids)
		}
		return rules, len(text), err
	})
	if err != nil {
		log.Error("cannot parse the bucket policy; denying all requests", "bucket", name, "err", err)
		b.Policy = accesspolicy.DenyAll()
	}
	if have.Sysmeta[imports.ClosedKey] != "" {
		b.Policy = b.Policy.OnlyDenies()
	}
	return b
}

// IsImporter reports whether a request belongs to the import that is filling a bucket (see package imports). source is
// the import source that the request names, and owner whether the sender owns the account.
//
// Callers exempt such a request from the bucket's policy, which could otherwise keep the import from finishing. Naming
// the right source is therefore not enough. The sender must have begun the import, or be someone who could remove the
// policy anyway: root, or an owner in tempauth or Keystone.
func IsImporter(bucket *info.ContainerInfo, source string, who *Identity, owner bool) bool {
	switch {
	case source == "" || source != bucket.Sysmeta[imports.ClosedKey]:
		return false
	case who.Root, who.Class == Configured && owner:
		return true
	}
	return who.ImporterID() != "" && who.ImporterID() == bucket.Sysmeta[ImporterKey]
}

// ImporterID returns the name under which a bucket remembers who has begun its import. The sessions of a user or role share it.
func (who *Identity) ImporterID() string {
	return url.QueryEscape(cmp.Or(who.Principal.ID, who.Principal.Key))
}
