package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"apus/cmd/aio"
)

// checkHealth checks the cluster on --port, or else on the port of the named directory.
func (o *aioOptions) checkHealth(ctx context.Context) (err error) {
	c := o.Config
	if !o.given["port"] && o.Dir != "" {
		c, err = aio.ReadConfig(o.Dir)
	}
	if err == nil {
		_, err = findServer(ctx, "127.0.0.1:"+strconv.Itoa(cmp.Or(c.Port, defaultAIOPort)))
	}
	return err
}

// findServer returns the URL of the healthy server at a host and port. The health check of a container
// does not get the cluster's flags, so it tries HTTP and HTTPS.
func findServer(ctx context.Context, address string) (string, error) {
	const timeout = 4 * time.Second
	ctx, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	// The request has no secret, and the certificate need not name the loopback address.
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	var errs []error
	for _, scheme := range []string{"http", "https"} {
		url := scheme + "://" + address
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/healthcheck", nil)
		if err != nil {
			return "", err
		}
		resp, err := client.Do(req)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return "", err
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s responded with %s", address, resp.Status)
		}
		return url, errors.Join(err, resp.Body.Close())
	}
	return "", errors.Join(errs...)
}
