// Package journaltest runs a simulated cluster for the tests of packages journal, notify and replicate.
package journaltest

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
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
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

// Owner owns the account "test", and Admin is a reseller administrator.
var (
	Owner = iamapi.Credentials{AccessKeyID: cluster.AuthUser, SecretAccessKey: cluster.AuthKey}
	Admin = iamapi.Credentials{AccessKeyID: "admin:admin", SecretAccessKey: "admin"}
)

// World is a cluster in virtual time, with two proxies, the bucket "data" and the webhook "hook".
type World struct {
	T       *testing.T
	Ctx     context.Context
	Cluster *cluster.Cluster
	Swift   [2]*harness.Client // by proxy
	Hook    *Webhook
	// Intercept, if set, may respond in place of a storage server.
	Intercept atomic.Pointer[func(*web.Request) *web.Response]
}

// Received is the part of a record that the tests compare.
type Received struct {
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

func (r Received) String() string { return r.EventName + " " + r.S3.Object.Key }

// Webhook is a target that keeps the events that it accepts.
type Webhook struct {
	URL    string
	mu     sync.Mutex
	status func(Received) int // may be nil
	got    []Received
}

func (h *Webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m struct{ Records []Received }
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

// Respond sets the function that chooses the status for each event. If it is nil, all are accepted.
func (h *Webhook) Respond(status func(Received) int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status = status
}

// Take waits, and returns the records that have arrived since the last call.
func (h *Webhook) Take(wait time.Duration) (got []Received) {
	time.Sleep(wait)
	h.mu.Lock()
	defer h.mu.Unlock()
	got, h.got = h.got, nil
	return got
}

// Simulate runs a test in a new World, whose only storage policy is strong or eventual.
func Simulate(t *testing.T, strong bool, test func(*World)) {
	engine.RunTest(t, 1, func(ctx context.Context, sim *engine.World) (*engine.Report, error) {
		w := &World{T: t, Ctx: ctx, Hook: &Webhook{}}
		cfg := cluster.Config{Nodes: 3, Proxies: 2, Clients: 2, PartPower: 2, Repair: cluster.Repair{OnDemand: true}}
		cfg.Tune = func(l *layout.Cluster) {
			harness.Tune(l)
			l.IAMSecret, l.Cache = base64.StdEncoding.EncodeToString([]byte("the filter's secret has 32 bytes")), false
			l.Policies = []layout.Policy{{Name: "gold", Replicas: 3, Strong: strong}}
			l.Filters = map[string][]string{"s3api": {"lifecycle = true", "immutable_parts = true"}}
		}
		cfg.Group = func(g *daemon.Group) { g.Front = w.front }
		return harness.RunCluster(ctx, sim, cfg, &engine.Report{}, func(c *cluster.Cluster) error {
			w.Cluster = c
			ln, err := c.Client(1).Listen(":9000")
			require.NoError(t, err)
			server := &http.Server{Handler: w.Hook}
			go server.Serve(ln)
			defer server.Close()
			w.setUp(ln.Addr())
			test(w)
			return nil
		})
	})
}

// front wraps the handler of each server, so that Intercept can respond in place of a storage server.
func (w *World) front(_ *host.Host, kind daemon.Kind, next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if f := w.Intercept.Load(); f != nil && kind != daemon.ProxyServer {
			if resp := (*f)(req); resp != nil {
				return resp
			}
		}
		return next.Serve(ctx, req)
	})
}

// setUp connects a Swift client to each proxy, creates the bucket "data", and registers the webhook as the target "hook".
func (w *World) setUp(hook net.Addr) {
	for i := range w.Swift {
		var err error
		w.Swift[i], err = harness.DialNet(w.Ctx, w.Cluster.Client(0), "http://"+w.Cluster.ProxyAddrs()[i])
		require.NoError(w.T, err)
	}
	w.Hook.URL = "http://" + hook.String()
	w.S3(200, "PUT", "/data", "")
	require.NoError(w.T, w.Call(Admin, nil, "PutTarget", "Target", "hook", "Url", w.Hook.URL, "Accounts", "test"))
}

// Call performs an action of IAM, and decodes its JSON into out, unless that is nil.
func (w *World) Call(keys iamapi.Credentials, out any, action string, params ...string) error {
	api := iamclient.Client{Endpoint: w.Swift[0].BaseURL, HTTP: w.Swift[0].HTTP, Clock: w.Cluster.Host(0).Clock, Credentials: keys}
	r, err := api.Call(w.Ctx, action, params...)
	if err != nil || out == nil {
		return err
	}
	if result, ok := out.(*iamapi.Result); ok {
		*result = *r
		return nil
	}
	return json.Unmarshal([]byte(r.JSON), out)
}

// Report returns the state of the first target.
func (w *World) Report() journal.Report {
	var all []journal.Report
	require.NoError(w.T, w.Call(Admin, &all, "ListTargets"))
	return all[0]
}

// Send signs an S3 request for a proxy. header alternates names and values.
func (w *World) Send(keys iamapi.Credentials, proxy int, method, path, body string, header ...string) *http.Response {
	req, err := http.NewRequestWithContext(w.Ctx, method, w.Swift[proxy].BaseURL+path, strings.NewReader(body))
	require.NoError(w.T, err)
	for header = append(header, "X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD"); len(header) > 0; header = header[2:] {
		req.Header.Set(header[0], header[1])
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	signing := aws.Credentials{AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey}
	require.NoError(w.T, signer.SignHTTP(w.Ctx, signing, req, "UNSIGNED-PAYLOAD", "s3", "us-east-1", w.Cluster.Host(0).Clock.Now()))
	resp, err := w.Swift[proxy].HTTP.Do(req)
	require.NoError(w.T, err)
	return resp
}

// S3 sends a request of the owner to the first proxy, and requires a status.
func (w *World) S3(status int, method, path, body string, header ...string) (http.Header, string) {
	w.T.Helper()
	resp := w.Send(Owner, 0, method, path, body, header...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(w.T, err)
	require.Equal(w.T, status, resp.StatusCode, "%s %s: %s", method, path, text)
	return resp.Header, string(text)
}

// HookARN names the webhook in a Rule, and AllEvents selects every event.
const (
	HookARN   = "arn:aws:sqs:us-east-1:test:hook"
	AllEvents = "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event><Event>s3:ObjectTagging:*</Event><Event>s3:LifecycleExpiration:*</Event>"
)

// Rule returns a notification rule in XML.
func Rule(arn, rest string) string {
	return fmt.Sprintf("<QueueConfiguration><Queue>%s</Queue>%s</QueueConfiguration>", arn, rest)
}

// Subscribe stores the notification rules of the bucket, requires a status, and returns the body of the response.
func (w *World) Subscribe(status int, rules ...string) string {
	w.T.Helper()
	_, text := w.S3(status, "PUT", "/data?notification", "<NotificationConfiguration>"+strings.Join(rules, "")+"</NotificationConfiguration>")
	return text
}

// SetVersioning enables or suspends the versioning of the bucket.
func (w *World) SetVersioning(status string) {
	w.S3(200, "PUT", "/data?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

// Expect requires that exactly these events arrive within a time, as "name key".
func (w *World) Expect(within time.Duration, want ...string) []Received {
	w.T.Helper()
	got := w.Hook.Take(within)
	require.Equal(w.T, fmt.Sprint(want), fmt.Sprint(got))
	return got
}

// FailClosedRows lets the next write store its open rows, but not close them. The first three updates of a queue succeed,
// which is one batch on three replicas. All later ones get 503, until restore is called.
func (w *World) FailClosedRows() (restore func()) {
	var n atomic.Int32
	w.Intercept.Store(new(func(req *web.Request) *web.Response {
		if req.Method == "UPDATE" && strings.Contains(req.Path, "/.events/") && n.Add(1) > 3 {
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return nil
	}))
	return func() { w.Intercept.Store(nil) }
}

// Between returns the text between the first from and the next to.
func Between(text, from, to string) string {
	_, text, _ = strings.Cut(text, from)
	text, _, _ = strings.Cut(text, to)
	return text
}

// Soon is the time within which the event of an acknowledged write arrives.
const Soon = time.Second

// Expire runs the object-expirer once, with lifecycle rules.
func (w *World) Expire() {
	for node := range 3 {
		require.NoError(w.T, w.Cluster.Once(w.Ctx, node, daemon.ContainerUpdater, nil))
	}
	require.NoError(w.T, w.Cluster.OnceWith(w.Ctx, 0, daemon.ObjectExpirer, map[string]string{"dequeue_from_legacy": "true", "s3_lifecycle_interval": "1"}, nil))
}

// InBothPolicies runs a test in a strong and in an eventual policy.
func InBothPolicies(t *testing.T, test func(w *World, strong bool)) {
	for _, strong := range []bool{true, false} {
		t.Run(fmt.Sprint("strong=", strong), func(t *testing.T) { Simulate(t, strong, func(w *World) { test(w, strong) }) })
	}
}

// CutOffFirstProxy makes the first proxy's connections to an address fail. [World.S3] sends its writes to that proxy, so
// it is the one that takes the lease.
func (w *World) CutOffFirstProxy(kind simnet.Kind, addr string) {
	from, to := netip.MustParseAddrPort(w.Cluster.ProxyAddrs()[0]), netip.MustParseAddrPort(addr)
	w.Cluster.Network().SetRule("cut", simnet.Rule{Kind: kind, From: from.Addr().String(), To: to.Addr().String(), Port: int(to.Port())})
}
