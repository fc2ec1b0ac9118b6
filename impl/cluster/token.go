package cluster

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"
)

// Token lets machines join a cluster until it expires.
type Token struct {
	// Host is the address of the node that has issued it.
	Host string
	// Pin identifies the CA and the key of that node. The CA alone would also admit a former node as the inviter.
	Pin    [pinSize]byte
	Secret [secretSize]byte
}

const (
	tokenPrefix = "apus1-"
	pinSize     = 20
	secretSize  = 16
)

// Invitation is what the cluster knows of a token.
type Invitation struct {
	Hash    []byte    `json:"hash"`
	Expires time.Time `json:"expires"`
}

// maxInvitations limits the tokens that are remembered. Expired ones are kept for the sake of the error message.
const maxInvitations = 100

// Pin returns Token.Pin for the DER form of the CA's certificate, and the fingerprint of a node's key.
func Pin(ca []byte, key string) (pin [pinSize]byte) {
	sum := sha256.Sum256(append([]byte(key), ca...))
	return [pinSize]byte(sum[:])
}

// Invite returns a new token with which machines can join through a node.
func (d *Document) Invite(through *Node, expires time.Time) (Token, error) {
	ca, err := d.Authority()
	if err != nil {
		return Token{}, err
	}
	t := Token{Host: through.IP, Pin: Pin(ca.pair.Leaf.Raw, d.PresentedKey(through))}
	_, _ = rand.Read(t.Secret[:]) // it never fails
	hash := sha256.Sum256(t.Secret[:])
	d.Invitations = append(d.Invitations[max(len(d.Invitations)+1-maxInvitations, 0):], Invitation{hash[:], expires.UTC()})
	return t, nil
}

// Admit returns an error unless a secret is that of a valid token.
func (s *Spec) Admit(secret []byte, now time.Time) error {
	const remedy = `run "apus cluster token" on a node for a new one`
	hash := sha256.Sum256(secret)
	switch i := slices.IndexFunc(s.Invitations, func(i Invitation) bool { return subtle.ConstantTimeCompare(i.Hash, hash[:]) == 1 }); {
	case i < 0:
		return errors.New("the cluster does not know the token; " + remedy)
	case now.After(s.Invitations[i].Expires):
		return fmt.Errorf("the token expired at %s; %s", s.Invitations[i].Expires.Format(time.RFC3339), remedy)
	}
	return nil
}

// String returns the token as one word.
func (t Token) String() string {
	raw := slices.Concat(t.Pin[:], t.Secret[:], []byte(t.Host))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(raw, crc32.ChecksumIEEE(raw)))
}

// ParseToken is the inverse of Token.String. Its checksum keeps a mistyped token from naming another host.
func ParseToken(text string) (t Token, err error) {
	encoded, ok := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	if !ok {
		return t, fmt.Errorf(`the first argument is not a token, which begins with %s; "apus cluster token" on a node prints one`, tokenPrefix)
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(raw) - crc32.Size
	if err != nil || end <= pinSize+secretSize || crc32.ChecksumIEEE(raw[:end]) != binary.BigEndian.Uint32(raw[end:]) {
		return t, errors.New("the token is incomplete or mistyped; copy it again")
	}
	return Token{string(raw[pinSize+secretSize : end]), [pinSize]byte(raw), [secretSize]byte(raw[pinSize:])}, nil
}
