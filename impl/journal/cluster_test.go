package journal_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"apus/impl/client/iamclient"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/journal"
	"apus/impl/s3/iamapi"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

var (
	owner = iamapi.Credentials{AccessKeyID: cluster.AuthUser, SecretAccessKey: cluster.AuthKey}
	admin = iamapi.Credentials{AccessKeyID: "admin:admin", SecretAccessKey: "admin"}
)

// world is a cluster in virtual time, with two proxies, the bucket "data" and the webhook "hook".
type world struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	swift   [2]*harness.Client // by proxy
	hook    *webhook
	// intercept, if set, may respond in place of a storage server.
	intercept atomic.Pointer[func(*web.Request) *web.Response]
}

// received is the part of a record that the tests compare.
type received struct {
	EventName string
	S3        struct {
		ConfigurationID string
		Object          struct {
			Key, ETag, VersionID, Sequencer string
			Size                            int64
			UserMetadata                    map[string]string
		}
	}
}

func (r received) String() string { return r.EventName + " " + r.S3.Object.Key }

type webhook struct {
	url    string
	mu     sync.Mutex
	status func(received) int // may be nil
	got    []received
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m struct{ Records []received }
	_ = json.NewDecoder(r.Body).Decode(&m) // the index below fails instead
	h.mu.Lock()
	respond := h.status
	h.mu.Unlock()
	if respond != nil {
		if status := respond(m.Records[0]); status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.got = append(h.got, m.Records[0])
}

func (h *webhook) respond(status func(received) int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status = status
}

// take waits, and returns the records that have arrived since the last call.
func (h *webhook) take(wait time.Duration) (got []received) {
	time.Sleep(wait)
	h.mu.Lock()
	defer h.mu.Unlock()
	got, h.got = h.got, nil
	return got
}

func simulate(t *testing.T, strong bool, test func(*world)) {
	engine.RunTest(t, 1, func(ctx context.Context, sim *engine.World) (*engine.Report, error) {
		w := &world{t: t, ctx: ctx, hook: &webhook{}}
		cfg := cluster.Config{Nodes: 3, Proxies: 2, Clients: 2, PartPower: 2, Repair: cluster.Repair{OnDemand: true}}
		cfg.Tune = func(l *layout.Cluster) {
			harness.Tune(l)
			l.IAMSecret, l.Cache = base64.StdEncoding.EncodeToString([]byte("the filter's secret has 32 bytes")), false
			l.Policies = []layout.Policy{{Name: "gold", Replicas: 3, Strong: strong}}
			l.Filters = map[string][]string{"s3api": {"lifecycle = true", "immutable_parts = true"}}
		}
		cfg.Group = func(g *daemon.Group) { g.Front = w.front }
		return harness.RunCluster(ctx, sim, cfg, &engine.Report{}, func(c *cluster.Cluster) error {
			w.cluster = c
			ln, err := c.Client(1).Listen(":9000")
			require.NoError(t, err)
			server := &http.Server{Handler: w.hook}
			go server.Serve(ln)
			defer server.Close()
			w.setUp(ln.Addr())
			test(w)
			return nil
		})
	})
}

func (w *world) front(_ *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if f := w.intercept.Load(); f != nil && kind != daemon.ProxyServer {
			if resp := (*f)(req); resp != nil {
				return resp
			}
		}
		return next.Serve(ctx, req)
	})
}

func (w *world) setUp(hook net.Addr) {
	for i := range w.swift {
		var err error
		w.swift[i], err = harness.DialNet(w.ctx, w.cluster.Client(0), "http://"+w.cluster.ProxyAddrs()[i])
		require.NoError(w.t, err)
	}
	w.hook.url = "http://" + hook.String()
	w.s3(200, "PUT", "/data", "")
	require.NoError(w.t, w.call(admin, nil, "PutTarget", "Target", "hook", "Url", w.hook.url, "Accounts", "test"))
}

// call performs an action of IAM, and decodes its JSON into out, unless that is nil.
func (w *world) call(keys iamapi.Credentials, out any, action string, params ...string) error {
	api := iamclient.Client{Endpoint: w.swift[0].BaseURL, HTTP: w.swift[0].HTTP, Clock: w.cluster.Host(0).Clock, Credentials: keys}
	r, err := api.Call(w.ctx, action, params...)
	if err != nil || out == nil {
		return err
	}
	if result, ok := out.(*iamapi.Result); ok {
		*result = *r
		return nil
	}
	return json.Unmarshal([]byte(r.JSON), out)
}

func (w *world) report() journal.Report {
	var all []journal.Report
	require.NoError(w.t, w.call(admin, &all, "ListTargets"))
	return all[0]
}

// send signs an S3 request for a proxy. header alternates names and values.
func (w *world) send(keys iamapi.Credentials, proxy int, method, path, body string, header ...string) *http.Response {
	req, err := http.NewRequestWithContext(w.ctx, method, w.swift[proxy].BaseURL+path, strings.NewReader(body))
	require.NoError(w.t, err)
	for header = append(header, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"); len(header) > 0; header = header[2:] {
		req.Header.Set(header[0], header[1])
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	signing := aws.Credentials{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey}
	require.NoError(w.t, signer.SignHTTP(w.ctx, signing, req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", w.cluster.Host(0).Clock.Now()))
	resp, err := w.swift[proxy].HTTP.Do(req)
	require.NoError(w.t, err)
	return resp
}

// s3 sends a request of the owner to the first proxy, and requires a status.
func (w *world) s3(status int, method, path, body string, header ...string) (http.Header, string) {
	w.t.Helper()
	resp := w.send(owner, 0, method, path, body, header...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(w.t, err)
	require.Equal(w.t, status, resp.StatusCode, "%s %s: %s", method, path, text)
	return resp.Header, string(text)
}

const (
	hookARN   = "arn:aws:sqs:us-east-1:test:hook"
	allEvents = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event><Event>s3:ObjectTagging:*</Event><Event>s3:LifecycleExpiration:*</Event>"
)

func rule(arn, rest string) string {
	return fmt.Sprintf("<QueueConfiguration><Queue>%s</Queue>%s</QueueConfiguration>", arn, rest)
}

func (w *world) subscribe(status int, rules ...string) string {
	w.t.Helper()
	_, text := w.s3(status, "PUT", "/data?notification", "<NotificationConfiguration>"+strings.Join(rules, "")+"</NotificationConfiguration>")
	return text
}

func (w *world) setVersioning(status string) {
	w.s3(200, "PUT", "/data?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

// expect requires that exactly these events arrive within a time, as "name key".
func (w *world) expect(within time.Duration, want ...string) []received {
	w.t.Helper()
	got := w.hook.take(within)
	require.Equal(w.t, fmt.Sprint(want), fmt.Sprint(got))
	return got
}

// failDoneRows makes the queues refuse every batch of rows after the first that each server gets, until the next call of restore.
func (w *world) failDoneRows() (restore func()) {
	var n atomic.Int32
	w.intercept.Store(new(func(req *web.Request) *web.Response {
		if req.Method == "UPDATE" && strings.Contains(req.Path, "/.events/") && n.Add(1) > 3 {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}))
	return func() { w.intercept.Store(nil) }
}

func between(text, from, to string) string {
	_, text, _ = strings.Cut(text, from)
	text, _, _ = strings.Cut(text, to)
	return text
}
