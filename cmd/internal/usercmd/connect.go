package usercmd

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"apus/impl/host/real"
	"apus/impl/lib/textfile"
	"apus/impl/s3/iamapi"
)

const (
	connectTimeout = 5 * time.Second
	requestTimeout = time.Minute
)

// connect completes the client. The first user's keys go only to this machine's proxy.
func (s *session) connect() error {
	c := &s.client
	c.Endpoint = strings.TrimSuffix(cmp.Or(c.Endpoint, s.Getenv("AWS_ENDPOINT_URL_S3"), s.Getenv("AWS_ENDPOINT_URL")), "/")
	c.Credentials = iamapi.Credentials{
		AccessKeyID: s.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: s.Getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: s.Getenv("AWS_SESSION_TOKEN"),
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout}
	transport.MaxIdleConnsPerHost = 8 // for apus apply
	var local Proxy
	if c.Endpoint == "" {
		var err error
		if local, err = s.Local(); err != nil {
			return fmt.Errorf("%w, or set --endpoint", err)
		} else if c.Credentials == (iamapi.Credentials{}) {
			c.Credentials = local.Keys
		}
		c.Endpoint, transport.Proxy = local.Endpoint, nil
	}
	switch u, err := url.Parse(c.Endpoint); {
	case c.Endpoint == "":
		return usagef("there is no endpoint; set --endpoint or AWS_ENDPOINT_URL to the URL of a proxy")
	case strings.Contains(c.Endpoint, "@"):
		return usagef("the endpoint contains credentials; move them to AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.Path != "" || strings.ContainsAny(c.Endpoint, "?#"):
		return usagef("the endpoint %q is not the URL of a proxy; use one without a path, such as https://s3.example.com", c.Endpoint)
	case c.Credentials.AccessKeyID == "" || c.Credentials.SecretAccessKey == "":
		return usagef("there are no credentials for %s; set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", c.Endpoint)
	}
	if name := s.Getenv("AWS_CA_BUNDLE"); name != "" {
		roots, err := readRoots(name)
		if err != nil {
			return usagef("AWS_CA_BUNDLE is %q: %v; name a PEM file, or unset it", name, err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	if local.Certificate != nil {
		transport.TLSClientConfig = trustOnly(local.Certificate)
	}
	// A redirect would take the secret of a Swift login to another server.
	refuse := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.HTTP, c.Clock = &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: refuse}, real.Clock{}
	return nil
}

// readRoots reads the CA certificates in a PEM file.
func readRoots(file string) (*x509.CertPool, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(string(raw))
	if err != nil {
		return nil, fmt.Errorf("it %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, errors.New("it has no certificate")
	}
	return roots, nil
}

var errOtherCertificate = errors.New("this machine's proxy does not present the certificate in its configuration")

// trustOnly accepts one certificate, whichever name and CA it has. This machine's proxy is reached by its IP address,
// which a certificate for the cluster's DNS name lacks.
func trustOnly(der []byte) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(state tls.ConnectionState) error {
		if !bytes.Equal(state.PeerCertificates[0].Raw, der) {
			return errOtherCertificate
		}
		return nil
	}}
}

// explain adds the remedy to an error of a request.
func (s *session) explain(err error) error {
	switch {
	case iamapi.HasCode(err, "ValidationError"), iamapi.HasCode(err, "MalformedPolicyDocument"):
		return UsageError{err}
	case iamapi.HasCode(err, "InvalidClientTokenId"), iamapi.HasCode(err, "SignatureDoesNotMatch"):
		return fmt.Errorf("%s refuses the access key %q; check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: %w", s.client.Endpoint, s.client.Credentials.AccessKeyID, err)
	case errors.Is(err, errOtherCertificate):
		return fmt.Errorf(`%w; try again when "apus cluster status" shows that it has reloaded`, err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; name the CA's certificate in AWS_CA_BUNDLE", err)
	case errors.As(err, new(*url.Error)):
		return fmt.Errorf("%w; check --endpoint, including its http or https, and that the proxy is running", err)
	}
	return err
}
