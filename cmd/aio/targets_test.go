package aio_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
)

// receive returns the next value of a channel, or the zero value if it is closed.
func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(30 * time.Second):
		t.Fatal("nothing has arrived")
	}
	return value
}

// A target is registered while its webhook is down, and gets its backlog at the address of the next start.
func TestTargetsAtEachStart(t *testing.T) {
	if real.Portable {
		t.Skip("a cluster in a directory needs Linux")
	}
	tokens := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/down" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		tokens <- r.Header.Get("Authorization")
	}))
	defer hook.Close()
	cfg := aio.Config{
		Dir: t.TempDir(), Reconfigure: true, Nodes: 1, Region: "eu-west-1", Buckets: []aio.Bucket{{Name: "one"}},
		Users:   []aio.User{{AccessKey: "me", SecretKey: "secret"}},
		Targets: []aio.Target{{Name: "App", URL: hook.URL + "/down"}},
	}
	c := aiotest.Start(t, cfg)
	rule := "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::App:webhook</Queue>" +
		"<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>"
	require.Equal(t, 200, owner(t, c).do("PUT /one?notification", rule).status)
	require.Equal(t, 200, owner(t, c).do("PUT /one/key", "").status)
	require.NoError(t, c.Close())

	cfg.Targets = []aio.Target{{Name: "app", URL: hook.URL, Token: "t0ken"}}
	aiotest.Start(t, cfg)
	assert.Equal(t, "Bearer t0ken", receive(t, tokens))
}

func TestInvalidTargets(t *testing.T) {
	for want, targets := range map[string][]aio.Target{
		"cannot be the name": {{Name: "a b", URL: "http://a"}},
		"given twice":        {{Name: "a", URL: "http://a"}, {Name: "A", URL: "http://b"}},
		"must begin with":    {{Name: "a", URL: "ftp://u:s3cret@a"}},
		"PEM":                {{Name: "a", URL: "https://a", CACert: []byte("text")}},
	} {
		err := aio.Config{Targets: targets}.Validate()
		require.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), "s3cret")
	}
}
