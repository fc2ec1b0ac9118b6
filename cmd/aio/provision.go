package aio

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"apus/impl/client/iamclient"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/apply"
	"apus/impl/web"
)

// loadFile returns nil if there is no file to apply.
func (c *Config) loadFile() (*apply.File, error) {
	if c.Apply == "" {
		return nil, nil
	}
	open := func(name string) (io.ReadCloser, error) { return os.Open(name) }
	file, err := apply.Load(c.Apply, apply.Environment{Getenv: os.Getenv, Open: open})
	if err != nil {
		return nil, &ConfigError{"Apply", err}
	}
	return file, nil
}

// provision creates what the Config describes, before clients are admitted. file may be nil.
func (c *Cluster) provision(ctx context.Context, file *apply.File) error {
	for _, b := range c.config.Buckets {
		if err := c.createBucket(ctx, b); err != nil {
			return err
		}
	}
	if err := c.registerTargets(ctx); err != nil || file == nil {
		return err
	}
	err := c.applyFile(ctx, file)
	if c.config.Dir == "" || ctx.Err() != nil {
		return err
	}
	// A file that has been applied before can fail only because of what clients have changed since. They must not be able to prevent a start.
	record := filepath.Join(c.config.Dir, appliedFile)
	if last, _ := os.ReadFile(record); string(last) == file.Digest() { // at first there is none
		if err != nil {
			c.log.Error("the store no longer matches its file, which cannot be applied again", "error", err)
		}
		return nil
	} else if err != nil {
		return err
	}
	return os.WriteFile(record, []byte(file.Digest()), 0o600)
}

// appliedFile holds the digest of the last file that has been applied to a directory.
const appliedFile = "applied"

func (c *Cluster) applyFile(ctx context.Context, file *apply.File) error {
	store, err := apply.Connect(ctx, c.firstUser())
	if err != nil {
		return fmt.Errorf("%s cannot be applied: %w", c.config.Apply, err)
	}
	plan, err := store.Plan(ctx, file, false)
	if errors.As(err, new(*apply.FileError)) {
		return &ConfigError{"Apply", err}
	} else if err != nil {
		return fmt.Errorf("%s cannot be applied: %w", c.config.Apply, err)
	}
	return plan.Run(ctx)
}

// firstUser returns a client that reaches the proxy before others are admitted.
func (c *Cluster) firstUser() *iamclient.Client {
	return &iamclient.Client{
		Endpoint: "http://localhost", HTTP: &http.Client{Transport: handlerTransport{c.front.proxy}}, Clock: real.Clock{},
		Credentials: iamapi.Credentials{AccessKeyID: c.AccessKey, SecretAccessKey: c.SecretKey},
	}
}

// handlerTransport passes requests to a handler of this process, as from loopback.
type handlerTransport struct{ web.Handler }

// RoundTrip implements http.RoundTripper.
func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	req := web.NewRequest(r.Method, r.URL.Path)
	req.Host, req.RawPath, req.RawQuery, req.Header, req.ContentLength = r.URL.Host, r.URL.EscapedPath(), r.URL.RawQuery, r.Header.Clone(), r.ContentLength
	req.RemoteAddr, req.TLS = loopback+":0", true // no network is crossed, so a policy that requires TLS does not stop the next start
	if r.Body != nil {
		defer r.Body.Close() // only read from
		req.Body = r.Body
	}
	req.Header.Set("Content-Length", fmt.Sprint(r.ContentLength))
	resp := h.Serve(r.Context(), req)
	return &http.Response{StatusCode: resp.Status, Status: http.StatusText(resp.Status), Header: resp.Header, Body: resp.Body, ContentLength: resp.ContentLength}, nil
}
