package cluster

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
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
		return errors.New(`the cluster cannot distribute a certificate until every machine runs this release; upgrade them, and wait until "apus cluster history" lists the upgrade to format 2`)
	}
	switch leaf := pair.Leaf; {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate expired at %s; renew it", leaf.NotAfter.Format(time.RFC3339))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid until %s; wait, or check this machine's clock", leaf.NotBefore.Format(time.RFC3339))
	}
	return d.keepCertificate(pair)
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
