// Package pki issues certificates for the servers and clients of tests and simulations.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"time"
)

// Identity is a certificate with its private key. Certificates are valid from 1970 to 2100, so
// that any clock accepts them.
type Identity struct {
	cert *x509.Certificate
	key  crypto.Signer
}

// NewCA returns a self-signed certificate authority.
func NewCA(name string) *Identity {
	key := newKey()
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	return (&Identity{template, key}).issue(template, name, key)
}

// Client issues a client certificate with a common name.
func (ca *Identity) Client(name string) *Identity {
	return ca.issue(&x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, name, newKey())
}

// Server issues a server certificate for a host name or an IP address.
func (ca *Identity) Server(host string) *Identity { return ca.ServerWithKey(host, newKey()) }

// ServerWithKey is like Server, for a given key instead of a new ECDSA key.
func (ca *Identity) ServerWithKey(host string, key crypto.Signer) *Identity {
	template := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	return ca.issue(template, host, key)
}

func (ca *Identity) issue(template *x509.Certificate, name string, key crypto.Signer) *Identity {
	template.Subject = pkix.Name{CommonName: name}
	template.NotBefore, template.NotAfter = time.Unix(0, 0), time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	der := must(x509.CreateCertificate(rand.Reader, template, ca.cert, key.Public(), ca.key))
	return &Identity{must(x509.ParseCertificate(der)), key}
}

// CertPEM returns the certificate in PEM format.
func (id *Identity) CertPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: id.cert.Raw})
}

// KeyPEM returns the private key in PEM format.
func (id *Identity) KeyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(id.key))})
}

// TLS returns the configuration of a client or server that presents id and trusts ca. As a
// server it verifies the certificates of clients that present one.
func (id *Identity) TLS(ca *Identity) *tls.Config {
	trusted := x509.NewCertPool()
	trusted.AddCert(ca.cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{id.cert.Raw}, PrivateKey: id.key}},
		RootCAs:      trusted, ClientCAs: trusted, ClientAuth: tls.VerifyClientCertIfGiven, MinVersion: tls.VersionTLS12,
	}
}

func newKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

// must panics on errors, which only a mistake in this package can cause.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
