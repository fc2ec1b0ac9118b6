package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"time"

	"apus/impl/client/nodetls"
)

const (
	day = 24 * time.Hour
	// CertificateLifetime is that of a node's certificate. The agent renews it when half is over.
	CertificateLifetime = 90 * day
	// AuthorityLifetime is that of the CA, and of the certificates of a released cluster, which nothing renews.
	AuthorityLifetime = 50 * 365 * day
	// backdating allows for the clocks of other nodes.
	backdating = day
)

// Authority is the CA of a cluster. Every node has its key, so that it can renew its own certificate while all others are down.
type Authority struct{ pair tls.Certificate }

// NewAuthority creates a CA, and returns its certificate and key in PEM.
func NewAuthority(now time.Time) (string, error) {
	key := NewKey()
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "apus cluster " + rand.Text()[:8]}, NotBefore: now.Add(-backdating), NotAfter: now.Add(AuthorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	text, err := sign(template, template, key, key)
	return string(text), err
}

// Authority returns the CA.
func (s *Spec) Authority() (*Authority, error) {
	pair, err := tls.X509KeyPair([]byte(s.CA), []byte(s.CA))
	if err != nil {
		return nil, fmt.Errorf("the cluster's CA is damaged: %w", err)
	}
	return &Authority{pair}, nil
}

// Certificate returns the CA's certificate in PEM.
func (a *Authority) Certificate() []byte { return encodeCertificate(a.pair.Leaf.Raw) }

// Issue returns a node's certificate, followed by its key, in PEM.
func (a *Authority) Issue(name string, key ed25519.PrivateKey, now time.Time, lifetime time.Duration) ([]byte, error) {
	return sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-backdating), NotAfter: now.Add(lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.pair.Leaf, key, a.pair.PrivateKey)
}

// HasIssued reports whether the CA has signed a certificate.
func (a *Authority) HasIssued(c *x509.Certificate) bool {
	return c.CheckSignatureFrom(a.pair.Leaf) == nil
}

// NeedsRenewal reports whether a certificate is not valid for at least half a lifetime from now.
func NeedsRenewal(c *x509.Certificate, now time.Time, lifetime time.Duration) bool {
	return now.Before(c.NotBefore) || c.NotAfter.Sub(now) < lifetime/2
}

func sign(template, parent *x509.Certificate, key ed25519.PrivateKey, signer any) ([]byte, error) {
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return append(encodeCertificate(cert), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// NewKey returns the private key for a new node.
func NewKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(nil) // it never fails
	return key
}

// Fingerprint returns the value of Node.Key for a private key.
func Fingerprint(key ed25519.PrivateKey) string {
	der, _ := x509.MarshalPKIXPublicKey(key.Public()) // it supports this type
	return nodetls.Fingerprint(der)
}
