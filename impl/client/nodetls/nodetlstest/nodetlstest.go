// Package nodetlstest issues certificates for tests and benchmarks. Its functions panic on errors.
package nodetlstest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// Certificate is a certificate with its private key.
type Certificate struct {
	tls.Certificate
	// CertPEM and KeyPEM are the contents of its files.
	CertPEM, KeyPEM string
}

// NewCA returns a CA that is valid until the end of the century.
func NewCA() *Certificate {
	return create(nil, &x509.Certificate{
		NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	})
}

// Issue returns a certificate for 127.0.0.1 with a new key, signed by the CA c.
func (c *Certificate) Issue(expires time.Time) *Certificate {
	return create(c, &x509.Certificate{NotAfter: expires, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
}

// PEM returns the content of a file with both the certificate and the key.
func (c *Certificate) PEM() string { return c.CertPEM + c.KeyPEM }

// create signs a template, with its own key if ca is nil.
func create(ca *Certificate, template *x509.Certificate) *Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	check(err)
	template.Subject, template.NotBefore = pkix.Name{CommonName: rand.Text()}, time.Unix(0, 0)
	parent, signer := template, any(private)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	check(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	check(err)
	c := &Certificate{CertPEM: encode("CERTIFICATE", cert), KeyPEM: encode("PRIVATE KEY", key)}
	c.Certificate, err = tls.X509KeyPair([]byte(c.CertPEM), []byte(c.KeyPEM))
	check(err)
	return c
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func check(err error) {
	if err != nil {
		panic("nodetlstest: " + err.Error())
	}
}
