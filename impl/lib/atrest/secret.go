package atrest

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"apus/impl/swift"
)

// hidden holds bytes that cannot be printed or marshaled. They are in a closure because package
// fmt reads unexported fields without calling their methods.
type hidden struct{ bytes func() []byte }

const redacted = "(secret)"

func hide(b []byte) hidden { return hidden{func() []byte { return b }} }

// Format prints a placeholder.
func (hidden) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// MarshalText returns a placeholder.
func (hidden) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// Secret is a root secret. It cannot be printed or marshaled.
type Secret struct{ hidden }

// MinSecretSize is the least length of a root secret, in bytes.
const MinSecretSize = 32

// NewSecret returns a root secret with a copy of raw.
func NewSecret(raw []byte) (Secret, error) {
	if len(raw) < MinSecretSize {
		return Secret{}, fmt.Errorf("a root secret must have at least %d bytes, not %d", MinSecretSize, len(raw))
	}
	return Secret{hide(slices.Clone(raw))}, nil
}

// ParseSecret decodes a root secret from base64, which may have line breaks.
func ParseSecret(text string) (Secret, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil { // Python ignores surplus padding
		if raw, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n")); err != nil {
			return Secret{}, errors.New("a root secret must be in base64")
		}
	}
	return NewSecret(raw)
}

// derive returns the key of a path.
func (s Secret) derive(path string) Key { return Key{hide(s.mac(path))} }

// Secrets is an immutable set of root secrets by ID. The empty ID is that of the option without
// a suffix. New data is encrypted with the active secret.
type Secrets struct {
	byID    map[string]Secret
	active  string
	version Version
}

// NewSecrets returns a set whose new key IDs have the given version.
func NewSecrets(byID map[string]Secret, active string, version Version) (*Secrets, error) {
	if _, ok := byID[active]; !ok {
		return nil, &UnknownSecretError{active}
	}
	if !version.Known() {
		return nil, fmt.Errorf("unknown key ID version %q", version)
	}
	return &Secrets{maps.Clone(byID), active, version}, nil
}

// IDs returns the IDs of all secrets, sorted.
func (s *Secrets) IDs() []string { return slices.Sorted(maps.Keys(s.byID)) }

// Active returns the ID of the active secret.
func (s *Secrets) Active() string { return s.active }

// Or returns s with those secrets of fallback whose IDs it lacks. fallback may be nil.
func (s *Secrets) Or(fallback *Secrets) *Secrets {
	if fallback == nil || fallback == s {
		return s
	}
	both := &Secrets{maps.Clone(fallback.byID), s.active, s.version}
	maps.Copy(both.byID, s.byID)
	return both
}

// UnknownSecretError reports that a root secret is not in the set.
type UnknownSecretError struct{ ID string }

func (e *UnknownSecretError) Error() string {
	if e.ID == "" {
		return "the root secret without an ID is not configured"
	}
	return fmt.Sprintf("the root secret with ID %q is not configured", e.ID)
}

// Keys are the keys of one object.
type Keys struct {
	ID        KeyID
	Container Key
	Object    Key // the zero value if only a container was given
}

// ActiveKeys returns the keys with which new data of an object is encrypted.
func (s *Secrets) ActiveKeys(p swift.Path) Keys {
	return deriveKeys(s.byID[s.active], NewKeyID(s.version, p, s.active), p)
}

// AllKeys returns the keys of an object under each secret, in order of ID.
func (s *Secrets) AllKeys(p swift.Path) []Keys {
	var all []Keys
	for _, id := range s.IDs() {
		all = append(all, deriveKeys(s.byID[id], NewKeyID(s.version, p, id), p))
	}
	return all
}

// Keys returns the keys that a stored key ID names. at is where the ID was found: the object or,
// for a listing row, the container. The zero KeyID names the active keys, as in Swift.
func (s *Secrets) Keys(id KeyID, at swift.Path) (Keys, error) {
	if id == (KeyID{}) {
		return s.ActiveKeys(at), nil
	}
	p, err := id.resolve(at)
	if err != nil {
		return Keys{}, err
	}
	secret, ok := s.byID[id.SecretID]
	if !ok {
		return Keys{}, &UnknownSecretError{id.SecretID}
	}
	return deriveKeys(secret, id, p), nil
}

func deriveKeys(secret Secret, id KeyID, p swift.Path) Keys {
	keys := Keys{ID: id, Container: secret.derive("/" + p.Account + "/" + p.Container)}
	if p.Object != "" {
		keys.Object = secret.derive(id.Version.objectPath(p))
	}
	return keys
}
