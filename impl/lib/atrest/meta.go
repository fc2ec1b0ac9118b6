package atrest

import (
	"encoding/base64"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strings"

	"apus/impl/lib/pyjson"
	"apus/impl/swift"
)

// Meta is crypto-meta: the parameters of one encryption. Absent fields are nil or zero.
type Meta struct {
	IV      *IV
	BodyKey *WrappedKey
	KeyID   KeyID
}

// String returns the stored form, which is byte for byte that of Python Swift.
func (m Meta) String() string {
	b := append(make([]byte, 0, 256), '{')
	if m.BodyKey != nil {
		b = appendBase64(append(b, `"body_key": {"iv": `...), m.BodyKey.IV[:])
		b = appendBase64(append(b, `, "key": `...), m.BodyKey.Key[:])
		b = append(b, "}, "...)
	}
	b = append(b, `"cipher": "`+Cipher+`"`...)
	if m.IV != nil {
		b = appendBase64(append(b, `, "iv": `...), m.IV[:])
	}
	if id := m.KeyID; id != (KeyID{}) {
		b = pyjson.AppendString(append(b, `, "key_id": {"path": `...), id.Path)
		if id.SecretID != "" {
			b = pyjson.AppendString(append(b, `, "secret_id": `...), id.SecretID)
		}
		b = append(pyjson.AppendString(append(b, `, "v": `...), string(id.Version)), '}')
	}
	return strings.ReplaceAll(swift.Quote(string(append(b, '}')), " "), " ", "+")
}

func appendBase64(b, raw []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(b, '"'), raw), '"')
}

// ParseMeta parses the stored form. Errors do not quote it.
func ParseMeta(text string) (Meta, error) {
	var stored struct {
		BodyKey *struct {
			IV  []byte `json:"iv"`
			Key []byte `json:"key"`
		} `json:"body_key"`
		Cipher string `json:"cipher"`
		IV     []byte `json:"iv"`
		KeyID  KeyID  `json:"key_id"`
	}
	if json.Unmarshal([]byte(swift.Unquote(strings.ReplaceAll(text, "+", " "))), &stored) != nil {
		return Meta{}, errors.New("crypto-meta is malformed")
	}
	if stored.Cipher != Cipher {
		return Meta{}, errors.New("crypto-meta names a cipher other than " + Cipher)
	}
	m := Meta{KeyID: stored.KeyID}
	if stored.IV != nil {
		if len(stored.IV) != len(IV{}) {
			return Meta{}, fmt.Errorf("crypto-meta has an IV of %d bytes", len(stored.IV))
		}
		m.IV = (*IV)(stored.IV)
	}
	if w := stored.BodyKey; w != nil {
		if len(w.IV) != len(IV{}) || len(w.Key) != KeySize {
			return Meta{}, fmt.Errorf("crypto-meta has a body key of %d bytes with an IV of %d", len(w.Key), len(w.IV))
		}
		m.BodyKey = &WrappedKey{IV(w.IV), [KeySize]byte(w.Key)}
	}
	return m, nil
}
