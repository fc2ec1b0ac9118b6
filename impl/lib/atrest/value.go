package atrest

import (
	"encoding/base64"
	"errors"
	"strings"
)

// Value is an encrypted header value or listing hash.
type Value struct {
	Ciphertext []byte
	IV         IV
	KeyID      KeyID // set only in ListingEtagHeader and listing rows
}

// ValueMarker occurs in every encrypted value.
const ValueMarker = "swift_meta="

// ErrNotEncrypted is the error of ParseValue for a value without crypto-meta.
var ErrNotEncrypted = errors.New("value has no crypto-meta")

// Encrypt encrypts a value.
func (k Key) Encrypt(plaintext string, iv IV) Value {
	return Value{Ciphertext: k.xor(iv, []byte(plaintext)), IV: iv}
}

// Decrypt decrypts a value. It cannot detect that k is the wrong key.
func (k Key) Decrypt(v Value) string { return string(k.xor(v.IV, v.Ciphertext)) }

// String returns the stored form.
func (v Value) String() string {
	return base64.StdEncoding.EncodeToString(v.Ciphertext) + "; " + ValueMarker + Meta{IV: &v.IV, KeyID: v.KeyID}.String()
}

// IsEncryptedValue reports whether text has crypto-meta, valid or not.
func IsEncryptedValue(text string) bool {
	_, _, ok := splitValue(text)
	return ok
}

// ParseValue parses the stored form. Errors do not quote it.
func ParseValue(text string) (Value, error) {
	encoded, meta, ok := splitValue(text)
	if !ok {
		return Value{}, ErrNotEncrypted
	}
	m, err := ParseMeta(meta)
	if err != nil {
		return Value{}, err
	}
	if m.IV == nil {
		return Value{}, errors.New("crypto-meta has no IV")
	}
	ciphertext, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return Value{}, errors.New("encrypted value is not in base64")
	}
	return Value{ciphertext, *m.IV, m.KeyID}, nil
}

// splitValue returns what precedes the parameters of text, and the parameter swift_meta.
func splitValue(text string) (encoded, meta string, ok bool) {
	encoded, params, _ := strings.Cut(text, ";")
	for param := range strings.SplitSeq(params, ";") {
		if meta, ok := strings.CutPrefix(strings.TrimSpace(param), ValueMarker); ok {
			return strings.TrimSpace(encoded), meta, true
		}
	}
	return "", "", false
}
