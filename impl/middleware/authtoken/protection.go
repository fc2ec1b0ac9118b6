package authtoken

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"apus/impl/config"
)

// protection is memcache_security_strategy with its secret. The zero value is no protection.
//
// In keystonemiddleware's format, the HMAC-SHA-384 of the token and the strategy's name yields
// three 16-byte keys: the entry's name, a MAC key and an AES key. The value is the base64 of an
// HMAC-SHA-384, followed by the base64 text that it authenticates. That text encodes the
// document or, with ENCRYPT, an IV and the document in AES-CBC with PKCS #7 padding.
type protection struct {
	strategy string
	secret   []byte
}

const (
	strategyMAC     = "MAC"
	strategyEncrypt = "ENCRYPT"
)

func readProtection(opts *config.Section) protection {
	p := protection{strings.ToUpper(opts.String("memcache_security_strategy", "")), []byte(opts.String("memcache_secret_key", ""))}
	switch {
	case p.strategy == "" || p.strategy == "NONE":
		return protection{}
	case p.strategy != strategyMAC && p.strategy != strategyEncrypt:
		opts.Fail("memcache_security_strategy", "must be None, MAC or ENCRYPT")
	case len(p.secret) == 0:
		opts.Fail("memcache_secret_key", "must be set with memcache_security_strategy")
	}
	return p
}

// entryKeys are the name and the keys of one token's entry. Unused keys are nil.
type entryKeys struct {
	name     string
	mac, aes []byte
}

func (p protection) keys(token string) entryKeys {
	if p.strategy == "" {
		return entryKeys{name: fmt.Sprintf("tokens/%x", sha256.Sum256([]byte(token)))}
	}
	digest := sum(p.secret, []byte(token+p.strategy))
	// The name contains Python's notation for bytes.
	k := entryKeys{name: "tokens/b'" + base64.StdEncoding.EncodeToString(digest[:16]) + "'", mac: digest[16:32]}
	if p.strategy == strategyEncrypt {
		k.aes = digest[32:]
	}
	return k
}

func sum(key, text []byte) []byte {
	h := hmac.New(sha512.New384, key)
	h.Write(text)
	return h.Sum(nil)
}

func (k entryKeys) sign(text []byte) []byte {
	return base64.StdEncoding.AppendEncode(nil, sum(k.mac, text))
}

func (k entryKeys) block() cipher.Block {
	block, _ := aes.NewCipher(k.aes) // the key has a valid length
	return block
}

// seal returns the value that stores a document.
func (k entryKeys) seal(document []byte) []byte {
	if k.mac == nil {
		return document
	}
	if k.aes != nil {
		padding := aes.BlockSize - len(document)%aes.BlockSize
		document = slices.Concat(make([]byte, aes.BlockSize), document, bytes.Repeat([]byte{byte(padding)}, padding))
		iv, blocks := document[:aes.BlockSize], document[aes.BlockSize:]
		_, _ = rand.Read(iv) // never fails
		cipher.NewCBCEncrypter(k.block(), iv).CryptBlocks(blocks, blocks)
	}
	text := base64.StdEncoding.AppendEncode(nil, document)
	return append(k.sign(text), text...)
}

// open returns the document in a value, or nil if the value is not authentic.
func (k entryKeys) open(value []byte) []byte {
	const signatureLength = sha512.Size384 / 3 * 4
	if k.mac == nil {
		return value
	}
	if len(value) < signatureLength || !hmac.Equal(value[:signatureLength], k.sign(value[signatureLength:])) {
		return nil
	}
	data, err := base64.StdEncoding.AppendDecode(nil, value[signatureLength:])
	switch {
	case err != nil:
		return nil
	case k.aes == nil:
		return data
	case len(data) < 2*aes.BlockSize || len(data)%aes.BlockSize != 0:
		return nil
	}
	iv, blocks := data[:aes.BlockSize], data[aes.BlockSize:]
	cipher.NewCBCDecrypter(k.block(), iv).CryptBlocks(blocks, blocks)
	return blocks[:max(len(blocks)-int(blocks[len(blocks)-1]), 0)]
}
