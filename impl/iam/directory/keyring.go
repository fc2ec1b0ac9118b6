package directory

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
)

// Keyring seals values with its first secret, and opens them with any.
//
// A sealed value is the byte 1, a random salt of 24 bytes, and the value in JSON under AES-256-GCM. The key is derived by
// HKDF-SHA256 from the secret, the salt and the value's purpose. It is used once, so the nonce is zero.
type Keyring [][]byte

const (
	sealVersion = 1
	saltSize    = 24
	nonceSize   = 12
)

// ErrSealed means that no secret of a keyring has sealed a value for its purpose.
var ErrSealed = errors.New("it was sealed with another secret, or is damaged")

// aead returns the cipher for one sealed value, with a key derived as [Keyring] describes.
func aead(secret, salt []byte, purpose string) cipher.AEAD {
	key, _ := hkdf.Key(sha256.New, secret, salt, purpose, 32) // none of these fails with these sizes
	block, _ := aes.NewCipher(key)
	gcm, _ := cipher.NewGCM(block)
	return gcm
}

// Seal encrypts and authenticates a value, which must be one that JSON can encode.
func (k Keyring) Seal(purpose string, value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic("directory: " + err.Error())
	}
	out := make([]byte, 1+saltSize)
	out[0] = sealVersion
	_, _ = rand.Read(out[1:]) // it never fails
	return aead(k[0], out[1:], purpose).Seal(out, make([]byte, nonceSize), text, nil)
}

// Open is the inverse of Seal.
func (k Keyring) Open(purpose string, sealed []byte, value any) error {
	if len(sealed) <= saltSize || sealed[0] != sealVersion {
		return ErrSealed
	}
	for _, secret := range k {
		if text, err := aead(secret, sealed[1:1+saltSize], purpose).Open(nil, make([]byte, nonceSize), sealed[1+saltSize:], nil); err == nil {
			return json.Unmarshal(text, value)
		}
	}
	return ErrSealed
}
