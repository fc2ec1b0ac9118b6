// Package swift defines the basic types shared by all other packages: paths, timestamps, the
// hash that places a path on the ring, limits, and the error type. It depends on no other apus
// package.
package swift

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"strings"
)

// Path names an account, a container or an object. Empty parts are absent; an Object requires
// a Container. Parts are not percent-encoded.
type Path struct {
	Account, Container, Object string
}

// ParsePath splits "/a", "/a/c" or "/a/c/o/with/slashes".
func ParsePath(s string) (Path, error) {
	rest, ok := strings.CutPrefix(s, "/")
	if !ok {
		return Path{}, E("swift.ParsePath", s, Invalid, errors.New("does not start with a slash"))
	}
	var p Path
	p.Account, rest, _ = strings.Cut(rest, "/")
	p.Container, p.Object, _ = strings.Cut(rest, "/")
	if p.Account == "" || p.Container == "" && p.Object != "" {
		return Path{}, E("swift.ParsePath", s, Invalid, errors.New("has an empty account or container"))
	}
	return p, nil
}

// String returns "/a", "/a/c" or "/a/c/o", not percent-encoded.
func (p Path) String() string {
	switch {
	case p.Container == "":
		return "/" + p.Account
	case p.Object == "":
		return "/" + p.Account + "/" + p.Container
	}
	return "/" + p.Account + "/" + p.Container + "/" + p.Object
}

// IsAccount reports whether p names an account and nothing below it.
func (p Path) IsAccount() bool { return p.Container == "" }

// IsContainer reports whether p names a container.
func (p Path) IsContainer() bool { return p.Container != "" && p.Object == "" }

// IsObject reports whether p names an object.
func (p Path) IsObject() bool { return p.Object != "" }

// Parent returns the container of an object or the account of a container. The parent of an
// account is the account itself.
func (p Path) Parent() Path {
	if p.IsObject() {
		return Path{Account: p.Account, Container: p.Container}
	}
	return Path{Account: p.Account}
}

// Hash is the MD5 that places a path on the ring and on disk.
type Hash [md5.Size]byte

// String returns the 32 lower-case hexadecimal digits.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Suffix returns the name of the suffix directory within the partition: the last three
// hexadecimal digits.
func (h Hash) Suffix() string { return h.String()[29:] }

// Hasher hashes paths with the cluster's secret prefix and suffix
// ([swift-hash] of swift.conf). It is immutable.
type Hasher struct{ prefix, suffix string }

// NewHasher returns a Hasher. At least one of prefix and suffix must be set.
func NewHasher(prefix, suffix string) (Hasher, error) {
	if prefix == "" && suffix == "" {
		return Hasher{}, E("swift.NewHasher", "", Invalid, errors.New(
			"swift_hash_path_prefix and swift_hash_path_suffix are both empty; set one in [swift-hash] of swift.conf"))
	}
	return Hasher{prefix, suffix}, nil
}

// Hash returns md5(prefix + "/a[/c[/o]]" + suffix).
func (h Hasher) Hash(p Path) Hash {
	return md5.Sum([]byte(h.prefix + p.String() + h.suffix))
}

// Fingerprint returns eight hexadecimal digits that tell Hashers with different prefixes or suffixes apart.
func (h Hasher) Fingerprint() string { return h.Hash(Path{Account: ".fingerprint"}).String()[:8] }

// RecordsAccount holds the records and intents of versioned keys.
const RecordsAccount = ".versioning"

// EventsAccount holds the queues of event notifications.
const EventsAccount = ".events"

// HoldsQueues reports whether clients' writes wait for the rows of an account's containers. These are never sharded, and are
// exempt from fallocate_reserve, because deletions need them.
func HoldsQueues(account string) bool { return account == RecordsAccount || account == EventsAccount }

// UploadsAccount holds the records and hints of multipart uploads. Deleting parts needs them, so they are exempt from fallocate_reserve.
const UploadsAccount = ".s3_multipart"

// IdentitiesAccount holds the users, keys and policies of the iam filter.
const IdentitiesAccount = ".iam"
