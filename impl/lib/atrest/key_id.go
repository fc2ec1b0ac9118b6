package atrest

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"apus/impl/swift"
)

// Version is the version of a key ID.
type Version string

// The versions differ in how they record the path.
const (
	// Version1 is like Version2, except that an object name that begins with a slash stands for
	// the whole path, both in the ID and in the derivation of the object key.
	Version1 Version = "1"
	// Version2, the default, records each byte of the path as one Latin-1 character. Proxies
	// on Python 2 recorded the path as Version3 does.
	Version2 Version = "2"
	// Version3 records the path as Unicode.
	Version3 Version = "3"
)

// Known reports whether v is one of the three versions.
func (v Version) Known() bool { return v == Version1 || v == Version2 || v == Version3 }

// objectPath returns the text from which an object's key is derived.
func (v Version) objectPath(p swift.Path) string {
	if v == Version1 && strings.HasPrefix(p.Object, "/") {
		return p.Object
	}
	return p.String()
}

// KeyID records how keys were derived. To name the keys of the same object under another root
// secret, change only SecretID.
type KeyID struct {
	Path     string  `json:"path"`
	SecretID string  `json:"secret_id"`
	Version  Version `json:"v"`
}

// maxLatin1 is the most non-ASCII bytes that a new path of Version2 has. Each takes eight bytes in
// crypto-meta, which must fit into a header.
const maxLatin1 = 512

// NewKeyID returns the ID of an object's keys. A path that is too long for Version2 gets Version3,
// which has the same keys.
func NewKeyID(v Version, p swift.Path, secretID string) KeyID {
	path := v.objectPath(p)
	latin1 := fromLatin1(path)
	if v == Version3 || v == Version2 && len(latin1)-len(path) > maxLatin1 {
		return KeyID{Path: path, SecretID: secretID, Version: Version3}
	}
	return KeyID{Path: latin1, SecretID: secretID, Version: v}
}

// resolve returns the path from which the keys were derived. It differs from at if the stored
// form of the object was copied from elsewhere. It has no object if at has none.
func (id KeyID) resolve(at swift.Path) (swift.Path, error) {
	if !id.Version.Known() {
		return swift.Path{}, fmt.Errorf("unknown key ID version %q", id.Version)
	}
	p, err := id.Version.parsePath(id.Path, at)
	if id.Version == Version3 {
		return p, err
	}
	// Only the location tells whether the path is in Latin-1. Version 1 may have taken the
	// account and container from there, which proves nothing about the object name.
	if decoded, ok := toLatin1(id.Path); ok && utf8.ValidString(decoded) && (err != nil || p != at) {
		return id.Version.parsePath(decoded, at)
	}
	return p, err
}

func (v Version) parsePath(path string, at swift.Path) (swift.Path, error) {
	p, err := swift.ParsePath(path)
	if v == Version1 && (path == at.Object || !strings.HasPrefix(path, "/"+at.Account+"/") && !strings.HasPrefix(path, fromLatin1("/"+at.Account+"/"))) {
		p, err = swift.Path{Account: at.Account, Container: at.Container, Object: path}, nil
	}
	if err != nil || p.Container == "" || p.Object == "" && at.Object != "" {
		return swift.Path{}, fmt.Errorf("key ID has the invalid path %q", path)
	}
	if at.Object == "" {
		p.Object = ""
	}
	return p, nil
}

// fromLatin1 returns the string that has one character for each byte of s.
func fromLatin1(s string) string {
	b := make([]byte, 0, len(s))
	for i := range len(s) {
		b = utf8.AppendRune(b, rune(s[i]))
	}
	return string(b)
}

// toLatin1 is the inverse of fromLatin1.
func toLatin1(s string) (string, bool) {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		if r > 0xff {
			return "", false
		}
		b = append(b, byte(r))
	}
	return string(b), true
}
