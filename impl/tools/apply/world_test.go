package apply_test

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/client/iamclient"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/apply"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a client of a cluster, with its variables.
type world struct {
	t      *testing.T
	client *iamclient.Client
	env    map[string]string
}

func start(t *testing.T, cfg aio.Config) world {
	cfg.Nodes, cfg.Consistency = 1, aio.Strong
	c := aiotest.Start(t, cfg)
	w := world{t, &iamclient.Client{Endpoint: c.Endpoint, HTTP: c.Client(), Clock: real.Clock{}}, map[string]string{"SECRET": "first-secret", "OTHER": "second-secret"}}
	return w.as(c.AccessKey, c.SecretKey)
}

func (w world) as(key, secret string) world {
	client := *w.client
	client.Credentials, w.client = iamapi.Credentials{AccessKeyID: key, SecretAccessKey: secret}, &client
	return w
}

// through returns a client whose requests pass a function first. It fails a request by returning an error.
func (w world) through(before func(*http.Request) error) world {
	next := w.client.HTTP.Transport
	w = w.as(w.client.Credentials.AccessKeyID, w.client.Credentials.SecretAccessKey)
	w.client.HTTP = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		if err := before(r); err != nil {
			return nil, err
		}
		return next.RoundTrip(r)
	})}
	return w
}

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func save(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "store.yaml")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func loadFile(name string, getenv func(string) string) (*apply.File, error) {
	open := func(name string) (io.ReadCloser, error) { return os.Open(name) }
	return apply.Load(name, apply.Environment{Getenv: getenv, Open: open})
}

func (w world) planFile(name string, prune bool) (*apply.Plan, error) {
	file, err := loadFile(name, func(name string) string { return w.env[name] })
	if err != nil {
		return nil, err
	}
	store, err := apply.Connect(w.t.Context(), w.client)
	if err != nil {
		return nil, err
	}
	return store.Plan(w.t.Context(), file, prune)
}

func lines(p *apply.Plan) (all []string) {
	for _, c := range p.Changes() {
		all = append(all, c.Title())
	}
	return all
}

// applyFile returns the changes that it has made, and requires that a second plan has none.
func (w world) applyFile(name string, prune bool) []string {
	w.t.Helper()
	plan, err := w.planFile(name, prune)
	require.NoError(w.t, err)
	require.NoError(w.t, plan.Run(w.t.Context()))
	again, err := w.planFile(name, prune)
	require.NoError(w.t, err)
	require.Empty(w.t, lines(again))
	return lines(plan)
}

func (w world) apply(text string) []string { w.t.Helper(); return w.applyFile(save(w.t, text), false) }
func (w world) prune(text string) []string { w.t.Helper(); return w.applyFile(save(w.t, text), true) }

func (w world) export() string {
	w.t.Helper()
	store, err := apply.Connect(w.t.Context(), w.client)
	require.NoError(w.t, err)
	var text strings.Builder
	require.NoError(w.t, store.Export(w.t.Context(), &text))
	return text.String()
}

func (w world) isAccepted() bool {
	_, err := w.client.Call(w.t.Context(), "GetCallerIdentity")
	return err == nil
}
