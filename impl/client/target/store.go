package target

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"apus/impl/client/s3"
	"apus/impl/host"
)

// Store is the Type of an S3 store, which is the target of replication and gets no events.
const Store = "s3"

// NewStore returns the client of an S3 store, whose Transport is an *http.Transport. It does not use the network.
func NewStore(h *host.Host, c Config) (*s3.Store, error) {
	u, err := url.Parse(c.URL)
	if err != nil || u.Hostname() == "" || !isPort(u.Port()) || strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "" { // err quotes the URL
		return nil, errors.New("the URL of an S3 store must have the form s3[+http]://ACCESS_KEY[:SECRET_KEY]@host[:port], without a bucket " +
			"and with special characters percent-encoded")
	}
	secret, inURL := u.User.Password()
	keys := aws.Credentials{AccessKeyID: u.User.Username(), SecretAccessKey: secret + c.Token}
	if inURL && c.Token != "" {
		return nil, errors.New("both the URL and the token have a secret key; keep one, and write a colon in the access key as %3A")
	} else if !keys.HasKeys() {
		return nil, errors.New("an S3 store needs an access key in its URL, and a secret key there or as the token")
	}
	settings, err := c.tls(h, false)
	if err != nil {
		return nil, err
	}
	const connections = 32
	return &s3.Store{Endpoint: map[string]string{"s3": "https://", "s3+http": "http://"}[u.Scheme] + u.Host, Clock: h.Clock, Credentials: keys, Transport: &http.Transport{
		DialContext: dialer(h, dialTimeout), TLSClientConfig: settings, TLSHandshakeTimeout: defaultTimeout, ExpectContinueTimeout: 5 * time.Second,
		MaxIdleConnsPerHost: connections, DisableCompression: true,
	}}, nil
}

func dialer(h *host.Host, timeout time.Duration) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout) // a dial outlives its request
		defer cancel()
		return h.Net.Dial(ctx, addr)
	}
}

// Identity returns the URL of an S3 store without its secret. The access key is part of it, because a bucket's name can depend on the account.
func (c Config) Identity() string {
	u, err := url.Parse(c.URL)
	if err != nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, User: url.User(u.User.Username()), Host: u.Host}).String()
}
