package atrest

import (
	"crypto/cipher"
	"crypto/hmac"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"apus/impl/swift"
)

// plainPrefix is the prefix of user metadata that is not encrypted.
const plainPrefix = "X-Object-Meta-"

// ErrWrongSecret reports that the root secret with a stored ID is not the one that encrypted the
// data, or that the stored metadata is damaged.
var ErrWrongSecret = errors.New("the root secret differs from the one that encrypted the data")

// Body holds the parameters of an object's body.
type Body struct {
	Keys Keys
	Key  Key // the body key
	IV   IV
	Etag string // the MD5 of the plaintext
}

// NewBody returns random parameters for a new body. The caller sets Etag.
func NewBody(keys Keys) Body { return Body{Keys: keys, Key: NewKey(), IV: NewIV()} }

// RepeatableBody is like NewBody, but returns the same parameters for every write of an object
// with one timestamp and ETag. The caller must verify that the body has that ETag.
func RepeatableBody(keys Keys, at swift.Timestamp, etag string) Body {
	// No header has a NUL, so a client cannot make the filter reveal these as the MAC of an ETag.
	write := "\x00" + at.Internal() + "\x00" + etag
	return Body{Keys: keys, Key: Key{hide(keys.Object.mac("key" + write))}, IV: IV(keys.Object.mac("iv" + write))}
}

// Stream returns the cipher for the body from the byte at offset onwards.
func (b Body) Stream(offset int64) cipher.Stream { return b.Key.Stream(b.IV, offset) }

// Store sets BodyMetaHeader, EtagHeader and EtagMACHeader.
func (b Body) Store(h http.Header) {
	object := b.Keys.Object
	wrapped := object.Wrap(b.Key, NewIV())
	h[BodyMetaHeader] = []string{Meta{IV: &b.IV, BodyKey: &wrapped, KeyID: b.Keys.ID}.String()}
	h[EtagHeader] = []string{object.Encrypt(b.Etag, NewIV()).String()}
	h[EtagMACHeader] = []string{object.EtagMAC(b.Etag)}
}

// OpenBody is the inverse of [Body.Store] for the object at p, whose headers must include
// BodyMetaHeader. It verifies the root secret by the MAC of the ETag.
func (s *Secrets) OpenBody(h http.Header, p swift.Path) (Body, error) {
	m, err := ParseMeta(h.Get(BodyMetaHeader))
	if err == nil && (m.IV == nil || m.BodyKey == nil) {
		err = errors.New("crypto-meta has no IV or no body key")
	}
	if err != nil {
		return Body{}, fmt.Errorf("%s: %w", BodyMetaHeader, err)
	}
	keys, err := s.Keys(m.KeyID, p)
	if err != nil {
		return Body{}, err
	}
	encrypted, err := ParseValue(h.Get(EtagHeader))
	if err != nil {
		return Body{}, fmt.Errorf("%s: %w", EtagHeader, err)
	}
	etag := keys.Object.Decrypt(encrypted)
	if !hmac.Equal([]byte(keys.Object.EtagMAC(etag)), []byte(h.Get(EtagMACHeader))) {
		return Body{}, ErrWrongSecret
	}
	return Body{Keys: keys, Key: keys.Object.Unwrap(*m.BodyKey), IV: *m.IV, Etag: etag}, nil
}

// EncryptUserMeta replaces the user metadata in h with its stored form. The values of a repeated
// header are joined by commas.
func (k Keys) EncryptUserMeta(h http.Header) {
	for _, name := range namesWithPrefix(h, plainPrefix) {
		if value := strings.Join(h[name], ","); value != "" {
			h[UserMetaPrefix+name[len(plainPrefix):]] = []string{k.Object.Encrypt(value, NewIV()).String()}
			h[UserMetaHeader] = []string{Meta{KeyID: k.ID}.String()}
			delete(h, name)
		}
	}
}

// DecryptUserMeta returns the plaintext of the encrypted user metadata of the object at p, as
// X-Object-Meta- headers. The result is nil if there is none.
func (s *Secrets) DecryptUserMeta(h http.Header, p swift.Path) (http.Header, error) {
	names := slices.DeleteFunc(namesWithPrefix(h, UserMetaPrefix), func(name string) bool { return len(h[name]) == 0 || h[name][0] == "" })
	if len(names) == 0 {
		return nil, nil
	}
	m, err := ParseMeta(h.Get(UserMetaHeader))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", UserMetaHeader, err)
	}
	keys, err := s.Keys(m.KeyID, p)
	if err != nil {
		return nil, err
	}
	plain := make(http.Header, len(names))
	for _, name := range names {
		v, err := ParseValue(h[name][0])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		plain[plainPrefix+name[len(UserMetaPrefix):]] = []string{keys.Object.Decrypt(v)}
	}
	return plain, nil
}

func namesWithPrefix(h http.Header, prefix string) (names []string) {
	for name := range h {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// UnknownHash takes the place of a hash that the encryption filter cannot decrypt.
const UnknownHash = "<unknown>"

// Unreadable reports whether the hash in a listing is ciphertext or UnknownHash. It then says
// nothing about the object, not even whether it is a manifest or a symlink.
func Unreadable(hash string) bool { return hash == UnknownHash || IsEncryptedValue(hash) }

// EncryptListingEtag returns the stored form of the hash that a listing shows for the object.
func (k Keys) EncryptListingEtag(etag string) string {
	v := k.Container.Encrypt(etag, NewIV())
	v.KeyID = k.ID
	return v.String()
}

// DecryptListingEtag returns the plaintext of a listing hash found in the container or object at
// p. A hash that is not encrypted is returned unchanged.
func (s *Secrets) DecryptListingEtag(text string, p swift.Path) (string, error) {
	v, err := ParseValue(text)
	if errors.Is(err, ErrNotEncrypted) {
		return text, nil
	}
	if err != nil {
		return "", err
	}
	keys, err := s.Keys(v.KeyID, swift.Path{Account: p.Account, Container: p.Container})
	if err != nil {
		return "", err
	}
	etag := keys.Container.Decrypt(v)
	if !utf8.ValidString(etag) {
		return "", ErrWrongSecret
	}
	return etag, nil
}
