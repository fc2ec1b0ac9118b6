package events

import (
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/impl/client/iamclient"
	"apus/impl/host/real"
	"apus/impl/s3/iamapi"
)

var realHost = real.New("test", slog.New(slog.DiscardHandler))

func freePort(t *testing.T) string {
	if os.Getenv("APUS") == "" {
		t.Skip("APUS is not set: make events-test builds it and installs RabbitMQ")
	}
	return strconv.Itoa(harness.Port(t))
}

// process is a server that can be killed and started again.
type process struct {
	t      *testing.T
	addr   string
	args   []string
	daemon *harness.Process
}

func startProcess(t *testing.T, port string, args ...string) *process {
	p := &process{t: t, addr: "127.0.0.1:" + port, args: args}
	p.start()
	return p
}

func (p *process) start() { p.daemon = harness.Serve(p.t, p.addr, p.args...) }

// cluster is apus aio with its defaults: a proxy and four storage nodes with three replicas.
type cluster struct {
	*process
	s3 *minio.Client // does not retry
}

func startCluster(t *testing.T, flags ...string) *cluster {
	port := freePort(t)
	c := &cluster{process: startProcess(t, port, append([]string{os.Getenv("APUS"), "aio", t.TempDir(), "--port", port}, flags...)...)}
	var err error
	c.s3, err = minio.New(c.addr, &minio.Options{Creds: credentials.NewStaticV4("test:tester", "testing", ""), Region: "us-east-1", MaxRetries: 1})
	require.NoError(t, err)
	require.Eventually(t, func() bool { _, err := c.s3.ListBuckets(t.Context()); return err == nil }, time.Minute, 100*time.Millisecond)
	return c
}

func (c *cluster) putTarget(name, url string) {
	admin := iamclient.Client{
		Endpoint: "http://" + c.addr, HTTP: http.DefaultClient, Clock: realHost.Clock,
		Credentials: iamapi.Credentials{AccessKeyID: "admin:admin", SecretAccessKey: "admin"},
	}
	_, err := admin.Call(c.t.Context(), "PutTarget", "Target", name, "Url", url, "Accounts", "*")
	require.NoError(c.t, err)
}
