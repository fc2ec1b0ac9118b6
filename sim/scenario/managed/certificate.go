package managed

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apus/impl/client/tlsconfig"
	"apus/impl/host"
	"apus/sim/pki"
)

// clusterName is the name in all certificates of the proxies.
const clusterName = "storage.example.com"

// certificates holds the operator's certificate authority.
type certificates struct {
	ca *pki.Identity
	// newest is the last certificate for which "set-certificate" has succeeded.
	newest *pki.Identity
}

// setCertificate makes the proxies serve HTTPS, and renews the certificate once they do. No client may notice the renewal.
func (o *Operator) setCertificate(ctx context.Context, rng *rand.Rand) {
	if o.certificates == nil {
		o.certificates = &certificates{ca: pki.NewCA("authority")}
	}
	o.installCertificate(ctx, rng)
	o.spawn(&o.tasks, func() {
		https := o.awaitHTTPS(ctx)
		o.installCertificate(ctx, rng)
		for end := o.world.Elapsed() + 2*tlsconfig.ReloadInterval; o.world.Elapsed() < end && !o.failed(); o.sleep(time.Second) {
			o.checkRenewal(ctx, pick(rng, https...))
		}
	})
}

// awaitHTTPS returns the machines that serve clients, once all of them do so over HTTPS.
func (o *Operator) awaitHTTPS(ctx context.Context) []*machine {
	refuses := func(m *machine) bool { _, err := o.servedCertificate(ctx, m); return err != nil }
	for end := o.world.Elapsed() + convergenceBound; !o.failed(); o.sleep(pollInterval) {
		serving := o.selected(func(m *machine) bool { return m.serving && !m.down })
		if len(serving) > 0 && !slices.ContainsFunc(serving, refuses) {
			return serving
		}
		if o.world.Elapsed() > end {
			o.failWith(o.describe(ctx), "certificate", "after %v, not all proxies serve HTTPS", convergenceBound)
		}
	}
	return nil
}

// checkRenewal checks that a machine which has served HTTPS still does, unless it has a fault.
func (o *Operator) checkRenewal(ctx context.Context, m *machine) {
	works := func() bool { return m.serving && !m.down }
	worked, mendedAt := works(), m.mendedAt
	o.checks++
	if _, err := o.servedCertificate(ctx, m); err != nil && worked && works() && m.mendedAt == mendedAt {
		o.fail("certificate", "during a renewal, the proxy of %s refuses a client: %v", m.name, err)
	}
}

// installCertificate repeats "set-certificate" with a new certificate until that succeeds.
func (o *Operator) installCertificate(ctx context.Context, rng *rand.Rand) {
	c := o.certificates
	id := c.ca.Server(clusterName)
	for end := o.world.Elapsed() + convergenceBound; c.newest != id && !o.failed(); o.sleep(pollInterval) {
		if o.world.Elapsed() > end {
			o.failWith(o.describe(ctx), "convergence", "set-certificate is refused for %v", convergenceBound)
		}
		m := o.anyMember(rng)
		if m == nil || o.upload(m, uploadedCertificate, append(id.CertPEM(), id.KeyPEM()...)) != nil {
			continue
		}
		what := fmt.Sprintf("set-certificate for [%q], valid until 2100-01-01", clusterName)
		if ok, _ := o.command(ctx, m, what, "set-certificate "+uploadedCertificate); ok {
			c.newest = id
		}
	}
}

// uploadedCertificate is where the operator copies a certificate with its key.
const uploadedCertificate = "/certificate.pem"

func (o *Operator) upload(m *machine, name string, data []byte) (err error) {
	files := o.cluster.ExternalProcess(m.index, o.unique("scp#"))
	defer files.Fence()
	o.unlocked(func() { err = host.ReplaceFile(files, name, data) })
	return err
}

// servedCertificate sends a request to the proxy of a machine over HTTPS, and returns the certificate that it presents.
func (o *Operator) servedCertificate(ctx context.Context, m *machine) (*x509.Certificate, error) {
	ca, port := o.certificates.ca, strconv.Itoa(o.history.latest().Port("proxy"))
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return o.cluster.Client(0).Dial(ctx, net.JoinHostPort(m.ip, port))
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: ca.TLS(ca).RootCAs}, DisableKeepAlives: true,
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+clusterName+"/info", nil)
	if err != nil {
		return nil, err
	}
	var resp *http.Response
	if o.unlocked(func() { resp, err = client.Do(req) }); err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET /info gets %s", resp.Status)
	}
	return resp.TLS.PeerCertificates[0], nil
}

// checkServedCertificates checks that all proxies of a healthy cluster have the newest certificate, if there is one.
func (o *Operator) checkServedCertificates(ctx context.Context) {
	if o.certificates == nil || o.failed() {
		return
	}
	o.sleep(2 * tlsconfig.ReloadInterval)
	want, _ := pem.Decode(o.certificates.newest.CertPEM())
	for _, m := range o.running() {
		o.checks++
		if got, err := o.servedCertificate(ctx, m); err != nil {
			o.fail("certificate", "the cluster is healthy, and the proxy of %s refuses a client: %v", m.name, err)
		} else if !bytes.Equal(got.Raw, want.Bytes) {
			o.fail("certificate", "the cluster is healthy, and the proxy of %s has an earlier certificate", m.name)
		}
	}
}
