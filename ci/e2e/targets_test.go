package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

const (
	enableVersioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
	// deliveryTimeout is several times what a change of the lease's holder takes.
	deliveryTimeout = 90 * time.Second
)

// command runs apus with the credentials that the cluster reported, and returns the output.
func (a *aio) command(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(bin(t, "apus"), args...)
	for variable, value := range a.Environment {
		cmd.Env = append(cmd.Env, variable+"="+value)
	}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// notify sends the uploads to a bucket to a webhook.
func (a *aio) notify(t *testing.T, bucket, url string) {
	t.Helper()
	a.command(t, "target", "add", "hook", url)
	a.mustS3(t, "PUT", "/"+bucket+"?notification", "", "<NotificationConfiguration><QueueConfiguration>"+
		"<Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event>"+
		"</QueueConfiguration></NotificationConfiguration>")
}

// replicate copies a bucket to that of the same name in another store, which it reaches at addr.
func (a *aio) replicate(t *testing.T, bucket string, to *aio, addr net.Addr) {
	t.Helper()
	keys := to.Environment["AWS_ACCESS_KEY_ID"] + ":" + to.Environment["AWS_SECRET_ACCESS_KEY"]
	a.command(t, "target", "add", "site", "s3+http://"+keys+"@"+addr.String())
	a.mustS3(t, "PUT", "/"+bucket+"?replication", "", "<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status><Filter/>"+
		"<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications>"+
		"</SourceSelectionCriteria>"+
		"<Destination><Bucket>arn:minio:replication::site:"+bucket+"</Bucket></Destination></Rule></ReplicationConfiguration>")
}

// relayTo returns a handler that passes requests on to a server, with their Host header.
func relayTo(addr string) http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", addr },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

func (a *aio) relay(t *testing.T) http.Handler {
	return relayTo(strings.TrimPrefix(a.base(t), "http://"))
}

// uploadEvent is the object of an event.
type uploadEvent struct {
	Key, VersionID string
	Size           int
	arrived        time.Time
}

// webhook records the events that it gets, and never responds to that of the key hangsOn.
type webhook struct {
	hangsOn string
	mu      sync.Mutex
	events  []uploadEvent
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Records []struct{ S3 struct{ Object uploadEvent } }
	}
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil || len(message.Records) != 1 {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	e := message.Records[0].S3.Object
	e.arrived = time.Now()
	h.mu.Lock()
	h.events = append(h.events, e)
	h.mu.Unlock()
	if e.Key == h.hangsOn {
		<-r.Context().Done()
	}
}

func (h *webhook) received() []uploadEvent {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.events)
}

// await returns when the first event of a key has arrived.
func (h *webhook) await(t *testing.T, key string) time.Time {
	t.Helper()
	isOfKey := func(e uploadEvent) bool { return e.Key == key }
	require.Eventually(t, func() bool { return slices.ContainsFunc(h.received(), isOfKey) },
		deliveryTimeout, 20*time.Millisecond, "no event for %s", key)
	events := h.received()
	return events[slices.IndexFunc(events, isOfKey)].arrived
}

func TestHungEventDelaysNoOthers(t *testing.T) {
	hook := &webhook{hangsOn: "hung"}
	server := httptest.NewServer(hook)
	t.Cleanup(server.Close) // after the cluster has gone, and its request with it
	a := startAIO(t, filepath.Join(t.TempDir(), "aio"))
	a.mustS3(t, "PUT", "/bucket", "", "")
	a.notify(t, "bucket", server.URL)

	a.mustS3(t, "PUT", "/bucket/hung", "", "data")
	var stored [60]time.Time
	for i := range stored {
		if i == len(stored)/2 { // the first half may share a page of the queue with the hung event
			hook.await(t, "hung")
		}
		a.mustS3(t, "PUT", fmt.Sprint("/bucket/", i), "", "data")
		stored[i] = time.Now()
	}
	var longest time.Duration
	for i, at := range stored {
		longest = max(longest, hook.await(t, strconv.Itoa(i)).Sub(at))
	}
	t.Logf("the longest delay of %d events is %v", len(stored), longest)
	require.Less(t, longest, 10*time.Second, "the hung request ends after 30 s")
}

// firewall is a listener that closes all connections from one machine of a managed cluster. That is the first to connect,
// and so the one that holds the target's lease.
type firewall struct {
	net.Listener
	m *managed
	// active is false while the target is set up, which takes connections from any proxy.
	active           atomic.Bool
	blocked, refused atomic.Int64
}

func (f *firewall) Accept() (net.Conn, error) {
	for {
		c, err := f.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := f.m.machineOf(c)
		if from != 0 && f.active.Load() {
			f.blocked.CompareAndSwap(0, int64(from))
		}
		if from != 0 && int64(from) != f.blocked.Load() {
			return c, nil
		}
		f.refused.Add(1)
		c.Close()
	}
}

// machineOf returns the machine whose servers have opened a connection, or 0 if they have closed it again. The address
// does not tell, because all connections on loopback come from 127.0.0.1.
func (m *managed) machineOf(c net.Conn) int {
	from, to := c.RemoteAddr().(*net.TCPAddr).Port, c.LocalAddr().(*net.TCPAddr).Port
	table, _ := os.ReadFile("/proc/net/tcp") // no machine is found without it
	for line := range strings.Lines(string(table)) {
		fields := strings.Fields(line)
		if hexPort(fields[1]) != from || hexPort(fields[2]) != to {
			continue
		}
		for n, p := range m.servers {
			if hasOpen(p, "socket:["+fields[9]+"]") {
				return n
			}
		}
	}
	return 0
}

// hasOpen reports whether a process, or one of its descendants, has a file open. What has gone meanwhile does not.
func hasOpen(p *harness.Process, file string) bool {
	for _, pid := range p.PIDs() {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, link := range links {
			if target, _ := os.Readlink(link); target == file {
				return true
			}
		}
	}
	return false
}

func (m *managed) serveBehindFirewall(t *testing.T, h http.Handler) *firewall {
	server := httptest.NewUnstartedServer(h)
	f := &firewall{Listener: server.Listener, m: m}
	server.Listener = f
	server.Start()
	t.Cleanup(server.Close)
	return f
}

// uploadThrough activates a firewall, uploads keys through one machine, and waits for each with arrival.
func (m *managed) uploadThrough(t *testing.T, f *firewall, bucket string, arrival func(key string)) {
	const keys = 16
	f.active.Store(true)
	begun := time.Now()
	for i := range keys {
		m.client(1).mustS3(t, "PUT", fmt.Sprint("/", bucket, "/", i), "", "data")
	}
	for i := range keys {
		arrival(strconv.Itoa(i))
	}
	require.NotZero(t, f.blocked.Load(), "no machine was cut off")
	t.Logf("all %d keys have arrived after %v, and %d connections of s%d were closed",
		keys, time.Since(begun), f.refused.Load(), f.blocked.Load())
}

func TestLeaseLeavesAMachineThatCannotReachTheTarget(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for two leases to move; run by make e2e")
	}
	m := startManaged(t)
	source := m.client(1)
	t.Run("webhook", func(t *testing.T) {
		hook := &webhook{}
		f := m.serveBehindFirewall(t, hook)
		source.notify(t, "bucket", "http://"+f.Addr().String())
		m.uploadThrough(t, f, "bucket", func(key string) { hook.await(t, key) })
	})
	t.Run("replication", func(t *testing.T) {
		site := startAIO(t, filepath.Join(t.TempDir(), "aio"))
		for _, a := range []*aio{source, site} {
			a.mustS3(t, "PUT", "/copied", "", "")
			a.mustS3(t, "PUT", "/copied?versioning", "", enableVersioning)
		}
		relay := site.relay(t)
		f := m.serveBehindFirewall(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Connection", "close") // a connection of the set-up would pass the firewall
			relay.ServeHTTP(w, r)
		}))
		source.replicate(t, "copied", site, f.Addr())
		m.uploadThrough(t, f, "copied", func(key string) { site.awaitObject(t, "/copied/"+key) })
	})
	require.GreaterOrEqual(t, strings.Count(m.log.String(), "taking over a target that another proxy cannot reach"), 2)
}

func (a *aio) awaitObject(t *testing.T, path string) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		status, _, _ := a.s3Request(t, "HEAD", path, "", "")
		assert.Equal(c, http.StatusOK, status, path)
	}, deliveryTimeout, 200*time.Millisecond)
}
