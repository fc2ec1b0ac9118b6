package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

const (
	// stuckTimeout is longer than it takes all waiters for one lock to time out one after
	// another.
	stuckTimeout = 3 * time.Minute
	// lockRecoveryTimeout is the time within which all requests must succeed once a lock is
	// released. A server may first have to replay its write-ahead log.
	lockRecoveryTimeout = 5 * time.Second
)

// lockTestAccount is the account for the requests that are sent while locks are held.
const lockTestAccount = "AUTH_held"

// lockRequest is a backend request that may need a lock.
type lockRequest struct {
	method, ring string
	path         swift.Path // REPLICATE and SSYNC use only its partition
	body, want   string     // want is a substring of the response body
	header       harness.Header
}

// lockRequests returns requests that need the locks of partitions, databases, logs and the
// device.
func lockRequests() (all []lockRequest) {
	const nothing = ":MISSING_CHECK: START\r\n:MISSING_CHECK: END\r\n:UPDATES: START\r\n:UPDATES: END\r\n"
	container := swift.Path{Account: lockTestAccount, Container: "c"}
	row := harness.Header{"X-Size": "1", "X-Etag": "e", "X-Content-Type": "text/plain"}
	counts := harness.Header{"X-Put-Timestamp": "1", "X-Delete-Timestamp": "0", "X-Object-Count": "0", "X-Bytes-Used": "0"}
	all = []lockRequest{
		{method: "PUT", ring: "account", path: swift.Path{Account: lockTestAccount}},
		{method: "PUT", ring: "account", path: container, header: counts},
		{method: "PUT", ring: "container", path: container},
		{method: "POST", ring: "container", path: container, header: harness.Header{"X-Container-Meta-A": "a"}},
	}
	for i := range 3 {
		o := swift.Path{Account: lockTestAccount, Container: "c", Object: fmt.Sprint("o", i)}
		all = append(all,
			lockRequest{method: "PUT", ring: "container", path: o, header: row},
			lockRequest{method: "PUT", ring: "object", path: o, body: "held", header: harness.Header{"Content-Type": "text/plain"}},
			lockRequest{method: "POST", ring: "object", path: o},
			lockRequest{method: "REPLICATE", ring: "object", path: o},
			lockRequest{method: "SSYNC", ring: "object", path: o, body: nothing, want: ":UPDATES: END"},
			lockRequest{method: "GET", ring: "object", path: o, want: "held"},
		)
	}
	return all
}

// testHeldLocks lets another process hold one kind of lock after another for longer than any
// lock timeout: those of partitions, replication, databases, the device, and the write-ahead
// logs while the servers start. Every waiting request must eventually end, and all requests
// must succeed promptly once the locks are released.
func (b *sharedDBRun) testHeldLocks(ctx context.Context) error {
	b.checkLockRequests(ctx, "at first", lockRecoveryTimeout)
	all, err := b.findLocks()
	if err != nil {
		return err
	}
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		if !b.world.Part("another process holds " + kind) {
			continue
		}
		begin := func(context.Context) error { return nil }
		if strings.HasPrefix(kind, logDirPrefix) {
			if begin, err = b.killServers(ctx); err != nil {
				return err
			}
		}
		other := b.c.ExternalProcess(0, "holder")
		if err := errors.Join(acquireLocks(other, all[kind]), begin(ctx)); err != nil {
			return err
		}
		b.mark("locks held: " + kind)
		b.checkLockRequests(ctx, "while another process holds "+kind, 0)
		other.Fence()
		if err := b.c.AwaitReady(ctx, harness.BootTimeout); err != nil {
			return err
		}
		b.checkLockRequests(ctx, "after another process released "+kind, lockRecoveryTimeout)
	}
	return ctx.Err()
}

// killServers kills all servers, which leaves their write-ahead logs to be replayed.
func (b *sharedDBRun) killServers(ctx context.Context) (restart func(context.Context) error, err error) {
	var undo []func(context.Context) error
	for _, server := range []string{"object", "container", "account"} {
		u, err := b.c.Apply(ctx, plan.Event{Kind: endKill, Target: "node1/" + server})
		if err != nil {
			return nil, err
		}
		undo = append(undo, u)
	}
	return harness.UndoAll(undo), nil
}

// logDirPrefix is the prefix of the directories that hold the write-ahead logs of a device.
const logDirPrefix = "redo_log"

// findLocks returns all lock files of the device by kind, which is their path without numbers
// and hashes.
func (b *sharedDBRun) findLocks() (map[string][]string, error) {
	all := map[string][]string{}
	err := harness.WalkFiles(b.c.Inspect(0), harness.FirstDevicePath, func(name string) error {
		dirs := strings.Split(strings.TrimPrefix(path.Dir(name), harness.FirstDevicePath), "/")[1:]
		if len(dirs) > 0 && strings.HasPrefix(dirs[0], logDirPrefix) { // this lock is created only when a log is recovered
			name = path.Join(path.Dir(name), ".lock")
		}
		if !strings.HasPrefix(path.Base(name), ".lock") {
			return nil
		}
		for i := range dirs[min(1, len(dirs)):] {
			dirs[i+1] = "*"
		}
		kind := path.Join(append(dirs, path.Base(name))...)
		if !slices.Contains(all[kind], name) {
			all[kind] = append(all[kind], name)
		}
		return nil
	})
	return all, err
}

// acquireLocks takes each lock as soon as it is free.
func acquireLocks(other host.FS, names []string) error {
	for _, name := range names {
		f, err := other.OpenFile(name, host.ReadWrite|host.Create, 0o600)
		for err == nil {
			if err = f.TryLock(host.Exclusively); err == nil {
				break
			}
			if errors.Is(err, host.ErrWouldBlock) {
				time.Sleep(time.Millisecond)
				err = nil
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLockRequests sends the requests one after another. Each must succeed within the given
// time. If that is 0, it sends them concurrently and accepts any response.
func (b *sharedDBRun) checkLockRequests(ctx context.Context, when string, within time.Duration) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, t := range lockRequests() {
		send := func() {
			begun := time.Now()
			status, text, err := b.sendLockRequest(ctx, &t)
			took := time.Since(begun)
			switch good := status/100 == 2 && strings.Contains(text, t.want); {
			case took >= stuckTimeout:
				b.violate("stuck", "%s: %s %s got no response within %v", when, t.method, t.path, took)
			case within > 0 && (!good || took > within):
				b.violate("locks", "%s: %s %s returned %d after %v: %.200s %v", when, t.method, t.path, status, took, text, err)
			}
		}
		if within > 0 {
			send()
		} else {
			all.Go(send)
		}
	}
}

// sendLockRequest sends one request and returns its status and body.
func (b *sharedDBRun) sendLockRequest(ctx context.Context, t *lockRequest) (status int, text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, stuckTimeout)
	defer cancel()
	partition, port := harness.Locate(b.c, t.ring, t.path)
	target := t.path.String()
	if t.method == "REPLICATE" || t.method == "SSYNC" {
		target = ""
	}
	url := fmt.Sprintf("http://%s:%d/d1/%d%s", b.c.Nodes()[0].IP, port, partition, target)
	req, err := http.NewRequestWithContext(ctx, t.method, url, strings.NewReader(t.body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("X-Backend-Storage-Policy-Index", "0")
	req.Header.Set("X-Timestamp", swift.TimestampOf(b.c.Host(0).Clock.Now()).Internal())
	for k, v := range t.header {
		req.Header.Set(k, v)
	}
	b.mu.Lock()
	b.report.Requests++
	b.mu.Unlock()
	resp, err := harness.BackendClient(b.c).Do(req)
	if err != nil {
		return 0, "", err
	}
	body, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(body), errors.Join(err, resp.Body.Close())
}
