package atrest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"math/bits"
)

// KeySize is the length of a key in bytes.
const KeySize = 32

// IV is the initial value of the counter. A key must never encrypt two texts with the same IV.
type IV [aes.BlockSize]byte

// NewIV returns a random IV.
func NewIV() (iv IV) {
	_, _ = rand.Read(iv[:]) // never fails
	return iv
}

// Key is an AES-256 key. It cannot be printed or marshaled.
type Key struct{ hidden }

// NewKey returns a random key.
func NewKey() Key {
	b := make([]byte, KeySize)
	_, _ = rand.Read(b) // never fails
	return Key{hide(b)}
}

// Stream returns the cipher that encrypts or decrypts a text from the byte at offset onwards.
func (k Key) Stream(iv IV, offset int64) cipher.Stream {
	block, err := aes.NewCipher(k.bytes())
	if err != nil || offset < 0 {
		panic("atrest: invalid key size or negative offset")
	}
	low, carry := bits.Add64(binary.BigEndian.Uint64(iv[8:]), uint64(offset/aes.BlockSize), 0)
	binary.BigEndian.PutUint64(iv[:8], binary.BigEndian.Uint64(iv[:8])+carry)
	binary.BigEndian.PutUint64(iv[8:], low)
	stream := cipher.NewCTR(block, iv[:])
	if n := offset % aes.BlockSize; n > 0 {
		skipped := make([]byte, n)
		stream.XORKeyStream(skipped, skipped)
	}
	return stream
}

// xor returns text encrypted or decrypted.
func (k Key) xor(iv IV, text []byte) []byte {
	out := make([]byte, len(text))
	k.Stream(iv, 0).XORKeyStream(out, text)
	return out
}

// WrappedKey is an encrypted key.
type WrappedKey struct {
	IV  IV
	Key [KeySize]byte
}

// Wrap encrypts another key.
func (k Key) Wrap(other Key, iv IV) WrappedKey {
	return WrappedKey{iv, [KeySize]byte(k.xor(iv, other.bytes()))}
}

// Unwrap decrypts a key. It cannot detect that k is the wrong key.
func (k Key) Unwrap(w WrappedKey) Key { return Key{hide(k.xor(w.IV, w.Key[:]))} }

// EtagMAC returns the value of EtagMACHeader, by which object servers evaluate conditions.
func (k Key) EtagMAC(etag string) string { return base64.StdEncoding.EncodeToString(k.mac(etag)) }

func (h hidden) mac(text string) []byte {
	m := hmac.New(sha256.New, h.bytes())
	m.Write([]byte(text))
	return m.Sum(nil)
}
