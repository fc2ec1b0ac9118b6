package aio

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/lib/textfile"
)

// readCertificate returns the PEM text of c.CertFile and c.KeyFile, or nil if they are not set.
func (c *Config) readCertificate() ([]byte, error) {
	if c.CertFile == "" {
		return nil, nil
	}
	cert, err := readText(c.CertFile)
	if err != nil {
		return nil, &ConfigError{"CertFile", err}
	}
	key, err := readText(c.KeyFile)
	if err != nil {
		return nil, &ConfigError{"KeyFile", err}
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		return nil, invalid("CertFile", "%s and %s must be a certificate and its unencrypted private key in PEM format: %w", c.CertFile, c.KeyFile, err)
	}
	if bytes.Equal(cert, key) { // one file holds both
		return cert, nil
	}
	return slices.Concat(cert, []byte("\n"), key), nil
}

// readText reads a file that a person may have saved.
func readText(name string) ([]byte, error) {
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	return []byte(text), nil
}

func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := readText(certFile)
	key, keyErr := readText(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// setUpTLS returns the proxy's certificate and key, generating them if TLS is requested and none
// are given, and makes c.client trust them.
func (c *Cluster) setUpTLS(pair []byte) ([]byte, error) {
	if pair == nil && !c.config.TLS {
		return nil, nil
	}
	if pair == nil {
		ca, err := c.config.authority()
		if err != nil {
			return nil, err
		}
		cert, key, err := issue(c.config.serverTemplate(), &ca)
		if err != nil {
			return nil, err
		}
		pair, c.CACert = slices.Concat(cert, key), encodeCertificate(ca.Leaf.Raw)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pair)
	c.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	c.config.TLS, c.front.caCert = true, c.CACert
	return pair, nil
}

// authority returns the cluster's CA. A directory keeps it, so that clients trust the certificates
// of later runs, which may have other names.
func (c *Config) authority() (tls.Certificate, error) {
	certFile, keyFile := c.etc("ca.crt"), c.etc("ca.key")
	if c.Dir != "" {
		if _, err := os.Stat(certFile); err == nil {
			ca, err := loadKeyPair(certFile, keyFile)
			if err != nil {
				err = fmt.Errorf("%s and %s cannot be used (%w); remove them to generate a new CA", certFile, keyFile, err)
			}
			return ca, err
		}
	}
	cert, key, err := issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "apus aio CA " + rand.Text()}, NotAfter: time.Now().AddDate(20, 0, 0),
		IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, nil)
	if err == nil && c.Dir != "" {
		if err = replaceFile(keyFile, string(key)); err == nil {
			err = host.ReplaceFile(disk(), certFile, cert) // last, since it marks the CA as complete
		}
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// serverTemplate describes a certificate for the names by which clients can reach the proxy.
func (c *Config) serverTemplate() *x509.Certificate {
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "localhost"}, NotAfter: time.Now().AddDate(2, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	machine, _ := os.Hostname() // an empty name is skipped
	for _, name := range append(c.domains(), loopback, "::1", c.Bind, machine) {
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if validDomain.MatchString(name) {
			t.DNSNames = append(t.DNSNames, name, "*."+name)
		}
	}
	return t
}

// issue returns a certificate and its new key in PEM format. It is self-signed if ca is nil.
func issue(template *x509.Certificate, ca *tls.Certificate) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	template.BasicConstraintsValid = true
	template.NotBefore = time.Now().AddDate(0, 0, -1) // a client's clock may be behind
	if cert, err = x509.CreateCertificate(rand.Reader, template, ca.Leaf, private.Public(), ca.PrivateKey); err != nil {
		return nil, nil, err
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, err
	}
	return encodeCertificate(cert), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), nil
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
