package check

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// The stored headers of encryption at rest.
const (
	bodyMetaHeader    = "X-Object-Sysmeta-Crypto-Body-Meta"
	cryptoEtagHeader  = "X-Object-Sysmeta-Crypto-Etag"
	listingEtagHeader = "X-Object-Sysmeta-Container-Update-Override-Etag"
	userMetaHeader    = "X-Object-Transient-Sysmeta-Crypto-Meta"
	cryptoMetaMarker  = "; swift_meta="
)

// RootSecrets holds root secrets by ID. Its methods read Swift's encrypted format without any code
// of the encryption filter, so that they are an independent check of that format.
type RootSecrets map[string][]byte

// Decrypt gives the records and rows their plaintext digests and metadata, so that all other
// checks apply to them. It fills in seen.Undecryptable.
func (s RootSecrets) Decrypt(seen *Seen) {
	fail := func(name string, where any, err error) {
		if err != nil {
			seen.Undecryptable = append(seen.Undecryptable, Violation{Property: "encryption", Kind: "format", Path: name, Text: fmt.Sprintf("on %v: %v", where, err)})
		}
	}
	for i := range seen.Records {
		r := &seen.Records[i]
		if !r.Tombstone && r.Damage == "" && (r.ciphertext != nil || !strings.HasPrefix(r.Metadata["name"], "/.")) { // internal accounts need not be encrypted
			fail(r.Metadata["name"], r.Device, errors.Join(s.decryptBody(r), s.decryptUserMeta(r)))
		}
		r.ciphertext = nil
	}
	for i := range seen.Rows {
		r := &seen.Rows[i]
		if strings.Contains(r.ETag, cryptoMetaMarker) {
			var err error
			r.ETag, err = s.decryptListingEtag(r.ETag)
			fail("/"+r.Account+"/"+r.Container+"/"+r.Name, r.Device, err)
		}
	}
}

func (s RootSecrets) decryptBody(r *Record) error {
	if r.Size == 0 {
		return nil
	}
	m, key, err := s.objectKey(r, bodyMetaHeader)
	if err != nil {
		return err
	}
	bodyKey, err := ctr(key, m.BodyKey.IV, m.BodyKey.Key)
	if err != nil {
		return fmt.Errorf("the body key: %w", err)
	}
	body, err := ctr(bodyKey, m.IV, r.ciphertext)
	if err != nil {
		return fmt.Errorf("the body: %w", err)
	}
	sum := md5.Sum(body)
	r.MD5 = hex.EncodeToString(sum[:])
	if etag, err := decryptValue(key, r.Metadata[cryptoEtagHeader]); etag != r.MD5 {
		return errors.Join(fmt.Errorf("the ETag decrypts to %q, but the body to one with MD5 %s", etag, r.MD5), err)
	}
	if r.Metadata[cryptoEtagHeader+"-Mac"] != base64.StdEncoding.EncodeToString(hmacSHA256(key, r.MD5)) {
		return errors.New("the MAC of the ETag is wrong")
	}
	if etag, err := s.decryptListingEtag(r.Metadata[listingEtagHeader]); !strings.HasPrefix(etag, r.MD5) {
		return errors.Join(fmt.Errorf("the hash for the listing decrypts to %q, but the body has MD5 %s", etag, r.MD5), err)
	}
	return nil
}

func (s RootSecrets) decryptUserMeta(r *Record) error {
	for _, name := range slices.Sorted(maps.Keys(r.Metadata)) {
		short, ok := strings.CutPrefix(name, userMetaHeader+"-")
		if !ok {
			continue
		}
		_, key, err := s.objectKey(r, userMetaHeader)
		if err == nil {
			r.Metadata["X-Object-Meta-"+short], err = decryptValue(key, r.Metadata[name])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (s RootSecrets) decryptListingEtag(value string) (string, error) {
	_, text, _ := strings.Cut(value, cryptoMetaMarker)
	m, err := parseCryptoMeta(text)
	if err != nil {
		return "", err
	}
	parts := strings.SplitN(m.path(), "/", 4)
	key, err := s.key(m, strings.Join(parts[:min(len(parts), 3)], "/"))
	if err != nil {
		return "", err
	}
	return decryptValue(key, value)
}

// objectKey returns the crypto-meta in a header of r, and the object key that it names.
func (s RootSecrets) objectKey(r *Record, header string) (m cryptoMeta, key []byte, err error) {
	if m, err = parseCryptoMeta(r.Metadata[header]); err != nil {
		return m, nil, fmt.Errorf("%s: %w", header, err)
	}
	if m.path() != r.Metadata["name"] {
		return m, nil, fmt.Errorf("%s names the key of %q", header, m.path())
	}
	key, err = s.key(m, m.path())
	return m, key, err
}

func (s RootSecrets) key(m cryptoMeta, path string) ([]byte, error) {
	secret, ok := s[m.KeyID.SecretID]
	if !ok {
		return nil, fmt.Errorf("there is no root secret %q", m.KeyID.SecretID)
	}
	return hmacSHA256(secret, path), nil
}

type cryptoMeta struct {
	Cipher  string
	IV      []byte
	BodyKey struct{ IV, Key []byte } `json:"body_key"`
	KeyID   struct {
		Path, V  string
		SecretID string `json:"secret_id"`
	} `json:"key_id"`
}

func parseCryptoMeta(text string) (m cryptoMeta, err error) {
	plain, err := url.QueryUnescape(text)
	if err != nil || json.Unmarshal([]byte(plain), &m) != nil || m.Cipher != "AES_CTR_256" {
		return m, fmt.Errorf("%q is not crypto-meta", text)
	}
	return m, nil
}

// path returns the path of the key ID. Before version 3, each character stands for one byte.
func (m cryptoMeta) path() string {
	if m.KeyID.V == "3" {
		return m.KeyID.Path
	}
	var raw []byte
	for _, c := range m.KeyID.Path {
		raw = append(raw, byte(c))
	}
	return string(raw)
}

func decryptValue(key []byte, value string) (string, error) {
	encoded, text, _ := strings.Cut(value, cryptoMetaMarker)
	m, err := parseCryptoMeta(text)
	if err != nil {
		return "", err
	}
	raw, err := base64.StdEncoding.DecodeString(encoded)
	if err == nil {
		raw, err = ctr(key, m.IV, raw)
	}
	return string(raw), err
}

func ctr(key, iv, in []byte) ([]byte, error) {
	block, err := aes.NewCipher(key)
	if err != nil || len(key) != 32 || len(iv) != aes.BlockSize {
		return nil, fmt.Errorf("the key has %d bytes and the IV %d", len(key), len(iv))
	}
	out := make([]byte, len(in))
	cipher.NewCTR(block, iv).XORKeyStream(out, in)
	return out, nil
}

func hmacSHA256(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// NeedsOtherSecret reports whether text has a key ID that does not name the root secret id, which
// must not be empty.
func NeedsOtherSecret(text, id string) bool {
	return strings.Count(text, url.QueryEscape(`"key_id"`)) != strings.Count(text, url.QueryEscape(`"secret_id": "`+id+`"`))
}
