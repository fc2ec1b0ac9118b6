package scan

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"apus/impl/lib/atrest"
	"apus/impl/swift"
)

// values holds the stored headers of an item. A row has only atrest.ListingEtagHeader.
type values map[string]string

// keyID returns the key ID in one of the three headers that have one. ok is false if the header is
// absent or not encrypted.
func (v values) keyID(header string) (id atrest.KeyID, ok bool, err error) {
	switch text := v[header]; {
	case header == atrest.ListingEtagHeader && atrest.IsEncryptedValue(text):
		var value atrest.Value
		value, err = atrest.ParseValue(text)
		id = value.KeyID
	case header != atrest.ListingEtagHeader && text != "":
		var m atrest.Meta
		m, err = atrest.ParseMeta(text)
		id = m.KeyID
	default:
		return id, false, nil
	}
	if err == nil && id == (atrest.KeyID{}) {
		err = errors.New("crypto-meta has no key ID")
	}
	if err != nil {
		return id, false, fmt.Errorf("%s: %w", header, err)
	}
	return id, true, nil
}

// secrets returns the IDs of the secrets that the values depend on.
func (v values) secrets() (ids []string, err error) {
	for _, header := range [...]string{atrest.BodyMetaHeader, atrest.ListingEtagHeader, atrest.UserMetaHeader} {
		id, ok, herr := v.keyID(header)
		if ok && !slices.Contains(ids, id.SecretID) {
			ids = append(ids, id.SecretID)
		}
		err = errors.Join(err, herr)
	}
	return ids, err
}

// under returns the key ID in a header if it names the secret.
func (v values) under(header, secret string) (atrest.KeyID, bool) {
	id, ok, _ := v.keyID(header) // secrets reports the error
	return id, ok && id.SecretID == secret
}

func (v values) openBody(secrets *atrest.Secrets, name swift.Path) (atrest.Body, error) {
	h := http.Header{}
	for _, header := range [...]string{atrest.BodyMetaHeader, atrest.EtagHeader, atrest.EtagMACHeader} {
		h[header] = []string{v[header]}
	}
	return secrets.OpenBody(h, name)
}

// verifies reports whether the values prove that secrets has the right secret under an ID. It
// returns atrest.ErrWrongSecret if they prove the opposite.
func (v values) verifies(secrets *atrest.Secrets, secret string, name swift.Path) (bool, error) {
	if _, ok := v.under(atrest.BodyMetaHeader, secret); ok {
		_, err := v.openBody(secrets, name)
		return err == nil, err
	}
	if _, ok := v.under(atrest.ListingEtagHeader, secret); !ok {
		return false, nil
	}
	etag, err := secrets.DecryptListingEtag(v[atrest.ListingEtagHeader], name)
	if err == nil && !isText(etag) {
		err = atrest.ErrWrongSecret
	}
	if err != nil || len(etag) < md5Digits {
		return false, err
	}
	_, notHex := hex.DecodeString(etag[:md5Digits]) // a wrong key yields these digits with probability 2^-113
	return notHex == nil, nil
}

const md5Digits = 32

func isText(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl) }

// apply returns the values with everything under the old secret moved to the new one.
func (r *Rewrap) apply(name swift.Path, v values) (values, error) {
	out := maps.Clone(v)
	bodyID, hasBody := v.under(atrest.BodyMetaHeader, r.From)
	if hasBody {
		if err := r.body(out, bodyID, name); err != nil {
			return nil, err
		}
	}
	if id, ok := v.under(atrest.ListingEtagHeader, r.From); ok {
		if err := r.listingEtag(out, id, name); err != nil {
			return nil, err
		}
	}
	if id, ok := v.under(atrest.UserMetaHeader, r.From); ok {
		if err := r.userMeta(out, id, name, hasBody && id == bodyID); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// keys returns the keys that id names, and those of the same path under the new secret.
func (r *Rewrap) keys(id atrest.KeyID, at swift.Path) (from, to atrest.Keys, err error) {
	if from, err = r.Secrets.Keys(id, at); err == nil {
		id.SecretID = r.Secrets.Active()
		to, err = r.Secrets.Keys(id, at)
	}
	return from, to, err
}

func (r *Rewrap) body(v values, id atrest.KeyID, name swift.Path) error {
	body, err := v.openBody(r.Secrets, name)
	if err != nil {
		return err
	}
	_, to, err := r.keys(id, name)
	if err != nil {
		return err
	}
	m, _ := atrest.ParseMeta(v[atrest.BodyMetaHeader]) // openBody has parsed both
	etag, _ := atrest.ParseValue(v[atrest.EtagHeader])
	wrapped := to.Object.Wrap(body.Key, m.BodyKey.IV)
	v[atrest.BodyMetaHeader] = atrest.Meta{IV: m.IV, BodyKey: &wrapped, KeyID: to.ID}.String()
	v[atrest.EtagHeader] = to.Object.Encrypt(body.Etag, etag.IV).String()
	v[atrest.EtagMACHeader] = to.Object.EtagMAC(body.Etag)
	return nil
}

func (r *Rewrap) listingEtag(v values, id atrest.KeyID, name swift.Path) error {
	from, to, err := r.keys(id, swift.Path{Account: name.Account, Container: name.Container})
	if err != nil {
		return err
	}
	old, _ := atrest.ParseValue(v[atrest.ListingEtagHeader]) // it has a key ID
	etag := from.Container.Decrypt(old)
	if !isText(etag) {
		return atrest.ErrWrongSecret
	}
	value := to.Container.Encrypt(etag, old.IV)
	value.KeyID = to.ID
	v[atrest.ListingEtagHeader] = value.String()
	return nil
}

// userMeta re-encrypts the user metadata. Unless a MAC has verified its key, it refuses values
// that look random; clients may store any text, in any encoding.
func (r *Rewrap) userMeta(v values, id atrest.KeyID, name swift.Path, verified bool) error {
	from, to, err := r.keys(id, name)
	if err != nil {
		return err
	}
	for _, header := range slices.Sorted(maps.Keys(v)) {
		if !strings.HasPrefix(header, atrest.UserMetaPrefix) || v[header] == "" {
			continue
		}
		old, err := atrest.ParseValue(v[header])
		if err != nil {
			return fmt.Errorf("%s: %w", header, err)
		}
		text := from.Object.Decrypt(old)
		if !verified && !utf8.ValidString(text) && strings.ContainsFunc(text, func(c rune) bool { return c < ' ' && c != '\t' }) {
			return fmt.Errorf("%s: %w", header, atrest.ErrWrongSecret)
		}
		v[header] = to.Object.Encrypt(text, old.IV).String()
	}
	v[atrest.UserMetaHeader] = atrest.Meta{KeyID: to.ID}.String()
	return nil
}
