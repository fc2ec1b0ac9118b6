package cluster

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"apus/impl/config"
)

// CertificateFile is where an agent installs Spec.Certificate, relative to its directory.
const CertificateFile = "tls/cluster-https.pem"

const (
	defaultCertificatePath = DefaultDir + "/" + CertificateFile
	// maxCertificate limits the size of Spec.Certificate, which is in every entry of the agents' log.
	maxCertificate = 64 << 10
)

// SetCertificate makes the proxies serve HTTPS with a certificate that the agents distribute. A renewal changes no
// configuration file, so the servers need no reload.
func (d *Document) SetCertificate(pair *tls.Certificate, now time.Time) error {
	if d.Format == 1 {
		return ErrFormat1
	}
	switch leaf := pair.Leaf; {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate expired at %s; renew it", leaf.NotAfter.Format(time.RFC3339))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid until %s; wait, or check this machine's clock", leaf.NotBefore.Format(time.RFC3339))
	}
	if err := checkServerCertificate(pair.Leaf); err != nil {
		return err
	}
	return d.keepCertificate(pair)
}

// checkServerCertificate returns an error if clients would refuse a certificate for its key or its purpose.
func checkServerCertificate(leaf *x509.Certificate) error {
	const minRSA, minECDSA = 2048, 256
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits < minRSA {
			return fmt.Errorf("the certificate has an RSA key of %d bits, which clients refuse; issue one with at least %d", bits, minRSA)
		}
	case *ecdsa.PublicKey:
		if curve := key.Params(); curve.BitSize < minECDSA {
			return fmt.Errorf("the certificate has a key on the curve %s, which clients refuse; issue one with P-256", curve.Name)
		}
	}
	serves := func(u x509.ExtKeyUsage) bool { return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny }
	if len(leaf.ExtKeyUsage) > 0 && !slices.ContainsFunc(leaf.ExtKeyUsage, serves) {
		return errors.New("the certificate is not meant for a server; issue one with the extended key usage serverAuth")
	}
	return nil
}

// expiryNotice is how long before its end a certificate should be renewed.
const expiryNotice = 30 * day

// CheckExpiry returns an error if the certificate that the agents distribute has expired, or does so soon.
func (s *Spec) CheckExpiry(now time.Time) error {
	const remedy = `renew it, and run "apus cluster set-certificate"`
	block, _ := pem.Decode([]byte(s.Certificate))
	if block == nil {
		return nil
	}
	switch leaf, err := x509.ParseCertificate(block.Bytes); {
	case err != nil:
		return fmt.Errorf("the HTTPS certificate is damaged (%w); %s", err, remedy)
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the HTTPS certificate expired at %s, so clients refuse it; %s", leaf.NotAfter.Format(time.RFC3339), remedy)
	case leaf.NotAfter.Sub(now) <= expiryNotice:
		return fmt.Errorf("the HTTPS certificate expires at %s; %s", leaf.NotAfter.Format(time.RFC3339), remedy)
	}
	return nil
}

// keepCertificate stores only the chain and its key, whatever else their files contain.
func (s *Spec) keepCertificate(pair *tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return err
	}
	var text []byte
	for _, der := range pair.Certificate {
		text = append(text, encodeCertificate(der)...)
	}
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if len(text) > maxCertificate {
		return fmt.Errorf("the chain of %d certificates exceeds %d KiB; include only the server's and the intermediate ones", len(pair.Certificate), maxCertificate>>10)
	}
	f := parseINI(s.Files[proxyConf]).set("DEFAULT", "cert_file", defaultCertificatePath).set("DEFAULT", "key_file", "")
	s.Certificate, s.Files[proxyConf] = string(text), f.String()
	return nil
}

// CertificateFiles returns the files with the proxies' certificate and key, or "" without HTTPS.
func (s *Spec) CertificateFiles() (cert, key string) { return CertificateFilesIn(s.Files[proxyConf]) }

// CertificateFilesIn is like Spec.CertificateFiles, for the text of a proxy-server.conf.
func CertificateFilesIn(text string) (cert, key string) {
	f, err := config.Parse(text, proxyConf)
	if err != nil {
		return "", ""
	}
	cert = f.Section("DEFAULT").String("cert_file", "")
	return cert, cmp.Or(f.Section("DEFAULT").String("key_file", ""), cert)
}
