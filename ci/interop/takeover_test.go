package interop

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/ci/interop/peer"
	"apus/ci/tenants"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/tools/layout"
)

// fullTakeover selects the long version of TestTakeover, which "make takeover" runs.
var fullTakeover = flag.Bool("whole-takeover", false, "switch every node, some after kill -9, preceded by a control run with only Python Swift")

// nodeSwitch stops a storage node and restarts it with the given implementation.
type nodeSwitch struct {
	node int
	to   peer.Implementation
	kill bool // stop it abruptly, as in a power cut
}

// TestTakeover runs clients against a cluster of Debian's Python Swift, through a proxy of
// each implementation, while its storage nodes switch to apus one by one and one switches
// back. No response may be incorrect, and no acknowledged write may be lost. The control run
// does the same with only Python Swift, and logs the errors that clients see.
func TestTakeover(t *testing.T) {
	skipIfShort(t)
	ours, theirs := peer.Apus, peer.PythonSwift
	if !*fullTakeover {
		takeover(t, takeoverPlan{interval: 1, pause: tenants.OutageGap * 5 / 8, steps: []nodeSwitch{
			{0, ours, false}, {1, ours, false}, {0, theirs, false}, {0, ours, false}, {2, ours, false},
		}})
		return
	}
	// With a shorter interval, Python Swift's daemons would starve its servers of CPU. After
	// kill -9, apus must be restarted before the node can switch to Python Swift.
	w := takeoverPlan{interval: 5, pause: tenants.OutageGap, daemons: []string{"object-updater", "object-replicator"}, steps: []nodeSwitch{
		{0, ours, false}, {1, ours, true}, {0, theirs, false}, {2, ours, false}, {0, ours, true},
		{1, theirs, false}, {2, ours, true}, {1, ours, true},
	}}
	t.Run("control", func(t *testing.T) {
		same := w
		same.steps, same.control = nil, true
		for _, s := range w.steps {
			same.steps = append(same.steps, nodeSwitch{s.node, theirs, s.kill})
		}
		takeover(t, same)
	})
	t.Run("takeover", func(t *testing.T) { takeover(t, w) })
}

// takeoverPlan describes how a cluster is migrated.
type takeoverPlan struct {
	steps    []nodeSwitch
	pause    time.Duration // before each step
	daemons  []string      // Python Swift daemons that run alongside its servers
	interval int           // of all daemons, in seconds
	control  bool          // no node runs apus, so client errors are not failures
}

// logOnlyTB logs client errors instead of failing the test.
type logOnlyTB struct{ testing.TB }

func (l logOnlyTB) Errorf(format string, args ...any) {
	l.Helper()
	l.Logf("with Swift alone: "+format, args...)
}

// takeoverCluster is a cluster that is being migrated.
type takeoverCluster struct {
	*peer.Cluster
	t        *testing.T
	clientTB testing.TB // receives the errors that clients see
	bin      *peer.Binaries
	watch    *tenants.OutageTracker
	rings    map[string]*ring.Ring
	users    []*tenants.Tenant
}

func takeover(t *testing.T, w takeoverPlan) {
	b, dir := requireInterop(t)
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: []peer.Implementation{peer.PythonSwift, peer.PythonSwift, peer.PythonSwift}, Proxies: implementations[:], Replicas: 3,
		PythonDaemons: w.daemons, Tune: func(l *layout.Cluster) { configureRepair(l, w.interval) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Down()
		if t.Failed() {
			t.Log(c.Logs())
		}
	})
	x := &takeoverCluster{Cluster: c, t: t, clientTB: t, bin: b, watch: &tenants.OutageTracker{}}
	if w.control {
		x.clientTB = logOnlyTB{t}
	}
	if x.rings, err = c.Layout.Rings(); err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	var running sync.WaitGroup
	x.setUpClients()
	for _, n := range x.Layout.Nodes {
		command(t, b.Path("apus"), "preflight", n.ConfDir) // must exit with 0: nothing blocks the migration
	}
	for i, u := range x.users {
		running.Go(func() { u.Run(rand.New(rand.NewPCG(3, uint64(i))), stop) })
	}
	running.Go(func() { x.runGuest(stop) })
	for i, s := range w.steps {
		time.Sleep(w.pause)
		x.switchNode(s)
		if i == 1 && s.to == peer.Apus {
			x.t.Log(x.checkMixedHealth())
		}
	}
	time.Sleep(w.pause)
	close(stop)
	running.Wait()
	if w.steps[len(w.steps)-1].to == peer.Apus { // otherwise no daemon has repaired anything
		x.verify()
	}
}

// configureRepair enables the repair daemons. It also makes the proxies share tokens with an
// older Swift and retry error-limited nodes quickly.
func configureRepair(l *layout.Cluster, interval int) {
	l.FernetKey = ""
	l.Proxy = append(l.Proxy, "error_suppression_interval = 1")
	peer.WaitForAllReplicas(l)
	often := []string{fmt.Sprint("interval = ", interval)}
	l.Updater = often
	l.Daemons = map[string][]string{
		"object-replicator": {often[0], "sync_method = ssync"}, "object-auditor": {often[0], "files_per_second = 1000"},
		"container-replicator": often, "account-replicator": often, "container-auditor": often, "account-auditor": often,
	}
}

// session authenticates at one proxy and returns a session for the other, proxy i.
func (x *takeoverCluster) session(i int, user, key string) *tenants.Session {
	x.t.Helper()
	s, err := tenants.Login(x.Auth[len(x.Auth)-1-i], user, key)
	if err != nil {
		x.t.Error(err)
		return nil
	}
	_, path, _ := strings.Cut(s.Storage, "/v1/")
	s.Storage = strings.TrimSuffix(x.Auth[i], "/auth/v1.0") + "/v1/" + path
	return s
}

// setUpClients creates the containers and objects that the clients need, and the clients of
// each proxy.
func (x *takeoverCluster) setUpClients() {
	x.t.Helper()
	for _, put := range [][3]string{
		{"/c", "", ""}, {"/v", "X-Versions-Enabled: true", ""},
		{"/shared", "X-Container-Read: test:tester3", ""}, {"/shared/o", "", "for all of us"},
	} {
		status, _, text, err := x.session(0, "test:tester", "testing").Try("PUT", put[0], put[1], put[2])
		if err != nil || status != 201 {
			x.t.Fatalf("PUT %s: %d %s %v", put[0], status, text, err)
		}
	}
	for i := range x.Auth {
		at := &tenants.Endpoint{Outages: x.watch, LogLines: x.LogLines} // this proxy is never stopped
		at.Python = implementations[i] == peer.PythonSwift
		at.Older.Store(implementations[i] == peer.PythonSwift) // Swift 2.30 compares only data timestamps for X-Newest
		own := x.session(i, "test:tester", "testing")
		for n := range 2 {
			x.users = append(x.users, tenants.New(x.clientTB, at, fmt.Sprintf("%d-%d-", i, n), func() *tenants.Session { return own }))
		}
	}
}

// runGuest checks repeatedly that a user, with a token issued at the start, can read an object
// that an ACL shares but cannot write.
func (x *takeoverCluster) runGuest(stop <-chan struct{}) {
	var guests []*tenants.Session
	for i := range x.Auth {
		guests = append(guests, x.session(i, "test:tester3", "testing3"))
	}
	for rounds := 0; ; rounds++ {
		select {
		case <-stop:
			x.t.Logf("the guest completed %d rounds", rounds)
			return
		case <-time.After(50 * time.Millisecond):
		}
		for i, g := range guests {
			if status, _, body, err := g.Try("GET", "/shared/o", "", ""); err != nil || status != 200 || body != "for all of us" {
				x.clientTB.Errorf("a guest with read access got %d %q from the proxy of %s: %v", status, body, implementations[i], err)
			}
			if status, _, _, err := g.Try("PUT", "/shared/other", "", "x"); err != nil || status != 403 {
				x.clientTB.Errorf("a guest without write access got %d from the proxy of %s: %v", status, implementations[i], err)
			}
		}
	}
}

func (x *takeoverCluster) switchNode(s nodeSwitch) {
	x.t.Helper()
	x.watch.Toggle()
	x.End(s.node, s.kill)
	err := x.Begin(x.t.Context(), s.node, s.to)
	x.watch.Toggle()
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Logf("%s now runs %s", x.Layout.Nodes[s.node].Name, s.to)
}

// health runs "apus health" and returns whether the cluster is healthy,
// and the output.
func (x *takeoverCluster) health() (healthy bool, out string) {
	x.t.Helper()
	text, err := exec.Command(x.bin.Path("apus"), "health", filepath.Join(x.Dir, "etc")).CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && (!errors.As(err, &exit) || exit.ExitCode() != 1) {
		x.t.Fatalf("apus health: %v\n%s", err, text)
	}
	return err == nil, string(text)
}

// checkMixedHealth checks that "apus health" reports the health of a mixed cluster as unknown,
// and returns its output.
func (x *takeoverCluster) checkMixedHealth() string {
	x.t.Helper()
	healthy, text := x.health()
	if healthy || !strings.Contains(text, "it does not run apus") {
		x.t.Errorf("on the mixed cluster apus health printed\n%s", text)
	}
	return text
}

// healTimeout is how long the last node may take to receive all its data.
const healTimeout = 3 * time.Minute

// verify waits until "apus health" reports the cluster healthy. It checks every replica against
// the state that the clients expect, and every device with Python Swift's auditors. The apus
// auditors have read everything by then.
func (x *takeoverCluster) verify() {
	x.t.Helper()
	var auditors sync.WaitGroup
	for _, n := range x.Layout.Nodes {
		auditors.Go(func() { x.audit(n) })
	}
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		healthy, text := x.health()
		if healthy {
			x.t.Logf("after %v apus health printed:\n%s", time.Since(begun).Round(time.Second), text)
			break
		}
		if time.Since(begun) > healTimeout {
			x.t.Fatalf("not healthy after %v:\n%s", healTimeout, text)
		}
	}
	h, err := swift.NewHasher("", x.Layout.HashSuffix)
	if err != nil {
		x.t.Fatal(err)
	}
	tenants.Verify(x.t, x.users, func(s *tenants.Session, name string) []string {
		kind := "container"
		if strings.Count(name, "/") > 1 {
			kind = "object"
		}
		return tenants.ReplicaURLs(x.rings[kind], h, s, name)
	})
	auditors.Wait()
	if q := files(x.t, filepath.Join(x.Dir, "srv"), "*"); len(quarantined(q)) > 0 {
		x.t.Errorf("quarantined: %v", quarantined(q))
	}
}

// audit runs Python Swift's auditors on a node.
func (x *takeoverCluster) audit(n layout.Node) {
	x.t.Helper()
	for _, kind := range layout.ServerKinds() {
		conf := filepath.Join(n.ConfDir, kind+"-server.conf")
		checkAuditorOutput(x.t, kind, peer.PythonSwift, command(x.t, append(x.bin.Command(peer.PythonSwift, n.SwiftDir, kind+"-auditor"), conf, "once", "-v")...))
	}
}

// quarantined returns the names that are in a quarantine directory.
func quarantined(names []string) (out []string) {
	for _, name := range names {
		if strings.Contains(name, "/quarantined/") {
			out = append(out, name)
		}
	}
	return out
}
